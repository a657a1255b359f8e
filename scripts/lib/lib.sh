# shellcheck shell=bash
# Functions that the scripts share: paths, the binary, progress of long steps, and waiting. Other scripts source this file.
#
#   CARGO_TARGET_DIR  directory in which cargo builds (default: target/)
#   QUORATE_BIN       a built binary; with it, nothing is compiled or installed
#   QUORATE_PGO       `no` builds packages and benchmarks without profile-guided optimization, in half the time

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
BUILD_DIR=${CARGO_TARGET_DIR:-$ROOT/target}

# Files that all checkouts of one user share: compiled code, and how long each step took.
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/quorate

# The crates of the program, and the flags with which cargo does not optimize them in the profiles `release` and `tested`. For many tests
# the optimizer takes longer than they run. The fault harness is compiled again with these crates, because it depends on them.
CRATES=(quorate quorate-{backup,client,etcd,interchange,machine,net,raft,server,storage})
UNOPTIMIZED=()
for crate in "${CRATES[@]}" quorate-fault-harness; do UNOPTIMIZED+=(--config "profile.release.package.$crate.opt-level=0"); done
unset crate

say() { printf '%s\n' "$*"; }
die() {
  printf '%s: %s\n' "$(basename "$0")" "$*" >&2
  exit 1
}
has() { command -v "$1" >/dev/null 2>&1; }

# skip REASON: ends a test that cannot run on this machine. A test that can still run in part prints the same line and goes on.
skip() {
  say "skipped: $*"
  exit 0
}

# usage: prints the header comment of the calling script, with its purpose and its usage.
usage() { sed --quiet '2,/^[^#]/s/^# \{0,1\}//p' "$0"; }

# help_if_asked "$@": for a script without arguments. Prints the usage on request and refuses any other argument.
help_if_asked() {
  case ${1:-} in
    '') return 0 ;;
    help | --help | -h) usage && exit ;;
    *) die "takes no argument, but was given $1; see --help" ;;
  esac
}

# leave_own_cluster: a demonstration must not get the credentials of the user's own cluster, nor write to its directory or its backups.
leave_own_cluster() {
  unset QUORATE_{TOKEN,TOKEN_FILE,CA,CERT,SESSION,CONFIG,DATA_DIR,NODE_ID,JOIN,BACKUP_TARGET,BACKUP_KEY_FILE,HISTORY_DIRS}
}

# binary: the path of the binary: QUORATE_BIN, or the file that `cargo build --release` creates.
binary() { printf '%s' "${QUORATE_BIN:-$BUILD_DIR/release/quorate}"; }

# duration SECONDS: prints a duration in words, such as "1 min 20 s".
duration() {
  if (($1 < 60)); then printf '%d s' "$1"; else printf '%d min %d s' "$(($1 / 60))" "$(($1 % 60))"; fi
}

# seconds DURATION: converts a duration such as 90s, 5m or 2h to seconds.
seconds() {
  [[ $1 =~ ^([1-9][0-9]{0,5})([smh])$ ]] || die "'$1' is not a duration, such as 90s, 5m or 2h"
  case ${BASH_REMATCH[2]} in
    s) say "${BASH_REMATCH[1]}" ;;
    m) say "$((BASH_REMATCH[1] * 60))" ;;
    h) say "$((BASH_REMATCH[1] * 3600))" ;;
  esac
}

# expected NAME SECONDS: prints the duration of the last successful run of a step on this machine, or SECONDS before the first one.
expected() { cat "$CACHE/durations/${1//[^A-Za-z0-9]/-}" 2>/dev/null || say "$2"; }

# keep_duration NAME SECONDS: stores the duration that `expected` prints. A cache that cannot be written is no error.
keep_duration() { { mkdir --parents "$CACHE/durations" && say "$2" >"$CACHE/durations/${1//[^A-Za-z0-9]/-}"; } 2>/dev/null || true; }

