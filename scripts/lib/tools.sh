# shellcheck shell=bash
# The tools of tests, lints and benchmarks. They come from Debian's packages, or lie in the user's cache, which all checkouts share. Each
# function installs what is missing, and fails if it cannot. `scripts/setup.sh release` calls them in advance.
#
#   QUORATE_CHROMIUM  a browser to use instead of the one on the PATH
#   QUORATE_WEED      the program of SeaweedFS, an S3 server, to use instead of the one on the PATH or from conda-forge

# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

PYTHON_PACKAGES=(
  # Debian has beancount 2. Version 3 has other programs, which write another CSV.
  beancount==3.2.3 beanquery==0.2.0
  grpcio==1.86.1
  # The Python client imports it.
  httptools==0.9.0
  kubernetes-validate==1.37.0
  mypy==2.5.0
  playwright==1.66.1
  ruff==0.17.8
  schemathesis==4.32.5
)

# find_chromium: the path of the browser for the tests, or nothing.
find_chromium() { printf '%s' "${QUORATE_CHROMIUM:-$(command -v chromium || command -v chromium-browser || command -v google-chrome || true)}"; }

faketime_library() { compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1' | sed --quiet 1p; }

# is_installed PACKAGE: whether this machine has what the scripts need from that Debian package, from whatever source.
is_installed() {
  local PATH=$PATH:/usr/sbin
  case $1 in
    beancount) has bean-report ;;
    chromium) [[ -n $(find_chromium) ]] ;;
    default-jdk-headless) has javac ;;
    e2fsprogs) has mke2fs ;;
    etcd-client) has etcdctl ;;
    etcd-server) has etcd ;;
    golang-go) has go ;;
    iproute2) has ip ;;
    libeatmydata1) compgen -G '/usr/lib/*/libeatmydata.so*' >/dev/null ;;
    libfaketime) [[ -n $(faketime_library) ]] ;;
    libjakarta-annotation-api-java) [[ -f /usr/share/java/jakarta-annotation-api.jar ]] ;;
    libprotobuf-dev) protoc --descriptor_set_out=/dev/null google/protobuf/descriptor.proto &>/dev/null ;;
    nginx-light) has nginx ;;
    nodejs) has node ;;
    openssh-client) has ssh ;;
    postgresql) compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null ;;
    procps) has pgrep ;;
    protobuf-compiler) has protoc ;;
    python3-pip) python3 -c 'import pip' 2>/dev/null ;;
    python3-venv) has_venv ;;
    qemu-system-x86) has qemu-system-x86_64 ;;
    systemd-container) has systemd-nspawn ;;
    *) has "$1" ;;
  esac
}

# absent PACKAGE...: prints those of these Debian packages that the machine lacks.
absent() {
  local package
  for package in "$@"; do is_installed "$package" || say "$package"; done
}

