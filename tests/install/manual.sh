#!/usr/bin/env bash
# Runs the commands of pages of the manual as written, in order, and fails if one does not do what the page says. A line that ends with
# "# refused: ..." must fail; every other command must succeed. tests/install/outputs.py compares the outputs that a page shows. A block
# after the comment `<!-- not run: REASON -->` is left out, and one after `<!-- file: NAME -->` is saved under that name.
#
#   tests/install/manual.sh [FILE...]          these pages, by default README.md, docs/tour.md and docs/ledger.md. A link to the binary
#                                              stands for scripts/demo.sh, which tests/install/demo-check.sh runs
#   tests/install/manual.sh guides             the other guides
#   tests/install/manual.sh release [FILE...]  also runs scripts/demo.sh, and at the end the `cargo install` of the README, into a temporary
#                                              directory
#
#   QUORATE_BIN    a built binary to run instead of building one
#   QUORATE_RENEW  writes the outputs that differ into the pages
#
# The manual names ports from 7000 to 7199, so the test is skipped if they stay in use. scripts/test.sh is left out, because it runs this
# script.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
IS_RELEASE=
RENEW=${QUORATE_RENEW:+renew}
case ${1:-} in
  help | --help | -h) usage && exit ;;
  release) IS_RELEASE=yes && shift ;;
  guides)
    set -- docs/{accounts,api,payments,cards,bookkeeping,audit,journals,changes,history,erasure,console,consistency,keys,etcd}.md \
      docs/{deployment,sizing,security,backups,undo,operations,upgrades,retention,troubleshooting,migration}.md
    ;;
esac
(($# > 0)) || set -- README.md docs/tour.md docs/ledger.md
need python3-venv jq
[[ " $* " != *' docs/etcd.md '* ]] || need etcd-client
[[ " $* " != *' docs/journals.md '* ]] || need hledger
[[ " $* " != *' docs/migration.md '* ]] || need etcd-client etcd-server
[[ " $* " != *' docs/languages.md '* ]] || { need golang-go && need_generator; }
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
fi

trap 'rm --recursive --force "$WORK"' EXIT

# A reader of the README installs the Python client with its dependencies. The copy keeps the files of the build out of the checkout.
if [[ " $* " == *' README.md '* ]]; then
  cp --recursive src/client/python "$WORK/client"
  python3 -m venv "$WORK/python"
  "$WORK/python/bin/pip" install --quiet --disable-pip-version-check "$WORK/client" || die "the Python client cannot be installed"
  PATH=$WORK/python/bin:$PATH
fi
[[ -n $IS_RELEASE ]] || cd "$WORK/clone"

# commands FILE: prints the blocks marked `sh` or `python` as a script. All other lines are empty, so that line numbers
# match those of the file. The output of each block goes to a file with the number of its first line.
commands() {
  awk -v is_release="$IS_RELEASE" -v patience="$PATIENCE" '
    /^<!-- not run: .* -->$/ { left_out = NR + 1 }
    /^<!-- file: .* -->$/ { file = $3; print ""; next }
    file && !is_saving { is_saving = 1; print "cat >" file " <<\"FILE\""; next }
    is_saving && /^```/ { is_saving = 0; file = ""; print "FILE"; next }
    is_saving { print; next }
    /^```(sh|python)$/ && NR != left_out {
      inside = 1
      python = /python/
      print "exec >>\"$WORK/outputs/" NR "\" 2>&1" (python ? "; python3 -B - <<\"PYTHON\"" : "")
      next
    }
    inside && /^```/ { inside = 0; print (python ? "PYTHON" : ""); next }
    !inside || /^scripts\/test\.sh/ { print ""; next }
    !is_release && /^scripts\/demo\.sh/ { print ""; next }
    # The next command needs the cluster, which a reader sees become ready.
    /quorate dev.*&$/ { $0 = $0 " timeout " patience " sh -c \"until quorate status; do sleep 0.1; done\" >/dev/null 2>&1" }
    # A loop that waits must not hang the test.
    /^ *until / { $0 = "SECONDS=0; " $0; sub(/; do /, "; do ((SECONDS < " patience ")) || exit; ") }
    { print }
    END { print "touch \"$WORK/outputs/end\"" }' "$1"
}

# Read by the shell of the commands before they begin, and by no shell that they start.
cat >"$WORK/prelude" <<'SH'
unset BASH_ENV
set -o pipefail
trap 'printf "%s\n" "$LINENO" >>"$WORK/failed"' ERR
trap 'trap - ERR; jobs -p | xargs --no-run-if-empty kill; wait' EXIT
SH

# fail REASON: ends the test after the outputs of all blocks.
fail() {
  find "$WORK/outputs" -type f | sort --version-sort | xargs --delimiter='\n' tail --verbose --lines=30
  die "$@"
}

# run FILE: runs all commands of the file in one shell, as a reader who copies them does.
run() {
  local file=$1 refused
  rm --recursive --force "$WORK/outputs" && mkdir "$WORK/outputs"
  : >"$WORK/failed"
  commands "$ROOT/$file" >"$WORK/commands"
  BASH_ENV=$WORK/prelude bash "$WORK/commands" </dev/null || true
  [[ -f $WORK/outputs/end ]] || fail "$file: the commands did not reach their end"
  refused=$(grep --line-number '# refused' "$WORK/commands" | cut --delimiter=: --fields=1 || true)
  diff <(sort --numeric-sort --unique "$WORK/failed") <(printf '%s' "${refused:+$refused$'\n'}" | sort --numeric-sort) >"$WORK/difference" ||
    fail "$file: commands on these lines failed (<) or should have been refused (>):
$(grep '^[<>]' "$WORK/difference")"
  python3 -B "$ROOT/tests/install/outputs.py" "$ROOT/$file" "$WORK/outputs" "$RENEW" || die "if that is meant, QUORATE_RENEW=1 renews the page"
  say "$file: all commands did what it says"
}

CHECKOUT=$PWD
for file in "$@"; do
  # Only the README says how its reader gets the program, and only its reader works in the checkout.
  if [[ $file == README.md ]]; then
    cd "$CHECKOUT"
  else
    PATH=$CHECKOUT/target/bin:$PATH
    cd "$(mktemp --directory "$WORK/page.XXXXXX")"
  fi
  progress "running the commands of $file" 90 run "$file"
done
if [[ -n $IS_RELEASE ]]; then
  cd "$ROOT"
  read -r -a installation < <(grep --only-matching --max-count=1 'cargo install [^`]*' README.md)
  progress "${installation[*]}" 1500 "${installation[@]}"
  "$CARGO_INSTALL_ROOT/bin/quorate" --version
fi
