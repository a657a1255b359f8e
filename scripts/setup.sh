#!/usr/bin/env bash
# Prepares this machine to build Quorate: checks the tools, installs missing packages where it can (Debian, Ubuntu and similar
# systems, as root or with sudo), and compiles RocksDB once per machine. Prints nothing and changes nothing if all of this is
# already done.
#
#   scripts/setup.sh          what `cargo build` needs
#   scripts/setup.sh first    the same. While it compiles RocksDB, it also starts the unoptimized build of Quorate
#   scripts/setup.sh core     also what `scripts/test.sh` needs. While it compiles RocksDB, it also starts the build of the tests
#   scripts/setup.sh release  also the tools of all other tests, such as a browser, PostgreSQL, etcd, Kubernetes and podman
#
# Each test outside the core also installs its own tools. A tool that cannot be installed is named, and its tests are skipped. The S3 server
# and Kubernetes need micromamba. Rust itself is only checked, not installed: see https://rustup.rs.
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/tools.sh"

CORE=
RELEASE=
BESIDE=()
case ${1:-} in
  '') ;;
  first) BESIDE=(env CARGO_INCREMENTAL=0 cargo build --locked --package quorate --lib) ;;
  # With a test among the targets, the crates get the features that all tests need. This one links no RocksDB.
  core) CORE=yes BESIDE=(env CARGO_INCREMENTAL=0 cargo build --locked --lib --test machine) ;;
  release) CORE=yes RELEASE=yes ;;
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
  [[ -n $CORE ]] || return 0
  absent shellcheck git procps python3-venv jq openssl
  [[ -n $RELEASE && ${1:-} != required ]] || return 0
  absent python3-pip npm chromium faketime libfaketime iproute2 hledger ledger beancount postgresql etcd-server etcd-client prometheus \
    protobuf-compiler libprotobuf-dev nginx-light haproxy openssh-client debootstrap systemd-container podman runc iptables e2fsprogs \
    libeatmydata1 qemu-system-x86 firefox-esr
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

if [[ -n $CORE ]]; then
  for component in fmt clippy; do
    cargo "$component" --version >/dev/null 2>&1 ||
      die "cargo $component is missing: rustup component add rustfmt clippy"
  done
fi
if [[ -n $RELEASE ]]; then
  python_tools >/dev/null || say "the tools for Python cannot be installed from PyPI"
  node_tools >/dev/null || say "the tools for TypeScript cannot be installed from npm"
  mdbook_program >/dev/null || say "mdBook cannot be installed"
  { provide golang-go libjakarta-annotation-api-java && openapi_generator && dotnet_folder; } >/dev/null ||
    say "the tools for generated clients cannot be installed"
  reason=$(s3_server) || say "there is no S3 server: $reason"
  compose_program >/dev/null || say "Docker Compose cannot be installed from conda-forge"
  [[ -n ${KUBE_BIN:-} ]] || kubernetes_folder >/dev/null || say "Kubernetes cannot be installed from conda-forge"
  { server_root && debian_root && guest_root; } >/dev/null || say "the systems of tests/hosts need root, Debian and debootstrap"
fi

"$ROOT/scripts/lib/rocksdb.sh" "${BESIDE[@]}"
"$ROOT/scripts/lib/cache.sh" crates
