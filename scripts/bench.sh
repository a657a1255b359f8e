#!/usr/bin/env bash
# Measures a three-node cluster on this machine, alone or in comparison with other systems. Each system has three nodes on the
# same loopback interface and file system, and syncs every write on a majority. Prints one table.
#
#   scripts/bench.sh [options]
#
#   --against LIST    also measure etcd, zookeeper, postgres (comma-separated; Debian packages, installed if missing); `bare`, a
#                     server that answers every read with the same 256 bytes over HTTP; or `disk`, a write and an fdatasync for kv-put-one
#   --grpc            measure Quorate on its port for clients of etcd, against etcd: kv-put and kv-get-leader, with 10,000 values of
#                     256 bytes and with 2,000 of 8 KiB. Fails unless each rate is at least 1.5 times that of etcd
#   --holds           measure batches of holds and of their captures against plain batches, each on a cluster of its own. Fails unless
#                     both reach 0.4 of the plain rate without an error. A run has 10 batches for each of --seconds
#   --sustained       post batches to one cluster without a pause, by default for 10 rounds of 60 s, and print each round. Fails unless
#                     the last one reaches 0.75 of the rate of the first, without an election or an error but 429.
#                     Needs tens of gigabytes of disk
#   --backups         measure puts and batches with encrypted backups to a directory, against a cluster without. Fails unless both
#                     keep 0.95 of their rate, and take at most 1.08 times the CPU time
#   --earlier BINARY  also measure another version of Quorate
#   --cost-max RATIO  fail if a request costs more processor time than with the earlier version, by more than this ratio
#   --window AGE      keep the journal only for this time, such as 5s, and cut it as often; not in the earlier version
#   --workloads LIST  of kv-put, kv-put-one (from one client), kv-get-leader, kv-get-lease, kv-get-follower, transfer, transfer-batch
#                     (default: all)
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
# or for one transfer of a batch. "Other load" is the processor time that other programs used: keep it near zero.
#
# Every system gets the same closed loop from one thread, in its native protocol and with persistent connections: HTTP/1.1 with
# one connection per client for Quorate, gRPC over 16 connections for etcd (ETCD_CONNECTIONS), one session per client for
# ZooKeeper, and prepared statements with one connection per client for PostgreSQL. There are 10,000 keys, each with a value of
# 256 bytes.
#
# The reads of other systems: kv-get-leader is a linearizable range in etcd, sync and getData in ZooKeeper, and a select on the
# primary in PostgreSQL (which a deposed primary would answer too). kv-get-follower is a serializable range in etcd, getData in
# ZooKeeper, and a select on any node in PostgreSQL. Only Quorate has kv-get-lease.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"

CLIENTS=64 SECONDS_EACH='' ROUNDS='' WARMUP=1 TO=leader JSON='' DIR='' AGAINST='' EARLIER='' COST_MAX='' WINDOW=''
WORKLOADS='' MODE='' GRPC_RATE_MIN=1.5 HOLDS_RATE_MIN=0.4 SUSTAINED_RATE_MIN=0.75 BACKUPS_RATE_MIN=0.95 BACKUPS_COST_MAX=1.08
ACCOUNTS=10000 BATCHES_PER_SECOND=10
# Each as KEYS:VALUE_BYTES.
DATA_SETS=(10000:256)
ETCD_CONNECTIONS=${ETCD_CONNECTIONS:-16}

