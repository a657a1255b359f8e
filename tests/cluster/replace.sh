#!/usr/bin/env bash
# Replaces every node of a cluster while clients use it. Three nodes on this machine hold more than a gigabyte. Clients post
# batches of transfers with `quorate transfer batch`, which knows the addresses of the old and the new nodes. The script kills
# node 1 while it leads, and deletes its data. It replaces nodes 2 and 3 while they run, each while it leads. Nodes 4, 5 and 6
# take their places as docs/operations.md describes, each with a snapshot of the complete state. The script prints a table and ends with 0
# only if every line is as promised: no request of a client failed, and each new node has every transfer exactly once.
#
#   tests/cluster/replace.sh
#
#   QUORATE_REPLACE_STATE_GIB  size of the state that each new node receives (default 1.5; at least 1 GiB must come as a snapshot)
#   QUORATE_REPLACE_CLIENTS    number of concurrent clients (default 2)
#
# The script needs free space in TMPDIR for about ten times the state.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
# shellcheck source=tests/cluster/posting.sh
source "$ROOT/tests/cluster/posting.sh"
help_if_asked "$@"
watch_itself 330 "$@"

STATE_GIB=${QUORATE_REPLACE_STATE_GIB:-1.5}
CLIENTS=${QUORATE_REPLACE_CLIENTS:-2}
MIB=$((1 << 20))
# What must have come as a snapshot, in MiB.
SNAPSHOT_MIN=1024
# The log is short, so that nobody who joins can catch up from it alone.
FLAGS="--snapshot-log-bytes 256MiB --log-keep-bytes 64MiB --log-segment-bytes 32MiB"
# The state is values of this length, under keys drawn from so many that hardly one is drawn twice.
VALUE=32768 KEYS=10000000
PUTS=$(awk "BEGIN { printf \"%d\", $STATE_GIB * 1024 * $MIB / $VALUE }")
# Transfers of a client's request, of one unit each, so that what was credited is how many there were.
BATCH=200
# How long each of the steps may take, in seconds.
PATIENCE=600

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-replace.XXXXXX")
JOINED=()

prepare_nodes 200
BIN=$QUORATE_BIN

cluster() {
  QUORATE_DIR="$WORK/cluster" QUORATE_FLAGS=$FLAGS "$ROOT/scripts/cluster.sh" "$@"
}

cleanup() {
  stop_posting
  [[ ${#JOINED[@]} == 0 ]] || kill -KILL "${JOINED[@]}" 2>/dev/null || true
  cluster wipe >/dev/null 2>&1 || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

client_addr() { printf '127.0.0.1:%d' "$((PORT + $1))"; }
peer_addr() { printf '127.0.0.1:%d' "$((PORT + 100 + $1))"; }
url() { printf 'http://%s%s' "$(client_addr "$1")" "${2:-}"; }
# Whom every client knows from its start.
QUORATE_ENDPOINTS=$(for ((node = 1; node <= 6; node++)); do printf '%s%s' "${EVERYONE:+,}" "$(url "$node")" && EVERYONE=1; done)
export QUORATE_ENDPOINTS

# lead NODE: makes the node the leader, and records which node leads afterwards.
lead() {
  "$BIN" leader transfer --to "$1" >/dev/null
  LED[$1]=$("$BIN" leader show --output json | field id)
}
# received NODE: the MiB that the node has received as snapshots.
received() {
  curl --silent "$(url "$1" /metrics)" | awk '/^quorate_snapshot_transfer_bytes_total.direction="in"/ { printf "%d", $2 / 1048576 }'
}

# join NODE: starts a new node with an empty directory, as docs/operations.md describes.
join() {
  local flags=()
  read -r -a flags <<<"$FLAGS"
  "$BIN" serve --node-id "$1" --data-dir "$WORK/node$1" --listen "$(client_addr "$1")" --peer-listen "$(peer_addr "$1")" \
    "${flags[@]}" </dev/null >>"$WORK/node$1.log" 2>&1 &
  JOINED+=("$!")
}

# replace OLD NEW: replaces a node with a new one, and records the duration.
replace() {
  local begun=$SECONDS
  join "$2"
  say "replace: node $2 takes the place of node $1"
  "$BIN" node replace "$1" --with "$2=$(peer_addr "$2"),$(url "$2")" --timeout "${PATIENCE}s" >"$WORK/replaced-$1" 2>&1 ||
    die "node $1 is not replaced: $(cat "$WORK/replaced-$1") $(tail -n 3 "$WORK/node$2.log")"
  TOOK[$2]=$((SECONDS - begun))
}
declare -A TOOK LED

# has_ended NODE: whether the process of one of the first three nodes has ended.
has_ended() { ! readlink "/proc/$(cat "$WORK/cluster/node$1.pid")/exe" >/dev/null; }

cluster up 3 >/dev/null
"$BIN" ledger create usd --asset USD --scale 2 >/dev/null
"$BIN" account create bank --ledger usd >/dev/null
"$BIN" account create sink --ledger usd >/dev/null
lead 1
say "replace: filling $STATE_GIB GiB"
"$BIN" bench kv-put --force --keys "$KEYS" --value-bytes "$VALUE" --clients 16 --ops "$PUTS" --leader-only --endpoint "$(url 1)" \
  --endpoint "$(url 2)" --endpoint "$(url 3)" >/dev/null
start_posting "$BIN"
go_on

lead 1
say "replace: node 1 is killed as it leads, and its disk wiped"
cluster kill 1
rm --recursive --force "$WORK/cluster/node1"
replace 1 4
go_on
for old in 2 3; do
  lead "$old"
  replace "$old" "$((old + 3))"
  wait_until 60 has_ended "$old" || die "node $old was removed and does not end"
  go_on
done
stop_posting

MEMBERS=$("$BIN" node list --output json | grep --only-matching '"id":[0-9]*,"lag_entries":"[0-9]*",[^}]*"role":"voter"' |
  tr --delete --complement '0-9:,\n' | cut --delimiter=, --fields=1 | tr --delete : | paste --serial --delimiters=' ')

printf '\n'
for new in 4 5 6; do
  old=$((new - 3))
  check_row "node $old, which led, replaced by node $new, s" "${TOOK[$new]}" "${LED[$old]} == $old"
  check_row "  came to node $new as a snapshot, MiB (at least $SNAPSHOT_MIN)" "$(received "$new")" "$(received "$new") >= $SNAPSHOT_MIN"
done
check_row "voters in the end" "$MEMBERS" "\"$MEMBERS\" == \"4 5 6\""
check_books 4 5 6
all_hold
