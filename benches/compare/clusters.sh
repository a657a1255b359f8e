# shellcheck shell=bash
# Runs the clusters of Quorate for scripts/bench.sh, and the bare server and the disk that show the limits of the machine. Each has the
# functions that benches/compare/peers.sh describes.
#
# bench.sh reads PIDS and VERSIONS. Their keys are names of systems, not variables.
# shellcheck disable=SC2034,SC2153,SC2154

# --- Quorate.

# A cluster serves clients of etcd on the ports after this distance from its own.
GRPC_OFFSET=80
# An index flush after this much journal has some 200,000 holds. That is enough for it to ingest files, as it does with the default.
SHORT_JOURNAL=48MiB

# serves_grpc PROGRAM: whether this version has a port for clients of etcd.
serves_grpc() { [[ $("$1" serve --help) == *--etcd-listen* ]]; }

# start_cluster NAME PROGRAM [FLAG...]
start_cluster() {
  local etcd_port='' program=$2 flags="${QUORATE_FLAGS:-} ${*:3}"
  if serves_grpc "$2"; then etcd_port=$((PORTS[$1] + GRPC_OFFSET)); fi
  if [[ $MODE == counts ]]; then
    program=$ROOT/benches/compare/callgrind.sh flags+=" $(flags_for_counts "$2")"
  fi
  COUNTED_PROGRAM=$2 QUORATE_BIN=$program QUORATE_FLAGS=$flags QUORATE_DIR=$DIR/$1 QUORATE_PORT=${PORTS[$1]} QUORATE_ETCD_PORT=$etcd_port \
    "$ROOT/scripts/cluster.sh" up >&2
  PIDS[$1]=$(cat "$DIR/$1"/node[123].pid | paste --serial --delimiters ' ')
}

start_quorate() {
  local flags=()
  [[ -z $WINDOW ]] || flags+=(--cut-every "$WINDOW")
  [[ $MODE != holds ]] || flags+=(--seal-journal-bytes "$SHORT_JOURNAL")
  start_cluster quorate "${NODES:-$(binary)}" "${flags[@]}"
  [[ -z $WINDOW ]] || QUORATE_ENDPOINTS=$(endpoints_of quorate) "$(binary)" history set --age "$WINDOW" >&2
}

# ask_node CLUSTER NODE PATH [OPTION...]: sends a GET with curl.
ask_node() {
  local credentials=()
  [[ $1 != tls ]] || credentials=(--cacert "$TLS_CA" --oauth2-bearer "$(<"$TLS_TOKEN")")
  curl --silent --max-time 10 "${credentials[@]}" "${@:4}" "$(url_of "$1" "$2")$3"
}

# leader_of_cluster NAME: prints the addresses for HTTP if there is a leader with a majority. The read succeeds only with both.
leader_of_cluster() {
  local status leader
  status=$(ask_node "$1" 1 /v1/kv/none --output /dev/null --write-out '%{http_code}')
  [[ $status == 404 ]] || return 1
  leader=$(ask_node "$1" 1 /v1/cluster | jq --exit-status --raw-output .leader.id) &&
    leader_first 127.0.0.1:{$((PORTS[$1] + leader)),$((PORTS[$1] + 1)),$((PORTS[$1] + 2)),$((PORTS[$1] + 3))}
}
leader_quorate() { leader_of_cluster quorate; }
term_of_quorate() { ask_node quorate 1 /v1/cluster | jq --exit-status --raw-output .term; }

