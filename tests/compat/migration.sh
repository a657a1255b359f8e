#!/usr/bin/env bash
# Moves keys and leases from a real etcd with a password to three nodes of Quorate, and on to an etcd with certificates. Clients
# write meanwhile, and both sides fail. etcdctl judges the results.
#
#   tests/compat/migration.sh
#
#   QUORATE_BIN  a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

need etcd-server etcd-client
prepare_nodes 200
tolerate_load_with_elections
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-migration.XXXXXX")
export QUORATE_DIR=$WORK/quorate
url() { printf '%s://127.0.0.1:%d' "${2:-http}" "$((QUORATE_PORT + $1))"; }
cluster() { QUORATE_ETCD_PORT=$((QUORATE_PORT + 10)) "$ROOT/scripts/cluster.sh" "$@" >/dev/null; }
NODES=$(url 1),$(url 2),$(url 3) LISTENERS=$(url 11),$(url 12),$(url 13) OLD=$(url 21) NEW=$(url 22 https)
cd "$WORK"

end() { { kill -KILL "$1" && wait "$1"; } 2>/dev/null || true; }
clean_up() {
  local pid
  for pid in $(jobs -p); do end "$pid"; done
  for node in 1 2 3; do cluster kill "$node" 2>/dev/null || true; done
  rm --recursive --force "$WORK"
}
trap clean_up EXIT

# ---- The three stores

old() { etcdctl --endpoints "$OLD" --user root:secret "$@"; }
ours() { etcdctl --endpoints "$LISTENERS" "$@"; }
new() { etcdctl --endpoints "$NEW" --cacert certs/ca.pem --cert certs/node-1.pem --key certs/node-1.key "$@"; }
quietly() { "$@" >last.log 2>&1 || die "$*: $(<last.log)"; }

MEMBER=(--name etcd --initial-advertise-peer-urls "$(url 121)" --initial-cluster "etcd=$(url 121)")
# start_etcd DIR URL FLAG...: waits for the log of this process, so that no request reaches an etcd that had the port before.
start_etcd() {
  : >etcd.log
  etcd "${MEMBER[@]}" --listen-peer-urls "$(url 121)" --heartbeat-interval 10 --election-timeout 100 --bcrypt-cost 4 \
    --data-dir "$1" --listen-client-urls "$2" --advertise-client-urls "$2" "${@:3}" >>etcd.log 2>&1 &
  etcd_pid=$!
  wait_until "$PATIENCE" grep --quiet 'ready to serve client requests' etcd.log || die "etcd did not start: $(tail --lines 5 etcd.log)"
}
start_old() { start_etcd old "$OLD" --max-request-bytes 3000000; }
start_new() {
  start_etcd "$1" "$NEW" --client-cert-auth --trusted-ca-file certs/ca.pem --cert-file certs/node-1.pem --key-file certs/node-1.key
}

grant() { "$1" lease grant "$2" | awk '{ print $2 }'; }
put_bytes() { head --bytes "$3" /dev/zero | tr '\0' x | quietly "$1" put "$2"; }
fields() { "$1" get --from-key '' --write-out fields "${@:2}"; }
revision() { fields "$1" --limit 1 --keys-only | awk '/^"Revision"/ { print $3 }'; }
has_key() { [[ -n $("$1" get --keys-only "$2") ]]; }
has_expired() { [[ $("$1" lease timetolive "$2") == *expired* ]]; }
content() {
  local id
  fields "$1" | grep --extended-regexp '^"(Key|Value|Lease)"'
  for id in $("$1" lease list | tail --lines +2 | sort); do "$1" lease timetolive "$id" | cut --delimiter , --fields 1; done
}

check_untouched() { [[ $(revision "$1") == 1 && -z $(content "$1") ]] || die "a refused command has written"; }

# check_copy SOURCE TARGET
check_copy() {
  local last lowest
  content "$1" >source.txt
  content "$2" >target.txt
  cmp --quiet source.txt target.txt || die "the copy differs: $(diff source.txt target.txt | cut --characters -100)"
  last=$(revision "$1")
  lowest=$(fields "$2" --keys-only | awk '/^"CreateRevision"/ { print $3 }' | sort --numeric-sort | sed --quiet 1p)
  ((lowest > last)) || die "a key has revision $lowest, but the source has reached $last"
  expect 1 compacted "$2" get bulk --rev "$last"
}

