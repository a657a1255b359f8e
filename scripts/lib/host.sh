#!/usr/bin/env bash
# The part of scripts/bootstrap.sh that runs on a host, as root. That script sends it to a folder of the host, beside the files that a job
# needs, and removes the folder afterwards. Every job can be interrupted and repeated.
#
#   host.sh JOB ARGUMENT...   runs the function of this name from the section "Jobs"
set -euo pipefail
SENT=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
ETC=/etc/quorate
DEFAULT_DATA_DIR=/var/lib/quorate
# The rehearsal of a restore needs the same access to the backups as the node.
DROP_INS=(/etc/systemd/system/{quorate,quorate-rehearsal}.service.d/bootstrap.conf)
export DEBIAN_FRONTEND=noninteractive
umask 022

die() {
  printf '%s: %s\n' "$HOST" "$*" >&2
  exit 1
}
has_systemd() { [[ -d /run/systemd/system ]]; }

# setting FOLDER NAME: prints a text of the settings in this folder, if they have it.
setting() {
  [[ ! -f $1/quorate.toml ]] || sed --quiet --regexp-extended "s/^\s*$2\s*=\s*[\"']([^\"']*)[\"'].*/\1/p" "$1/quorate.toml"
}

# data_dir FOLDER: prints the data directory of the settings in this folder.
data_dir() { setting "$1" data_dir | grep . || echo "$DEFAULT_DATA_DIR"; }

# identity_has FOLDER PATTERN: whether the identity of the node with these settings has this line.
identity_has() { grep --quiet --no-messages --extended-regexp --line-regexp "$2" "$(data_dir "$1")/identity" || return 1; }

# is_member FOLDER: whether the node with these settings has data of a cluster. One that waits for its cluster has no cluster id.
is_member() { identity_has "$1" 'cluster_id [0-9a-f]{32}'; }

# put FILE TARGET GROUP MODE: replaces a file. Neither a running node nor a boot after a power cut sees half of it.
put() {
  ! cmp --silent "$1" "$2" || return 0
  install -D --group="$3" --mode="$4" "$1" "$2.new"
  sync "$2.new"
  mv "$2.new" "$2"
  sync "${2%/*}"
}

# ---- The service

# drop_in: prints the lines that the unit needs for the sent settings, and those of the operator.
drop_in() {
  local target top
  printf '%s\n' '# scripts/bootstrap.sh replaces this file. Write your lines to service.conf in its folder.' '[Service]'
  [[ $(data_dir "$SENT") == "$DEFAULT_DATA_DIR" ]] || echo "ReadWritePaths=\"-$(data_dir "$SENT")\""
  target=$(setting "$SENT" backup_target)
  if [[ $target =~ ^/[^/]+ ]]; then
    top=${BASH_REMATCH[0]}
    # systemd looks at each named path before a start, and would wait for a share that hangs. So the path must lie above the mount.
    if awk -v top="$top" '$2 == top || $2 == top "/" { is_mount = 1 } END { exit !is_mount }' /proc/mounts /etc/fstab; then
      echo ProtectSystem=full
    else
      echo "ReadWritePaths=\"-$top\""
    fi
  fi
  [[ ! -f $SENT/service.conf ]] || cat "$SENT/service.conf"
}

# in_service ROOT LINES SCRIPT: runs shell commands with the user, the groups, the variables and the sandbox that the node will have. ROOT has
# the files of the package, and LINES are further ones for the unit. The operator's files must have been sent.
in_service() {
  local unit=/run/systemd/system/quorate-bootstrap.service file status=0
  printf '%s\n' "$3" >"$SENT/job"
  if ! has_systemd; then
    (
      set -a
      cd /
      # shellcheck source=/dev/null
      for file in {"$ETC","$SENT"}/backup.env; do [[ ! -f $file ]] || source "$file"; done
      setpriv --reuid "$(service_user)" --regid "$(id --group "$(service_user)")" --init-groups sh -e "$SENT/job"
    )
    return
  fi
  rm --recursive --force "$unit.d"
  mkdir "$unit.d"
  for file in {"$1/usr/lib",/etc}/systemd/system/quorate.service; do [[ ! -f $file ]] || cp "$file" "$unit"; done
  for file in /{usr/lib,run,etc}/systemd/system{,.control}/quorate.service.d/*.conf; do [[ ! -f $file ]] || cp "$file" "$unit.d"; done
  drop_in >"$unit.d/bootstrap.conf"
  cat >"$unit.d/zzz-job.conf" <<TEXT
[Service]
Type=oneshot
User=$(service_user)
ExecStart=
ExecStart=/bin/sh -e $SENT/job
ExecStartPost=
ExecStop=
ExecStopPost=
Restart=no
WatchdogSec=0
RuntimeDirectory=
EnvironmentFile=-$SENT/backup.env
StandardOutput=truncate:$SENT/output
StandardError=inherit
$2
TEXT
  # systemd would only log a line that it does not understand.
  if [[ -f $SENT/service.conf ]] && systemd-analyze verify --man=no "$unit" 2>&1 | grep --fixed-strings /bootstrap.conf: >&2; then
    status=1
  elif systemctl daemon-reload && ! systemctl restart "${unit##*/}" 2>/dev/null; then
    status=1
    [[ -s $SENT/output ]] || journalctl --unit "${unit##*/}" --lines 5 --output cat >&2
    systemctl reset-failed "${unit##*/}"
  fi
  [[ ! -f $SENT/output ]] || cat "$SENT/output"
  rm --recursive --force "$unit" "$unit.d"
  systemctl daemon-reload
  return "$status"
}

