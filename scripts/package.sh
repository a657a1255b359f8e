#!/usr/bin/env bash
# Builds the packages of Quorate in target/packages, and deletes older ones there:
#
#   quorate-VERSION-linux-ARCH.tar.gz   for any Linux system
#   quorate_VERSION_ARCH.deb            for Debian, Ubuntu and similar systems; only built on such a system
#   quorate-VERSION-py3-none-any.whl    the client for Python; only built with pip
#   quorate-VERSION.tgz                 the client for TypeScript; only built with npm
#   SHA256SUMS                          the checksums of all
#
#   scripts/package.sh
#
# The same source and the same binary give the same packages, byte for byte.
#
#   QUORATE_BIN        a built binary to package instead of building one
#   QUORATE_PGO        `no` builds without profile-guided optimization, in half the time
#   CARGO_TARGET_DIR   the folder to use instead of target/
#   DEBFULLNAME, DEBEMAIL  the maintainer that the Debian package names
#   SOURCE_DATE_EPOCH  the time that all files get (default: the time of the last commit)
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"
help_if_asked "$@"

TARGET=${CARGO_TARGET_DIR:-$ROOT/target}
PARTS=$ROOT/scripts/package
# The default address receives no mail, because the domain `invalid` is reserved.
MAINTAINER="${DEBFULLNAME:-Quorate maintainers} <${DEBEMAIL:-maintainers@quorate.invalid}>"
# The files must not depend on the permissions that this user gives to new files.
umask 022

for tool in cargo objdump strip; do has "$tool" || die "$tool is missing"; done
build_fast_binary
version=$("$(binary)" --version)
[[ $version =~ ^quorate\ ([0-9]+\.[0-9]+\.[0-9]+[-+.0-9A-Za-z]*)$ ]] || die "$(binary) is no release: $version"
version=${BASH_REMATCH[1]}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$ROOT" log --max-count=1 --format=%ct)}
export SOURCE_DATE_EPOCH

mkdir --parents "$TARGET"
WORK=$(mktemp --directory "$TARGET/packages.XXXXXX")
trap 'rm --recursive --force "$WORK"' EXIT
NAME=quorate-$version-linux-$(uname --machine)
FILES=$WORK/$NAME

# put MODE PATH: writes standard input to that file of the package.
put() {
  install -D --mode="$1" /dev/stdin "$FILES/$2"
}

# notices: prints the licences of all foreign crates in the binary, because their authors require them to accompany it.
notices() {
  local crate licence name version folder
  cargo metadata --locked --format-version 1 | grep --only-matching '"manifest_path":"[^"]*' | cut --delimiter='"' --fields=4 >"$WORK/manifests"
  cargo tree --locked --package quorate --edges normal,no-proc-macro --no-dedupe --prefix none --format '{p}|{l}' |
    sort --unique >"$WORK/crates"
  while IFS='|' read -r crate licence; do
    read -r name version _ <<<"$crate"
    [[ " ${CRATES[*]} " != *" $name "* ]] || continue
    folder=$(grep --fixed-strings "/$name-${version#v}/Cargo.toml" "$WORK/manifests") ||
      die "$name is neither a foreign crate nor in CRATES of scripts/lib/lib.sh"
    printf '\n==== %s %s: %s ====\n\n' "$name" "${version#v}" "$licence"
    find "${folder%/*}" -maxdepth 2 -type f '(' -iname 'licen[cs]e*' -o -iname 'copyright*' -o -iname 'notice*' ')' -print0 |
      sort --zero-terminated | xargs --null --no-run-if-empty cat
  done <"$WORK/crates"
}

# changelog: prints the entry that Debian's tools expect.
changelog() {
  cat <<TEXT
quorate (${version/-/\~}) unstable; urgency=medium

  * Release $version. CHANGELOG.md has its effects.

 -- $MAINTAINER  $(date --utc --rfc-email --date="@$SOURCE_DATE_EPOCH")
TEXT
}

# collect: puts all files of the package into its folder.
collect() {
  local page unit
  strip --output-file="$WORK/quorate" "$(binary)"
  put 755 usr/bin/quorate <"$WORK/quorate"
  mkdir "$WORK/man"
  "$(binary)" man "$WORK/man"
  for page in "$WORK"/man/*; do
    gzip --best --no-name <"$page" | put 644 "usr/share/man/man1/${page##*/}.gz"
  done
  "$(binary)" completions bash | put 644 usr/share/bash-completion/completions/quorate
  "$(binary)" completions zsh | put 644 usr/share/zsh/vendor-completions/_quorate
  "$(binary)" completions fish | put 644 usr/share/fish/vendor_completions.d/quorate.fish
  "$(binary)" alerts | put 644 usr/share/quorate/alerts.yml
  "$(binary)" dashboard | put 644 usr/share/quorate/dashboard.json
  put 644 usr/share/quorate/quorate.toml <"$PARTS/quorate.toml"
  put 644 etc/needrestart/conf.d/quorate.conf <"$PARTS/needrestart.conf"
  for unit in quorate.service quorate-rehearsal.service quorate-rehearsal.timer; do
    put 644 "usr/lib/systemd/system/$unit" <"$PARTS/$unit"
  done
  # The pages keep their places and stay uncompressed, so that their links work.
  find README.md CHANGELOG.md docs -type f '(' -name '*.md' -o -name '*.svg' -o -name '*.png' ')' |
    while read -r page; do put 644 "usr/share/doc/quorate/$page" <"$page"; done
  printf 'Copyright the authors of Quorate\n' | cat - "$ROOT/LICENSE" | put 644 usr/share/doc/quorate/copyright
  changelog | gzip --best --no-name | put 644 usr/share/doc/quorate/changelog.gz
  notices | gzip --best --no-name | put 644 usr/share/doc/quorate/third-party-licences.gz
}

