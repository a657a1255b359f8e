#!/usr/bin/env bash
# Prepares this machine to build Quorate: checks the tools, installs missing packages where it can (Debian, Ubuntu and similar
# systems, as root or with sudo), and compiles RocksDB once per machine. Prints nothing and changes nothing if all of this is
# already done.
#
#   scripts/setup.sh          what `cargo build` needs
#   scripts/setup.sh first    the same. While it compiles RocksDB, it also starts the unoptimized build of Quorate
#   scripts/setup.sh checks   also what `scripts/test.sh check` and `scripts/test.sh quick` need
#   scripts/setup.sh tests    also what `scripts/test.sh` needs, such as a browser, PostgreSQL, etcd, an S3 server and Prometheus
#   scripts/setup.sh release  also what `scripts/test.sh release` needs, such as nginx, sshd and Kubernetes
#
# A tool of the tests that cannot be installed is named, and its tests are skipped. The S3 server and Kubernetes need micromamba.
# Rust itself is only checked, not installed: see https://rustup.rs.
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/tools.sh"

CHECKS=
TESTS=
RELEASE=
BESIDE=()
case ${1:-} in
  '') ;;
  checks) CHECKS=yes ;;
  first) BESIDE=(env CARGO_INCREMENTAL=0 cargo build --locked --package quorate --lib) ;;
  tests) CHECKS=yes TESTS=yes ;;
  release) CHECKS=yes TESTS=yes RELEASE=yes ;;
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

# missing_packages [required]: the Debian names of missing packages. With `required`, the list omits packages whose tests can
# be skipped.
missing_packages() {
  has c++ || say g++
  has clang++ || say clang
  has_libclang || say libclang-dev
  has curl || say curl
  [[ -n $CHECKS ]] || return 0
  has shellcheck || say shellcheck
  [[ -n $TESTS ]] || return 0
  absent procps python3-venv python3-pip npm jq openssl
  [[ ${1:-} != required ]] || return 0
  absent chromium faketime iproute2 hledger ledger beancount postgresql etcd-server etcd-client prometheus protobuf-compiler libprotobuf-dev
  [[ -z $RELEASE ]] || absent nginx-light openssh-server libfaketime
}

mapfile -t packages < <(missing_packages)
if ((${#packages[@]} > 0)); then
  ! has apt-get || progress "installing ${packages[*]}" 40 install_packages "${packages[@]}" || true
  mapfile -t packages < <(missing_packages required)
  ((${#packages[@]} == 0)) || die "please install (Debian's names): ${packages[*]}"
  mapfile -t packages < <(missing_packages)
  ((${#packages[@]} == 0)) || say "some tests need these packages (Debian's names): ${packages[*]}"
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
  python_tools >/dev/null || say "the tools for Python cannot be installed from PyPI"
  node_tools >/dev/null || say "the tools for TypeScript cannot be installed from npm"
  reason=$(s3_server) || say "there is no S3 server: $reason"
fi
if [[ -n $RELEASE ]]; then
  [[ -n ${KUBE_BIN:-} ]] || kubernetes_folder >/dev/null || say "Kubernetes cannot be installed from conda-forge"
fi

"$ROOT/scripts/lib/rocksdb.sh" "${BESIDE[@]}"
"$ROOT/scripts/lib/cache.sh" crates
