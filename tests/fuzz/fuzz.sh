#!/usr/bin/env bash
# Tests the functions that read untrusted bytes (src/fuzzing.rs) with inputs that libFuzzer generates. An input is kept if it reaches
# new code. A reader fails in these cases:
#
# - It panics, or needs more than ten seconds.
# - It allocates more than 16 MiB and 256 bytes for each byte of the input, or needs more than 1 MiB of stack.
# - A decoded value is encoded again, and the result is another value.
# - The next layer cannot process an accepted input. For example, an accepted transfer must fit into a log entry.
#
#   tests/fuzz/fuzz.sh examples                             each reader with its example inputs, in an unoptimized build
#   tests/fuzz/fuzz.sh ci                                   each reader with 5,000 inputs from a fixed seed. QUORATE_SEED selects another
#                                                           seed (default: 1)
#   tests/fuzz/fuzz.sh [READER...] [--quiet-for DURATION]   the given readers, or all of them. Each reader runs until it has found no new
#                                                           code for this time (default: 1h)
#   tests/fuzz/fuzz.sh keep [READER...]                     adds the inputs that reach more code to the example inputs in the repository
#   tests/fuzz/fuzz.sh repeat READER FILE                   reads one input again, for example one that has failed
#   tests/fuzz/fuzz.sh list                                 lists the readers
#
# Found inputs are stored in target/fuzz/inputs, and the next run begins with them. An input that fails is stored in
# target/fuzz/failed, and its path is printed.
#
# The example inputs of a reader are in tests/fuzz/corpus. Each line is one input, in hexadecimal digits.
# `examples` and `ci` fail if a reader has none.
set -euo pipefail

# Cargo runs this script instead of the compiler for the crates of this project. Only their code is observed by the fuzzer, so the
# compiled dependencies of other builds can be used.
if [[ ${1:-} == *rustc ]]; then
  flags=()
  case " $* " in
    *' --crate-name build_script_'*) ;;
    *' --crate-name '*)
      flags=(-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4
        -Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table
        -Cllvm-args=-sanitizer-coverage-trace-compares -Cllvm-args=-simplifycfg-branch-fold-threshold=0)
      ;;
  esac
  exec "$@" "${flags[@]}"
fi

# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"

FUZZER=$BUILD_DIR/release/examples/fuzzer
WORK=$BUILD_DIR/fuzz
CORPUS=$ROOT/tests/fuzz/corpus
# Example inputs of one reader may have this many bytes in total.
EXAMPLES_BYTES_MAX=6000
# Number of inputs for each reader in `ci`, and the seed from which they are generated.
CI_INPUTS=5000
SEED=${QUORATE_SEED:-1}
FAILED=0

# build LEVEL: builds the fuzzer. With a higher optimization level, the fuzzer is faster, but the build takes longer.
build() {
  local crate levels=("${UNOPTIMIZED[@]/%=0/=$1}")
  # Cargo builds the crates of the tests for every example, although the fuzzer calls none of them.
  for crate in quorate-{checkers,fault-harness,test-support}; do levels+=(--config "profile.release.package.$crate.opt-level=0"); done
  "$ROOT/scripts/setup.sh"
  RUSTC_WORKSPACE_WRAPPER=$ROOT/tests/fuzz/fuzz.sh cargo_step "building the fuzzer" 120 build --release --locked \
    --package quorate --features fuzzing --example fuzzer "${levels[@]}"
}

readers() { "$FUZZER" 2>/dev/null; }

# fuzz READER ARGUMENT...: runs libFuzzer with these arguments. A stack of 1 MiB reveals recursion without a limit.
fuzz() {
  local reader=$1 log=$WORK/logs/$1
  shift
  mkdir --parents "$WORK/logs" "$WORK/failed/$reader"
  if ! (ulimit -s 1024 && QUORATE_READER=$reader "$FUZZER" -timeout=10 -rss_limit_mb=2048 \
    -print_final_stats=1 "-artifact_prefix=$WORK/failed/$reader/" "$@") >"$log" 2>&1; then
    say "$reader failed:"
    grep --after-context=2 --max-count=1 --extended-regexp 'panicked at|memory allocation|ERROR: libFuzzer' "$log" || tail -3 "$log"
    say "input: $(sed --quiet 's/.*Test unit written to //p' "$log")"
    return 1
  fi
}

