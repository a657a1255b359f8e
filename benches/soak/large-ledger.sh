#!/usr/bin/env bash
# Tests whether lists and checks stay fast as the data grows. The script posts one million transfers to a node, and ten million to
# another one. At the same time, it posts some more between two accounts, whose lists become long. The script prints a table and ends
# with 0 only if every line is as promised: with ten million transfers, the first page of a list from a past date takes at most twice
# the time of the newest page, and `quorate verify` takes at most 1.2 times the processor time per transfer that it takes with one
# million.
#
#   benches/soak/large-ledger.sh
#
#   QUORATE_GROWTH_DIR   directory for the data, which is kept and used again (default: a temporary directory, deleted at the end)
#   QUORATE_GROWTH_PORT  client port of the node (default 18700); its peer port is 100 higher
#
# The script needs about 8 GiB of space.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"
watch_itself 600 "$@"

PORT=${QUORATE_GROWTH_PORT:-18700}
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-growth.XXXXXX")
DATA=${QUORATE_GROWTH_DIR:-$WORK}
# One of the two accounts with many transfers.
LIST="http://127.0.0.1:$PORT/v1/accounts/bench:00000000/transfers"
# Transfers in a request, and repetitions of each measured request.
BATCH=8000 REPEATS=60
export QUORATE_ENDPOINTS="http://127.0.0.1:$PORT"
NODE=''

has jq || install_packages jq
build_binary
BIN=$(realpath "$(binary)")

stop() {
  [[ -z $NODE ]] || { kill -INT "$NODE" && wait "$NODE"; } || true
  NODE=''
}
cleanup() {
  stop
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

ready() { curl --silent --fail --output /dev/null "$QUORATE_ENDPOINTS/v1/ledgers"; }
# start MILLIONS: starts the node with so much data.
start() {
  "$BIN" dev --data-dir "$DATA/$1" --port "$PORT" >>"$WORK/node.log" 2>&1 &
  NODE=$!
  wait_until 120 ready || die "the node did not start: $(tail --lines 3 "$WORK/node.log")"
}

# fill MILLIONS: creates the data directory, unless an earlier run has completed it.
fill() {
  local busy
  [[ ! -f $DATA/$1/complete ]] || return 0
  rm --recursive --force "${DATA:?}/$1"
  mkdir --parents "$DATA"
  start "$1"
  # Two accounts take part in many transfers all the time.
  "$BIN" bench transfer-batch --clients 1 --rate 2 --batch "$BATCH" --accounts 2 --ops 1000000 >/dev/null &
  busy=$!
  "$BIN" bench transfer-batch --clients 4 --batch "$BATCH" --accounts "$(($1 * 50000))" --ops "$(($1 * 1000000 / BATCH))" >/dev/null
  kill "$busy"
  wait "$busy" || true
  stop
  touch "$DATA/$1/complete"
}

# verify_us MILLIONS: processor time of `quorate verify` per transfer, in microseconds.
verify_us() {
  local TIMEFORMAT='%U %S'
  { time "$BIN" verify "$DATA/$1/node1" --output json >"$WORK/verified"; } 2>"$WORK/time" || die "verify: $(cat "$WORK/verified" "$WORK/time")"
  awk -v count="$(jq --raw-output .state.transfers "$WORK/verified")" '{ printf "%.2f", ($1 + $2) * 1000000 / count }' "$WORK/time"
}

# page_ms QUERY: shortest time of the request, in milliseconds. Prints nothing if the page has no transfer.
page_ms() {
  local round
  [[ $(curl --silent --fail "$LIST?$1") == *'"debit_account"'* ]] || return 0
  for ((round = 0; round < REPEATS; round++)); do
    curl --silent --fail --output /dev/null --write-out '%{time_total}\n' "$LIST?$1"
  done | sort --numeric-sort | awk 'NR == 1 { printf "%.2f", $1 * 1000 }'
}
# time_of SORT: log time of the first transfer in this order, in seconds since 1970.
time_of() {
  date --date "$(curl --silent --fail "$LIST?limit=1&sort=$1" | grep --only-matching '"created_at":"[^"]*"' | cut --delimiter='"' --fields=4)" +%s
}

fill 1
fill 10
few=$(verify_us 1) many=$(verify_us 10)
say "Growth from 1 to 10 million transfers:"
check_row "verify, processor time per transfer with 1 million, us" "$few" "$few > 0"
check_row "  with 10 million" "$many" "$many <= 1.2 * $few"
start 10
newest=$(page_ms sort=-created_at)
check_row "newest page of a long list, ms" "$newest" "$newest > 0"
first=$(time_of created_at) last=$(time_of -created_at)
for percent in 2 25 50 75 98; do
  date=$(date --utc --date "@$((first + (last - first) * percent / 100))" +%Y-%m-%dT%H:%M:%SZ)
  for range in "from=$date" "to=$date&sort=-created_at"; do
    took=$(page_ms "$range")
    check_row "  ${range%%=*} a date after $percent % of the time" "${took:-none}" "${took:-1e9} <= 2 * $newest"
  done
done
all_hold
