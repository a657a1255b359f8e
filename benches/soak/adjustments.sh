#!/usr/bin/env bash
# Measures the CPU time of a node for a hold, for its first adjustment and for a later one, singly and in batches. The kinds take short
# turns. The script fails if an adjustment costs more than its bound in benches/README.md.
#
#   benches/soak/adjustments.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

build_binary
reserve_ports 200
python3 -B "$ROOT/benches/soak/adjustments.py" "$(realpath "$(binary)")" "$PORT"
