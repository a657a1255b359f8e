#!/usr/bin/env bash
# Tests the package and scripts/bootstrap.sh on Debian hosts with a real systemd and sshd. The hosts are containers of systemd-nspawn, in a
# network from which no other machine can be reached. It needs root, and installs its tools.
#
#   tests/hosts/systemd.sh           all tests
#   tests/hosts/systemd.sh TEST...   only these tests of tests/hosts/systemd.py, such as `Lifetime` or `-k reload`
#
#   QUORATE_BIN      a built binary to package instead of building one
#   QUORATE_PACKAGE  the Debian package of that binary, to install instead of building one
set -euo pipefail
# shellcheck source=tests/hosts/rig.sh
source "$(dirname "${BASH_SOURCE[0]}")/rig.sh"

need systemd-container openssh-client openssl curl iptables nginx-light haproxy
need_root SERVER_ROOT server_root
need_package
with_hosts "$ROOT/tests/hosts/systemd.py" "$@"