while (($# > 0)); do
  case $1 in
    --help | -h)
      usage
      exit
      ;;
    --grpc | --holds | --sustained | --backups)
      [[ -z $MODE || $MODE == "${1#--}" ]] || die "--$MODE excludes $1"
      MODE=${1#--}
      shift
      continue
      ;;
    --against | --earlier | --cost-max | --window | --workloads | --clients | --seconds | --rounds | --to | --json | --dir)
      (($# > 1)) || die "$1 wants a value"
      ;;
    *) die "$1 is not an option; see --help" ;;
  esac
  case $1 in
    --against) AGAINST=$2 ;;
    --earlier) EARLIER=$(realpath "$2") ;;
    --cost-max) COST_MAX=$2 ;;
    --window) WINDOW=$2 ;;
    --workloads) WORKLOADS=$2 ;;
    --clients) CLIENTS=$2 ;;
    --seconds) SECONDS_EACH=$2 ;;
    --rounds) ROUNDS=$2 ;;
    --to) TO=$2 ;;
    --json) JSON=$2 ;;
    --dir) DIR=$2 ;;
  esac
  shift 2
done
[[ -z $MODE || -z $AGAINST$EARLIER$COST_MAX$WORKLOADS ]] || die "--$MODE excludes --against, --earlier, --cost-max and --workloads"
case $MODE in
  grpc) AGAINST=etcd WORKLOADS=kv-put,kv-get-leader DATA_SETS+=(2000:8192) ;;
  backups) WORKLOADS=kv-put,transfer-batch ;;
  holds) WORKLOADS=transfer-batch ;;
  sustained) WORKLOADS=transfer-batch WARMUP=0 ROUNDS=${ROUNDS:-10} SECONDS_EACH=${SECONDS_EACH:-60} ;;
esac
ROUNDS=${ROUNDS:-5} SECONDS_EACH=${SECONDS_EACH:-5}
for number in "$CLIENTS" "$SECONDS_EACH" "$ROUNDS"; do
  [[ $number =~ ^[1-9][0-9]*$ ]] || die "$number: a number from 1 up is wanted"
done
[[ $TO == leader || $TO == all ]] || die "--to $TO: leader or all"
IFS=, read -r -a workloads <<<"${WORKLOADS:-kv-put,kv-put-one,kv-get-leader,kv-get-lease,kv-get-follower,transfer,transfer-batch}"
IFS=, read -r -a peers <<<"$AGAINST"
for workload in "${workloads[@]}"; do
  [[ $workload =~ ^(kv-put|kv-put-one|kv-get-(leader|lease|follower)|transfer|transfer-batch)$ ]] || die "no workload is called $workload"
done
for peer in "${peers[@]}"; do
  [[ $peer =~ ^(bare|disk|etcd|zookeeper|postgres)$ ]] || die "no system is called $peer"
done

if [[ -n $EARLIER ]]; then
  [[ -x $EARLIER && -f $EARLIER ]] || die "$EARLIER is not a program"
  peers+=(earlier)
fi
[[ $MODE != holds ]] || peers+=(holds captures)
[[ $MODE != backups ]] || peers+=(backups)

# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"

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
declare -A PORTS=([quorate]=$QUORATE_PORT [earlier]=$((QUORATE_PORT + 200)) [holds]=$((QUORATE_PORT + 400)) [captures]=$((QUORATE_PORT + 600))
  [backups]=$((QUORATE_PORT + 800)))
endpoints_of() { printf 'http://127.0.0.1:%d\n' $((PORTS[$1] + 1)) $((PORTS[$1] + 2)) $((PORTS[$1] + 3)) | paste --serial --delimiters ,; }
[[ $MODE != grpc ]] || export QUORATE_ETCD_PORT=$((QUORATE_PORT + 80))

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

# --- Quorate: the functions a peer has too.

start_cluster() {
  QUORATE_DIR=$DIR/$1 QUORATE_PORT=${PORTS[$1]} "$ROOT/scripts/cluster.sh" up >&2
  PIDS[$1]=$(cat "$DIR/$1"/node[123].pid | paste --serial --delimiters ' ')
}

start_quorate() {
  QUORATE_FLAGS="${QUORATE_FLAGS:-} ${WINDOW:+--cut-every $WINDOW}" start_cluster quorate
  [[ -z $WINDOW ]] || QUORATE_ENDPOINTS=$(endpoints_of quorate) "$(binary)" history set --age "$WINDOW" >&2
}

