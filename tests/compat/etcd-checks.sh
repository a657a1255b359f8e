#!/usr/bin/env bash
# Runs `etcdctl check perf` and `etcdctl check datascale` against three nodes. Both write random bytes as keys, and must reach their end
# without an error. Their verdicts on the speed are printed, and do not count. Takes a minute and a half.
#
#   tests/compat/etcd-checks.sh
#
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

need etcd-client
prepare_nodes 200
unset "${!ETCDCTL_@}"
tolerate_load
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-etcd-checks.XXXXXX")
export QUORATE_DIR=$WORK/quorate QUORATE_ETCD_PORT=$((QUORATE_PORT + 10))

clean_up() {
  "$ROOT/scripts/cluster.sh" down
  rm --recursive --force "$WORK"
}
trap clean_up EXIT

ctl() {
  local listeners
  listeners=$(seq --format '127.0.0.1:%.0f' --separator , $((QUORATE_ETCD_PORT + 1)) $((QUORATE_ETCD_PORT + 3)))
  etcdctl --endpoints "$listeners" "$@"
}

# check NAME VERDICT: runs a check, whose output must have the VERDICT. Its exit code also depends on the speed.
check() {
  ctl check "$1" --auto-compact --auto-defrag >"$WORK/output" 2>&1 || true
  tr '\r' '\n' <"$WORK/output" | grep --extended-regexp --invert-match '^ *([0-9]+ / [0-9]+ .*)?$' | tee "$WORK/lines"
  ! grep --quiet --ignore-case error "$WORK/lines" || die "FAILED: check $1 has met an error"
  grep --quiet --extended-regexp "$2" "$WORK/lines" || die "FAILED: check $1 has not reached its end"
  [[ -z $(ctl get --from-key '' --keys-only) ]] || die "FAILED: check $1 has left keys"
}

"$ROOT/scripts/cluster.sh" up 3 >/dev/null
check perf '^(PASS|FAIL): Throughput'
check datascale '^PASS: Approximate system memory'
say "all hold"
