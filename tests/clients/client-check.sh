#!/usr/bin/env bash
# Builds and installs the clients for Python and TypeScript, and tests them. Also tests the rules of all clients with Rust and the command
# line, runs the recipes of docs/clients.md in all four languages, and sends printed amounts back through each door.
#
#   tests/clients/client-check.sh           each client posts 400 transfers while 2 leaders are killed
#   tests/clients/client-check.sh release   10,000 transfers and 20 leaders; also installs the clients from a folder and from git
#   tests/clients/client-check.sh TEST...   only these tests of tests/clients/check.py, such as `Node` or `-k lock`; `release` can precede them
#
#   QUORATE_BIN      a built binary; with it, nothing is compiled
#   QUORATE_RECIPES  the built example `recipes`, with `client-driver` beside it; without it, QUORATE_BIN skips the tests of Rust
#   QUORATE_PYTHON   the Python that runs the client (default python3). The tests themselves need python3 in version 3.11
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"

FULL=
export TRANSFERS=400 KILLS=2
case ${1:-} in
  help | --help | -h) usage && exit ;;
  release) FULL=yes TRANSFERS=10000 KILLS=20 && export TESTBED_RELEASE=yes && shift ;;
esac
need nodejs npm python3-pip
need_python_tools
NODE_TOOLS=$(node_tools) || skip "the tools for TypeScript cannot be installed from npm"
provide chromium || true
CHROMIUM=$(find_chromium)
POSTGRES=$(postgres_folder 2>/dev/null) || POSTGRES=
CLIENT_PYTHON=${QUORATE_PYTHON:-python3}
RECIPES=${QUORATE_RECIPES:+$(realpath "$QUORATE_RECIPES")}
if [[ -z ${QUORATE_BIN:-} && -z $RECIPES ]]; then
  build_binary
  cargo_step "building the recipes in Rust" 20 build --release --locked --package quorate --example recipes --example client-driver
  RECIPES=$(realpath "$(dirname "$(binary)")/examples/recipes")
fi
prepare_nodes 1000
tolerate_load
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-clients.XXXXXX")
export PYTHON_TOOLS NODE_TOOLS CHROMIUM POSTGRES RECIPES WORK
trap 'rm --recursive --force "$WORK"' EXIT
trap 'exit 130' INT TERM

# install_both PYTHON-SOURCE NPM-ARGUMENT...: replaces the installed clients, and imports them.
install_both() {
  rm --recursive --force node_modules/quorate venv/lib/*/site-packages/quorate*
  "$PYTHON_TOOLS/pip" --python venv/bin/python install --quiet --disable-pip-version-check "$1"
  npm install --no-save --no-audit --no-fund --loglevel=error "${@:2}" >/dev/null
  venv/bin/python -c 'from quorate import connect'
  node --input-type=module --eval 'import { connect } from "quorate"'
}

cd "$WORK"
"$CLIENT_PYTHON" -m venv --without-pip venv
"$ROOT/scripts/package/package-clients.sh" .
say '{}' >package.json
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
python3 "$ROOT/tests/clients/check.py" "$@"
