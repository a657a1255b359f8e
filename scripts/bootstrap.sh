#!/usr/bin/env bash
# Sets up a cluster over ssh, and changes its hosts later. On each host, the script installs the package, a certificate and the
# common settings, and starts the service. The nodes then form or join the cluster by themselves (the setting `join`).
#
#   scripts/bootstrap.sh [OPTION...] HOST...             makes a cluster of these hosts
#   scripts/bootstrap.sh [OPTION...] --add HOST          adds a host
#   scripts/bootstrap.sh [OPTION...] --replace OLD HOST  replaces a node by a new one; OLD is a host or a node id
#   scripts/bootstrap.sh [OPTION...] --upgrade           installs the package and the settings on all hosts, and restarts one node
#                                                        after the other, so that the cluster keeps serving
#   scripts/bootstrap.sh [OPTION...] --restore [FLAG...] sets up all hosts again after their loss, with the data of the backups. The
#                                                        flags are those of `quorate restore`, such as --at and --cluster
#
# HOST is the name or the IPv4 address by which ssh, the clients and the other nodes reach the host. If the disk of a host is lost,
# `--replace HOST HOST` makes a new node on it. Every command can be repeated, and continues where the last one stopped.
#
#   --yes            does not ask before it changes the hosts
#   --dir DIR        folder on this machine for settings, certificates and the list of hosts (default: quorate-cluster)
#   --package FILE   the Debian package to install (default: the one that scripts/package.sh builds)
#   --ssh COMMAND    the command that connects to a host, as root or as a user with sudo (default: ssh)
#   --start COMMAND  the command that starts the node on a host without systemd
#   --stop COMMAND   the command that stops it there
#
# The script creates the settings DIR/quorate.toml. Change them there, and repeat the command to copy them to the hosts. Running nodes
# read them at their next start. Keep DIR secret, because it contains the keys of the cluster. If DIR has the files backup.key or
# backup.env (docs/backups.md), they are copied to /etc/quorate too.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"

CLIENT_PORT=7001
PEER_PORT=7101
READY_SECONDS=120

DIR=quorate-cluster
PACKAGE=
SSH=(ssh)
START=
STOP=
YES=
ACTION=create
RESTORE_FLAGS=()

while (($# > 0)); do
  case $1 in
    help | --help | -h) usage && exit ;;
    --yes) YES=yes ;;
    --add) ACTION=add ;;
    --replace) ACTION=replace ;;
    --upgrade) ACTION=upgrade ;;
    --restore) ACTION=restore && shift && break ;;
    --dir | --package | --ssh | --start | --stop)
      (($# > 1)) || die "$1 needs a value; see --help"
      case $1 in
        --dir) DIR=$2 ;;
        --package) PACKAGE=$2 ;;
        --ssh) read -r -a SSH <<<"$2" ;;
        --start) START=$2 ;;
        --stop) STOP=$2 ;;
      esac
      shift
      ;;
    -*) die "there is no option $1; see --help" ;;
    *) break ;;
  esac
  shift
