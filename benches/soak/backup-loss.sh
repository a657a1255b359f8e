#!/usr/bin/env bash
# Kills all three nodes of a cluster under load, and restores its continuous backups, which have their default settings. The writes of
# at most ten seconds may be lost. Takes half a minute.
#
#   benches/soak/backup-loss.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/lib/testbed.sh"
help_if_asked "$@"

LOAD_SECONDS=14
LOSS_MS_MAX=10000

provide jq || die "jq cannot be installed"
prepare_nodes 200
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-backup-loss.XXXXXX")
export QUORATE_DIR=$WORK/cluster QUORATE_BACKUP_TARGET=$WORK/target QUORATE_ENDPOINTS=http://127.0.0.1:$((PORT + 1))
cluster() { "$ROOT/scripts/cluster.sh" "$@" >/dev/null; }
trap 'cluster wipe; rm --recursive --force "$WORK"' EXIT

mkdir "$WORK/target"
cluster up 3
end=$((SECONDS + LOAD_SECONDS))
while ((SECONDS < end)); do "$QUORATE_BIN" bench kv-put --clients 4 --ops 500 >/dev/null; done
written=$(now_ms)
xargs kill -KILL < <(cat "$QUORATE_DIR"/node?.pid)
cluster wipe

complete=$("$QUORATE_BIN" restore "$WORK/target" --data-dir "$WORK/restored" --member "1=127.0.0.1:$((PORT + 101)),$QUORATE_ENDPOINTS" --output json |
  jq --raw-output --exit-status .backup.complete_until)
lost=$((written - $(date --date "$complete" +%s%3N)))
check_row "time of the lost writes, ms (at most $LOSS_MS_MAX)" "$lost" "$lost <= $LOSS_MS_MAX"
all_hold
