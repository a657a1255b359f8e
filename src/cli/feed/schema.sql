set local client_min_messages = warning;
create table if not exists quorate_events (
  log_index bigint, seq bigint, event text not null, data jsonb not null, primary key (log_index, seq));
create table if not exists quorate_feed (position bigint not null);
-- What the position belongs to. The first feed sets it. A null ledger stands for all ledgers.
alter table quorate_feed
  add column if not exists cluster text, add column if not exists epoch bigint, add column if not exists ledger text;
insert into quorate_feed select 0 where not exists (select from quorate_feed);
-- A change names its transfer by the place in the log, because it lacks the id if a period file is missing.
create index if not exists quorate_transfer_changes
  on quorate_events ((data->>'created_index'), (data->>'seq'), log_index, seq) where event = 'transfer_changed';
create or replace view quorate_transfers as
  select log_index, seq, event, data->>'id' as id, data->>'ledger' as ledger, data->>'debit_account' as debit_account,
    data->>'credit_account' as credit_account, (data->>'amount')::numeric as amount, (data->>'code')::bigint as code,
    (data->>'created_at')::timestamptz as created_at,
    coalesce((
      select change.data->'metadata' from quorate_events change
      where change.event = 'transfer_changed'
        and change.data->>'created_index' = posted.log_index::text and change.data->>'seq' = posted.seq::text
      order by change.log_index desc, change.seq desc limit 1
    ), data->'metadata') as metadata
  from quorate_events posted where event in ('transfer', 'capture', 'refund');
