#!/usr/bin/env bash
# Lets the nodes of Quorate and of etcd answer each other late in the same ways, and prints how many writes each cluster acknowledges. Each
# delay runs without and with a killed leader. Fails if in any of these cases Quorate's share is below 0.9 of etcd's.
#
#   benches/soak/late-answers.sh [DELAY...]   all delays by default:
#
#   trip-60, trip-100, trip-300   a round trip between the nodes takes this many milliseconds
#   jitter                        it takes from 20 to 220 ms
#   slow-connections              a new connection between the nodes takes 1.2 s
#   pauses-90, pauses-200         each node is stopped for 90 ms of 100, or for 200 ms of 220
#   load                          each node is stopped for 80 ms of 100, and 40 other processes keep the processors busy
#
# Each cluster has three nodes with TLS and default times. A delay lasts for 20 s, and the leader is killed when it begins. Five times a
# second, a client puts a value through one of the two followers, with the JSON API of etcd, and gives up after 3 s. Its own connections have
# no delay. The script needs root, and an idle machine.
#
#   ETCD         the program of etcd (default: etcd; Debian's etcd-server is installed if it is missing)
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/hosts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/lib/hosts.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac

[[ -n ${ETCD:-} ]] || need etcd-server
has "${ETCD:=etcd}" || die "ETCD=$ETCD is not a program"
build_binary
"$(binary)" --version
"$ETCD" --version | sed --quiet 1p
# The namespaces give the script all ports, and end its stopped and its busy processes even if it is killed.
with_hosts "$ROOT/benches/soak/late_answers.py" "$(realpath "$(binary)")" "$ETCD" "$@"
