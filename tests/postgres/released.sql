-- The tables of release 2746b46, whose position does not say what it belongs to.
create table if not exists quorate_events (
  log_index bigint, seq bigint, event text not null, data jsonb not null, primary key (log_index, seq));
create table if not exists quorate_feed (position bigint not null);
insert into quorate_feed select 0 where not exists (select from quorate_feed);
create or replace view quorate_transfers as
  select log_index, seq, event, data->>'id' as id, data->>'ledger' as ledger, data->>'debit_account' as debit_account,
    data->>'credit_account' as credit_account, (data->>'amount')::numeric as amount, (data->>'code')::bigint as code,
    (data->>'created_at')::timestamptz as created_at, data->'metadata' as metadata
  from quorate_events where event in ('transfer', 'capture', 'refund');
