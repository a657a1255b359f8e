# shellcheck shell=bash
# Shared parts of the scripts in this folder, which test Quorate on real systems.

# shellcheck source=tests/lib/hosts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/hosts.sh"
case ${1:-} in help | --help | -h) usage && exit ;; esac
[[ $(id --user) == 0 ]] || skip "only root can boot hosts, mount disks and run containers"

# Mounts, loop devices, networks and processes end with the namespaces of `with_hosts`. Only files and control groups outlast them.
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-hosts.XXXXXX")
CGROUP=${WORK##*/}
export WORK CGROUP
remove_rig() {
  find /sys/fs/cgroup/{,*/}"$CGROUP" -depth -type d -delete 2>/dev/null || true
  rm --recursive --force --one-file-system "$WORK"
}
trap remove_rig EXIT
trap 'exit 130' INT TERM

# need_root NAME FUNCTION: exports the folder that this function of scripts/lib/tools.sh prints, or skips the test.
need_root() {
  local folder
  folder=$("$2") || skip "debootstrap cannot install a Debian, or this machine runs another system"
  export "$1=$folder"
}

# need_package: sets PACKAGE to the Debian package of the program, and prepares the nodes.
need_package() {
  PACKAGE=${QUORATE_PACKAGE:-}
  prepare_nodes 210
  if [[ -z $PACKAGE ]]; then
    # Other tests replace the packages in target/. The usual compression would take longer than all the rest.
    CARGO_TARGET_DIR=$WORK DPKG_DEB_COMPRESSOR_LEVEL=0 "$ROOT/scripts/package.sh" >/dev/null
    PACKAGE=$(echo "$WORK"/packages/*.deb)
  fi
  PACKAGE=$(realpath "$PACKAGE")
  export PACKAGE
}

# count_rounds [ROUNDS]: exports the only argument of a script.
count_rounds() {
  [[ $# -le 1 && ${1:-3} =~ ^[1-9][0-9]*$ ]] || die "takes only a number of rounds; see --help"
  export ROUNDS=${1:-3}
}
