# Every server reports the same figures, so the rules take the maximum over servers. Adjust the limits to your work.
groups:
  - name: switchboard
    rules:
      - alert: SwitchboardServerDown
        expr: up{job=~"switchboard.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: A server cannot be scraped., runbook: docs/monitoring.md#server}

      - alert: SwitchboardUnavailable
        expr: absent(switchboard_maintenance_late)
        for: 5m
        labels: {severity: critical}
        annotations: {summary: No server reports figures from the database., runbook: docs/monitoring.md#connection}

      - alert: SwitchboardCollectorFailing
        expr: increase(switchboard_metrics_collection_errors_total[10m]) > 3
        labels: {severity: warning}
        annotations: {summary: Some metrics are missing., runbook: docs/monitoring.md#collectors}

      - alert: SwitchboardVersionsDiffer
        expr: count by (job) (count by (job, version) (switchboard_build_info)) > 1
        for: 30m
        labels: {severity: info}
        annotations: {summary: Servers run different versions., runbook: docs/monitoring.md#schema}

      - alert: SwitchboardMaintenanceLate
        expr: max by (job, name) (switchboard_maintenance_late) == 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: A maintenance job does not run., runbook: docs/monitoring.md#maintenance}

      - alert: SwitchboardQueueStalled
        expr: |
          max by (job, queue) (switchboard_queue_stalled) > 0
          unless max by (job, queue) (switchboard_queue_todos{state="claimed"}) > 0
        for: 10m
        labels: {severity: critical}
        annotations: {summary: Nobody works on a queue that has ready todos., runbook: docs/monitoring.md#queues}

      - alert: SwitchboardQueueBehind
        expr: |
          max by (job, queue) (switchboard_queue_oldest_pending_seconds{queue!="quarantine"}) > 3600
          unless max by (job, queue) (switchboard_admission_deferred_todos) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: A todo has waited for over an hour., runbook: docs/monitoring.md#queues}

      - alert: SwitchboardDeadLetters
        expr: max by (job, queue) (delta(switchboard_queue_todos{state="dead_letter", queue!="quarantine"}[1h])) > 0
        labels: {severity: warning}
        annotations: {summary: A queue has new dead letters., runbook: docs/monitoring.md#failures}

      - alert: SwitchboardAttemptsFailing
        expr: |
          max by (job, queue) (increase(switchboard_todos_completed_total{outcome="failed"}[30m])) > 5
          > 0.5 * max by (job, queue) (increase(switchboard_todos_claimed_total[30m]))
        for: 10m
        labels: {severity: warning}
        annotations: {summary: More than half of the attempts fail., runbook: docs/monitoring.md#failures}

      - alert: SwitchboardLeasesExpiring
        expr: |
          max by (job, queue) (increase(switchboard_todo_leases_expired_total[30m])) > 3
          > 0.2 * max by (job, queue) (increase(switchboard_todos_claimed_total[30m]))
        for: 10m
        labels: {severity: warning}
        annotations: {summary: More than a fifth of the leases expire., runbook: docs/monitoring.md#leases}

      - alert: SwitchboardDeliveriesRefused
        expr: max by (job, provider) (increase(switchboard_webhook_deliveries_total{verdict="refused"}[15m])) > 5
        for: 5m
        labels: {severity: warning}
        annotations: {summary: Deliveries cannot be verified., runbook: docs/monitoring.md#deliveries}

      - alert: SwitchboardQuarantineNotEmpty
        expr: max by (job) (switchboard_queue_todos{queue="quarantine", state="pending"}) > 0
        for: 1h
        labels: {severity: info}
        annotations: {summary: Todos in quarantine need a decision., runbook: docs/monitoring.md#quarantine}

      - alert: SwitchboardHooksFailing
        expr: max by (job) (switchboard_notify_hooks_failing) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: A notify hook is failing., runbook: docs/monitoring.md#hooks}

      - alert: SwitchboardBudgetUnavailable
        expr: max by (job, queue) (switchboard_admission_policies{status="admission_unavailable"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: A budget is invalid and allows no claims., runbook: docs/monitoring.md#budgets}

      - alert: SwitchboardQueuePaused
        expr: max by (job, queue) (switchboard_admission_deferred_todos{reason="paused"}) > 0
        for: 1d
        labels: {severity: info}
        annotations: {summary: A queue with todos has been paused for a day., runbook: docs/monitoring.md#budgets}
