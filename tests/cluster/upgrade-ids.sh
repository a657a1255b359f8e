#!/usr/bin/env bash
# Changes one node between the previous release and this version, with an index flush in each. Each version must know all earlier transfer
# ids, also with a stored filter of the other one. The release must also find the files intact.
#
#   tests/cluster/upgrade-ids.sh OLD_BINARY
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
[[ ${1:-} != @(help|--help|-h) ]] || help_if_asked "$@"
(($# == 1)) || die "the program of a release is wanted"

OLD=$(realpath "$1")
# Only a hang reaches this limit: each wait ends with its condition.
PATIENCE=600
# With their metadata, this many transfers are written to the journal at once, and start an index flush.
NEW_IDS=300
build_binary
BIN=$(realpath "$(binary)")
need jq
reserve_ports 200
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-upgrade-ids.XXXXXX")
export QUORATE_ENDPOINTS=http://127.0.0.1:$((PORT + 1)) QUORATE_FLAGS='--seal-journal-bytes 16KiB'

# node BINARY COMMAND...: scripts/cluster.sh with that binary.
node() { QUORATE_DIR=$WORK/cluster QUORATE_PORT=$PORT QUORATE_PATIENCE=$PATIENCE QUORATE_BIN=$1 "$ROOT/scripts/cluster.sh" "${@:2}" >/dev/null; }
trap 'node "$BIN" wipe 2>/dev/null || true; rm --recursive --force "$WORK"' EXIT

metric() { curl --silent "$QUORATE_ENDPOINTS/metrics" | sed --quiet "s/^$1 //p"; }
is_above() { [[ $(metric "$1") -gt $2 ]]; }

# post_again NAME BINARY: posts all earlier ids and some new ones, waits for their index flush, and stops and verifies the node.
POSTED=0
post_again() {
  local flushes debits is_intact=0
  flushes=$(metric quorate_seals_total)
  POSTED=$((POSTED + NEW_IDS))
  jq --null-input --argjson count "$POSTED" '{transfers: [range($count) |
    {id: "t\(.)", debit_account: "bank", credit_account: "shop", amount: "0.01",
     metadata: ("x" * 500 | {a: ., b: ., c: ., d: .})}]}' |
    curl --silent --show-error --fail --retry 60 --retry-delay 1 --retry-all-errors --header 'content-type: application/json' \
      --data-binary @- "$QUORATE_ENDPOINTS/v1/transfers/batch" >/dev/null
  debits=$(curl --silent --retry 60 "$QUORATE_ENDPOINTS/v1/accounts/bank" | jq --raw-output .balance.debits_posted)
  check_row "$1: transfers, each posted once" "$debits" "$debits == $POSTED"
  wait_until "$PATIENCE" is_above quorate_seals_total "$flushes" || die "$1: there was no index flush"
  node "$2" down
  ! "$2" verify "$WORK/cluster/node1" >"$WORK/verified" 2>&1 || is_intact=1
  check_row "  its files are intact" "$is_intact" "$is_intact == 1"
}

start_new() {
  node "$BIN" up 1
  wait_until "$PATIENCE" is_above quorate_id_filter_bytes 0 || die "the node has built no filter of ids"
}

node "$OLD" up 1
"$OLD" ledger create usd --asset USD --scale 2 --timeout 60s >/dev/null
for account in bank shop; do "$OLD" account create "$account" --ledger usd --timeout 60s >/dev/null; done
post_again "the older version" "$OLD"
start_new
# Only a large table of ids gets a file for its filter.
"$BIN" bench transfer-batch --force --accounts 2 --clients 1 --batch 2000 --ops 60 --timeout 60s >/dev/null
wait_until "$PATIENCE" test -f "$WORK/cluster/node1/state/state-0/id-filter" || die "the node has not stored its filter of ids"
post_again "this version" "$BIN"
node "$OLD" up 1
post_again "the older version again" "$OLD"
start_new
"$BIN" upgrade finish --timeout 10m >/dev/null
post_again "after the end of the upgrade" "$BIN"
all_hold