# progress NAME SECONDS COMMAND...: runs a command, and reports its progress at least every ten seconds, with an estimate of the
# remaining time. A command that prints lines such as "part 2 of 8" corrects the estimate. Cargo's lines for each crate become part of
# the report; other lines pass through.
progress() {
  # The command can be a function, which sees these variables instead of the ones that it means. Hence the prefix.
  local step_name=$1 step_expected step_began=$SECONDS
  local step_crates=0 step_crate='' step_parts='' step_line='' step_piece
  local step_status step_output step_pid step_ended='' step_shown='' step_interval=8 step_reported
  step_expected=$(expected "$1" "$2")
  shift 2
  [[ ! -t 2 ]] || step_interval=1
  # The first report comes after two seconds, so that a step with nothing to do stays silent.
  step_reported=$((SECONDS + 2 - step_interval))
  exec {step_output}< <(PROGRESS=yes "$@" 2>&1)
  step_pid=$!
  while true; do
    step_status=0
    IFS= read -r -t 1 -u "$step_output" step_piece || step_status=$?
    step_line+=$step_piece
    # Above 128, the second passed without a whole line. Otherwise it is the end of the output.
    ((step_status == 0 || step_status > 128)) || break
    # A process that the command left behind can keep the output open. What the command wrote last is read before the end.
    if ((step_status > 128)) && ! kill -0 "$step_pid" 2>/dev/null; then
      [[ -z $step_ended ]] || break
      step_ended=yes
    fi
    if ((step_status == 0)); then
      if [[ $step_line =~ ^\ +(Compiling|Checking|Documenting|Downloaded)\ ([^ ]+) ]]; then
        step_crates=$((step_crates + 1)) step_crate=${BASH_REMATCH[2]}
      elif [[ $step_line =~ ^part\ ([0-9]+)\ of\ ([0-9]+)$ ]]; then
        step_parts="$step_line, "
        step_expected=$(((SECONDS - step_began) * BASH_REMATCH[2] / BASH_REMATCH[1]))
      elif [[ -n $step_line ]]; then
        [[ ! -t 2 || -z $step_shown ]] || printf '\r\033[K' >&2
        step_shown=''
        printf '%s\n' "$step_line"
        step_reported=$SECONDS
      fi
      step_line=''
    fi
    if ((SECONDS - step_reported >= step_interval)); then
      step_reported=$SECONDS
      [[ ! -t 2 || -z $step_shown ]] || printf '\r\033[K' >&2
      step_shown="  $step_name: $step_parts${step_crate:+crate $step_crates: $step_crate, }$(duration "$((SECONDS - step_began))"), $(remaining "$((step_expected - SECONDS + step_began))")"
      if [[ -t 2 ]]; then printf '%s' "${step_shown:0:${COLUMNS:-100}}" >&2; else printf '%s\n' "$step_shown" >&2; fi
    fi
  done
  exec {step_output}<&-
  [[ -z $step_line ]] || printf '%s\n' "$step_line"
  [[ ! -t 2 || -z $step_shown ]] || printf '\r\033[K' >&2
  step_status=0
  wait "$step_pid" || step_status=$?
  ((step_status == 0)) || return "$step_status"
  ((SECONDS - step_began < 3)) || printf '%s: done in %s\n' "$step_name" "$(duration "$((SECONDS - step_began))")" >&2
  # A step that found its work already done would spoil the estimate for the next full run.
  ((SECONDS - step_began < 10)) || keep_duration "$step_name" "$((SECONDS - step_began))"
}

# watch_itself SECONDS "$@": reports the progress of the calling script, for scripts with long silent phases. To do so, it runs
# the script again with `progress`, unless a caller already reports the progress.
watch_itself() {
  [[ -z ${PROGRESS:-} ]] || return 0
  local expected=$1
  shift
  progress "$(basename "$0" .sh)${1:+ $1}" "$expected" "$0" "$@" || exit $?
  exit 0
}

remaining() {
  if (($1 <= 0)); then printf 'longer than expected'; else printf 'about %s left' "$(duration "$1")"; fi
}

# as_root COMMAND...: runs a command as root. Without a terminal, it fails instead of asking for a password.
as_root() {
  if [[ $(id --user) -eq 0 ]]; then
    "$@"
  elif has sudo && { [[ -t 0 ]] || sudo --non-interactive true 2>/dev/null; }; then
    sudo "$@"
  else
    return 1
  fi
}

