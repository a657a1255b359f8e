#!/usr/bin/env bash
# Measures how long writes are interrupted when the leader is killed and when the nodes are restarted one after the other. Also
# counts the elections that load, a busy machine or short pauses cause. Three nodes run on this machine, and three clients write
# all the time, one request after the other. The script prints a table and ends with 0 only if every line is within its limit.
#
#   benches/soak/failover.sh
#
#   QUORATE_FAILOVER_KILLS     number of times that the leader is killed (default 20)
#   QUORATE_FAILOVER_RESTARTS  number of times that all nodes are restarted (default 3)
#   QUORATE_FAILOVER_SECONDS   duration of each kind of load (default 10)
#   QUORATE_FAILOVER_PORT      first of the ports (default 18800)
#   QUORATE_FLAGS              more flags for `quorate serve`, such as other election times
#
# Run the script on an idle machine, because other load changes the results.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"
watch_itself 240 "$@"

KILLS=${QUORATE_FAILOVER_KILLS:-20}
RESTARTS=${QUORATE_FAILOVER_RESTARTS:-3}
LOAD_SECONDS=${QUORATE_FAILOVER_SECONDS:-10}
PORT=${QUORATE_FAILOVER_PORT:-18800}
NODES=(1 2 3)
# Limits, in milliseconds.
KILL_MAX=900
RESTART_MAX=300
# Longer than a restarted node refuses votes. A failure that follows a restart sooner is another case.
SETTLE_SECONDS=3
# Shorter than the default lease.
PAUSE_SECONDS=0.6
PAUSES=10

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-failover.XXXXXX")
WRITERS=()
FAILED=0

build_binary
BIN=$(realpath "$(binary)")

cluster() { QUORATE_DIR="$WORK/cluster" QUORATE_PORT=$PORT QUORATE_BIN=$BIN "$ROOT/scripts/cluster.sh" "$@"; }

