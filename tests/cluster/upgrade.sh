#!/usr/bin/env bash
# Upgrades a cluster from the previous release, node by node, while clients of both versions post transfers and count in a key. Prints a
# table and ends with 0 only if no request failed, every transfer is there exactly once on each node, keys keep their tags, and the new
# version accepts a backup that the old one made. One node also returns to the old version in between. After the upgrade, the transfers must
# move to period files. The old version must then refuse the data if the cluster version has risen, and serve it otherwise.
# tests/cluster/upgrade-ids.sh follows, and tests/cluster/upgrade-stopped.sh with the release before the previous one.
#
#   tests/cluster/upgrade.sh        runs all of this
#   tests/cluster/upgrade.sh build  only builds the two releases
#
# The binary of a release is built once per machine, and kept in the user's cache directory.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
# shellcheck source=tests/cluster/posting.sh
source "$ROOT/tests/cluster/posting.sh"
[[ ${1:-} == build ]] || help_if_asked "$@"
watch_itself 400 "$@"

# Releases 0.1.7 and 0.1.6.
PREVIOUS=fcb12168
OLDER=fd962f7
CLIENTS=2
BATCH=50
# Only a hang reaches this limit: each wait ends with its condition.
PATIENCE=600

commit_of() { git -C "$ROOT" rev-parse --verify --quiet "$1^{commit}" 2>/dev/null; }
old_binary() { printf '%s' "$CACHE/releases/$(commit_of "$1")/quorate"; }

# compile COMMIT FOLDER: builds that version in FOLDER/target. The check needs no fast binary, so
# it gets the profile `dev` of this checkout. The library of RocksDB is shared if both versions need the same one.
compile() (
  mkdir "$2/source"
  # With the times of the commit, cargo would take the build of the previous commit as up to date.
  git -C "$ROOT" archive "$1" | tar --extract --touch --directory "$2/source"
  cd "$2/source"
  version=$(grep --after-context=1 '^name = "librocksdb-sys"$' Cargo.lock | tail --lines 1 | cut --delimiter='"' --fields=2)
  for library in "$ROOT/.cargo/rocksdb/$version"-*; do
    [[ ! -d $library ]] || export ROCKSDB_LIB_DIR=$library
  done
  # Cargo reuses a dependency of this checkout only if it has the same profile and the same features.
  sed --quiet '/^\[profile\.dev[].]/,/^$/p' "$ROOT/Cargo.toml" >profile.toml
  # With any example, cargo unites the features of the workspace as it does for `cargo test`. This one costs nothing.
  mkdir --parents src/net/examples
  printf '%s\n' '//! Empty.' 'fn main() {}' >src/net/examples/empty.rs
  CARGO_INCREMENTAL=0 cargo build --locked --bin quorate --workspace --example empty --target-dir "$2/target" --config profile.toml
  rm --recursive --force "$2/source"
)

# build_old COMMIT...: builds the binaries that the cache lacks. They share their dependencies.
build_old() (
  folder=
  trap '[[ -z $folder ]] || rm --recursive --force "$folder"' EXIT
  mkdir --parents "$CACHE/releases"
  # A second run waits here and then finds the binaries.
  exec {lock}>"$CACHE/releases/lock"
  flock "$lock"
  for commit in "$@"; do
    kept=$(old_binary "$commit")
    [[ ! -x $kept ]] || continue
    if [[ -z $folder ]]; then
      "$ROOT/scripts/setup.sh"
      # Inside the checkout, cargo would take the old package for a member of the workspace.
      folder=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-releases.XXXXXX")
      copy_debug_crates "$folder/target"
    fi
    say "upgrade: building $commit"
    compile "$commit" "$folder"
    install -D "$folder/target/debug/quorate" "$kept.new"
    mv "$kept.new" "$kept"
  done
)

for release in "$PREVIOUS" "$OLDER"; do
  commit_of "$release" >/dev/null || skip "this clone lacks the commit of the release $release"
done
build_old "$PREVIOUS" "$OLDER"
[[ ${1:-} != build ]] || exit 0
OLD=$(old_binary "$PREVIOUS")
build_binary
BIN=$(realpath "$(binary)")

reserve_ports 200
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-upgrade.XXXXXX")

# cluster BINARY COMMAND...: scripts/cluster.sh with nodes of that binary.
cluster() { QUORATE_DIR="$WORK/cluster" QUORATE_PORT=$PORT QUORATE_PATIENCE=$PATIENCE QUORATE_BIN=$1 "$ROOT/scripts/cluster.sh" "${@:2}"; }

