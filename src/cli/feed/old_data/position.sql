-- The position does not say what it belongs to, so the rows must show it. The other variables are those of check.sql.
declare
  confirm text := format(
    'If the copy is right, run quorate feed --schema and "update quorate_feed set cluster = %L, epoch = %s, ledger = %L".',
    source->>'cluster', source->>'epoch', wanted);
  ledgers text[];
  newest jsonb;
begin
  ledgers := array(select distinct data->>(case event when 'ledger' then 'id' else 'ledger' end) from quorate_events);
  if wanted <> any(ledgers) then
    raise 'the copy has another filter: it has the ledgers %, but the feed is of ledger %', ledgers, wanted using hint = apart;
  elsif wanted is null and cardinality(ledgers) = 1 and (source->>'second_ledger_index')::bigint <= reached then
    raise 'the copy seems to have another filter: it has only ledger %, but the feed is of all ledgers', ledgers[1]
      using hint = apart || ' ' || confirm;
  end if;
  select jsonb_build_object('id', log_index || '.' || seq, 'event', event, 'data', jsonb_build_object('created_at', data->'created_at'))
    into newest from quorate_events where log_index <= reached and event <> 'close' order by log_index desc, seq desc limit 1;
  if since = reached and newest is not null and source->'last_change' <> '"unknown"' then
    if newest is distinct from source->'last_change'->'found' then
      raise 'the copy has another history: its last change, %, is not the last one of the cluster up to position %',
        newest->>'id', reached using hint = anew;
    end if;
  elsif (source->>'epoch')::bigint > 1 then
    raise 'the copy may have another history: the cluster was restored or recovered' using hint = anew || ' ' || confirm;
  end if;
end;