cleanup() {
  touch "$WORK/stop"
  [[ ${#WRITERS[@]} == 0 ]] || wait "${WRITERS[@]}" 2>/dev/null || true
  cluster wipe >/dev/null 2>&1 || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

url() { printf 'http://127.0.0.1:%d' "$((PORT + $1))"; }
metric() { curl --silent --max-time 5 "$(url "$1")/metrics" | awk -v name="$2" '$1 == name { printf "%d", $2 }'; }
ready() { curl --silent --fail --max-time 2 --output /dev/null "$(url "$1")/readyz"; }

# leader: the id of the node that reports itself as the leader.
leader() {
  local node
  for node in "${NODES[@]}"; do
    if curl --silent --max-time 2 --head "$(url "$node")/livez" | grep --quiet --ignore-case '^quorate-role: leader'; then
      printf '%s' "$node"
      return
    fi
  done
  return 1
}
has_leader() { leader >/dev/null; }

# write CLIENT: writes to the key of the client until the script ends it, and records the time of each acknowledgement.
write() {
  local node=$1 count=0
  while [[ ! -e $WORK/stop ]]; do
    count=$((count + 1))
    if curl --silent --fail --max-time 15 --output /dev/null --request PUT --data "$count" "$(url "$node")/v1/kv/client$1?timeout=10s"; then
      printf '%s\n' "$EPOCHREALTIME" >>"$WORK/acknowledged.$1"
    else
      node=$((node % ${#NODES[@]} + 1))
      sleep 0.01
    fi
  done
}

# written_since TIME: whether a client has received an acknowledgement after that time.
written_since() { tail --quiet --lines 1 "$WORK"/acknowledged.* 2>/dev/null | awk -v since="$1" '$1 > since { found = 1 } END { exit !found }'; }

# longest_gap TIME: the longest period without an acknowledgement since that time, in milliseconds.
longest_gap() {
  sort --numeric-sort --merge "$WORK"/acknowledged.* | awk -v since="$1" '
    $1 > since && last && $1 - last > longest { longest = $1 - last }
    { last = $1 }
    END { printf "%d\n", longest * 1000 }'
}

# row NAME VALUE LIMIT: prints a line of the table. The line is marked as failed if the value is above the limit.
row() {
  local verdict=ok
  (($2 <= $3)) || verdict="MORE THAN $3" FAILED=1
  printf '%-66s %6s  %s\n' "$1" "$2" "$verdict"
}

# term: the current term, which grows with each election.
term() {
  wait_until 30 has_leader
  metric 1 quorate_raft_term
}
# elections NAME: prints the number of elections since TERM_BEFORE was last set.
elections() {
  local before=$TERM_BEFORE
  TERM_BEFORE=$(term)
  row "$1" "$((TERM_BEFORE - before))" 0
}

overload() {
  "$BIN" bench transfer-batch --force --clients 256 --batch 500 --seconds "$LOAD_SECONDS" \
    --endpoint "$(url 1)" --endpoint "$(url 2)" --endpoint "$(url 3)"
}
# busy_machine: runs four busy processes per processor.
busy_machine() {
  local busy=() number
  for ((number = 0; number < 4 * $(nproc); number++)); do
    timeout "$LOAD_SECONDS" bash -c 'while true; do :; done' &
    busy+=("$!")
  done
  wait "${busy[@]}" || true
}
busy_disk() {
  timeout "$LOAD_SECONDS" bash -c "while true; do dd if=/dev/zero of='$WORK/fill' bs=8M count=32 conv=fsync status=none; done" || true
  rm --force "$WORK/fill"
}
pauses() {
  local number pid
  for ((number = 0; number < PAUSES; number++)); do
    read -r pid <"$WORK/cluster/node$(leader).pid"
    # Signals sent through cluster.sh would make the pause longer than the lease.
    kill -STOP "$pid"
    sleep "$PAUSE_SECONDS"
    kill -CONT "$pid"
    # Without a message in between, the other nodes would see two pauses as one.
    wait_until 30 written_since "$EPOCHREALTIME"
  done
}

cluster up >/dev/null
for client in 1 2 3; do
  write "$client" &
  WRITERS+=("$!")
done
wait_until 30 written_since 0 || die "no client can write"

for ((kill = 0; kill < KILLS; kill++)); do
  sleep "$SETTLE_SECONDS"
  wait_until 30 has_leader
  node=$(leader) began=$EPOCHREALTIME
  cluster kill "$node"
  killed=$EPOCHREALTIME
  wait_until 30 written_since "$(awk "BEGIN { printf \"%.3f\", $killed + 0.2 }")" || die "no write for 30 s after node $node was killed"
  longest_gap "$began" >>"$WORK/kills"
  cluster restart "$node" >/dev/null
  wait_until 60 ready "$node" || die "node $node does not come back"
  say "part $((kill + 1)) of $((KILLS + 3 * RESTARTS))" >&2
done

for ((round = 0; round < RESTARTS; round++)); do
  for node in "${NODES[@]}"; do
    began=$EPOCHREALTIME
    cluster restart "$node" >/dev/null
    wait_until 60 ready "$node" || die "node $node does not come back"
    wait_until 30 written_since "$EPOCHREALTIME"
    longest_gap "$began" >>"$WORK/restarts"
    say "part $((KILLS + 3 * round + node)) of $((KILLS + 3 * RESTARTS))" >&2
  done
done

median() { sort --numeric-sort "$1" | awk '{ value[NR] = $1 } END { print value[int((NR + 1) / 2)] }'; }
row "leader killed $KILLS times: ms without writes, median" "$(median "$WORK/kills")" "$KILL_MAX"
printf '%-66s %6s\n' "  the longest" "$(sort --numeric-sort "$WORK/kills" | tail --lines 1)"
row "all nodes restarted $RESTARTS times: ms without writes, the longest" "$(sort --numeric-sort "$WORK/restarts" | tail --lines 1)" "$RESTART_MAX"
sleep "$SETTLE_SECONDS"
TERM_BEFORE=$(term)
overload >"$WORK/load.log" 2>&1 || die "$(tail --lines 5 "$WORK/load.log")"
elections "elections in $LOAD_SECONDS s of 256 clients with batches of 500 transfers"
busy_machine
elections "elections in $LOAD_SECONDS s with $((4 * $(nproc))) busy processes"
busy_disk
elections "elections in $LOAD_SECONDS s of large writes to the same disk"
pauses
elections "elections in $PAUSES pauses of the leader of $PAUSE_SECONDS s"
((FAILED == 0))
