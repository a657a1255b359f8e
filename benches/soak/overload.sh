#!/usr/bin/env bash
# Tests a cluster under ten times the load that it can handle. Three nodes run on this machine. First, clients fill the cluster,
# until it has archived a part of its journal. A new cluster has no tables to compact and no journal to archive, so it is faster than one in
# permanent use. Then the script measures the peak throughput with clients that wait for their answers, sends requests at ten times
# that rate, and measures the peak again. The result is compared with the mean of both peaks. The script prints a table and ends
# with 0 only if every line is as promised: a goodput of at least 80 % of the peak, no election, constant memory, refusals only as
# 429 or 503 with Retry-After, and an answer to every accepted request within its deadline.
#
#   benches/soak/overload.sh
#
#   QUORATE_OVERLOAD_SECONDS  duration of the overload (default 300); each peak takes a tenth of it
#   QUORATE_OVERLOAD_PORT     first of the ports (default 18000)
#   QUORATE_OVERLOAD_BATCH    transfers in a request (default 500)
#   QUORATE_OVERLOAD_CLIENTS  connections of the overload (default 1000)
#
# The nodes write a few hundred megabytes per second: five minutes need 70 GB in TMPDIR.
#
# The load generator shares the processors with the nodes, and can leave answers unread for seconds. Its times are therefore only shown.
# The bound on time applies to curl, which sends one request at a time meanwhile.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"
watch_itself 540 "$@"

SECONDS_LONG=${QUORATE_OVERLOAD_SECONDS:-300}
PORT=${QUORATE_OVERLOAD_PORT:-18000}
BATCH=${QUORATE_OVERLOAD_BATCH:-500}
CLIENTS=${QUORATE_OVERLOAD_CLIENTS:-1000}
# Small caches, so that memory that grows is not a cache filling up; all else as it comes.
FLAGS="--state-cache-bytes 64MiB --seal-journal-bytes 64MiB"
FACTOR=10
PEAK_CLIENTS=32
PEAK_SECONDS=$((SECONDS_LONG / 10))
NODES=(1 2 3)

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-overload.XXXXXX")
ROW_FORMAT='%-34s %26s'

cluster() {
  QUORATE_DIR="$WORK/cluster" QUORATE_PORT=$PORT QUORATE_BIN=$(binary) QUORATE_FLAGS=$FLAGS \
    "$ROOT/scripts/cluster.sh" "$@"
}

