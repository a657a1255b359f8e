#!/usr/bin/env bash
# Lets five kinds of clients contend for one lock on three nodes: `quorate lock`, `etcdctl lock`, a Rust library for etcd, and Python over
# etcd's JSON gateway and over the native API. Meanwhile the leader suffers one fault after the other. The default run takes about 15 minutes.
#
#   tests/compat/locks.sh [OPTION...]
#   tests/compat/locks.sh --contenders 8 --kills 3 --freezes 1 --hangs 1 --clocks 1     takes less than a minute
#
#   --contenders N  clients of the one lock (default 50). One more of each kind holds a lock of its own all the time
#   --ttl SECONDS   time to live of the leases (default 10)
#   --kills N       times that the leader gets SIGKILL and is started again (default 200)
#   --freezes N     times that the leader is frozen for 5 s (default 10)
#   --hangs N       times that the syncs of the leader's log hang for 5 s (default 10)
#   --clocks N      times that clocks are set by an hour: the leader's forward, the leader's back, all forward (default 9)
#   --late-max S    the lock of a dead holder must be free S seconds after its time to live. This needs an idle machine
#   --steal         delete the keys of holders behind their backs. The run must then fail with two holders
#
#   QUORATE_BIN  a built binary to run instead of building one
#
# The run fails if two clients hold the lock at once, if a lease ends while its holder renews it, or if the lock of a dead holder never
# becomes free. A client that gives up its lock during a fault is counted, but is no failure. A failed run keeps its logs.
# The script needs a C compiler. Missing Debian packages are installed.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac

need etcd-client libfaketime protobuf-compiler libprotobuf-dev
prepare_nodes 200
build_crowds
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-locks.XXXXXX")

clean_up() {
  local status=$? judge
  for judge in $(jobs -pr); do { kill "$judge" && wait "$judge"; } 2>/dev/null || true; done
  rm --recursive --force "$WORK"/node?
  if ((status == 0)); then rm --recursive --force "$WORK"; else say "the logs are in $WORK"; fi
}
trap clean_up EXIT
trap 'exit 130' INT TERM

cc -shared -fPIC -O1 -o "$WORK/errors.so" "$ROOT/tests/faults/harness/errors.c" -ldl
unset "${!ETCDCTL_@}"
# In the background, because the shell handles a signal only after the command in the foreground has ended.
python3 -u "$ROOT/tests/compat/locks.py" "$(realpath "$WORK")" "$(binary)" "$(crowds)" "$PORT" "$(faketime_library)" "$@" &
wait "$!"
