# Run with: promtool test rules alerts.test.yml
# Most tests also have a series that must not cause the alert.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="switchboard", instance="a"}', values: 0x10}
      - {series: 'up{job="switchboard", instance="b"}', values: 1x10}
      - {series: 'up{job="other"}', values: 0x10}
    alert_rule_test:
      - alertname: SwitchboardServerDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: switchboard, instance: a}
            exp_annotations: {summary: A server cannot be scraped., runbook: docs/monitoring.md#server}

  - interval: 1m
    input_series:
      - {series: 'switchboard_maintenance_late{name="prune"}', values: 0 0 stale}
    alert_rule_test:
      - alertname: SwitchboardUnavailable
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: No server reports figures from the database., runbook: docs/monitoring.md#connection}

  - interval: 1m
    input_series:
      - {series: 'switchboard_metrics_collection_errors_total{collector="queues"}', values: 0+1x10}
      - {series: 'switchboard_metrics_collection_errors_total{collector="totals"}', values: 0 1x9}
    alert_rule_test:
      - alertname: SwitchboardCollectorFailing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, collector: queues}
            exp_annotations: {summary: Some metrics are missing., runbook: docs/monitoring.md#collectors}

  - interval: 1m
    input_series:
      - {series: 'switchboard_build_info{job="mixed", instance="a", version="1.0"}', values: 1x40}
      - {series: 'switchboard_build_info{job="mixed", instance="b", version="1.1"}', values: 1x40}
      - {series: 'switchboard_build_info{job="same", instance="a", version="1.0"}', values: 1x40}
      - {series: 'switchboard_build_info{job="same", instance="b", version="1.0"}', values: 1x40}
    alert_rule_test:
      - alertname: SwitchboardVersionsDiffer
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: info, job: mixed}
            exp_annotations: {summary: Servers run different versions., runbook: docs/monitoring.md#schema}

  - interval: 1m
    input_series:
      - {series: 'switchboard_maintenance_late{name="prune", instance="a"}', values: 1x10}
      - {series: 'switchboard_maintenance_late{name="prune", instance="b"}', values: 1x10}
      - {series: 'switchboard_maintenance_late{name="reap_expired"}', values: 0x8 1 1}
    alert_rule_test:
      - alertname: SwitchboardMaintenanceLate
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, name: prune}
            exp_annotations: {summary: A maintenance job does not run., runbook: docs/monitoring.md#maintenance}

  - interval: 1m
    input_series:
      - {series: 'switchboard_queue_stalled{queue="idle"}', values: 1x20}
      - {series: 'switchboard_queue_stalled{queue="busy"}', values: 1x20}
      - {series: 'switchboard_queue_todos{queue="idle", state="claimed"}', values: 0x20}
      - {series: 'switchboard_queue_todos{queue="busy", state="claimed"}', values: 1x20}
    alert_rule_test:
      - alertname: SwitchboardQueueStalled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, queue: idle}
            exp_annotations: {summary: Nobody works on a queue that has ready todos., runbook: docs/monitoring.md#queues}

  - interval: 1m
    input_series:
      - {series: 'switchboard_queue_oldest_pending_seconds{queue="slow"}', values: 4000x20}
      - {series: 'switchboard_queue_oldest_pending_seconds{queue="fast"}', values: 60x20}
      - {series: 'switchboard_queue_oldest_pending_seconds{queue="deferred"}', values: 4000x20}
      - {series: 'switchboard_admission_deferred_todos{queue="deferred"}', values: 1x20}
    alert_rule_test:
      - alertname: SwitchboardQueueBehind
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, queue: slow}
            exp_annotations: {summary: A todo has waited for over an hour., runbook: docs/monitoring.md#queues}

  - interval: 1m
    input_series:
      - {series: 'switchboard_queue_todos{queue="new", state="dead_letter"}', values: 0x5 1x5}
      - {series: 'switchboard_queue_todos{queue="old", state="dead_letter"}', values: 9x10}
    alert_rule_test:
      - alertname: SwitchboardDeadLetters
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, queue: new}
            exp_annotations: {summary: A queue has new dead letters., runbook: docs/monitoring.md#failures}

  - interval: 1m
    input_series:
      - {series: 'switchboard_todos_completed_total{queue="bad", outcome="failed"}', values: 0+2x20}
      - {series: 'switchboard_todos_completed_total{queue="good", outcome="failed"}', values: 0+2x20}
      - {series: 'switchboard_todos_claimed_total{queue="bad"}', values: 0+3x20}
      - {series: 'switchboard_todos_claimed_total{queue="good"}', values: 0+5x20}
    alert_rule_test:
      - alertname: SwitchboardAttemptsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, queue: bad}
            exp_annotations: {summary: More than half of the attempts fail., runbook: docs/monitoring.md#failures}

  - interval: 1m
    input_series:
      - {series: 'switchboard_todo_leases_expired_total{queue="bad"}', values: 0+1x20}
      - {series: 'switchboard_todo_leases_expired_total{queue="good"}', values: 0+1x20}
      - {series: 'switchboard_todos_claimed_total{queue="bad"}', values: 0+4x20}
      - {series: 'switchboard_todos_claimed_total{queue="good"}', values: 0+6x20}
    alert_rule_test:
      - alertname: SwitchboardLeasesExpiring
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, queue: bad}
            exp_annotations: {summary: More than a fifth of the leases expire., runbook: docs/monitoring.md#leases}

  - interval: 1m
    input_series:
      - {series: 'switchboard_webhook_deliveries_total{provider="github", verdict="refused"}', values: 0+1x20}
      - {series: 'switchboard_webhook_deliveries_total{provider="slack", verdict="accepted"}', values: 0+1x20}
    alert_rule_test:
      - alertname: SwitchboardDeliveriesRefused
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, provider: github}
            exp_annotations: {summary: Deliveries cannot be verified., runbook: docs/monitoring.md#deliveries}

  - interval: 1m
    input_series:
      - {series: 'switchboard_queue_todos{queue="quarantine", state="pending"}', values: 1x70}
    alert_rule_test:
      - alertname: SwitchboardQuarantineNotEmpty
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations: {summary: Todos in quarantine need a decision., runbook: docs/monitoring.md#quarantine}

  - interval: 1m
    input_series:
      - {series: 'switchboard_notify_hooks_failing{job="broken"}', values: 1x20}
      - {series: 'switchboard_notify_hooks_failing{job="repaired"}', values: 1x9 0x10}
    alert_rule_test:
      - alertname: SwitchboardHooksFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: broken}
            exp_annotations: {summary: A notify hook is failing., runbook: docs/monitoring.md#hooks}

  - interval: 1m
    input_series:
      - {series: 'switchboard_admission_policies{queue="bad", status="admission_unavailable"}', values: 1x10}
      - {series: 'switchboard_admission_policies{queue="good", status="open"}', values: 1x10}
    alert_rule_test:
      - alertname: SwitchboardBudgetUnavailable
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, queue: bad}
            exp_annotations: {summary: A budget is invalid and allows no claims., runbook: docs/monitoring.md#budgets}

  - interval: 1m
    input_series:
      - {series: 'switchboard_admission_deferred_todos{queue="forgotten", reason="paused"}', values: 1x1450}
      - {series: 'switchboard_admission_deferred_todos{queue="limited", reason="window_exhausted"}', values: 1x1450}
    alert_rule_test:
      - alertname: SwitchboardQueuePaused
        eval_time: 1450m
        exp_alerts:
          - exp_labels: {severity: info, queue: forgotten}
            exp_annotations: {summary: A queue with todos has been paused for a day., runbook: docs/monitoring.md#budgets}
