#!/usr/bin/env bash
# Shares build results between the checkouts of one user. A second checkout of the same source compiles nothing, and a checkout of
# different source compiles only Quorate.
#
#   scripts/lib/cache.sh crates [OTHER]  before the first build of a checkout: copies the compiled dependencies into it, or else those of its
#                                        folder OTHER. Cargo decides which of them it can use: it compares versions, features and flags
#   scripts/lib/cache.sh keep-crates     after a build: keeps the dependencies
#   scripts/lib/cache.sh binary          copies the binary of the same source to its place; fails if there is none
#   scripts/lib/cache.sh keep SUM        after a build: keeps the binary and the dependencies. SUM is the output of `sum` before the build
#   scripts/lib/cache.sh sum             prints a checksum of everything that the binary depends on
#
#   PROFILE  the folder of the build below target/, such as release (default), debug or lints/debug
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$ROOT"

PROFILE=${PROFILE:-release}
BUILT=$BUILD_DIR/$PROFILE
# Binaries of this many sources are kept.
BINARIES_MAX=5

# manifests: prints the lock file and the manifests, which select the dependencies and their features.
manifests() {
  find Cargo.toml src tests -name Cargo.toml -print0 | sort --zero-terminated | xargs --null cat Cargo.lock
}

# sum: prints a checksum of the compiler version, of all settings that cargo reads from the environment and from files, and of the
# source.
sum() {
  {
    rustc --verbose --version
    env | grep --extended-regexp '^(CARGO_(BUILD|PROFILE|TARGET_[A-Z0-9_]*_)|RUSTFLAGS|ROCKSDB_)' | sort || true
    cat "${CARGO_HOME:-$HOME/.cargo}"/config.toml .cargo/config.toml 2>/dev/null || true
    manifests
    # The binary contains its commit (src/build/main.rs).
    say "${QUORATE_COMMIT:-$(git --git-dir=.git rev-parse --verify --quiet HEAD 2>/dev/null)}"
    # The clients in other languages are not part of the binary.
    find src '(' -path src/client/python -o -path src/client/typescript ')' -prune -o -type f -print0 |
      sort --zero-terminated | xargs --null sha256sum
  } | sha256sum | cut --delimiter=' ' --fields=1
}

# copy_file FROM TO: copies a file completely or not at all. It replaces the file at TO instead of overwriting it, because cargo
# may have linked that file to another place.
copy_file() {
  mkdir --parents "$(dirname "$2")"
  cp "$1" "$2.$$"
  mv --force "$2.$$" "$2"
}

keep() {
  # A different checksum after the build means that the source changed during the build.
  [[ $(sum) == "$1" ]] || return 0
  copy_file "$BUILT/quorate" "$CACHE/$PROFILE/binaries/$1"
  find "$CACHE/$PROFILE/binaries" -type f -printf '%T@ %p\n' | sort --numeric-sort --reverse | tail --lines "+$((BINARIES_MAX + 1))" |
    cut --delimiter=' ' --fields=2- | xargs --no-run-if-empty --delimiter='\n' rm --force
  keep_crates
}

short_sum() { sha256sum | cut --characters=1-12; }

# crates_prefix: how the paths of dependencies in the cache begin. Those of another compiler are useless.
crates_prefix() { printf '%s' "$CACHE/$PROFILE/crates/$(rustc --verbose --version | short_sum)"; }

# The copies hold a lock, because a newer copy deletes the older one.
lock_crates() {
  mkdir --parents "$CACHE/$PROFILE"
  exec {lock}>"$CACHE/$PROFILE/crates.lock"
  flock "$lock"
}

# keep_crates: a later build in the same folder can add dependencies, so the name of the copy has a checksum of their list.
keep_crates() {
  local crates
  lock_crates
  crates=$(crates_prefix)-$(cd "$BUILT/.fingerprint" && find . -type f -not -path '*quorate*' | sort | short_sum)
  [[ ! -d $crates ]] || return 0
  rm --recursive --force "$CACHE/$PROFILE/crates"
  copy_crates "$BUILT" "$crates"
}

restore_crates() {
  local crates
  [[ ! -d $BUILT/deps ]] || return 0
  lock_crates
  for crates in "$(crates_prefix)"-???????????? ${1:+"$BUILD_DIR/$1"}; do
    [[ -d $BUILT/deps || ! -d $crates/deps ]] || copy_crates "$crates" "$BUILT"
  done
}

case ${1:-} in
  sum) sum ;;
  keep) keep "$2" ;;
  keep-crates) keep_crates ;;
  crates) restore_crates "${2:-}" ;;
  binary)
    kept=$CACHE/$PROFILE/binaries/$(sum)
    [[ -f $kept ]] || exit 1
    cmp --silent "$kept" "$BUILT/quorate" || copy_file "$kept" "$BUILT/quorate"
    ;;
  help | --help | -h) usage ;;
  *) die "a command is missing; see --help" ;;
esac
