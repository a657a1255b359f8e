#!/usr/bin/env bash
# Upgrades a cluster from an older version, node by node, while clients of both versions post transfers and count in a key. Prints a table
# and ends with 0 only if no request failed, every transfer is there exactly once on each node, keys keep their tags, and the new version
# restores a backup that the old one made. One node also returns to the old version in between. After the upgrade, the transfers must move
# to period files, and the old version must refuse the data.
#
#   tests/cluster/upgrade.sh [FROM]
#
#   FROM  a commit of the older version, or a path to its binary (default: the first release)
#
#   QUORATE_UPGRADE_PORT  first of the ports (default 18700)
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
# shellcheck source=tests/cluster/posting.sh
source "$ROOT/tests/cluster/posting.sh"
[[ ${1:-} != @(help|--help|-h) ]] || help_if_asked "$@"
watch_itself 400 "$@"

FIRST_RELEASE=6e6f76c
FROM=${1:-$FIRST_RELEASE}
PORT=${QUORATE_UPGRADE_PORT:-18700}
CLIENTS=2
BATCH=50
PATIENCE=120

# build_old COMMIT: compiles the older version beside this one, and prints the path of its binary. The library of RocksDB is shared if
# both versions need the same one. The check needs no fast binary, and the optimizer takes most of the time.
build_old() {
  local folder=${CARGO_TARGET_DIR:-$ROOT/target}/upgrade/$1 library version
  if [[ ! -x $folder/quorate ]]; then
    rm --recursive --force "$folder/source"
    mkdir --parents "$folder/source"
    git -C "$ROOT" archive "$1" | tar --extract --directory "$folder/source"
    library=$(find "$ROOT/.cargo/rocksdb" -mindepth 1 -maxdepth 1 -type d -print -quit)
    version=$(grep --after-context=1 '^name = "librocksdb-sys"$' "$folder/source/Cargo.lock" | tail --lines 1 | cut --delimiter='"' --fields=2)
    [[ $(cat "$library/version") != "$version" ]] || export ROCKSDB_LIB_DIR=$library
    (cd "$folder/source" && CARGO_TARGET_DIR=$folder/target cargo build --release --locked --bin quorate \
      --config 'profile.release.package.quorate.opt-level=0')
    mv "$folder/target/release/quorate" "$folder/quorate"
    rm --recursive --force "$folder/source" "$folder/target"
  fi
}

build_binary
BIN=$(realpath "$(binary)")
if [[ -x $FROM && -f $FROM ]]; then
  OLD=$(realpath "$FROM")
else
  commit=$(git -C "$ROOT" rev-parse --verify --quiet "$FROM^{commit}") || die "$FROM is neither a program nor a commit"
  progress "building the older version" 300 build_old "$commit"
  OLD=$(realpath "${CARGO_TARGET_DIR:-$ROOT/target}/upgrade/$commit/quorate")
fi

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-upgrade.XXXXXX")

# cluster BINARY COMMAND...: scripts/cluster.sh with nodes of that binary.
cluster() { QUORATE_DIR="$WORK/cluster" QUORATE_PORT=$PORT QUORATE_BIN=$1 "$ROOT/scripts/cluster.sh" "${@:2}"; }

# count: writes the next number to a key until the file `counted` appears. Each write requires the tag of the previous one.
count() {
  local number=0 said condition=(--if-none-match '*') binaries=("$OLD" "$BIN")
  while [[ ! -f $WORK/counted ]]; do
    number=$((number + 1))
    if ! said=$("${binaries[number % 2]}" kv put counter "$number" "${condition[@]}" --output json 2>&1); then
      echo "count $number: $said" >>"$WORK/failed"
      return
    fi
    condition=(--if-match "$(field mod_index <<<"$said")")
    echo "$number" >"$WORK/count"
  done
}
COUNTING=
stop_counting() {
  touch "$WORK/counted"
  [[ -z $COUNTING ]] || wait "$COUNTING" || true
  COUNTING=
}

