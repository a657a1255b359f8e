#!/usr/bin/env bash
# Manages a cluster on this machine. Each node is a process with its own data directory, and listens on loopback.
#
#   scripts/cluster.sh up [N]      build, start N nodes (default 3), form the cluster and wait until every node is ready.
#                                  Repeating it is harmless. After `down` the nodes come back with their data
#   scripts/cluster.sh down        stop all nodes cleanly
#   scripts/cluster.sh status      show the state of each process and of the cluster
#   scripts/cluster.sh add         start one more node and give it a vote
#   scripts/cluster.sh replace N   start a new node and replace node N with it; node N leaves the cluster permanently
#   scripts/cluster.sh kill N      end node N at once, without a clean stop (SIGKILL)
#   scripts/cluster.sh stop N      stop node N cleanly (SIGTERM)
#   scripts/cluster.sh restart N   start node N again, stopping it first if it runs
#   scripts/cluster.sh pause N     freeze node N (SIGSTOP); `resume N` continues it
#   scripts/cluster.sh logs N      print the log of node N
#   scripts/cluster.sh wipe        stop all nodes and delete their data
#
#   QUORATE_DIR   directory for data, logs and process ids (default .quorate)
#   QUORATE_PORT  node N serves clients on QUORATE_PORT + N and peers on QUORATE_PORT + 100 + N (default 7000)
#   QUORATE_BIN   a built binary to run instead of building one
#   QUORATE_FLAGS more flags for `quorate serve`
#   QUORATE_ETCD_PORT  if set, node N also serves clients of etcd on QUORATE_ETCD_PORT + N
#   QUORATE_PATIENCE   seconds to wait for a node to become ready (default 60) and to stop (default 20)
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"

DIR=$(realpath --canonicalize-missing "${QUORATE_DIR:-$ROOT/.quorate}")
PORT=${QUORATE_PORT:-7000}
NODES_MAX=99
READY_SECONDS=${QUORATE_PATIENCE:-60}
STOP_SECONDS=${QUORATE_PATIENCE:-20}
JOIN_SECONDS=300

client_addr() { printf '127.0.0.1:%d' "$((PORT + $1))"; }
peer_addr() { printf '127.0.0.1:%d' "$((PORT + 100 + $1))"; }
client_url() { printf 'http://%s' "$(client_addr "$1")"; }
member() { printf '%d=%s,%s' "$1" "$(peer_addr "$1")" "$(client_url "$1")"; }

# ---- The nodes in the directory

# size: the number of nodes with which the cluster was formed, or 0 if there is no cluster.
size() { if [[ -f $DIR/size ]]; then cat "$DIR/size"; else printf 0; fi; }

# nodes: the ids of all nodes: those with which the cluster was formed, and those with a data directory that was added later.
nodes() {
  local path first
  first=$(size)
  ((first > 0)) || return 0
  {
    seq "$first"
    for path in "$DIR"/node*/; do
      [[ ! $path =~ /node([1-9][0-9]*)/$ ]] || printf '%d\n' "${BASH_REMATCH[1]}"
    done
  } | sort --numeric-sort --unique
}

each_node() {
  local node
  for node in $(nodes); do "$@" "$node"; done
}

check_node() {
  local all
  all=$(nodes)
  [[ -n $all ]] || die "no cluster in $DIR: scripts/cluster.sh up"
  grep --quiet --line-regexp --regexp="${1:-none}" <<<"$all" || die "which node? One of ${all//$'\n'/, }"
}

# identity N NAME: the value of a field in the identity file of node N, or nothing.
identity() { sed --quiet "s/^$2 //p" "$DIR/node$1/identity" 2>/dev/null || true; }

# cluster_of N: the cluster that node N belongs to, or nothing.
cluster_of() { identity "$1" cluster_id | grep --invert-match --line-regexp --regexp=- || true; }

# is_removed N: whether node N was removed from the cluster. A marker file records this, because the node's own data seldom does.
is_removed() { [[ -f $DIR/node$1.removed ]]; }