# symbol_versions: prints a line for each library that the binary needs, and a line for each symbol version that it needs from a
# library.
symbol_versions() {
  objdump --private-headers "$FILES/usr/bin/quorate" | awk '
    $1 == "NEEDED" { print $2 }
    $1 == "required" { library = $3; sub(":", "", library) }
    library != "" && $1 ~ /^0x/ { print library, $4 }'
}

# dependencies ARCH: the Debian packages of the libraries that the binary needs, each with the oldest version that is new enough.
# The package manager has both in the .symbols file of each installed library.
dependencies() {
  symbol_versions >"$WORK/needed"
  cat "/var/lib/dpkg/info/"*":$1.symbols" | awk '
    FILENAME != "-" { needed[$0]; next }
    /^[^ |*]/ { library = $1; package = $2; if (library in needed) { print package, 0; delete needed[library] } }
    split($1, symbol, "@") == 2 && symbol[1] == symbol[2] && (library " " symbol[1] in needed) {
      print package, $2; delete needed[library " " symbol[1]] }
    END { for (missing in needed) { print "no installed package has " missing >"/dev/stderr"; failed = 1 } exit failed }
  ' "$WORK/needed" - | sort --version-sort >"$WORK/packages"
  awk '{ oldest[$1] = $2 } END { for (package in oldest) print package " (>= " oldest[package] ")" }' "$WORK/packages" | sort |
    paste --serial --delimiters=, | sed 's/,/, /g'
}

# build_deb ARCH: builds the Debian package.
build_deb() {
  local root=$WORK/deb
  dependencies "$1" >"$WORK/depends"
  cp --recursive "$FILES" "$root"
  mkdir "$root/DEBIAN"
  cat >"$root/DEBIAN/control" <<TEXT
Package: quorate
Version: ${version/-/\~}
Architecture: $1
Maintainer: $MAINTAINER
Installed-Size: $(du --summarize --apparent-size --block-size=1024 "$FILES" | cut --fields=1)
Depends: $(<"$WORK/depends"), ca-certificates, passwd
Section: database
Priority: optional
Description: strongly consistent, replicated ledger and key-value store
 Several nodes replicate one log with Raft. A write is acknowledged only after
 a majority of them has it on disk. Clients use HTTP and JSON.
TEXT
  (cd "$root" && find etc -type f -printf '/%p\n' | sort) >"$root/DEBIAN/conffiles"
  install --mode=755 "$PARTS/preinst" "$PARTS/postinst" "$PARTS/prerm" "$PARTS/postrm" "$root/DEBIAN"
  find "$root" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
  dpkg-deb --root-owner-group -Zxz --build "$root" "$WORK/out/quorate_${version}_$1.deb" >/dev/null
}

build_tar() {
  local glibc
  glibc=$(symbol_versions | sed --quiet 's/.* GLIBC_\([0-9.]*\)$/\1/p' | sort --version-sort | tail -1)
  # The .deb creates this file in postinst.
  put 644 etc/quorate/quorate.toml <"$PARTS/quorate.toml"
  sed "s/@VERSION@/$version/; s/@GLIBC@/$glibc/" "$PARTS/INSTALL" | put 644 INSTALL
  tar --create --directory "$WORK" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" "$NAME" |
    gzip --best --no-name >"$WORK/out/$NAME.tar.gz"
}

mkdir "$WORK/out"
cd "$ROOT"
progress "collecting files" 5 collect
if has dpkg-deb; then
  progress "building the .deb" 25 build_deb "$(dpkg --print-architecture)"
else
  say "dpkg-deb is missing: no .deb is built"
fi
progress "building the .tar.gz" 5 build_tar
progress "building the clients" 15 "$ROOT/scripts/package/package-clients.sh" "$WORK/out"
(cd "$WORK/out" && sha256sum -- * >"$WORK/SHA256SUMS" && mv "$WORK/SHA256SUMS" .)
rm --recursive --force "$TARGET/packages"
mv "$WORK/out" "$TARGET/packages"
for file in "$TARGET/packages"/*; do say "$file"; done
