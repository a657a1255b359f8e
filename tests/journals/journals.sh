#!/usr/bin/env bash
# Imports five journals of hledger, ledger and beancount into Quorate, and exports them again. Every account must have the same balance in
# all four programs. One journal has more than 20,000 postings. Then checks difficult cases: edits, prices, periods, and text that has a
# meaning in a journal.
#
#   tests/journals/journals.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

need hledger ledger beancount
need_python_tools
prepare_nodes 200
tolerate_load
# The import would repeat a slow request, whose transactions then count as existing.
export QUORATE_ATTEMPT_TIMEOUT=1m
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-journals.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT
python3 "$ROOT/tests/journals/check.py" "$WORK"
python3 "$ROOT/tests/journals/cases.py" "$WORK" "$PYTHON_TOOLS"
