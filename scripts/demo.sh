#!/usr/bin/env bash
# Shows Quorate in two minutes. Three nodes on this machine keep a ledger while several clients transfer money and a customer pays an
# order. The script kills the leader between the hold and the capture of the payment. Then it compares the ledger of each node with the
# answers that the clients received, and reads an account at the three consistency levels. Ends with 0 only if every statement that it
# prints was checked and is true. It leaves a link to its program in target/bin.
#
#   scripts/demo.sh
#
#   QUORATE_DEMO_PORT     first of the ports (default 17000)
#   QUORATE_DEMO_CLIENTS  number of concurrent clients (default 4)
#   QUORATE_DEMO_STEP     transfers to acknowledge before, during and after the crash (default 400)
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"
help_if_asked "$@"
leave_own_cluster

CLIENTS=${QUORATE_DEMO_CLIENTS:-4}
STEP=${QUORATE_DEMO_STEP:-400}
PORT=${QUORATE_DEMO_PORT:-17000}
NODES=(1 2 3)
# No statement of the demo depends on the speed of the machine. This limit only ends a wait that would never end.
PATIENCE=600
JSON="Content-Type: application/json"

WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-demo.XXXXXX")
CLIENT_PIDS=()

cluster() { QUORATE_DIR="$WORK/cluster" QUORATE_PORT=$PORT QUORATE_PATIENCE=$PATIENCE QUORATE_BIN=$(binary) "$ROOT/scripts/cluster.sh" "$@"; }

cleanup() {
  touch "$WORK/stop"
  if ((${#CLIENT_PIDS[@]} > 0)); then kill "${CLIENT_PIDS[@]}" 2>/dev/null || true; fi
  cluster wipe >/dev/null 2>&1 || true
  rm --recursive --force "$WORK"
}
trap cleanup EXIT

# Colours only where somebody looks.
BOLD='' GREEN='' RED='' PLAIN=''
if [[ -t 1 ]]; then BOLD=$'\033[1m' GREEN=$'\033[32m' RED=$'\033[31m' PLAIN=$'\033[0m'; fi
heading() { printf '\n%s%s%s\n' "$BOLD" "$*" "$PLAIN"; }
tick() { printf '  %s✓%s %s\n' "$GREEN" "$PLAIN" "$*"; }
note() { printf '    %s\n' "$*"; }

# cross TEXT: ends the demo with a failure. In a subshell, such as that of a client, the file tells the others.
cross() {
  printf '  %s✗%s %s\n' "$RED" "$PLAIN" "$*" >&2
  touch "$WORK/failed"
  exit 1
}

# await WHAT COMMAND...: repeats the command until it succeeds.
await() {
  wait_until "$PATIENCE" unless_failed "${@:2}" || cross "waited $PATIENCE s for $1"
}
unless_failed() {
  [[ ! -e $WORK/failed ]] || exit 1
  "$@"
}

# usd CENTS: prints an amount of minor units with its decimals and its asset.
usd() {
  [[ $1 =~ ^[0-9]+$ ]] || cross "'$1' is no amount"
  printf '%d.%02d USD' "$(($1 / 100))" "$(($1 % 100))"
}

# ---- requests --------------------------------------------------------------------------------------------------------

url() { printf 'http://127.0.0.1:%d%s' "$((PORT + $1))" "$2"; }

# send NAME NODE PATH [JSON]: sends a GET request, or a POST request with the JSON, once. Stores the response in files with that name, and
# prints the outcome: done, refused, not_applied or unknown.
send() {
  local file=$WORK/$1 status exit=0 body=()
  (($# < 4)) || body=(--header "$JSON" --data "$4")
  # Some file systems write a file to the disk at once if it is overwritten.
  rm --force "$file".{body,head,trace}
  status=$(curl --silent --verbose --max-time "$PATIENCE" --header 'Quorate-Timeout: 1m' --output "$file.body" --dump-header "$file.head" \
    --write-out '%{http_code}' "${body[@]}" "$(url "$2" "$3")" 2>"$file.trace") || exit=$?
  case $exit:$status in
    0:201) printf 'done created' ;;
    0:200) printf 'done found' ;;
    0:408 | 0:429) printf 'not_applied' ;;
    0:4*) printf 'refused' ;;
    0:*) if grep --quiet '"outcome": *"not_applied"' "$file.body"; then printf 'not_applied'; else printf 'unknown'; fi ;;
    7:*) printf 'not_applied' ;; # no connection: nothing was sent
    *) printf 'unknown' ;;       # the connection broke, or no answer came
  esac
}

# attempt NAME NODE PATH [JSON]: sends a request, and fails if it must be sent again. Sets `how` to created or found, and `unsure` if the
# answer was unclear.
attempt() {
  local verdict
  verdict=$(send "$@")
  case $verdict in
    done*) how=${verdict#done } && return ;;
    refused) cross "refused: ${*:3}: $(cat "$WORK/$1.body")" ;;
    unknown) unsure=yes ;;
  esac
  return 1
}

