#!/usr/bin/env bash
# Sends the same JSON requests to a real etcd and to three nodes of Quorate, and compares the answers one by one. Prints each
# request whose answers differ. Takes less than a minute.
#
#   tests/compat/etcd.sh
#
#   ETCD          the program of etcd 3.4 or 3.5 (default: etcd; Debian's etcd-server is installed if it is missing)
#   SEED          seed of the random requests (default 1)
#   QUORATE_BIN   a built binary to run instead of building one
#
# tests/compat/etcd.py has the requests, and says which parts of an answer may differ.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"
help_if_asked "$@"

[[ -n ${ETCD:-} ]] || need etcd-server
ETCD=${ETCD:-etcd}
has "$ETCD" || die "ETCD=$ETCD is not a program"
prepare_nodes 200
tolerate_load
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-etcd.XXXXXX")
export QUORATE_DIR=$WORK/quorate QUORATE_ETCD_PORT=$((QUORATE_PORT + 10))
url() { printf 'http://127.0.0.1:%d' "$((QUORATE_PORT + $1))"; }

clean_up() {
  stop_single_etcd
  "$ROOT/scripts/cluster.sh" down
  rm --recursive --force "$WORK"
}
trap clean_up EXIT

start_single_etcd "$WORK" "$((QUORATE_PORT + 21))"
"$ROOT/scripts/cluster.sh" up 3 >/dev/null
python3 "$ROOT/tests/compat/etcd.py" "${SEED:-1}" "$(url 21)" "$(url 11)" "$(url 12)" "$(url 13)"
