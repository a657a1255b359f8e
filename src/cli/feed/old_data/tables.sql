alter table quorate_events add column if not exists fact jsonb;
alter table quorate_feed
  add column if not exists cluster text, add column if not exists epoch bigint, add column if not exists ledger text;
drop index if exists quorate_closes;
