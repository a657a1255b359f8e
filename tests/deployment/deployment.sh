#!/usr/bin/env bash
# Tests the reference deployment of docs/deployment.md behind Debian's nginx and HAProxy, with the command line, the clients for Python and
# TypeScript, curl and the console. Installs what it needs.
#
#   tests/deployment/deployment.sh           nodes fail and restart, responses are lost, and downloads are cut
#   tests/deployment/deployment.sh TEST...   only these tests of tests/deployment/check.py, such as `Failures` or `-k cut`
#
#   QUORATE_BIN       a built binary to run instead of building one
#   QUORATE_CHROMIUM  a browser to use instead of the one on the PATH
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac

need_deployment
need curl nodejs npm python3-pip chromium
need_python_tools
CHROMIUM=$(find_chromium)
prepare_nodes 280
tolerate_load_with_elections
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-deployment.XXXXXX")
export CHROMIUM WORK
trap 'rm --recursive --force "$WORK"' EXIT
trap 'exit 130' INT TERM

cd "$WORK"
"$ROOT/scripts/package/package-clients.sh" .
python3 -m venv --without-pip venv
"$PYTHON_TOOLS/pip" --python venv/bin/python install --quiet --disable-pip-version-check ./quorate-*.whl
say '{}' >package.json
npm install --no-save --no-audit --no-fund --loglevel=error ./quorate-*.tgz >/dev/null
cp "$ROOT/tests/clients/driver.mjs" .
PYTHONPATH=$PYTHONPATH:$ROOT/tests/clients "$PYTHON_TOOLS/python" "$ROOT/tests/deployment/check.py" "$@"
