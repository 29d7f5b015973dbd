-- Replacing encrypted signing secrets, as `switchboard secrets rotate` does.
call set_up();
select add_webhook('github'), add_notify_hook('other');
select ok(replace_secret(endpoint, id, encrypted_secret, 'new'), 'the secret of a ' || kind) from list_secrets();
select expect('the secrets of all people are replaced',
    $$ select endpoint from list_secrets() where encrypted_secret = 'new' order by 1 $$, 'agent; other');
select ok(not replace_secret(endpoint, id, 'secret', 'x'), 'a newer secret of a ' || kind || ' is kept')
from list_secrets();
