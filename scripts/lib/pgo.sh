#!/usr/bin/env bash
# Builds the program with profile-guided optimization (PGO), as target/pgo/quorate. It builds a program that counts its branches, runs
# the workloads of scripts/bench.sh on it, and builds again with these counts. Does nothing if the source has not changed.
#
#   scripts/lib/pgo.sh build
#   scripts/lib/pgo.sh tool    prints the path of llvm-profdata, which it installs if it can; fails if there is none
#
#   QUORATE_PGO_PORT  as QUORATE_PORT in cluster.sh (default 18500)
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$ROOT"

FOLDER=$(realpath --canonicalize-missing "${CARGO_TARGET_DIR:-target}/pgo")
WORK=$FOLDER/work
HOST=$(rustc --print host-tuple)
PORT=${QUORATE_PGO_PORT:-18500}
BUILT=$WORK/$HOST/dist/quorate

# find_tool: the format of the counts changes with LLVM, so the tool must have the compiler's version of it.
find_tool() {
  local version
  version=$(rustc --verbose --version | sed --quiet 's/^LLVM version: \([0-9]*\).*/\1/p')
  command -v "$(rustc --print sysroot)/lib/rustlib/$HOST/bin/llvm-profdata" && return
  has "llvm-profdata-$version" || install_packages "llvm-$version" &>/dev/null || true
  command -v "llvm-profdata-$version"
}

# compile NAME FLAG [LAST_FLAG...]: FLAG is for all crates, and the others are for the last step. With --target, build scripts and macros
# do not get FLAG, and are compiled only once.
compile() {
  local flags
  read -r -a flags <<<"${RUSTFLAGS:-}"
  flags+=("$2")
  # Unlike RUSTFLAGS, this variable permits spaces in a path.
  CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f' && say "${flags[*]}") CARGO_INCREMENTAL=0 cargo_step "$1" 600 \
    rustc --locked --package quorate --bin quorate --profile dist --target "$HOST" --target-dir "$WORK" -- "${@:3}"
}

cluster() {
  QUORATE_BIN=$BUILT QUORATE_DIR=$WORK/cluster QUORATE_PORT=$PORT QUORATE_ETCD_PORT=$((PORT + 10)) QUORATE_FLAGS='--cut-every 1s' \
    "$ROOT/scripts/cluster.sh" "$@" >/dev/null
}

# ask ARGUMENT...: runs a command against the cluster, whatever cluster or token the user's environment names.
ask() {
  env --ignore-environment LLVM_PROFILE_FILE=/dev/null \
    QUORATE_ENDPOINTS="http://127.0.0.1:$((PORT + 1)),http://127.0.0.1:$((PORT + 2)),http://127.0.0.1:$((PORT + 3))" "$BUILT" "$@"
}
load() { ask bench --force "$@" >/dev/null; }
load_grpc() { "$PEERS" send --side "quorate;etcd;;0;127.0.0.1:$((PORT + 11)),127.0.0.1:$((PORT + 12))" "$@"; }
has_period() { compgen -G "$WORK/cluster/node1/periods/*/*" >/dev/null; }

# train: the compiler favours the code with the highest counts, so the batches must not outnumber the single requests.
train() {
  local level
  cluster up
  load kv-put --leader-only --ops 80000
  load kv-put --leader-only --ops 10000 --clients 1
  load kv-put --ops 10000
  for level in leader lease follower; do load kv-get --leader-only --ops 40000 --consistency "$level"; done
  load_grpc put --requests 20000
  load_grpc get-leader --requests 40000
  load transfer --leader-only --ops 60000
  load transfer-batch --leader-only --clients 2 --ops 10
  load transfer-batch --leader-only --clients 2 --ops 2 --metadata
  load transfer-batch --leader-only --clients 2 --ops 3 --capture
  load transfer-batch --leader-only --clients 2 --ops 2 --capture --scattered --random-ids
  load payment --leader-only --ops 20000 --random-ids
  load payment-batch --leader-only --clients 2 --ops 2
  ask history set --age 1s >/dev/null
  wait_until 60 has_period || die "the nodes archive nothing"
  # A node writes its counts when it stops cleanly.
  cluster down
}

build() {
  local sum tool
  tool=$(find_tool) || die "llvm-profdata is missing: rustup component add llvm-tools"
  sum=$("$ROOT/scripts/lib/cache.sh" sum && sha256sum <"$ROOT/scripts/lib/pgo.sh")
  [[ ! -x $FOLDER/quorate || $(cat "$FOLDER/sum" 2>/dev/null) != "$sum" ]] || return 0
  build_peers
  trap 'cluster wipe' EXIT
  trap 'exit 130' INT TERM
  # An interrupted build continues with its compiled crates, but not with its data.
  cluster wipe
  rm --recursive --force "$WORK/counts" "$FOLDER/sum"
  # The counters are placed before the link-time optimization, so its effort does not change them. With counters, the linker would
  # keep unused functions, which call the parts of RocksDB that rocksdb.sh leaves out.
  compile "building Quorate with counters" "-Cprofile-generate=$WORK/counts" -Copt-level=1 -Clink-arg=-Wl,--gc-sections
  progress "running the workloads" 80 train
  # Without --sparse, functions that did not run would count as unimportant, and become slower.
  "$tool" merge --sparse --output "$WORK/counts.profdata" "$WORK/counts"
  compile "building Quorate with the counts" "-Cprofile-use=$WORK/counts.profdata"
  mv "$BUILT" "$FOLDER/quorate"
  say "$sum" >"$FOLDER/sum"
  trap - EXIT
  rm --recursive --force "$WORK"
}

case ${1:-} in
  build) build ;;
  tool) find_tool ;;
  help | --help | -h) usage ;;
  *) die "a command is missing; see --help" ;;
esac
