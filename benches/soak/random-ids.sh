#!/usr/bin/env bash
# Posts 300 million transfers with random ids to one node with default settings, in full batches from four clients. The script prints
# a table and ends with 0 only if every line is as promised:
#
# - The last 36 million keep half of the rate of the first 96 million, or 70,000 a second.
# - The state never stalls, and clients get no error but 429, also when 64 of them then send batches at once.
# - After each of five kills, the node is ready within 12 s, has its filter of ids, and posts no earlier transfer again.
#
#   benches/soak/random-ids.sh [MILLIONS]   another number of transfers, with the same shares for the first line
#
# The script needs about 50 GB of space in TMPDIR. QUORATE_FLAGS gives the node other settings.
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/tools.sh"
[[ $# == 0 || ($# == 1 && $1 =~ ^[1-9][0-9]*$) ]] || help_if_asked "$@"

BATCH=8000 STEPS=25 FIRST_STEPS=8 LAST_STEPS=3
STEP_BATCHES=$((${1:-300} * 1000000 / STEPS / BATCH))
# The kills are spread over the time between two index flushes.
KILLS=5 KILL_BATCHES=150

build_binary
BIN=$(realpath "$(binary)")
provide jq || die "jq is missing"
reserve_ports 200
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-random-ids.XXXXXX")
export QUORATE_ENDPOINTS="http://127.0.0.1:$((PORT + 1))"

cluster() { QUORATE_DIR=$WORK QUORATE_PORT=$PORT QUORATE_BIN=$BIN "$ROOT/scripts/cluster.sh" "$@" >/dev/null; }
trap 'cluster wipe 2>/dev/null || true; rm --recursive --force "$WORK"' EXIT

metric() { curl --silent "$QUORATE_ENDPOINTS/metrics" | awk -v name="$1" '$1 == name { printf "%.0f", $2 }'; }
cpu_ms() { awk -v ticks="$(getconf CLK_TCK)" '{ printf "%.0f", ($14 + $15) * 1000 / ticks }' "/proc/$(<"$WORK/node1.pid")/stat"; }
debits() { curl --silent --fail "$QUORATE_ENDPOINTS/v1/ledgers/bench/trial-balance" | jq --exit-status --raw-output .totals.debits_posted; }

# post NAME OPTION...: sends batches with the ids of this name, and leaves the report in a file of this name.
post() { "$BIN" bench transfer-batch --random-ids --batch "$BATCH" --run "$1" --json "${@:2}" >"$WORK/$1.json"; }

# rate FIRST LAST: transfers per second in these steps.
rate() {
  seq --format "$WORK/step-%.0f.json" "$1" "$2" | xargs --delimiter='\n' jq --slurp "(map(.ops) | add) * $BATCH / (map(.seconds) | add) | round"
}

# errors CONDITION REPORT...: the number of the errors whose kind meets a condition of jq.
errors() { jq --slurp "[.[].errors | to_entries[] | select(.key | $1).value] | add // 0" "${@:2}"; }

grow() {
  local step cpu count posted=0 first last
  printf '%8s %11s %7s %7s %11s\n' million 'per second' 'CPU us' 'p99 ms' 'filter MiB'
  for step in $(seq "$STEPS"); do
    cpu=$(cpu_ms)
    post "step-$step" --clients 4 --ops "$STEP_BATCHES"
    count=$(jq ".ops * $BATCH" "$WORK/step-$step.json")
    posted=$((posted + count))
    printf '%8d %11d %7.1f %7d %11d\n' "$((posted / 1000000))" "$(rate "$step" "$step")" "$((($(cpu_ms) - cpu) * 1000000 / count))e-3" \
      "$(jq '.latency_us.p99 / 1000 | round' "$WORK/step-$step.json")" "$(($(metric quorate_id_filter_bytes) >> 20))"
  done
  first=$(rate 1 "$FIRST_STEPS") last=$(rate "$((STEPS - LAST_STEPS + 1))" "$STEPS")
  check_row "per second at first" "$first" "$first > 0"
  check_row "  at the end (at least half of that, or 70000)" "$last" "$last >= $first / 2 || $last >= 70000"
  check_row "peak memory, MiB" "$(awk '/^VmHWM:/ { print int($2 / 1024) }' "/proc/$(<"$WORK/node1.pid")/status")" 1
}

overload() {
  local refused others stalls
  post overload --clients 64 --seconds 30
  refused=$(errors 'startswith("429")' "$WORK/overload.json")
  others=$(errors 'startswith("429") | not' "$WORK"/step-*.json "$WORK/overload.json")
  check_row "64 clients, per second" "$(jq '.items_per_s | round' "$WORK/overload.json")" 1
  check_row "  responses with 429" "$refused" 1
  check_row "other errors in the whole run" "$others" "$others == 0"
  stalls=$(grep --count 'does not apply its committed log entries' "$WORK/node1.log" || true)
  check_row "stalls of the state" "$stalls" "$stalls == 0"
}

restarts() {
  local kill name begun took filter before after
  for kill in $(seq "$KILLS"); do
    post "kill-$kill" --clients 4 --ops "$KILL_BATCHES"
    before=$(debits)
    cluster kill 1
    begun=$(now_ms)
    cluster restart 1
    took=$(($(now_ms) - begun)) filter=$(($(metric quorate_id_filter_bytes) >> 20))
    check_row "ready after a kill, ms (at most 12000)" "$took" "$took <= 12000"
    check_row "  with a filter of, MiB" "$filter" "$filter > 0"
    # These calls fail, because each of their transfers exists.
    for name in step-1 "step-$STEPS" "kill-$kill"; do
      post "$name" --clients 1 --ops 1 2>"$WORK/repeat.log" || true
      [[ $(errors '. == "200 exists"' "$WORK/$name.json") == 1 ]] ||
        die "the node did not recognize a batch of $name: $(cat "$WORK/$name.json" "$WORK/repeat.log")"
    done
    after=$(debits)
    check_row "  debits that earlier transfers add" "$((after - before))" "$after == $before"
  done
}

cluster up 1
grow
overload
restarts
all_hold
