# shellcheck shell=bash
# The bounds of scripts/bench.sh. Each mode NAME has a function check_NAME, which judges the finished runs. benches/README.md lists them.

# check_ratio MEASURE OF TO --at-least|--at-most BOUND [--workload NAME]: checks the figure of one side, divided by that of another.
check_ratio() { "$PEERS" check "$RUNS" "$@" || FAILED_ROWS=$((FAILED_ROWS + 1)); }

# check_errors NAME [PREFIX]: checks that no request has failed, except for a reason that begins with the prefix.
check_errors() {
  local errors count
  errors=$(jq --slurp --compact-output --arg allowed "${2:-}" \
    '[.[] | {system} + (.errors | to_entries[]) | select($allowed == "" or (.key | startswith($allowed) | not))]' "$RUNS")
  count=$(jq 'map(.value) | add // 0' <<<"$errors")
  check_row "$1" "$count" "$count == 0"
  jq --raw-output '.[] | "    \(.system): \(.value) times \(.key)"' <<<"$errors"
}

# check_flushes NAME FILE: checks the lowest number in a file of benches/compare/holds.sh.
check_flushes() {
  local least
  least=$(jq --slurp min "$DIR/$2")
  check_row "$1 (at least 2)" "$least" "$least >= 2"
}

check_counts() {
  local coarse
  # System calls depend on how the threads meet, so they scatter like times.
  coarse=$(jq --null-input "[$COST_MAX, 1.1] | max")
  check_ratio instructions quorate earlier --at-most "$COST_MAX"
  check_ratio system-calls quorate earlier --at-most "$coarse"
}

check_grpc() {
  check_ratio rate quorate etcd --at-least 1.3 --workload grpc-put
  check_ratio rate quorate etcd --at-least 1 --workload grpc-put-large
  check_ratio rate quorate etcd --at-least 1.1 --workload grpc-update
  check_ratio rate quorate etcd --at-least 1.5 --workload grpc-get
  check_ratio rate quorate etcd --at-least 1.5 --workload grpc-get-large
}

check_payments() {
  check_ratio rate quorate postgres --at-least 1.3
  check_errors errors
}

check_holds() {
  # A slow entry makes the leader refuse the batches that it might not apply in time, even if only four clients send them.
  check_errors "errors other than 429" 429
  check_ratio rate holds quorate --at-least 0.45
  check_ratio rate captures quorate --at-least 0.2
  check_ratio rate scattered quorate --at-least 0.12
  check_flushes "index flushes in a run" flushes-in-runs
  # The first one may have begun before the last hold.
  check_flushes "index flushes between holds and captures" flushes-before-captures
}

check_backups() {
  check_ratio rate backups quorate --at-least 0.9
  check_ratio cpu backups quorate --at-most 1.1
}

check_sustained() {
  local term
  # The first rounds are no measure, because a new cluster postpones work.
  check_ratio rate "round $ROUNDS" "round $(((ROUNDS + 1) / 2))" --at-least 0.85
  term=$(term_of_quorate)
  check_row "elections (term before and after)" "$FIRST_TERM, $term" "$FIRST_TERM == $term"
  check_errors "errors other than 429" 429
}

check_idle() { check_ratio cpu quorate etcd --at-most 1.3; }
