-- Errors. Programs read the SQLSTATE (or the code, over MCP and REST) and the JSON in DETAIL. People read the message,
-- which says what to do next and never contains an id or stored text.

create or replace function switchboard_private.raise_error(p_code text, p_message text, p_detail jsonb default '{}')
returns void
language plpgsql
as $$
begin
    raise exception using
        message = p_message,
        detail  = p_detail || jsonb_build_object('code', p_code),
        errcode = case p_code
            when 'invalid_argument' then 'SB400'
            when 'unauthenticated'  then 'SB401'
            when 'forbidden'        then 'SB403'
            when 'not_found'        then 'SB404'
            when 'conflict'         then 'SB409'
            when 'limit_exceeded'   then 'SB411'
            when 'too_large'        then 'SB413'
            when 'deferred'         then 'SB429'
            when 'unavailable'      then 'SB503'
        end;
end $$;


-- The message is the field followed by the problem, such as "title is required".
create or replace function switchboard_private.raise_invalid(p_field text, p_problem text) returns void
language sql
as $$
    select raise_error('invalid_argument', p_field || ' ' || p_problem, jsonb_build_object('field', p_field))
$$;


-- Unknown, malformed and foreign ids all get this response.
create or replace function switchboard_private.raise_not_found(p_kind text) returns void
language sql
as $$
    select raise_error('not_found', p_kind || ' not found; check the name or id that you passed')
$$;
