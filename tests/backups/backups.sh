#!/usr/bin/env bash
# Tests continuous backups with real nodes, a real S3 server (SeaweedFS) and a real Prometheus.
#
#   tests/backups/backups.sh           all tests of this folder
#   tests/backups/backups.sh release   the same, with outages of the target that last up to two minutes
#   tests/backups/backups.sh TEST...   only these, such as `Monitoring` or `-k gap`; `release` can precede them
#
#   QUORATE_BIN   a built binary to run instead of building one
#   QUORATE_WEED  the program of SeaweedFS (default: `weed` on the PATH, or from conda-forge)
#
# Without the S3 server, a directory replaces the bucket. The tests that need a missing server are skipped.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
case ${1:-} in
  help | --help | -h) usage && exit ;;
  release) export TESTBED_RELEASE=yes && shift ;;
esac

# The tests themselves report what is missing.
export WEED FAKETIME_LIBRARY NO_S3=
WEED=$(s3_server) || NO_S3="the S3 server is unavailable: $WEED"
provide prometheus || true
provide libfaketime || true
FAKETIME_LIBRARY=$(faketime_library) || true
prepare_nodes 300
tolerate_load
python3 "$ROOT/tests/backups/main.py" "$@"
