#!/usr/bin/env bash
# Measures a three-node cluster on this machine, alone or in comparison with other systems. Each system has three nodes on the
# same loopback interface and file system, and syncs every write on a majority. Prints one table.
#
#   scripts/bench.sh [options]
#
#   --against LIST    also measure etcd, zookeeper, postgres (comma-separated; Debian packages, installed if missing); `bare`, a
#                     server that answers every read with the same 256 bytes over HTTP; or `disk`, a write and an fdatasync for kv-put-one
#   --grpc            measure the workloads grpc-* against etcd. Fails unless each rate is at least 1.5 times that of etcd
#   --payments        measure the workload payment against PostgreSQL. Fails unless it reaches 3 times that rate, without an error
#   --holds           measure batches of holds, of their captures in order, and of captures in random order, against plain batches. Fails
#                     unless they reach 0.5, 0.35 and 0.25 of the plain rate without an error. The nodes begin an index flush after 48 MiB
#                     of journal instead of 512 MiB, so that a run of seconds has several. It also fails if a run has fewer than two, or
#                     if fewer than two lie between holds and their captures. The CPU time includes the work after the load, until the
#                     nodes are idle. Needs tens of gigabytes of disk
#   --batches N       number of full batches in each run of --holds, which takes no --seconds (default 120)
#   --sustained       post batches to one cluster without a pause, by default for 10 rounds of 60 s, and print each round. Fails unless
#                     the last one reaches 0.85 of the rate of the middle one (the fifth of ten), without an election or an error but
#                     429. Needs tens of gigabytes of disk
#   --full-filter     measure batches on a cluster whose filter of ids has reached a limit of 8 MiB, against one with the default limit.
#                     Both first get five million transfers, and begin index flushes as with --holds. Fails unless the batches keep
#                     half of their rate, without an error. Add --random-ids for the slow case
#   --idle            measure the CPU time of three nodes without clients, by default for 10 s in each round. Fails if they use more than
#                     three nodes of etcd
#   --backups         measure puts and batches with encrypted backups to a directory, against a cluster without. Fails unless both
#                     keep 0.95 of their rate, and take at most 1.08 times the CPU time
#   --earlier BINARY  also measure another version or build of Quorate. A message names the workloads that it lacks
#   --nodes BINARY    run this version of Quorate instead of the one that sends the load, to compare two runs of --sustained or --holds
#   --cost-max RATIO  fail if a request costs more processor time than with the earlier version, by more than this ratio
#   --window AGE      keep the journal only for this time, such as 5s, and cut it as often; not in the earlier version
#   --workloads LIST  of kv-put, kv-put-one (from one client), kv-get-leader, kv-get-lease, kv-get-follower, transfer, transfer-batch,
#                     payment, payment-batch, grpc-put, grpc-get, grpc-put-large, grpc-get-large (default: all)
#   --random-ids      give transfers and payments ids without an order, like UUIDs, instead of ascending ones
#   --clients N       number of concurrent clients with one request each (default 64; a sixteenth of them for batches)
#   --seconds N       duration of each run, after a warm-up of one second (default 5)
#   --rounds N        number of times that everything is measured (default 5)
#   --to leader|all   send requests to the leader (default) or to all nodes in turn; reads at level follower always use all nodes
#   --json FILE|-     also write the table and every run as JSON; with -, print JSON instead of the table
#   --dir DIR         directory for the data during the measurement (default: a new directory in TMPDIR or /tmp)
#
#   QUORATE_BIN, PEERS  a built binary and a built load generator (benches/compare/peers), to run instead of building them
#   QUORATE_PGO         `no` builds without profile-guided optimization, in half the time
#
# Runs are interleaved: each round measures each workload on each system, one after the other. All other systems are frozen
# (SIGSTOP) meanwhile. A ratio in the table is the median of the ratios of all rounds. The load generator and the nodes share the
# machine, so the results show how much work a request costs. "CPU of the nodes" is the processor time of all nodes for one request,
# or for one transfer of a batch, or for one payment. "Other load" is the processor time that other programs used: keep it near zero.
# A run begins when its system is idle: when it uses little more processor time than it did after its start.
#
# Every system gets the same closed loop from one thread, in its native protocol and with persistent connections: HTTP/1.1 with
# one connection per client for Quorate, gRPC over 16 connections for etcd (ETCD_CONNECTIONS), one session per client for
# ZooKeeper, and prepared statements with one connection per client for PostgreSQL. There are 10,000 keys, each with a value of
# 256 bytes.
#
# The workloads grpc-* send the requests of etcd to both Quorate and etcd: puts, and linearizable ranges of one key. Those that end in
# -large use 2,000 keys with values of 8 KiB. Their rounds come last, because they replace the values of the others.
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

