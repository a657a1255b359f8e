#!/usr/bin/env bash
# Tests the console and the description of the API in headless Chromium (tests/browser/console.py): opens every page against a
# cluster of three nodes, operates it, stops the leader, and checks what the pages show. Skipped if there is no Chromium.
#
#   tests/browser/browser.sh
#
#   QUORATE_BIN       a built binary to run instead of building one
#   QUORATE_CHROMIUM  a browser to use instead of the one on the PATH
#
# The screenshots are in target/browser.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

TARGET=$(realpath --canonicalize-missing "${CARGO_TARGET_DIR:-$ROOT/target}")
need chromium nginx-light
chromium=$(find_chromium)
need_python_tools
prepare_nodes 210
tolerate_load_with_elections

log=$(mktemp)
"$(binary)" dev --nodes 3 --port "$PORT" >"$log" 2>&1 &
cluster=$!
trap 'kill -INT "$cluster" 2>/dev/null; wait "$cluster" 2>/dev/null || true; rm --force "$log"' EXIT
is_ready() { grep --quiet 'ready after' "$log" || ! kill -0 "$cluster" 2>/dev/null; }
if ! wait_until "$PATIENCE" is_ready || ! kill -0 "$cluster" 2>/dev/null; then
  cat "$log" >&2
  die "the cluster does not start"
fi
"$PYTHON_TOOLS/python" "$ROOT/tests/browser/console.py" "$chromium" "http://127.0.0.1:$PORT" "$TARGET/browser" ||
  die "the console fails; the screenshots are in $TARGET/browser"
