#!/usr/bin/env bash
# Runs the recipe of docs/changes.md against a real PostgreSQL, which it installs if necessary. The copy must be complete, or the
# recipe must fail: after a restore, with another filter, and with tables that have only a position.
#
#   tests/postgres/postgres.sh
#
#   QUORATE_PORT  port of the node (default 7820); the peer port is 100 higher
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

PG_BIN=$(postgres_folder)
build_binary
for name in "${!QUORATE_@}"; do [[ $name == QUORATE_BIN || $name == QUORATE_PORT ]] || unset "$name"; done
python3 -B "$ROOT/tests/postgres/check.py" "$(realpath "$(binary)")" "${QUORATE_PORT:-7820}" "$PG_BIN"
