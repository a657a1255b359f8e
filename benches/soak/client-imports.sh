#!/usr/bin/env bash
# Installs the clients for Python and TypeScript, and measures the CPU time of their imports. The fastest of five may take 0.2 s.
#
#   benches/soak/client-imports.sh
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/tools.sh"
help_if_asked "$@"

SECONDS_MAX=0.2

provide nodejs npm python3-pip python3-venv || die "Node.js, npm and pip cannot be installed"
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-imports.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT
cd "$WORK"
"$ROOT/scripts/package/package-clients.sh" .
python3 -m venv venv
venv/bin/pip install --quiet --disable-pip-version-check ./quorate-*.whl
npm install --prefix . --no-audit --no-fund --loglevel=error ./quorate-*.tgz >/dev/null

# measure LANGUAGE COMMAND...: the command prints the seconds of one import.
measure() {
  local seconds
  seconds=$(for _ in {1..5}; do "${@:2}" || exit; done | sort --general-numeric-sort | sed --quiet 1p)
  check_row "import in $1, s (at most $SECONDS_MAX)" "$seconds" "$seconds <= $SECONDS_MAX"
}

measure Python venv/bin/python -c 'import time; began = time.process_time(); import quorate; print(f"{time.process_time() - began:.3f}")'
measure TypeScript node --eval '
  const began = process.cpuUsage();
  import("quorate").then(() => { const used = process.cpuUsage(began); console.log(((used.user + used.system) / 1e6).toFixed(3)); })'
all_hold
