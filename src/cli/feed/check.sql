-- Fails unless the feed that `source` describes continues the copy. Changes nothing.
declare
  -- As JSON, the row can also be read from a table that has only the position.
  stored jsonb := (select to_jsonb(quorate_feed) from quorate_feed);
  reached bigint := stored->>'position';
  since numeric := source->>'since';
  wanted text := source->>'ledger';
  anew text := 'Stop all feeds into these tables, run "truncate quorate_events, quorate_feed", and begin again with quorate feed --schema.';
  apart text := 'Use the same --ledger as before. Another filter needs tables in a schema of its own.';
begin
  if stored is null then
    raise 'quorate_feed has no position' using hint = anew;
  elsif stored->>'cluster' is not null then
    if (stored->'cluster', stored->'epoch') <> (source->'cluster', source->'epoch') then
      raise 'the copy has another history: it is of cluster %, epoch %, but the feed is of cluster %, epoch %',
        stored->>'cluster', stored->>'epoch', source->>'cluster', source->>'epoch' using hint = anew;
    elsif stored->>'ledger' is distinct from wanted then
      raise 'the copy has another filter: it is of %, but the feed is of %',
        coalesce('ledger ' || (stored->>'ledger'), 'all ledgers'), coalesce('ledger ' || wanted, 'all ledgers') using hint = apart;
    end if;
  elsif reached > 0 then
    -- include old_data/position.sql
  end if;
  if reached > 0 and since > reached then
    raise '--since % would leave a gap: the copy ends at position %', since, reached;
  end if;
end;
