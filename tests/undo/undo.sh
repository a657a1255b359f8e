#!/usr/bin/env bash
# Tests `quorate undo`: each kind of wrong payment, and many of them among ten times as many good ones while the leader is killed.
#
#   tests/undo/undo.sh [TEST...]
#
#   QUORATE_BIN             a built binary to run instead of building one
#   QUORATE_UNDO_TRANSFERS  the number of those wrong transfers, at least 1000 (default: 1000)
#   QUORATE_UNDO_SEED       the seed of the payments whose tokens are undone in every order (default: 1)
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
case ${1:-} in
  help | --help | -h) usage && exit ;;
esac

export WRONG_TRANSFERS=${QUORATE_UNDO_TRANSFERS:-1000} UNDO_SEED=${QUORATE_UNDO_SEED:-1}
prepare_nodes 300
tolerate_load
python3 "$ROOT/tests/undo/check.py" "$@"
