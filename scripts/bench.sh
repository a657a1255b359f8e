#!/usr/bin/env bash
# Measures a three-node cluster on this machine, alone or in comparison with other systems. Each system has three nodes on the
# same loopback interface and file system, and syncs every write on a majority. Prints one table.
#
#   scripts/bench.sh [options]
#   scripts/bench.sh --wide [options]   reports, lists, imports and all other features on one node; `--wide --help` has its options
#
#   --against LIST    also measure etcd, zookeeper, postgres (comma-separated), each in the newest release of Debian or conda-forge;
#                     `tls`, Quorate with TLS and tokens; `bare`, a server that answers every read with the same 256 bytes over HTTP;
#                     or `disk`, a write and an fdatasync for kv-put-one
#   --earlier BINARY  also measure another version or build of Quorate. A message names the workloads that it lacks
#   --cost-max RATIO  with --earlier: count instead of timing, with both versions under callgrind. Fails if a request needs more
#                     instructions than before by more than this ratio, such as 1.03. System calls may grow by
#                     a tenth in any case. Takes no --seconds and no --clients
#   --grpc            measure the workloads grpc-* against etcd
#   --payments        measure the workload payment against PostgreSQL
#   --holds           measure batches of holds, of their captures in order, and of captures in random order, against plain batches. The
#                     nodes begin an index flush after 48 MiB of journal instead of 512 MiB, so that a run of seconds has several.
#                     Needs tens of gigabytes of disk
#   --batches N       number of full batches in each run of --holds, which takes no --seconds (default 120)
#   --sustained       post batches to one cluster without a pause, by default for 10 rounds of 60 s, with a row for each round. Needs
#                     tens of gigabytes of disk
#   --idle            measure the CPU time of three nodes without clients against etcd, by default for 5 rounds of 10 s
#   --backups         measure puts and batches with encrypted backups to a directory, against a cluster without
#   --nodes BINARY    run this version of Quorate instead of the one that creates the data, as for two runs of --sustained or --holds
#   --window AGE      keep the journal only for this time, such as 5s, and cut it as often; not in the earlier version
#   --workloads LIST  of kv-put, kv-put-one (from one client), kv-get-leader, kv-get-lease, kv-get-follower, transfer, transfer-batch,
#                     payment, payment-batch, grpc-put, grpc-get, grpc-put-large, grpc-get-large, grpc-update (default: all)
#   --random-ids      give transfers and payments ids without an order, like UUIDs, instead of ascending ones
#   --clients N       number of concurrent clients with one request each (default 64; a sixteenth of them for batches). Beside etcd,
#                     ZooKeeper or PostgreSQL, the default gives each system its best of 16, 64 and 256, or of 1, 2 and 4 for batches
#   --seconds N       load on each system in a round (default 2)
#   --rounds N        number of rounds, at least 2 (default 10; 5 for --holds, 6 for --cost-max). More give a narrower interval
#   --to leader|all   send requests to the leader (default) or to all nodes in turn; reads at level follower always use all nodes
#   --json FILE|-     also write the table and every run as JSON; with -, print JSON instead of the table
#   --dir DIR         directory for the data during the measurement (default: a new directory in TMPDIR or /tmp)
#
#   QUORATE_BIN, PEERS  a built binary and a built load generator (benches/compare/peers), to run instead of building them
#   QUORATE_PGO         `no` builds without profile-guided optimization, in half the time
#   ETCD, ZOOKEEPER_JARS, PG_BIN  another release to measure: the program, or the folder with its jars or programs
#
# benches/README.md has the method, and the bounds that the options from --grpc to --backups check. A ratio has its interval in brackets,
# and fails only if all of it is beyond the bound. "CPU" is the time of all nodes for one request, or for one transfer or payment of a
# batch. "Other load" is the CPU time of other programs: keep it near zero, except for counts.
#
# Every system gets the same closed loop from one thread, in its native protocol and with persistent connections: HTTP/1.1 with
# one connection per client for Quorate, gRPC with four clients on each connection for etcd, one session per client for
# ZooKeeper, and prepared statements with one connection per client for PostgreSQL. There are 10,000 keys, each with a value of
# 256 bytes.
#
# The workloads grpc-* send the requests of etcd to both Quorate and etcd: puts, and linearizable ranges of one key. Those that end in
# -large use 2,000 keys with values of 8 KiB. grpc-update replaces one of 50,000 objects of 3 KiB in a transaction with a condition,
# as Kubernetes does. These three come last, because they replace the values of the others.
#
# The reads of other systems: kv-get-leader is a linearizable range in etcd, sync and getData in ZooKeeper, and a select on the
# primary in PostgreSQL (which a deposed primary would answer too). kv-get-follower is a serializable range in etcd, getData in
# ZooKeeper, and a select on any node in PostgreSQL. Only Quorate has kv-get-lease.
#
# A payment is a hold and, in a second request, its capture with a fee. Rates and latencies are those of whole payments. The batches of
# payment-batch have 1,000 of them. benches/compare/postgres.sql has the same job for PostgreSQL. Its plain transfers have serial
# numbers as ids, also with --random-ids.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"
[[ ${1:-} != --wide ]] || exec "$ROOT/benches/wide/wide.sh" "${@:2}"

