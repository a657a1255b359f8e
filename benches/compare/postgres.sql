-- The tables of scripts/bench.sh in PostgreSQL, with a ledger as a careful user would write it. A request is one call, accounts are
-- locked in the order of their ids, and a batch uses set operations.

create table kv(key text primary key, value bytea not null);
create table accounts(
  id bigint primary key,
  debits bigint not null default 0, credits bigint not null default 0,
  debits_pending bigint not null default 0, credits_pending bigint not null default 0
) with (fillfactor = 40);

-- After it has waited for a lock, PostgreSQL tests the condition of the row again. With `id = any(ids)`, that goes through the whole array
-- for each such row, and a batch can need many seconds. A join keeps the one id that matched. The settings undo those of
-- capture_batch.
create function lock_accounts(ids bigint[]) returns void language plpgsql set enable_nestloop = on set enable_seqscan = on as $$
begin
  perform from accounts a join (select distinct unnest(ids) id) u using (id) order by id for no key update of a;
end $$;

-- Plain transfers.

create table transfers(id bigserial primary key, debit_id bigint not null, credit_id bigint not null, amount bigint not null, at timestamptz not null default now());

create function transfer(d bigint, c bigint, amt bigint) returns bigint language plpgsql as $$
declare n bigint;
begin
  insert into transfers(debit_id, credit_id, amount) values (d, c, amt) returning id into n;
  if d < c then
    update accounts set debits = debits + amt where id = d;
    update accounts set credits = credits + amt where id = c;
  else
    update accounts set credits = credits + amt where id = c;
    update accounts set debits = debits + amt where id = d;
  end if;
  return n;
end $$;

create function transfer_batch(ds bigint[], cs bigint[], am bigint[]) returns void language plpgsql as $$
begin
  perform lock_accounts(ds || cs);
  insert into transfers(debit_id, credit_id, amount) select * from unnest(ds, cs, am);
  update accounts a set debits = debits + t.d, credits = credits + t.c
    from (select id, sum(d)::bigint d, sum(c)::bigint c from (
            select id, a d, 0 c from unnest(ds, am) u(id, a) union all select id, 0, a from unnest(cs, am) u(id, a)) y group by id) t
    where a.id = t.id;
end $$;

-- Payments. The client chooses the ids, so a repeated step changes nothing. Each function returns the number of new steps.

create table holds(
  id text collate "C" primary key, debit_id bigint not null, credit_id bigint not null, amount bigint not null,
  at timestamptz not null default now(), expires_at timestamptz not null default now() + interval '168 hours',
  status text not null default 'held', ended_at timestamptz
);
-- For the job that releases expired holds. A capture tests ended_at instead of status. Otherwise the planner could prefer this small
-- index to the primary key, and read all of it.
create index on holds(expires_at) where status = 'held';

-- One row stands for the payment and for its fee.
create table captures(
  id text collate "C" primary key, hold_id text collate "C" not null, amount bigint not null, fee bigint not null,
  at timestamptz not null default now()
);

create function fee_of(amount bigint) returns bigint language sql immutable as 'select amount * 29 / 1000 + 30';

-- A row stays locked until a standby has the commit, so a single row for fees would let only one capture run at a time. The balance of
-- fees is therefore the sum of many rows, of which each connection uses one. Their ids come last in the order of locks.
insert into accounts(id) select 1000000000 + generate_series(0, 255);
create function fee_account() returns bigint language sql stable as 'select 1000000000::bigint + pg_backend_pid() % 256';

create function hold(h text, d bigint, c bigint, amt bigint) returns integer language plpgsql as $$
begin
  insert into holds(id, debit_id, credit_id, amount) values (h, d, c, amt) on conflict (id) do nothing;
  if not found then
    return 0;
  end if;
  if d < c then
    update accounts set debits_pending = debits_pending + amt where id = d;
    update accounts set credits_pending = credits_pending + amt where id = c;
  else
    update accounts set credits_pending = credits_pending + amt where id = c;
    update accounts set debits_pending = debits_pending + amt where id = d;
  end if;
  return 1;
end $$;

create function capture(k text, h text) returns integer language plpgsql as $$
declare d bigint; c bigint; amt bigint; f bigint;
begin
  update holds set status = 'captured', ended_at = now() where id = h and ended_at is null and expires_at > now()
    returning debit_id, credit_id, amount, fee_of(amount) into d, c, amt, f;
  if not found then
    perform from captures where id = k and hold_id = h;
    if not found then
      raise 'the hold is not open';
    end if;
    return 0;
  end if;
  insert into captures(id, hold_id, amount, fee) values (k, h, amt, f);
  if d < c then
    update accounts set debits_pending = debits_pending - amt, debits = debits + amt where id = d;
    update accounts set credits_pending = credits_pending - amt, credits = credits + amt, debits = debits + f where id = c;
  else
    update accounts set credits_pending = credits_pending - amt, credits = credits + amt, debits = debits + f where id = c;
    update accounts set debits_pending = debits_pending - amt, debits = debits + amt where id = d;
  end if;
  update accounts set credits = credits + f where id = fee_account();
  return 1;
end $$;

-- Batches lock their accounts last, so that they can write their other rows side by side.

create function hold_batch(hs text[], ds bigint[], cs bigint[], am bigint[]) returns integer language plpgsql as $$
begin
  with placed as (
    insert into holds(id, debit_id, credit_id, amount) select * from unnest(hs, ds, cs, am) on conflict (id) do nothing
    returning debit_id, credit_id, amount)
  select array_agg(debit_id), array_agg(credit_id), array_agg(amount) into ds, cs, am from placed;
  perform lock_accounts(ds || cs);
  update accounts a set debits_pending = debits_pending + t.d, credits_pending = credits_pending + t.c
    from (select id, sum(d)::bigint d, sum(c)::bigint c from (
            select id, a d, 0 c from unnest(ds, am) u(id, a) union all select id, 0, a from unnest(cs, am) u(id, a)) y group by id) t
    where a.id = t.id;
  return coalesce(cardinality(am), 0);
end $$;

-- The statistics say that hardly any hold is open. Without the settings, the planner can then compare each hold of a batch with each
-- capture, or read all holds.
create function capture_batch(ks text[], hs text[]) returns integer language plpgsql
set enable_nestloop = off set enable_seqscan = off as $$
declare ds bigint[]; cs bigint[]; am bigint[]; fees bigint;
begin
  with ended as (
    update holds set status = 'captured', ended_at = now() where id = any(hs) and ended_at is null and expires_at > now()
    returning id, debit_id, credit_id, amount
  ), posted as (
    insert into captures(id, hold_id, amount, fee) select k, id, amount, fee_of(amount) from ended join unnest(ks, hs) u(k, h) on id = h)
  select array_agg(debit_id), array_agg(credit_id), array_agg(amount), coalesce(sum(fee_of(amount)), 0) into ds, cs, am, fees from ended;
  perform lock_accounts(ds || cs);
  update accounts a
    set debits_pending = debits_pending - t.d, credits_pending = credits_pending - t.c, debits = debits + t.d + t.f, credits = credits + t.c
    from (select id, sum(d)::bigint d, sum(c)::bigint c, sum(f)::bigint f from (
            select id, a d, 0 c, 0 f from unnest(ds, am) u(id, a)
            union all select id, 0, a, fee_of(a) from unnest(cs, am) u(id, a)) y group by id) t
    where a.id = t.id;
  update accounts set credits = credits + fees where id = fee_account();
  return coalesce(cardinality(am), 0);
end $$;
