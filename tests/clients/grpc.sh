#!/usr/bin/env bash
# Tests long calls, many calls and silent calls of gRPC with grpcio.
#
#   tests/clients/grpc.sh           all tests of tests/clients/grpc_calls.py and grpc_locks.py
#   tests/clients/grpc.sh release   also keeps 2,000 short leases alive for a minute, which needs an idle machine,
#                                   and makes over 1,000 calls for locks
#   tests/clients/grpc.sh TEST...   only these, such as `Leases` or `-k silent`; `release` can precede them
#
#   QUORATE_BIN  a built binary to run instead of building one
#   SEED         chooses the random calls for locks (default 1)
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
case ${1:-} in
  help | --help | -h) usage && exit ;;
  release) export TESTBED_RELEASE=yes && shift ;;
esac

need_python_tools
prepare_nodes 200
tolerate_load
grpc_python "$ROOT/tests/clients/grpc_main.py" "$@"
