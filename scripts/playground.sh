#!/usr/bin/env bash
# A tour of replication in two minutes. Starts three nodes on this machine, causes faults, and measures what each topic of a guide to
# replication is about. Every step prints the commands that repeat it.
#
#   scripts/playground.sh
#
#   QUORATE_PLAYGROUND_PORT  port of node 1 (default 7001, the default of `quorate dev`)
#
# Ends with 0 only if every statement that it prints was measured and is true.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"
help_if_asked "$@"
leave_own_cluster

PORT=${QUORATE_PLAYGROUND_PORT:-7001}
# Seconds after which a wait counts as hanging.
PATIENCE=120
JSON='Content-Type: application/json'
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-playground.XXXXXX")
CLUSTER=
cleanup() {
  [[ -z $CLUSTER ]] || { kill "$CLUSTER" 2>/dev/null && wait "$CLUSTER" 2>/dev/null; } || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

BOLD='' QUIET='' PLAIN=''
if [[ -t 1 ]]; then BOLD=$'\033[1m' QUIET=$'\033[2m' PLAIN=$'\033[0m'; fi
STEP=0
topic() {
  STEP=$((STEP + 1))
  printf '\n%s%d. %s%s\n' "$BOLD" "$STEP" "$1" "$PLAIN"
  printf '   %s\n' "${@:2}"
}
result() { printf '   %s→ %s%s\n' "$BOLD" "$*" "$PLAIN"; }
repeat() { printf "   ${QUIET}%s${PLAIN}\n" "$@"; }
expect() { "${@:2}" || die "this was not true: $1"; }

url() { printf 'http://127.0.0.1:%d' "$((PORT + $1 - 1))"; }

# header NODE NAME: a header of the node's answers.
header() {
  curl --silent --max-time 10 --head "$(url "$1")/livez" | tr --delete '\r' | sed --quiet "s/^$2: //Ip"
}
others() { local node; for node in 1 2 3; do [[ $node == "$1" ]] || printf '%s ' "$node"; done; }

# leader: the id of the leader. A node that was cut off can still believe in an old one, so the highest term decides.
leader() {
  local node
  for node in 1 2 3; do
    [[ $(header "$node" quorate-role) != leader ]] || printf '%s %s\n' "$(header "$node" quorate-term)" "$node"
  done | sort --numeric-sort | tail -1 | cut --delimiter=' ' --fields=2
}
has_leader() { [[ -n $(leader) ]]; }
leads_not() { local now; now=$(leader) && [[ -n $now && $now != "$1" ]]; }

# faults NODE METHOD PATH [BODY]: asks the laboratory through a node.
faults() {
  curl --silent --show-error --fail-with-body --output "$WORK/faults" --request "$2" --header "$JSON" ${4:+--data "$4"} "$(url "$1")/v1/faults$3" ||
    die "the laboratory refuses: $(cat "$WORK/faults")"
}
heal() {
  faults "$1" DELETE ''
  wait_until "$PATIENCE" all_ready || die "the nodes do not recover"
}
is_ready() { curl --silent --fail --max-time 10 --output /dev/null "$(url "$1")/readyz"; }
all_ready() { is_ready 1 && is_ready 2 && is_ready 3 && has_leader; }

# put NODE KEY VALUE [SECONDS]: writes a key, and prints the HTTP status.
put() {
  curl --silent --max-time "$((${4:-10} + 2))" --output /dev/null --dump-header "$WORK/put" --write-out '%{http_code}' --request PUT --data "$3" \
    "$(url "$1")/v1/kv/$2?timeout=${4:-10}s" || true
}
# is_put NODE KEY VALUE: writes a key, and fails if the node did not acknowledge it.
is_put() { [[ $(put "$@" 2) == 2?? ]]; }
# get NODE KEY [HEADER]: the value of a key in the state of a node.
get() { curl --silent --max-time "$PATIENCE" --dump-header "$WORK/get" ${3:+--header "$3"} "$(url "$1")/v1/kv/$2?consistency=follower"; }

has_value() { [[ $(get "$1" "$2") == "$3" ]]; }

# median WORKLOAD [OPTION...]: half of the requests of one client were faster than this, in milliseconds.
median() {
  "$BIN" bench "$@" --force --clients 1 --ops 100 --json | tr --delete ' \n' |
    sed --regexp-extended 's/.*,"latency_us":\{[^}]*"p50":([0-9]+).*/\1/' | awk '{ printf "%.1f", $1 / 1000 }'
}

build_first_binary
BIN=$(realpath "$(binary)")
"$BIN" dev --nodes 3 --port "$PORT" >"$WORK/log" 2>&1 &
CLUSTER=$!
is_started() { grep --quiet 'ready after' "$WORK/log" || ! kill -0 "$CLUSTER" 2>/dev/null; }
if ! wait_until "$PATIENCE" is_started || ! kill -0 "$CLUSTER" 2>/dev/null; then die "$(cat "$WORK/log")"; fi
export QUORATE_ENDPOINTS
QUORATE_ENDPOINTS=$(url 1),$(url 2),$(url 3)

began_tour=$SECONDS
say "Three nodes run on this machine. To repeat a step later, start them yourself:"
has quorate || repeat "export PATH=$(dirname "$BIN"):\$PATH"
repeat "quorate dev --nodes 3 --port $PORT &" "export QUORATE_ENDPOINTS=$QUORATE_ENDPOINTS"
say "The console shows the same in a browser while this script runs: $(url 1)/console"

topic "Synchronous replication" "The leader acknowledges a write once two of three nodes have it on disk."
fast=$(median kv-put)
result "Half of the writes took less than $fast ms."
repeat "quorate bench kv-put --clients 1 --ops 100"

topic "Replication lag" "One replica gets everything late. Writes do not wait for it, because the other two are a majority."
# slow_down: delays the connections of one follower, and sets `slow` to it. It is the node that both slow connections have in common.
slow_down() {
  faults 1 PUT '' '{"preset":"slow-replica"}'
  slow=$(tr '{' '\n' <"$WORK/faults" | sed --quiet 's/^"nodes":\[\([0-9]\),\([0-9]\)\],"delay_ms":[1-9].*/\1\n\2/p' | sort | uniq --repeated)
}
slow_down
main=$(leader)
faults "$main" PUT '' "{\"paused\":[$slow]}"
expect "writes do not wait for a replica that gets nothing at all" wait_until "$PATIENCE" is_put "$main" playground/alone yes
heal "$main"
slow_down
main=$(leader)
delayed=$(median kv-put --endpoint "$(url "$main")")
read -r other third <<<"$(others "$main")"
[[ $other != "$slow" ]] || other=$third
# arrival NODE: the shortest time in which one of five writes arrives on a node, in milliseconds.
arrival() {
  local number began took least=
  for number in {1..5}; do
    put "$main" playground/arrival "$1-$number" >/dev/null
    began=$(now_ms)
    wait_until "$PATIENCE" has_value "$1" playground/arrival "$1-$number" || return 1
    took=$(($(now_ms) - began))
    [[ -n $least ]] && ((least <= took)) || least=$took
  done
  printf '%d' "$least"
}
early=$(arrival "$other") || die "node $other does not get the writes"
late=$(arrival "$slow") || die "node $slow does not get the writes"
# is_stale VALUE: writes the value, and tells whether the slow replica lacks it right after. One process sends both requests without a pause.
is_stale() {
  curl --silent --fail --output /dev/null --dump-header "$WORK/put" --request PUT --data "$1" "$(url "$main")/v1/kv/playground/number" \
    --next --silent --output "$WORK/read" "$(url "$slow")/v1/kv/playground/number?consistency=follower" &&
    grep --quiet '^HTTP/1.1 2' "$WORK/put" && [[ $(<"$WORK/read") != "$1" ]]
}
lags() { is_stale "at-$(now_ms)"; }
expect "the slow replica lacks an acknowledged write" wait_until "$PATIENCE" lags
result "After its acknowledgement, a write needs $late ms to node $slow, and $early ms to node $other. A write takes $delayed ms."
repeat "curl --request PUT --header '$JSON' $(url 1)/v1/faults --data '{\"preset\":\"slow-replica\"}'" "quorate lag"

topic "Stale reads, and reading your own writes" "A client writes a number and reads it from the slow replica at once, at level 'follower'."
some_are_stale() {
  stale=0
  for number in {1..10}; do ! is_stale "$number" || stale=$((stale + 1)); done
  ((stale > 0))
}
expect "some reads are stale" wait_until "$PATIENCE" some_are_stale
session=$(tr --delete '\r' <"$WORK/put" | sed --quiet 's/^quorate-session: //Ip')
expect "a read with the session is not stale" test "$(get "$slow" playground/number "Quorate-Session: $session")" == 10
result "$stale of 10 reads were stale. With the Quorate-Session of the write, the same read returned the new number."
repeat "curl --include --request PUT --data 1 $(url "$main")/v1/kv/a" "curl --header 'Quorate-Session: TOKEN' '$(url "$slow")/v1/kv/a?consistency=follower'"
heal "$main"

topic "Failover" "The leader is killed. A client goes on with its writes on another node."
main=$(leader)
read -r other third <<<"$(others "$main")"
faults "$other" POST /kill "{\"node\":$main}"
began=$(now_ms)
expect "a write succeeds after the failover" wait_until "$PATIENCE" is_put "$other" playground/failover yes
took=$(($(now_ms) - began))
expect "another node leads" leads_not "$main"
expect "the last acknowledged write is still there" wait_until "$PATIENCE" has_value "$other" playground/number 10
result "The next write was acknowledged after $took ms. Node $(leader) leads now, and nothing was lost."
repeat "curl --header '$JSON' $(url "$other")/v1/faults/kill --data '{\"node\":$main}'" "quorate kv put a 2"
heal "$other"

topic "Split brain" "The leader loses its connections to the other nodes, but not to its clients."
main=$(leader)
read -r other third <<<"$(others "$main")"
faults "$main" PUT '' '{"preset":"isolated-leader"}'
status=$(put "$main" playground/split old 1)
expect "the isolated leader acknowledges no write" test "$status" -ge 500
expect "another node leads" wait_until "$PATIENCE" leads_not "$main"
expect "the majority acknowledges a write" wait_until "$PATIENCE" is_put "$other" playground/split new
expect "the isolated leader does not have the new value" test "$(get "$main" playground/split)" != new
age=$(tr --delete '\r' <"$WORK/get" | sed --quiet 's/^quorate-staleness: //Ip')
expect "the isolated leader says how old its data is" test -n "$age"
result "Node $main did not acknowledge its write (HTTP $status), node $(leader) did. Node $main still serves old data, and says how old: $age."
repeat "curl --request PUT --header '$JSON' $(url 1)/v1/faults --data '{\"preset\":\"isolated-leader\"}'" \
  "curl --request PUT --data old '$(url "$main")/v1/kv/a?timeout=1s'" "curl --include '$(url "$main")/v1/kv/a?consistency=follower'"
heal "$main"

topic "Write conflicts" "An account has 100.00 USD. Ten clients on all nodes spend all of it at the same time."
{
  "$BIN" ledger create playground --asset USD --scale 2
  "$BIN" account create playground:bank --ledger playground
  "$BIN" account create playground:alice --ledger playground --debits-must-not-exceed-credits
  "$BIN" transfer send --debit playground:bank --credit playground:alice --amount 100.00
} >/dev/null
paying=()
for number in {1..10}; do
  curl --silent --output /dev/null --write-out '%{http_code}\n' --header "$JSON" "$(url $((number % 3 + 1)))/v1/transfers" \
    --data "{\"id\":\"spend-$number\",\"debit_account\":\"playground:alice\",\"credit_account\":\"playground:bank\",\"amount\":\"100.00\"}" \
    >"$WORK/paid.$number" &
  paying+=($!)
done
wait "${paying[@]}"
paid=$(cat "$WORK"/paid.* | grep --count '^201$' || true)
expect "exactly one payment is accepted" test "$paid" -eq 1
result "$paid of 10 payments was accepted. The page \"Conflicts\" of the console shows what several masters would have done."
repeat "quorate transfer send --debit playground:alice --credit playground:bank --amount 100.00"

topic "Latency over distance" "The nodes are in three regions. A client is near a follower."
faults 1 PUT '' '{"preset":"three-regions"}'
main=$(leader)
read -r other third <<<"$(others "$main")"
near=$(url "$other")
write=$(median kv-put --endpoint "$near")
strong=$(median kv-get --endpoint "$near")
weak=$(median kv-get --consistency follower --endpoint "$near")
get "$other" playground/number >/dev/null
expect "the near node answers a read at level 'follower' itself" grep --quiet --ignore-case "^quorate-served-by: $other" "$WORK/get"
# The shortest round trip between two regions takes 18 ms.
expect "a read at level 'leader' travels to another region" awk "BEGIN { exit !($strong >= 18) }"
result "A write takes $write ms, a read at level 'leader' $strong ms, and a read at level 'follower' $weak ms."
repeat "curl --request PUT --header '$JSON' $(url 1)/v1/faults --data '{\"preset\":\"three-regions\"}'" \
  "quorate bench kv-get --force --clients 1 --ops 100 --endpoint $near --consistency follower"
heal 1

topic "Quorum" "Two of three nodes are a majority. One is not."
main=$(leader)
read -r other third <<<"$(others "$main")"
faults "$main" PUT '' "{\"stopped\":[$other]}"
expect "two nodes acknowledge a write" wait_until "$PATIENCE" is_put "$main" playground/quorum two
faults "$main" PUT '' "{\"stopped\":[$other,$third]}"
status=$(put "$main" playground/quorum one 2)
expect "one node acknowledges no write" test "$status" -ge 500
heal "$main"
expect "all nodes acknowledge a write" wait_until "$PATIENCE" is_put "$main" playground/quorum three
result "With two nodes, a write was acknowledged. With one, it was not (HTTP $status). With three, writes continued."
repeat "curl --request PUT --header '$JSON' $(url "$main")/v1/faults --data '{\"stopped\":[$other,$third]}'" \
  "curl --request DELETE $(url "$main")/v1/faults"

say
say "All of this was measured on this machine in $(duration $((SECONDS - began_tour))). docs/console.md describes the same experiments in the browser."
