#!/usr/bin/env bash
# Tests whether nodes that constantly send and receive snapshots stay within their memory. For half an hour, three nodes on this
# machine with small caches and short logs process puts and batches of transfers at a steady rate. Node 1 always leads. The script
# freezes node 2 again and again, until the other nodes have purged the log entries that it lacks, so that a single process
# receives one snapshot after another. It kills node 3 for as long instead, and deletes its state every third time. It samples the
# memory of every node each second. The script prints a table and ends with 0 only if every line is as promised: no node ever
# needed more than its caches and 256 MiB, plus 15 %; from the second third on, when the caches are full, the memory grew by at
# most 15 % of that sum; and nodes made and installed snapshots.
#
#   benches/soak/snapshot-memory.sh
#
#   QUORATE_ENDURE_MINUTES    duration of the test (default 30)
#   QUORATE_ENDURE_STATE_GIB  size of the state at the start (default 0.5); it grows by about 6 GiB per hour
#   QUORATE_ENDURE_PORT       first of the ports (default 18600)
#
# The script needs free space in TMPDIR for about ten times the state.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"
watch_itself 2000 "$@"

MINUTES=${QUORATE_ENDURE_MINUTES:-30}
STATE_GIB=${QUORATE_ENDURE_STATE_GIB:-0.5}
PORT=${QUORATE_ENDURE_PORT:-18600}
MIB=$((1 << 20))
# What a node is told to hold in memory, in MiB, and what it may need beside.
STATE_CACHE=64 SEAL_JOURNAL=64 LOG_CACHE=32 BESIDE=256
BUDGET=$((STATE_CACHE + SEAL_JOURNAL + LOG_CACHE + BESIDE))
ALLOWED=$((BUDGET * 115 / 100)) GROWTH=$((BUDGET * 15 / 100))
# Snapshots every few seconds, and so little log behind them that who was away for half a minute needs one.
FLAGS="--state-cache-bytes ${STATE_CACHE}MiB --seal-journal-bytes ${SEAL_JOURNAL}MiB --log-cache-bytes ${LOG_CACHE}MiB \
  --snapshot-log-bytes 8MiB --log-keep-bytes 4MiB --log-segment-bytes 2MiB"
VALUE=8192 PUT_RATE=100
KEYS=$(awk "BEGIN { printf \"%d\", $STATE_GIB * 1024 * $MIB / $VALUE }")
# Transfers of a request, of one unit each, and the pause after each, in seconds.
BATCH=1000 PAUSE=0.5
# How long a node may take to come back, and how long all of them then run undisturbed, in seconds.
PATIENCE=120 CALM=5
# Entries that may be on their way to a node that freezes, at most.
IN_FLIGHT=500
# A snapshot must have come in at least this often, in the mean, in seconds.
IN_EVERY=60

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-endure.XXXXXX")
PUTTING='' POSTING='' LOOKING=''

build_binary
BIN=$(realpath "$(binary)")

cluster() {
  QUORATE_DIR="$WORK/cluster" QUORATE_PORT=$PORT QUORATE_BIN=$BIN QUORATE_FLAGS=$FLAGS "$ROOT/scripts/cluster.sh" "$@"
}

