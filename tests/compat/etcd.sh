#!/usr/bin/env bash
# Sends the same JSON requests to a real etcd and to three nodes of Quorate, and compares the answers one by one. Prints each
# request whose answers differ. Takes less than a minute.
#
#   tests/compat/etcd.sh
#
#   ETCD          the program of etcd 3.4 or 3.5 (default: etcd; Debian's etcd-server is installed if it is missing)
#   SEED          seed of the random requests (default 1)
#   QUORATE_PORT  as in cluster.sh (default here 8600)
#   QUORATE_BIN   a built binary to run instead of building one
#
# tests/compat/etcd.py has the requests, and says which parts of an answer may differ.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"
help_if_asked "$@"

[[ -n ${ETCD:-} ]] || install_etcd
ETCD=${ETCD:-etcd}
has "$ETCD" || die "ETCD=$ETCD is not a program"
build_binary
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-etcd.XXXXXX")
QUORATE_BIN=$(binary)
export QUORATE_BIN QUORATE_DIR=$WORK/quorate QUORATE_PORT=${QUORATE_PORT:-8600}
export QUORATE_ETCD_PORT=$((QUORATE_PORT + 10))
url() { printf 'http://127.0.0.1:%d' "$((QUORATE_PORT + $1))"; }

etcd_pid=''
clean_up() {
  [[ -z $etcd_pid ]] || { kill "$etcd_pid" && wait "$etcd_pid"; } 2>/dev/null || true
  "$ROOT/scripts/cluster.sh" down
  rm --recursive --force "$WORK"
}
trap clean_up EXIT

# The requests delete all keys, so they must not reach an etcd that was there before. Its member would have another name.
name=$(basename "$WORK")
etcd_ready() { [[ $(curl --silent --max-time 2 --data '{}' "$(url 21)/v3/cluster/member/list") == *"$name"* ]]; }

"$ETCD" --name "$name" --data-dir "$WORK/etcd" --listen-client-urls "$(url 21)" --advertise-client-urls "$(url 21)" \
  --listen-peer-urls "$(url 121)" --initial-advertise-peer-urls "$(url 121)" --initial-cluster "$name=$(url 121)" \
  >"$WORK/etcd.log" 2>&1 &
etcd_pid=$!
"$ROOT/scripts/cluster.sh" up 3 >/dev/null
wait_until 30 etcd_ready || die "etcd did not start: $(tail --lines 5 "$WORK/etcd.log")"
"$ETCD" --version | sed --quiet 1p
python3 "$ROOT/tests/compat/etcd.py" "${SEED:-1}" "$(url 21)" "$(url 11)" "$(url 12)" "$(url 13)"
