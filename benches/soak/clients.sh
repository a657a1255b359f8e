#!/usr/bin/env bash
# Measures the clients for Python and TypeScript beside those of an earlier commit, with three nodes, and beside PostgreSQL's usual drivers,
# with a synchronous standby: the rate and the CPU time of a transfer, alone and with 64 in flight. Then each client gets 5,000 calls at once,
# with twice the time that they need 64 at a time.
#
#   benches/soak/clients.sh [COMMIT]    the default is release 0.1.7, to which the bounds refer
#
#   PG_BIN       the folder with the programs of another release of PostgreSQL
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/lib/testbed.sh"
# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"
help_if_asked "$@"

EARLIER=${1:-fcb12168}

provide nodejs npm python3-pip python3-venv || die "Node.js, npm and pip cannot be installed"
prepare_nodes 200
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-clients.XXXXXX")
DIR=$WORK
trap 'stop_postgres; rm --recursive --force "$WORK"' EXIT

# install_clients SOURCE FOLDER: installs the packages of the checkout SOURCE as a user would.
install_clients() {
  mkdir "$2"
  "$1/scripts/package/package-clients.sh" "$2"
  python3 -m venv --without-pip "$2/venv"
  python3 -m pip --python "$2/venv/bin/python" install --quiet --disable-pip-version-check "$2"/quorate-*.whl "$PSYCOPG"
  npm install --prefix "$2" --no-audit --no-fund --loglevel=error "$2"/quorate-*.tgz "$NODE_PG" >/dev/null
  cp "$ROOT"/benches/soak/client_load.{py,mjs} "$2"
}

mkdir "$WORK/source"
git -C "$ROOT" archive "$EARLIER" Cargo.toml LICENSE scripts src/client | tar --extract --directory "$WORK/source"
install_clients "$WORK/source" "$WORK/earlier"
install_clients "$ROOT" "$WORK/present"
install_postgres
start_postgres
sql --file "$ROOT/benches/compare/postgres.sql"
say "${VERSIONS[postgres]}"
PG_BIN=$PG_BIN PYTHONPATH=$PYTHONPATH:$ROOT/benches/wide python3 -B "$ROOT/benches/soak/clients.py" "$WORK" "$PG_PORT" "${PIDS[postgres]}"
