#!/usr/bin/env bash
# Overwrites 200 values of 500 kB over gRPC, first on one node of Quorate and then on one of etcd.
# Both have their default settings, and no client compacts or defragments. Prints the refused writes
# and the disk use. Fails if Quorate refuses a write, loses one, or takes more than 8 GB.
#
#   benches/soak/overwrites.sh [MEGABYTES]   the sum of all writes (default 10000)
#
#   ETCD          the program of etcd (default: etcd; Debian's etcd-server is installed if it is missing)
#   QUORATE_PORT  as in cluster.sh (default here 19300)
#   QUORATE_BIN   a built binary to run instead of building one
#
# The script needs about 10 GB of space in TMPDIR.
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/tools.sh"
# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac
MEGABYTES=${1:-10000}
[[ $# -le 1 && $MEGABYTES =~ ^[1-9][0-9]*$ ]] || die "one number from 1 up is wanted; see --help"
watch_itself 480 "$@"

[[ -n ${ETCD:-} ]] || install_etcd
has "${ETCD:=etcd}" || die "ETCD=$ETCD is not a program"
build_binary
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-overwrites.XXXXXX")
QUORATE_BIN=$(binary)
export QUORATE_BIN QUORATE_DIR=$WORK/quorate QUORATE_PORT=${QUORATE_PORT:-19300}

clean_up() {
  stop_single_etcd
  "$ROOT/scripts/cluster.sh" wipe >/dev/null
  rm --recursive --force "$WORK"
}
trap clean_up EXIT

QUORATE_ETCD_PORT=$((QUORATE_PORT + 10)) "$ROOT/scripts/cluster.sh" up 1 >/dev/null
"$QUORATE_BIN" --version
status=0
grpc_python "$ROOT/benches/soak/overwrites.py" "$((QUORATE_PORT + 11))" "$QUORATE_DIR/node1" "$MEGABYTES" --judge || status=$?
"$ROOT/scripts/cluster.sh" wipe >/dev/null

start_single_etcd "$WORK" "$((QUORATE_PORT + 21))"
grpc_python "$ROOT/benches/soak/overwrites.py" "$((QUORATE_PORT + 21))" "$WORK/etcd" "$MEGABYTES"
((status == 0))
