#!/usr/bin/env bash
# Tests a node that was away for a long time, with a state that is larger than its memory. Three nodes run on this machine. The
# script kills one of them, and then writes many times as much log as the others keep. Then the node starts again with little
# memory, while the writes continue. The script prints a table and ends with 0 only if every line is as promised: the logs of the
# other nodes always stay within their limit, the node catches up with a snapshot of the complete state, and it never needs more
# memory than its caches and 256 MiB.
#
#   benches/soak/snapshot-catch-up.sh
#
#   QUORATE_AWAY_LOG_GIB    GiB to write while the node is away (default 10); the journal of the state keeps all of it
#   QUORATE_AWAY_STATE_GIB  GiB of values in the table of keys (default 0.5)
#   QUORATE_AWAY_PORT       first of the ports (default 18200)
#
# The script needs free space in TMPDIR for about five times the sum of both. As root on a system with cgroups, the kernel limits
# the memory of the returning node, including its page cache. Otherwise, the script only checks the peak memory of the process.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"
watch_itself 780 "$@"

LOG_GIB=${QUORATE_AWAY_LOG_GIB:-10}
STATE_GIB=${QUORATE_AWAY_STATE_GIB:-0.5}
PORT=${QUORATE_AWAY_PORT:-18200}
MIB=$((1 << 20))
# What a node is told to hold in memory, in MiB, and what it may need beside.
STATE_CACHE=64 SEAL_JOURNAL=64 LOG_CACHE=32 BESIDE=256
BUDGET=$((STATE_CACHE + SEAL_JOURNAL + LOG_CACHE + BESIDE))
# When a snapshot is made, what is kept behind it, and the size of a file, in MiB.
SNAPSHOT_LOG=256 LOG_KEEP=128 SEGMENT=64
FLAGS="--state-cache-bytes ${STATE_CACHE}MiB --seal-journal-bytes ${SEAL_JOURNAL}MiB --log-cache-bytes ${LOG_CACHE}MiB \
  --snapshot-log-bytes ${SNAPSHOT_LOG}MiB --log-keep-bytes ${LOG_KEEP}MiB --log-segment-bytes ${SEGMENT}MiB"
# Values are this long: large enough that the log grows fast, small enough that a state of them has many rows.
VALUE=32768
KEYS=$(awk "BEGIN { printf \"%d\", $STATE_GIB * 1024 * $MIB / $VALUE }")
# The journal gets a copy of each replaced value that is older than some seconds. Puts to all keys would thus need twice the space.
AWAY_KEYS=100
# Puts a second while the node is coming back: what is written during the transfer stays in the log until it is over.
BACK_RATE=100
# How much longer a log may be than when the next snapshot is due: one that is being made keeps what came meanwhile.
LOG_MAX=$((2 * SNAPSHOT_LOG + LOG_KEEP + 2 * SEGMENT))

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-away.XXXXXX")
GROUP=
ROW_FORMAT='%-58s %14s'

build_binary
REAL=$(realpath "$(binary)")
# Node 3 is started through this once there is a group to hold it.
mkdir "$WORK/bin"
cat >"$WORK/bin/$(basename "$REAL")" <<SH
#!/bin/sh
[ ! -f "$WORK/group" ] || echo \$\$ >"\$(cat "$WORK/group")/cgroup.procs"
exec "$REAL" "\$@"
SH
chmod +x "$WORK/bin/$(basename "$REAL")"

cluster() {
  QUORATE_DIR="$WORK/cluster" QUORATE_PORT=$PORT QUORATE_BIN="$WORK/bin/$(basename "$REAL")" QUORATE_FLAGS=$FLAGS \
    "$ROOT/scripts/cluster.sh" "$@"
}

