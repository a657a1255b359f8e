#!/usr/bin/env bash
# Runs the relay of docs/webhooks.md with a receiver that fails, and kills it. Each event must arrive, signed and in order.
#
#   tests/clients/webhook.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

need_python_tools
prepare_nodes 201
tolerate_load
python3 "$ROOT/tests/clients/webhook.py" "$PYTHON_TOOLS/python"
