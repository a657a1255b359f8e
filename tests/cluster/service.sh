#!/usr/bin/env bash
# Tests what a node tells systemd and its operator: the end of its start, its status line, its signs of life, its log, and its answer to
# SIGHUP. The test plays the service manager. tests/hosts/systemd.sh has a real one.
#
#   tests/cluster/service.sh           all tests
#   tests/cluster/service.sh TEST...   only these tests of tests/cluster/service.py, such as `Watchdog` or `-k snapshot`
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac

need python3 strace
PRIVATE_MOUNTS=(unshare --mount --map-root-user)
"${PRIVATE_MOUNTS[@]}" true 2>/dev/null || skip "this user cannot create a mount namespace"
prepare_nodes 200
tolerate_load_with_elections
"${PRIVATE_MOUNTS[@]}" python3 "$ROOT/tests/cluster/service.py" "$@"
