#!/usr/bin/env bash
# Measures the CPU time that a node needs for the sum of 1,000 accounts, which are scattered among
# the others. Among a million accounts, it may be twice as high as among 10,000: both with all
# accounts in memory, and with almost none.
#
#   benches/soak/sums.sh
#
#   QUORATE_PORT  port of the first of two nodes (default 19700); the peer ports are 100 higher
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

build_binary
python3 -B "$ROOT/benches/soak/sums.py" "$(realpath "$(binary)")" "${QUORATE_PORT:-19700}"
