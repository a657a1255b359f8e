#!/usr/bin/env bash
# Builds and installs the clients for Python and TypeScript, tests them, and runs the recipes of docs/clients.md in all four languages.
#
#   tests/clients/client-check.sh           each client posts 400 transfers while 2 leaders are killed
#   tests/clients/client-check.sh full      10,000 transfers and 20 leaders; also installs the clients from a folder and from git
#   tests/clients/client-check.sh TEST...   only these tests of tests/clients/check.py, such as `Node` or `-k lock`; `full` can precede them
#
#   QUORATE_BIN           a built binary; with it, nothing is compiled
#   QUORATE_RECIPES       the built example `recipes`; without it, QUORATE_BIN leaves out the recipes in Rust
#   QUORATE_PYTHON        the Python that runs the client (default python3). The tests themselves need python3 in version 3.11
#   QUORATE_CLIENTS_PORT  first of 800 ports (default 18800)
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"

FULL=
export TRANSFERS=400 KILLS=2
case ${1:-} in
  help | --help | -h) usage && exit ;;
  full) FULL=yes TRANSFERS=10000 KILLS=20 && shift ;;
esac
MYPY=$(mypy_folder)/bin/mypy
for tool in "$MYPY" node npm jq; do has "$tool" || die "$tool is missing; see scripts/setup.sh tests"; done
build_binary
if [[ -z ${QUORATE_BIN:-} ]]; then
  cargo_step "building the recipes in Rust" 20 build --release --locked --package quorate --example recipes
  QUORATE_RECIPES=$(dirname "$(binary)")/examples/recipes
fi
QUORATE_BIN=$(realpath "$(binary)")
QUORATE_RECIPES=${QUORATE_RECIPES:+$(realpath "$QUORATE_RECIPES")}
PLAYWRIGHT=$(realpath --canonicalize-missing "$(playwright)")/bin/python
CHROMIUM=$(find_chromium)
[[ -x $PLAYWRIGHT ]] || CHROMIUM=
MYPY=$(realpath "$MYPY")
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-clients.XXXXXX")
export QUORATE_BIN QUORATE_RECIPES QUORATE_CLIENTS_PORT=${QUORATE_CLIENTS_PORT:-18800} PLAYWRIGHT CHROMIUM MYPY WORK

cleanup() {
  local folder
  for folder in "$WORK"/cluster-*/; do
    [[ ! -d $folder ]] || QUORATE_DIR=$folder "$ROOT/scripts/cluster.sh" wipe >/dev/null || true
  done
  rm --recursive --force "$WORK"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

# install_both PYTHON-SOURCE NPM-ARGUMENT...: replaces the installed clients, and imports them.
install_both() {
  rm --recursive --force node_modules/quorate venv/lib/*/site-packages/quorate*
  venv/bin/pip install --quiet --disable-pip-version-check "$1"
  npm install --no-save --no-audit --no-fund --loglevel=error "${@:2}" >/dev/null
  venv/bin/python -c 'from quorate import connect'
  node --input-type=module --eval 'import { connect } from "quorate"'
}

cd "$WORK"
"${QUORATE_PYTHON:-python3}" -m venv venv &
"$ROOT/scripts/package/package-clients.sh" . || { wait && exit 1; }
wait $!
jq '{devDependencies}' "$ROOT/src/client/typescript/package.json" >package.json
cp "$ROOT/tests/clients/driver.mjs" .
if [[ -n $FULL ]]; then
  mkdir --parents repository/src/client
  cp --recursive "$ROOT"/src/client/{python,typescript} repository/src/client
  git -C repository init --quiet --initial-branch=main
  git -C repository add .
  git -C repository -c user.name=test -c user.email=test@localhost commit --quiet --message=clients
  git clone --quiet repository clone
  install_both "git+file://$WORK/repository#subdirectory=src/client/python" --install-links ./clone/src/client/typescript
  install_both repository/src/client/python ./repository/src/client/typescript
  say "both clients can be installed from git and from a folder"
fi
install_both ./quorate-*.whl ./quorate-*.tgz
python3 -B "$ROOT/tests/clients/check.py" --verbose "$@"
