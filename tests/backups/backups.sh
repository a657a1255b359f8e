#!/usr/bin/env bash
# Tests continuous backups with real nodes, a real S3 server (SeaweedFS) and a real Prometheus. Takes about three minutes.
#
#   tests/backups/backups.sh           all tests of tests/backups/test_backups.py
#   tests/backups/backups.sh TEST...   only these, such as `Monitoring` or `-k gap`
#
#   QUORATE_PORT  as in cluster.sh (default here 9800); the servers use the ports from 20 to 40 above it
#   QUORATE_BIN   a built binary to run instead of building one
#
# If `weed` or `prometheus` is missing, micromamba installs both from conda-forge. Without them, a directory replaces the bucket, and
# the tests that need a server are skipped.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac

SERVERS=$CACHE/backup-servers
PATH=$PATH:$SERVERS/bin
if ! { has weed && has prometheus; } && has micromamba; then
  rm --recursive --force "$SERVERS"
  progress "installing SeaweedFS and Prometheus" 30 micromamba create --yes --quiet --prefix "$SERVERS" --channel conda-forge \
    seaweedfs prometheus || say "SeaweedFS and Prometheus cannot be installed"
fi
build_binary
QUORATE_BIN=$(realpath "$(binary)")
export QUORATE_BIN QUORATE_PORT=${QUORATE_PORT:-9800}
python3 -B "$ROOT/tests/backups/test_backups.py" --verbose "$@"
