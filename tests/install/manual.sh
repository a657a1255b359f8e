#!/usr/bin/env bash
# Runs every command of README.md, docs/tour.md and docs/ledger.md as written, in order, and fails if
# one does not do what the text says. A line that ends with "# refused: ..." must fail; every other
# command must succeed. Tables in the text must have the columns that the commands print.
#
#   tests/install/manual.sh [FILE...]          a link to the binary stands for scripts/demo.sh, which tests/install/demo-check.sh runs
#   tests/install/manual.sh release [FILE...]  also runs that script, and at the end the `cargo install` of the README, into a temporary
#                                              directory
#
#   QUORATE_BIN  a built binary to run instead of building one
#
# The manual names the ports 7001 to 7003 and 7101 to 7103, so the test is skipped if they stay in use. scripts/test.sh is left out,
# because it runs this script.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
IS_RELEASE=
case ${1:-} in
  help | --help | -h) usage && exit ;;
  release) IS_RELEASE=yes && shift ;;
esac
need python3-venv
[[ -n $IS_RELEASE ]] || build_binary
BIN=$(realpath --canonicalize-missing "$(binary)")
cd "$ROOT"
# The commands must not reach a node of the developer.
wait_until "$PATIENCE" take_ports 7000 200 || skip "the manual needs the ports from 7000 to 7199, and one of them is in use"

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-manual.XXXXXX")
export CARGO_INSTALL_ROOT=$WORK/installed WORK
for name in "${!QUORATE_@}"; do unset "$name"; done
tolerate_load_with_elections
if [[ -n $IS_RELEASE ]]; then
  reserve_ports 200
  export QUORATE_DEMO_PORT=$PORT
  # The README names the folder of a plain build.
  unset CARGO_TARGET_DIR
else
  mkdir --parents "$WORK/clone/target/bin"
  ln --symbolic "$BIN" "$WORK/clone/target/bin/quorate"
  ln --symbolic "$ROOT"/{README.md,docs} "$WORK/clone"
fi

cleanup() {
  local pid
  if [[ -f $WORK/started ]]; then
    while read -r pid; do kill "$pid" 2>/dev/null || true; done <"$WORK/started"
  fi
  rm --recursive --force "$WORK" tour-data
}
trap cleanup EXIT

# A reader installs the Python client with its dependencies. The copy keeps the files of the build out of the checkout.
cp --recursive src/client/python "$WORK/client"
python3 -m venv "$WORK/python"
"$WORK/python/bin/pip" install --quiet --disable-pip-version-check "$WORK/client" || die "the Python client cannot be installed"
PATH=$WORK/python/bin:$PATH
[[ -n $IS_RELEASE ]] || cd "$WORK/clone"

# commands FILE: prints the blocks marked `sh` or `python` as a script. All other lines are empty, so that line numbers
# match those of the file.
commands() {
  awk -v is_release="$IS_RELEASE" -v patience="$PATIENCE" '
    /^```sh$/ { inside = 1; print ""; next }
    /^```python$/ { python = 1; print "python3 -B - <<\"PYTHON\""; next }
    python && /^```/ { python = 0; print "PYTHON"; next }
    python { print; next }
    /^```/ { inside = 0 }
    !inside || /^scripts\/test\.sh/ { print ""; next }
    !is_release && /^scripts\/demo\.sh/ { print ""; next }
    # The next command needs the cluster, which a reader sees become ready.
    /^quorate dev.*&$/ {
      print $0 " echo $! >>\"$WORK/started\"; timeout " patience " sh -c \"until quorate status; do sleep 0.1; done\" >/dev/null 2>&1"
      next
    }
    { print }' "$1"
}

# headings FILE: prints the headings of all tables in the blocks marked `text`, with single spaces.
headings() { awk '/^```text$/ { inside = 1; next } /^```/ { inside = 0 } inside && /^[A-Z][A-Z ]+$/ { $1 = $1; print }' "$1"; }

# Read by the shell of the commands before they begin, and by no shell that they start.
cat >"$WORK/prelude" <<'SH'
unset BASH_ENV
set -o pipefail
trap 'printf "%s\n" "$LINENO" >>"$WORK/failed"' ERR
SH

# run FILE: runs all commands of the file in one shell, as a reader who copies them does.
run() {
  local file=$1 refused heading
  : >"$WORK/failed"
  commands "$file" >"$WORK/commands"
  BASH_ENV=$WORK/prelude bash "$WORK/commands" </dev/null | tee "$WORK/output" || true
  refused=$(grep --line-number '# refused' "$WORK/commands" | cut --delimiter=: --fields=1 || true)
  diff <(sort --numeric-sort --unique "$WORK/failed") <(printf '%s' "${refused:+$refused$'\n'}" | sort --numeric-sort) >"$WORK/difference" ||
    die "$file: commands on these lines failed (<) or should have been refused (>):
$(grep '^[<>]' "$WORK/difference")"
  while read -r heading; do
    grep --quiet --line-regexp --fixed-strings "$heading" <(sed 's/  */ /g; s/ $//' "$WORK/output") ||
      die "$file: no command prints a table with the columns $heading"
  done < <(headings "$file")
  say "$file: all commands did what it says"
}

(($# > 0)) || set -- README.md docs/tour.md docs/ledger.md
for file in "$@"; do
  # Only the README says how its reader gets the program.
  [[ $file == README.md ]] || PATH=$PWD/target/bin:$PATH
  progress "running the commands of $file" 90 run "$file"
done
if [[ -n $IS_RELEASE ]]; then
  read -r -a installation < <(grep --only-matching --max-count=1 'cargo install [^`]*' README.md)
  progress "${installation[*]}" 1200 "${installation[@]}"
  "$CARGO_INSTALL_ROOT/bin/quorate" --version
fi
