#!/usr/bin/env bash
# Measures the disk space that a real payment takes on a node, before and after archiving. A payment is a hold and, in a second request, its
# capture with a fee. Its ids and those of its accounts are UUIDs, it has three pairs of metadata, and a token is its author.
# docs/sizing.md calculates with these figures, so the script fails if one is above the figure there.
#
#   benches/soak/payment-bytes.sh
#
#   QUORATE_BIN  a built binary to run instead of building one. The figures do not depend on its optimization
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

build_binary
reserve_ports 200
python3 -B "$ROOT/benches/soak/payment_bytes.py" "$(realpath "$(binary)")" "$PORT"