# grpc_endpoints ENDPOINTS: prints the addresses for gRPC of the same nodes.
grpc_endpoints() {
  local endpoint
  for endpoint in ${1//,/ }; do say "127.0.0.1:$((${endpoint#*:} + GRPC_OFFSET))"; done | paste --serial --delimiters ,
}

# bench_command CLUSTER TO ARGUMENT...: sets BENCH to a call of `quorate bench` for the leader or all nodes, which prints JSON.
bench_command() {
  BENCH=(env "QUORATE_ENDPOINTS=$(endpoints_of "$1")" "$(binary)" bench "${@:3}" --force --accounts "$ACCOUNTS" --timeout "${PEER_SECONDS}s" --json)
  [[ $1 != tls ]] || BENCH+=(--ca "$TLS_CA" --token-file "$TLS_TOKEN")
  [[ $2 == all ]] || BENCH+=(--leader-only)
  [[ $IDS == ascending ]] || BENCH+=(--random-ids)
}

# quorate_bench CLUSTER ARGUMENT...: runs `quorate bench`, which first creates the ledger and the accounts.
quorate_bench() { bench_command "$1" leader "${@:2}" && "${BENCH[@]}"; }

# metric_of CLUSTER NAME: prints the value of a metric, with a line for each node.
metric_of() {
  local node
  for node in 1 2 3; do
    ask_node "$1" "$node" /metrics --fail | sed --quiet "s/^$2 //p"
  done
}

# fill_cluster NAME ENDPOINTS WORKLOAD...: creates the keys and accounts that these workloads need.
fill_cluster() {
  local workloads=${*:3} leader=${2%%,*}
  [[ $workloads != *@(kv-|idle)* ]] || quorate_bench "$1" kv-get --keys "$KEYS" --value-bytes "$VALUE_BYTES" --ops 1 >/dev/null
  [[ $workloads != *grpc-* ]] || fill_peer etcd "$(grpc_endpoints "$leader")"
  [[ $workloads != *transfer* ]] || quorate_bench "$1" transfer --ops 1 >/dev/null
  [[ $workloads != *payment* ]] || quorate_bench "$1" payment --ops 1 >/dev/null
}
fill_quorate() { fill_cluster quorate "$@"; }

# --- Another version of Quorate. It gets the same requests as this one.

install_earlier() { VERSIONS[earlier]="earlier $("$EARLIER" --version)"; }
start_earlier() { start_cluster earlier "$EARLIER"; }
leader_earlier() { leader_of_cluster earlier; }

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
  report=$(quorate_bench earlier "$1" --ops 1 --batch 1) && return
  refusal=$(jq --raw-output '.errors | keys[] | select(test("^(400|404|405|422) "))' <<<"$report")
  [[ -n $refusal ]] || die "$1 fails with the earlier version, but is not refused"
  leave_out "$1" "answers $refusal"
}

# fill_earlier ENDPOINTS WORKLOAD...: old versions have no holds, no fees or no gRPC. They have all other workloads.
fill_earlier() {
  local workload own=()
  for workload in "${@:2}"; do
    case $workload in
      payment*) try_payment "$workload" ;;
      grpc-*) serves_grpc "$EARLIER" || leave_out "$workload" "has no port for clients of etcd" ;;
    esac
    if applies "$workload" earlier; then own+=("$workload"); fi
  done
  fill_cluster earlier "$1" "${own[@]}"
}

# --- Continuous backups to the same disk.

install_backups() { VERSIONS[backups]="the same with backups"; }
start_backups() {
  mkdir "$DIR/target"
  "$(binary)" backup new-key "$DIR/backup.key" >/dev/null 2>&1
  QUORATE_BACKUP_TARGET=$DIR/target QUORATE_BACKUP_KEY_FILE=$DIR/backup.key start_cluster backups "${NODES:-$(binary)}"
}
leader_backups() { leader_of_cluster backups; }
fill_backups() { fill_cluster backups "$@"; }

# --- TLS on all connections, also between the nodes, and a token in each request.

install_tls() { VERSIONS[tls]="the same with TLS and tokens"; }

# scripts/cluster.sh knows no certificates, so these nodes are started here.
start_tls() {
  local node peer program certs=${TLS_CA%/*} members=() flags=()
  program=$(realpath "${NODES:-$(binary)}")
  read -r -a flags <<<"${QUORATE_FLAGS:-}"
  (cd "$DIR" && "$program" certs {1,2,3}=127.0.0.1 && "$program" certs --user admin) &>/dev/null || die "no certificates were made"
  for node in 1 2 3; do
    peer=127.0.0.1:$((PORTS[tls] + 100 + node))
    "$program" serve --node-id "$node" --data-dir "$DIR/tls/node$node" --listen "127.0.0.1:$((PORTS[tls] + node))" --peer-listen "$peer" \
      --require-tokens --tls-ca "$TLS_CA" --tls-cert "$certs/node-$node.pem" --tls-key "$certs/node-$node.key" "${flags[@]}" \
      &>"$DIR/tls-$node.log" &
    PIDS[tls]+=${PIDS[tls]:+ }$!
    members+=(--member "$node=$peer,$(url_of tls "$node")")
  done
  "$program" init --endpoint "$(url_of tls 1)" --ca "$TLS_CA" --cert "$certs/user-admin.pem" "${members[@]}" --timeout "${PEER_SECONDS}s" \
    >"$TLS_TOKEN" 2>"$DIR/tls-init.log" || die "$(<"$DIR/tls-init.log")"
}
leader_tls() { leader_of_cluster tls; }
fill_tls() { fill_cluster tls "$@"; }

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
