#!/usr/bin/env bash
# Measures the slowest requests to the reference deployment, while its nodes flush their index, make snapshots and archive. It then kills one
# node after another, and measures the time until each is ready again.
#
#   benches/soak/slowest-requests.sh [--earlier BINARY [--ratio-max RATIO]] [--proxy nginx|haproxy]
#
#   --earlier    measure this binary first, which must be 0.1.6 or later
#   --ratio-max  the p99.9 of writes and the slowest read may be this many times those of that binary (default 1.5)
#
# Full batches first fill the journal to nearly the default size of an index flush. For 90 s, the proxy then gets 200 transfers and 100 reads
# of an account a second, beside 20 batches of 500 transfers. The loop is open: each request is sent at its planned time, whether or not
# earlier ones have a response, and its latency counts from that time. The limits of log and journal are lowered so that this time has
# snapshots and archiving. A binary takes two minutes, and needs an idle machine.
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/lib/testbed.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac

need_deployment
prepare_nodes 216
python3 "$ROOT/benches/soak/slowest_requests.py" "$@"
