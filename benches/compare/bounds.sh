# shellcheck shell=bash
# The bounds of scripts/bench.sh. Each mode NAME has a function check_NAME, which judges the finished runs.

# figures FILTER: prints a part of the results.
figures() { "$PEERS" table "$RUNS" --json | jq --raw-output "$1"; }

# check_ratios 'at least'|'at most' BOUND FILTER: checks the ratios that the filter prints, each followed by its name.
check_ratios() {
  local ratios ratio name comparison='>='
  [[ $1 == 'at least' ]] || comparison='<='
  ratios=$(figures "$3")
  [[ -n $ratios ]] || die "a run is missing for the bound of $1 $2"
  while read -r ratio name; do
    check_row "$name ($1 $2)" "$(LC_ALL=C printf %.3f "$ratio")" "$ratio $comparison $2"
  done <<<"$ratios"
}

# check_count NAME CONDITION FILTER: checks the number that the filter prints.
check_count() {
  local count
  count=$(figures "$3")
  check_row "$1" "$count" "$count $2"
}

check_no_errors() { check_count errors '== 0' '[.rows[].errors] | add'; }

check_grpc() { check_ratios 'at least' 1.5 '.rows[] | select(.system == "etcd") | "\(.quorate_times.rate) \(.workload): times etcd"'; }

check_payments() {
  check_ratios 'at least' 3 '.rows[] | select(.system == "postgres") | "\(.quorate_times.rate) \(.workload): times PostgreSQL"'
  check_no_errors
}

# check_share NAME LEAST: checks the rate of a row against that of plain batches.
check_share() {
  check_ratios 'at least' "$2" '.rows[] | select(.system == "'"$1"'") | "\(1 / .quorate_times.rate) \(.system): times the plain rate"'
}

check_holds() {
  check_no_errors
  check_share holds 0.5
  check_share captures 0.35
  check_share scattered 0.25
  check_count "index flushes in a run (at least 2)" '>= 2' '[.runs[].found.flushes] | min'
  # The first one may have begun before the last hold.
  check_count "index flushes between holds and captures (at least 2)" '>= 2' '[.runs[].found.flushes_since_holds | values] | min'
}

check_full_filter() {
  check_no_errors
  check_share unfiltered 0.5
}

check_backups() {
  check_ratios 'at least' 0.95 '.rows[] | select(.quorate_times) | "\(1 / .quorate_times.rate) \(.workload): times the plain rate"'
  check_ratios 'at most' 1.08 '.rows[] | select(.quorate_times) | "\(1 / .quorate_times.cpu) \(.workload): times the plain CPU time"'
}

check_sustained() {
  local term
  figures '.runs[] | "  round \(.round): " + (.found |
    "\(.items_per_s | round) a second, p99 \(.latency_us.p99 / 1000 | round) ms, CPU \(.cpu_us * 10 | round / 10) us")'
  # The first rounds are no measure, because a new cluster postpones work.
  check_ratios 'at least' 0.85 '[.runs[].found.items_per_s] | "\(last / .[(length - 1) / 2 | floor]) last round: times the middle one"'
  term=$(term_of_quorate)
  check_row "elections (term before and after)" "$FIRST_TERM, $term" "$FIRST_TERM == $term"
  check_count "errors other than 429" '== 0' '[.runs[].found.errors | to_entries[] | select(.key | startswith("429") | not) | .value] | add // 0'
}

check_idle() {
  figures '.rows[] | "  \(.system): \(.cpu_us / 1000 | round / 10) % of a core"'
  check_ratios 'at most' 1 '.rows[] | select(.system == "etcd") | "\(.quorate_times.cpu) idle nodes: times the CPU time of etcd"'
}