# write_steadily STORE: overwrites and removes keys in all pages, until stop_writing.
write_steadily() {
  touch writing
  while [[ -e writing ]]; do
    printf '\nput bulk/%d/1 %d\ndel bulk/%d/2%d\n\n\n' $((RANDOM % 6)) "$RANDOM" $((RANDOM % 6)) $((RANDOM % 10)) |
      "$1" txn >/dev/null 2>&1 || true
    sleep 0.05
  done &
  writer_pid=$!
}
stop_writing() { rm writing && wait "$writer_pid"; }

# ---- The command

IMPORT=("$QUORATE_BIN" etcd import --endpoint "$NODES" --listener "$LISTENERS" --etcd "$OLD" --etcd-user root
  --etcd-password-file password)
EXPORT=("$QUORATE_BIN" etcd export --listener "$LISTENERS" --etcd "$NEW" --etcd-ca certs/ca.pem --etcd-cert certs/node-1.pem
  --etcd-key certs/node-1.key)

# expect CODE TEXT COMMAND...
expect() {
  local code=0
  "${@:3}" >out.log 2>&1 || code=$?
  ((code == $1)) || die "${*:3} ended with $code instead of $1: $(<out.log)"
  said "$2"
}
said() { grep --quiet --fixed-strings -- "$1" out.log || die "expected '$1' in: $(<out.log)"; }
eventually() { wait_until "$PATIENCE" "$@" || die "never true: $*: $(<copy.log)"; }
logs() { eventually grep --quiet "$1" copy.log; }

follow() {
  rm --force switch
  : >copy.log
  "$@" --follow-until switch >>copy.log 2>&1 &
  copy_pid=$!
  logs '^following'
}
result() {
  local code=0
  wait "$copy_pid" || code=$?
  cat copy.log
  return "$code"
}
switch() { touch switch && result; }

# ---- The tests

start_old
cluster up 3
quietly etcdctl --endpoints "$OLD" user add root:secret
quietly etcdctl --endpoints "$OLD" auth enable
for part in {0..5}; do
  { echo && printf "put bulk/$part/%d value\n" {1..100} && printf '\n\n'; } | quietly old txn
done
printf '\0\377\n' | quietly old put binary
quietly old put empty ''
put_bytes old large 1200000
long=$(grant old 600)
quietly old put leased/long value --lease "$long"
# Only a transaction of etcdctl can have a key with a zero.
{ echo && printf 'put "%s" value\n' '\x00' '\x00\xff' 'bytes/\xc3' '\xff' '\xff\x00' '\xff\xff' && printf '\n\n'; } | quietly old txn
quietly old put $'\xff\xfe'"$(printf '%04094d' 0)" value --lease "$long"
keyless=$(grant old 700)

say "a snapshot of etcd is recognized"
quietly old snapshot save old.db
expect 1 'quorate etcd import' "$QUORATE_BIN" restore old.db --data-dir restored --member "9=127.0.0.1:$((QUORATE_PORT + 109)),$(url 9)"
expect 1 'quorate etcd import' "$QUORATE_BIN" backup inspect old.db
expect 1 'quorate etcd import' "$QUORATE_BIN" backup verify old.db

say "refusals write nothing"
echo wrong >password
expect 8 'authentication failed' "${IMPORT[@]}"
echo secret >password
quietly old put "wrong/$(printf '%04100d' 0)" value
put_bytes old wrong/large 1700000
expect 5 'has more than 4096 bytes' "${IMPORT[@]}"
said '"wrong/large" with a value of 1700000 bytes'
quietly old del --prefix wrong/
foreign=$(grant ours 600)
expect 4 'not empty' "${IMPORT[@]}"
quietly ours lease revoke "$foreign"
check_untouched ours

