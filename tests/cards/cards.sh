#!/usr/bin/env bash
# Runs the processor of docs/cards.md against three nodes, and compares them with independent books. A tenth of the messages come twice,
# some race, days pass, and the leader is killed.
#
#   tests/cards/cards.sh
#
#   QUORATE_BIN             a built binary to run instead of building one
#   QUORATE_CARDS_MESSAGES  the number of different messages, at least 10000 (default: 50000)
#   QUORATE_CARDS_SEED      the seed of the messages (default: 1)
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

export CARDS_MESSAGES=${QUORATE_CARDS_MESSAGES:-50000} CARDS_SEED=${QUORATE_CARDS_SEED:-1}
need_python_tools
prepare_nodes 200
tolerate_load_with_elections
PYTHONPATH+=:$ROOT/src/client/python
"$PYTHON_TOOLS/python" "$ROOT/tests/cards/check.py"
