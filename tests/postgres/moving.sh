#!/usr/bin/env bash
# Runs the commands of docs/from-postgresql.md against a real PostgreSQL, which it installs if necessary, and compares their outputs.
#
#   tests/postgres/moving.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

need postgresql
prepare_nodes 200
python3 "$ROOT/tests/postgres/moving.py" "$(postgres_folder)"
