# shellcheck shell=bash
# The rounds of `scripts/bench.sh --holds`.
#
# All runs use one cluster. On a cluster of their own, plain batches would have a fifth of the data, and so less work in the background.
# They run while no hold is open, so that holds cannot lower the rate with which they are compared.

# flush_counts: prints the number of finished index flushes of each node, as a JSON array.
flush_counts() {
  metric_of quorate quorate_seals_total |
    jq --slurp --compact-output 'if length == 3 then . else error("a node does not count its index flushes") end'
}

# flushes_since COUNTS: prints the number of index flushes that every node has finished since flush_counts printed this.
flushes_since() { flush_counts | jq --argjson before "$1" '[range(3) as $node | .[$node] - $before[$node]] | min'; }

# post_batches PLACED FLAG...: prints the report of a run, with its index flushes and with all CPU time until the nodes are idle again. For
# captures, PLACED is the output of flush_counts after their holds. Otherwise it is empty.
post_batches() {
  local age=null counts before report used flushes
  [[ -z $1 ]] || age=$(flushes_since "$1") || return
  counts=$(flush_counts) || return
  before=$(ticks_of quorate)
  report=$(quorate_load quorate "$TO" transfer-batch --clients "$(clients_of transfer-batch)" --ops "$BATCHES" "${@:2}") || return
  wait_until_idle quorate
  used=$((($(ticks_of quorate) - before) * 1000000 / $(getconf CLK_TCK)))
  flushes=$(flushes_since "$counts") || return
  jq --argjson used "$used" --argjson flushes "$flushes" --argjson age "$age" \
    '. + {cpu_us: ($used / (.items_per_s * .seconds)), flushes: $flushes, flushes_since_holds: $age}' <<<"$report"
}

# measure_batches ROUND NAME PLACED FLAG...: records a run of post_batches under this name.
measure_batches() { record "$1" transfer-batch "$2" quorate post_batches "${@:3}"; }

# measure_holds ROUND: places two sets of holds, and captures them. Another run lies between each set and its captures, so that the holds
# are older than an index flush.
measure_holds() {
  local round=$1 run set
  local -A placed=()
  # The names of the runs ascend, as their ids do.
  printf -v run %07d "$round"
  wake quorate >/dev/null
  measure_batches "$round" quorate '' --run "${run}a"
  for set in b c; do
    measure_batches "$round" holds '' --run "$run$set" --hold
    # shellcheck disable=SC2153  # set by record
    if [[ $(jq '.errors | length' <<<"$REPORT") != 0 ]]; then
      # The errors fail the benchmark at its end.
      say "bench: some holds were not placed, so round $round has no captures" >&2
      return
    fi
    placed[$set]=$(flush_counts)
  done
  measure_batches "$round" scattered "${placed[b]}" --run "${run}b" --capture --scattered
  measure_batches "$round" captures "${placed[c]}" --run "${run}c" --capture
}
