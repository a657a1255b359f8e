set local client_min_messages = warning;
-- `fact` has the time, the author and the changes of the event.
create table if not exists quorate_events (
  log_index bigint, seq bigint, event text not null, data jsonb not null, fact jsonb, primary key (log_index, seq));
-- The other columns say what the position belongs to. The first feed sets them. A null ledger stands for all ledgers.
create table if not exists quorate_feed (position bigint not null, cluster text, epoch bigint, ledger text);
-- Without a key, PostgreSQL would refuse to update this table in a database with logical replication.
alter table quorate_feed replica identity full;
-- include old_data/tables.sql
insert into quorate_feed select 0 where not exists (select from quorate_feed);
-- A change names its transfer by the place in the log, because it lacks the id if a period file is missing.
create index if not exists quorate_transfer_changes
  on quorate_events ((data->>'created_index'), (data->>'seq'), log_index, seq) where event = 'transfer_changed';
create index if not exists quorate_creations on quorate_events (event) where event in ('ledger', 'account');
create index if not exists quorate_ids on quorate_events ((data->>'id'));
create index if not exists quorate_hold_steps
  on quorate_events ((regexp_replace(data->>'of', '/1$', ''))) where event in ('capture', 'void');
create index if not exists quorate_adjustments on quorate_events ((regexp_replace(data->>'of', '/1$', ''))) where event = 'adjust';
create index if not exists quorate_expiries on quorate_events ((data->>'created_index'), (data->>'seq')) where event = 'expired';
create index if not exists quorate_refunds on quorate_events ((regexp_replace(data->>'of', '/1$', ''))) where event = 'refund';
create index if not exists quorate_days on quorate_events (log_index) where event in ('close', 'time_zone');
create index if not exists quorate_releases on quorate_events ((fact->'changes'->1->>'id')) where fact->'changes'->1 is not null;
create index if not exists quorate_digest_events on quorate_events (log_index) where event = 'digest';
-- An amount times `minor_unit` has exactly the decimal places of the asset. A division would round.
create or replace view quorate_ledgers as
  select data->>'id' as id, data->>'asset' as asset, (data->>'scale')::int as scale,
    ('1e-' || (data->>'scale'))::numeric as minor_unit,
    coalesce(data->>'time_zone', (
      select days.data->>'time_zone' from quorate_events days
      where days.event in ('close', 'time_zone') and days.data->>'ledger' = created.data->>'id' limit 1
    )) as time_zone
  from quorate_events created where event = 'ledger';
create or replace view quorate_digests as
  select data->>'ledger' as ledger, (data->>'before')::date as before, data->>'digest' as digest, (fact->>'time')::timestamptz as time
  from quorate_events where event = 'digest';
-- The days of all closes and new time zones as one object, so that a query builds it once. A key is a ledger and a day in UTC, which these days overlap.
create or replace view quorate_calendar as
  select jsonb_object_agg(key, days) as days from (
    select (data->>'ledger') || to_char(utc_day, ' YYYY-MM-DD') as key, jsonb_agg(day || jsonb_build_object('close', log_index)) as days
    from quorate_events, jsonb_array_elements(data->'days') as days (day),
      generate_series(left(day->>'from', 10)::timestamp, left(day->>'to', 10)::timestamp, '1 day') utc_day
    where event in ('close', 'time_zone') group by 1
  ) keys;
-- New columns go at the end, because PostgreSQL cannot replace the view otherwise.
create or replace view quorate_postings as
  select log_index, seq, event, data->>'id' as id, data->>'ledger' as ledger, data->>'debit_account' as debit_account,
    data->>'credit_account' as credit_account, (data->>'amount')::numeric as amount, (data->>'code')::bigint as code,
    (data->>'created_at')::timestamptz as created_at,
    coalesce((
      select change.data->'metadata' from quorate_events change
      where change.event = 'transfer_changed'
        and change.data->>'created_index' = posted.log_index::text and change.data->>'seq' = posted.seq::text
      order by change.log_index desc, change.seq desc limit 1
    ), data->'metadata') as metadata,
    (data->>'amount')::numeric * ledgers.minor_unit as decimal_amount, ledgers.asset,
    -- The API calls the first posting ID/1 here, but its id is that of its transaction.
    regexp_replace(data->>'of', '/1$', '') as "of",
    data->>'name' as name, data->>'role' as role, data->>'part_of' as part_of,
    coalesce((data->>'forced')::boolean, false) as forced, data->>'author' as author,
    (
      -- Unlike a cast, to_date reads the year 0.
      select to_date(case when data->'metadata'->'date' = data->'date' then data->>'date' else coalesce((
        select day->>'day'
        from jsonb_array_elements((select days from quorate_calendar)->((data->>'ledger') || ' ' || left(data->>'created_at', 10))) as days (day)
        -- The times are compared as text. As a timestamp, the last nanosecond of a day would be rounded into the next one.
        where (day->>'close')::bigint > latest.log_index
          and day->>'from' <= (data->>'created_at') collate "C" and (data->>'created_at') collate "C" < day->>'to'
        order by (day->>'close')::bigint desc limit 1
      ), data->>'date') end, 'YYYY-MM-DD')
      from (
        select change.log_index, change.seq, change.data from quorate_events change
        where change.event = 'transfer_changed'
          and change.data->>'created_index' = posted.log_index::text and change.data->>'seq' = posted.seq::text
        union all select posted.log_index, posted.seq, posted.data
        order by 1 desc, 2 desc limit 1
      ) latest
      where data ? 'date'
    ) as date,
    coalesce((data->>'reversal')::boolean, false) as reversal,
    (data->>'change')::numeric as change, (data->>'held_before')::numeric as held_before, (data->>'held_after')::numeric as held_after,
    coalesce((data->>'excess')::boolean, false) as excess
  -- A copy that began after the creation of a ledger does not know its asset.
  from quorate_events posted left join quorate_ledgers ledgers on ledgers.id = data->>'ledger'
  where event in ('transfer', 'hold', 'adjust', 'capture', 'void', 'refund');
