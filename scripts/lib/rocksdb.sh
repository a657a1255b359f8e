#!/usr/bin/env bash
# Compiles RocksDB once per machine and makes every cargo call in this checkout link the result. Does nothing if that is done.
#
#   scripts/lib/rocksdb.sh [COMMAND...]
#
# COMMAND runs during the compilation, and not at all if the library is there. It can compile the Rust code that calls RocksDB, but not
# link it: processors that wait for the last parts of RocksDB thus have work.
#
# The sources are those of the crate `librocksdb-sys`, in cargo's registry folder. Compiled as a few large files they take a
# quarter of the time that the crate's own build takes, because each RocksDB header is parsed a few times, not 340 times.
#
# The library is kept in the user's cache directory, in a folder named after the crate's version and a hash of compiler and flags.
# The checkout holds a hard link to it and a generated .cargo/config.toml that names it, so emptying the cache directory breaks no
# build. Delete both .cargo and target to go back to cargo's own build of RocksDB.
#
#   CXX  the compiler (default: clang++)
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
[[ ${1:-} != @(help|--help|-h) ]] || help_if_asked "$@"
BESIDE=("$@")
cd "$ROOT"

CXX=${CXX:-clang++}
# Each part costs about 15 s for the headers that all sources share, so there are no more than the processors need.
PARTS=$(($(nproc) > 4 ? $(nproc) : 4))
# Processor time that the compilation takes.
CPU_SECONDS=600

# A library chosen by the user stays in force.
[[ -z ${ROCKSDB_LIB_DIR:-} ]] || exit 0

# The crate's folder, which cargo downloads if it is missing.
metadata() { cargo metadata --locked --format-version 1 >"$1"; }
found=$(mktemp)
trap 'rm --force "$found"' EXIT
progress "downloading crates" 20 metadata "$found"
crate=$(grep --only-matching '"manifest_path":"[^"]*/librocksdb-sys-[^"]*/Cargo.toml"' "$found" | cut --delimiter='"' --fields=4)
crate=${crate%/Cargo.toml}
[[ -f $crate/rocksdb_lib_sources.txt ]] || die "cargo has no sources of librocksdb-sys"
version=${crate##*/librocksdb-sys-}

# Features such as compression change how RocksDB is compiled, and this script compiles it without any.
features=$(cargo tree --locked --package librocksdb-sys --depth 0 --edges normal --format '{f}')
[[ $features == bindgen-runtime,static ]] ||
  die "librocksdb-sys has the features $features: add what they need to the flags in scripts/lib/rocksdb.sh"

# The crate's own flags, with the instructions for checksums that every server since 2009 (x86) or 2016 (ARM) has. On ARM, RocksDB
# asks the processor before it uses them.
case $(uname -m) in
  x86_64) cpu=(-msse4.2 -mpopcnt) ;;
  aarch64 | arm64) cpu=(-march=armv8-a+crc+crypto) ;;
  *) cpu=() ;;
esac
flags=(-std=c++20 -O2 "${cpu[@]}" -fPIC -ffunction-sections -fdata-sections -w -include cstdint -DNDEBUG=1 -DHAVE_ALIGNED_NEW
  -DHAVE_UINT128_EXTENSION -DOS_LINUX -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX -DROCKSDB_SCHED_GETCPU_PRESENT
  -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT)
# Sources that Quorate does not use: a twelfth of the text. The linker drops the functions of the C interface that call them. If a later
# version needs one of these files, the linker names the missing function.
unused='utilities/(transactions/(lock|optimistic|pessimistic|transaction|write)|blob_db|backup|persistent_cache|simulator_cache'
unused+='|secondary_index|sorted_run_builder|option_change_migration)'
compiler=$("$CXX" --version) || die "no C++ compiler: $CXX"
key=$(printf '%s\n' "$version" "$compiler" "${flags[@]}" "$unused" | sha256sum)
name=$version-${key:0:12}
kept=$CACHE/rocksdb/$name
linked=.cargo/rocksdb/$name

# write_parts FOLDER: PARTS files that include all sources, neighbours together and each with about as much text as the others.
write_parts() {
  local file
  tr --delete '\r' <"$crate/rocksdb_lib_sources.txt" | grep --extended-regexp --invert-match "^(util/build_version.cc|$unused.*)?\$" | sort |
    while read -r file; do printf '%s %s\n' "$(stat --format %s "$crate/rocksdb/$file")" "$file"; done |
    awk -v parts="$PARTS" -v folder="$1" '
      { size[NR] = $1; file[NR] = $2; total += $1 }
      END { for (i = 1; i <= NR; i++) { print "#include \"" file[i] "\"" > (folder "/part" int(sum * parts / total) ".cc"); sum += size[i] } }'
  # The crate comes with a generated version of this file.
  printf '#include "%s"\n' "$crate/build_version.cc" >"$1/version.cc"
}

