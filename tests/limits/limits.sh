#!/usr/bin/env bash
# Sends the most expensive permitted request, and one just above each limit, to every route and every gRPC method of a node: first alone,
# then from 40 clients. The node can use only its default memory budget. It must live, each refusal must name its limit, and the writes of
# another client must succeed within a second meanwhile. The times hold for an optimized binary. A case whose only fault is a slow
# write is repeated up to twice, and the output says so.
#
#   tests/limits/limits.sh [OPTION...] [PATTERN...]    runs the cases whose names match a regular expression, by default all
#
#   --list            print the names of the cases
#   --seed N          seed of the data and of the order of the cases (default 1)
#   --clients N       clients that send a request at once (default 40)
#   --slowdown N      multiply the timeouts and the time for a write, for a debug binary (default 1)
#
#   QUORATE_PORT  port of the node (default 7850); peers and clients of etcd have the next two
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac

install_grpcio
build_binary
exec "$(grpcio)/bin/python" -B -u "$ROOT/tests/limits/check.py" --binary "$(binary)" --port "${QUORATE_PORT:-7850}" "$@"
