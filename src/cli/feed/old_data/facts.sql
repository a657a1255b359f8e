-- The role of this feed may be unable to add the column for facts, or to fill it in the rows that exist.
select coalesce((
  select 'do update set fact = excluded.fact where quorate_events.fact is null and excluded.fact is not null'
  from pg_attribute where attrelid = 'quorate_events'::regclass and attname = 'fact'
    and has_column_privilege(attrelid, attnum, 'update') and has_table_privilege(attrelid, 'select')
), 'do nothing') as on_conflict, 'log_index, seq, event, data' || coalesce((
  select ', fact' from pg_attribute where attrelid = 'quorate_events'::regclass and attname = 'fact'
), '') as columns \gset
