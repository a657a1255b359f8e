#!/usr/bin/env bash
# Imports five journals of hledger, ledger and beancount into Quorate, and exports them again. Every account must have the same balance in
# all four programs. One journal has more than 20,000 postings. Then checks difficult cases: edits, prices, periods, and text that has a
# meaning in a journal.
#
#   tests/journals/journals.sh
#
#   QUORATE_PORT  port of the node (default 7800); the peer port is 100 higher
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

for tool in hledger ledger bean-report; do
  has "$tool" || { say "skipped: $tool is missing: scripts/setup.sh tests installs it" && exit; }
done
build_binary
# Debian has beancount 2. Version 3 has other programs, which write another CSV.
BEANCOUNT_VERSION=3.2.3
BEANCOUNT=${CARGO_TARGET_DIR:-$ROOT/target}/beancount-$BEANCOUNT_VERSION
[[ -x $BEANCOUNT/bin/bean-query ]] || install_python "$BEANCOUNT" "beancount==$BEANCOUNT_VERSION" beanquery==0.2.0 ||
  die "beancount cannot be installed from PyPI"
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-journals.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT
for name in "${!QUORATE_@}"; do [[ $name == QUORATE_BIN || $name == QUORATE_PORT ]] || unset "$name"; done
python3 "$ROOT/tests/journals/check.py" "$(binary)" "${QUORATE_PORT:-7800}" "$WORK"
python3 "$ROOT/tests/journals/cases.py" "$(binary)" "${QUORATE_PORT:-7800}" "$WORK" "$BEANCOUNT/bin"