create or replace view quorate_transfers as
  select log_index, seq, event, id, ledger, debit_account, credit_account, amount, code, created_at, metadata, decimal_amount, asset, "of",
    name, role, part_of, forced, author, date, reversal, refunded, case when reversal then 0 else amount - refunded end as refundable,
    case when event = 'refund' and forced then (
      select case when data ? 'chargeback' then data->>'dispute'
        -- include old_data/dispute.sql
      end
      from (
        select change.log_index, change.seq, change.data from quorate_events change
        where change.event = 'transfer_changed'
          and change.data->>'created_index' = moved.log_index::text and change.data->>'seq' = moved.seq::text
        union all select own.log_index, own.seq, own.data from quorate_events own where (own.log_index, own.seq) = (moved.log_index, moved.seq)
        order by 1 desc, 2 desc limit 1
      ) latest
    ) end as dispute, excess
  from (
    select *, (
      -- A refund counts as far as no reversal has taken it back.
      select coalesce(sum((refund.data->>'amount')::numeric - (
        select coalesce(sum((back.data->>'amount')::numeric), 0) from quorate_events back
        where back.event = 'refund' and back.data ? 'reversal' and regexp_replace(back.data->>'of', '/1$', '') = refund.data->>'id'
      )), 0)
      from quorate_events refund where refund.event = 'refund' and regexp_replace(refund.data->>'of', '/1$', '') = posting.id
    ) as refunded
    from quorate_postings posting where event in ('transfer', 'capture', 'refund')
  ) moved;
-- A view of its own, so that other queries do not pay for the recursion. Of two values with one name, the later one counts.
create or replace view quorate_steps as
  select log_index, seq, event, id, ledger, debit_account, credit_account, amount, code, created_at,
    case when "of" is null and id not like '%/%' then metadata else (
      with recursive ancestors (depth, log_index, seq, id, pairs) as (
        select 0, step.log_index, step.seq, step.id, coalesce(nullif(step.metadata, 'null'), '{}')
        union all
        select depth + 1, parent.log_index, parent.seq, parent.id, coalesce(nullif(parent.metadata, 'null'), '{}') || pairs
        from ancestors heir,
        -- An ordinary posting inherits the same as the last step before it in its transaction. The id has its number.
        lateral (
          select "of" from quorate_postings where log_index = heir.log_index and event <> 'transfer'
            and seq <= heir.seq and seq > heir.seq - coalesce(nullif(split_part(heir.id, '/', 2), '')::int, 1)
          order by seq desc limit 1
        ) last_step,
        lateral (select * from quorate_postings where id = last_step."of" limit 1) parent
      )
      select pairs from ancestors order by depth desc limit 1
    ) end as metadata,
    decimal_amount, asset, "of", name, role, part_of, forced, author, date, reversal, change, held_before, held_after, excess
  from quorate_postings step;