# count: writes the next number to a key until the file `counted` appears. Each write requires the tag of the previous one.
count() {
  local number=0 said condition=(--if-none-match '*') binaries=("$OLD" "$BIN")
  while [[ ! -f $WORK/counted ]]; do
    number=$((number + 1))
    if ! said=$("${binaries[number % 2]}" kv put counter "$number" "${condition[@]}" "${PATIENT[@]}" --output json 2>&1); then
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

# finish_upgrade BINARY: ends an upgrade if there is one, and prints the cluster version.
finish_upgrade() { "$1" upgrade finish "${PATIENT[@]}" --output json | field level; }

# shows_versions VERSION...: whether `quorate status` shows these versions for the three nodes.
shows_versions() {
  [[ $("$BIN" status 2>/dev/null | awk '/^n[123] / { printf "%s ", $(NF - 1) }') == "$* " ]]
}
version_of() { "$1" --version | cut --delimiter=' ' --fields=2; }

say "upgrade: three nodes of the older version"
cluster "$OLD" up 3 >/dev/null
"$OLD" ledger create usd --asset USD --scale 2 "${PATIENT[@]}" >/dev/null
"$OLD" account create bank --ledger usd "${PATIENT[@]}" >/dev/null
"$OLD" account create sink --ledger usd "${PATIENT[@]}" >/dev/null
TAG=$("$OLD" kv put kept old "${PATIENT[@]}" --output json | field mod_index)
OLD_CLUSTER_VERSION=$(finish_upgrade "$OLD")
count &
COUNTING=$!
# The command line is upgraded first, because a new node refuses the bare digits of the old one.
start_posting "$BIN" "$BIN"
go_on
"$OLD" backup save "$WORK/old.backup" >/dev/null
for node in 1 2 3; do
  say "upgrade: node $node"
  run_node "$node" "$BIN"
  if ((node == 1)); then
    MIXED=0
    ! wait_until "$PATIENCE" shows_versions "$(version_of "$BIN")" "$(version_of "$OLD")" "$(version_of "$OLD")" || MIXED=1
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
check_row "status shows the versions of new and old nodes" "$MIXED" "$MIXED == 1"
check_row "the new version accepts the backup of the old one" "$RESTORED" "$RESTORED == 1"

say "upgrade: the upgrade ends, and the journal is archived"
# archived NODE: the number of transfers in the period files of a node.
archived() { curl --silent "$(url "$1" /v1/periods)" | { grep --only-matching '"transfers":"[0-9]*' || true; } | awk -F '"' '{ sum += $4 } END { print sum + 0 }'; }
is_archived() { (($(archived 1) == POSTED && $(archived 2) == POSTED && $(archived 3) == POSTED)); }
for node in 1 2 3; do QUORATE_FLAGS="--cut-every 1s" cluster "$BIN" restart "$node" >/dev/null; done
CLUSTER_VERSION=$(finish_upgrade "$BIN")
POSTED=$(($(all_done) * BATCH))
"$BIN" history set --age 1s "${PATIENT[@]}" >/dev/null
wait_until "$PATIENCE" is_archived || true
check_row "transfers in the period files of each node" "$(archived 1)" "$(archived 1) == $POSTED && $(archived 2) == $POSTED && $(archived 3) == $POSTED"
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
if ((CLUSTER_VERSION > OLD_CLUSTER_VERSION)); then
  REFUSED=0
  timeout "$PATIENCE" "$OLD" serve --node-id 1 --data-dir "$WORK/cluster/node1" --listen "127.0.0.1:$((PORT + 1))" \
    --peer-listen "127.0.0.1:$((PORT + 101))" >"$WORK/refused" 2>&1 ||
    REFUSED=$(grep --count "format $((CLUSTER_VERSION + 1))" "$WORK/refused" || true)
  check_row "the old version refuses the data and names its format" "$REFUSED" "$REFUSED > 0"
else
  say "upgrade: the cluster version is the same, so all nodes return to the older version"
  cluster "$OLD" up >/dev/null
  check_books 1 2 3
  cluster "$OLD" down >/dev/null
fi
for node in 1 2 3; do
  WHOLE=0
  ! "$BIN" verify "$WORK/cluster/node$node" >"$WORK/verified" 2>&1 || WHOLE=1
  check_row "files of node $node are intact" "$WHOLE" "$WHOLE == 1"
done
say "upgrade: a node that goes back after an index flush"
QUORATE_BIN=$BIN "$ROOT/tests/cluster/upgrade-ids.sh" "$OLD"
say "upgrade: a release that is too old for a rolling upgrade"
QUORATE_BIN=$BIN "$ROOT/tests/cluster/upgrade-stopped.sh" "$(old_binary "$OLDER")"
all_hold