# service_user: a new host gets the user only with the package.
service_user() { if getent passwd quorate >/dev/null; then echo quorate; else echo nobody; fi; }

# ---- Checks of the sent files

check_listeners() {
  local name address port
  for name in listen peer_listen etcd_listen; do
    address=$(setting "$SENT" "$name")
    [[ -n $address ]] || continue
    port=${address##*:} address=${address%:*} address=${address//[][]/}
    [[ $name != listen || $port == "$CLIENT_PORT" ]] || die "the setting listen must have the port $CLIENT_PORT"
    [[ $address == 127.* && $name == etcd_listen || " 0.0.0.0 :: $(hostname --all-ip-addresses) " == *" $address "* ]] ||
      die "the setting $name has $address, at which no other machine reaches this host: use 0.0.0.0"
    [[ $(setting "$ETC" "$name") != *":$port" || ! -d $ETC/tls ]] || continue
    ! grep --quiet --no-messages --extended-regexp "$(printf ':%04X [0:]+ 0A ' "$port")" /proc/net/tcp{,6} ||
      die "another program listens on the port $port of the setting $name"
  done
}

# check_place: the other nodes know the address of a member, and it cannot start without its data.
check_place() {
  local data name
  data=$(data_dir "$SENT")
  if is_member "$ETC"; then
    is_member "$SENT" || die "the data of the node is in $(data_dir "$ETC"), but the setting data_dir is $data: correct it, or move the data first"
    [[ $(setting "$ETC" peer_listen) == *":$(setting "$SENT" peer_listen | sed 's/.*://')" ]] ||
      die "the other nodes know the port of peer_listen: change it on the host first, with \`quorate node move\`"
  fi
  for name in advertise_client_url advertise_peer; do
    [[ -z $(setting "$SENT" "$name") || $(setting "$SENT" join) != *,* ]] || die "remove the setting $name, because all nodes would share it"
  done
  [[ $data == "$DEFAULT_DATA_DIR" || ! -e $data || $(stat --format=%U "$data") == quorate ]] ||
    die "$data does not belong to the user quorate: set data_dir to a new directory in it"
}

# check_backup_key: the sent file must not replace the only one with the newest key of the backups.
check_backup_key() {
  local newest
  [[ -f $SENT/backup.key && -f $ETC/backup.key ]] || return 0
  newest=$(sed --quiet 's/^\([0-9]*-[0-9a-f]*\).*/\1/p' "$ETC/backup.key" | tail --lines 1)
  grep --quiet "^$newest" "$SENT/backup.key" || die "your backup.key lacks the key $newest: copy its line from $ETC/backup.key"
}

# tests_of_files: prints a command for each file of the settings that no job installs.
tests_of_files() {
  local name file
  for name in {,etcd_}tls_{cert,key,ca} backup_key_file; do
    file=$(setting "$SENT" "$name")
    case $file in '' | "$ETC"/tls/node.pem | "$ETC"/tls/node.key | "$ETC"/tls/ca.pem) continue ;; esac
    [[ $file == "$ETC/backup.key" && -f $SENT/backup.key ]] ||
      echo "test -r ${file@Q} || { echo 'the service cannot read' ${file@Q}, the file of the setting $name; exit 1; }"
  done
  for name in cert=node.pem key=node.key ca=ca.pem; do
    file=$(setting "$SENT" "tls_${name%=*}")
    [[ $file != "$ETC"/tls/* || $file == "$ETC/tls/${name#*=}" ]] || die "the setting tls_${name%=*} must be $ETC/tls/${name#*=}"
  done
}

# ---- Jobs

# check_new: the keys and the data of another node must not be overwritten.
check_new() {
  [[ ! -e $ETC/tls ]] || die "$ETC/tls has the keys of another node: delete it if that node is gone"
  [[ ! -e $(data_dir "$SENT")/identity ]] || die "$(data_dir "$SENT") has the data of another node: stop that node, and set the data aside"
}

# check_empty: a host with old data would run as a second cluster.
check_empty() { ! is_member "$SENT" || die "it still has data in $(data_dir "$SENT"): set it aside, or see \`quorate recover\`"; }

# check: fails if the node could not start with the sent files. It changes nothing.
check() {
  local root='' tests
  has_systemd || [[ -n $HAS_START ]] || die "it runs no systemd: use --start and --stop"
  if [[ -f $SENT/quorate.deb ]]; then
    root=$SENT/package
    dpkg-deb --raw-extract "$SENT/quorate.deb" "$root"
    [[ $(dpkg-deb --field "$SENT/quorate.deb" Package Architecture | xargs) == "Package: quorate Architecture: $(dpkg --print-architecture)" ]] ||
      die "the package is no Quorate for the architecture $(dpkg --print-architecture)"
    [[ ! -f $root/DEBIAN/preinst ]] || "$root/DEBIAN/preinst" upgrade || die "the package refuses this host"
    "$root/usr/bin/quorate" --version >/dev/null || die "the program of the package does not run here"
  fi
  (cd "$SENT" && "$root/usr/bin/quorate" config check quorate.toml >/dev/null) || die "correct the settings"
  check_listeners
  check_place
  check_backup_key
  if [[ -f $SENT/backup.key ]]; then
    # Only a valid file gets a further key, and this copy is deleted anyway.
    (cd "$SENT" && "$root/usr/bin/quorate" backup new-key backup.key) &>"$SENT/keys" || die "$(<"$SENT/keys")"
  fi
  tests=$(tests_of_files)
  # The node may be running, so nothing may touch its directory.
  in_service "$root" $'ExecStartPre=\nStateDirectory=\nTimeoutStartSec=1min' \
    "$tests"$'\n'"$root/usr/bin/quorate config show --config $SENT/quorate.toml >/dev/null" >&2 ||
    die "the service would not start: correct the settings, backup.env or service.conf, or give the host what they need"
}

# set_up SUM: installs the sent files. The host remembers the checksums of the package and of its program.
set_up() {
  local file
  if [[ -f $SENT/quorate.deb ]]; then
    [[ -x /usr/sbin/update-ca-certificates ]] || { apt-get update && apt-get install --yes ca-certificates; } >/dev/null
    dpkg --install --force-confold "$SENT/quorate.deb" >/dev/null
    { echo "# $1" && sha256sum /usr/bin/quorate; } >"$ETC/package"
  fi
  install --directory --group=quorate --mode=0750 "$ETC/tls"
  for file in ca.pem node.key node.pem; do put "$SENT/$file" "$ETC/tls/$file" quorate 0640; done
  [[ ! -f $SENT/backup.key ]] || put "$SENT/backup.key" "$ETC/backup.key" quorate 0640
  [[ ! -f $SENT/backup.env ]] || put "$SENT/backup.env" "$ETC/backup.env" root 0600
  [[ -e $(data_dir "$SENT") ]] || install --directory --owner=quorate --group=quorate --mode=0700 "$(data_dir "$SENT")"
  if has_systemd; then
    drop_in >"$SENT/drop-in"
    for file in "${DROP_INS[@]}"; do put "$SENT/drop-in" "$file" root 0644; done
    systemctl daemon-reload
  fi
  put "$SENT/quorate.toml" "$ETC/quorate.toml" root 0644
}

# start: a node that waits for its cluster may wait because of its old settings, and its restart disturbs nobody.
start() {
  systemctl --quiet enable quorate
  if is_member "$ETC"; then systemctl start quorate; else systemctl restart quorate; fi
}

# list_hosts LIST: changes only the setting join, so that no unchecked setting reaches the host.
list_hosts() {
  sed "s/^\s*join\s*=.*/join = \"$1\"/" "$ETC/quorate.toml" >"$SENT/changed.toml"
  put "$SENT/changed.toml" "$ETC/quorate.toml" root 0644
}

# has_node ID: whether the data directory belongs to this node.
has_node() { identity_has "$ETC" "node_id $1"; }

has_data() { is_member "$SENT"; }

delete_data() { [[ ! -d $(data_dir "$ETC") ]] || find "$(data_dir "$ETC")" -mindepth 1 -delete; }

restore() { in_service '' '' "exec quorate restore --config $ETC/quorate.toml ${*@Q}"; }

# retire ID: leaves nothing with which the host could reach the cluster or its backups.
retire() {
  local unit file
  # The name may belong to another machine by now.
  [[ ! -f $ETC/tls/node.pem ]] || cmp --silent "$ETC/tls/ca.pem" "$SENT/ca.pem" || has_node "$1" || die "it belongs to another cluster"
  for unit in quorate.service quorate-rehearsal.timer; do
    ! has_systemd || ! systemctl cat "$unit" &>/dev/null || systemctl --quiet disable --now "$unit"
  done
  # A restore can leave a token in the data directory.
  for file in "$ETC"/backup.{key,env} "$(data_dir "$ETC")/admin.token"; do rm --force "$file" "$file.new"; done
  rm --recursive --force "$ETC/tls" "${DROP_INS[@]}"
  sync --file-system /etc
  [[ ! -e $(data_dir "$ETC")/identity ]] || echo "$HOST keeps the data of node $1 in $(data_dir "$ETC"): delete it before you give the host away"
  # The operator has put these files elsewhere, and they may serve other programs too.
  for file in "$(setting "$ETC" tls_key)" "$(setting "$ETC" etcd_tls_key)" "$(setting "$ETC" backup_key_file)"; do
    [[ ! -e $file ]] || echo "$HOST keeps $file, which this script has not installed: delete it"
  done
}

"$@"