# ask NAME NODE PATH [JSON]: sends a request to one node until it is done. Even a healthy cluster has elections on a busy machine.
ask() { await "node $2 to answer $3" attempt "$@"; }

# get NODE PATH: prints the body of the answer.
get() {
  ask get "$@"
  cat "$WORK/get.body"
}

# deliver NAME PATH JSON: sends a write to one node after another until the answer is clear. The id makes the repetition safe. Begins with
# the node at the place `turn` of NODES.
deliver() {
  unsure=
  await "an answer to $3" attempt_in_turn "$@"
}
attempt_in_turn() {
  attempt "$1" "${NODES[turn]}" "${@:2}" && return
  turn=$(((turn + 1) % ${#NODES[@]}))
  return 1
}

# post PATH JSON: a write of the story itself.
post() {
  local turn=0
  deliver post "$@"
}

# field NAME: the first string with that name in the JSON on standard input.
field() { grep --only-matching "\"$1\": *\"[^\"]*\"" | head -1 | cut --delimiter='"' --fields=4; }

# header NAME FILE: the value of a header in a file of headers.
header() { grep --ignore-case "^$1:" "$2" | head -1 | cut --delimiter=' ' --fields=2 | tr --delete '\r'; }

# index NAME: the log index of the state that an answer shows.
index() { header Quorate-Index "$WORK/$1.head"; }

# leader: the id of the node that reports itself as the leader.
leader() { await "a leader" find_leader; }
find_leader() {
  local node
  for node in "${NODES[@]}"; do
    if attempt livez "$node" /livez && [[ $(header Quorate-Role "$WORK/livez.head") == leader ]]; then
      printf '%s' "$node"
      return 0
    fi
  done
  return 1
}

# ---- clients ---------------------------------------------------------------------------------------------------------

# client NUMBER: moves money from the bank to its own wallet until told to stop. The client chooses the id of each transfer.
client() {
  local me=$1 sequence id cents turn how unsure
  turn=$((me % ${#NODES[@]}))
  for ((sequence = 1; ; sequence++)); do
    [[ -e $WORK/stop ]] && return
    id="client$me-$sequence" cents=$((sequence % 9 + 1))
    deliver "client$me" /v1/transfers "{\"id\":\"$id\",\"debit_account\":\"bank\",\"credit_account\":\"wallet$me\",
      \"amount\":\"0.0$cents\",\"code\":1}"
    printf '%s %s %s\n' "$EPOCHREALTIME" "$id" "$cents" >>"$WORK/acknowledged.$me"
    [[ -n $unsure ]] && printf '%s %s\n' "$id" "$how" >>"$WORK/unknown.$me"
  done
}

acknowledged() { cat "$WORK"/acknowledged.* | wc --lines; }
acknowledged_at_least() { (($(acknowledged) >= $1)); }

# run_until COUNT: lets the clients work until that many transfers are acknowledged.
run_until() { progress "    transfers" 15 await_transfers "$1"; }
await_transfers() {
  local count
  while count=$(acknowledged) && ((count < $1)); do await "the next transfer" acknowledged_at_least "$((count + 1))"; done
}

# ---- proofs ----------------------------------------------------------------------------------------------------------

# applied_at_least NODE INDEX: whether the node has applied the log up to that index.
applied_at_least() { attempt applied "$1" '/v1/accounts/bank?consistency=follower' && (($(index applied) >= $2)); }

# catch_up: waits until every node has applied all acknowledged writes.
catch_up() {
  local node
  ask newest "$(leader)" /v1/accounts/bank
  for node in "${NODES[@]}"; do await "node $node to catch up" applied_at_least "$node" "$(index newest)"; done
}

# missing NODE: the acknowledged transfers that are not in the node's own state, one per line.
missing() {
  local id
  while read -r _ id _; do
    printf 'url = "%s"\noutput = /dev/null\n' "$(url "$1" "/v1/transfers/$id?consistency=follower")"
  done <"$WORK/acknowledged" >"$WORK/questions"
  # curl repeats a request after a transient error, such as overload, but not after 404.
  curl --silent --fail --retry 10 --config "$WORK/questions" --write-out '%{http_code} %{url}\n' | grep --invert-match '^200 ' || true
}

check_node() {
  local node=$1 me lost expected found sum=0
  lost=$(missing "$node")
  [[ -z $lost ]] || cross "node $node does not have: $lost"
  for ((me = 1; me <= CLIENTS; me++)); do
    expected=$(awk '{sum += $3} END {print sum + 0}' "$WORK/acknowledged.$me")
    found=$(get "$node" "/v1/accounts/wallet$me?consistency=follower" | field credits_posted)
    [[ $found == "$expected" ]] ||
      cross "node $node has $(usd "$found") in wallet$me, the client was told of $(usd "$expected")"
    sum=$((sum + found))
  done
  tick "node $node: all $(acknowledged) are there, and its wallets hold exactly their sum, $(usd "$sum"): none lost, none twice"
}

# longest_gap: the longest time between two acknowledgements, all clients together, in milliseconds.
longest_gap() {
  sort --numeric-sort "$WORK/acknowledged" |
    awk 'NR > 1 && $1 - last > longest {longest = $1 - last} {last = $1} END {printf "%d", longest * 1000}'
}

# read_at NAME NODE LEVEL: reads the account at a consistency level.
read_at() { ask "$1" "$2" "/v1/accounts/wallet1?consistency=$3"; }

# balance NAME: the balance in an answer about an account, in cents.
balance() { field balance <"$WORK/$1.body"; }

# row NAME NODE LEVEL CENTS: one line of the table of reads, which must show that balance.
row() {
  [[ $(balance "$1") == "$4" ]] || cross "node $2 has $(usd "$(balance "$1")") at level $3, instead of $(usd "$4")"
  printf '    %-10s node %s    %11s    %s\n' "$3" "$2" "$(usd "$4")" "$(index "$1")"
}

sent() { grep --quiet '^> GET' "$WORK/$1.trace" 2>/dev/null; }

# levels ROUND: freezes a follower, writes to the leader, sends reads at two levels to the frozen follower, and resumes it. The
# follower then usually answers before it has caught up. Sets LAGGED if it does, which the index of its answer proves.
levels() {
  local leader follower before after written name pid pids=()
  catch_up
  leader=$(leader)
  follower=$((leader % ${#NODES[@]} + 1))
  read_at before "$leader" leader
  before=$(balance before)
  after=$((before + 100))
  cluster pause "$follower"
  ask write "$leader" /v1/transfers "{\"id\":\"levels-$1\",\"debit_account\":\"bank\",\"credit_account\":\"wallet1\",
    \"amount\":\"1.00\",\"code\":1}"
  written=$(field created_index <"$WORK/write.body")
  read_at fresh "$leader" leader
  read_at lease "$leader" lease
  rm --force "$WORK"/{stale,strong}.trace
  read_at stale "$follower" follower &
  pids+=("$!")
  read_at strong "$follower" leader &
  pids+=("$!")
  for name in stale strong; do await "a request to be sent" sent "$name"; done
  cluster resume "$follower"
  for pid in "${pids[@]}"; do wait "$pid"; done
  for name in fresh lease strong; do
    (($(index "$name") >= written)) || cross "a strong read was stale: $name"
  done
  (($(index stale) < written)) || return 0
  LAGGED=yes
  note "level      asked         balance    as of index"
  row fresh "$leader" leader "$after"
  row lease "$leader" lease "$after"
  row stale "$follower" follower "$before"
  row strong "$follower" leader "$after"
  tick "1.00 USD more was written at index $written: three answers include it, the follower's own is from before and says so"
  catch_up
  read_at later "$follower" follower
  row later "$follower" follower "$after"
  tick "a moment later the follower has caught up"
}

# ---- the story -------------------------------------------------------------------------------------------------------

[[ -n ${QUORATE_BIN:-} ]] || heading "Building"
build_first_binary
# The build installs it. A binary from elsewhere does not.
has curl || die "curl is missing: the clients of this demo are made of it"
mkdir --parents "$BUILD_DIR/bin"
[[ $(binary) -ef $BUILD_DIR/bin/quorate ]] || ln --symbolic --force "$(realpath "$(binary)")" "$BUILD_DIR/bin/quorate"
tick "$(binary), with a link in $BUILD_DIR/bin"

heading "Three nodes"
cluster up 3 >/dev/null
LEADER=$(leader)
tick "node $LEADER leads, two follow; each keeps its data in a directory of its own"
post /v1/ledgers '{"id":"usd","asset":"USD","scale":2}'
post /v1/accounts '{"id":"bank","ledger":"usd","code":1}'
for ((me = 1; me <= CLIENTS; me++)); do
  post /v1/accounts "{\"id\":\"wallet$me\",\"ledger\":\"usd\",\"code\":2}"
done
for name in customer shop fees; do
  post /v1/accounts "{\"id\":\"$name\",\"ledger\":\"usd\",\"limits\":{\"debits_must_not_exceed_credits\":true}}"
done
tick "a ledger in US dollars, a bank, $CLIENTS wallets, a customer, a shop"

heading "$CLIENTS clients move money, a customer pays an order, and the leader is killed"
for ((me = 1; me <= CLIENTS; me++)); do
  touch "$WORK/acknowledged.$me"
  client "$me" &
  CLIENT_PIDS+=("$!")
done
run_until "$STEP"
tick "$(acknowledged) transfers acknowledged, through all three nodes"
post /v1/transfers '{"id":"deposit-1","debit_account":"bank","credit_account":"customer","amount":"150.00"}'
post /v1/transfers '{"id":"order-1","kind":"hold","debit_account":"customer","credit_account":"shop","amount":"100.00"}'
tick "the customer has 150.00 USD and orders for 100.00 USD, which are held"
LEADER=$(leader)
cluster kill "$LEADER"
tick "kill -9 node $LEADER, the leader"
post /v1/transactions '{"id":"order-1-paid","postings":[{"kind":"capture","of":"order-1","fee":{"account":"fees","share":"3%"}}]}'
tick "the shop ships at this moment: it gets the held money and pays a fee of 3.00 USD, in one transaction"
run_until $((2 * STEP))
tick "node $(leader) leads now; $(acknowledged) acknowledged, two nodes are enough"
cluster restart "$LEADER"
tick "node $LEADER is back with its data"
run_until $((3 * STEP))
touch "$WORK/stop"
for pid in "${CLIENT_PIDS[@]}"; do wait "$pid"; done
CLIENT_PIDS=()
cat "$WORK"/acknowledged.* >"$WORK/acknowledged"
cat "$WORK"/unknown.* 2>/dev/null >"$WORK/unknown" || true
tick "$(acknowledged) transfers acknowledged in all"

heading "The customer sends a part back, and reads the statement"
post /v1/transfers '{"id":"return-1","kind":"refund","of":"order-1-paid","amount":"15.00","keep_fee":true}'
"$(binary)" --endpoint "$(url "$(leader)" '')" --timeout "${PATIENCE}s" account statement customer -o csv >"$WORK/statement"
while IFS=, read -r type _ _ id other debit credit balance asset _; do
  note "$(printf '%-10s%-14s%-15s%8s%8s%9s  %s' "$type" "$id" "$other" "$debit" "$credit" "$balance" "$asset")"
done <"$WORK/statement"
grep --quiet '^closing,.*,65\.00,USD,' "$WORK/statement" || cross "the customer must have 65.00 USD"
for account in shop:8200 fees:300; do
  ask account "$(leader)" "/v1/accounts/${account%:*}"
  [[ $(balance account) == "${account#*:}" ]] || cross "${account%:*} has $(usd "$(balance account)") instead of $(usd "${account#*:}")"
done
tick "the customer has 65.00 USD, the shop 82.00 USD, and the fees are 3.00 USD"

heading "Writes were unavailable for"
tick "$(longest_gap) ms, the longest time without an acknowledgement: noticing that the leader is gone, and an election"

heading "What nobody could know at first"
UNKNOWN=$(wc --lines <"$WORK/unknown")
FOUND=$(grep --count ' found$' "$WORK/unknown" || true)
tick "$UNKNOWN transfers got no clear answer and were sent again with the same id:"
note "$FOUND of them had been done, $((UNKNOWN - FOUND)) had not; either way each is done once"

heading "The books, node by node"
catch_up
for node in "${NODES[@]}"; do check_node "$node"; done
get "$(leader)" /v1/ledgers/usd/trial-balance >"$WORK/trial"
grep --quiet '"balanced": *true' "$WORK/trial" || cross "the books do not balance: $(cat "$WORK/trial")"
tick "trial balance: debits $(usd "$(field debits_posted <"$WORK/trial")"), credits $(usd "$(field credits_posted <"$WORK/trial")"), difference zero"

heading "One account, read at three levels, while a follower lags"
LAGGED='' DEADLINE=$((SECONDS + PATIENCE))
for ((round = 1; ; round++)); do
  levels "$round"
  [[ -z $LAGGED ]] || break
  ((SECONDS < DEADLINE)) || cross "the follower caught up before it answered, $round times"
done

heading "After a stop in good order, each node's files are checked on their own"
cluster down
for node in "${NODES[@]}"; do
  "$(binary)" verify "$WORK/cluster/node$node" >"$WORK/verify.$node" 2>&1 || cross "node $node: $(cat "$WORK/verify.$node")"
  digest=$(awk '$1 == "state.digest" { print $2 }' "$WORK/verify.$node")
  [[ -n $digest ]] || cross "node $node: no digest: $(cat "$WORK/verify.$node")"
  printf '%s\n' "$digest" >>"$WORK/digests"
  tick "node $node: log and state are whole; digest of all it ever applied: ${digest:0:16}..."
done
(($(sort --unique "$WORK/digests" | wc --lines) == 1)) || cross "the nodes differ"
tick "the same on all three"

printf '\nNothing was lost, doubled or made up.\n'