cleanup() {
  [[ -z ${WATCHING:-} ]] || kill "$WATCHING" 2>/dev/null || true
  [[ -z ${WRITING:-} ]] || kill "$WRITING" 2>/dev/null || true
  cluster wipe >/dev/null 2>&1 || true
  [[ -z $GROUP ]] || rmdir "$GROUP" 2>/dev/null || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

# make_group: creates a control group that limits the memory of its processes, if the system allows it (cgroups v1 or v2).
make_group() {
  local name=quorate-away-$$ limit=$((BUDGET * MIB))
  if [[ -d /sys/fs/cgroup/memory ]] && mkdir "/sys/fs/cgroup/memory/$name" 2>/dev/null; then
    GROUP=/sys/fs/cgroup/memory/$name
    echo "$limit" >"$GROUP/memory.limit_in_bytes"
  elif grep --quiet memory /sys/fs/cgroup/cgroup.subtree_control 2>/dev/null && mkdir "/sys/fs/cgroup/$name" 2>/dev/null; then
    GROUP=/sys/fs/cgroup/$name
    echo "$limit" >"$GROUP/memory.max"
    echo 0 >"$GROUP/memory.swap.max" 2>/dev/null || true
  fi
}

url() { printf 'http://127.0.0.1:%d%s' "$((PORT + $1))" "${2:-}"; }
# metric NODE NAME: the value of a metric, as the sum of all its series. Prints nothing if the node does not answer.
metric() { curl --silent --max-time 5 "$(url "$1" /metrics)" | awk -v name="$2" '
  $1 == name || index($1, name "{") == 1 { sum += $2; found = 1 } END { if (found) printf "%.0f", sum }'; }
# killed: the number of processes in the group that the kernel killed because they needed too much memory.
killed() { awk '$1 == "oom_kill" { sum += $2 } END { print sum + 0 }' "$GROUP"/memory.{oom_control,events} 2>/dev/null || echo 0; }
log_mib() { echo $(($(metric "$1" quorate_log_bytes) / MIB)); }
peak_mib() { awk '/^VmHWM:/ { print int($2 / 1024) }' "/proc/$(cat "$WORK/cluster/node3.pid")/status"; }

# Puts of the two nodes that stay; a report as JSON. In an array, so that one in the background is the program itself.
WRITE=("$REAL" bench kv-put --force --endpoint "$(url 1)" --endpoint "$(url 2)" --leader-only --json --value-bytes "$VALUE" --clients 16)

# watch_logs: samples the logs of the two nodes that keep running, and stores the size of the largest one.
watch_logs() {
  local most=0 node mib
  while sleep 1; do
    for node in 1 2; do
      mib=$(log_mib "$node" 2>/dev/null) || continue
      ((mib <= most)) || most=$mib
    done
    echo "$most" >"$WORK/log-max"
  done
}

gone() { ! kill -0 "$(cat "$WORK/cluster/node3.pid")" 2>/dev/null; }
installed() { [[ $(metric 3 quorate_snapshots_installed_total) -ge 1 ]]; }
# is_in, is_through: whether node 3 has installed a snapshot, or has caught up. Both also succeed if node 3 has ended, because
# waiting longer would not help.
is_in() { gone || installed; }
is_through() { gone || caught_up; }
# caught_up: whether node 3 is at most 1,000 log entries behind the leader.
caught_up() {
  local own other
  own=$(metric 3 quorate_raft_applied_index) other=$(metric "$LEADER" quorate_raft_applied_index)
  [[ -n $own && -n $other ]] && ((own + 1000 >= other))
}

cluster up 3 >/dev/null
LEADER=1
"$REAL" leader transfer --to 1 --endpoint "$(url 1)" >/dev/null
# The journal keeps every value, so that the state grows larger than the memory.
"$REAL" history set --age forever --endpoint "$(url 1)" >/dev/null
say "snapshot-catch-up: filling $STATE_GIB GiB"
"${WRITE[@]}" --keys "$KEYS" --ops "$KEYS" >"$WORK/fill"
cluster kill 3
say "snapshot-catch-up: node 3 is gone; writing $LOG_GIB GiB"
watch_logs &
WATCHING=$!
OPS=$(awk "BEGIN { printf \"%d\", $LOG_GIB * 1024 * $MIB / $VALUE }")
BEGUN=$SECONDS
"${WRITE[@]}" --keys "$AWAY_KEYS" --ops "$OPS" >"$WORK/away"
AWAY=$((SECONDS - BEGUN))
PURGED=$(metric "$LEADER" quorate_raft_purged_index)

make_group
[[ -z $GROUP ]] || echo "$GROUP" >"$WORK/group"
say "snapshot-catch-up: node 3 is back with ${GROUP:+no more than }$BUDGET MiB${GROUP:+, held by the kernel}; writing on"
"${WRITE[@]}" --keys "$KEYS" --seconds 36000 --rate "$BACK_RATE" >"$WORK/back" &
WRITING=$!
BEGUN=$SECONDS
cluster restart 3 >"$WORK/restart" 2>&1 || true
wait_until 900 is_in || die "no snapshot was installed in 900 s: $(tail -n 3 "$WORK/cluster/node3.log")"
wait_until 900 is_through || die "node 3 does not catch up: $(tail -n 3 "$WORK/cluster/node3.log")"
! gone || die "node 3 ended, held to $BUDGET MiB; the kernel killed $(killed) for memory: $(tail -n 3 "$WORK/cluster/node3.log")"
BACK=$((SECONDS - BEGUN))
PEAK=$(peak_mib)
SIZE=$(($(metric 3 quorate_state_bytes) / MIB))
RECEIVED=$(curl --silent "$(url 3 /metrics)" | awk '/^quorate_snapshot_transfer_bytes_total.direction="in"/ { printf "%d", $2 / 1048576 }')
kill "$WRITING" "$WATCHING"
wait "$WRITING" "$WATCHING" 2>/dev/null || true

printf '\n'
check_row "written while node 3 was away, MiB, in $AWAY s" "$((OPS * VALUE / MIB))" "$OPS > 0"
check_row "purged meanwhile: entries that node 3 lacks" "$PURGED" "$PURGED > 0"
check_row "longest log of the others, MiB (at most $LOG_MAX)" "$(cat "$WORK/log-max")" "$(cat "$WORK/log-max") <= $LOG_MAX"
check_row "received as a snapshot, MiB" "$RECEIVED" "$RECEIVED >= 0.9 * ($STATE_GIB + $LOG_GIB) * 1024"
check_row "its state then, MiB" "$SIZE" "$SIZE > 0"
check_row "from its start to having caught up, under writes, s" "$BACK" 1
check_row "most memory of node 3, MiB (at most $BUDGET)" "$PEAK" "$PEAK <= $BUDGET"
all_hold