done
case $ACTION in
  create) (($# > 0)) || die "which hosts? See --help" ;;
  add) (($# == 1)) || die "--add needs one host" ;;
  upgrade) (($# == 0)) || die "--upgrade takes no host, but was given $1" ;;
  replace) (($# == 2)) || die "--replace needs the old host or node id, and the new host" ;;
  restore) RESTORE_FLAGS=("$@") && set -- ;;
esac
for host in "$@"; do [[ $host =~ ^[A-Za-z0-9][A-Za-z0-9._-]*$ ]] || die "$host is not a host name or IPv4 address"; done

# ---- The list of hosts: a line for each node, with its id and its host.

id_of() { awk -v host="$1" '$2 == host { print $1 }' "$DIR/hosts"; }
host_of() { awk -v id="$1" '$1 == id { print $2 }' "$DIR/hosts"; }
all_hosts() { awk '{ print $2 }' "$DIR/hosts"; }
join_list() { awk '{ printf "%s%s=%s", (NR > 1 ? "," : ""), $1, $2 }' "$DIR/hosts"; }
add_line() { printf '%s %s\n' "$1" "$2" >>"$DIR/hosts"; }
remove_line() { sed --in-place "/^$1 /d" "$DIR/hosts"; }

url() { printf 'https://%s:%d' "$1" "$CLIENT_PORT"; }

# ask COMMAND...: runs a command of the binary for the cluster.
ask() {
  local host endpoints=()
  for host in $(all_hosts); do endpoints+=(--endpoint "$(url "$host")"); done
  "$(binary)" --ca "$DIR/certs/ca.pem" --cert "$DIR/certs/user-admin.pem" "${endpoints[@]}" "$@"
}

# next_id: prints an id that no node has had. A host can be in the list before its node belongs to the cluster.
next_id() {
  local id
  id=$(ask node list --output json | grep --only-matching '"next_node_id":[0-9]*' | cut --delimiter=: --fields=2)
  awk -v id="$id" '$1 >= id { id = $1 + 1 } END { print id }' "$DIR/hosts"
}

# ---- The hosts

# on HOST SCRIPT: runs a shell script as root on the host. The script can read standard input.
on() {
  # shellcheck disable=SC2029
  "${SSH[@]}" "$1" "\$([ \"\$(id -u)\" = 0 ] || echo sudo --non-interactive) sh -euc '${2//\'/\'\\\'\'}'"
}

# check_new HOST: fails unless the host can be reached and has no keys yet. A mistyped name must not get into the list of hosts, and the
# keys of another cluster must not be overwritten.
check_new() {
  on "$1" '[ ! -e /etc/quorate/tls ]' || die "$1 cannot be reached, or has the keys of another cluster in /etc/quorate/tls"
}

# is_empty HOST: whether the host has no data of a cluster. A node that waits for one has an identity without a cluster id.
is_empty() { on "$1" '! grep --quiet --no-messages --extended-regexp "^cluster_id [0-9a-f]{32}" /var/lib/quorate/identity'; }

probe() { curl --silent --fail --max-time 2 --cacert "$DIR/certs/ca.pem" "$(url "$1")/$2"; }
is_alive() { probe "$1" livez >/dev/null; }
is_ready() { probe "$1" readyz >/dev/null; }
is_down() { ! is_alive "$1"; }

# install_package HOST: installs the package, unless the host has it. The host remembers the checksums of package and binary.
install_package() {
  local sum
  sum=$(sha256sum <"$PACKAGE")
  sum=${sum%% *}
  # shellcheck disable=SC2016
  on "$1" "grep --quiet $sum /etc/quorate/package && sha256sum --check --status /etc/quorate/package" 2>/dev/null ||
    on "$1" 'file=$(mktemp --suffix=.deb)
      trap "rm --force $file" EXIT
      cat >"$file"
      export DEBIAN_FRONTEND=noninteractive
      test -x /usr/sbin/update-ca-certificates || { apt-get update && apt-get install --yes ca-certificates; } </dev/null >/dev/null
      dpkg --install --force-confold "$file" </dev/null >/dev/null
      { echo "# '"$sum"'"; sha256sum /usr/bin/quorate; } >/etc/quorate/package' <"$PACKAGE"
}

# copy_keys HOST ID: copies the certificate of the node, its key and the authority. The key goes only to this host.
copy_keys() {
  tar --create --directory "$DIR/certs" --transform 's/^node-[0-9]*/node/' ca.pem "node-$2.pem" "node-$2.key" |
    on "$1" 'umask 077
      install --directory --group=quorate --mode=0750 /etc/quorate/tls
      tar --extract --no-same-owner --directory /etc/quorate/tls
      chgrp quorate /etc/quorate/tls/*
      chmod 0640 /etc/quorate/tls/*'
}

copy_settings() {
  on "$1" 'umask 022; cat >/etc/quorate/quorate.toml.new; mv /etc/quorate/quorate.toml.new /etc/quorate/quorate.toml' <"$DIR/quorate.toml"
}

# copy_secret HOST NAME GROUP: copies a file of the folder, if there is one. A running node never sees half of it.
copy_secret() {
  [[ ! -f $DIR/$2 ]] || on "$1" "cd /etc/quorate; umask 027; cat >$2.new; chgrp $3 $2.new; mv $2.new $2" <"$DIR/$2"
}

# check_backup_key HOST: fails if the copy would replace the only file with the newest key of the backups.
check_backup_key() {
  local newest
  [[ -f $DIR/backup.key ]] || return 0
  newest=$(on "$1" 'grep --no-messages --only-matching "^[0-9]*-[0-9a-f]*" /etc/quorate/backup.key | tail --lines 1')
  [[ -z $newest ]] || grep --quiet "^$newest" "$DIR/backup.key" ||
    die "$DIR/backup.key lacks the key $newest: copy its line from /etc/quorate/backup.key on $1"
}

start_node() {
  if [[ -z $START ]]; then
    on "$1" 'systemctl enable --now quorate'
  elif ! is_alive "$1"; then
    on "$1" "$START"
  fi
}

# prepare HOST: everything that a host needs to run its node.
prepare() {
  local id
  id=$(id_of "$1")
  say "node $id on $1"
  [[ -f $DIR/certs/user-admin.pem ]] || "$(binary)" certs --dir "$DIR/certs" --user admin >/dev/null
  [[ -f $DIR/certs/node-$id.pem ]] || "$(binary)" certs --dir "$DIR/certs" "$id=$1" >/dev/null
  install_package "$1"
  copy_keys "$1" "$id"
  check_backup_key "$1"
  copy_secret "$1" backup.key quorate
  copy_secret "$1" backup.env root
  copy_settings "$1"
}

set_up() {
  prepare "$1"
  start_node "$1"
}

restart_node() {
  if [[ -z $START ]]; then
    on "$1" 'systemctl restart quorate'
  else
    on "$1" "$STOP"
    wait_until "$READY_SECONDS" is_down "$1" || die "the node on $1 does not stop"
    on "$1" "$START"
  fi
}

await_ready() {
  wait_until "$READY_SECONDS" is_ready "$1" && return
  curl --silent --max-time 2 --cacert "$DIR/certs/ca.pem" "$(url "$1")/readyz" >&2 || true
  die "the node on $1 is not ready after $READY_SECONDS s. Its log: journalctl --unit quorate"
}

# write_settings: writes the list of hosts into the common settings. All other lines belong to the operator.
write_settings() {
  [[ -f $DIR/quorate.toml ]] || cat >"$DIR/quorate.toml" <<TEXT
# The settings of all nodes; scripts/bootstrap.sh copies them to the hosts and maintains the setting join. \`quorate config example\`
# describes all settings.
join = ""
data_dir = "/var/lib/quorate"
listen = "0.0.0.0:$CLIENT_PORT"
peer_listen = "0.0.0.0:$PEER_PORT"
tls_cert = "/etc/quorate/tls/node.pem"
tls_key = "/etc/quorate/tls/node.key"
tls_ca = "/etc/quorate/tls/ca.pem"
TEXT
  sed --in-place "s/^join = .*/join = \"$(join_list)\"/" "$DIR/quorate.toml"
}

# share_settings: gives the new list to all other hosts. Their nodes need it only if they ever start with an empty disk.
share_settings() {
  local host
  for host in $(all_hosts); do
    [[ $host == "$1" ]] || copy_settings "$host" || say "$host did not get the new list of hosts: repeat the command later"
  done
}

# confirm LINE...: shows the plan, and asks for permission.
confirm() {
  local answer=''
  say "Plan:"
  printf '  %s\n' "$@" "settings, certificates and keys of the cluster are in $DIR"
  [[ -z $YES ]] || return 0
  read -r -p 'Continue? [y/N] ' answer || true
  [[ $answer == [yY]* ]] || die "nothing was changed"
}

# steps HOST ID: the part of the plan that sets up a host.
steps() { printf '%s: install %s, write /etc/quorate, and start node %s' "$1" "$(basename "$PACKAGE")" "$2"; }

# ---- Commands

create() {
  local host id=0 plan=() new=()
  if [[ -s $DIR/hosts ]]; then
    for host in "$@"; do
      [[ -n $(id_of "$host") ]] || die "$DIR contains a cluster without $host: use --add $host, or another --dir"
    done
    for host in "$@"; do plan+=("$(steps "$host" "$(id_of "$host")")"); done
  else
    for host in "$@"; do
      id=$((id + 1))
      new+=("$id $host")
      plan+=("$(steps "$host" "$id")")
    done
    [[ $(printf '%s\n' "$@" | sort --unique | wc --lines) == "$#" ]] || die "a host is named twice"
  fi
  confirm "${plan[@]}"
  if ((${#new[@]} > 0)); then
    for host in "$@"; do check_new "$host"; done
    printf '%s\n' "${new[@]}" >"$DIR/hosts"
  fi
  write_settings
  for host in "$@"; do set_up "$host"; done
  for host in "$@"; do await_ready "$host"; done
}

add() {
  local id
  id=$(id_of "$1")
  if [[ -z $id ]]; then
    id=$(next_id)
    confirm "$(steps "$1" "$id")"
    check_new "$1"
    add_line "$id" "$1"
  else
    confirm "$(steps "$1" "$id")"
  fi
  join_cluster "$1"
}

# join_cluster HOST: sets up a host in the list, and waits until its node has a vote.
join_cluster() {
  write_settings
  set_up "$1"
  await_ready "$1"
  ask node promote "$(id_of "$1")"
  share_settings "$1"
}

replace() {
  local old new place
  # The file keeps both ids, so that a repeated command continues with them.
  if [[ -f $DIR/replacing ]]; then
    read -r old new place <"$DIR/replacing"
    [[ $2 == "$(host_of "$new")" ]] || die "finish the last replacement first: --replace $old $(host_of "$new")"
  else
    old=$1
    [[ -n $(host_of "$old") ]] || old=$(id_of "$1")
    [[ -n $old ]] || die "$1 is no host or node id of this cluster: $(join_list)"
    place=$(host_of "$old")
    [[ $place == "$2" || -z $(id_of "$2") ]] || die "$2 already has a node"
    new=$(next_id)
  fi
  if [[ $place == "$2" ]]; then
    confirm "remove node $old, and delete its data in /var/lib/quorate on $2" "$(steps "$2" "$new")"
  else
    confirm "$(steps "$2" "$new")" "remove node $old on $place"
  fi
  if [[ ! -f $DIR/replacing ]]; then
    [[ $place == "$2" ]] || check_new "$2"
    add_line "$new" "$2"
    printf '%s %s %s\n' "$old" "$new" "$place" >"$DIR/replacing"
  fi
  if [[ $place == "$2" ]]; then
    # The address of a member cannot belong to a second one.
    ask node remove "$old"
    remove_line "$old"
    if [[ ! -f $DIR/emptied ]]; then
      [[ -n $START ]] || on "$2" 'systemctl stop quorate 2>/dev/null || true'
      wait_until "$READY_SECONDS" is_down "$2" || die "node $old still runs on $2"
      on "$2" '[ ! -d /var/lib/quorate ] || find /var/lib/quorate -mindepth 1 -delete'
      : >"$DIR/emptied"
    fi
    join_cluster "$2"
  else
    join_cluster "$2"
    ask node remove "$old"
    remove_line "$old"
    write_settings
    copy_settings "$2"
    share_settings "$2"
    # The key of a node permits every request.
    on "$place" 'rm --recursive --force /etc/quorate/tls' || say "delete /etc/quorate/tls on $place: it contains a valid key"
  fi
  rm --force "$DIR/replacing" "$DIR/emptied"
}

upgrade() {
  local host plan=()
  [[ -s $DIR/hosts ]] || die "$DIR contains no cluster"
  for host in $(all_hosts); do plan+=("$host: install $(basename "$PACKAGE"), and restart node $(id_of "$host")"); done
  confirm "${plan[@]}"
  write_settings
  # Two nodes that are down at the same time could cost the cluster its majority.
  for host in $(all_hosts); do await_ready "$host"; done
  for host in $(all_hosts); do
    set_up "$host"
    restart_node "$host"
    await_ready "$host"
  done
}

restore() {
  local first host plan=()
  [[ -s $DIR/hosts ]] || die "$DIR contains no cluster"
  first=$(sort --numeric-sort "$DIR/hosts" | awk 'NR == 1 { print $2 }')
  for host in $(all_hosts); do plan+=("$(steps "$host" "$(id_of "$host")")"); done
  confirm "$first: restore the backups into /var/lib/quorate" "${plan[@]}"
  # The file tells a repetition of the same command that the data on the hosts is the restored one.
  if [[ ! -f $DIR/restoring || $(<"$DIR/restoring") != "${RESTORE_FLAGS[*]}" ]] || is_empty "$first"; then
    # Hosts with old data would run as a second cluster.
    for host in $(all_hosts); do
      is_empty "$host" || die "$host cannot be reached, or still has data in /var/lib/quorate: set it aside, or see \`quorate recover\`"
    done
    write_settings
    prepare "$first"
    # A node that already waits must be able to read the result.
    on "$first" "set -a; cd /; [ ! -f /etc/quorate/backup.env ] || . /etc/quorate/backup.env
      install --directory --owner=quorate --group=quorate --mode=0700 /var/lib/quorate
      setpriv --reuid quorate --regid quorate --init-groups quorate restore --config /etc/quorate/quorate.toml ${RESTORE_FLAGS[*]@Q}"
    printf '%s\n' "${RESTORE_FLAGS[*]}" >"$DIR/restoring"
  fi
  for host in $(all_hosts); do set_up "$host"; done
  for host in $(all_hosts); do
    await_ready "$host"
    ask node promote "$(id_of "$host")"
  done
  rm "$DIR/restoring"
}

for tool in curl "${SSH[0]}"; do has "$tool" || die "$tool is missing"; done
build_binary
if [[ -z $PACKAGE ]]; then
  PACKAGES=${CARGO_TARGET_DIR:-$ROOT/target}/packages
  [[ -n $(find "$PACKAGES" -name '*.deb' -newer "$(binary)" 2>/dev/null) ]] || "$ROOT/scripts/package.sh"
  PACKAGE=$(compgen -G "$PACKAGES/*.deb" | head -1)
fi
[[ -f $PACKAGE ]] || die "there is no package $PACKAGE"
(umask 077 && mkdir --parents "$DIR" && touch "$DIR/hosts")
# The keys must not get into a repository.
grep --quiet --no-messages --line-regexp --fixed-strings '*' "$DIR/.gitignore" || printf '\n*\n' >>"$DIR/.gitignore"
"$ACTION" "$@"
ask status
say "To use the cluster: --ca $DIR/certs/ca.pem --cert $DIR/certs/user-admin.pem --endpoint $(url "$(all_hosts | head -1)")"
say "\`quorate token create\` creates tokens for programs"
