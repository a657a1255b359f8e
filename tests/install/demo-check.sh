#!/usr/bin/env bash
# Runs scripts/demo.sh as a new user meets it: there is no binary yet, so the demo builds one in the debug profile. Then checks
# the arguments of all commands with the debug assertions of this binary.
#
#   tests/install/demo-check.sh
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-demo-check.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT

# The demo prefers a cached optimized binary. Its cache therefore has only RocksDB, which is the same for all profiles.
mkdir --parents "$CACHE/rocksdb" "$WORK/quorate"
ln --symbolic "$CACHE/rocksdb" "$WORK/quorate/rocksdb"
env --unset=QUORATE_BIN XDG_CACHE_HOME="$WORK" "$ROOT/scripts/demo.sh" | tee "$WORK/output"

grep --quiet '/debug/quorate' "$WORK/output" || die "the demo did not use a binary of the debug profile"
[[ $(tail --lines 1 "$WORK/output") == 'Nothing was lost, doubled or made up.' ]] || die "the demo did not reach its end"

# Only this profile checks the definitions of the arguments. The completions need those of every command.
"${CARGO_TARGET_DIR:-$ROOT/target}/debug/quorate" completions bash >/dev/null
