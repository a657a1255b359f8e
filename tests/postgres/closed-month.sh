#!/usr/bin/env bash
# Checks that the plain reports of each day agree with a model, in time zones on both sides of UTC.
#
# Then closes a month of random payments, and saves its reports: API, spreadsheets, journal and SQL. They must agree with each other, and
# stay the same after further payments, changes of metadata, archiving, other rules of the time zone, and the next close.
#
#   tests/postgres/closed-month.sh
#
#   QUORATE_BIN   a built binary to run instead of building one
#   QUORATE_SEED  chooses the payments (default: 1)
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

SEED=${QUORATE_SEED:-1}
need postgresql hledger libfaketime
prepare_nodes 200
tolerate_load
python3 "$ROOT/tests/postgres/each_day.py" "$(postgres_folder)" "$SEED"
python3 "$ROOT/tests/postgres/closed_month.py" "$(postgres_folder)" "$(faketime_library)" "$SEED"
