#!/usr/bin/env bash
# Measures the memory of the three imports: books with holds, fees, refunds and overdrafts, a batch, and a journal. Each runs first with a
# tenth of the rows, then with all. The larger import and its repetition may take 1.25 times the memory of the smaller one.
#
#   benches/soak/moving-in.sh [ROWS [SMALLER-ROWS]]    by default a million rows
#
#   QUORATE_PORT  port of the first of two nodes (default 19700); the peer ports are 100 higher
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
[[ ${1:-} =~ ^[0-9]+$ ]] || help_if_asked "$@"

ROWS=${1:-1000000}
build_binary
python3 -B "$ROOT/benches/soak/moving_in.py" "$(realpath "$(binary)")" "${QUORATE_PORT:-19700}" "${2:-$((ROWS / 10))}" "$ROWS"
