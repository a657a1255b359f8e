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
# `--replace HOST HOST` makes a new node on it. Each command first tries the package and the settings on its hosts, and changes nothing if a
# node could not start with them. Every command can be repeated, and continues where the last one stopped.
#
#   --yes            does not ask before it changes the hosts
#   --dir DIR        folder on this machine for settings, certificates and the list of hosts (default: quorate-cluster)
#   --name NAME      a further name in the certificates of all nodes, such as the one that a proxy checks. DIR/names keeps it for later hosts
#   --package FILE   the Debian package to install (default: the one that scripts/package.sh builds)
#   --ssh COMMAND    the command that connects to a host, as root or as a user with sudo (default: ssh)
#   --start COMMAND  the command that starts the node on a host without systemd
#   --stop COMMAND   the command that stops it there
#
# The script creates the settings DIR/quorate.toml. Change them there, and put them into effect with --upgrade. It also installs these files
# of DIR, if they exist: backup.key and backup.env (docs/backups.md), and service.conf with further lines for the unit of systemd. It renews
# the certificates that expire within 30 days. Keep DIR secret, because it contains the keys of the cluster.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"

CLIENT_PORT=7001
PEER_PORT=7101
READY_SECONDS=120
RENEW_DAYS=30

DIR=quorate-cluster
PACKAGE=
SSH=(ssh)
START=
STOP=
YES=
ACTION=create
RESTORE_FLAGS=()
NAMES=()

while (($# > 0)); do
  case $1 in
    help | --help | -h) usage && exit ;;
    --yes) YES=yes ;;
    --add) ACTION=add ;;
    --replace) ACTION=replace ;;
    --upgrade) ACTION=upgrade ;;
    --restore) ACTION=restore && shift && break ;;
    --dir | --name | --package | --ssh | --start | --stop)
      (($# > 1)) || die "$1 needs a value; see --help"
      case $1 in
        --dir) DIR=$2 ;;
        --name) NAMES+=("$2") ;;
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
[[ ! -f $DIR/names ]] || mapfile -t NAMES < <(printf '%s\n' "${NAMES[@]}" | sort --unique - "$DIR/names" | grep .)
for host in "$@" "${NAMES[@]}"; do [[ $host =~ ^[A-Za-z0-9][A-Za-z0-9._-]*$ ]] || die "$host is not a host name or IPv4 address"; done
[[ $ACTION == create || -s $DIR/hosts ]] || die "$DIR contains no cluster"
[[ $ACTION != upgrade || -z $START || -n $STOP ]] || die "--upgrade with --start needs --stop"

# ---- The list of hosts: a line for each node, with its id and its host. A command plans with NODES, and saves it after its checks.

id_of() { awk -v host="$1" '$2 == host { print $1 }' <<<"$NODES"; }
host_of() { awk -v id="$1" '$1 == id { print $2 }' <<<"$NODES"; }
all_hosts() { awk '{ print $2 }' <<<"$NODES"; }
join_list() { awk '{ printf "%s%s=%s", (NR > 1 ? "," : ""), $1, $2 }' <<<"$NODES"; }
add_node() { NODES=$(printf '%s\n' "$NODES" "$1 $2" | sort --numeric-sort --unique | grep .); }
remove_node() { NODES=$(sed "/^$1 /d" <<<"$NODES"); }

# keep NAME TEXT: replaces a file of the folder in one step.
keep() { say "$2" >"$DIR/$1.new" && sync "$DIR/$1.new" && mv "$DIR/$1.new" "$DIR/$1" && sync "$DIR"; }

first_settings() {
  cat <<TEXT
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
}

# settings: prints the common settings with the list of hosts. All other lines belong to the operator.
settings() { sed "s/^\s*join\s*=.*/join = \"$(join_list)\"/" "$DIR/quorate.toml"; }

