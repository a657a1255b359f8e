#!/usr/bin/env bash
# Measures three nodes with many watches and many leases, through etcd's API over gRPC. Prints a table and ends with 0 only if every bound
# holds. Takes about 5 minutes, and needs a quiet machine.
#
#   benches/soak/watches-and-leases.sh [PART...]
#
#   watches  1,000 watches on 10 connections during 2,000 puts each second. Two watches follow all keys, and each other one follows one key
#   faults   the same, while one reader stops for a minute and each node is killed twice
#   leases   100,000 leases with one key each end within a second, during 500 puts each second
#
#   QUORATE_PORT  as in cluster.sh (default here 9400)
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac
(($# > 0)) || set -- watches faults leases
for part; do [[ $part == @(watches|faults|leases) ]] || die "$part is not a part; see --help"; done

build_fast_binary
build_crowds
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-crowds.XXXXXX")
export QUORATE_DIR=$WORK/cluster QUORATE_PORT=${QUORATE_PORT:-9400}
export QUORATE_ETCD_PORT=$((QUORATE_PORT + 10))
ENDPOINTS=127.0.0.1:$((QUORATE_ETCD_PORT + 1)),127.0.0.1:$((QUORATE_ETCD_PORT + 2)),127.0.0.1:$((QUORATE_ETCD_PORT + 3))
cluster() { "$ROOT/scripts/cluster.sh" "$@" >/dev/null; }

clean_up() {
  local job
  for job in $(jobs -pr); do { kill "$job" && wait "$job"; } 2>/dev/null || true; done
  cluster wipe
  rm --recursive --force "$WORK"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

figure() { awk -v name="$1" '$1 == name { print $2 }' "$WORK/figures"; }
# row TEXT NAME [CONDITION]: prints the figure NAME, which must meet the condition.
row() { check_row "$1" "$(figure "$2")" "$(figure "$2") ${3:->= 0}"; }

check_events() {
  row "events" events "> 0"
  row "  missed, repeated or out of order" wrong "== 0"
  row "watches that lack events at the end" behind "== 0"
}

watches() {
  "$(crowds)" watches "$ENDPOINTS" 30 0 >"$WORK/figures"
  row "puts each second" puts_per_s ">= 1980"
  row "  failed" failed "== 0"
  row "  latency, p99, ms" put_p99_ms
  check_events
  row "from the acknowledgement to the event, median, ms" event_p50_ms
  row "  p99, ms" event_p99_ms "< 100"
}

revision() {
  curl --silent --max-time 2 --data '{}' "http://${ENDPOINTS%%,*}/v3/maintenance/status" | grep --only-matching '"revision":"[0-9]*' | tr --delete --complement 0-9
}
has_passed() { (($(revision || say 0) > $1)); }

faults() {
  local node from
  "$(crowds)" watches "$ENDPOINTS" 90 60 >"$WORK/figures" &
  for node in 2 3 1 2 3 1; do
    from=$(revision)
    wait_until 60 has_passed "$((from + 10000))" || die "the puts have ended before the faults"
    cluster kill "$node"
    cluster restart "$node"
  done
  wait "$!"
  row "puts each second" puts_per_s
  row "connections that were resumed on another node" resumed "> 0"
  check_events
  row "from the acknowledgement to the event, median, ms" event_p50_ms
}

leases() {
  "$(crowds)" leases "$ENDPOINTS" 100000 90 >"$WORK/figures"
  row "seconds until the leases are gone" gone_s "<= 60"
  row "  leases and keys that are left" left "== 0"
  row "failed puts" failed "== 0"
  row "latency of puts before, median, ms" before_p50_ms
  row "  p99, ms" before_p99_ms
  row "latency of puts meanwhile, median, ms" during_p50_ms
  # The p99 can triple on two cores: a flush of RocksDB needs one for about 0.3 s, while nodes and clients already use 70 % of both.
  row "  p99, ms" during_p99_ms "<= 5 * $(figure before_p99_ms)"
}

for part; do
  say "watches-and-leases: $part"
  cluster up 3
  "$part"
  cluster wipe
done
all_hold
