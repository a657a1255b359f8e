#!/usr/bin/env bash
# Builds the manual as a web site with navigation and search. The site needs no server: open the file that the script prints.
#
#   scripts/site.sh [FOLDER]  writes the site to this folder, by default target/site. It replaces an earlier site there
#
# The script uses mdBook. It takes a fitting version from the PATH, or installs one into the user's cache: with micromamba if that is
# there, and otherwise with cargo, which takes some minutes.
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/tools.sh"
case ${1:-} in
  help | --help | -h) usage && exit ;;
  -*) die "$1 is not an option; see --help" ;;
esac
(($# <= 1)) || die "takes one folder at most; see --help"

SITE=$(realpath --canonicalize-missing "${1:-$BUILD_DIR/site}")
# mdBook empties its folder.
[[ ! -e $SITE || -z $(ls --almost-all "$SITE") || -f $SITE/docs/how-it-works.html ]] || die "$SITE is neither empty nor an earlier site"
MDBOOK=$(mdbook_program) || die "mdBook cannot be installed"
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-site.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT
cd "$ROOT"

# summary: prints the navigation of the site. It has the headings of docs/README.md, and the first link in each row of its tables.
summary() {
  printf '%s\n' '[Quorate](README.md)' '[Contents](docs/README.md)'
  sed --quiet --regexp-extended '
    s/^## (.*)/\n# \1\n/p
    s/^\| \[([^]]*)\]\(\.\.\/([^)]*)\).*/- [\1](\2)/p
    s/^\| \[([^]]*)\]\(([^)]*)\).*/- [\1](docs\/\2)/p' docs/README.md
}

# The pages keep their places in the repository, so that the same links work there and on the site.
mkdir "$WORK/src"
mapfile -t linked < <({
  grep --no-filename --only-matching --perl-regexp '\]\(\.\./\K[^)#]+' docs/*.md
  grep --no-filename --only-matching --perl-regexp '\]\(\.\./\.\./\K[^)#]+' docs/reference/*.md
} | sort --unique)
cp --recursive --parents docs LICENSE "${linked[@]}" "$WORK/src"
# In the repository, these two pages have only their introductions. The rest follows from other files.
{ echo && scripts/site/routes.py; } >>"$WORK/src/docs/reference/routes.md"
{ echo && scripts/test.sh --tables; } >>"$WORK/src/docs/steps.md"
summary >"$WORK/src/SUMMARY.md"
cp scripts/site/{book.toml,site.css} "$WORK"
MDBOOK_LOG=warn "$MDBOOK" build "$WORK" --dest-dir "$SITE"
say "$SITE/index.html"
