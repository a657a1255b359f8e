#!/usr/bin/env bash
# Measures the CPU time that a node needs for the reports of the month after a close, and for the
# first page of each list for support. With 2,000,000 earlier transfers, it may be 1.5 times as high
# as with 200,000. Beside a long report, the p99 of single transfers may be three times as high.
#
#   benches/soak/reports.sh
#
#   QUORATE_PORT  port of the first of two nodes (default 19700); the peer ports are 100 higher
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

build_binary
python3 -B "$ROOT/benches/soak/reports.py" "$(realpath "$(binary)")" "${QUORATE_PORT:-19700}"