-- The event of a hold has its state at the time of reading. The later events complete it.
create or replace view quorate_holds as
  select log_index, seq, hold.id, ledger, debit_account, credit_account, amount, code, created_at, metadata, decimal_amount, hold.asset,
    name, author, ends::timestamptz as expires_at, status, remaining, remaining * minor_unit as decimal_remaining, date
  from quorate_postings hold join quorate_events using (log_index, seq) left join quorate_ledgers ledgers on ledgers.id = ledger,
  -- The last adjustment that has found the hold open says what was left of it. Only the captures after it count.
  lateral (
    select coalesce((array_agg((step.data->>'held_after')::numeric order by step.log_index desc, step.seq desc))[1], amount) as reserved,
      max(array[step.log_index, step.seq]) as adjusted,
      coalesce(
        (array_agg(step.data->>'expires_at' order by step.log_index desc, step.seq desc) filter (where step.data ? 'expires_at'))[1],
        quorate_events.data->>'expires_at'
      ) as ends
    from quorate_events step
    where step.event = 'adjust' and regexp_replace(step.data->>'of', '/1$', '') = hold.id and step.data->>'held_before' <> '0'
  ) adjustments,
  lateral (
    select coalesce(sum((step.data->>'amount')::numeric), 0) as taken, bool_or(step.event = 'void') as is_voided,
      bool_and((step.data->>'keep')::boolean) as is_kept
    from quorate_events step where step.event in ('capture', 'void') and regexp_replace(step.data->>'of', '/1$', '') = hold.id
      and (adjusted is null or array[step.log_index, step.seq] > adjusted)
      -- A capture with `excess` can follow the expiry.
      and (ends is null or (step.data->>'created_at') collate "C" < ends)
  ) steps,
  lateral (
    select case
      when data->>'status' <> 'held' then data->>'status'
      when is_voided or reserved = 0 then 'voided'
      when taken >= reserved or not is_kept then 'captured'
      when exists (
        select from quorate_events expiry where expiry.event = 'expired'
          and expiry.data->>'created_index' = hold.log_index::text and expiry.data->>'seq' = hold.seq::text
      ) then 'expired'
      -- Without a step that has `keep`, only the amounts can show that the hold is open. The status is null if they do not.
      when is_kept or taken = 0 or reserved - taken >= (data->>'remaining')::numeric then 'held'
    end as status
  ) state,
  lateral (select case when status = 'held' then reserved - taken when status is not null then 0 end as remaining) rest
  where hold.event = 'hold';
create or replace view quorate_accounts as
  select distinct on (data->>'id') data->>'id' as id, data->>'ledger' as ledger, data->'balance'->>'asset' as asset,
    (data->>'code')::bigint as code, (data->>'created_at')::timestamptz as created_at, data->'metadata' as metadata,
    (data->>'credit_limit')::numeric as credit_limit, coalesce((data->>'closed')::boolean, false) as closed, data->>'frozen' as frozen,
    data->>'normal_side' as normal_side,
    coalesce((data->'limits'->>'debits_must_not_exceed_credits')::boolean, false) as debits_must_not_exceed_credits,
    coalesce((data->'limits'->>'credits_must_not_exceed_debits')::boolean, false) as credits_must_not_exceed_debits
  from quorate_events where event in ('account', 'account_changed') order by data->>'id', log_index desc, seq desc;
-- Each transfer has the totals of its accounts, which never fall. Unlike a sum, their maximum is
-- also right if the copy lacks earlier transfers.
create or replace view quorate_balances as
  select account, ledger, debits * minor_unit as debits, credits * minor_unit as credits,
    case normal_side when 'debit' then debits - credits when 'credit' then credits - debits end * minor_unit as balance,
    asset, debits as debits_posted, credits as credits_posted, normal_side
  from (
    select account, ledger, coalesce(max((totals->>'debits_posted')::numeric), 0) as debits,
      coalesce(max((totals->>'credits_posted')::numeric), 0) as credits, max(normal_side) as normal_side
    from (
      select data->>(side || '_account') as account, data->>'ledger' as ledger, data->'balances_after'->side as totals, null as normal_side
        from quorate_events, (values ('debit'), ('credit')) sides (side) where event in ('transfer', 'capture', 'refund')
      union all
      select data->>'id', data->>'ledger', null, data->>'normal_side' from quorate_events where event in ('account', 'account_changed')
    ) postings group by account, ledger
  ) accounts left join quorate_ledgers ledgers on ledgers.id = ledger;
-- An event changes its own object, and an adjustment, a capture or a void also its hold. Each branch has an index for its id.
create or replace view quorate_history as
  select log_index, seq, (fact->>'time')::timestamptz as time, fact->>'author' as author, event, change->>'object' as object, id,
    coalesce(change->>'ledger', data->>'ledger', id) as ledger, (change->>'scale')::int as scale, change->'before' as before, change->'after' as after,
    case when fact is null then '["time", "author", "changes"]' else fact->'unknown' end as unknown
  from (
    select *, data->>'id' as id, fact->'changes'->0 as change from quorate_events where event not in ('close', 'time_zone', 'digest')
    union all select *, data->>'ledger', fact->'changes'->0 from quorate_events where event in ('close', 'time_zone', 'digest')
    union all select *, fact->'changes'->1->>'id', fact->'changes'->1 from quorate_events where fact->'changes'->1 is not null
  ) changes;
