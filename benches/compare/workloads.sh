# shellcheck shell=bash
# Describes the workloads and systems of scripts/bench.sh to the load generator.

# applies WORKLOAD SYSTEM: whether the system supports the workload.
applies() {
  case $2:$1 in
    disk:kv-put-one) return 0 ;;
    disk:* | bare:kv-put*) return 1 ;;
    earlier:*) [[ -z ${REFUSED[$1]:-} ]] ;;
    tls:grpc-*) return 1 ;;
    quorate:* | backups:* | tls:*) return 0 ;;
    etcd:grpc-* | *:idle | *:kv-put* | *:kv-get-leader | *:kv-get-follower | postgres:transfer* | postgres:payment*) return 0 ;;
    *) return 1 ;;
  esac
}

clients_of() {
  case $1 in
    kv-put-one) printf 1 ;;
    *-batch) printf '%s' "$((CLIENTS / 16 > 0 ? CLIENTS / 16 : 1))" ;;
    *) printf '%s' "$CLIENTS" ;;
  esac
}

# candidates_of WORKLOAD: prints the numbers of clients of which each system gets its best.
candidates_of() {
  case $1 in
    kv-put-one) printf 1 ;;
    *-batch) printf 1,2,4 ;;
    *) printf 16,64,256 ;;
  esac
}

# options_of WORKLOAD: prints the arguments for its requests, one on each line.
options_of() {
  local kind=${1#kv-} batch=$TRANSFER_BATCH
  case $1 in
    *-put*) kind=put ;;
    grpc-update) kind=update ;;
    grpc-get*) kind=get-leader ;;
    payment-batch) batch=$PAYMENT_BATCH ;;
  esac
  printf '%s\n' "$kind" --clients "$(clients_of "$1")" --sharing "$GRPC_SHARING" --keys "$KEYS" --value-bytes "$VALUE_BYTES" \
    --accounts "$ACCOUNTS" --batch "$batch" --ids "$IDS" --ca "$TLS_CA" --token-file "$TLS_TOKEN"
}

# leader_of SYSTEM: prints its endpoints, the leader first.
leader_of() { wait_until "$PEER_SECONDS" "leader_$1" || die "$1 has no leader"; }

# The cores that each system uses without clients.
declare -A IDLE_CORES=()

measure_base_load() {
  # shellcheck disable=SC2086  # several process ids
  IDLE_CORES[$1]=$("$PEERS" idle-cores ${PIDS[$1]})
}

# side_of SYSTEM WORKLOAD: prints the value of --side.
side_of() {
  local protocol=$1 endpoints
  endpoints=$(leader_of "$1") || return
  if [[ -n ${PORTS[$1]:-} ]]; then
    protocol=quorate
    [[ $1 != tls ]] || protocol=quorate-tls
    [[ $2 != grpc-* ]] || protocol=etcd endpoints=$(grpc_endpoints "$endpoints")
  fi
  # The standbys of PostgreSQL forward nothing.
  [[ $1 == disk || $2 == kv-get-follower || ($TO == all && $1 != postgres) ]] || endpoints=${endpoints%%,*}
  printf '%s;%s;%s;%s;%s' "$1" "$protocol" "${PIDS[$1]// /,}" "${IDLE_CORES[$1]:-0}" "$endpoints"
}