CLIENTS=64 SECONDS_EACH='' ROUNDS='' WARMUP=1 TO=leader JSON='' DIR='' AGAINST='' EARLIER='' COST_MAX='' WINDOW=''
WORKLOADS='' MODE='' IDS=ascending BATCHES='' NODES=''
GRPC_WORKLOADS=grpc-put,grpc-get,grpc-put-large,grpc-get-large
ALL_WORKLOADS=kv-put,kv-put-one,kv-get-leader,kv-get-lease,kv-get-follower,transfer,transfer-batch,payment,payment-batch,$GRPC_WORKLOADS
ACCOUNTS=10000
# A full batch of payments can take so long that a short run would count only a few.
PAYMENT_BATCH=1000
ETCD_CONNECTIONS=${ETCD_CONNECTIONS:-16}

while (($# > 0)); do
  case $1 in
    --help | -h)
      usage
      exit
      ;;
    --grpc | --payments | --holds | --sustained | --full-filter | --idle | --backups)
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
[[ $MODE != holds || -z $SECONDS_EACH ]] || die "--holds takes --batches instead of --seconds"
[[ $MODE == holds || -z $BATCHES ]] || die "--batches needs --holds"
case $MODE in
  payments) AGAINST=postgres WORKLOADS=payment ;;
  idle) AGAINST=etcd WORKLOADS=idle SECONDS_EACH=${SECONDS_EACH:-10} ;;
  grpc) AGAINST=etcd WORKLOADS=$GRPC_WORKLOADS ;;
  backups) WORKLOADS=kv-put,transfer-batch ;;
  holds | full-filter) WORKLOADS=transfer-batch ;;
  sustained) WORKLOADS=transfer-batch WARMUP=0 ROUNDS=${ROUNDS:-10} SECONDS_EACH=${SECONDS_EACH:-60} ;;
esac
ROUNDS=${ROUNDS:-5} SECONDS_EACH=${SECONDS_EACH:-5} BATCHES=${BATCHES:-120}
for number in "$CLIENTS" "$SECONDS_EACH" "$BATCHES" "$ROUNDS"; do
  [[ $number =~ ^[1-9][0-9]*$ ]] || die "$number: a number from 1 up is wanted"
done
[[ $TO == leader || $TO == all ]] || die "--to $TO: leader or all"
IFS=, read -r -a workloads <<<"${WORKLOADS:-$ALL_WORKLOADS}"
IFS=, read -r -a peers <<<"$AGAINST"
for workload in "${workloads[@]}"; do
  [[ $MODE == idle || ,$ALL_WORKLOADS, == *,"$workload",* ]] || die "no workload is called $workload"
done
for peer in "${peers[@]}"; do
  [[ $peer =~ ^(bare|disk|etcd|zookeeper|postgres)$ ]] || die "no system is called $peer"
done

for program in "$EARLIER" "$NODES"; do
  [[ -z $program || (-x $program && -f $program) ]] || die "$program is not a program"
done
[[ -z $EARLIER ]] || peers+=(earlier)
[[ $MODE != backups ]] || peers+=(backups)
[[ $MODE != full-filter ]] || peers+=(unfiltered)

# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"
# shellcheck source=benches/compare/clusters.sh
source "$ROOT/benches/compare/clusters.sh"
# shellcheck source=benches/compare/holds.sh
source "$ROOT/benches/compare/holds.sh"
# shellcheck source=benches/compare/bounds.sh
source "$ROOT/benches/compare/bounds.sh"

if [[ -n $DIR ]]; then
  mkdir --parents "$DIR"
  DIR=$(realpath "$DIR")
  [[ -z $(ls --almost-all "$DIR") ]] || die "$DIR is not empty"
