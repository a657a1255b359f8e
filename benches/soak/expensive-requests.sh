#!/usr/bin/env bash
# Sends the expensive requests of tests/limits/limits.sh to a node with default settings. Meanwhile, each write of another client must
# succeed within a second. The bound holds for an optimized binary on an idle machine.
#
#   benches/soak/expensive-requests.sh [OPTION...] [PATTERN...]   as for tests/limits/limits.sh; by default all cases
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/lib/testbed.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac

prepare_nodes 200
grpc_python "$ROOT/tests/limits/check.py" --write-max 1 "$@"
