#!/usr/bin/env bash
# Gives a node a memory limit of 1 GiB and no other setting, and posts 20 million transfers with random ids in full batches. Beside the last
# quarter, a client downloads a backup, and a second node with the same limit joins by a snapshot. The script prints a table, and ends
# with 0 only if both nodes have found their limit, have stayed within their budget, and have all transfers.
#
#   benches/soak/memory-limit.sh [MILLIONS]   another number of transfers; a snapshot needs about 20
#
# Each node gets a new cgroup below that of the script. Where the system refuses that, the node sees the limit in a file that is mounted
# over that of its cgroup, and the kernel does not enforce it. The script needs about 12 GB of space in TMPDIR.
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/tools.sh"
[[ $# == 0 || ($# == 1 && $1 =~ ^[1-9][0-9]*$) ]] || help_if_asked "$@"

LIMIT=$((1 << 30)) BATCH=8000
BATCHES=$((${1:-20} * 1000000 / BATCH))

build_binary
BIN=$(realpath "$(binary)")
provide jq || die "jq is missing"
reserve_ports 200
for name in "${!QUORATE_@}"; do unset "$name"; done
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-memory-limit.XXXXXX")
PIDS=()

OWN_GROUP=$(sed --quiet 's/^[0-9]*:memory://p' /proc/self/cgroup)
if [[ -n $OWN_GROUP ]]; then
  OWN_GROUP=/sys/fs/cgroup/memory$OWN_GROUP LIMIT_FILE=memory.limit_in_bytes
else
  OWN_GROUP=/sys/fs/cgroup$(sed --quiet 's/^0:://p' /proc/self/cgroup) LIMIT_FILE=memory.max
fi

group() { printf '%s' "$OWN_GROUP/quorate-$$-$1"; }
url() { printf 'http://127.0.0.1:%d' "$((PORT + $1))"; }
member() { printf '%d=127.0.0.1:%d,%s' "$1" "$((PORT + 100 + $1))" "$(url "$1")"; }
metric() { curl --silent "$(url "$1")/metrics" | awk -v name="$2" '$1 == name { printf "%.0f", $2 }'; }
debits() { curl --silent --fail "$(url "$1")/v1/ledgers/bench/trial-balance?consistency=follower" | jq --exit-status .totals.debits_posted; }
expect_alive() { kill -0 "${PIDS[$1]}" 2>/dev/null || die "node $1 has ended: $(tail --lines=5 "$WORK/node$1.log")"; }
has_caught_up() { expect_alive 1 && expect_alive 2 && [[ $(debits 2) == "$(debits 1)" ]]; }

cleanup() {
  local running node
  mapfile -t running < <(jobs -p)
  kill -KILL "${running[@]}" 2>/dev/null || true
  wait 2>/dev/null
  rm --recursive --force "$WORK"
  for node in 1 2; do rmdir "$(group "$node")" 2>/dev/null || true; done
}
trap cleanup EXIT

start() {
  local group limited
  group=$(group "$1")
  # shellcheck disable=SC2016
  if mkdir "$group" 2>/dev/null && [[ -w $group/$LIMIT_FILE ]] && say "$LIMIT" >"$group/$LIMIT_FILE"; then
    say "node $1: the kernel enforces the limit"
    limited=(sh -ec 'echo $$ >"$0"; exec "$@"' "$group/cgroup.procs")
  else
    say "node $1: no cgroup can be created, so the node only reads the limit"
    say "$LIMIT" >"$WORK/limit"
    limited=(unshare --map-root-user --mount sh -ec 'mount --bind "$0" "$1"; shift; exec "$@"' "$WORK/limit" "$OWN_GROUP/$LIMIT_FILE")
  fi
  "${limited[@]}" "$BIN" serve --node-id "$1" --data-dir "$WORK/node$1" --listen "127.0.0.1:$((PORT + $1))" \
    --peer-listen "127.0.0.1:$((PORT + 100 + $1))" 2>"$WORK/node$1.log" &
  PIDS[$1]=$!
  wait_until 60 curl --silent --fail --output /dev/null "$(url "$1")/livez" || die "node $1 does not start: $(tail "$WORK/node$1.log")"
}

# post NAME BATCHES: leaves the report in a file of this name.
post() {
  "$BIN" bench transfer-batch --endpoint "$(url 1)" --random-ids --batch "$BATCH" --clients 4 --run "$1" --ops "$2" --json >"$WORK/$1.json" ||
    die "the load has failed: $(tail --lines=5 "$WORK/$1.json" "$WORK/node1.log")"
}

posted() { jq --slurp 'map(.ops) | add' "$WORK"/*.json; }

check_node() {
  local limit budget peak
  limit=$(metric "$1" quorate_memory_limit_bytes) budget=$(($(metric "$1" quorate_memory_budget_bytes) >> 20))
  peak=$(awk '/^VmHWM:/ { print int($2 / 1024) }' "/proc/${PIDS[$1]}/status")
  check_row "node $1 has found a limit of, MiB" "$((limit >> 20))" "${limit:-0} == $LIMIT"
  check_row "  peak of resident memory, MiB (at most its budget of $budget)" "$peak" "$peak <= $budget && $budget < $((LIMIT >> 20))"
}

start 1
"$BIN" init --endpoint "$(url 1)" --member "$(member 1)" >/dev/null
post first "$((BATCHES - BATCHES / 4))"
post last "$((BATCHES / 4))" &
posting=$!
start 2
"$BIN" node add --endpoint "$(url 1)" --replica "$(member 2)" >/dev/null
backup_bytes=$(curl --silent --show-error --fail "$(url 1)/v1/backup?timeout=60s" | wc --bytes)
wait "$posting"
# A batch that has got 429 is not repeated, so further ones take its place.
while (($(posted) < BATCHES)); do post "rest-$(posted)-$SECONDS" "$((BATCHES - $(posted)))"; done
wait_until 600 has_caught_up || die "node 2 has not caught up: $(tail --lines=5 "$WORK"/node[12].log)"

transfers=$(($(posted) * BATCH))
errors=$(jq --slurp '[.[].errors | to_entries[] | select(.key | startswith("429") | not).value] | add // 0' "$WORK"/*.json)
installed=$(metric 2 quorate_snapshots_installed_total)
check_row "transfers" "$transfers" "$transfers >= $BATCHES * $BATCH"
check_row "  per second before the backup" "$(jq '.items_per_s | round' "$WORK/first.json")" 1
check_row "  errors other than 429" "$errors" "$errors == 0"
check_row "backup, MiB" "$((backup_bytes >> 20))" "$backup_bytes > 0"
check_row "snapshots that node 2 has installed" "$installed" "$installed >= 1"
check_node 1
check_node 2
all_hold
