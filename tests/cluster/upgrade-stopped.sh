#!/usr/bin/env bash
# Upgrades a cluster whose release is too old for a rolling upgrade. A single new node must be refused with the advice to stop all nodes,
# and must be able to go back. After a full stop, the cluster must serve all its data without a command of the operator, also if one of
# its three members is gone for good.
#
#   tests/cluster/upgrade-stopped.sh OLD_BINARY
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
# shellcheck source=tests/cluster/posting.sh
source "$ROOT/tests/cluster/posting.sh"
[[ ${1:-} != @(help|--help|-h) ]] || help_if_asked "$@"
(($# == 1)) || die "the program of a release is wanted"

OLD=$(realpath "$1")
BATCH=50
build_binary
BIN=$(realpath "$(binary)")
need jq
reserve_ports 200
tolerate_load_with_elections
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-upgrade-stopped.XXXXXX")
DIR=$WORK/cluster

# cluster BINARY COMMAND...: scripts/cluster.sh with nodes of that binary.
cluster() { QUORATE_DIR=$DIR QUORATE_PORT=$PORT QUORATE_PATIENCE=$PATIENCE QUORATE_BIN=$1 "$ROOT/scripts/cluster.sh" "${@:2}" >/dev/null; }
trap 'cluster "$BIN" wipe 2>/dev/null || true; rm --recursive --force "$WORK"' EXIT

url() { printf 'http://127.0.0.1:%d%s' "$((PORT + $1))" "${2:-}"; }
QUORATE_ENDPOINTS="$(url 1),$(url 2),$(url 3)"
export QUORATE_ENDPOINTS

# expect WHAT COMMAND...: adds a row that holds if the command succeeds.
expect() {
  if "${@:2}" >"$WORK/said" 2>&1; then
    check_row "$1" yes 1
  else
    check_row "$1" no 0
    tail --lines 10 "$WORK/said"
  fi
}
fails() { ! "$@"; }

# pay BINARY ROUND RESULT: posts a batch, all of whose transfers must have that result.
pay() {
  batch 1 "$2" >"$WORK/batch.csv"
  [[ $("$1" transfer batch "$WORK/batch.csv" --timeout "${PATIENCE}s" --output json | field "$3") == "$BATCH" ]]
}

# has_data NODE ROUNDS: whether that node itself has the key and this many batches.
has_data() { [[ $(credited "$1") == $(($2 * BATCH)) && $(curl --silent "$(url "$1" '/v1/kv/kept?consistency=follower')") == old ]]; }

is_ready() { curl --silent --fail "$(url "$1" /readyz)"; }
is_alive() { curl --silent --fail "$(url "$1" /livez)"; }

# status_has PATTERN: the exit code of `quorate status` says only whether the cluster is healthy.
status_has() { { "$BIN" status 2>&1 || true; } | grep "$1"; }

# start_stopped NODE...: starts these nodes with the new program, on the files of the full stop, and uses the cluster.
start_stopped() {
  local node
  cp --archive "$WORK/stopped" "$DIR"
  for node in 1 2 3; do [[ " $* " == *" $node "* ]] || rm --recursive "$DIR/node$node"; done
  cluster "$BIN" up
  expect "a write that the old release lacks" "$BIN" ledger create eur --asset EUR --scale 2 --time-zone Europe/Berlin --timeout "${PATIENCE}s"
  expect "old transfers are recognized" pay "$BIN" 2 exists
  expect "new transfers are posted" pay "$BIN" 3 created
  for node in "$@"; do expect "  node $node has all data" wait_until "$PATIENCE" has_data "$node" 3; done
}

# stop_and_verify NODE...
stop_and_verify() {
  local node
  cluster "$BIN" down
  for node in "$@"; do expect "files of node $node are intact" "$BIN" verify "$DIR/node$node"; done
  rm --recursive "$DIR"
}

say "upgrade: one new node among old ones"
cluster "$OLD" up 3
"$OLD" ledger create usd --asset USD --scale 2 "${PATIENT[@]}" >/dev/null
for account in bank sink; do "$OLD" account create "$account" --ledger usd "${PATIENT[@]}" >/dev/null; done
"$OLD" kv put kept old "${PATIENT[@]}" >/dev/null
pay "$OLD" 1 created
LEADER=$(curl --silent --fail "$(url 1 /v1/cluster)" | jq --exit-status .leader.id)
NEW=$((LEADER % 3 + 1))
cluster "$OLD" stop "$NEW"
# scripts/cluster.sh would wait until the node is ready.
"$BIN" serve --node-id "$NEW" --data-dir "$DIR/node$NEW" --listen "127.0.0.1:$((PORT + NEW))" \
  --peer-listen "127.0.0.1:$((PORT + 100 + NEW))" >>"$DIR/node$NEW.log" 2>&1 &
say "$!" >"$DIR/node$NEW.pid"
expect "the log of the old leader names the way" wait_until "$PATIENCE" grep --ignore-case 'stop all nodes' "$DIR/node$LEADER.log"
expect "the old nodes keep serving" pay "$OLD" 2 created
expect "the new node runs" wait_until "$PATIENCE" is_alive "$NEW"
expect "  it is not ready" fails is_ready "$NEW"
expect "  it lacks the new transfers" fails has_data "$NEW" 2
cluster "$BIN" stop "$NEW"
cluster "$OLD" restart "$NEW"
expect "  it goes back to the old release, and catches up" wait_until "$PATIENCE" has_data "$NEW" 2
cluster "$OLD" down
mv "$DIR" "$WORK/stopped"

say "upgrade: a full stop, after which node 3 is gone"
start_stopped 1 2
expect "status names the missing member" wait_until "$PATIENCE" status_has 'n3 is unreachable'
expect "  and says what to do" status_has 'quorate node remove'
expect "node 3 is removed" "$BIN" node remove 3 --timeout "${PATIENCE}s"
cluster "$BIN" add
expect "a new node joins, and gets all data" wait_until "$PATIENCE" has_data 4 3
expect "the digests of the three agree" wait_until "$PATIENCE" digests_agree 1 1
stop_and_verify 1 2 4

say "upgrade: a full stop, after which all nodes start"
start_stopped 1 2 3
expect "the digests of the three agree" wait_until "$PATIENCE" digests_agree 1 1
expect "the cluster is healthy" wait_until "$PATIENCE" "$BIN" status
stop_and_verify 1 2 3
all_hold
