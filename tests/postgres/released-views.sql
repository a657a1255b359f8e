-- The tables and views of release 503b143.
create table if not exists quorate_events (
  log_index bigint, seq bigint, event text not null, data jsonb not null, primary key (log_index, seq));
create table if not exists quorate_feed (position bigint not null);
alter table quorate_feed
  add column if not exists cluster text, add column if not exists epoch bigint, add column if not exists ledger text;
insert into quorate_feed select 0 where not exists (select from quorate_feed);
create index if not exists quorate_transfer_changes
  on quorate_events ((data->>'created_index'), (data->>'seq'), log_index, seq) where event = 'transfer_changed';
create index if not exists quorate_creations on quorate_events (event) where event in ('ledger', 'account');
create or replace view quorate_ledgers as
  select data->>'id' as id, data->>'asset' as asset, (data->>'scale')::int as scale,
    ('1e-' || (data->>'scale'))::numeric as minor_unit
  from quorate_events where event = 'ledger';
create or replace view quorate_transfers as
  select log_index, seq, event, data->>'id' as id, data->>'ledger' as ledger, data->>'debit_account' as debit_account,
    data->>'credit_account' as credit_account, (data->>'amount')::numeric as amount, (data->>'code')::bigint as code,
    (data->>'created_at')::timestamptz as created_at,
    coalesce((
      select change.data->'metadata' from quorate_events change
      where change.event = 'transfer_changed'
        and change.data->>'created_index' = posted.log_index::text and change.data->>'seq' = posted.seq::text
      order by change.log_index desc, change.seq desc limit 1
    ), data->'metadata') as metadata,
    (data->>'amount')::numeric * ledgers.minor_unit as decimal_amount, ledgers.asset, data->>'of' as "of"
  from quorate_events posted left join quorate_ledgers ledgers on ledgers.id = data->>'ledger'
  where event in ('transfer', 'capture', 'refund');
create or replace view quorate_balances as
  select account, ledger, debits * minor_unit as debits, credits * minor_unit as credits,
    (credits - debits) * minor_unit as balance, asset, debits as debits_posted, credits as credits_posted
  from (
    select account, ledger, coalesce(max((totals->>'debits_posted')::numeric), 0) as debits,
      coalesce(max((totals->>'credits_posted')::numeric), 0) as credits
    from (
      select data->>(side || '_account') as account, data->>'ledger' as ledger, data->'balances_after'->side as totals
        from quorate_events, (values ('debit'), ('credit')) sides (side) where event in ('transfer', 'capture', 'refund')
      union all
      select data->>'id', data->>'ledger', null from quorate_events where event = 'account'
    ) postings group by account, ledger
  ) accounts left join quorate_ledgers ledgers on ledgers.id = ledger;