cleanup() {
  stop_posting
  stop_counting
  cluster "$BIN" wipe >/dev/null 2>&1 || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

url() { printf 'http://127.0.0.1:%d%s' "$((PORT + $1))" "${2:-}"; }
QUORATE_ENDPOINTS="$(url 1),$(url 2),$(url 3)"
export QUORATE_ENDPOINTS

# run_node NODE BINARY: restarts a node with that binary. cluster.sh waits until the node is ready.
run_node() {
  cluster "$2" restart "$1" >/dev/null
  go_on
}

say "upgrade: three nodes of the older version"
cluster "$OLD" up 3 >/dev/null
"$OLD" ledger create usd --asset USD >/dev/null
"$OLD" account create bank --ledger usd >/dev/null
"$OLD" account create sink --ledger usd >/dev/null
TAG=$("$OLD" kv put kept old --output json | field mod_index)
count &
COUNTING=$!
start_posting "$OLD" "$BIN"
go_on
"$OLD" backup save "$WORK/old.backup" >/dev/null
for node in 1 2 3; do
  say "upgrade: node $node"
  run_node "$node" "$BIN"
  if ((node == 1)); then
    say "upgrade: node $node returns to the older version, and is upgraded again"
    run_node "$node" "$OLD"
    run_node "$node" "$BIN"
  fi
done
stop_posting

RESTORED=0
! "$BIN" backup verify "$WORK/old.backup" >"$WORK/restored" 2>&1 || RESTORED=1
printf '\n'
check_books 1 2 3
check_row "the new version accepts the backup of the old one" "$RESTORED" "$RESTORED == 1"

say "upgrade: the upgrade ends, and the journal is closed"
# closed NODE: the number of transfers in the period files of a node.
closed() { curl --silent "$(url "$1" /v1/periods)" | { grep --only-matching '"transfers":"[0-9]*' || true; } | awk -F '"' '{ sum += $4 } END { print sum + 0 }'; }
is_closed() { (($(closed 1) == POSTED && $(closed 2) == POSTED && $(closed 3) == POSTED)); }
for node in 1 2 3; do QUORATE_FLAGS="--cut-every 1s" cluster "$BIN" restart "$node" >/dev/null; done
"$BIN" upgrade finish >/dev/null
POSTED=$(($(all_done) * BATCH))
"$BIN" history set --age 1s >/dev/null
wait_until "$PATIENCE" is_closed || true
check_row "transfers in the period files of each node" "$(closed 1)" "$(closed 1) == $POSTED && $(closed 2) == $POSTED && $(closed 3) == $POSTED"
stop_counting
# of_key NODE KEY FIELD: a field of the record of a key, as that node has it.
of_key() { curl --silent --header 'accept: application/json' "$(url "$1" "/v1/kv/$2?consistency=follower")" | field "$3" || say none; }
check_books 1 2 3
check_row "conditional writes of a key, each exactly once" "$(of_key 1 counter version)" "$(of_key 1 counter version) == $(cat "$WORK/count")"
check_row "  revision of the last one" "$(of_key 1 counter mod_revision)" "$(of_key 1 counter mod_revision) > 1"
for node in 1 2 3; do
  kept=$(of_key "$node" kept mod_index)
  check_row "tag of an old key on node $node, unchanged" "$kept" "\"$kept\" == \"$TAG\""
done
cluster "$BIN" down >/dev/null
REFUSED=0
timeout "$PATIENCE" "$OLD" serve --node-id 1 --data-dir "$WORK/cluster/node1" --listen "127.0.0.1:$((PORT + 1))" \
  --peer-listen "127.0.0.1:$((PORT + 101))" >"$WORK/refused" 2>&1 || REFUSED=$(grep --count 'format 5' "$WORK/refused" || true)
check_row "the old version refuses the data and names its format" "$REFUSED" "$REFUSED > 0"
for node in 1 2 3; do
  WHOLE=0
  ! "$BIN" verify "$WORK/cluster/node$node" >"$WORK/verified" 2>&1 || WHOLE=1
  check_row "files of node $node are intact" "$WHOLE" "$WHOLE == 1"
done
all_hold