CLIENTS='' SECONDS_EACH='' ROUNDS='' TO=leader JSON='' DIR='' AGAINST='' EARLIER='' COST_MAX='' WINDOW=''
WORKLOADS='' MODE='' IDS=ascending BATCHES='' NODES=''
GRPC_WORKLOADS=grpc-put,grpc-get,grpc-put-large,grpc-get-large,grpc-update
ALL_WORKLOADS=kv-put,kv-put-one,kv-get-leader,kv-get-lease,kv-get-follower,transfer,transfer-batch,payment,payment-batch,$GRPC_WORKLOADS
ACCOUNTS=10000 SMALL_KEYS=10000 LARGE_KEYS=2000 OBJECTS=50000 TRANSFER_BATCH=8190
# A full batch of payments can take so long that a short run would count only a few.
PAYMENT_BATCH=1000
GRPC_SHARING=4

while (($# > 0)); do
  case $1 in
    --help | -h)
      usage
      exit
      ;;
    --grpc | --payments | --holds | --sustained | --idle | --backups)
      [[ -z $MODE || $MODE == "${1#--}" ]] || die "--$MODE excludes $1"
      MODE=${1#--}
      shift
      continue
      ;;
    --random-ids)
      IDS=random
      shift
      continue
      ;;
    --against | --earlier | --nodes | --cost-max | --window | --workloads | --clients | --seconds | --batches | --rounds | --to | --json | --dir)
      (($# > 1)) || die "$1 wants a value"
      ;;
    *) die "$1 is not an option; see --help" ;;
  esac
  case $1 in
    --against) AGAINST=$2 ;;
    --earlier) EARLIER=$(realpath "$2") ;;
    --nodes) NODES=$(realpath "$2") ;;
    --cost-max) COST_MAX=$2 ;;
    --window) WINDOW=$2 ;;
    --workloads) WORKLOADS=$2 ;;
    --clients) CLIENTS=$2 ;;
    --seconds) SECONDS_EACH=$2 ;;
    --batches) BATCHES=$2 ;;
    --rounds) ROUNDS=$2 ;;
    --to) TO=$2 ;;
    --json) JSON=$2 ;;
    --dir) DIR=$2 ;;
  esac
  shift 2
done
[[ -z $MODE || -z $AGAINST$EARLIER$COST_MAX$WORKLOADS ]] || die "--$MODE excludes --against, --earlier, --cost-max and --workloads"
if [[ -n $COST_MAX ]]; then
  [[ $COST_MAX =~ ^[0-9]+(\.[0-9]+)?$ && $COST_MAX == *[1-9]* ]] || die "--cost-max $COST_MAX: a ratio such as 1.03 is wanted"
  [[ -n $EARLIER ]] || die "--cost-max needs --earlier"
  [[ -z $AGAINST$SECONDS_EACH$CLIENTS ]] || die "--cost-max excludes --against, --seconds and --clients"
  MODE=counts
fi
[[ $MODE != holds || -z $SECONDS_EACH ]] || die "--holds takes --batches instead of --seconds"
[[ $MODE == holds || -z $BATCHES ]] || die "--batches needs --holds"
case $MODE in
  payments) AGAINST=postgres WORKLOADS=payment ;;
  idle) AGAINST=etcd WORKLOADS=idle ROUNDS=${ROUNDS:-5} SECONDS_EACH=${SECONDS_EACH:-10} ;;
  grpc) AGAINST=etcd WORKLOADS=$GRPC_WORKLOADS ;;
  backups) WORKLOADS=kv-put,transfer-batch ;;
  holds) WORKLOADS=transfer-batch ROUNDS=${ROUNDS:-5} ;;
  counts) ROUNDS=${ROUNDS:-6} ;;
  sustained) WORKLOADS=transfer-batch SECONDS_EACH=${SECONDS_EACH:-60} ;;
esac
GETS_BEST_CLIENTS=no
[[ -n $CLIENTS || ! $AGAINST =~ etcd|zookeeper|postgres ]] || GETS_BEST_CLIENTS=yes
CLIENTS=${CLIENTS:-64} ROUNDS=${ROUNDS:-10} SECONDS_EACH=${SECONDS_EACH:-2} BATCHES=${BATCHES:-120}
for number in "$CLIENTS" "$SECONDS_EACH" "$BATCHES" "$ROUNDS"; do
  [[ $number =~ ^[1-9][0-9]*$ ]] || die "$number: a number from 1 up is wanted"
