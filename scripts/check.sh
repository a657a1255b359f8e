#!/usr/bin/env bash
# Checks the format, the lints, the documentation, the shell scripts and the layers of the source. Changes nothing.
#
#   scripts/check.sh
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
help_if_asked "$@"

exec "$ROOT/scripts/test.sh" --only format,scripts,lints,other-lints,fault-lints,bench-lints,documentation,rules