# leader_quorate: whether there is a leader with a majority. The read succeeds only with both. With --grpc, it prints the endpoints.
leader_quorate() {
  local status leader
  status=$(curl --silent --max-time 2 --output /dev/null --write-out '%{http_code}' \
    "http://127.0.0.1:$((QUORATE_PORT + 1))/v1/kv/none")
  [[ $status == 404 ]] || return 1
  [[ $MODE == grpc ]] || return 0
  leader=$(curl --silent --max-time 2 "http://127.0.0.1:$((QUORATE_PORT + 1))/v1/cluster" | jq --exit-status --raw-output .leader.id) &&
    leader_first "$(grpc_endpoint "$leader")" "$(grpc_endpoint 1)" "$(grpc_endpoint 2)" "$(grpc_endpoint 3)"
}
term_of_quorate() { curl --silent --max-time 10 "http://127.0.0.1:$((QUORATE_PORT + 1))/v1/cluster" | jq --exit-status --raw-output .term; }
grpc_endpoint() { printf '127.0.0.1:%d' "$((QUORATE_ETCD_PORT + $1))"; }
# fill_quorate ENDPOINTS: has work only with --grpc, because `quorate bench` creates its own data.
fill_quorate() { [[ $MODE != grpc ]] || fill_etcd "$1"; }

# --- Another version of Quorate. It gets its load from this version, as the other one does.

install_earlier() { VERSIONS[earlier]="earlier $("$EARLIER" --version)"; }
start_earlier() { QUORATE_BIN=$EARLIER start_cluster earlier; }
leader_earlier() { QUORATE_PORT=${PORTS[earlier]} leader_quorate; }
fill_earlier() { :; }

# --- Holds and captures. They have their own clusters, because open holds make the plain transfers of their accounts slower.

install_holds() { VERSIONS[holds]="the same with holds"; }
start_holds() { start_cluster holds; }
leader_holds() { QUORATE_PORT=${PORTS[holds]} leader_quorate; }
fill_holds() { :; }

install_captures() { VERSIONS[captures]="the same with captures"; }
start_captures() { start_cluster captures; }
leader_captures() { QUORATE_PORT=${PORTS[captures]} leader_quorate; }
fill_captures() { :; }

# --- Continuous backups to the same disk.

install_backups() { VERSIONS[backups]="the same with backups"; }
start_backups() {
  mkdir "$DIR/target"
  "$(binary)" backup new-key "$DIR/backup.key" >/dev/null 2>&1
  QUORATE_BACKUP_TARGET=$DIR/target QUORATE_BACKUP_KEY_FILE=$DIR/backup.key start_cluster backups
}
leader_backups() { QUORATE_PORT=${PORTS[backups]} leader_quorate; }
fill_backups() { :; }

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
    quorate:* | earlier:* | holds:* | captures:* | backups:* | *:kv-put* | *:kv-get-leader | *:kv-get-follower | postgres:transfer*) return 0 ;;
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

# load WORKLOAD SYSTEM ENDPOINTS: runs a workload and prints its report as JSON. The first endpoint is that of the leader.
load() {
  local flags=(--clients "$(clients_of "$1")" --value-bytes "$VALUE_BYTES")
  local to=$TO kind=${1%-one}
  [[ $1 != kv-get-follower ]] || to=all
  flags+=(--keys "$KEYS" --accounts "$ACCOUNTS")
  if [[ $MODE == holds ]]; then
    # A batch can take a second, so a fixed time would leave out much of the work at its edges. Captures also need their number in
    # advance, because their holds are placed first.
    flags+=(--ops "$((SECONDS_EACH * BATCHES_PER_SECOND))")
  else
    flags+=(--seconds "$SECONDS_EACH" --warmup-seconds "$WARMUP")
  fi
  if [[ -n ${PORTS[$2]:-} ]]; then
    [[ $2 != holds ]] || flags+=(--hold)
    [[ $2 != captures ]] || flags+=(--capture)
    [[ $1 != kv-get-* ]] || flags+=(--consistency "${1#kv-get-}") kind=kv-get
    [[ $to == all ]] || flags+=(--leader-only)
    QUORATE_ENDPOINTS=$(endpoints_of "$2") "$(binary)" bench "$kind" "${flags[@]}" --json
  else
    local endpoints=$3
    [[ $to == all && ! ($2 == postgres && $1 != kv-get-follower) ]] || endpoints=${3%%,*}
    "$PEERS" load "$2" "$kind" --endpoints "$endpoints" "${flags[@]}" --connections "$ETCD_CONNECTIONS"
  fi
}