cleanup() {
  local verdict=$?
  touch "$WORK/stop"
  [[ -z $PUTTING ]] || kill "$PUTTING" 2>/dev/null || true
  [[ -z $POSTING ]] || wait "$POSTING" 2>/dev/null || true
  [[ -z $LOOKING ]] || wait "$LOOKING" 2>/dev/null || true
  # What went wrong is to be looked at: of a run that failed stay the nodes' output and the samples.
  if ((verdict != 0)); then
    cluster down >/dev/null 2>&1 || true
    find "$WORK" -mindepth 1 -type d -name 'node*' -prune -exec rm --recursive --force {} +
    say "snapshot-memory: what the nodes said is in $WORK"
    return
  fi
  cluster wipe >/dev/null 2>&1 || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

url() { printf 'http://127.0.0.1:%d%s' "$((PORT + $1))" "${2:-}"; }
QUORATE_ENDPOINTS="$(url 1),$(url 2),$(url 3)"
export QUORATE_ENDPOINTS

# field NAME: the first value with that name in the JSON on standard input, without quotes.
field() { grep --only-matching "\"$1\":[^,}]*" | head --lines 1 | cut --delimiter=: --fields=2- | tr --delete '"'; }
# metric NODE NAME: the value of a metric, as the sum of all its series. Prints nothing if the node does not answer.
metric() { curl --silent --max-time 5 "$(url "$1" /metrics)" | awk -v name="$2" '
  $1 == name || index($1, name "{") == 1 { sum += $2; found = 1 } END { if (found) printf "%.0f", sum }'; }

# look NODE: adds a line to the samples: seconds, node, process id, current memory, peak memory, the parts of the current memory
# that belong to the process and to files (MiB), snapshots made, snapshots installed, and MiB of snapshots sent and received. The
# last four values are 0 if the node is frozen.
look() {
  local pid status
  pid=$(cat "$WORK/cluster/node$1.pid")
  status=$(awk '/^VmRSS/ { now = $2 } /^VmHWM/ { most = $2 } /^RssAnon/ { own = $2 } /^RssFile/ { files = $2 }
    END { if (now) printf "%d %d %d %d", now / 1024, most / 1024, own / 1024, files / 1024 }' "/proc/$pid/status" 2>/dev/null) || return 0
  [[ -n $status ]] || return 0
  printf '%s %s %s %s %s\n' "$((SECONDS - BEGUN))" "$1" "$pid" "$status" "$(curl --silent --max-time 0.3 "$(url "$1" /metrics)" | awk '
    $1 == "quorate_snapshots_made_total" { made = $2 } $1 == "quorate_snapshots_installed_total" { installed = $2 }
    /^quorate_snapshot_transfer_bytes_total.direction="out"/ { out = $2 } /^quorate_snapshot_transfer_bytes_total.direction="in"/ { in_ = $2 }
    END { printf "%d %d %d %d", made, installed, out / 1048576, in_ / 1048576 }')" >>"$WORK/samples"
}

look_on() {
  while [[ ! -f $WORK/stop ]]; do
    for node in 1 2 3; do look "$node"; done
    sleep 0.9
  done
}

# post: sends batches of transfers one after the other. If a batch fails or is posted only in part, its output is kept.
post() {
  local round=0 said
  while [[ ! -f $WORK/stop ]]; do
    round=$((round + 1))
    awk -v round="$round" -v batch="$BATCH" 'BEGIN {
      print "id,debit_account,credit_account,amount_minor"
      for (n = 1; n <= batch; n++) printf "e%d-%d,bank,sink,1\n", round, n
    }' >"$WORK/batch.csv"
    said=$("$BIN" transfer batch "$WORK/batch.csv" --output json 2>&1) || echo "batch $round: $said" >>"$WORK/failed"
    [[ $(($(field created <<<"$said") + $(field exists <<<"$said"))) == "$BATCH" ]] || echo "batch $round: $said" >>"$WORK/failed"
    echo "$round" >"$WORK/posted"
    sleep "$PAUSE"
  done
}

# lacks NODE INDEX: whether the other nodes have purged the log entries after that index, so that the node needs a snapshot.
# Entries that were on their way to the node when it froze must be purged too.
lacks() {
  local node
  for node in 1 2 3; do
    [[ $node == "$1" ]] || (($(metric "$node" quorate_raft_purged_index) > $2 + IN_FLIGHT)) || return 1
  done
}
# is_back NODE: whether the node is at most 100 log entries behind node 1.
is_back() {
  local own other
  own=$(metric "$1" quorate_raft_applied_index) other=$(metric 1 quorate_raft_applied_index)
  [[ -n $own && -n $other ]] && ((own + 100 >= other))
}

# away NODE HOW: interrupts the node until it needs a snapshot, and waits until it has caught up. HOW is `freeze`, `kill`, or
# `lose`, which also deletes the state of the killed node.
away() {
  local last
  last=$(metric "$1" quorate_raft_last_log_index)
  if [[ $2 == freeze ]]; then
    cluster pause "$1"
  else
    cluster kill "$1"
    [[ $2 != lose ]] || rm --recursive "$WORK/cluster/node$1/state"
  fi
  wait_until "$PATIENCE" lacks "$1" "$last" || die "the logs of the others are not purged"
  if [[ $2 == freeze ]]; then cluster resume "$1"; else cluster restart "$1" >"$WORK/restart" 2>&1 || true; fi
  wait_until "$PATIENCE" is_back "$1" || die "node $1 is not back: $(tail -n 3 "$WORK/cluster/node$1.log")"
}

# most NODE COLUMN: the largest value in a column of the node's samples.
most() { awk -v node="$1" -v of="$2" '$2 == node && $of > most { most = $of } END { print most + 0 }' "$WORK/samples"; }
# rank NODE PERCENT: this percentile of the node's memory samples.
rank() {
  awk -v node="$1" '$2 == node { print $4 }' "$WORK/samples" | sort --numeric-sort |
    awk -v percent="$2" '{ all[NR] = $1 } END { at = int((NR * percent + 99) / 100); print all[at] }'
}
# mean NODE FROM TO: the mean memory of the node between these seconds.
mean() {
  awk -v node="$1" -v from="$2" -v to="$3" '$2 == node && $1 >= from && $1 <= to { sum += $4; count++ }
    END { printf "%d", count ? sum / count : 0 }' "$WORK/samples"
}
# total NODE COLUMN: the sum of a counter over all processes of the node, because each process counts from zero.
total() {
  awk -v node="$1" -v of="$2" '$2 == node && $of > most[$3] { most[$3] = $of } END { for (pid in most) sum += most[pid]; print sum + 0 }' \
    "$WORK/samples"
}

cluster up 3 >/dev/null
"$BIN" ledger create usd --asset USD --scale 2 >/dev/null
"$BIN" account create bank --ledger usd >/dev/null
"$BIN" account create sink --ledger usd >/dev/null
"$BIN" leader transfer --to 1 >/dev/null
say "snapshot-memory: filling $STATE_GIB GiB"
WRITE=("$BIN" bench kv-put --force --leader-only --keys "$KEYS" --value-bytes "$VALUE" --clients 8)
"${WRITE[@]}" --ops "$KEYS" >/dev/null

END=$((MINUTES * 60))
say "snapshot-memory: $MINUTES minutes; a node may need $BUDGET MiB, and 15 % of that"
BEGUN=$SECONDS
look_on &
LOOKING=$!
post &
POSTING=$!
"${WRITE[@]}" --rate "$PUT_RATE" --seconds "$((END + 3600))" >"$WORK/puts" 2>&1 &
PUTTING=$!
ROUNDS=0
HOW=(kill kill lose)
while ((SECONDS - BEGUN < END)); do
  [[ $("$BIN" leader show --output json | field id) == 1 ]] || "$BIN" leader transfer --to 1 >/dev/null
  if ((ROUNDS % 2 == 0)); then away 2 freeze; else away 3 "${HOW[$((ROUNDS / 2 % 3))]}"; fi
  ROUNDS=$((ROUNDS + 1))
  sleep "$CALM"
done
touch "$WORK/stop"
kill -0 "$PUTTING" || die "the puts ended: $(cat "$WORK/puts")"
kill "$PUTTING"
wait "$PUTTING" 2>/dev/null || true
wait "$POSTING" "$LOOKING"
PUTTING='' POSTING='' LOOKING=''

SENT=$(($(cat "$WORK/posted") * BATCH))
SINK=$("$BIN" account show sink --output json | field credits_posted)
FAILURES=$(if [[ -f $WORK/failed ]]; then wc --lines <"$WORK/failed"; else echo 0; fi)
LASTED=$((SECONDS - BEGUN)) THIRD=$((END / 3))
INSTALLED=$(($(total 2 9) + $(total 3 9)))

printf '\n'
check_row "seconds, in which a node was away" "$LASTED, $ROUNDS" "$LASTED >= $END && $ROUNDS > 1"
check_row "size of the state in the end, MiB" "$(($(metric 1 quorate_state_bytes) / MIB))" 1
for node in 1 2 3; do
  check_row "node $node: looked at" "$(awk -v node="$node" '$2 == node' "$WORK/samples" | wc --lines)" 1
  check_row "  most memory, MiB (at most $ALLOWED)" "$(most "$node" 5)" "$(most "$node" 5) <= $ALLOWED"
  check_row "  of it when looked at: its own, and of files" "$(most "$node" 6), $(most "$node" 7)" 1
  check_row "  99 % of the looks found at most" "$(rank "$node" 99)" 1
  BEFORE=$(mean "$node" "$THIRD" "$((2 * THIRD))") LAST=$(mean "$node" "$((2 * THIRD))" "$LASTED")
  check_row "  mean of the second and of the last third (at most $GROWTH up)" "$BEFORE, $LAST" "$LAST <= $BEFORE + $GROWTH"
  check_row "  snapshots made and installed" "$(total "$node" 8), $(total "$node" 9)" "$(total "$node" 8) > 0"
  check_row "  of them sent and received, MiB" "$(total "$node" 10), $(total "$node" 11)" 1
done
check_row "snapshots that came in (at least $((END / IN_EVERY)))" "$INSTALLED" "$INSTALLED >= $((END / IN_EVERY))"
check_row "  to node 2, one process all the time, and to node 3" "$(total 2 9), $(total 3 9)" "$(total 2 9) > 0 && $(total 3 9) > 0"
check_row "requests of $BATCH transfers, of them failed" "$(cat "$WORK/posted"), $FAILURES" "$FAILURES == 0"
check_row "transfers acknowledged, and credited by them" "$SENT, $SINK" "$SENT == $SINK"
[[ ! -f $WORK/failed ]] || head --lines 5 "$WORK/failed"
all_hold
