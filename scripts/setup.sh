#!/usr/bin/env bash
# Prepares this machine to build Quorate: checks the tools, installs missing packages where it can (Debian, Ubuntu and similar
# systems, as root or with sudo), and compiles RocksDB once per machine. Prints nothing and changes nothing if all of this is
# already done.
#
#   scripts/setup.sh         what `cargo build` needs
#   scripts/setup.sh first   the same. While it compiles RocksDB, it also starts the unoptimized build of Quorate
#   scripts/setup.sh checks  also what `scripts/test.sh check` and `scripts/test.sh quick` need
#   scripts/setup.sh tests   also what all other tests need, such as a browser
#
# Rust itself is only checked, not installed: see https://rustup.rs.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"

CHECKS=
TESTS=
BESIDE=()
case ${1:-} in
  '') ;;
  checks) CHECKS=yes ;;
  first) BESIDE=(env CARGO_INCREMENTAL=0 cargo build --locked --package quorate --lib) ;;
  tests) CHECKS=yes TESTS=yes ;;
  help | --help | -h) usage && exit ;;
  *) die "$1 is not an option; see --help" ;;
esac

# has_libclang: whether libclang is in a place where bindgen looks for it. Bindgen generates the bindings to RocksDB with it.
has_libclang() {
  local found
  found=$(find ${LIBCLANG_PATH:+"$LIBCLANG_PATH"} /usr/lib/llvm-*/lib /usr/lib/*-linux-gnu /usr/lib64 /usr/local/lib \
    -maxdepth 1 -name 'libclang*.so*' -print -quit 2>/dev/null || true)
  [[ -n $found ]]
}

# missing_packages [required]: the Debian names of missing packages. With `required`, the list omits packages that the tests do
# not need.
missing_packages() {
  has c++ || say g++
  has clang++ || say clang
  has_libclang || say libclang-dev
  has curl || say curl
  [[ -n $CHECKS ]] || return 0
  has shellcheck || say shellcheck
  [[ -n $TESTS ]] || return 0
  has pgrep || say procps
  has_venv || say python3-venv
  python3 -m pip --version >/dev/null 2>&1 || say python3-pip
  has npm || say npm
  has jq || say jq
  has openssl || say openssl
  [[ ${1:-} != required ]] || return 0
  # Some tests need these and are skipped without them: a browser, wrong clocks, network namespaces, and programs that read journals.
  has chromium || has chromium-browser || has google-chrome || say chromium
  has faketime || say faketime
  PATH=$PATH:/usr/sbin has ip || say iproute2
  has hledger || say hledger
  has ledger || say ledger
  has bean-report || say beancount
}

mapfile -t packages < <(missing_packages)
if ((${#packages[@]} > 0)); then
  ! has apt-get || progress "installing ${packages[*]}" 40 install_packages "${packages[@]}" || true
  mapfile -t packages < <(missing_packages required)
  ((${#packages[@]} == 0)) || die "please install (Debian's names): ${packages[*]}"
fi

needed=$(sed --quiet 's/^rust-version = "\(.*\)"/\1/p' "$ROOT/Cargo.toml")
has cargo || die "Rust is not installed: get $needed or newer from https://rustup.rs"
version=$(cd "$ROOT" && rustc --version | cut --delimiter=' ' --fields=2)
if [[ $(printf '%s\n%s\n' "$needed" "$version" | sort --version-sort | head -1) != "$needed" ]]; then
  die "Rust $version is too old: $needed or newer is needed (rustup update)"
fi

if [[ -n $CHECKS ]]; then
  for component in fmt clippy; do
    cargo "$component" --version >/dev/null 2>&1 ||
      die "cargo $component is missing: rustup component add rustfmt clippy"
  done
fi
if [[ -n $TESTS ]]; then
  if [[ ! -x $(schemathesis)/bin/schemathesis ]]; then
    progress "installing schemathesis $SCHEMATHESIS_VERSION" 30 install_python "$(schemathesis)" "schemathesis==$SCHEMATHESIS_VERSION" ||
      die "schemathesis cannot be installed from PyPI"
  fi
  if [[ ! -x $(mypy_folder)/bin/mypy ]]; then
    progress "installing mypy $MYPY_VERSION" 20 install_python "$(mypy_folder)" "mypy==$MYPY_VERSION" || die "mypy cannot be installed from PyPI"
  fi
  if [[ ! -x $(playwright)/bin/python ]]; then
    progress "installing Playwright $PLAYWRIGHT_VERSION" 20 install_python "$(playwright)" "playwright==$PLAYWRIGHT_VERSION" ||
      say "Playwright cannot be installed from PyPI, so the tests in a browser are skipped"
  fi
fi

"$ROOT/scripts/lib/rocksdb.sh" "${BESIDE[@]}"
"$ROOT/scripts/lib/cache.sh" crates
