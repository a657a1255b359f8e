#!/usr/bin/env bash
# Runs scripts/playground.sh on reserved ports, with times that a busy machine does not exceed.
#
#   tests/install/playground-check.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

prepare_nodes 200
tolerate_load_with_elections
QUORATE_PLAYGROUND_PORT=$PORT "$ROOT/scripts/playground.sh"