# provide PACKAGE...: installs those of these Debian packages that the machine lacks.
provide() {
  local packages
  mapfile -t packages < <(absent "$@")
  ((${#packages[@]} > 0)) || return 0
  progress "installing ${packages[*]}" 40 install_packages "${packages[@]}" >&2 || true
  [[ -z $(absent "$@") ]]
}

# python_tools: prints the folder with the programs of the one Python environment.
python_tools() {
  local folder
  provide python3-venv || return
  folder=$(cached_tool python "$(python3 -c 'import sys; print(sys.base_prefix, sys.version)') ${PYTHON_PACKAGES[*]}" \
    progress "installing the tools for Python" 90 make_python_tools) || return
  say "$folder/bin"
}

make_python_tools() { python3 -m venv "$1" && "$1/bin/pip" install --quiet --disable-pip-version-check "${PYTHON_PACKAGES[@]}"; }

# node_tools: prints the folder whose node_modules has the tools of the lints and of the TypeScript client.
node_tools() {
  local manifest
  provide npm jq || return
  manifest=$(jq --slurp '{private: true, devDependencies: map(.devDependencies) | add}' \
    "$ROOT/scripts/lint/package.json" "$ROOT/src/client/typescript/package.json") || return
  cached_tool node "$manifest" progress "installing the tools for TypeScript" 30 make_node_tools "$manifest"
}

make_node_tools() {
  mkdir "$2" && say "$1" >"$2/package.json" &&
    npm install --prefix "$2" --include=dev --ignore-scripts --no-audit --no-fund --loglevel=error >/dev/null
}

# s3_server: prints the path of the program of SeaweedFS, or else the reason why there is none. Debian has no package of it.
s3_server() {
  local weed=${QUORATE_WEED:-$(command -v weed || true)} folder
  if [[ -z $weed ]]; then
    folder=$(conda_tool seaweedfs=4.18) || { say "weed is not on the PATH, and micromamba cannot install SeaweedFS" && return 1; }
    weed=$folder/weed
  fi
  "$weed" version &>/dev/null || { say "$weed does not run" && return 1; }
  say "$weed"
}

# openapi_generator: prints the Python environment with the version of OpenAPI Generator that docs/languages.md names.
openapi_generator() {
  local package
  provide default-jdk-headless python3-venv || return
  package=$(grep --only-matching 'openapi-generator-cli==[0-9.]*' "$ROOT/docs/languages.md")
  cached_tool openapi-generator "$(python3 -c 'import sys; print(sys.base_prefix, sys.version)') $package" make_openapi_generator "$package"
}

make_openapi_generator() { python3 -m venv "$2" && "$2/bin/pip" install --quiet --disable-pip-version-check "$1"; }

# dotnet_folder: prints the folder with the SDK of .NET and with ASP.NET Core. Debian has no package of them.
dotnet_folder() {
  local folder
  folder=$(conda_tool dotnet=10.0) || return
  say "${folder%/bin}/lib/dotnet"
}

# compose_program: prints the path of Docker Compose.
compose_program() {
  local folder
  folder=$(conda_tool docker-compose) || return
  say "$folder/docker-compose"
}

# kubernetes_folder: prints the folder with kubeadm and the control plane of Kubernetes.
kubernetes_folder() { conda_tool kubernetes-server=1.34; }

# mdbook_program: prints the path of mdBook. Debian 12 has no package of it, and its settings change between minor versions.
mdbook_program() {
  local version=0.5.2 folder
  if [[ $(mdbook --version 2>/dev/null) == "mdbook v${version%.*}."* ]]; then
    command -v mdbook
  elif has micromamba && folder=$(conda_tool "mdbook=$version"); then
    say "$folder/mdbook"
  else
    folder=$(cached_tool mdbook "cargo $version" progress "compiling mdBook" 300 cargo install --locked "mdbook@$version" --root) || return
    say "$folder/bin/mdbook"
  fi
}

# debian_release: prints the name of this machine's release of Debian. A package that is built here may not run on another one.
debian_release() { grep --quiet --line-regexp ID=debian /etc/os-release && sed --quiet 's/^VERSION_CODENAME=//p' /etc/os-release; }

# debian_root PACKAGE...: prints the folder with the files of a minimal Debian that has these packages. It needs root.
debian_root() {
  local release folder
  release=$(debian_release) && [[ $(id --user) == 0 ]] && provide debootstrap || return
  folder=$(cached_tool debian "$release $*" progress "installing a Debian" 80 make_debian_root "$release" "$*") || return
  say "$folder/root"
}

make_debian_root() {
  # Other users must not reach the programs with the set-user-ID bit, because these get no updates.
  mkdir --mode=700 "$3"
  # The mounts of an interrupted run end with their namespace.
  unshare --mount debootstrap --variant=minbase ${2:+"--include=${2// /,}"} "$1" "$3/root" >/dev/null &&
    rm --force "$3"/root/var/cache/apt/archives/*.deb
}

# The systems of the tests in tests/hosts: a server, and the guest of a virtual machine.
server_root() { debian_root systemd systemd-sysv dbus openssh-server sudo ca-certificates curl procps; }
guest_root() { debian_root linux-image-cloud-amd64 iproute2; }

# grpc_python FILE ARGUMENT...: runs Python with grpcio and the helpers of tests/clients/grpc_calls.py.
grpc_python() {
  local tools
  tools=$(python_tools) || die "grpcio cannot be installed from PyPI"
  GRPC_VERBOSITY=error PYTHONPATH=$ROOT/tests/clients:$ROOT/tests/lib "$tools/python" -B -u "$@"
}
