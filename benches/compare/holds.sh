# shellcheck shell=bash
# The rounds of `scripts/bench.sh --holds`.
#
# All runs use one cluster. On a cluster of their own, plain batches would have a fifth of the data, and so less work in the background.
# They run while no hold is open, so that holds cannot lower the rate with which they are compared. The kinds take
# no short turns, because the background work of one cluster could then not be told apart.

# flush_counts: prints the number of finished index flushes of each node, as a JSON array.
flush_counts() {
  metric_of quorate quorate_seals_total |
    jq --slurp --compact-output 'if length == 3 then . else error("a node does not count its index flushes") end'
}

# flushes_since COUNTS: prints the number of index flushes that every node has finished since flush_counts printed this.
flushes_since() { flush_counts | jq --argjson before "$1" '[range(3) as $node | .[$node] - $before[$node]] | min'; }

# post_batches ROUND NAME PLACED FLAG...: prints a run, and notes its index flushes. For captures, PLACED is the output of flush_counts
# after their holds. Otherwise it is empty.
post_batches() {
  local side counts
  say "bench: round $1 of $ROUNDS, $2" >&2
  side=$(side_of quorate transfer-batch)
  [[ -z $3 ]] || flushes_since "$3" >>"$DIR/flushes-before-captures"
  counts=$(flush_counts)
  bench_command quorate "$TO" transfer-batch --clients "$(clients_of transfer-batch)" --ops "$BATCHES" "${@:4}"
  "$PEERS" record --round "$1" --side "$2;${side#*;}" -- "${BENCH[@]}" | tee "$DIR/last-run"
  flushes_since "$counts" >>"$DIR/flushes-in-runs"
}

# measure_holds: in each round, places two sets of holds and captures them. Another run lies between each set and its captures, so that
# the holds are older than an index flush.
measure_holds() {
  local round run set
  local -A placed=()
  for ((round = 1; round <= ROUNDS; round++)); do
    # The names of the runs ascend, as their ids do.
    printf -v run %07d "$round"
    post_batches "$round" quorate '' --run "${run}a"
    for set in b c; do
      post_batches "$round" holds '' --run "$run$set" --hold
      if [[ $(jq '.errors | length' "$DIR/last-run") != 0 ]]; then
        say "bench: some holds were not placed, so round $round has no captures" >&2
        continue 2
      fi
      placed[$set]=$(flush_counts)
    done
    post_batches "$round" scattered "${placed[b]}" --run "${run}b" --capture --scattered
    post_batches "$round" captures "${placed[c]}" --run "${run}c" --capture
  done
}
