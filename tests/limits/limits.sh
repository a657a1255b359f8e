#!/usr/bin/env bash
# Sends the most expensive permitted request, and one just above each limit, to routes and gRPC methods of a node: first alone, then from
# 40 clients. The node can use only its default memory budget. It must live, each refusal must name its limit, and all writes of another
# client must succeed meanwhile. benches/soak/expensive-requests.sh also bounds the time of these writes.
#
#   tests/limits/limits.sh                           some of the most expensive cases
#   tests/limits/limits.sh release [OPTION...]       the cases of every route and every method
#   tests/limits/limits.sh [OPTION...] [PATTERN...]  the cases whose names match a regular expression; without one, all
#
#   --list       print the names of the cases
#   --seed N     seed of the data and of the order of the cases (default 1)
#   --clients N  clients that send a request at once (default 40)
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
case ${1:-} in
  help | --help | -h) usage && exit ;;
  release) shift ;;
  '') set -- /v3/kv/txn /v3/auth 'kv/range: largest' 'kv-txn: above' Watch/Watch ;;
esac

need_python_tools
prepare_nodes 200
tolerate_load
exec "$PYTHON_TOOLS/python" -u "$ROOT/tests/limits/check.py" "$@"
