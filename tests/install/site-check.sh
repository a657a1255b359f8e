#!/usr/bin/env bash
# Builds the site of the manual. Fails if a link on it leads nowhere, if a page of docs/ is not on it, or if a generated page lacks its
# content.
#
#   tests/install/site-check.sh
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"
cd "$ROOT"

mdbook_program >/dev/null || skip "mdBook cannot be installed"
SITE=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-site-check.XXXXXX")
trap 'rm --recursive --force "$SITE"' EXIT
scripts/site.sh "$SITE" >/dev/null

for page in docs/*.md docs/*/*.md; do
  [[ -f $SITE/${page%.md}.html ]] || die "$page is not on the site: add it to a table of docs/README.md"
done
grep --quiet '<code>POST /v1/transfers</code>' "$SITE/docs/reference/routes.html" || die "the site has no routes"
grep --quiet '<code>short-faults</code>' "$SITE/docs/steps.html" || die "the site has no steps"
grep --quiet 'normal side' "$SITE"/searchindex*.js || die "the site has no index for its search"
python3 tests/install/links.py "$SITE"

for target in gone.html README.html#gone ../outside.html; do
  say "<a href=\"$target\">" >"$SITE/broken.html"
  ! python3 tests/install/links.py "$SITE" 2>/dev/null || die "the broken link to $target was not found"
done
say "the site has all pages, and all its links lead somewhere"
