#!/usr/bin/env bash
# Runs scripts/demo.sh with a program of the debug profile, as a new user does. Then checks the arguments of all commands with the debug
# assertions of this program.
#
#   tests/install/demo-check.sh           nothing is built or cached yet, so the demo compiles RocksDB and the program
#   tests/install/demo-check.sh PROGRAM   with a program of the debug profile that is built already
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
[[ -x ${1:-} ]] || help_if_asked "$@"

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-demo-check.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT

reserve_ports 200
export QUORATE_DEMO_PORT=$PORT
export CARGO_TARGET_DIR=$WORK/target
if (($# > 0)); then
  PROGRAM=$1
  QUORATE_BIN=$PROGRAM "$ROOT/scripts/demo.sh" | tee "$WORK/output"
else
  PROGRAM=$WORK/target/debug/quorate
  env --unset=QUORATE_BIN XDG_CACHE_HOME="$WORK/cache" "$ROOT/scripts/demo.sh" | tee "$WORK/output"
fi

grep --quiet '/debug/quorate' "$WORK/output" || die "the demo did not use a binary of the debug profile"
[[ $(tail --lines 1 "$WORK/output") == 'Nothing was lost, doubled or made up.' ]] || die "the demo did not reach its end"
[[ $WORK/target/bin/quorate -ef $PROGRAM ]] || die "the demo has left no link to its program, which the README uses"

# Only this profile checks the definitions of the arguments. The completions need those of every command.
"$PROGRAM" completions bash >/dev/null
