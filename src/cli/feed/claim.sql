-- Records what the position belongs to. Of two different feeds that begin together, only one succeeds.
begin
  update quorate_feed set cluster = source->>'cluster', epoch = (source->>'epoch')::bigint, ledger = source->>'ledger'
    where cluster is null
      or (cluster, epoch::text, ledger) is not distinct from (source->>'cluster', source->>'epoch', source->>'ledger');
  if not found then
    raise 'a feed with another history or another filter has just begun to fill these tables';
  end if;
end;
