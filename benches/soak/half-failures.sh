#!/usr/bin/env bash
# Gives the leader of Quorate and the leader of etcd the same failures, and prints how long each cluster then accepts no write. Fails if
# Quorate needs more than 5 s in any round.
#
#   benches/soak/half-failures.sh [ROUNDS [FAILURE...]]   3 rounds of all failures by default
#
# Each cluster has three nodes with default settings. A node has its own network namespace, host name and ext4 file system, and the
# failures are those of the kernel. Clients put values of 4 KB through the two followers, with the JSON API of etcd, and give up a request
# after a second. A failure lasts for 20 s. The script needs root, and an idle machine.
#
#   ETCD         the program of etcd (default: etcd; Debian's etcd-server is installed if it is missing)
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/hosts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/lib/hosts.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac
ROUNDS=${1:-3}
[[ $ROUNDS =~ ^[1-9][0-9]*$ ]] || die "the number of rounds must be 1 or more; see --help"

[[ -n ${ETCD:-} ]] || need etcd-server
has "${ETCD:=etcd}" || die "ETCD=$ETCD is not a program"
build_binary
"$(binary)" --version
"$ETCD" --version | sed --quiet 1p
with_hosts "$ROOT/benches/soak/half_failures.py" "$(realpath "$(binary)")" "$ETCD" "$ROUNDS" "${@:2}"