else
  DIR=$(mktemp --directory --tmpdir quorate-bench.XXXXXX)
fi
RUNS=$DIR/runs
QUORATE_PORT=${QUORATE_PORT:-$PEER_PORT}
# The clusters of Quorate, each with the port before those of its nodes.
declare -A PORTS=([quorate]=$QUORATE_PORT [earlier]=$((QUORATE_PORT + 200)) [backups]=$((QUORATE_PORT + 400)) [unfiltered]=$((QUORATE_PORT + 600)))
endpoints_of() { printf 'http://127.0.0.1:%d\n' $((PORTS[$1] + 1)) $((PORTS[$1] + 2)) $((PORTS[$1] + 3)) | paste --serial --delimiters ,; }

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

# signal_all NAME SIGNAL: sends a signal to every process of a system.
signal_all() {
  local pid
  for pid in $(family "$1"); do kill "-$2" "$pid" 2>/dev/null || true; done
}

clean_up() {
  local name pid pids
  trap - EXIT
  for name in "${!PIDS[@]}"; do
    # All of it must go on to be able to end, not the first process of each node alone.
    read -r -a pids < <(family "$name" | paste --serial --delimiters ' ') || true
    for pid in ${pids[@]+"${pids[@]}"}; do kill -CONT "$pid" 2>/dev/null || true; done
    # PostgreSQL waits for its clients on SIGTERM; on SIGINT it ends.
    for pid in ${PIDS[$name]}; do
      if [[ $name == postgres ]]; then kill -INT "$pid"; else kill -TERM "$pid"; fi 2>/dev/null || true
    done
    for pid in ${PIDS[$name]} ${pids[@]+"${pids[@]}"}; do
      wait_until 15 not_running "$pid" || kill -KILL "$pid" 2>/dev/null || true
    done
  done
  rm --recursive --force "$DIR"
}
# shellcheck disable=SC2329  # called by wait_until
not_running() { [[ ! -d /proc/$1 ]] || [[ $(cut --delimiter=' ' --fields=3 "/proc/$1/stat" 2>/dev/null) == Z ]]; }

# --- Measuring.

ticks_of() {
  local pid total=0 fields
  for pid in $(family "$1"); do
    # Reading a file that ends meanwhile is no harm.
    fields=$(sed 's/.*) //' "/proc/$pid/stat" 2>/dev/null) || continue
    read -r -a fields <<<"$fields"
    total=$((total + fields[11] + fields[12] + fields[13] + fields[14]))
  done
  printf '%s' "$total"
}

own_children_ticks() {
  local fields
  read -r -a fields < <(sed 's/.*) //' "/proc/$$/stat")
  printf '%s' "$((fields[13] + fields[14]))"
}

# machine_ticks: the busy and the stolen processor time of the whole machine, in clock ticks.
machine_ticks() { awk '/^cpu /{print $2 + $3 + $4 + $7 + $8, $9}' /proc/stat; }

# applies WORKLOAD SYSTEM: whether the system supports the workload.
applies() {
  case $2:$1 in
    disk:kv-put-one) return 0 ;;
    disk:* | bare:kv-put*) return 1 ;;
    earlier:*) [[ -z ${REFUSED[$1]:-} ]] ;;
    quorate:* | backups:* | unfiltered:*) return 0 ;;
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

# quorate_load SYSTEM TO ARGUMENT...: runs `quorate bench` against the leader or all nodes of a cluster, and prints its report as JSON.
quorate_load() {
  local flags=(--accounts "$ACCOUNTS" --json)
  [[ $2 == all ]] || flags+=(--leader-only)
  [[ $IDS == ascending ]] || flags+=(--random-ids)
  QUORATE_ENDPOINTS=$(endpoints_of "$1") "$(binary)" bench "${@:3}" "${flags[@]}"
}