# is_idle SYSTEM: whether the system uses less than a tenth of a core for half a second.
is_idle() {
  local before
  before=$(ticks_of "$1")
  sleep 0.5
  (($(ticks_of "$1") - before < $(getconf CLK_TCK) / 20))
}

# wake SYSTEM: continues a frozen system, waits until it is idle, and prints its endpoints, the leader first.
wake() {
  local system=$1
  signal_all "$system" CONT
  # A frozen leader may be a deposed one for a moment: let elections settle. And what an earlier workload left to be done,
  # tables to merge above all, is that one's cost.
  sleep 1.5
  wait_until "$PEER_SECONDS" is_idle "$system" || say "bench: $system is still busy" >&2
  wait_until "$PEER_SECONDS" "leader_$system" || die "$system has no leader: see $DIR"
}

# measure ROUND WORKLOAD SYSTEM: wakes the system, runs the load, freezes it again.
measure() {
  local round=$1 workload=$2 system=$3 protocol=$3 label=$2 found leader=''
  [[ $MODE != grpc ]] || protocol=etcd label="$workload, gRPC, $VALUE_BYTES bytes"
  say "bench: round $round of $ROUNDS, $label, $system" >&2
  [[ $MODE == sustained && $round -gt 1 ]] || leader=$(wake "$system")
  [[ $MODE != sustained || $round -gt 1 ]] || FIRST_TERM=$(term_of_quorate)
  local before after machine_before machine_after start=$EPOCHREALTIME
  before=$(($(ticks_of "$system") + $(own_children_ticks)))
  machine_before=$(machine_ticks)
  # shellcheck disable=SC2086  # several process ids
  found=$(load "$workload" "$protocol" "$leader" | "$PEERS" cpu "$SECONDS_EACH" ${PIDS[$system]})
  machine_after=$(machine_ticks)
  after=$(($(ticks_of "$system") + $(own_children_ticks)))
  [[ $MODE == sustained ]] || signal_all "$system" STOP
  printf '%s\t%s\t%s\t%s\t%s\n' "$round" "$label" "$system" \
    "$(noise "$machine_before" "$machine_after" "$((after - before))" "$start")" "$(tr --delete '\n' <<<"$found")" >>"$RUNS"
}

# noise BEFORE AFTER OWN START: the number of cores that other programs used, and the number of stolen cores, tab-separated.
noise() {
  awk -v a="$1" -v b="$2" -v own="$3" -v start="$4" -v end="$EPOCHREALTIME" -v hz="$(getconf CLK_TCK)" 'BEGIN {
    split(a, x); split(b, y); t = (end - start) * hz
    other = (y[1] - x[1] - own) / t
    printf "%.2f\t%.2f", (other > 0 ? other : 0), (y[2] - x[2]) / t
  }'
}

build_fast_binary
build_peers
[[ -z $MODE ]] || has jq || install_packages jq

trap clean_up EXIT
trap 'exit 130' INT TERM
VERSIONS[quorate]=$("$(binary)" --version)
systems=(quorate "${peers[@]}")
for peer in "${peers[@]}"; do "install_$peer"; done
for system in "${systems[@]}"; do
  "start_$system"
  wait_until "$PEER_SECONDS" "leader_$system" >/dev/null || die "$system did not start: see $DIR"
  signal_all "$system" STOP
