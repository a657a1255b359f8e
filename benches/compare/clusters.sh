# shellcheck shell=bash
# Runs the clusters of Quorate for scripts/bench.sh, and the bare server and the disk that show the limits of the machine. Each has the
# functions that benches/compare/peers.sh describes.
#
# bench.sh reads PIDS and VERSIONS. Their keys are names of systems, not variables.
# shellcheck disable=SC2034,SC2154

# --- Quorate.

# A cluster serves clients of etcd on the ports after this distance from its own.
GRPC_OFFSET=80
# An index flush after this much journal has some 200,000 holds. That is enough for it to ingest files, as it does with the default.
SHORT_JOURNAL=48MiB

# serves_grpc PROGRAM: whether this version has a port for clients of etcd.
serves_grpc() { [[ $("$1" serve --help) == *--etcd-listen* ]]; }

start_cluster() {
  local etcd_port=''
  if serves_grpc "$(binary)"; then etcd_port=$((PORTS[$1] + GRPC_OFFSET)); fi
  QUORATE_DIR=$DIR/$1 QUORATE_PORT=${PORTS[$1]} QUORATE_ETCD_PORT=$etcd_port "$ROOT/scripts/cluster.sh" up >&2
  PIDS[$1]=$(cat "$DIR/$1"/node[123].pid | paste --serial --delimiters ' ')
}

start_quorate() {
  local flags="${QUORATE_FLAGS:-} ${WINDOW:+--cut-every $WINDOW}"
  [[ $MODE != @(holds|full-filter) ]] || flags+=" --seal-journal-bytes $SHORT_JOURNAL"
  QUORATE_BIN=${NODES:-$(binary)} QUORATE_FLAGS=$flags start_cluster quorate
  [[ -z $WINDOW ]] || QUORATE_ENDPOINTS=$(endpoints_of quorate) "$(binary)" history set --age "$WINDOW" >&2
}

# leader_quorate: whether there is a leader with a majority. The read succeeds only with both. It prints the endpoints of gRPC,
# because `quorate bench` finds the leader by itself.
leader_quorate() {
  local status leader
  status=$(curl --silent --max-time 2 --output /dev/null --write-out '%{http_code}' \
    "http://127.0.0.1:$((QUORATE_PORT + 1))/v1/kv/none")
  [[ $status == 404 ]] || return 1
  leader=$(curl --silent --max-time 2 "http://127.0.0.1:$((QUORATE_PORT + 1))/v1/cluster" | jq --exit-status --raw-output .leader.id) &&
    leader_first "$(grpc_endpoint "$leader")" "$(grpc_endpoint 1)" "$(grpc_endpoint 2)" "$(grpc_endpoint 3)"
}
term_of_quorate() { curl --silent --max-time 10 "http://127.0.0.1:$((QUORATE_PORT + 1))/v1/cluster" | jq --exit-status --raw-output .term; }
grpc_endpoint() { printf '127.0.0.1:%d' "$((QUORATE_PORT + GRPC_OFFSET + $1))"; }

# metric_of CLUSTER NAME: prints the value of a metric, with a line for each node.
metric_of() {
  local node
  for node in 1 2 3; do
    curl --silent --fail --max-time 10 "http://127.0.0.1:$((PORTS[$1] + node))/metrics" | sed --quiet "s/^$2 //p"
  done
}

# fill_grpc ENDPOINTS WORKLOAD...: creates the keys if a workload uses gRPC.
fill_grpc() { [[ ${*:2} != *grpc-* ]] || fill_etcd "$1"; }

# fill_quorate ENDPOINTS WORKLOAD...: has little work, because `quorate bench` creates its own data before it measures.
fill_quorate() {
  fill_grpc "$@"
  case $MODE in
    # The same keys as in etcd.
    idle) quorate_load quorate leader kv-get --keys "$KEYS" --value-bytes "$VALUE_BYTES" --ops 1 >/dev/null ;;
    # These runs count all CPU time, which would include that for creating the accounts.
    holds) quorate_load quorate leader transfer --ops 1 >/dev/null ;;
    full-filter) fill_ids quorate ;;
  esac
}

