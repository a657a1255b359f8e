#!/usr/bin/env bash
# Builds the wheel of the Python client and the npm archive of the TypeScript client. scripts/package.sh calls it.
#
#   scripts/package/package-clients.sh FOLDER
#
# A package is left out if pip or npm is missing.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/lib.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac
[[ $# -eq 1 && -d $1 ]] || die "name one existing folder for the packages; see --help"
OUT=$(realpath "$1")
umask 022

# The manifests state the version themselves, because an installation from git runs no script of ours.
version=$(sed --quiet 's/^version = "\(.*\)"$/\1/p' "$ROOT/Cargo.toml")
for manifest in python/pyproject.toml typescript/package.json; do
  grep --quiet --fixed-strings --regexp="version = \"$version\"" --regexp="\"version\": \"$version\"" "$ROOT/src/client/$manifest" ||
    die "src/client/$manifest must have the version of the server, $version"
done

# The builds leave files behind, so they work on a copy.
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-package.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT
tar --create --directory "$ROOT/src/client" --exclude=node_modules --exclude=dist python typescript | tar --extract --directory "$WORK"
for client in python typescript; do cp "$ROOT/LICENSE" "$WORK/$client"; done

if python3 -m pip --version >/dev/null 2>&1; then
  python3 -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$OUT" "$WORK/python"
else
  say "pip is missing: no wheel is built"
fi
if has npm; then
  cd "$WORK/typescript"
  # The archive needs no script, and npm would warn its users of one.
  { npm run prepare && npm pkg delete scripts devDependencies && npm pack --pack-destination "$OUT"; } >"$WORK/log" 2>&1 ||
    die "npm cannot build its archive: $(<"$WORK/log")"
else
  say "npm is missing: no npm archive is built"
fi