done
for data_set in "${DATA_SETS[@]}"; do
  KEYS=${data_set%:*} VALUE_BYTES=${data_set#*:}
  for system in "${systems[@]}"; do
    endpoints=$(wake "$system")
    "fill_$system" "$endpoints"
    signal_all "$system" STOP
  done
  for ((round = 1; round <= ROUNDS; round++)); do
    for workload in "${workloads[@]}"; do
      for system in "${systems[@]}"; do
        applies "$workload" "$system" || continue
        measure "$round" "$workload" "$system"
      done
    done
  done
done

conditions() {
  local system versions=''
  for system in "${systems[@]}"; do versions+=${versions:+, }${VERSIONS[$system]}; done
  printf '%s; %s, %s cores, %s, kernel %s; clients ask %s; %s rounds of %s s\n' \
    "$versions" "$(sed --quiet 's/^model name.*: //p' /proc/cpuinfo | head -1)" "$(nproc)" \
    "$(findmnt --noheadings --output FSTYPE --target "$DIR")" "$(uname --kernel-release)" "$TO" "$ROUNDS" "$SECONDS_EACH"
}

if [[ $JSON != - ]]; then
  conditions
  "$PEERS" table "$RUNS"
fi
if [[ $JSON == - ]]; then
  "$PEERS" table "$RUNS" --json "$(conditions)"
elif [[ -n $JSON ]]; then
  "$PEERS" table "$RUNS" --json "$(conditions)" >"$JSON"
fi
[[ -z $COST_MAX ]] || "$PEERS" check "$RUNS" "$COST_MAX" >&2

# figures FILTER: prints a part of the results.
figures() { "$PEERS" table "$RUNS" --json | jq --raw-output "$1"; }

# check_rates LEAST FILTER: checks the ratios that the filter prints, each followed by its name.
check_rates() {
  local ratios ratio name
  ratios=$(figures "$2")
  while read -r ratio name; do
    check_row "$name (at least $1)" "$(LC_ALL=C printf %.2f "$ratio")" "$ratio >= $1"
  done <<<"$ratios"
}

case $MODE in
  grpc) check_rates "$GRPC_RATE_MIN" '.rows[] | select(.system == "etcd") | "\(.quorate_times.rate) \(.workload): times etcd"' ;;
  holds)
    check_rates "$HOLDS_RATE_MIN" '.rows[] | select(.quorate_times) | "\(1 / .quorate_times.rate) \(.system): times the plain rate"'
    errors=$(figures '[.rows[].errors] | add')
    check_row "errors" "$errors" "$errors == 0"
    ;;
  backups)
    check_rates "$BACKUPS_RATE_MIN" '.rows[] | select(.quorate_times) | "\(1 / .quorate_times.rate) \(.workload): times the plain rate"'
    costs=$(figures '.rows[] | select(.quorate_times) | "\(1 / .quorate_times.cpu) \(.workload)"')
    while read -r cost name; do
      check_row "$name: times the plain CPU time (at most $BACKUPS_COST_MAX)" "$(LC_ALL=C printf %.3f "$cost")" "$cost <= $BACKUPS_COST_MAX"
    done <<<"$costs"
    ;;
  sustained)
    figures '.runs[] | "  round \(.round): " + (.found |
      "\(.items_per_s | round) a second, p99 \(.latency_us.p99 / 1000 | round) ms, CPU \(.cpu_us * 10 | round / 10) us")'
    check_rates "$SUSTAINED_RATE_MIN" '[.runs[].found.items_per_s] | "\(last / first) last round: times the first"'
    term=$(term_of_quorate)
    check_row "elections (term before and after)" "$FIRST_TERM, $term" "$FIRST_TERM == $term"
    errors=$(figures '[.runs[].found.errors | to_entries[] | select(.key | startswith("429") | not) | .value] | add // 0')
    check_row "errors other than 429" "$errors" "$errors == 0"
    ;;
esac >&2
all_hold