# last_number TEXT READER: prints the last number that follows the text in the log of the reader.
last_number() { grep --only-matching "$1 *[0-9]*" "$WORK/logs/$2" | tail -1 | grep --only-matching '[0-9]*$'; }

# unpack READER FOLDER: writes each example input to a file of its own.
unpack() {
  local input number=0
  mkdir --parents "$2"
  while read -r input; do
    number=$((number + 1))
    # shellcheck disable=SC2059
    printf "$input" >"$2/example-$number"
  done < <(sed 's/../\\x&/g' "$CORPUS/$1" 2>/dev/null)
}

# pack FOLDER: prints the shortest inputs in a folder, one per line.
pack() {
  local input bytes=0
  while read -r input; do
    bytes=$((bytes + $(stat --format %s "$input")))
    ((bytes <= EXAMPLES_BYTES_MAX)) || break
    od --address-radix=n --format=x1 --output-duplicates "$input" | tr --delete ' \n'
    say
  done < <(find "$1" -type f -size +0 -printf '%s %p\n' | sort --numeric-sort | cut --delimiter=' ' --fields=2-) | sort --unique
}

# briefly READER: runs a reader with its example inputs and with inputs from the seed, and forgets the new ones. Nothing else may
# influence the inputs: neither the time, nor the order of the files in a folder, nor the operands of comparisons, which include
# addresses, nor the random keys of hash tables.
briefly() {
  local folder examples status=0
  folder=$(mktemp --directory)
  unpack "$1" "$folder"
  examples=$(find "$folder" -type f | sort --version-sort | paste --serial --delimiters=,)
  LD_PRELOAD=$WORK/random.so fuzz "$1" "-seed=$SEED" "-runs=$CI_INPUTS" "-seed_inputs=$examples" -reload=0 -use_cmp=0 || status=1
  rm --recursive --force "$folder"
  return "$status"
}

require_examples() {
  local reader
  [[ -n $(readers) ]] || die "the fuzzer lists no readers"
  while read -r reader; do
    grep --quiet --no-messages . "$CORPUS/$reader" || die "$reader has no example inputs in tests/fuzz/corpus"
  done < <(readers)
}