# one_installation COMMAND...: runs a command while no other script of this user installs anything.
one_installation() (
  mkdir --parents "$CACHE"
  exec {installing}>"$CACHE/installing.lock"
  flock "$installing"
  # A service that the command starts must not inherit the lock.
  "$@" {installing}>&-
)

# install_packages NAME...: installs Debian packages.
install_packages() { one_installation run_apt "$@"; }

# Debian would start the services of the packages, but the scripts start their own servers. A temporary policy prevents this.
run_apt() {
  local policy=/usr/sbin/policy-rc.d is_ours='' status=0
  has apt-get && as_root true || return
  if [[ ! -e $policy ]]; then
    printf '#!/bin/sh\nexit 101\n' | as_root install --mode=755 /dev/stdin "$policy" && is_ours=yes
  fi
  { as_root apt-get update --quiet=2 &&
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install --yes --quiet=2 --no-install-recommends \
      --option DPkg::Lock::Timeout=600 "$@" >/dev/null; } || status=$?
  [[ -z $is_ours ]] || as_root rm --force "$policy"
  return "$status"
}

# cached_tool NAME KEY COMMAND...: prints a folder in the user's cache. The first call with this KEY fills it by running COMMAND with the
# folder as its last argument. An interrupted installation is repeated.
cached_tool() {
  local folder
  folder=$CACHE/tools/$1-$(sha256sum <<<"$2" | cut --characters=1-12)
  [[ -f $folder/complete ]] || one_installation fill_tool "$folder" "${@:3}" >&2 || return
  say "$folder"
}

fill_tool() {
  [[ ! -f $1/complete ]] || return 0
  rm --recursive --force "$1" && mkdir --parents "${1%/*}" && "${@:2}" "$1" && touch "$1/complete"
}

# conda_tool PACKAGE...: prints the folder with the programs of these packages of conda-forge, such as `seaweedfs=4.18`. Fails if they are
# not in the user's cache and micromamba cannot install them.
conda_tool() {
  local folder
  folder=$(cached_tool "${1%%[=<>]*}" "$*" run_micromamba "$@") || return
  say "$folder/bin"
}

run_micromamba() {
  has micromamba || { say "micromamba is missing, which would install ${*:1:$#-1} from conda-forge" && return 1; }
  progress "installing ${*:1:$#-1}" 30 micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "${!#}" "${@:1:$#-1}"
}

# has_venv: whether Python can create virtual environments. Debian has a separate package for this.
has_venv() { python3 -c 'import ensurepip, venv' 2>/dev/null; }

# build_binary: prepares the machine and builds the binary, unless QUORATE_BIN names an existing one.
build_binary() {
  if [[ -n ${QUORATE_BIN:-} ]]; then
    [[ -x $QUORATE_BIN ]] || die "QUORATE_BIN=$QUORATE_BIN is not a program"
    return
  fi
  "$ROOT/scripts/setup.sh"
  "$ROOT/scripts/lib/cache.sh" binary || build_profile release 300 --release
}

# build_first_binary: provides a binary for a first look at Quorate, for which a short build matters more than a fast program. If
# there is no optimized binary yet, it builds one without optimization, which takes half of the time. Sets QUORATE_BIN.
build_first_binary() {
  if [[ -n ${QUORATE_BIN:-} ]]; then
    build_binary
    return
  fi
  "$ROOT/scripts/setup.sh" first
  if "$ROOT/scripts/lib/cache.sh" binary; then
    QUORATE_BIN=$(binary)
  else
    PROFILE=debug "$ROOT/scripts/lib/cache.sh" crates
    PROFILE=debug "$ROOT/scripts/lib/cache.sh" binary || build_profile debug 200
    QUORATE_BIN=$BUILD_DIR/debug/quorate
  fi
}

# build_tested_binary: provides the binary of the profile `tested`. Sets QUORATE_BIN.
build_tested_binary() {
  if [[ -n ${QUORATE_BIN:-} ]]; then
    build_binary
    return
  fi
  "$ROOT/scripts/setup.sh"
  PROFILE=tested "$ROOT/scripts/lib/cache.sh" crates
  PROFILE=tested "$ROOT/scripts/lib/cache.sh" binary || build_profile tested 300 --profile tested
  QUORATE_BIN=$BUILD_DIR/tested/quorate
}

