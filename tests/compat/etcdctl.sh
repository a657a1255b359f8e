#!/usr/bin/env bash
# Runs the same commands of etcdctl against three nodes of a real etcd and three nodes of Quorate. Fails if an output or an exit code
# differs. Ids, names of members, addresses, versions, sizes, times and positions in the Raft log may differ. Revisions may not.
# Then restarts the nodes of Quorate in turn, which must end no watch, lock or election. Takes about a minute.
#
#   tests/compat/etcdctl.sh
#
#   PATH          decides which etcd and etcdctl run: 3.4 or 3.5 (Debian's packages are installed if they are missing)
#   QUORATE_BIN   a built binary to run instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

need etcd-server etcd-client
prepare_nodes 200
unset "${!ETCDCTL_@}"
tolerate_load_with_elections
export ETCD_ELECTION_TIMEOUT=5000
QUORATE_BENCH_PORT=$((QUORATE_PORT + 20))
# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"
install_etcd
DIR=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-etcdctl.XXXXXX")
export QUORATE_DIR=$DIR/quorate QUORATE_ETCD_PORT=$((QUORATE_PORT + 10))

clean_up() {
  local pid
  for pid in $(jobs -p); do { kill -KILL "$pid" && wait "$pid"; } 2>/dev/null || true; done
  "$ROOT/scripts/cluster.sh" down
  rm --recursive --force "$DIR"
}
trap clean_up EXIT

ctl() { timeout "$PATIENCE" etcdctl --endpoints "$AT" "$@"; }

# run ARGUMENT...: prints a command, its output and its exit code. The client's own log lines have times and addresses, and repeat
# the error. With ORDER=sort, the order of the lines does not count.
run() {
  local status=0
  ctl "$@" >"$DIR/last" 2>&1 || status=$?
  say "\$ etcdctl $*"
  sed '/^{"level":"warn"/d' "$DIR/last" | mask | "${ORDER:-cat}"
  say "exit $status"
}

mask() {
  sed --regexp-extended '
    s/127\.0\.0\.1:[0-9]+/ADDRESS/g
    s/("(cluster_id|member_id|raft_term)":|"(ClusterID|MemberID|RaftTerm)" : )[1-9][0-9]*/\1N/g
    s/^(mutex|vote)\/[0-9a-f]+$/\1\/ID/
    s/remaining\(([1-5][0-9][0-9]|600)s\)/remaining(TIME)/; s/took = .*/took = TIME/
    s/^[0-9a-f]+, started, [^,]+, (http|quorate):\/\/ADDRESS,/ID, started, NAME, PEER,/
    s/ADDRESS, [0-9a-f]+, 3\.[0-9.]+, [0-9.]+ [kMG]?B, (\w+, \w+)(, [1-9][0-9]*){3},/ADDRESS, ID, VERSION, SIZE, \1, N, N, N,/
    s/transferred from [0-9a-f]+ to [0-9a-f]+/transferred from ID to ID/'
}

# begin NAME ARGUMENT...: starts a command that does not end by itself.
declare -A BEGUN=()
begin() {
  : >"$DIR/$1"
  etcdctl --endpoints "$AT" "${@:2}" >>"$DIR/$1" 2>&1 &
  BEGUN[$1]=$! BEGUN[$1 line]=${*:2}
}

# end NAME PATTERN: interrupts that command when its output has a line with the pattern, and prints the same as `run`.
end() {
  local status=0 pid=${BEGUN[$1]}
  shows "$1" "$2"
  kill -TERM "$pid" 2>/dev/null || true
  wait_until "$PATIENCE" has_ended "$pid" || kill -KILL "$pid"
  wait "$pid" 2>/dev/null || status=$?
  say "\$ etcdctl ${BEGUN[$1 line]}"
  mask <"$DIR/$1"
  say "exit $status"
}
has_ended() { ! kill -0 "$1" 2>/dev/null; }
shows() { wait_until "$PATIENCE" grep --quiet "$2" "$DIR/$1" || say "no line $2 from $1"; }
has_keys() { [[ $(ctl get --prefix --keys-only "$1" | grep --count .) == "$2" ]]; }
revision() { ctl get none --write-out fields | sed --quiet 's/^"Revision" : //p'; }