done
((ROUNDS > 1)) || die "--rounds $ROUNDS: an interval needs two rounds"
[[ $TO == leader || $TO == all ]] || die "--to $TO: leader or all"
IFS=, read -r -a workloads <<<"${WORKLOADS:-$ALL_WORKLOADS}"
IFS=, read -r -a peers <<<"$AGAINST"
for workload in "${workloads[@]}"; do
  [[ $MODE == idle || ,$ALL_WORKLOADS, == *,"$workload",* ]] || die "no workload is called $workload"
done
for peer in "${peers[@]}"; do
  [[ $peer =~ ^(bare|disk|etcd|zookeeper|postgres|tls)$ ]] || die "no system is called $peer"
done

for program in "$EARLIER" "$NODES"; do
  [[ -z $program || (-x $program && -f $program) ]] || die "$program is not a program"
done
[[ -z $EARLIER ]] || peers+=(earlier)
[[ $MODE != backups ]] || peers+=(backups)

# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"
# shellcheck source=benches/compare/newest.sh
source "$ROOT/benches/compare/newest.sh"
# shellcheck source=benches/compare/clusters.sh
source "$ROOT/benches/compare/clusters.sh"
# shellcheck source=benches/compare/workloads.sh
source "$ROOT/benches/compare/workloads.sh"
# shellcheck source=benches/compare/counts.sh
source "$ROOT/benches/compare/counts.sh"
# shellcheck source=benches/compare/holds.sh
source "$ROOT/benches/compare/holds.sh"
# shellcheck source=benches/compare/bounds.sh
source "$ROOT/benches/compare/bounds.sh"

leave_own_cluster
[[ $JSON == - || ! -s $JSON ]] || die "$JSON exists already: remove it, or name another file"
if [[ -n $DIR ]]; then
  mkdir --parents "$DIR"
  DIR=$(realpath "$DIR")
  [[ -z $(ls --almost-all "$DIR") ]] || die "$DIR is not empty"
else
  DIR=$(mktemp --directory --tmpdir quorate-bench.XXXXXX)
fi
RUNS=$DIR/runs IS_MEASURED=no TLS_CA=$DIR/certs/ca.pem TLS_TOKEN=$DIR/token
QUORATE_PORT=${QUORATE_PORT:-$PEER_PORT}
# The clusters of Quorate, each with the port before those of its nodes.
declare -A PORTS=([quorate]=$QUORATE_PORT [earlier]=$((QUORATE_PORT + 200)) [backups]=$((QUORATE_PORT + 400)) [tls]=$((QUORATE_PORT + 600)))
url_of() {
  local scheme=http
  [[ $1 != tls ]] || scheme=https
  printf '%s://127.0.0.1:%d' "$scheme" $((PORTS[$1] + $2))
}
endpoints_of() { printf '%s,%s,%s' "$(url_of "$1" 1)" "$(url_of "$1" 2)" "$(url_of "$1" 3)"; }

# family NAME: the process ids of a system: those of its nodes and of their child processes.
family() {
  local pid
  for pid in ${PIDS[$1]}; do
    # One that has ended is missed where it is needed: it has no leader, or the load fails.
    [[ -d /proc/$pid ]] || continue
    printf '%s\n' "$pid"
    cat "/proc/$pid/task/"*/children 2>/dev/null | tr ' ' '\n' | grep . || true
  done
}

clean_up() {
  local name pid pids signal
  trap - EXIT
  # A workload that fails, or an interrupt, must not cost the results of the earlier ones.
  [[ $IS_MEASURED == yes || ! -s $RUNS ]] || "$PEERS" table "$RUNS" >&2 || true
  # A cluster whose start has failed has no process ids here.
  for name in "${!PORTS[@]}"; do
    [[ -n ${PIDS[$name]:-} || ! -d $DIR/$name ]] || QUORATE_DIR=$DIR/$name "$ROOT/scripts/cluster.sh" down >&2 || true
  done
  for name in "${!PIDS[@]}"; do
    read -r -a pids < <(family "$name" | paste --serial --delimiters ' ') || true
    # PostgreSQL waits for its clients on SIGTERM; on SIGINT it ends. Under callgrind, a clean stop is slow.
    case $MODE:$name in
      *:postgres) signal=INT ;;
      counts:*) signal=KILL ;;
      *) signal=TERM ;;
    esac
    for pid in ${PIDS[$name]}; do
      kill "-$signal" "$pid" 2>/dev/null || true
    done
    for pid in ${PIDS[$name]} ${pids[@]+"${pids[@]}"}; do
      wait_until 15 not_running "$pid" || kill -KILL "$pid" 2>/dev/null || true
    done
  done
  rm --recursive --force "$DIR"
}
# shellcheck disable=SC2329  # called by wait_until
not_running() { [[ ! -d /proc/$1 ]] || [[ $(cut --delimiter=' ' --fields=3 "/proc/$1/stat" 2>/dev/null) == Z ]]; }

