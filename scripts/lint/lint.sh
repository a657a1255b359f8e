#!/usr/bin/env bash
# Checks Python files with ruff, those outside tests/ also with mypy, and JavaScript and TypeScript files with eslint. It leaves out
# the files in scripts/lint/exempt.txt. It installs the three tools; eslint needs Node.js 18.18 or newer.
#
#   scripts/lint/lint.sh
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/tools.sh"
help_if_asked "$@"

# sources ENDINGS: the files below the current folder that are neither exempt nor generated. An archive of the source has no git to ask.
sources() {
  find . -regextype posix-extended \
    -type d \( -regex '\./\.(git|cargo|quorate)|.*/(target|node_modules|typescript/dist)' -o -exec test -e '{}/pyvenv.cfg' \; \) -prune \
    -o -type f -regex ".*\.($1)" -printf '%P\n' |
    { grep --invert-match --line-regexp --fixed-strings --file="$ROOT/scripts/lint/exempt.txt" || true; }
}

each() { xargs --no-run-if-empty --delimiter='\n' "$@"; }

# lint FOLDER: runs all three tools, and fails if one of them does.
lint() (
  cd "$1"
  status=0
  sources 'pyi?' | each "$PYTHON_TOOLS/ruff" check --quiet --no-cache --config "$ROOT/.ruff.toml" || status=1
  sources 'pyi?' | sed '/^tests\//d' |
    each "$PYTHON_TOOLS/mypy" --strict --follow-imports=silent --no-error-summary --cache-dir "$PYTHON_TOOLS/../lint-cache" || status=1
  sources '[cm]?[jt]s' | each "$NODE_TOOLS/node_modules/.bin/eslint" --max-warnings=0 --config "$NODE_TOOLS/eslint.config.mjs" || status=1
  exit "$status"
)

# A wrong pattern or configuration would let every file pass, so each tool must first find a known mistake.
find_known_mistakes() {
  local output rule
  printf 'import os\n\n\ndef untyped(value):\n    return value\n' >"$WORK/wrong.py"
  say 'missing();' >"$WORK/wrong.js"
  say 'export let value: any;' >"$WORK/wrong.ts"
  ! output=$(lint "$WORK" 2>&1) || die "files with known mistakes have passed"
  for rule in 'imported but unused' no-untyped-def no-undef no-explicit-any; do
    [[ $output == *"$rule"* ]] || die "the known mistake '$rule' was not found: $output"
  done
}

PYTHON_TOOLS=$(python_tools) || skip "ruff and mypy cannot be installed from PyPI"
NODE_TOOLS=$(node_tools) || skip "eslint cannot be installed from npm"
# All checkouts share the cache of mypy, and the place from which the configuration of eslint finds its imports.
exec {guard}>"$CACHE/lint.lock"
flock "$guard"
cp "$ROOT/scripts/lint/eslint.config.mjs" "$NODE_TOOLS"
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-lint.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT
find_known_mistakes
lint "$ROOT"
