#!/usr/bin/env bash
# Five nodes in three zones lose the zone of the leader, and get it back at new addresses, while clients write through every node. No
# acknowledged write may be lost, and the preferred node must lead again.
#
#   tests/cluster/zones.sh
#
# Each node has its own network namespace and host name. The test needs root, and is skipped without.
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/hosts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/hosts.sh"
help_if_asked "$@"

prepare_nodes 1
tolerate_load_with_elections
with_hosts "$ROOT/tests/cluster/zones.py"