# examples: reading given inputs needs no observed code, so the dependencies of the other tests serve.
examples() {
  local reader inputs=0
  "$ROOT/scripts/setup.sh"
  cargo_step "building the readers" 200 build --locked --quiet --features fuzzing --example fuzzer
  FUZZER=$BUILD_DIR/debug/examples/fuzzer
  require_examples
  rm --recursive --force "$WORK/examples"
  while read -r reader; do
    unpack "$reader" "$WORK/examples/$reader"
    fuzz "$reader" "$WORK/examples/$reader"/* || FAILED=1
    inputs=$((inputs + $(grep --count '^Executed ' "$WORK/logs/$reader" || true)))
  done < <(readers)
  ((FAILED == 0)) || die "a reader has failed"
  say "fuzz: $(readers | wc --lines) readers accepted their $inputs example inputs"
}

ci() {
  local reader running=0 features=0
  # With 0, libFuzzer would choose a seed itself.
  [[ $SEED =~ ^[1-9][0-9]{0,8}$ ]] || die "QUORATE_SEED must be a number from 1 to 999999999"
  require_examples
  mkdir --parents "$WORK"
  cc -shared -fPIC -o "$WORK/random.so" "$ROOT/tests/fuzz/random.c"
  while read -r reader; do
    ((running < $(nproc))) || { wait -n || FAILED=1; running=$((running - 1)); }
    briefly "$reader" &
    running=$((running + 1))
  done < <(readers)
  while ((running > 0)); do
    wait -n || FAILED=1
    running=$((running - 1))
  done
  ((FAILED == 0)) || die "to repeat this run: QUORATE_SEED=$SEED tests/fuzz/fuzz.sh ci"
  while read -r reader; do
    features=$((features + $(last_number ft: "$reader")))
  done < <(readers)
  say "fuzz: $(readers | wc --lines) readers accepted all inputs of seed $SEED, which reached $features coverage features"
}

declare -A EXECUTIONS=() COVERAGE=() TIME=() QUIET=()
CHOSEN=()

report() {
  local reader
  printf '%-18s %12s %9s %8s %24s\n' reader executions coverage minutes 'minutes without new code'
  for reader in "${CHOSEN[@]}"; do
    printf '%-18s %12s %9s %8s %24s\n' "$reader" "${EXECUTIONS[$reader]}" "${COVERAGE[$reader]}" "$((TIME[$reader] / 60))" \
      "$((QUIET[$reader] / 60))"
  done
}

# end: ends the running fuzzers and prints what they have done before. Each one has a process group of its own.
end() {
  local job
  for job in $(jobs -p); do
    kill -- "-$job" 2>/dev/null || true
  done
  report
  exit 1
}

# long SECONDS: runs the chosen readers in turn, one per core, until each of them has found no new code for this time.
long() {
  local quiet=$1 cores turn reader coverage group left=("${CHOSEN[@]}") next first
  local -A job
  cores=$(nproc)
  turn=$((quiet < 60 ? quiet : 60))
  for reader in "${CHOSEN[@]}"; do
    EXECUTIONS[$reader]=0 COVERAGE[$reader]=0 TIME[$reader]=0 QUIET[$reader]=0
    unpack "$reader" "$WORK/inputs/$reader"
  done
  set -m
  trap end INT TERM
  while ((${#left[@]} > 0)); do
    next=()
    for ((first = 0; first < ${#left[@]}; first += cores)); do
      group=("${left[@]:first:cores}")
      for reader in "${group[@]}"; do
        fuzz "$reader" "-max_total_time=$turn" "$WORK/inputs/$reader" &
        job[$reader]=$!
      done
      for reader in "${group[@]}"; do
        if ! wait "${job[$reader]}"; then
          FAILED=1
          continue
        fi
        coverage=$(last_number cov: "$reader")
        EXECUTIONS[$reader]=$((EXECUTIONS[$reader] + $(last_number number_of_executed_units: "$reader")))
        TIME[$reader]=$((TIME[$reader] + turn))
        QUIET[$reader]=$((QUIET[$reader] + turn))
        if ((coverage > COVERAGE[$reader])); then
          COVERAGE[$reader]=$coverage QUIET[$reader]=0
        fi
        ((QUIET[$reader] >= quiet)) || next+=("$reader")
      done
    done
    left=("${next[@]}")
  done
  report
  ((FAILED == 0))
}

# keep: replaces the example inputs of the chosen readers. The new ones are the fewest inputs that reach the same code.
keep() {
  local reader folder
  mkdir --parents "$CORPUS"
  for reader in "${CHOSEN[@]}"; do
    folder=$(mktemp --directory)
    unpack "$reader" "$folder/examples"
    mkdir --parents "$folder/new" "$WORK/inputs/$reader"
    QUORATE_READER=$reader "$FUZZER" -set_cover_merge=1 -use_counters=0 -use_cmp=0 -max_len=600 \
      "$folder/new" "$folder/examples" "$WORK/inputs/$reader" >"$folder/log" 2>&1 || die "$reader fails: $(tail -1 "$folder/log")"
    pack "$folder/new" >"$folder/packed"
    mv "$folder/packed" "$CORPUS/$reader"
    rm --recursive --force "$folder"
  done
}

# choose READER...: checks the names of readers. Without a name, chooses all readers.
choose() {
  local all reader
  mapfile -t all < <(readers)
  CHOSEN=("$@")
  (($# > 0)) || CHOSEN=("${all[@]}")
  for reader in "${CHOSEN[@]}"; do
    [[ " ${all[*]} " == *" $reader "* ]] || die "no reader is called $reader; see tests/fuzz/fuzz.sh list"
  done
}

QUIET_FOR=1h
ARGUMENTS=()
while (($# > 0)); do
  case $1 in
    help | --help | -h) usage && exit ;;
    --quiet-for)
      QUIET_FOR=${2:-}
      shift 2 || die "--quiet-for needs a duration"
      ;;
    -*) die "$1 is not an option; see --help" ;;
    *) ARGUMENTS+=("$1") && shift ;;
  esac
done
set -- "${ARGUMENTS[@]}"

case ${1:-} in
  examples) examples ;;
  ci) build 0 && ci ;;
  list) build 0 && readers ;;
  keep) build 0 && choose "${@:2}" && keep ;;
  repeat)
    (($# == 3)) || die "repeat needs a reader and a file"
    build 0
    choose "$2"
    RUST_BACKTRACE=1 QUORATE_READER=$2 "$FUZZER" "$3"
    ;;
  *)
    duration=$(seconds "$QUIET_FOR")
    build 1
    choose "$@"
    long "$duration"
    ;;
esac
