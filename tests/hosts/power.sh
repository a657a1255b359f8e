#!/usr/bin/env bash
# Cuts the power of three nodes and of their backups while clients write. No acknowledged transfer may be lost, and the backups must restore
# all of them. Without syncs, the same test must fail. It needs root and loop devices, and installs its tools.
#
#   tests/hosts/power.sh [ROUNDS]   each round cuts one node, and then everything (default: 3)
#
#   QUORATE_BIN  a built binary to use instead of building one
set -euo pipefail
# shellcheck source=tests/hosts/rig.sh
source "$(dirname "${BASH_SOURCE[0]}")/rig.sh"
count_rounds "$@"

need e2fsprogs libeatmydata1
losetup --find &>/dev/null || skip "this machine has no free loop device"
prepare_nodes 200
tolerate_load_with_elections
with_hosts "$ROOT/tests/hosts/power.py"
