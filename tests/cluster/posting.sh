# shellcheck shell=bash
# Shared by scripts that change a cluster while clients post transfers. Sourced, never run.
#
# The caller sets WORK (a folder), BIN (a quorate binary), CLIENTS (their number), BATCH (transfers in a request) and PATIENCE (seconds
# for one step), defines url NODE PATH, and exports QUORATE_ENDPOINTS. The ledger is usd, and the accounts are bank and sink.

# Batches that each client must have had acknowledged between two changes.
ACKS=20
POSTING=()
# On a slow machine, the default timeout of a command would count as a failed request.
PATIENT=(--timeout 10m)

# field NAME: the first value of that name in the JSON on standard input, without quotes.
field() { grep --only-matching "\"$1\":[^,}]*" | head --lines 1 | cut --delimiter=: --fields=2- | tr --delete '"'; }

# batch CLIENT ROUND: one batch as CSV, with ids that no other batch has.
batch() {
  awk -v client="$1" -v round="$2" -v batch="$BATCH" 'BEGIN {
    print "id,debit_account,credit_account,amount"
    for (n = 1; n <= batch; n++) printf "c%d-%d-%d,bank,sink,0.01\n", client, round, n
  }'
}

# post CLIENT BINARY: posts one batch after the other until the file `stop` appears. It keeps the number of complete batches and the time
# that each took. A request that failed or was incomplete is kept with its output.
post() {
  local client=$1 binary=$2 round=0 begun said created exists
  while [[ ! -f $WORK/stop ]]; do
    round=$((round + 1))
    batch "$client" "$round" >"$WORK/batch-$client.csv"
    begun=$(now_ms)
    if said=$("$binary" transfer batch "$WORK/batch-$client.csv" "${PATIENT[@]}" --output json 2>&1); then
      created=$(field created <<<"$said") exists=$(field exists <<<"$said")
      [[ $((created + exists)) == "$BATCH" ]] || echo "batch $client-$round: $said" >>"$WORK/failed"
    else
      echo "batch $client-$round: $said" >>"$WORK/failed"
    fi
    echo "$(($(now_ms) - begun))" >>"$WORK/took"
    echo "$round" >"$WORK/done-$client.new"
    mv "$WORK/done-$client.new" "$WORK/done-$client"
  done
}

# start_posting BINARY...: starts all clients. They use the binaries in turn.
start_posting() {
  local client binaries=("$@")
  for ((client = 1; client <= CLIENTS; client++)); do
    post "$client" "${binaries[client % ${#binaries[@]}]}" &
    POSTING+=("$!")
  done
}

# stop_posting: lets every client finish its batch.
stop_posting() {
  touch "$WORK/stop"
  [[ ${#POSTING[@]} == 0 ]] || wait "${POSTING[@]}" 2>/dev/null || true
  POSTING=()
}

done_by() { cat "$WORK/done-$1" 2>/dev/null || echo 0; }
all_done() { for ((client = 1; client <= CLIENTS; client++)); do done_by "$client"; done | awk '{ sum += $1 } END { print sum }'; }
failures() { if [[ -f $WORK/failed ]]; then wc --lines <"$WORK/failed"; else echo 0; fi; }
longest_ms() { sort --numeric-sort "$WORK/took" | tail --lines 1; }

# go_on: waits until each client has more batches acknowledged than at the start of the call.
go_on() {
  local client from=()
  for ((client = 1; client <= CLIENTS; client++)); do from+=("$(done_by "$client")"); done
  for ((client = 1; client <= CLIENTS; client++)); do
    wait_until "$PATIENCE" has_done "$client" "$((from[client - 1] + ACKS))" || die "client $client makes no progress"
  done
}
has_done() { (($(done_by "$1") >= $2)); }

# digests_agree NODE INDEX: three nodes have the same digest, at a log index of at least INDEX.
digests_agree() {
  local said
  said=$(curl --silent --max-time 5 "$(url "$1" /v1/cluster/consistency)")
  [[ $(field agree <<<"$said") == true ]] || return 1
  grep --only-matching '"digest_index":"[0-9]*"' <<<"$said" | tr --delete --complement '0-9\n' |
    awk -v least="$2" '{ count++; if ($1 < least) old = 1 } END { exit !(count == 3 && !old) }'
}

# credited NODE: the sum of credits on this node's own books, if they balance.
credited() {
  local said
  said=$(curl --silent "$(url "$1" '/v1/ledgers/usd/trial-balance?consistency=follower')")
  if [[ $(field balanced <<<"$said") == true ]]; then
    grep --only-matching '"summed":{[^}]*}' <<<"$said" | field credits_posted
  else
    printf 'unbalanced'
  fi
}

# check_books NODE...: adds the rows about the clients' requests and each node's books.
check_books() {
  local sent sink last node agree=0
  sent=$(($(all_done) * BATCH))
  sink=$("$BIN" account show sink "${PATIENT[@]}" --output json | field credits_posted)
  last=$("$BIN" trial-balance usd "${PATIENT[@]}" --output json | field index)
  ! wait_until "$PATIENCE" digests_agree "$1" "$last" || agree=1
  check_row "requests of the clients, of $BATCH transfers each" "$(all_done)" "$(all_done) > 0"
  check_row "  failed or incomplete" "$(failures)" "$(failures) == 0"
  check_row "  longest, ms" "$(longest_ms)" 1
  check_row "transfers acknowledged, each of one unit" "$sent" "$sent > 0"
  check_row "  credited by them: each exactly once" "$sink" "$sink == $sent"
  for node in "$@"; do
    check_row "  on the books of node $node itself, which balance" "$(credited "$node")" "\"$(credited "$node")\" == \"$sent\""
  done
  check_row "digests of the three agree at the end" "$agree" "$agree == 1"
  [[ ! -f $WORK/failed ]] || head --lines 5 "$WORK/failed"
}
