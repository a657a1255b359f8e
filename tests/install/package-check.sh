#!/usr/bin/env bash
# Checks the packages as a first user would: it builds them, installs Quorate in two ways, and moves money with each installation.
#
#   tests/install/package-check.sh          the first way
#   tests/install/package-check.sh release  both ways
#
# 1. From the package. As root on Debian, Ubuntu and similar systems, dpkg installs the .deb and removes it at the end. On other
#    systems, and if Quorate is already installed, the script uses the .tar.gz in a temporary folder.
# 2. From the source, with `cargo install --git`. The source is that of the last commit, without later changes.
#
#   QUORATE_BIN       a built binary to package; with it, the first way compiles nothing
#   CARGO_TARGET_DIR  the folder to use instead of target/
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
[[ $* == release ]] || help_if_asked "$@"

TARGET=$(realpath --canonicalize-missing "${CARGO_TARGET_DIR:-$ROOT/target}")
SECONDS_MAX=$PATIENCE
reserve_ports 200
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-check.XXXXXX")
mkdir "$WORK/tmp"
export TMPDIR=$WORK/tmp
# The installed binary, the process in the background, and changes of the system to undo.
PROGRAM=
RUNNING=
HAS_DEB=
HAS_USER=

cleanup() {
  [[ -z $RUNNING ]] || kill -KILL "$RUNNING" 2>/dev/null || true
  [[ -z $HAS_DEB ]] || remove_deb >/dev/null 2>&1 || say "the package quorate could not be removed" >&2
  rm --recursive --force "$WORK" "$TARGET/package-check.$$"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

# fail LOG TEXT: ends the script with an error, after showing the end of that log.
fail() {
  tail --lines 20 "$WORK/$1.log" >&2 || true
  die "$2"
}

# ---- processes -------------------------------------------------------------------------------------------------------

# start LOG COMMAND...: runs a command in the background, with its output in that log.
start() {
  local log=$1
  shift
  # The background process opens its log later. Until then, the caller must not find the lines of an earlier process there.
  : >"$WORK/$log.log"
  "$@" >"$WORK/$log.log" 2>&1 </dev/null &
  RUNNING=$!
}

ended() { ! kill -0 "$RUNNING" 2>/dev/null; }

# stop LOG SIGNAL: sends the signal to the background command. The command must end with exit code 0, and leave no process of
# Quorate.
stop() {
  local status=0 process
  kill "-$2" "$RUNNING"
  wait_until "$SECONDS_MAX" ended || fail "$1" "$1 did not end within $SECONDS_MAX s after SIG$2"
  wait "$RUNNING" || status=$?
  RUNNING=
  ((status == 0)) || fail "$1" "$1 ended with exit code $status after SIG$2"
  # The nodes in the containers of other tests have the same path, but another file.
  for process in /proc/[0-9]*; do
    [[ ! $process/exe -ef $PROGRAM ]] || fail "$1" "process ${process#/proc/} is left after the end of $1"
  done
}

# ---- what a first user does ------------------------------------------------------------------------------------------

# The last line of the message must be complete.
dev_is_ready() { ended || grep --quiet --extended-regexp 'transfer send .* --amount [0-9]+[.][0-9]{2}$' "$WORK/dev.log"; }

# try_dev: starts `quorate dev`, runs the commands that it prints, and compares the balance.
try_dev() {
  local commands account amount
  start dev "$PROGRAM" dev --port "$PORT"
  wait_until "$SECONDS_MAX" dev_is_ready || fail dev "dev was not ready after $SECONDS_MAX s"
  ! ended || fail dev "dev ended"
  commands=$(sed --quiet '/^Try in another terminal:/,$ s/^  //p' "$WORK/dev.log")
  [[ $commands =~ --credit\ ([^ ]+)\ --amount\ ([0-9.]+) ]] || fail dev "dev prints no transfer to try"
  account=${BASH_REMATCH[1]} amount=${BASH_REMATCH[2]}
  bash -euo pipefail -c "$commands
    $PROGRAM account show $account --output json" >"$WORK/commands.log" 2>&1 || fail commands "a command that dev prints failed"
  grep --quiet "\"display\": *\"$amount\"" "$WORK/commands.log" || fail commands "$account did not get $amount"
  stop dev INT
  [[ -z $(ls "$TMPDIR") ]] || die "dev left files behind: $(ls "$TMPDIR")"
  say "quorate dev: its commands work, $account has $amount, and nothing is left"
}

# try_readme: takes the payment of the README with the installed program, in a folder outside the checkout.
try_readme() { QUORATE_BIN=$PROGRAM "$ROOT/tests/install/manual.sh" README.md; }

# try_node SETTINGS: starts a node with the packaged settings, on other ports and another directory, and forms a cluster of it.
try_node() {
  local port=$((PORT + 1)) peer
  peer=127.0.0.1:$((port + 100))
  export QUORATE_ENDPOINTS=http://127.0.0.1:$port
  "$PROGRAM" config check "$1" >"$WORK/config.log" 2>&1 || fail config "the packaged settings are wrong"
  start node env QUORATE_DATA_DIR="$WORK/node" QUORATE_LISTEN="127.0.0.1:$port" QUORATE_PEER_LISTEN="$peer" \
    "$PROGRAM" serve --config "$1"
  "$PROGRAM" init --member "1=$peer,$QUORATE_ENDPOINTS" >"$WORK/init.log" 2>&1 || fail node "$(<"$WORK/init.log")"
  wait_until "$SECONDS_MAX" "$PROGRAM" status >"$WORK/status.log" 2>&1 || fail status "the node is not healthy"
  stop node TERM
  unset QUORATE_ENDPOINTS
  say "quorate serve: a node runs with the packaged settings"
}

# is_healthy: runs the health check of the container image. Its only escaped characters are backslashes.
is_healthy() {
  bash -c "$(sed --quiet 's/^HEALTHCHECK CMD \["bash", "-c", "\(.*\)"\]$/\1/p' "$ROOT/scripts/package/Containerfile" | sed 's/\\\\/\\/g')" >"$WORK/health.log" 2>&1
}

# try_health_check LISTEN [NAME=VALUE...]: the check must fail until a node with these settings runs, and then succeed. The node waits for
# its cluster.
try_health_check() {
  export QUORATE_LISTEN=$1
  ! is_healthy || die "the image is healthy without a node at $1"
  start node env "${@:2}" "$PROGRAM" serve --node-id 1 --data-dir "$WORK/health" --peer-listen "127.0.0.1:$((PORT + 102))"
  wait_until "$SECONDS_MAX" is_healthy || fail node "the image calls a living node unhealthy: $* $(<"$WORK/health.log")"
  stop node TERM
  unset QUORATE_LISTEN
}

try_health_checks() {
  local certs=$WORK/certs
  "$PROGRAM" certs --dir "$certs" 1=localhost >/dev/null
  local encrypted=("QUORATE_TLS_CERT=$certs/node-1.pem" "QUORATE_TLS_KEY=$certs/node-1.key" "QUORATE_TLS_CA=$certs/ca.pem")
  try_health_check "127.0.0.1:$((PORT + 2))"
  try_health_check "127.0.0.1:$((PORT + 2))" "${encrypted[@]}"
  try_health_check "0.0.0.0:$((PORT + 2))" "${encrypted[@]}" QUORATE_ADVERTISE_CLIENT_URL=https://localhost:7001
  say "the health check of the image: right with and without encryption"
}

# ---- from the package ------------------------------------------------------------------------------------------------

# why_not_deb: prints the reason if the .deb cannot be installed on this system.
why_not_deb() {
  if [[ $(id --user) -ne 0 ]]; then
    say "only root can install the .deb"
  elif ! has dpkg-deb; then
    say "this system has no dpkg"
  elif dpkg-query --status quorate >/dev/null 2>&1 || [[ -e /usr/bin/quorate || -e /etc/quorate || -e /var/lib/quorate ]]; then
    say "this system has a Quorate already"
  fi
}

install_deb() {
  getent passwd quorate >/dev/null || HAS_USER=yes
  HAS_DEB=yes
  progress "installing the .deb" 10 one_installation dpkg --install "$TARGET"/packages/quorate_*.deb
}

# remove_deb: removes the package, and the system user if the installation created it. The package itself keeps the user as the
# owner of the data.
remove_deb() {
  one_installation dpkg --purge quorate
  [[ -z $HAS_USER ]] || ! getent passwd quorate >/dev/null || userdel quorate
}

# check_unit: checks the systemd units. This requires systemd-analyze, but no running systemd.
check_unit() {
  local unit
  has systemd-analyze || { say "skipped: the check of the unit, because systemd-analyze is missing" && return; }
  systemd-analyze verify --man=no quorate.service quorate-rehearsal.service quorate-rehearsal.timer >"$WORK/unit.log" 2>&1 || fail unit "the systemd unit is wrong"
  for unit in quorate.service quorate-rehearsal.service; do
    systemd-analyze security --offline=yes --threshold=15 "$unit" >"$WORK/unit.log" 2>&1 || fail unit "$unit protects too little"
  done
}

# check_pages FOLDER: fails if the formatter reports a problem in a manual page.
check_pages() {
  local page
  for page in "$1"/quorate*; do
    if has man; then
      { man --warnings --local-file "$page" >/dev/null; } 2>&1
    else
      gzip --decompress --stdout "$page" | grep --quiet '^\.TH ' || say "$page has no title"
    fi
  done >"$WORK/man.log"
  [[ ! -s $WORK/man.log ]] || fail man "a manual page is wrong"
}

# check_versions: each package must have the version of the program, and dpkg must take the .deb for an upgrade.
check_versions() {
  local version file found
  # The packages of all releases before 0.1.5 have this version, without an epoch or a revision.
  local unnumbered=0.1.0
  version=$(sed --quiet 's/^version = "\(.*\)"$/\1/p' "$ROOT/Cargo.toml")
  for file in "$TARGET"/packages/quorate*; do
    [[ ${file##*/} == quorate[-_]"$version"[-_.]* ]] || die "$file does not have the version $version"
    [[ $file == *.deb ]] || continue
    found=$(dpkg-deb --field "$file" Version)
    [[ $found == "$version" ]] || die "$file has the version $found inside"
    dpkg --compare-versions "$found" gt "$unnumbered" || die "dpkg does not order $found after $unnumbered"
  done
  say "the packages have the version $version"
}

check_package() {
  local reason root=
  # The check needs no fast binary, and the build of one takes long.
  build_binary
  # The usual compression would take longer than all the rest.
  DPKG_DEB_COMPRESSOR_LEVEL=0 QUORATE_BIN=$(binary) "$ROOT/scripts/package.sh"
  (cd "$TARGET/packages" && sha256sum --check --strict --quiet SHA256SUMS)
  check_versions
  reserve_system
  reason=$(why_not_deb)
  if [[ -z $reason ]]; then
    install_deb
    check_unit
  else
    say "skipped: the installation of the .deb, because $reason; the .tar.gz is checked"
    tar --extract --directory "$WORK" --file "$TARGET"/packages/quorate-*.tar.gz
    root=$(echo "$WORK"/quorate-*)
  fi
  PROGRAM=$root/usr/bin/quorate
  cmp "$root/usr/share/quorate/dashboard.json" "$ROOT/src/cli/dashboard.json"
  diff --recursive "$root/usr/share/doc/quorate/docs" "$ROOT/docs" || die "the package lacks a part of the manual"
  progress "checking the manual pages" 10 check_pages "$root/usr/share/man/man1"
  try_dev
  try_readme
  try_node "$root/etc/quorate/quorate.toml"
  try_health_checks
  if [[ -n $HAS_DEB ]]; then
    progress "removing the .deb" 5 remove_deb
    HAS_DEB=
    reason=$(why_not_deb)
    [[ -z $reason ]] || die "$reason after the removal of the package"
  fi
}

# ---- from the source -------------------------------------------------------------------------------------------------

check_source() {
  local target=$TARGET/package-check.$$ library
  # Cargo does not check the file times of source that comes from a repository. In a shared folder,
  # it could therefore install a binary of other source.
  [[ ! -d $TARGET/release/deps ]] || progress "copying compiled crates" 15 copy_crates "$TARGET/release" "$target/release"
  # Cargo reads no .cargo/config.toml during an installation.
  library=$(sed --quiet 's/^ROCKSDB_LIB_DIR = { value = "\(.*\)", relative = true }$/\1/p' "$ROOT/.cargo/config.toml" 2>/dev/null || true)
  [[ -z $library ]] || export ROCKSDB_LIB_DIR=$ROOT/$library
  # The check needs no fast binary, and the optimizer takes most of the time of an installation.
  (cd "$WORK" && progress "installing from the source" 90 \
    cargo install --git "file://$ROOT" quorate --locked --root "$WORK/source" --target-dir "$target" "${UNOPTIMIZED[@]}")
  PROGRAM=$WORK/source/bin/quorate
  try_dev
  try_readme
  grep --quiet --text --fixed-strings "${QUORATE_COMMIT:-$(git -C "$ROOT" rev-parse HEAD)}" "$PROGRAM" ||
    die "the installed program does not know its commit"
}

check_package
[[ $* != release ]] || check_source
say "the packages are right"
