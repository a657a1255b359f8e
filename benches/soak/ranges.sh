#!/usr/bin/env bash
# Measures what ranges over gRPC cost one node with default settings. Each command takes less than a minute.
#
#   benches/soak/ranges.sh paging [KEYS]      reads 200,000 keys in pages of 500 at one revision, as
#                                             Kubernetes does. The node may need 12 times the CPU time
#                                             that it needs for a tenth of the keys
#   benches/soak/ranges.sh large [MEGABYTES]  reads 300 MB in one range from a node that has just
#                                             started. Its memory may rise by 1.5 times this size
#
#   QUORATE_PORT  as in cluster.sh (default here 19500)
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/tools.sh"
case ${1:-} in
  paging) SIZE=${2:-200000} ;;
  large) SIZE=${2:-300} ;;
  help | --help | -h) usage && exit ;;
  *) die "a command is missing; see --help" ;;
esac
[[ $# -le 2 && $SIZE =~ ^[1-9][0-9]+$ ]] || die "one number from 10 up is wanted; see --help"

build_binary
QUORATE_BIN=$(binary)
export QUORATE_BIN QUORATE_PORT=${QUORATE_PORT:-19500}
grpc_python "$ROOT/benches/soak/ranges.py" "$1" "$SIZE"
