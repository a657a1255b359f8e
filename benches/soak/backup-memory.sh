#!/usr/bin/env bash
# Measures the memory for encrypted backups of a state of 1 GB and of 10 GB: for the upload of a full backup, for its restore, and for
# a restore of the same state from the log. Ends with 0 only if the larger state needs at most a quarter more. Takes about 20 minutes and
# 35 GB in TMPDIR.
#
#   benches/soak/backup-memory.sh
#
#   QUORATE_PORT  as in cluster.sh (default here 19400)
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

build_fast_binary
{ has jq && [[ -x /usr/bin/time ]]; } || install_packages jq time
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-backup-memory.XXXXXX")
export QUORATE_DIR=$WORK/cluster QUORATE_PORT=${QUORATE_PORT:-19400}
export QUORATE_ENDPOINTS=http://127.0.0.1:$((QUORATE_PORT + 1)) QUORATE_BACKUP_TARGET=$WORK/target QUORATE_BACKUP_KEY_FILE=$WORK/key
"$(binary)" backup new-key "$WORK/key" >/dev/null 2>&1
cluster() { "$ROOT/scripts/cluster.sh" "$@" >/dev/null; }
trap 'cluster wipe; rm --recursive --force "$WORK"' EXIT

is_backed_up() { "$(binary)" status -o json 2>/dev/null | jq --exit-status '.backup.restorable_index == .applied_index' >/dev/null; }

# start: starts the node with an empty target, and waits for its full backup.
start() {
  rm --recursive --force "$WORK/target"
  mkdir "$WORK/target"
  cluster up 1
  wait_until 1800 is_backed_up || die "there is no backup"
}

# restore_peak: restores the newest state, and prints the peak of the resident memory in KiB.
restore_peak() {
  /usr/bin/time --format %M --output "$WORK/peak" "$(binary)" restore "$WORK/target" --data-dir "$WORK/restored" -o json \
    --member 1=127.0.0.1:1,http://127.0.0.1:2 >/dev/null || return
  rm --recursive "$WORK/restored"
  cat "$WORK/peak"
}

declare -A PEAKS
for size in 1 10; do
  start
  # The journal then keeps each value beside the table of keys, so 5,000 values make a gigabyte.
  "$(binary)" history set --age forever >/dev/null
  "$(binary)" bench kv-put --force --clients 8 --value-bytes 100000 --keys 10000000 --ops $((size * 5000)) >/dev/null
  wait_until 1800 is_backed_up || die "the log is not uploaded"
  cluster down
  PEAKS["restore from the log,$size"]=$(restore_peak)
  # At either size, the first start after a load sometimes needs twice the memory, before any upload begins. So the second one counts.
  start
  cluster down
  start
  PEAKS["node that uploads a full backup,$size"]=$(awk '/^VmHWM/ { print $2 }' "/proc/$(<"$QUORATE_DIR/node1.pid")/status")
  cluster wipe
  PEAKS["restore of a full backup,$size"]=$(restore_peak)
  say "measured a full backup of $(du --summarize --si "$WORK/target" | cut --fields=1) after $(duration "$SECONDS")"
done
for step in "node that uploads a full backup" "restore of a full backup" "restore from the log"; do
  small=${PEAKS["$step,1"]} large=${PEAKS["$step,10"]}
  check_row "$step, MiB" "$((small / 1024)), $((large / 1024))" "$large <= 1.25 * $small"
done
all_hold