# load WORKLOAD SYSTEM ENDPOINTS: runs a workload and prints its report as JSON. The first endpoint is that of the leader.
load() {
  if [[ $1 == idle ]]; then
    # With one item a second, the CPU time for an item is that for a second.
    sleep "$SECONDS_EACH"
    say '{"items_per_s": 1}'
    return
  fi
  local flags=(--clients "$(clients_of "$1")" --value-bytes "$VALUE_BYTES")
  local to=$TO kind=${1%-one} protocol=$2
  case $1 in
    grpc-put*) kind=kv-put protocol=etcd ;;
    grpc-get*) kind=kv-get-leader protocol=etcd ;;
    kv-get-follower) to=all ;;
    payment-batch) flags+=(--batch "$PAYMENT_BATCH") ;;
  esac
  flags+=(--keys "$KEYS" --seconds "$SECONDS_EACH" --warmup-seconds "$WARMUP")
  if [[ -n ${PORTS[$protocol]:-} ]]; then
    [[ $1 != kv-get-* ]] || flags+=(--consistency "${1#kv-get-}") kind=kv-get
    quorate_load "$2" "$to" "$kind" "${flags[@]}"
  else
    local endpoints=$3
    [[ $to == all && ! ($2 == postgres && $1 != kv-get-follower) ]] || endpoints=${3%%,*}
    "$PEERS" load "$protocol" "$kind" --endpoints "$endpoints" "${flags[@]}" --accounts "$ACCOUNTS" --ids "$IDS" \
      --connections "$ETCD_CONNECTIONS"
  fi
}

# ticks_in_a_second SYSTEM: the processor time that the system uses in the next second, in clock ticks.
ticks_in_a_second() {
  local before
  before=$(ticks_of "$1")
  sleep 1
  printf '%s\n' "$(($(ticks_of "$1") - before))"
}

# The base load of each system, in clock ticks a second. It differs so much between systems and machines that no fixed limit fits all.
declare -A BASE_TICKS=()

# measure_base_load SYSTEM: takes the quietest of three seconds, because the start may have left work.
measure_base_load() { BASE_TICKS[$1]=$(for _ in 1 2 3; do ticks_in_a_second "$1"; done | sort --numeric-sort | sed --quiet 1p); }

# is_idle SYSTEM: whether the system stays near its base load for a second. The margin of a twentieth of a core covers rounded ticks.
is_idle() { (($(ticks_in_a_second "$1") <= ${BASE_TICKS[$1]} * 3 / 2 + $(getconf CLK_TCK) / 20)); }

wait_until_idle() { wait_until "$PEER_SECONDS" is_idle "$1" || say "bench: $1 is still busy" >&2; }

# wake SYSTEM: continues a frozen system, waits until it is idle, and prints its endpoints, the leader first.
wake() {
  local system=$1
  signal_all "$system" CONT
  # The system first ends the compactions of the previous workload. They must not count for the next one.
  # A thawed cluster can elect another leader, so the script asks for the leader after this wait.
  wait_until_idle "$system"
  wait_until "$PEER_SECONDS" "leader_$system" || die "$system has no leader: see $DIR"
}

# measure ROUND WORKLOAD SYSTEM: wakes the system, runs the load, freezes it again.
measure() {
  local round=$1 workload=$2 system=$3 leader=''
  [[ $MODE == sustained && $round -gt 1 ]] || leader=$(wake "$system")
  [[ $MODE != sustained || $round -gt 1 ]] || FIRST_TERM=$(term_of_quorate)
  record "$round" "$workload" "$system" "$system" timed_load "$workload" "$system" "$leader"
  [[ $MODE == sustained ]] || signal_all "$system" STOP
}

# timed_load WORKLOAD SYSTEM ENDPOINTS: runs `load`, and adds the processor time of the system to its report.
timed_load() {
  # shellcheck disable=SC2086  # several process ids
  load "$@" | "$PEERS" cpu "$SECONDS_EACH" ${PIDS[$2]}
}

# record ROUND LABEL NAME SYSTEM COMMAND...: runs a command that loads the system and prints a report. Adds the report to the runs, for the
# row of the table with this label and name. Sets REPORT.
record() {
  local round=$1 label=$2 name=$3 system=$4 before after machine_before machine_after start=$EPOCHREALTIME
  say "bench: round $round of $ROUNDS, $label, $name" >&2
  before=$(($(ticks_of "$system") + $(own_children_ticks)))
  machine_before=$(machine_ticks)
  REPORT=$("${@:5}")
  machine_after=$(machine_ticks)
  after=$(($(ticks_of "$system") + $(own_children_ticks)))
  printf '%s\t%s\t%s\t%s\t%s\n' "$round" "$label" "$name" \
    "$(noise "$machine_before" "$machine_after" "$((after - before))" "$start")" "$(tr --delete '\n' <<<"$REPORT")" >>"$RUNS"
}

