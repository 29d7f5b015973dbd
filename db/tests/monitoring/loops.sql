-- Queues that feed themselves, and busy queues that do not.
call set_up();
select update_endpoint('agent', p_operations => '{default,create_todo}');
select * from add_webhook('github') \gset
set local tests.token = :'token';
create temp view loops as
select * from jsonb_to_recordset(api('ada', 'get_health')->'self_feeding_queues') l (actor text, count integer);

create function tests.post_comment(p_login text, p_issue text) returns jsonb
language sql as $$
    select receive_delivery(current_setting('tests.token'),
        format('{"sender": {"login": "%s"}, "issue": {"title": "%s"}}', p_login, p_issue)::bytea,
        jsonb_build_object('x-github-delivery', gen_random_uuid()))
$$;

-- Runs steps that are separated by spaces, and then the check. A step such as 5s lets time pass.
create function tests.play(p_steps text) returns text
language plpgsql as $$
declare
    v_step text;
begin
    foreach v_step in array string_to_array(trim(p_steps), ' ') loop
        case v_step
            when 'claim'    then perform claim_next('agent', 'w');
            when 'complete' then perform complete('agent', id, 'w') from list_todos('agent', p_state => 'claimed');
            when 'comment'  then perform post_comment('bot', 'the same issue');
            when 'issue'    then perform post_comment('bot', random()::text);
            when 'person'   then perform post_comment(random()::text, 'the same issue');
            when 'create'   then perform api('agent', 'create_todo', '{"queue": "inbox", "title": "Continue"}');
            when 'program'  then perform create_todo('agent', 'inbox', 'Report');
            else perform advance_clock(v_step::interval);
        end case;
        perform advance_clock('10 ms');
    end loop;
    perform aggregate_statistics();
    return outcome_of('table loops');
end $$;

create function tests.start_again() returns void
language sql as $$
    select complete('agent', id, 'w') from claim_next('agent', 'w', p_limit => 100);
    select advance_clock('1 day');
$$;

select is(play(first || ' ' || repeat(round || ' ', 12)), expected, description), start_again()
from (values
    ('a fast loop',                'comment',              'claim complete 200ms comment',             'bot, 12'),
    ('a slow loop',                'comment',              '1h claim 3min comment 1min complete',      'bot, 12'),
    ('a loop that grows',          'comment',              'claim comment 1min comment complete',      'bot, 12'),
    ('a loop among other work',    'comment',              'person claim claim 1min comment complete', 'bot, 12'),
    ('a fast loop of create_todo', 'create',               'claim create complete',                    'null, 11'),
    ('a slow loop of create_todo', 'create',               '1h claim 1min complete 5s create',         'null, 11'),
    ('a busy discussion',          'person',               'claim 1s person complete',                 ''),
    ('a bot on many issues',       'issue',                'claim 1s issue complete',                  ''),
    ('a busy program',             'program',              'claim 1s program complete',                ''),
    ('a steady webhook',           '1s',                   'comment claim 5s complete 55s',            ''),
    ('a steady agent',             '1s',                   'create claim complete 1s',                 ''),
    ('a burst',                    'comment claim' || repeat(' comment', 20), 'complete claim complete', ''),
    ('a backlog with follow-ups',  'create' || repeat(' create', 20),         'claim create complete',   '')
) cases (description, first, round, expected);

select is(play('comment ' || repeat('claim comment complete ', 9)), '', 'nine rounds are not reported');
select is(play('claim comment complete'), 'bot, 10', 'ten are');
select is(subjects, '{agent/inbox}', 'doctor names the queue') from diagnose() where name = 'loops';
select expect_json('it needs attention', api('ada', 'list_problems'),
    '{"problems": [{"kind": "loop", "actor": "bot", "count": 10}]}');
select is(api('bob', 'get_health')->'self_feeding_queues', '[]', 'other people do not see it');
select api('ada', 'update_webhook', '{"ignore_actors": ["bot"]}', :'webhook');
select is_empty('table loops', 'ignoring the actor ends the warning');
select api('ada', 'update_webhook', '{"ignore_actors": ["none"]}', :'webhook');
select is(play('9min'), 'bot, 10', 'otherwise it stays for ten minutes');
select is(play('2min'), '', 'and then ends');