# compile_part FILE: the object file appears only when it is complete, so an interrupted compilation continues where it was.
compile_part() {
  local object=${1%.cc}.o
  [[ ! -f $object ]] || return 0
  "$CXX" "${flags[@]}" -I"$crate/rocksdb" -I"$crate/rocksdb/include" -I"$crate" -c "$1" -o "$object.$BASHPID" &&
    mv "$object.$BASHPID" "$object"
}

# compile FOLDER: all files there, as many at a time as there are processors, and the command beside them.
compile() {
  local beside=''
  # Only the script holds the lock: a compiler that outlives it must not make the next build wait.
  exec {lock}>&-
  if ((${#BESIDE[@]} > 0)); then
    "${BESIDE[@]}" &
    beside=$!
  fi
  if ! (compile_parts "$1"); then
    [[ -z $beside ]] || kill "$beside" 2>/dev/null || true
    return 1
  fi
  # The build that needs its results runs the command again and reports its errors.
  [[ -z $beside ]] || wait "$beside" || true
}

compile_parts() {
  local file started=0 finished=0 processors
  local files=("$1"/*.cc)
  processors=$(nproc)
  for file in "${files[@]}"; do
    ((started - finished < processors)) || finish_part
    compile_part "$file" &
    started=$((started + 1))
  done
  while ((finished < started)); do finish_part; done
}
finish_part() {
  wait -n || exit 1
  finished=$((finished + 1))
  say "part $finished of ${#files[@]}"
}

# name_library: makes cargo look for the library in this checkout. Without ROCKSDB_STATIC, cargo needs the file only to link programs.
# The linker takes it, because the folder has no shared library.
name_library() {
  local config
  # The scripts of every commit recognize their file by its first line, so that line never changes.
  config="# Written by scripts/rocksdb.sh: cargo links the RocksDB that it compiled.
[env]
ROCKSDB_LIB_DIR = { value = \"$linked\", relative = true }"
  if [[ ! -f .cargo/config.toml || $(<.cargo/config.toml) != "$config" ]]; then
    [[ ! -f .cargo/config.toml ]] || head -1 .cargo/config.toml | grep --quiet 'Written by scripts/rocksdb.sh' ||
      die ".cargo/config.toml is not from this script: add these lines to it"$'\n'"$config"
    mkdir --parents .cargo
    printf '%s\n' "$config" >".cargo/config.toml.$$"
    mv ".cargo/config.toml.$$" .cargo/config.toml
  fi
}

if [[ ! -f $kept/librocksdb.a ]]; then
  mkdir --parents "$kept"
  # Builds of other checkouts wait here for the first one and then find its library.
  exec {lock}>"$kept/lock"
  flock --nonblock "$lock" || progress "waiting for another build of RocksDB" $((CPU_SECONDS / 2)) flock "$lock"
  if [[ ! -f $kept/librocksdb.a ]]; then
    work=$kept/work
    mkdir --parents "$work"
    write_parts "$work"
    if ((${#BESIDE[@]} > 0)); then
      name_library
      # Without the library, cargo would fail to link.
      trap 'rm --force "$found"; [[ -f $linked/librocksdb.a ]] || rm --force .cargo/config.toml' EXIT
    fi
    progress "compiling RocksDB, once on this machine" $((CPU_SECONDS / $(nproc))) compile "$work"
    rm --force "$work/librocksdb.a"
    ar crs "$work/librocksdb.a" "$work"/*.o
    mv "$work/librocksdb.a" "$kept/librocksdb.a"
    rm --recursive --force "$work"
  fi
  exec {lock}>&-
fi

# Cargo links a file of this checkout, so an emptied cache directory breaks no build.
if [[ ! -f $linked/librocksdb.a ]]; then
  rm --recursive --force .cargo/rocksdb
  mkdir --parents "$linked"
  printf '%s\n' "$version" >"$linked/version"
  ln --force "$kept/librocksdb.a" "$linked/librocksdb.a" 2>/dev/null || cp "$kept/librocksdb.a" "$linked/librocksdb.a.$$"
  [[ ! -f $linked/librocksdb.a.$$ ]] || mv "$linked/librocksdb.a.$$" "$linked/librocksdb.a"
fi
name_library
