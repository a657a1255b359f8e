-- Up to cluster version 6, an event lacks the answer of the node. This is the rule of those versions.
when role is null and not reversal and id not like 'undo-%'
  and not exists (select from quorate_events earlier where earlier.data->>'id' = moved."of" and earlier.event = 'refund')
then case when refunded = amount then 'won' else 'open' end
