#!/usr/bin/env bash
# Checks Python files with ruff, those outside tests/ also with mypy, and JavaScript and TypeScript files with eslint. It leaves out
# the files in scripts/lint/exempt.txt. It installs the three tools; eslint needs Node.js 18.18 or newer.
#
#   scripts/lint/lint.sh
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/lib.sh"
help_if_asked "$@"

# mypy reads the types of httpx, which the Python client imports.
PACKAGES=(ruff==0.17.8 "mypy==$MYPY_VERSION" httpx==0.28.1)
TOOLS=$CACHE/lint-$({ say "${PACKAGES[*]}" && python3 --version && cat "$ROOT/scripts/lint/package.json"; } | sha256sum | cut --characters=1-12)

install_tools() {
  { has npm && has_venv; } || install_packages npm python3-venv || return
  install_python "$TOOLS" "${PACKAGES[@]}" &&
    cp "$ROOT/scripts/lint/package.json" "$TOOLS" &&
    npm install --prefix "$TOOLS" --include=dev --ignore-scripts --no-audit --no-fund --loglevel=error >/dev/null &&
    touch "$TOOLS/complete"
}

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
  sources 'pyi?' | each "$TOOLS/bin/ruff" check --quiet --no-cache --config "$ROOT/.ruff.toml" || status=1
  sources 'pyi?' | sed '/^tests\//d' |
    each "$TOOLS/bin/mypy" --strict --follow-imports=silent --no-error-summary --cache-dir "$TOOLS/mypy-cache" || status=1
  sources '[cm]?[jt]s' | each "$TOOLS/node_modules/.bin/eslint" --max-warnings=0 --config "$TOOLS/eslint.config.mjs" || status=1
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

# All checkouts share the tools.
mkdir --parents "$CACHE"
exec {guard}>"$TOOLS.lock"
flock "$guard"
[[ -f $TOOLS/complete ]] || progress "installing ruff, mypy and eslint" 40 install_tools || die "the tools cannot be installed"
cp "$ROOT/scripts/lint/eslint.config.mjs" "$TOOLS"
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-lint.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT
find_known_mistakes
lint "$ROOT"
