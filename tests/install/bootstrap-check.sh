#!/usr/bin/env bash
# Tests scripts/bootstrap.sh with hosts on this machine: it makes a cluster, repeats the command, adds a host, and replaces two nodes.
# It also replaces a certificate and restarts all nodes as for an upgrade. All the time, a client with a limited token posts transfers,
# none of which may fail. At the end, all hosts lose their files, and the cluster is restored from its backups.
#
#   tests/install/bootstrap-check.sh
#
# Each host is a network namespace with its own sshd, host key, host name and files. The files of this machine appear there, but
# changes stay in memory. Nothing remains after the script. It needs root, and is skipped without.
#
#   QUORATE_BIN  a built binary to package instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"

NETWORK=10.77.0
HOSTS=5

# can_isolate: whether the system permits the namespaces and mounts that the hosts need. Some containers do not.
can_isolate() {
  unshare --net --mount --pid --fork --kill-child --mount-proc sh -euc '
    mount -t tmpfs tmpfs /run
    mkdir /run/changes /run/work /run/root
    mount -t overlay -o lowerdir=/,upperdir=/run/changes,workdir=/run/work overlay /run/root
    ip netns add probe
    ip link add probe type bridge' >/dev/null 2>&1
}

if [[ ${1:-} != inside ]]; then
  help_if_asked "$@"
  need iproute2
  can_isolate || skip "only root can create hosts in network namespaces, and some systems do not permit them"
  need openssh-server
  build_binary
  QUORATE_BIN=$(realpath "$(binary)")
  export QUORATE_BIN
  # A folder of its own, because other tests replace the packages in target/.
  BUILT=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-bootstrap-package.XXXXXX")
  trap 'rm --recursive --force "$BUILT"' EXIT
  CARGO_TARGET_DIR=$BUILT "$ROOT/scripts/package.sh"
  # The hosts see the files of this machine.
  reserve_system
  # All processes, mounts and network devices of the test end with this process.
  unshare --net --mount --pid --fork --kill-child --mount-proc "$0" inside "$BUILT"/packages/*.deb
  exit
fi

# ---- The machine of the operator, and the hosts

PACKAGE=$2
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-bootstrap.XXXXXX")
trap 'umount --recursive --lazy "$WORK"; rmdir "$WORK"' EXIT
mount -t tmpfs -o size=8g tmpfs "$WORK"
mount -t tmpfs tmpfs /run
install --directory --mode=2777 "$WORK/backups"
ip link set lo up
ip link add hosts type bridge
ip address add "$NETWORK.254/24" dev hosts
ip link set hosts up
ssh-keygen -q -t ed25519 -N '' -f "$WORK/key"

# add_host N: starts host N, which has its own files, network and processes.
add_host() {
  local files=$WORK/host$1
  mkdir --parents "$files/changes/root" "$files/work" "$files/root"
  mount -t overlay -o "lowerdir=/,upperdir=$files/changes,workdir=$files/work" overlay "$files/root"
  ssh-keygen -q -t ed25519 -N '' -f "$files/root/etc/ssh/test_key"
  printf '%s.%d %s\n' "$NETWORK" "$1" "$(cut --delimiter=' ' --fields=1,2 "$files/root/etc/ssh/test_key.pub")" >>"$WORK/known_hosts"
  cp "$WORK/key.pub" "$files/root/etc/ssh/test_authorized"
  # Another cluster or package of this machine must not appear on the host.
  rm --recursive --force "$files/root/var/lib/quorate" "$files/root/etc/quorate"
  ip netns add "host$1"
  ip link add "host$1" type veth peer name eth0 netns "host$1"
  ip link set "host$1" master hosts up
  ip netns exec "host$1" ip address add "$NETWORK.$1/24" dev eth0
  ip netns exec "host$1" ip link set lo up
  ip netns exec "host$1" ip link set eth0 up
  # shellcheck disable=SC2016
  ip netns exec "host$1" unshare --mount --uts --pid --fork --kill-child sh -euc '
    hostname "$1"
    mount --rbind /dev "$2/dev"
    mkdir "$2/backups"
    mount --bind "$3" "$2/backups"
    mount -t proc proc "$2/proc"
    mount -t tmpfs tmpfs "$2/run"
    mkdir "$2/run/sshd"
    exec chroot "$2" /usr/sbin/sshd -D -e -f /dev/null -o HostKey=/etc/ssh/test_key -o AuthorizedKeysFile=/etc/ssh/test_authorized \
      -o StrictModes=no -o PasswordAuthentication=no -o UsePAM=no -o PidFile=none
  ' - "db-$1" "$files/root" "$WORK/backups" >"$WORK/sshd$1.log" 2>&1 &
}

CONNECT="ssh -i $WORK/key -o UserKnownHostsFile=$WORK/known_hosts -o BatchMode=yes -o ConnectTimeout=5"
on() { $CONNECT "$NETWORK.$1" "$2"; }

for host in $(seq "$HOSTS"); do add_host "$host"; done
for host in $(seq "$HOSTS"); do
  wait_until "$PATIENCE" on "$host" true 2>/dev/null || die "host $host has no sshd: $(<"$WORK/sshd$host.log")"
done

# shellcheck disable=SC2016
START='setsid setpriv --reuid quorate --regid quorate --init-groups quorate serve --config /etc/quorate/quorate.toml \
  </dev/null >>/tmp/quorate.log 2>&1 & echo $! >/tmp/quorate.pid'

# shellcheck disable=SC2016
STOP='read -r pid </tmp/quorate.pid; kill "$pid"'

bootstrap() {
  say "bootstrap $*"
  "$ROOT/scripts/bootstrap.sh" --yes --package "$PACKAGE" --dir "$WORK/cluster" --ssh "$CONNECT" --start "$START" --stop "$STOP" "$@" >"$WORK/log" 2>&1 || {
    cat "$WORK/log" >&2
    for host in $(seq "$HOSTS"); do on "$host" 'tail -15 /tmp/quorate.log 2>/dev/null' >&2 || true; done
    die "bootstrap $* failed"
  }
}

# ask COMMAND...: runs a command of the binary for the cluster.
ask() {
  "$(binary)" --ca "$WORK/cluster/certs/ca.pem" --cert "$WORK/cluster/certs/user-admin.pem" \
    --endpoint "https://$NETWORK.1:7001" --endpoint "https://$NETWORK.2:7001" "$@"
}

# voters: prints the ids of all nodes with a vote.
voters() {
  ask node list --output csv | awk -F, '
    NR == 1 { for (i = 1; i <= NF; i++) { if ($i == "id") id = i; if ($i == "role") role = i } }
    NR > 1 && ($role == "voter" || $role == "leader") { print $id }' | paste --serial --delimiters=' '
}
are_voters() { [[ $(voters) == "$*" ]]; }

# expect_voters ID...: fails unless exactly these nodes get a vote, and the cluster still has its data.
expect_voters() {
  wait_until "$PATIENCE" are_voters "$@" || die "nodes $(voters) have a vote, not $*: $(ask node list --output csv)"
  [[ $(ask kv get sign) == "$SIGN" ]] || die "the cluster lost a value"
}

# pay ID CREDIT: posts a transfer from the account shop:1, with the token of the shop.
pay() {
  "$(binary)" --ca "$WORK/cluster/certs/ca.pem" --token-file "$WORK/shop.token" --timeout 30s \
    --endpoint "https://$NETWORK.1:7001" --endpoint "https://$NETWORK.2:7001" --endpoint "https://$NETWORK.3:7001" \
    transfer send --id "$1" --debit shop:1 --credit "$2" --amount 0.01
}

# pay_all_the_time: posts one transfer after the other, until one fails or the file `stop` appears.
pay_all_the_time() {
  local number=0
  until [[ -e $WORK/stop ]]; do
    number=$((number + 1))
    pay "pay-$number" shop:2 >"$WORK/paid" 2>&1 || return 1
    echo "$number" >"$WORK/count"
  done
}

# expect_payments: fails unless the payments go on.
expect_payments() {
  local before
  before=$(<"$WORK/count")
  has_paid() { (($(<"$WORK/count") > before + 3)) 2>/dev/null; }
  wait_until "$PATIENCE" has_paid || die "a payment failed: $(<"$WORK/paid")"
}

# valid_days HOST: prints for how many days the certificate of the node is valid.
valid_days() {
  curl --silent --cacert "$WORK/cluster/certs/ca.pem" --cert "$WORK/cluster/certs/user-admin.pem" "https://$NETWORK.$1:7001/metrics" |
    awk '$1 == "quorate_certificate_valid_seconds" { printf "%d", $2 / 86400 }'
}
is_renewed() { (($(valid_days 1) < 50)); }

# ---- The test

SIGN=kept-$RANDOM
bootstrap "$NETWORK.1" "$NETWORK.2" "$NETWORK.3"
ask kv put sign "$SIGN" >/dev/null
expect_voters 1 2 3

bootstrap "$NETWORK.1" "$NETWORK.2" "$NETWORK.3"
expect_voters 1 2 3
for host in 1 2 3; do
  keys=$(on "$host" 'cd /etc/quorate/tls; echo *; cat node.key' | sha256sum)
  own=$({ echo 'ca.pem node.key node.pem' && cat "$WORK/cluster/certs/node-$host.key"; } | sha256sum)
  [[ $keys == "$own" ]] || die "host $host has other keys than its own"
done

ask ledger create usd --asset USD --scale 2 >/dev/null
for account in bank shop:1 shop:2; do ask account create "$account" --ledger usd >/dev/null; done
ask token create shop --scope ledger:write:shop: >"$WORK/shop.token"
pay first shop:2 >/dev/null
pay foreign bank >"$WORK/paid" 2>&1 && die "the token of the shop pays to the bank"
grep --quiet 'ledger:write for "bank"' "$WORK/paid" || die "the refusal has another reason: $(<"$WORK/paid")"
echo 0 >"$WORK/count"
pay_all_the_time &
PAYING=$!

say "host 1 gets a new certificate"
"$(binary)" certs --dir "$WORK/cluster/certs" --days 40 "1=$NETWORK.1" >/dev/null
bootstrap "$NETWORK.1"
wait_until "$PATIENCE" is_renewed || die "the node does not use its new certificate"
expect_payments

# The hosts forget which package they have, so it is installed again.
for host in 1 2 3; do on "$host" 'rm /etc/quorate/package'; done
"$(binary)" backup new-key "$WORK/cluster/backup.key" >/dev/null 2>&1
printf '%s\n' 'backup_target = "/backups"' 'backup_key_file = "/etc/quorate/backup.key"' >>"$WORK/cluster/quorate.toml"
bootstrap --upgrade
expect_payments

bootstrap --add "$NETWORK.4"
expect_voters 1 2 3 4

bootstrap --replace "$NETWORK.4" "$NETWORK.5"
expect_voters 1 2 3 5
expect_payments

say "host 3 loses its disk"
# shellcheck disable=SC2016
on 3 'read -r pid </tmp/quorate.pid; kill -KILL "$pid"; rm --recursive /var/lib/quorate/*'
bootstrap --replace "$NETWORK.3" "$NETWORK.3"
expect_voters 1 2 5 6
expect_payments
touch "$WORK/stop"
wait "$PAYING" || die "a payment failed: $(<"$WORK/paid")"

ask backup now --timeout "${PATIENCE}s" >/dev/null
say "all hosts lose their disks"
# shellcheck disable=SC2016
for host in 1 2 3 5; do on "$host" 'read -r pid </tmp/quorate.pid; kill -KILL "$pid"'; done
lose() { on "$1" 'dpkg --purge quorate; rm --recursive --force /var/lib/quorate /etc/quorate' >/dev/null 2>&1; }
lose 1
(bootstrap --restore) 2>/dev/null && die "a restore has ignored the hosts with old data"
grep --quiet 'still has data' "$WORK/log" || die "the refusal has another reason: $(<"$WORK/log")"
for host in 2 3 5; do lose "$host"; done
bootstrap --restore
expect_voters 1 2 5 6
ask backup now --timeout "${PATIENCE}s" >/dev/null
pay first shop:2 >/dev/null
paid=$(ask account show shop:2 --output json | grep --only-matching '"credits_posted":"[0-9]*"' | tr --delete --complement '0-9')
[[ $paid == "$(($(<"$WORK/count") + 1))" ]] || die "$(<"$WORK/count") payments were acknowledged, but the account has $paid"
say "bootstrap.sh works"
