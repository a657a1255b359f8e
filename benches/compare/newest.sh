# shellcheck shell=bash
# Finds the newest releases of the systems that scripts/bench.sh measures. A stable distribution has releases that are years old, and a
# comparison with those would flatter Quorate. The releases are only unpacked, so the machine's own packages stay as they are.
#
# Each function newest_NAME sets the variable that benches/compare/peers.sh reads, unless the user has set it. If the function fails, the
# release of the machine is measured.

# apt_of_testing COMMAND...: runs a command of apt that knows only Debian's distribution `testing`, at the mirror of this machine.
apt_of_testing() {
  "$1" --option "Dir::Etc::SourceList=$DIR/apt/sources.list" --option Dir::Etc::SourceParts=- --option "Dir::State::Lists=$DIR/apt/lists" \
    --option "Dir::Cache=$DIR/apt/cache" --option "APT::Sandbox::User=$(id --user --name)" "${@:2}"
}

# from_testing PACKAGE: prints a folder with the files of that package of Debian's distribution `testing`.
from_testing() {
  local mirror version
  if [[ ! -d $DIR/apt ]]; then
    # shellcheck disable=SC2016  # a field of apt
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed --quiet 1p)
    [[ -n $mirror ]] || return
    mkdir --parents "$DIR"/apt/{lists/partial,cache}
    say "deb [target=Packages] $mirror testing main" >"$DIR/apt/sources.list"
    apt_of_testing apt-get update --quiet=2 >&2 || return
  fi
  version=$(apt_of_testing apt-cache madison "$1" | awk 'NR == 1 { print $3 }')
  [[ -n $version ]] && cached_tool "$1" "$version" unpack_from_testing "$1=$version"
}

unpack_from_testing() {
  mkdir "$2" && (cd "$2" && apt_of_testing apt-get download --quiet=2 "$1" && dpkg-deb --extract ./*.deb . && rm ./*.deb)
}

newest_etcd() {
  local folder
  [[ -z ${ETCD:-} ]] || return 0
  folder=$(from_testing etcd-server) && "$folder/usr/bin/etcd" --version >/dev/null && ETCD=$folder/usr/bin/etcd
}

# The libraries of ZooKeeper remain those of the machine.
newest_zookeeper() {
  local folder
  [[ -z ${ZOOKEEPER_JARS:-} ]] || return 0
  folder=$(from_testing libzookeeper-java) && ZOOKEEPER_JARS=$folder/usr/share/java
}

# Debian's build needs a newer C library, and that of conda-forge does not. Root runs the server as another user, who cannot read root's
# cache, so the programs lie beside the data.
newest_postgres() {
  [[ -z ${PG_BIN:-} ]] || return 0
  run_micromamba postgresql "$DIR/postgres-programs" >&2 && PG_BIN=$DIR/postgres-programs/bin
}
