#!/usr/bin/env bash
# Runs the recipe of docs/changes.md against a real PostgreSQL, which it installs if necessary. The copy must be complete, or the
# recipe must fail: after a restore, with another filter, and with tables that have only a position.
#
#   tests/postgres/postgres.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

need postgresql
prepare_nodes 200
tolerate_load
python3 "$ROOT/tests/postgres/check.py" "$(postgres_folder)"