say "the import follows writes through a killed leader and a compaction"
write_steadily old
follow "${IMPORT[@]}" --settle 0s
# The command is connected to the first listener.
quietly "$QUORATE_BIN" leader transfer --to 1 --endpoint "$NODES"
cluster kill 1
stop_writing
cluster restart 1
quietly old put after-election value
eventually has_key ours after-election
kill -STOP "$copy_pid"
end "$etcd_pid"
start_old
quietly old del --prefix bulk/3/
quietly old put after-compaction value
quietly old compact "$(revision old)"
kill -CONT "$copy_pid"
logs 'compacted before'
eventually has_key ours after-compaction

say "a lease lives as long as its original"
short=$(grant old 6)
etcdctl --endpoints "$OLD" --user root:secret lease keep-alive "$short" >/dev/null 2>&1 &
renewer_pid=$!
quietly old put leased/short value --lease "$short"
eventually has_key ours leased/short
created=$(ours get leased/short --write-out fields | grep CreateRevision)
# This lease is younger than the copy, and nobody renews it.
eventually has_expired ours "$(grant ours 6)"
[[ $(ours get leased/short --write-out fields) == *"$created"* ]] || die "the copy of a renewed lease has expired: $(<copy.log)"
quietly ours lease revoke "$short"
logs 'has lost lease'
eventually has_key ours leased/short
end "$renewer_pid"
quietly old lease revoke "$short"
eventually has_expired ours "$short"

say "the comparison finds differences, and only these"
quietly ours put bulk/5/99 other
quietly ours put leased/long value
quietly ours del bulk/0/50
quietly ours put extra value
foreign=$(grant ours 600)
expect 10 '"bulk/5/99" has another value' switch
said '"leased/long" has another value or lease'
said '"bulk/0/50" is missing'
said '"extra" is only in the target'
said "lease $(printf '%x' "0x$foreign") is only in the target"
[[ $(grep --count '^  ' out.log) == 5 ]] || die "there are other differences: $(<out.log)"

say "a source that still changes is no success, and a second command ends the first"
expect 4 --resume "${IMPORT[@]}"
follow "${IMPORT[@]}" --resume
write_steadily old
expect 10 'the source still changes' "${IMPORT[@]}" --resume --settle 5s
stop_writing
expect 10 'another command has taken over' switch

say "a resumed import succeeds, although a lease ends during the comparison"
ending=$(grant old 600)
quietly old put leased/ending value --lease "$ending"
follow "${IMPORT[@]}" --resume --settle 6s --output json
touch switch
logs '^comparing'
quietly old lease revoke "$ending"
expect 0 '"leases":"2"' result
check_copy old ours
expect 4 'not empty' "${IMPORT[@]}" --resume
end "$etcd_pid"

say "the export needs an etcd with a higher revision"
quietly "$QUORATE_BIN" certs 1=127.0.0.1
start_new empty
expect 5 --mark-compacted "${EXPORT[@]}"
bump=$(sed --quiet 's/.*--bump-revision \([0-9]*\).*/\1/p' out.log)
expect 2 'different clusters' "$QUORATE_BIN" etcd import --endpoint "$NODES" --etcd "$LISTENERS" --listener "$NEW" \
  --listener-ca certs/ca.pem --listener-cert certs/node-1.pem --listener-key certs/node-1.key
check_untouched new
quietly new compact 1 --physical
quietly new snapshot save empty.db
end "$etcd_pid"
python3 "$ROOT/tests/compat/bump_revision.py" empty.db "$bump"
quietly etcdctl snapshot restore empty.db --data-dir new "${MEMBER[@]}"
start_new new

say "the export follows writes through its own interruption and restarts of both sides"
write_steadily ours
follow "${EXPORT[@]}"
end "$copy_pid"
quietly ours lease revoke "$keyless"
follow "${EXPORT[@]}" --resume --settle 0s
cluster restart 1
end "$etcd_pid"
start_new new
stop_writing
expect 0 'both sides have the same' switch
check_copy ours new
grep --quiet --fixed-strings '"\xff\x00"' target.txt || die "the keys that are not UTF-8 have not returned"
say "all hold"