# current_cluster: the id of the cluster that may run. A recovery or a restore makes a new cluster from an old one, and the
# directory can still contain nodes of the old cluster. Both clusters would accept writes, so only one of them may run: the one
# that already runs, otherwise the newer one.
current_cluster() {
  each_node describe | awk '
    { count[$1]++ }
    $2 != "-" { given_up[$2] = 1; made[$1] = 1 }
    $3 == "runs" { runs[$1] = 1 }
    END {
      for (id in count) {
        score = 8000 * (id in runs) + 4000 * !(id in given_up) + 2000 * (id in made) + count[id]
        if (score > best || score == best && id < chosen) { best = score; chosen = id }
      }
      print chosen
    }'
}

# describe N: the cluster of node N, the cluster from which it was recovered, and whether the node runs.
describe() {
  local cluster from state=stopped
  cluster=$(cluster_of "$1")
  [[ -n $cluster ]] && ! is_removed "$1" || return 0
  from=$(identity "$1" recovered_from)
  ! running "$1" || state=runs
  printf '%s %s %s\n' "$cluster" "${from:--}" "$state"
}

# ---- Processes

# serves PID N: whether the process is node N. The process id alone proves nothing, because the system reuses ids.
serves() {
  local args=() arg open is_server=''
  { mapfile -d '' -t args <"/proc/$1/cmdline"; } 2>/dev/null || return 1
  for arg in "${args[@]}"; do
    [[ $arg != serve ]] || is_server=1
    [[ -z $is_server || $arg != "$DIR/node$2" ]] || return 0
  done
  # A node that was started by hand can name its directory in another way, but it holds the lock.
  [[ -n $is_server ]] || return 1
  for open in "/proc/$1/fd"/*; do
    [[ ! $open -ef $DIR/node$2/lock ]] || return 0
  done
  return 1
}

# pid_of N: the process id of node N, if it runs.
pid_of() {
  local pid=''
  { read -r pid <"$DIR/node$1.pid"; } 2>/dev/null && serves "$pid" "$1" && printf '%s' "$pid"
}

running() { pid_of "$1" >/dev/null; }

# stopped N: whether the process of node N has ended and released its ports. A killed process keeps its ports until the system has
# freed its memory. Until then, it has a name but no arguments.
stopped() {
  local pid='' name='' argument='' stat fields
  { read -r pid <"$DIR/node$1.pid"; } 2>/dev/null || return 0
  { read -r stat <"/proc/$pid/stat" && read -r name <"/proc/$pid/comm"; } 2>/dev/null || return 0
  # After the name come the state and, 17 fields later, the number of threads. A zombie without threads keeps nothing.
  read -r -a fields <<<"${stat##*) }"
  if [[ ${fields[0]} =~ [ZX] && ${fields[17]} -le 1 ]]; then return 0; fi
  # A start passes through two more programs: nohup executes the node, and the node executes itself. Each time, the arguments vanish
  # for a moment, which can spoil one look at them.
  for _ in 1 2 3; do
    argument=
    { read -r -d '' argument <"/proc/$pid/cmdline"; } 2>/dev/null || true
    if [[ -z $argument && ($name == nohup || $name == "$(process_name)") ]] || serves "$pid" "$1"; then return 1; fi
  done
}

# process_name: the name that the system stores for a process of the binary, at most 15 characters.
process_name() {
  local name
  name=$(basename "$(binary)")
  printf '%s' "${name:0:15}"
}

# adopt_nodes: writes process id files for nodes that were started by hand, so that all commands manage these nodes too.
adopt_nodes() {
  local file name wanted node pid
  wanted=$(process_name)
  for file in /proc/[0-9]*/comm; do
    { read -r name <"$file"; } 2>/dev/null || continue
    [[ $name == "$wanted" ]] || continue
    pid=${file//[^0-9]/}
    for node in $(nodes); do
      running "$node" || ! serves "$pid" "$node" || printf '%d\n' "$pid" >"$DIR/node$node.pid"
    done
  done
}

# busy_ports: the ports on which a process of this machine listens, on loopback or on all addresses. The function reads the
# kernel's table instead of connecting, so it disturbs no process.
busy_ports() {
  local address state
  while read -r _ address _ state _; do
    [[ $state == 0A && $address =~ ^(0100007F|0+):(.*)$ ]] && printf '%d\n' "0x${BASH_REMATCH[2]}"
  done < <(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null) || true
}

# check_ports N...: fails if another process listens on a port that one of the nodes needs.
check_ports() {
  local node port busy
  busy=$(busy_ports)
  for node in "$@"; do
    ! running "$node" || continue
    for port in $((PORT + node)) $((PORT + 100 + node)) ${QUORATE_ETCD_PORT:+$((QUORATE_ETCD_PORT + node))}; do
      ! grep --quiet --line-regexp "$port" <<<"$busy" ||
        die "node $node needs port $port, but another process listens there. Nothing was started. Choose another QUORATE_PORT:
  a cluster uses the ports from QUORATE_PORT + 1 to QUORATE_PORT + 199, so two clusters need values 200 apart"
    done
  done
}

start_node() {
  local node=$1 flags=()
  ! running "$node" || return 0
  wait_until "$STOP_SECONDS" stopped "$node" || die "the last process of node $node does not end"
  read -r -a flags <<<"${QUORATE_FLAGS:-}"
  [[ -z ${QUORATE_ETCD_PORT:-} ]] || flags+=(--etcd-listen "127.0.0.1:$((QUORATE_ETCD_PORT + node))")
  nohup "$(binary)" serve --node-id "$node" --data-dir "$DIR/node$node" \
    --listen "$(client_addr "$node")" --peer-listen "$(peer_addr "$node")" ${flags[@]+"${flags[@]}"} \
    </dev/null >>"$DIR/node$node.log" 2>&1 &
  printf '%s\n' "$!" >"$DIR/node$node.pid"
  # Until the new process has its arguments, it is not recognised.
  wait_until "$STOP_SECONDS" running "$node" || give_up "$node" "did not start"
}

give_up() {
  tail --lines 20 "$DIR/node$1.log" >&2 || true
  die "node $1 $2; its log is $DIR/node$1.log"
}

# tell_node N: asks node N to stop cleanly. It sends SIGTERM only once, because a second signal would end the node immediately.
tell_node() {
  local pid
  pid=$(pid_of "$1") || return 0
  kill -CONT "$pid"
  kill -TERM "$pid"
}

await_node() {
  if ! wait_until "$STOP_SECONDS" stopped "$1"; then
    say "node $1 did not stop within $STOP_SECONDS s, killing it"
    kill_node "$1"
  fi
}

stop_node() {
  tell_node "$1"
  await_node "$1"
}

kill_node() {
  local pid
  pid=$(pid_of "$1") || return 0
  kill -KILL "$pid"
  wait_until "$STOP_SECONDS" stopped "$1" || die "node $1 (process $pid) cannot be killed"
}

signal_node() {
  local pid
  pid=$(pid_of "$2") || die "node $2 is not running"
  kill "-$1" "$pid"
}

# ---- What nodes say

ready() { curl --silent --fail --max-time 2 --output /dev/null "$(client_url "$1")/readyz"; }

# settled N: whether node N is ready or has ended. In both cases, waiting longer would not help.
# A node executes itself again when it starts. It has no arguments meanwhile, so only `stopped` can tell that it has ended.
settled() { stopped "$1" || ready "$1"; }

wait_ready() {
  wait_until "$READY_SECONDS" settled "$1" || give_up "$1" "was not ready after $READY_SECONDS s"
  running "$1" || give_up "$1" "stopped"
}

# membership N: `[+]` if node N is a member of a cluster, `[-]` if not, and nothing if the node does not know it yet.
membership() {
  curl --silent --max-time 2 "$(client_url "$1")/readyz" | sed --quiet 's/^\(\[.\]\)member .*/\1/p' || true
}

knows_membership() { stopped "$1" || [[ -n $(membership "$1") ]]; }

# any_settled N...: whether one of the nodes is ready, or all have ended.
any_settled() {
  local node dead=0
  for node in "$@"; do
    ! ready "$node" || return 0
    ! stopped "$node" || dead=$((dead + 1))
  done
  ((dead == $#))
}

# ask COMMAND...: runs a command of the binary with all running nodes as endpoints.
ask() {
  local node endpoints=()
  for node in $(nodes); do ! running "$node" || endpoints+=(--endpoint "$(client_url "$node")"); done
  ((${#endpoints[@]} > 0)) || die "no node runs: scripts/cluster.sh up"
  "$(binary)" "$@" "${endpoints[@]}"
}

# members: the ids of the members, one per line.
members() {
  ask node list --output csv --timeout "${READY_SECONDS}s" | awk -F, 'NR == 1 { for (i = 1; i <= NF; i++) if ($i == "id") column = i } NR > 1 { print $column }'
}

# ---- Commands

up() {
  local first count node current all started=() flags=() ready=() is_formed=''
  first=$(size)
  count=${1:-$((first > 0 ? first : 3))}
  [[ $count =~ ^[1-9][0-9]*$ && $count -le $NODES_MAX ]] || die "how many nodes? 1 to $NODES_MAX"
  ((first == 0 || first == count)) || die "$DIR holds a cluster that was formed with $first nodes: \`wipe\` it to make another"
  build_binary
  if ((first == 0)); then
    mapfile -t started < <(seq "$count")
    check_ports "${started[@]}"
    mkdir --parents "$DIR"
    printf '%s\n' "$count" >"$DIR/size"
  else
    current=$(current_cluster)
    for node in $(nodes); do ! is_startable "$node" "$current" || started+=("$node"); done
    ((${#started[@]} > 0)) || die "no node in $DIR can be started"
    check_ports "${started[@]}"
  fi
  for node in "${started[@]}"; do start_node "$node"; done
  for node in "${started[@]}"; do
    wait_until "$READY_SECONDS" knows_membership "$node" || give_up "$node" "did not answer"
    if [[ $(membership "$node") == '[+]' ]]; then
      is_formed=1
      break
    fi
  done
  if [[ -z $is_formed ]]; then
    for node in "${started[@]}"; do
      ! stopped "$node" || give_up "$node" "stopped"
      flags+=(--member "$(member "$node")")
    done
    "$(binary)" init --endpoint "$(client_url "${started[0]}")" "${flags[@]}" --timeout "${READY_SECONDS}s" >/dev/null
  fi
  wait_until "$READY_SECONDS" any_settled "${started[@]}" || give_up "${started[0]}" "was not ready after $READY_SECONDS s"
  all=$(members)
  for node in "${started[@]}"; do
    if grep --quiet --line-regexp "$node" <<<"$all"; then
      wait_ready "$node"
      ready+=("$(client_url "$node")")
    else
      retire "$node"
    fi
  done
  say "${#ready[@]} nodes are ready: ${ready[*]}"
}

# is_startable N CLUSTER: whether node N can run as part of the cluster. If not, the function prints the reason.
is_startable() {
  local cluster
  cluster=$(cluster_of "$1")
  if is_removed "$1"; then
    say "node $1 is not started: it was removed from the cluster"
  elif [[ -n $2 && -n $cluster && $cluster != "$2" ]]; then
    say "node $1 is not started: it belongs to cluster $cluster, and $DIR goes on with cluster $2"
  elif [[ -n $2 && ! -d $DIR/node$1 ]]; then
    say "node $1 is not started: its data is gone. \`scripts/cluster.sh replace $1\` puts a new node in its place"
  elif [[ -f $DIR/joining && $(<"$DIR/joining") == "$1" && -z $cluster ]]; then
    say "node $1 is not started: it has not joined the cluster. \`scripts/cluster.sh add\` goes on with that"
  else
    return 0
  fi
  return 1
}

# retire N: stops a node that is no longer a member, and marks it as removed. The node would stop by itself, but only after it has
# learned of its removal.
retire() {
  stop_node "$1"
  : >"$DIR/node$1.removed"
  say "node $1 was removed from the cluster. Its data can be deleted: $DIR/node$1"
}

# down: stops all nodes at the same time. The leader may still choose a successor that is stopping too, and then waits for up to
# stop_hand_over.
down() {
  local node pid pids=()
  for node in $(nodes); do ! pid=$(pid_of "$node") || pids+=("$pid"); done
  if ((${#pids[@]} > 0)); then
    # A node can have stopped by itself in the meantime.
    kill -CONT "${pids[@]}" 2>/dev/null || true
    kill -TERM "${pids[@]}" 2>/dev/null || true
  fi
  each_node await_node
}

state_of() {
  local pid stat
  if is_removed "$1"; then
    say "node $1: removed from the cluster"
  elif ! pid=$(pid_of "$1"); then
    say "node $1: not running"
  else
    read -r stat <"/proc/$pid/stat"
    if [[ ${stat##*) } == T* ]]; then
      say "node $1: paused (process $pid)"
    else
      say "node $1: running (process $pid) $(client_url "$1")"
    fi
  fi
}

# any_endpoint: the URL of a node that runs and is not paused.
any_endpoint() {
  local node
  for node in $(nodes); do
    if running "$node" && curl --silent --max-time 1 --output /dev/null "$(client_url "$node")/livez"; then
      client_url "$node"
      return
    fi
  done
  return 1
}

status() {
  local endpoint
  (($(size) > 0)) || die "no cluster in $DIR: scripts/cluster.sh up"
  each_node state_of
  endpoint=$(any_endpoint) || die "no node answers"
  "$(binary)" status --endpoint "$endpoint"
}

# start_new_node: starts a node that is not a member yet, and stores its id in NEW. The file `joining` keeps the id until the node
# has a vote, so that a repeated command continues with the same node.
start_new_node() {
  local next last
  if [[ -f $DIR/joining ]]; then
    NEW=$(<"$DIR/joining")
  else
    next=$(ask node list --output json | grep --only-matching '"next_node_id":[0-9]*')
    last=$(nodes | tail --lines 1)
    # A directory with the next id can be left from another cluster.
    NEW=$((${next#*:} > last ? ${next#*:} : last + 1))
  fi
  ((NEW <= NODES_MAX)) || die "there is no port for node $NEW: ids end at $NODES_MAX"
  check_ports "$NEW"
  printf '%d\n' "$NEW" >"$DIR/joining"
  start_node "$NEW"
  wait_until "$READY_SECONDS" knows_membership "$NEW" || give_up "$NEW" "did not answer"
  running "$NEW" || give_up "$NEW" "stopped"
}

add() {
  build_binary
  start_new_node
  ask node add "$(member "$NEW")" --timeout "${JOIN_SECONDS}s" >/dev/null
  ask node promote "$NEW" --timeout "${JOIN_SECONDS}s" >/dev/null
  rm "$DIR/joining"
  wait_ready "$NEW"
  say "node $NEW is ready: $(client_url "$NEW")"
}

replace() {
  local all
  build_binary
  all=$(members)
  grep --quiet --line-regexp "$1" <<<"$all" || die "node $1 is no member of the cluster"
  start_new_node
  ask node replace "$1" --with "$(member "$NEW")" --timeout "${JOIN_SECONDS}s" >/dev/null
  rm "$DIR/joining"
  retire "$1"
  wait_ready "$NEW"
  say "node $NEW is ready in the place of node $1: $(client_url "$NEW")"
}

restart() {
  local current
  current=$(current_cluster)
  is_startable "$1" "$current" || exit 1
  build_binary
  stop_node "$1"
  check_ports "$1"
  start_node "$1"
  wait_ready "$1"
}

wipe() {
  (($(size) > 0)) || return 0
  down
  each_node remove_node
  rm --force "$DIR/size" "$DIR/joining"
  rmdir --ignore-fail-on-non-empty "$DIR"
}

remove_node() { rm --recursive --force "$DIR/node$1" "$DIR/node$1".{log,pid,removed}; }

verb=${1:-}
shift || true
case $verb in
  up | down | status | add | replace | kill | stop | restart | pause | resume | wipe) adopt_nodes ;;
esac
case $verb in
  up) up "$@" ;;
  down) down ;;
  status) status ;;
  add) add ;;
  replace) check_node "${1:-}" && replace "$1" ;;
  kill) check_node "${1:-}" && kill_node "$1" ;;
  stop) check_node "${1:-}" && stop_node "$1" ;;
  restart) check_node "${1:-}" && restart "$1" ;;
  pause) check_node "${1:-}" && signal_node STOP "$1" ;;
  resume) check_node "${1:-}" && signal_node CONT "$1" ;;
  logs) check_node "${1:-}" && cat "$DIR/node$1.log" ;;
  wipe) wipe ;;
  help | --help | -h) usage ;;
  '')
    usage >&2
    exit 2
    ;;
  *)
    printf '%s: %s is not a command; see scripts/cluster.sh help\n' "$(basename "$0")" "$verb" >&2
    exit 2
    ;;
esac
