#!/usr/bin/env bash
# Tests a running cluster of three nodes against its API description (/openapi.json) with thousands of generated requests, valid
# and invalid. Every answer must match the description: no undescribed status, header, media type or body, and no 5xx.
#
#   tests/compat/schemathesis.sh          a few hundred requests
#   tests/compat/schemathesis.sh release  about 4,000 requests
#
#   SEED          seed of the run to repeat (default: random for `release`, else 1); a failed run prints its seed
#   QUORATE_BIN   a built binary to run instead of building one
#
# The requests go to a follower, which also tests forwarding. Deadlines keep their default, because 504 is a correct answer to a
# deadline of a millisecond. Leadership is not transferred, because for a moment afterwards 503 is a correct answer to any
# request. tests/api covers the transfer.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"

case ${1:-} in
  '') examples=4 SEED=${SEED:-1} ;;
  release) examples=120 ;;
  help | --help | -h) usage && exit ;;
  *)
    usage >&2
    exit 2
    ;;
esac

need_python_tools
prepare_nodes 200
tolerate_load
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-schemathesis.XXXXXX")
export QUORATE_DIR=$WORK/cluster
report=$WORK/report
cluster() { "$ROOT/scripts/cluster.sh" "$@"; }
base() { printf 'http://127.0.0.1:%d' "$((QUORATE_PORT + $1))"; }

# follower: the URL of a node that does not lead.
follower() {
  local node
  for node in 1 2 3; do
    if curl --silent --include "$(base "$node")/livez" | grep --quiet --ignore-case '^quorate-role: follower'; then
      base "$node"
      return
    fi
  done
  return 1
}

post() {
  curl --silent --fail --output /dev/null --header 'Content-Type: application/json' --data "$2" "$url$1" ||
    die "POST $1 failed"
}

# seed_state: creates the objects that the examples in the API description name, so that requests can find them.
seed_state() {
  post /v1/ledgers '{"id": "usd", "asset": "USD", "scale": 2}'
  post /v1/accounts '{"id": "bank", "ledger": "usd"}'
  post /v1/accounts '{"id": "users:alice", "ledger": "usd", "code": 2}'
  local number
  for number in 1 2 3 4 5; do
    post /v1/transfers "{\"id\": \"s$number\", \"debit_account\": \"bank\", \"credit_account\": \"users:alice\", \"amount\": \"0.07\"}"
  done
  curl --silent --fail --output /dev/null --request PUT --data 'value' "$url/v1/kv/some/key" || die "PUT failed"
}

# A failed run keeps its logs.
clean_up() {
  local status=$?
  cluster down
  ((status != 0)) || rm --recursive --force "$WORK"
}
trap clean_up EXIT
cluster up 3
url=$(follower) || die "no node follows"
seed_state
mkdir --parents "$report"
QUORATE_SESSION=$(curl --silent --head "$url/v1/cluster" | sed --quiet --regexp-extended 's/^quorate-session: ([^[:space:]]+).*/\1/Ip')
[[ -n $QUORATE_SESSION ]] || die "the answer has no session"
export QUORATE_SESSION SCHEMATHESIS_HOOKS=$ROOT/tests/compat/schemathesis.py
# The tool keeps what it found where it runs.
cd "$report"
status=0
"$PYTHON_TOOLS/schemathesis" --config-file "$ROOT/tests/compat/schemathesis.toml" run "$url/openapi.json" \
  --max-examples "$examples" --phases examples,coverage,fuzzing --workers 1 --continue-on-failure \
  --request-timeout "$PATIENCE" --suppress-health-check too_slow \
  --exclude-operation-id transferLeader \
  --exclude-operation-id moveMember --exclude-operation-id removeMember \
  --exclude-operation-id demoteMember --exclude-operation-id replaceMember \
  --report ndjson --report-ndjson-path "$report/events.ndjson" --no-color \
  ${SEED:+--seed "$SEED"} >"$report/summary.txt" 2>&1 || status=$?
if ((status != 0)); then
  cat "$report/summary.txt" >&2
  die "the API does not keep to its description; the nodes' logs are in $QUORATE_DIR, the requests in $report"
fi
grep --extended-regexp 'generated|Seed|=====' "$report/summary.txt"
