#!/usr/bin/env bash
# Measures how soon a cluster recovers from the faults of disks that scripts/faults.sh causes. With an election timeout of 2 s, another
# node must lead within 6 s after the disk of the leader hangs. A leader must end within 3 s after a failed sync. A write must be
# acknowledged within 10 s after full disks have room again.
#
#   benches/soak/disk-recovery.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
#
# Full disks need root. Run the script on an idle machine, because other load changes the results.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

# measure NAME BOUND PATTERN ARGUMENT...: runs a fault test, and checks the highest of the milliseconds that PATTERN finds in its output.
measure() {
  local told longest
  told=$("$ROOT/scripts/faults.sh" "${@:4}") || die "the fault test is red: $told"
  ! grep '^skipped: ' <<<"$told" || return 0
  longest=$(sed --quiet --regexp-extended "s/.*$3.*/\1/p" <<<"$told" | sort --numeric-sort | tail --lines 1)
  [[ -n $longest ]] || die "the fault test reports no time: $told"
  check_row "$1" "$longest ms" "$longest <= $2"
}

# Each further hand-over in one cluster waits twice as long, so a long series would measure that wait. Three clusters share the tries.
measure "another node leads after the leader's disk hangs" 6000 'led after ([0-9.]+) ms' scenario hung-disk --tries 9 --side-by-side 3
measure "the leader ends after a failed sync" 3000 'ended after ([0-9.]+) ms' scenario failed-sync --tries 9
measure "a write is acknowledged after full disks have room" 10000 'median; ([0-9]+) at most' full --hits 10 --transfers 5000
all_hold