# noise BEFORE AFTER OWN START: the number of cores that other programs used, and the number of stolen cores, tab-separated.
noise() {
  awk -v a="$1" -v b="$2" -v own="$3" -v start="$4" -v end="$EPOCHREALTIME" -v hz="$(getconf CLK_TCK)" 'BEGIN {
    split(a, x); split(b, y); t = (end - start) * hz
    other = (y[1] - x[1] - own) / t
    printf "%.2f\t%.2f", (other > 0 ? other : 0), (y[2] - x[2]) / t
  }'
}

# fill SYSTEM WORKLOAD...: creates the data of these workloads, unless the system runs none of them.
fill() {
  local system=$1 workload own=() endpoints
  for workload in "${@:2}"; do
    if applies "$workload" "$system"; then own+=("$workload"); fi
  done
  ((${#own[@]} > 0)) || return 0
  endpoints=$(wake "$system")
  "fill_$system" "$endpoints" "${own[@]}"
  signal_all "$system" STOP
}

# measure_rounds KEYS VALUE_BYTES WORKLOAD...: gives all systems these keys, and measures the workloads on them.
measure_rounds() {
  local round workload system
  KEYS=$1 VALUE_BYTES=$2
  shift 2
  for system in "${systems[@]}"; do fill "$system" "$@"; done
  for ((round = 1; round <= ROUNDS; round++)); do
    if [[ $MODE == holds ]]; then
      measure_holds "$round"
      continue
    fi
    for workload in "$@"; do
      for system in "${systems[@]}"; do
        applies "$workload" "$system" || continue
        measure "$round" "$workload" "$system"
      done
    done
  done
}

build_fast_binary
build_peers
has jq || install_packages jq

trap clean_up EXIT
trap 'exit 130' INT TERM
VERSIONS[quorate]=$("${NODES:-$(binary)}" --version)
systems=(quorate "${peers[@]}")
for peer in "${peers[@]}"; do "install_$peer"; done
for system in "${systems[@]}"; do
  "start_$system"
  wait_until "$PEER_SECONDS" "leader_$system" >/dev/null || die "$system did not start: see $DIR"
  measure_base_load "$system"
  signal_all "$system" STOP
done
small=() large=()
for workload in "${workloads[@]}"; do
  if [[ $workload == *-large ]]; then large+=("$workload"); else small+=("$workload"); fi
done
((${#small[@]} == 0)) || measure_rounds 10000 256 "${small[@]}"
((${#large[@]} == 0)) || measure_rounds 2000 8192 "${large[@]}"

conditions() {
  local system workload versions='' length="$SECONDS_EACH s"
  [[ $MODE != holds ]] || length="$BATCHES batches, with an index flush after $SHORT_JOURNAL"
  for system in "${systems[@]}"; do versions+=${versions:+, }${VERSIONS[$system]}; done
  printf '%s; %s, %s cores, %s, kernel %s; clients ask %s; %s ids; %s rounds of %s\n' \
    "$versions" "$(sed --quiet 's/^model name.*: //p' /proc/cpuinfo | head -1)" "$(nproc)" \
    "$(findmnt --noheadings --output FSTYPE --target "$DIR")" "$(uname --kernel-release)" "$TO" "$IDS" "$ROUNDS" "$length"
  for workload in "${!REFUSED[@]}"; do say "${REFUSED[$workload]}"; done
}

if [[ $JSON != - ]]; then
  conditions
  [[ $MODE == idle ]] || "$PEERS" table "$RUNS"
fi
if [[ $JSON == - ]]; then
  "$PEERS" table "$RUNS" --json "$(conditions)"
elif [[ -n $JSON ]]; then
  "$PEERS" table "$RUNS" --json "$(conditions)" >"$JSON"
fi
[[ -z $COST_MAX ]] || "$PEERS" check "$RUNS" "$COST_MAX" >&2

[[ -z $MODE ]] || "check_${MODE//-/_}" >&2
all_hold