# --- Another version of Quorate. It gets its load from this version, as the other one does.

install_earlier() { VERSIONS[earlier]="earlier $("$EARLIER" --version)"; }
start_earlier() { QUORATE_BIN=$EARLIER start_cluster earlier; }
leader_earlier() { QUORATE_PORT=${PORTS[earlier]} leader_quorate; }

# For each workload that the earlier version lacks, the message that says so.
declare -A REFUSED=()

# leave_out WORKLOAD REASON
leave_out() {
  REFUSED[$1]="$1 is left out for the earlier version, which $2"
  say "bench: ${REFUSED[$1]}" >&2
}

# try_payment WORKLOAD: leaves the workload out if the earlier version refuses one such payment.
try_payment() {
  local report refusal
  report=$(quorate_load earlier leader "$1" --ops 1 --batch 1) && return
  refusal=$(jq --raw-output '.errors | keys[] | select(test("^(400|404|405|422) "))' <<<"$report")
  [[ -n $refusal ]] || die "$1 fails with the earlier version, but is not refused"
  leave_out "$1" "answers $refusal"
}

# fill_earlier ENDPOINTS WORKLOAD...: old versions have no holds, no fees or no gRPC. They have all other workloads.
fill_earlier() {
  local workload
  for workload in "${@:2}"; do
    case $workload in
      payment*) try_payment "$workload" ;;
      grpc-*) serves_grpc "$EARLIER" || leave_out "$workload" "has no port for clients of etcd" ;;
    esac
  done
  if serves_grpc "$EARLIER"; then fill_grpc "$@"; fi
}

# --- Continuous backups to the same disk.

install_backups() { VERSIONS[backups]="the same with backups"; }
start_backups() {
  mkdir "$DIR/target"
  "$(binary)" backup new-key "$DIR/backup.key" >/dev/null 2>&1
  QUORATE_BACKUP_TARGET=$DIR/target QUORATE_BACKUP_KEY_FILE=$DIR/backup.key start_cluster backups
}
leader_backups() { QUORATE_PORT=${PORTS[backups]} leader_quorate; }
fill_backups() { :; }

# --- A cluster that has given up its filter of ids.

# fill_ids CLUSTER: posts more transfers than the smallest filter takes, and than two index flushes can leave in memory.
fill_ids() { quorate_load "$1" leader transfer-batch --clients "$(clients_of transfer-batch)" --ops 620 >/dev/null; }

install_unfiltered() { VERSIONS[unfiltered]="the same with a full filter of ids"; }
start_unfiltered() {
  local flags="${QUORATE_FLAGS:-} --seal-journal-bytes $SHORT_JOURNAL --id-filter-bytes 8MiB"
  QUORATE_BIN=${NODES:-$(binary)} QUORATE_FLAGS=$flags start_cluster unfiltered
}
leader_unfiltered() { QUORATE_PORT=${PORTS[unfiltered]} leader_quorate; }
are_filters_full() { [[ $(metric_of unfiltered quorate_id_filter_full | paste --serial --delimiters ' ') == '1 1 1' ]]; }
fill_unfiltered() {
  fill_ids unfiltered
  wait_until "$PEER_SECONDS" are_filters_full || die "a node still has its filter of ids"
}

# --- A server that only answers: the least that a request over HTTP can cost on this machine.

install_bare() { VERSIONS[bare]="a bare HTTP server"; }
start_bare() {
  "$PEERS" serve "$((PEER_PORT + 90))" &
  PIDS[bare]=$!
}
leader_bare() {
  curl --silent --fail --max-time 2 --output /dev/null "http://127.0.0.1:$((PEER_PORT + 90))/" && printf '127.0.0.1:%d' "$((PEER_PORT + 90))"
}
fill_bare() { :; }

# --- The disk alone. It has no process, and its endpoint is a file.

install_disk() { VERSIONS[disk]="fdatasync"; }
start_disk() { PIDS[disk]=''; }
leader_disk() { printf '%s' "$DIR/synced"; }
fill_disk() { :; }
