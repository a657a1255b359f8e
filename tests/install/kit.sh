#!/usr/bin/env bash
# Runs the fixtures of docs/application-tests.md with the real clients, and tests the free ports and the clock of `quorate dev`.
#
#   tests/install/kit.sh
#
#   QUORATE_BIN  a built binary to use instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

need nodejs npm python3-pip
need_python_tools
prepare_nodes 200
tolerate_load_with_elections
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-kit.XXXXXX")
export WORK
trap 'rm --recursive --force "$WORK"' EXIT

cd "$WORK"
mkdir bin
ln --symbolic "$QUORATE_BIN" bin/quorate
PATH=$WORK/bin:$PATH
"$ROOT/scripts/package/package-clients.sh" .
python3 -m venv --without-pip venv
"$PYTHON_TOOLS/pip" --python venv/bin/python install --quiet --disable-pip-version-check ./*.whl pytest
say '{}' >package.json
npm install --no-save --no-audit --no-fund --loglevel=error ./*.tgz >/dev/null

python3 "$ROOT/tests/install/kit.py"
