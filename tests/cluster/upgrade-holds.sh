#!/usr/bin/env bash
# Upgrades one node with open holds. They must then be captured, voided and expire as before, beside new holds of the same accounts.
# The node is killed before the last checks, so that it must derive the holds and the pending sums again.
#
#   tests/cluster/upgrade-holds.sh OLD_BINARY
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
[[ ${1:-} != @(help|--help|-h) ]] || help_if_asked "$@"
(($# == 1)) || die "the program of a release is wanted"

OLD=$(realpath "$1")
# Only a hang reaches this limit: each wait ends with its condition.
PATIENCE=600
build_binary
BIN=$(realpath "$(binary)")
need jq libfaketime
reserve_ports 200
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-upgrade-holds.XXXXXX")
export QUORATE_ENDPOINTS=http://127.0.0.1:$((PORT + 1))

# node BINARY COMMAND...: scripts/cluster.sh with that binary.
node() { QUORATE_DIR=$WORK/cluster QUORATE_PORT=$PORT QUORATE_PATIENCE=$PATIENCE QUORATE_BIN=$1 "$ROOT/scripts/cluster.sh" "${@:2}" >/dev/null; }
# node_in_the_past BINARY COMMAND...: the same with a clock that is two hours behind.
node_in_the_past() { LD_PRELOAD=$(faketime_library) FAKETIME=-2h FAKETIME_DONT_FAKE_MONOTONIC=1 node "$@"; }
trap 'node "$BIN" wipe 2>/dev/null || true; rm --recursive --force "$WORK"' EXIT

# ask PATH [JSON]: prints the response. Each write has an id, so it can be repeated.
ask() {
  curl --silent --show-error --fail --retry 60 --retry-delay 1 --retry-all-errors \
    ${2:+--header 'content-type: application/json' --data "$2"} "$QUORATE_ENDPOINTS/v1/$1"
}
post() { ask transfers "$1" >/dev/null; }
# hold ID AMOUNT [FIELDS]
hold() { post '{"id":"'"$1"'","kind":"hold","debit_account":"card","credit_account":"shop","amount":"'"$2"'"'"${3:+,$3}"'}'; }
has_expired() { [[ $(ask transfers/expires | jq --raw-output .status) == expired ]]; }

# expect WHAT WANTED PATH FILTER
expect() {
  local found
  found=$(ask "$3" | jq --raw-output "$4")
  check_row "$1" "$found" "\"$found\" == \"$2\""
}

node_in_the_past "$OLD" up 1
ask ledgers '{"id":"usd","asset":"USD","scale":2}' >/dev/null
for account in card shop; do ask accounts '{"id":"'"$account"'","ledger":"usd"}' >/dev/null; done
hold captured 1000
post '{"id":"first","kind":"capture","of":"captured","amount":"100","keep":true}'
hold voided 200 '"expires_in":"24h"'
hold stays 30
hold expires 4 '"expires_in":"1h"'

node_in_the_past "$BIN" restart 1
"$BIN" upgrade finish --timeout 10m >/dev/null
hold new 50000 '"expires_in":"24h"'
post '{"id":"second","kind":"capture","of":"captured"}'
post '{"id":"void","kind":"void","of":"voided"}'
expect "the hold for an hour, after the upgrade" held transfers/expires .status

# With the right clock, that hour is over.
node "$BIN" restart 1
wait_until "$PATIENCE" has_expired || true
node "$BIN" kill 1
node "$BIN" restart 1

for id in captured voided; do expect "the hold \"$id\" of the older version" "$id" "transfers/$id" .status; done
expect "its hold for an hour" expired transfers/expires .status
expect "the capture of the rest" 900 transfers/second .amount
expect "the open holds" stays,new 'transfers?account=shop&status=held' '[.data[].id] | join(",")'
expect "posted and pending debits" 1000,50030 accounts/card '"\(.balance.debits_posted),\(.debits_pending)"'
node "$BIN" down
IS_INTACT=0
! "$BIN" verify "$WORK/cluster/node1" >"$WORK/verified" 2>&1 || IS_INTACT=1
check_row "files with old and new holds are intact" "$IS_INTACT" "$IS_INTACT == 1"
all_hold