# build_fast_binary: provides the binary that the packages contain. Its build takes the longest. Sets QUORATE_BIN.
build_fast_binary() {
  if [[ -n ${QUORATE_BIN:-} ]]; then
    build_binary
    return
  fi
  "$ROOT/scripts/setup.sh"
  if [[ ${QUORATE_PGO:-} != no ]]; then
    if "$ROOT/scripts/lib/pgo.sh" tool >/dev/null; then
      "$ROOT/scripts/lib/pgo.sh" build >&2
      export QUORATE_BIN=$BUILD_DIR/pgo/quorate
      return
    fi
    say "building without profile-guided optimization, which needs: rustup component add llvm-tools" >&2
  fi
  PROFILE=dist "$ROOT/scripts/lib/cache.sh" crates
  PROFILE=dist "$ROOT/scripts/lib/cache.sh" binary || build_profile dist 700 --profile dist
  export QUORATE_BIN=$BUILD_DIR/dist/quorate
}

# install_protoc: provides the compiler for Protocol Buffers and its standard definitions, which the clients of benches/compare/etcd need.
install_protoc() {
  protoc --descriptor_set_out=/dev/null google/protobuf/descriptor.proto &>/dev/null ||
    install_packages protobuf-compiler libprotobuf-dev ||
    die "protoc cannot be installed (Debian: protobuf-compiler and libprotobuf-dev)"
}

# postgres_folder: the folder with the programs of PostgreSQL, which it installs if necessary.
postgres_folder() {
  local server pattern='/usr/lib/postgresql/*/bin/postgres'
  compgen -G "$pattern" >/dev/null || install_packages postgresql >&2 || true
  server=$(compgen -G "$pattern" | sort --version-sort | tail -1) ||
    die "PostgreSQL is not here and could not be installed (Debian: postgresql)"
  dirname "$server"
}

# build_peers: builds the load generator of benches/compare/peers, unless PEERS names an existing one. Sets PEERS.
build_peers() {
  local folder=${CARGO_TARGET_DIR:-$ROOT/target}/peers
  [[ -z ${PEERS:-} ]] || return 0
  cargo_step "building the load generator" 120 build --release --locked --manifest-path benches/compare/peers/Cargo.toml \
    --target-dir "$folder" >&2
  PEERS=$folder/release/peers
}

# build_crowds: builds the clients of benches/compare/etcd. crowds: the path of their program.
crowds() { printf '%s' "${CARGO_TARGET_DIR:-$ROOT/target}/crowds/release/crowds"; }
build_crowds() {
  install_protoc
  cargo_step "building the clients of etcd" 150 build --release --locked --manifest-path benches/compare/etcd/Cargo.toml \
    --target-dir "${CARGO_TARGET_DIR:-$ROOT/target}/crowds" >&2
}

# build_profile PROFILE SECONDS [FLAG]: builds the binary and keeps the results for other checkouts.
build_profile() {
  local sum
  sum=$(PROFILE=$1 "$ROOT/scripts/lib/cache.sh" sum)
  # A first build is much faster without the files for incremental builds.
  CARGO_INCREMENTAL=${CARGO_INCREMENTAL:-0} cargo_step "building Quorate ($1)" "$2" build --locked --package quorate --bin quorate "${@:3}"
  PROFILE=$1 "$ROOT/scripts/lib/cache.sh" keep "$sum"
}

# copy_crates FROM TO: copies the compiled dependencies, but not Quorate itself. Cargo uses file times to decide whether Quorate
# is up to date, and these times mean nothing in another checkout. Fingerprints are copied first. Cargo writes a fingerprint after
# the files that it describes, so the copy contains all of these files.
copy_crates() {
  local new=$2.$$
  rm --recursive --force "$new"
  mkdir --parents "$new"
  # Cargo holds this lock while it changes the files.
  flock "$1/.cargo-lock" tar --create --format=posix --directory "$1" --exclude '*quorate*' .fingerprint build deps |
    tar --extract --directory "$new"
  # Fails if another checkout was faster. Its copy is as good.
  mv --no-target-directory "$new" "$2" 2>/dev/null || rm --recursive --force "$new"
}