# measure WORKLOAD: adds its rounds to the runs.
measure() {
  local system side options plan=(--label "$1" --rounds "$ROUNDS")
  say "bench: $1" >&2
  for system in "${systems[@]}"; do
    applies "$1" "$system" || continue
    side=$(side_of "$system" "$1")
    plan+=(--side "$side")
  done
  [[ $1 == idle ]] || mapfile -t options < <(options_of "$1")
  case $MODE in
    counts) "$PEERS" count "${plan[@]}" --waves "${WAVES[$1]}" "${options[@]}" ;;
    holds) measure_holds ;;
    idle) "$PEERS" idle "${plan[@]}" --seconds "$SECONDS_EACH" ;;
    sustained)
      FIRST_TERM=$(term_of_quorate)
      "$PEERS" sustain "${plan[@]}" --seconds "$SECONDS_EACH" "${options[@]}"
      ;;
    *)
      [[ $GETS_BEST_CLIENTS == no ]] || plan+=(--best-of "$(candidates_of "$1")")
      "$PEERS" turns "${plan[@]}" --seconds "$SECONDS_EACH" "${options[@]}"
      ;;
  esac >>"$RUNS"
}

# measure_all KEYS VALUE_BYTES WORKLOAD...: gives the systems these keys and the other data of their workloads, and measures them.
measure_all() {
  local system workload own endpoints
  KEYS=$1 VALUE_BYTES=$2
  shift 2
  for system in "${systems[@]}"; do
    own=()
    for workload in "$@"; do
      if applies "$workload" "$system"; then own+=("$workload"); fi
    done
    ((${#own[@]} > 0)) || continue
    endpoints=$(leader_of "$system")
    "fill_$system" "$endpoints" "${own[@]}"
  done
  for workload in "$@"; do measure "$workload"; done
}

conditions() {
  local system workload versions='' length="$SECONDS_EACH s"
  [[ $MODE != holds ]] || length="$BATCHES batches, with an index flush after $SHORT_JOURNAL"
  [[ $MODE != counts ]] || length="a fixed number of requests under callgrind"
  for system in "${systems[@]}"; do versions+=${versions:+, }${VERSIONS[$system]}; done
  printf '%s; %s, %s cores, %s, kernel %s; clients ask %s; %s ids; %s rounds of %s\n' \
    "$versions" "$(sed --quiet 's/^model name.*: //p' /proc/cpuinfo | head -1)" "$(nproc)" \
    "$(findmnt --noheadings --output FSTYPE --target "$DIR")" "$(uname --kernel-release)" "$TO" "$IDS" "$ROUNDS" "$length"
  for workload in "${!REFUSED[@]}"; do say "${REFUSED[$workload]}"; done
}

trap clean_up EXIT
trap 'exit 130' INT TERM
build_fast_binary
build_peers
has jq || install_packages jq
[[ $MODE != counts ]] || prepare_counts

VERSIONS[quorate]=$("${NODES:-$(binary)}" --version)
systems=(quorate "${peers[@]}")
for peer in "${peers[@]}"; do
  [[ ! $peer =~ etcd|zookeeper|postgres ]] || "newest_$peer" || say "bench: no newer $peer was found than that of this machine" >&2
  "install_$peer"
done
[[ $MODE != counts ]] || start_side_by_side
for system in "${systems[@]}"; do
  "start_$system"
  leader_of "$system" >/dev/null
  [[ $MODE == counts ]] || measure_base_load "$system"
done
small=() large=() updates=()
for workload in "${workloads[@]}"; do
  case $workload in
    *-large) large+=("$workload") ;;
    grpc-update) updates+=("$workload") ;;
    *) small+=("$workload") ;;
  esac
done
((${#small[@]} == 0)) || measure_all "$SMALL_KEYS" 256 "${small[@]}"
((${#large[@]} == 0)) || measure_all "$LARGE_KEYS" 8192 "${large[@]}"
((${#updates[@]} == 0)) || measure_all "$OBJECTS" 3072 "${updates[@]}"
IS_MEASURED=yes

if [[ $JSON != - ]]; then
  conditions
  "$PEERS" table "$RUNS"
fi
if [[ $JSON == - ]]; then
  "$PEERS" table "$RUNS" --json "$(conditions)"
elif [[ -n $JSON ]]; then
  "$PEERS" table "$RUNS" --json "$(conditions)" >"$JSON"
fi

[[ -z $MODE ]] || "check_${MODE//-/_}" >&2
all_hold
