#!/usr/bin/env bash
# Tests the console and the description of the API in headless Chromium (tests/browser/console.py): opens every page against a
# cluster of three nodes, operates it, stops the leader, and checks what the pages show. One test uses Firefox behind nginx. Skipped
# if a browser cannot be installed.
#
#   tests/browser/browser.sh [TEST...]    only these tests, such as order or support
#
#   QUORATE_BIN       a built binary to run instead of building one
#   QUORATE_CHROMIUM  a browser to use instead of the one on the PATH
#
# The screenshots are in target/browser.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
case ${1:-} in help | -*) help_if_asked "$1" ;; esac

TARGET=$(realpath --canonicalize-missing "${CARGO_TARGET_DIR:-$ROOT/target}")
need chromium firefox-esr
need_deployment
chromium=$(find_chromium)
need_python_tools
prepare_nodes 220
tolerate_load_with_elections

# The nodes that tests start by themselves take the lowest ports.
first_port=$((PORT + 50))
log=$(mktemp)
"$(binary)" dev --nodes 3 --port "$first_port" >"$log" 2>&1 &
cluster=$!
trap 'kill -INT "$cluster" 2>/dev/null; wait "$cluster" 2>/dev/null || true; rm --force "$log"' EXIT
is_ready() { grep --quiet 'ready after' "$log" || ! kill -0 "$cluster" 2>/dev/null; }
if ! wait_until "$PATIENCE" is_ready || ! kill -0 "$cluster" 2>/dev/null; then
  cat "$log" >&2
  die "the cluster does not start"
fi
"$PYTHON_TOOLS/python" "$ROOT/tests/browser/console.py" "$chromium" "http://127.0.0.1:$first_port" "$TARGET/browser" "$@" ||
  die "the console fails; the screenshots are in $TARGET/browser"