keys() {
  run put a/1 one
  run put a/2 two
  run put a/3 three
  run put b 'ä b'
  run put a/1 uno --prev-kv
  run put c new --prev-kv --write-out json
  run put '' empty
  run put none --ignore-value
  run get a/1
  run get none
  run get a/ --prefix
  run get a/2 b
  run get a/3 --from-key
  run get '' --prefix --keys-only
  # This option came with etcdctl 3.5.
  [[ $(etcdctl get --help) != *--count-only* ]] || run get a/ --prefix --count-only --write-out fields
  run get a/ --prefix --limit 2 --write-out json
  for target in KEY CREATE MODIFY VALUE; do run get a/ --prefix --sort-by "$target" --order DESCEND; done
  run get a/ --prefix --sort-by VERSION --order DESCEND --limit 1
  run get a/ --prefix --sort-by MODIFY --order ASCEND --limit 2
  run get a/ --prefix --rev 3
  run get a/1 --rev 1000
  run get a/1 --consistency s
  run get a/1 --write-out json
  run get a/ --prefix --write-out fields
  run txn <<<$'value("a/1") = "uno"\nmod("a/2") > "0"\n\nput t yes\nget t\ndel c\n\nput t no\n'
  run txn <<<$'create("a/1") = "0"\n\nput t yes\n\nput t no\nget a/ --prefix\n'
  run txn --write-out json <<<$'version("t") = "2"\n\nget t\nput t 3\n\n'
  run txn <<<$'\nput t 1\nput t 2\n\n'
  run del t
  run del none
  run del b --prev-kv
  run del a/ --prefix --prev-kv --write-out json
}

leases() {
  local id
  {
    run lease grant 600
    id=$(awk '{ print $2 }' "$DIR/last")
    run put l/1 one --lease "$id"
    run put l/1 two --ignore-lease
    run put l/2 free
    run put l/2 --ignore-value --lease "$id"
    run put l/3 three --lease 1234
    run get l/ --prefix --write-out json
    run lease list
    run lease timetolive "$id"
    run put l/2 free
    run lease timetolive "$id" --keys
    run lease keep-alive --once "$id"
    run lease revoke "$id"
    run get l/ --prefix
    run lease timetolive "$id"
    run lease keep-alive --once "$id"
    run lease revoke "$id"
    run lease list
  } >"$DIR/leases"
  sed "s/$id/ID/; s/\"lease\":$((16#$id))/\"lease\":ID/g" "$DIR/leases"
}

# put_until_seen: a watch without a revision does not say when it has begun, so the number of these puts varies.
put_until_seen() { ctl put live yes >/dev/null && grep --quiet yes "$DIR/live"; }

watches() {
  local from
  from=$(($(revision) + 1))
  run put w/1 old
  begin key watch w/1 --rev "$from"
  begin prefix watch w/ --prefix --rev "$from" --prev-kv
  # shellcheck disable=SC2016  # etcdctl sets the variables
  begin command watch w/2 --rev "$from" -- sh -c 'echo "ran $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE"'
  for name in key prefix; do shows "$name" old; done
  run put w/2 two
  run del w/1
  run put w/1 last
  end key last
  end prefix last
  end command ran
  run compaction "$((from + 1))"
  run compaction "$from"
  run compaction 1000
  run get w/1 --rev "$from"
  run get w/1 --rev "$((from + 1))"
  run watch w/1 --rev "$from"
}

locks() {
  run lock mutex echo held
  begin first lock mutex
  shows first mutex/
  begin second lock mutex
  wait_until "$PATIENCE" has_keys mutex/ 2 || say "the second one does not wait"
  say "the second one has printed: $(<"$DIR/second")"
  end first mutex/
  end second mutex/
  begin first elect vote one
  shows first one
  begin listener elect --listen vote
  shows listener one
  begin second elect vote two
  wait_until "$PATIENCE" has_keys vote/ 2 || say "the second one does not wait"
  end first one
  end listener two
  end second two
  run get '' --prefix --write-out json
}

