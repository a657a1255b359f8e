-- A query by date would silently leave out the transfers that an older node has sent.
do $$ begin
  if exists (select from quorate_events where event in ('transfer', 'capture', 'refund') and not data ? 'date') then
    raise warning 'some transfers have no date, because an older node has sent them'
      using hint = 'Once all nodes are upgraded, copy them again: see "Dates" in docs/reference/changes.md.';
  end if;
end $$;
do $$ begin
  if exists (select from quorate_events where fact is null) then
    raise warning 'some events have no author and no changes, because an older program has copied them'
      using hint = 'Once all nodes are upgraded, run the feed once with --since 0. It completes these rows.';
  end if;
end $$;