# copy_debug_crates TARGET: gives a new target directory the dependencies that this checkout has
# compiled in the debug profile, if there are any.
copy_debug_crates() {
  local built=$BUILD_DIR/debug
  [[ ! -d $built/deps ]] || copy_crates "$built" "$1/debug"
}

# cargo_step NAME SECONDS ARGUMENT...: runs cargo in the checkout, and reports its progress.
# A build of the program names `--package quorate`. Otherwise cargo unites the features of all
# members, also those for their tests, and compiles the crates again.
cargo_step() {
  local name=$1 expected=$2
  shift 2
  (cd "$ROOT" && progress "$name" "$expected" cargo "$@")
}

# test_by_name FILTER ARGUMENT...: runs `cargo test` with these arguments, for the tests whose names contain FILTER. Fails if there is no
# such test, because cargo would report a success.
test_by_name() {
  local listed
  listed=$(cargo test "${@:2}" -- --list "$1") || return
  grep --quiet ': test$' <<<"$listed" || die "no test has $1 in its name"
  cargo test "${@:2}" -- "$1"
}

# wait_until SECONDS COMMAND...: polls until the command succeeds; fails when the time is up.
wait_until() {
  local deadline=$((SECONDS + $1))
  shift
  until "$@"; do
    ((SECONDS < deadline)) || return 1
    sleep 0.05
  done
}

# reserve_ports COUNT: sets PORT to the first of COUNT free ports. They are reserved until the script and all its processes have ended.
# A cluster of scripts/cluster.sh needs 200. The range ends below that of tests/support/ports.rs, and so below the ephemeral ports.
reserve_ports() {
  local blocks=$((($1 + 99) / 100))
  for ((PORT = 12000 - 100 * blocks; PORT >= 8000; PORT -= 100)); do
    ! take_ports "$PORT" "$((100 * blocks))" || return 0
  done
  die "there are no $1 free ports between 8000 and 12000"
}

# take_ports FIRST COUNT: reserves these ports, or fails if one is reserved or has a listener. Both numbers are multiples of 100.
take_ports() {
  # All users share the ports, so the locks are neither in the cache nor in TMPDIR. Every user can lock a folder of another.
  local locks=/tmp/quorate-ports block lock held=() is_free=yes address state
  [[ -d $locks ]] || mkdir --mode=1777 "$locks" 2>/dev/null || true
  for ((block = $1; block < $1 + $2; block += 100)); do
    [[ -d $locks/$block ]] || mkdir --mode=755 "$locks/$block" 2>/dev/null || true
    exec {lock}<"$locks/$block" || die "ports cannot be reserved in $locks"
    held+=("$lock")
    flock --nonblock "$lock" || { is_free= && break; }
  done
  if [[ -n $is_free ]]; then
    while read -r _ address _ state _; do
      [[ $state != 0A ]] || ((16#${address#*:} < $1 || 16#${address#*:} >= $1 + $2)) || is_free=
    done < <(grep --no-filename --no-messages ' 0A ' /proc/net/tcp /proc/net/tcp6)
  fi
  [[ -z $is_free ]] || return 0
  for lock in "${held[@]}"; do exec {lock}<&-; done
  return 1
}

# now_ms: wall clock in milliseconds, without starting a process.
now_ms() {
  local now=${EPOCHREALTIME/[.,]/}
  printf '%s' "$((now / 1000))"
}

# check_row NAME VALUE CONDITION: prints a line of a table, in the columns of ROW_FORMAT. The line is marked as failed unless the awk
# condition is true. all_hold tells whether every condition was true.
FAILED_ROWS=0
check_row() {
  # Awk would read a word such as inf or null as a variable that is 0, so a figure that was not measured could pass.
  local verdict=ok without_words='^([^"[:alpha:]]|[0-9]e|"[^"]*")*$'
  if [[ ! $3 =~ $without_words ]] || ! awk "BEGIN { exit !($3) }"; then
    verdict=FAILED
    FAILED_ROWS=$((FAILED_ROWS + 1))
  fi
  # shellcheck disable=SC2059
  printf "  ${ROW_FORMAT:-%-62s %12s}   %s\n" "$1" "$2" "$verdict"
}
all_hold() { ((FAILED_ROWS == 0)); }
