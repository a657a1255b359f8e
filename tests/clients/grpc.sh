#!/usr/bin/env bash
# Tests long calls, many calls and silent calls of gRPC with grpcio. Takes about two minutes, of which one is the test `Leases`.
#
#   tests/clients/grpc.sh           all tests of tests/clients/grpc_calls.py
#   tests/clients/grpc.sh TEST...   only these, such as `Leases` or `-k silent`
#
#   QUORATE_PORT  as in cluster.sh (default here 9600)
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac

install_grpcio
build_binary
QUORATE_BIN=$(realpath "$(binary)")
QUORATE_DIR=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-grpc.XXXXXX")
export QUORATE_BIN QUORATE_DIR QUORATE_PORT=${QUORATE_PORT:-9600}

clean_up() {
  "$ROOT/scripts/cluster.sh" wipe
  rm --recursive --force "$QUORATE_DIR"
}
trap clean_up EXIT
GRPC_VERBOSITY=error "$(grpcio)/bin/python" -B "$ROOT/tests/clients/grpc_calls.py" "$@"
