#!/usr/bin/env bash
# Tests whether the disk and the memory of a node follow the live data, and not its history. The script prints a table and ends with 0
# only if every line is as promised.
#
#   benches/soak/disk-usage.sh keys       a cluster gets 50 GB of writes over 1 GB of keys. No data directory may exceed 8 GB, and each must
#                                         fall to 5 GB within ten minutes, without a command. A new node must then need at most 3.5 GB and 60 s
#   benches/soak/disk-usage.sh ledger     one node gets 100 million transfers between a million accounts. It may keep 80 bytes for each and 4 GB,
#                                         and 55 bytes for each in period files
#   benches/soak/disk-usage.sh accounts   one node gets 20 million accounts, and transfers between all of them. It must stay within the memory
#                                         that `quorate config show` prints, also with small caches, and must be ready 12 s after a kill
#
#   QUORATE_SHRINK_NODES  number of nodes for `keys` (default 3); they share one disk, so one node takes a third of the time
#   QUORATE_SHRINK_GB     gigabytes that `keys` writes (default 50)
#   QUORATE_SHRINK_PORT   first of the ports (default 18900)
#
# The script needs about 30 GB of space in TMPDIR.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
[[ $# == 1 && $1 == @(keys|ledger|accounts) ]] || help_if_asked "${@:-help}"
watch_itself 900 "$@"

NODES=${QUORATE_SHRINK_NODES:-3}
GB=${QUORATE_SHRINK_GB:-50}
PORT=${QUORATE_SHRINK_PORT:-18900}
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-shrink.XXXXXX")
FLAGS='' WRITING='' BATCH=8000 ACCOUNTS=20000000
export QUORATE_ENDPOINTS="http://127.0.0.1:$((PORT + 1))"

build_binary
BIN=$(realpath "$(binary)")

cluster() { QUORATE_DIR=$WORK QUORATE_PORT=$PORT QUORATE_BIN=$BIN QUORATE_FLAGS=$FLAGS "$ROOT/scripts/cluster.sh" "$@" >/dev/null; }
cleanup() {
  [[ -z $WRITING ]] || kill "$WRITING" 2>/dev/null || true
  cluster wipe 2>/dev/null || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

# megabytes PATH: the space that a directory takes. Hard links count once, and a file may vanish meanwhile.
megabytes() { { du --summarize --block-size=1MB "$1" 2>/dev/null || true; } | cut --fields=1; }
largest() { for node in $(seq "$NODES"); do megabytes "$WORK/node$node"; done | sort --numeric-sort | tail --lines 1; }
# metric NODE NAME: the value of a series.
metric() { curl --silent "http://127.0.0.1:$((PORT + $1))/metrics" | awk -v name="$2" '$1 == name { printf "%.0f", $2 }'; }
# done_in FILE: the number of successful requests in a report of `quorate bench`.
done_in() { grep --only-matching '"ops": *[0-9]*' "$1" | tr --delete --complement 0-9; }

PEAK=0
# is_written: records the size of the largest directory, and says whether the load has ended.
is_written() {
  local now
  now=$(largest)
  ((now <= PEAK)) || PEAK=$now
  ! kill -0 "$WRITING" 2>/dev/null
}
is_small() { (($(largest) <= 5000)); }

keys() {
  local value=50000 begun written size received
  cluster up "$NODES"
  "$BIN" bench kv-put --keys 20000 --value-bytes "$value" --ops "$((GB * 20100))" --clients 16 --leader-only --json \
    --endpoint "$(seq --format http://127.0.0.1:%.0f --separator , "$((PORT + 1))" "$((PORT + NODES))")" >"$WORK/report" &
  WRITING=$! begun=$SECONDS
  until is_written; do sleep 2; done
  written=$(($(done_in "$WORK/report") * value / 1000000))
  check_row "written over 1000 MB of keys in $((SECONDS - begun)) s, MB" "$written" "$written >= $GB * 1000"
  check_row "largest data directory meanwhile, MB (at most 8000)" "$PEAK" "$PEAK <= 8000"
  begun=$SECONDS
  until is_small || ((SECONDS - begun > 600)); do sleep 2; done
  size=$(largest)
  check_row "  $((SECONDS - begun)) s later, MB (at most 5000)" "$size" "$size <= 5000"
  begun=$SECONDS
  # The only voter cannot be replaced, because no other node could lead meanwhile.
  if ((NODES > 1)); then cluster replace 1; else cluster add; fi
  check_row "a new node gets a vote, s (at most 60)" "$((SECONDS - begun))" "$((SECONDS - begun)) <= 60"
  received=$(($(metric "$((NODES + 1))" 'quorate_snapshot_transfer_bytes_total{direction="in"}') / 1000000))
  check_row "  and receives, MB (at most 3500)" "$received" "$received > 1000 && $received <= 3500"
}

# A truncation is due at 256 MiB beyond the retention.
is_closed() { (($(metric 1 quorate_history_backlog_bytes) < 300 << 20)); }

ledger() {
  local count files rest closed
  cluster up 1
  "$BIN" bench transfer-batch --accounts 1000000 --batch "$BATCH" --ops $((100500000 / BATCH)) --clients 2 --json >"$WORK/report"
  count=$(($(done_in "$WORK/report") * BATCH))
  wait_until 600 is_closed || die "the journal stays larger than its window"
  files=$(megabytes "$WORK/node1/periods")
  rest=$(($(megabytes "$WORK/node1") - files))
  closed=$("$BIN" period list --output json | grep --only-matching '"transfers":"[0-9]*' | awk -F '"' '{ sum += $4 } END { print sum }')
  check_row "transfers" "$count" "$count >= 100000000"
  check_row "data directory without period files, MB (at most $((count / 12500 + 4000)))" "$rest" "$rest <= $count / 12500 + 4000"
  check_row "bytes for each of the $closed transfers in files (at most 55)" "$((files * 1000000 / closed))" "$files * 1e6 <= 55 * $closed"
}

# post COUNT: posts so many millions of transfers between evenly drawn accounts. Checks the memory of the node and its start after a kill.
post() {
  local count flags budget peak begun took
  begun=$SECONDS
  "$BIN" bench transfer-batch --accounts "$ACCOUNTS" --batch "$BATCH" --ops "$(($1 * 1000000 / BATCH))" --clients 2 --json >"$WORK/report"
  count=$(($(done_in "$WORK/report") * BATCH))
  check_row "transfers in $((SECONDS - begun)) s" "$count" "$count == $1 * 1000000"
  read -r -a flags <<<"$FLAGS"
  # The filter of ids counts with its present size, and not with its limit.
  flags+=(--id-filter-bytes "$(metric 1 quorate_id_filter_bytes)B")
  budget=$("$BIN" config show --node-id 1 --data-dir "$WORK/node1" "${flags[@]}" | awk '/^memory:/ { print $3 }')
  peak=$(awk '/^VmHWM:/ { print int($2 / 1024) }' "/proc/$(<"$WORK/node1.pid")/status")
  check_row "  memory, MiB (at most $budget)" "$peak" "$peak <= $budget"
  cluster kill 1
  begun=$(now_ms)
  cluster restart 1
  took=$(($(now_ms) - begun))
  check_row "  ready after a kill, ms (at most 12000)" "$took" "$took <= 12000"
}

accounts() {
  cluster up 1
  "$BIN" bench transfer --accounts "$ACCOUNTS" --ops 1 >/dev/null
  post 6
  FLAGS="--state-cache-bytes 256MiB --accounts-cache-bytes 256MiB --seal-journal-bytes 192MiB --log-cache-bytes 64MiB"
  cluster restart 1
  post 4
}

"$1"
all_hold