save_plan() {
  keep hosts "$NODES"
  keep quorate.toml "$(settings)"
  ((${#NAMES[@]} == 0)) || keep names "$(printf '%s\n' "${NAMES[@]}")"
}

# ---- The cluster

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
  id=$(ask node list --output json | grep --only-matching '"next_node_id":[0-9]*' | cut --delimiter=: --fields=2) || die "nothing was changed"
  awk -v id="$id" '$1 >= id { id = $1 + 1 } END { print id }' <<<"$NODES"
}

probe() { curl --silent --fail --max-time 2 --cacert "$DIR/certs/ca.pem" "$(url "$1")/$2"; }
is_alive() { probe "$1" livez >/dev/null; }
is_ready() { probe "$1" readyz >/dev/null; }
is_down() { ! is_alive "$1"; }
is_healthy() { ask status &>/dev/null; }

# ---- Certificates

# is_valid FILE: whether this certificate of the folder exists, and needs no renewal yet.
is_valid() { openssl x509 -in "$DIR/certs/$1" -noout -checkend "$((RENEW_DAYS * 24 * 3600))" &>/dev/null; }

# certify HOST: issues a certificate unless the node has a valid one with all its names. A new one keeps the names of the old one.
certify() {
  local id old='' wanted
  id=$(id_of "$1")
  [[ ! -f $DIR/certs/node-$id.pem ]] || old=$(openssl x509 -in "$DIR/certs/node-$id.pem" -noout -ext subjectAltName |
    grep --only-matching --extended-regexp '(DNS|IP Address):[^, ]+' | sed '/\.quorate\.internal$/d; s/^[^:]*://' | sort --unique)
  wanted=$(printf '%s\n' "$old" "$1" "${NAMES[@]}" | sort --unique | grep .)
  if [[ $wanted != "$old" ]] || ! is_valid "node-$id.pem" || ! has_its_key "node-$id"; then
    "$(binary)" certs --dir "$DIR/certs" "$id=$(paste --serial --delimiters=, <<<"$wanted")" >/dev/null
  fi
}

# has_its_key NAME: an interrupted renewal can leave a key beside the certificate of another one.
has_its_key() { [[ $(openssl x509 -in "$DIR/certs/$1.pem" -noout -pubkey) == "$(openssl pkey -in "$DIR/certs/$1.key" -pubout 2>/dev/null)" ]]; }

# ---- The hosts

# on HOST SCRIPT: runs a shell script as root on the host. The script can read standard input. An ssh that stays to share its connection must
# not keep the lock of the folder.
on() {
  # shellcheck disable=SC2029
  "${SSH[@]}" "$1" "\$([ \"\$(id -u)\" = 0 ] || echo sudo --non-interactive) sh -euc '${2//\'/\'\\\'\'}'" {LOCK}<&-
}

# send FILE [NAME]: gives a file to the next job, if it exists.
send() { [[ ! -f $1 ]] || install --mode=600 "$1" "$OUTBOX/${2:-${1##*/}}"; }

# job HOST JOB ARGUMENT...: runs a job of scripts/lib/host.sh with the settings of the host, and with the files of `send`. A job can outlive
# its connection, so the next one waits for it.
job() {
  local folder=/var/cache/quorate-bootstrap id status=0 arguments=("${@:2}")
  id=$(id_of "$1")
  # Behind NAT, a node cannot find itself in the list.
  { settings && printf '\n%s\n' "${id:+node_id = $id}"; } | install --mode=644 /dev/stdin "$OUTBOX/quorate.toml"
  send "$ROOT/scripts/lib/host.sh"
  tar --create --directory "$OUTBOX" . | on "$1" "exec 9>/run/quorate-bootstrap.lock; flock 9
    trap 'rm --recursive --force $folder' EXIT; trap 'exit 255' HUP INT PIPE TERM
    rm --recursive --force $folder; mkdir $folder; tar --extract --no-same-owner --directory $folder; chmod 755 $folder
    HOST=$1 CLIENT_PORT=$CLIENT_PORT HAS_START=${START:+yes} bash $folder/host.sh ${arguments[*]@Q} </dev/null 9>&-" || status=$?
  rm --force "$OUTBOX"/*
  return "$status"
}

# holds HOST JOB ARGUMENT...: whether the job succeeds. A lost connection is no answer.
holds() {
  local status=0
  job "$@" || status=$?
  ((status <= 1)) || die "$1 cannot be reached: repeat the command"
  return "$status"
}

# send_files HOST: sends the files of the operator, and the package unless the host has it.
send_files() {
  local name
  for name in backup.key backup.env service.conf; do send "$DIR/$name"; done
  on "$1" "grep --quiet $PACKAGE_SUM /etc/quorate/package && sha256sum --check --status /etc/quorate/package" </dev/null 2>/dev/null ||
    send "$PACKAGE" quorate.deb
}

# demand JOB HOST...: ends the command unless this check succeeds on each host.
demand() {
  local host
  for host in "${@:2}"; do
    [[ $1 != check ]] || send_files "$host"
    job "$host" "$1" || die "$host has failed the check, and nothing was changed"
  done
}

# prepare HOST: installs everything that a host needs to run its node. The key of a node goes only to its host.
prepare() {
  local id
  id=$(id_of "$1")
  say "node $id on $1"
  certify "$1"
  send_files "$1"
  send "$DIR/certs/ca.pem"
  send "$DIR/certs/node-$id.pem" node.pem
  send "$DIR/certs/node-$id.key" node.key
  job "$1" set_up "$PACKAGE_SUM"
}

# is_stopped HOST: whether no node runs there, also if it waits for its next try.
is_stopped() {
  if [[ -n $START ]]; then
    is_down "$1"
  else
    [[ $(on "$1" 'systemctl show --value --property=MainPID quorate' </dev/null) == 0 ]]
  fi
}

start_node() {
  if [[ -z $START ]]; then
    job "$1" start || die_with_log "$1" "does not start"
  elif is_down "$1"; then
    on "$1" "$START"
  fi
}

stop_node() {
  if [[ -z $START ]]; then
    on "$1" '! systemctl cat quorate >/dev/null 2>&1 || systemctl stop quorate'
  elif [[ -n $STOP ]] && is_alive "$1"; then
    on "$1" "$STOP"
  fi
  wait_until "$READY_SECONDS" is_down "$1" || die "the node on $1 does not stop"
}

restart_node() {
  if [[ -z $START ]]; then
    # With one command, a lost connection cannot leave the node stopped.
    on "$1" 'systemctl --quiet enable quorate; systemctl restart quorate' || die_with_log "$1" "does not start"
  else
    stop_node "$1"
    start_node "$1"
  fi
}

set_up() {
  prepare "$1"
  start_node "$1"
}

# die_with_log HOST PROBLEM
die_with_log() {
  curl --silent --max-time 2 --cacert "$DIR/certs/ca.pem" --write-out '\n' "$(url "$1")/readyz" >&2 || true
  [[ -n $START ]] || on "$1" 'journalctl --unit quorate --lines 10 --output cat' >&2 || true
  die "the node on $1 $2"
}

# await_ready HOST [REMEDY]
await_ready() {
  local deadline=$((SECONDS + READY_SECONDS))
  until wait_until 3 is_ready "$1"; do
    [[ -n $START ]] || ! is_stopped "$1" || die_with_log "$1" "has ended. Remove the cause, and repeat the command"
    ((SECONDS < deadline)) || die_with_log "$1" "is not ready after $READY_SECONDS s. ${2:-Repeat the command to wait longer}"
  done
}

# share_list: gives the list to all hosts. Their nodes need it only if they ever start with an empty disk.
share_list() {
  local host
  for host in $(all_hosts); do
    job "$host" list_hosts "$(join_list)" || say "$host did not get the new list of hosts: run \`$0 --dir $DIR $host\` when it is back"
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

# steps HOST: the part of the plan that sets up a host.
steps() { printf '%s: install %s, write /etc/quorate, and start node %s' "$1" "$(basename "$PACKAGE")" "$(id_of "$1")"; }

# ---- Commands

create() {
  local host id=0 plan=()
  [[ $(printf '%s\n' "$@" | sort --unique | wc --lines) == "$#" ]] || die "a host is named twice"
  for host in "$@"; do
    [[ -s $DIR/hosts ]] || add_node "$((++id))" "$host"
    [[ -n $(id_of "$host") ]] || die "$DIR contains a cluster without $host: use --add $host, or another --dir"
    plan+=("$(steps "$host")")
  done
  confirm "${plan[@]}"
  [[ -s $DIR/hosts ]] || demand check_new "$@"
  demand check "$@"
  save_plan
  for host in "$@"; do set_up "$host"; done
  for host in "$@"; do await_ready "$host"; done
}

add() {
  local new=''
  if [[ -z $(id_of "$1") ]]; then
    new=$(next_id)
    add_node "$new" "$1"
  fi
  confirm "$(steps "$1")"
  [[ -z $new ]] || demand check_new "$1"
  demand check "$1"
  save_plan
  join_cluster "$1"
  share_list
}

# join_cluster HOST: sets up a host in the list, and waits until its node has a vote.
join_cluster() {
  set_up "$1"
  await_ready "$1"
  ask node promote "$(id_of "$1")"
}

# The file `replacing` keeps the ids and the hosts of both nodes, so that a repeated command continues with them. It then becomes the file
# `replaced`, with which the same command tries the old host again.
replace() {
  local old old_host new new_host
  if [[ -f $DIR/replacing ]]; then
    read -r old new old_host new_host <"$DIR/replacing"
    [[ ($1 == "$old" || $1 == "$old_host") && $2 == "${new_host:-$(host_of "$new")}" ]] || refuse_beside_replacement
  elif [[ -f $DIR/replaced ]] && read -r old new old_host new_host <"$DIR/replaced" &&
    [[ ($1 == "$old" || $1 == "$old_host") && $2 == "$(host_of "$new")" && -z $(id_of "$old_host") ]]; then
    confirm "$(retirement "$old_host")"
    retire "$old_host" "$old" "$2"
    return
  else
    old=$1
    [[ -n $(host_of "$old") ]] || old=$(id_of "$1")
    [[ -n $old ]] || die "$1 is no host or node id of this cluster: $(join_list)"
    old_host=$(host_of "$old")
    [[ $old_host == "$2" || -z $(id_of "$2") ]] || die "$2 already has a node"
    new=$(next_id)
  fi
  add_node "$new" "$2"
  if [[ $old_host == "$2" ]]; then replace_in_place "$old" "$new" "$2"; else replace_host "$old" "$new" "$old_host" "$2"; fi
  mv "$DIR/replacing" "$DIR/replaced"
}

# replace_in_place OLD NEW HOST
replace_in_place() {
  remove_node "$1"
  confirm "remove node $1, and delete its data on $3" "$(steps "$3")"
  demand check "$3"
  # The address of a member cannot belong to a second one. The cluster can refuse this, and then no replacement has begun.
  ask node remove "$1"
  keep replacing "$1 $2 $3 $3"
  save_plan
  if ! holds "$3" has_node "$2"; then
    stop_node "$3"
    job "$3" delete_data
  fi
  join_cluster "$3"
  share_list
}

# replace_host OLD NEW OLD_HOST NEW_HOST
replace_host() {
  confirm "$(steps "$4")" "remove node $1" "$(retirement "$3")"
  [[ -f $DIR/replacing ]] || demand check_new "$4"
  demand check "$4"
  keep replacing "$*"
  save_plan
  join_cluster "$4"
  ask node remove "$1"
  remove_node "$1"
  save_plan
  share_list
  retire "$3" "$1" "$4"
}

retirement() { printf '%s: disable the service, and delete its keys and credentials' "$1"; }

# retire HOST ID NEW_HOST: the key of a node permits every request, and the secrets of the backups also open all later ones. A dead host is
# the usual reason for a replacement, and so no error.
retire() {
  send "$DIR/certs/ca.pem"
  job "$1" retire "$2" ||
    say "$1 may still have /etc/quorate/tls, backup.key and backup.env, which are valid. If it returns, repeat: --replace $1 $3"
}

refuse_beside_replacement() {
  local old new new_host
  read -r old new _ new_host <"$DIR/replacing"
  die "finish the last replacement first: --replace $old ${new_host:-$(host_of "$new")}. To give it up, delete $DIR/replacing"
}

upgrade() {
  local host other leader files plan=() stopped=() unready=() followers=() last=()
  for host in $(all_hosts); do plan+=("$host: install $(basename "$PACKAGE"), and restart node $(id_of "$host")"); done
  confirm "${plan[@]}"
  # shellcheck disable=SC2046
  demand check $(all_hosts)
  save_plan
  leader=$(ask leader show --timeout 3s --output json 2>/dev/null | sed --quiet 's/.*"client_url":"https:\/\/\([^:]*\):.*/\1/p') || true
  for host in $(all_hosts); do
    if is_stopped "$host"; then
      stopped+=("$host")
    elif ! is_ready "$host"; then
      unready+=("$host")
    elif [[ $host == "$leader" ]]; then
      last+=("$host")
    else
      followers+=("$host")
    fi
  done
  # The file tells a repetition of the command which nodes already run with these files.
  files=$({ cat "$PACKAGE" "$DIR"/{quorate.toml,backup.key,backup.env,service.conf} 2>/dev/null || true; } | cksum)
  # These nodes may need the new files to start, and each other for a majority.
  for host in "${stopped[@]}"; do set_up "$host"; done
  for host in "${unready[@]}" "${followers[@]}" "${last[@]}"; do
    ! grep --quiet --no-messages --line-regexp --fixed-strings "$host $files" "$DIR/upgrading" || continue
    # Two nodes that are down at the same time could cost the cluster its majority.
    for other in $(all_hosts); do
      [[ $other == "$host" ]] || await_ready "$other" "If it needs the new files, stop it and repeat the command, which begins with stopped nodes"
    done
    prepare "$host"
    restart_node "$host"
    say "$host $files" >>"$DIR/upgrading"
  done
  for host in $(all_hosts); do await_ready "$host"; done
  rm --force "$DIR/upgrading"
}

restore() {
  local host hosts plan=()
  mapfile -t hosts < <(all_hosts)
  for host in "${hosts[@]}"; do plan+=("$(steps "$host")"); done
  confirm "${hosts[0]}: restore the backups into its data directory" "${plan[@]}"
  demand check "${hosts[@]}"
  # The file tells a repetition of the same command that the data on the hosts is the restored one.
  if [[ ! -f $DIR/restoring || $(<"$DIR/restoring") != "${RESTORE_FLAGS[*]}" ]] || ! holds "${hosts[0]}" has_data; then
    demand check_empty "${hosts[@]}"
    save_plan
    keep restoring "${RESTORE_FLAGS[*]}"
    prepare "${hosts[0]}"
    send_files "${hosts[0]}"
    holds "${hosts[0]}" restore "${RESTORE_FLAGS[@]}" || { rm "$DIR/restoring" && die "the restore has failed, and no node was started"; }
  fi
  for host in "${hosts[@]}"; do set_up "$host"; done
  for host in "${hosts[@]}"; do
    await_ready "$host"
    ask node promote "$(id_of "$host")"
  done
  rm "$DIR/restoring"
}

# open_folder: creates what a new folder lacks, and keeps other runs out of it.
open_folder() {
  (umask 077 && mkdir --parents "$DIR" && touch "$DIR/hosts")
  exec {LOCK}<"$DIR"
  flock --nonblock "$LOCK" || die "another run of this script uses $DIR"
  # The keys must not get into a repository.
  grep --quiet --no-messages --line-regexp --fixed-strings '*' "$DIR/.gitignore" || printf '\n*\n' >>"$DIR/.gitignore"
  [[ -f $DIR/quorate.toml ]] || keep quorate.toml "$(first_settings)"
  grep --quiet '^\s*join\s*=' "$DIR/quorate.toml" || die "$DIR/quorate.toml lacks the line: join = \"\""
  ! grep --quiet '^\s*node_id\s*=' "$DIR/quorate.toml" || die "remove node_id from $DIR/quorate.toml: this script gives each host its own"
  # A new authority would cut each host that gets it off from the others.
  [[ ! -s $DIR/hosts || -f $DIR/certs/ca.pem || $ACTION == restore ]] ||
    die "$DIR/certs lacks the authority of the cluster: copy it from your backup of the folder"
  is_valid user-admin.pem || "$(binary)" certs --dir "$DIR/certs" --user admin >/dev/null
  NODES=$(sort --numeric-sort "$DIR/hosts")
}

for tool in curl flock openssl "${SSH[0]}"; do has "$tool" || die "$tool is missing"; done
build_binary
if [[ -z $PACKAGE ]]; then
  PACKAGES=${CARGO_TARGET_DIR:-$ROOT/target}/packages
  [[ -n $(find "$PACKAGES" -name '*.deb' -newer "$(binary)" 2>/dev/null) ]] || "$ROOT/scripts/package.sh"
  PACKAGE=$(compgen -G "$PACKAGES/*.deb" | head -1)
fi
[[ -f $PACKAGE ]] || die "there is no package $PACKAGE"
PACKAGE_SUM=$(sha256sum <"$PACKAGE" | cut --delimiter=' ' --fields=1)
open_folder
[[ $ACTION == replace || ! -f $DIR/replacing ]] || refuse_beside_replacement
OUTBOX=$DIR/outbox
rm --recursive --force "$OUTBOX"
mkdir --mode=700 "$OUTBOX"
trap 'rm --recursive --force "$OUTBOX"' EXIT
"$ACTION" "$@"
# A node that has just started needs a moment to count as healthy.
wait_until 30 is_healthy || true
ask status
say "To use the cluster: --ca $DIR/certs/ca.pem --cert $DIR/certs/user-admin.pem --endpoint $(url "$(all_hosts | head -1)")"
say "\`quorate token create\` creates tokens for programs"