# member BOOLEAN COLUMN: a column of the status of the leader (true) or of a follower (false).
member() { AT=$ALL ctl endpoint status | awk -F ', ' -v leads="$1" -v column="$2" '$5 == leads && !seen++ { print $column }'; }
leads() { [[ $(member true 2) == "$1" ]]; }

cluster() {
  local next
  AT=$ALL ORDER='sort' run endpoint health
  AT=$ALL ORDER='sort' run endpoint status
  ORDER='sort' run endpoint health --cluster
  run member list
  run alarm list
  run alarm disarm
  run defrag
  next=$(member false 2)
  AT=$(member true 1) run move-leader "$next" | sed '1s/[0-9a-f]*$/ID/'
  wait_until "$PATIENCE" leads "$next" || say "the chosen member does not lead"
  begin live watch live
  wait_until "$PATIENCE" put_until_seen || true
  end live yes >"$DIR/repeated"
  awk '!seen[$0]++' "$DIR/repeated"
}

# commands ENDPOINTS: runs all commands. Most of them go to one follower.
commands() {
  ALL=$1
  AT=$(member false 1)
  [[ -n $AT ]] || die "etcdctl finds no follower among $ALL"
  keys
  leases
  watches
  locks
  cluster
}

# must_show NAME PATTERN: fails unless that command prints a line with the pattern.
must_show() { wait_until "$PATIENCE" grep --quiet "$2" "$DIR/$1" || die "etcdctl ${BEGUN[$1 line]} does not print $2: $(<"$DIR/$1")"; }

rolling_restart() {
  local node name AT=$ALL
  begin watcher watch rolling --rev "$(($(revision) + 1))"
  begin holder lock mutex
  begin elected elect vote one
  must_show holder mutex/
  must_show elected '^one'
  begin waiter lock mutex
  begin candidate elect vote two
  begin listener elect --listen vote
  must_show listener '^one'
  for name in mutex/ vote/; do wait_until "$PATIENCE" has_keys "$name" 2 || die "nobody waits for $name"; done
  for node in 1 2 3; do
    "$ROOT/scripts/cluster.sh" restart "$node" >/dev/null
    ctl put rolling "after-$node" >/dev/null
    must_show watcher "after-$node"
  done
  for name in watcher holder elected waiter candidate listener; do
    ! has_ended "${BEGUN[$name]}" || die "a rolling restart has ended etcdctl ${BEGUN[$name line]}: $(<"$DIR/$name")"
  done
  [[ $(grep --count after- "$DIR/watcher") == 3 ]] || die "the watch has repeated a change: $(<"$DIR/watcher")"
  ! grep '^mutex/\|^vote/' "$DIR/waiter" "$DIR/candidate" || die "a rolling restart has made a second holder"
  kill -TERM "${BEGUN[holder]}" "${BEGUN[elected]}"
  must_show waiter mutex/
  must_show candidate '^two'
  must_show listener '^two'
}

# The commands must not reach an etcd that was there before, so the logs must show that these nodes serve.
serves() { grep --quiet 'serving .*\(insecure\|client traffic\)' "$DIR/etcd-$1.log"; }
start_etcd
"$ROOT/scripts/cluster.sh" up 3 >/dev/null
for node in 1 2 3; do wait_until "$PATIENCE" serves "$node" || die "etcd did not start: $(tail --lines 5 "$DIR/etcd-$node.log")"; done
commands "$(IFS=, && say "${ETCD_CLIENTS[*]}")" >"$DIR/expected"
commands "$(seq --format '127.0.0.1:%g' --separator , "$((QUORATE_ETCD_PORT + 1))" "$((QUORATE_ETCD_PORT + 3))")" >"$DIR/got"
diff --unified --show-function-line '^\$' --label etcd --label Quorate "$DIR/expected" "$DIR/got" || die "the outputs differ"
say "$(grep --count '^\$' "$DIR/got") commands of $(etcdctl version | sed --quiet 1p) give the same output as against ${VERSIONS[etcd]}"
rolling_restart
say "watch, lock and elect go on during a rolling restart"
