# shellcheck shell=bash
# Runs a script of Python that makes hosts with tests/lib/hosts.py.

# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/testbed.sh"

# All processes, mounts and network devices end with the command.
isolated() { unshare --net --mount --pid --fork --kill-child --mount-proc "$@"; }

# with_hosts SCRIPT ARGUMENT...: runs the script in namespaces from which no other machine can be reached.
with_hosts() {
  need iproute2
  isolated sh -euc 'ip link add name near type veth peer name far; ip rule add to 10.77.0.2 blackhole' 2>/dev/null ||
    skip "only root can create hosts in network namespaces, and some systems do not permit them"
  PYTHONPATH=$ROOT/tests/lib isolated python3 -B "$@"
}