cleanup() {
  cluster wipe >/dev/null 2>&1 || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

url() { printf 'http://127.0.0.1:%d%s' "$((PORT + $1))" "$2"; }

endpoints() {
  local node
  for node in "${NODES[@]}"; do printf -- '--endpoint %s ' "$(url "$node" "")"; done
}

# bench SECONDS ARGUMENTS...: runs the load generator and prints its report as JSON.
bench() {
  local seconds=$1
  shift
  # shellcheck disable=SC2046
  "$(binary)" bench transfer-batch --force $(endpoints) --batch "$BATCH" --leader-only --json \
    --seconds "$seconds" "$@"
}

# number NAME FILE: the first number with that name in a report.
number() { grep --only-matching "\"$1\":[0-9.]*" "$2" | head -1 | cut --delimiter=: --fields=2; }

# header NAME NODE: the value of a header in the node's answer to /livez.
header() { curl --silent --max-time 5 --include "$(url "$2" /livez)" | tr --delete '\r' | sed --quiet "s/^$1: //p"; }

memory_mib() { awk '/^VmRSS:/ { print int($2 / 1024) }' "/proc/$(cat "$WORK/cluster/node$1.pid")/status"; }

# watch_memory: prints a line each second: the seconds since its start, and the memory of each node in MiB.
watch_memory() {
  local begun=$SECONDS node line
  while sleep 1; do
    # The line is printed whole, because a signal ends this function at any moment.
    line=$((SECONDS - begun))
    for node in "${NODES[@]}"; do line+=" $(memory_mib "$node")"; done
    say "$line"
  done
}

# watch_answers NODE: sends requests as an ordinary client during the overload. Prints the status of each answer, its
# seconds, and its Retry-After header, which a refusal must have.
watch_answers() {
  head --bytes=20000 /dev/zero >"$WORK/value"
  while sleep 0.5; do
    curl --silent --max-time 10 --request PUT --data-binary "@$WORK/value" --output /dev/null \
      --write-out '%{http_code} %{time_total} %header{retry-after}\n' "$(url "$1" /v1/kv/overload)" || printf 'none\n'
  done
}

build_binary
cluster up 3 >/dev/null
leader=0
for node in "${NODES[@]}"; do
  if [[ $(header quorate-role "$node") == leader ]]; then leader=$node; fi
done
((leader > 0)) || die "no node leads"

# peak NAME: measures the requests per second with clients that wait for their answers.
peak() {
  say "peak, $1: $PEAK_CLIENTS clients that wait, $PEAK_SECONDS s" >&2
  bench "$PEAK_SECONDS" --clients "$PEAK_CLIENTS" >"$WORK/peak-$1"
  number ops_per_s "$WORK/peak-$1"
}
# is_filled: adds transfers, and says whether the leader has archived a part of its journal.
is_filled() {
  peak "while it fills" >/dev/null
  curl --silent --max-time 5 "$(url "$leader" /metrics)" | grep '^quorate_history_closed_index [1-9]' >/dev/null
}
wait_until 900 is_filled || die "the leader closes no part of its journal"
peak_before=$(peak before)
rate=$(awk "BEGIN { printf \"%d\", $FACTOR * $peak_before }")
term_before=$(header quorate-term "$leader")

say "overload: $rate requests/s of $BATCH transfers for $SECONDS_LONG s"
watch_memory >"$WORK/memory" &
watching=$!
watch_answers "$leader" >"$WORK/answers" &
asking=$!
bench "$SECONDS_LONG" --clients "$CLIENTS" --rate "$rate" >"$WORK/overload"
kill "$watching" "$asking"
wait "$watching" "$asking" 2>/dev/null || true
term_after=$(header quorate-term "$leader")
peak_after=$(peak after)
peak=$(awk "BEGIN { printf \"%.1f\", ($peak_before + $peak_after) / 2 }")

goodput=$(number ops_per_s "$WORK/overload")
share=$(awk "BEGIN { printf \"%.0f\", 100 * $goodput / $peak }")
micros() { awk "BEGIN { printf \"%.0f\", $(number "$1" "$2") / 1000 }"; }
# What the generator was told; anything but a refusal that is certain is a fault.
grep --only-matching '"errors":{[^}]*}' "$WORK/overload" | grep --only-matching '"[0-9a-z: _]*":[0-9]*' | tail --lines=+2 >"$WORK/errors" || true
refused=$(awk -F: '/"(429|503) / { sum += $NF } END { print sum + 0 }' "$WORK/errors")
others=$(awk -F: '!/"(429|503) / { sum += $NF } END { print sum + 0 }' "$WORK/errors")
leaderless=$(awk -F: '/"503 no_leader/ { sum += $NF } END { print sum + 0 }' "$WORK/errors")
bare=$(awk '($1 == 429 || $1 == 503) && $3 == "" { bare++ } END { print bare + 0 }' "$WORK/answers")
told=$(awk '$1 == 429 || $1 == 503 { told++ } END { print told + 0 }' "$WORK/answers")
slowest=$(awk '$2 > most { most = $2 } END { printf "%.0f", 1000 * most }' "$WORK/answers")
odd=$(awk '$1 !~ /^(200|201|429|503)$/ { odd++ } END { print odd + 0 }' "$WORK/answers")

printf '\n  %-34s %26s\n' "ten times too much, $SECONDS_LONG s" ""
check_row "peak before and after, requests/s" "$(awk "BEGIN { printf \"%.1f, %.1f\", $peak_before, $peak_after }")" "$peak_before > 0 && $peak_after > 0"
check_row "asked for, requests/s" "$rate" "$rate > 0"
check_row "refused, requests" "$refused" "$refused > 0"
check_row "not sent: its client still waited" "$(number skipped "$WORK/overload")" 1
check_row "done, requests/s (of the mean peak)" "$(awk "BEGIN { printf \"%.1f\", $goodput }") ($share %)" "$share >= 80"
check_row "done, p50 / p99 / max, ms" "$(micros p50 "$WORK/overload") / $(micros p99 "$WORK/overload") / $(micros max "$WORK/overload")" 1
check_row "slowest answer to curl, ms" "$slowest" "$slowest > 0 && $slowest < 7000"
check_row "refused for lack of a leader" "$leaderless" "$leaderless == 0"
check_row "other failures, requests" "$others" "$others == 0"
check_row "refusals asked by curl, without Retry-After" "$bare of $told" "$bare == 0"
check_row "other answers to curl" "$odd" "$odd == 0"
check_row "elections (term before and after)" "$term_before, $term_after" "$term_before == $term_after"
for node in "${NODES[@]}"; do
  # Flat: what it has after a third of the time is what it ends with, give or take one index flush.
  read -r early late most < <(awk -v field="$((node + 1))" '
    { all[NR] = $field; if ($field > most) most = $field }
    END { print all[int(NR / 3) + 1], all[NR], most }' "$WORK/memory")
  check_row "memory of node $node, MiB: third, end, most" "$early, $late, $most" "$late <= 1.25 * $early + 256"
done
sed 's/^/    /' "$WORK/errors"
all_hold
