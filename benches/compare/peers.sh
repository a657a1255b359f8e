# shellcheck shell=bash
# Runs the systems with which scripts/bench.sh compares Quorate. Each system has three nodes on loopback, and a majority syncs
# every write before it is acknowledged. All settings that are not mentioned below keep their defaults. scripts/bench.sh sources
# this file. Other scripts use it to install etcd and PostgreSQL, or to run a single etcd.
#
# Each system NAME has the functions install_NAME, start_NAME (which sets PIDS[NAME]), leader_NAME (prints the endpoints, the
# leader first; fails while there is no leader) and fill_NAME ENDPOINTS WORKLOAD... (creates the data that these workloads read).

# shellcheck disable=SC2034  # read by bench.sh
declare -A PIDS=() VERSIONS=()
PEER_PORT=${QUORATE_BENCH_PORT:-17500}
# Longest wait for a system to be ready.
# shellcheck disable=SC2034  # read by bench.sh
PEER_SECONDS=60

# fill_peer PROTOCOL ENDPOINT: creates every key with the load generator.
fill_peer() { "$PEERS" send fill --side "$1;$1;;0;$2" --requests "$KEYS" --value-bytes "$VALUE_BYTES"; }

# leader_first LEADER ITEM...: prints the leader and then the other items, separated by commas.
leader_first() {
  local leader=$1 item
  shift
  printf '%s' "$leader"
  for item in "$@"; do [[ $item == "$leader" ]] || printf ',%s' "$item"; done
}

# --- etcd: it syncs by default. The quota is raised above 2 GiB, so that a long run does not end with an alarm.

ETCD_CLIENTS=("127.0.0.1:$((PEER_PORT + 11))" "127.0.0.1:$((PEER_PORT + 12))" "127.0.0.1:$((PEER_PORT + 13))")

install_etcd() {
  has "${ETCD:=etcd}" || install_packages etcd-server >&2 || true
  has "$ETCD" || die "etcd is not here and could not be installed (Debian: etcd-server)"
  VERSIONS[etcd]=$("$ETCD" --version | sed --quiet 's/^etcd Version: /etcd /p')
}

start_etcd() {
  local node cluster pids=()
  cluster=$(for node in 1 2 3; do printf 'n%d=http://127.0.0.1:%d,' "$node" "$((PEER_PORT + 20 + node))"; done)
  for node in 1 2 3; do
    "$ETCD" --name "n$node" --data-dir "$DIR/etcd/n$node" \
      --listen-client-urls "http://127.0.0.1:$((PEER_PORT + 10 + node))" \
      --advertise-client-urls "http://127.0.0.1:$((PEER_PORT + 10 + node))" \
      --listen-peer-urls "http://127.0.0.1:$((PEER_PORT + 20 + node))" \
      --initial-advertise-peer-urls "http://127.0.0.1:$((PEER_PORT + 20 + node))" \
      --initial-cluster "${cluster%,}" --initial-cluster-state new --initial-cluster-token "bench-$$" \
      --quota-backend-bytes 8589934592 >"$DIR/etcd-$node.log" 2>&1 &
    pids+=($!)
  done
  PIDS[etcd]=${pids[*]}
}

etcd_leader() {
  local client
  for client in "${ETCD_CLIENTS[@]}"; do
    # Not --quiet: it would end curl with a broken pipe.
    if curl --silent --max-time 2 "http://$client/metrics" | grep '^etcd_server_is_leader 1' >/dev/null; then
      printf '%s' "$client"
      return
    fi
  done
  return 1
}

leader_etcd() {
  local leader
  leader=$(etcd_leader) && leader_first "$leader" "${ETCD_CLIENTS[@]}"
}
fill_etcd() { fill_peer etcd "${1%%,*}"; }

# start_single_etcd FOLDER PORT: starts the program ETCD as one member with default settings, and
# prints its version. The member gets the name of the temporary folder. The function waits for this
# name, so that the caller never writes to an etcd that was there before.
start_single_etcd() {
  local name=${1##*/} client=http://127.0.0.1:$2 peer=http://127.0.0.1:$(($2 + 100))
  "$ETCD" --name "$name" --data-dir "$1/etcd" --listen-client-urls "$client" --advertise-client-urls "$client" \
    --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "$name=$peer" >"$1/etcd.log" 2>&1 &
  PIDS[etcd]=$!
  wait_until 120 has_member "$client" "$name" || die "etcd did not start: $(tail --lines 5 "$1/etcd.log")"
  "$ETCD" --version | sed --quiet 1p
}
has_member() { [[ $(curl --silent --max-time 2 --data '{}' "$1/v3/cluster/member/list") == *"$2"* ]]; }
stop_single_etcd() { [[ -z ${PIDS[etcd]:-} ]] || { kill "${PIDS[etcd]}" && wait "${PIDS[etcd]}"; } 2>/dev/null || true; }

# --- ZooKeeper: forceSync is the default, and is also set explicitly.

ZK_CLIENTS=("127.0.0.1:$((PEER_PORT + 31))" "127.0.0.1:$((PEER_PORT + 32))" "127.0.0.1:$((PEER_PORT + 33))")

install_zookeeper() {
  [[ -e /usr/share/java/zookeeper.jar ]] || install_packages zookeeper >&2 || true
  [[ -e /usr/share/java/zookeeper.jar ]] || die "ZooKeeper is not here and could not be installed (Debian: zookeeper)"
  : "${ZOOKEEPER_JARS:=/usr/share/java}"
  VERSIONS[zookeeper]=$(cd "$ZOOKEEPER_JARS" && compgen -G 'zookeeper-[0-9]*.jar' | sed 's/zookeeper-\(.*\)\.jar/ZooKeeper \1/')
}

start_zookeeper() {
  local node other dir class_path pids=()
  # shellcheck disable=SC1091
  class_path=$(source /etc/zookeeper/conf/environment >/dev/null 2>&1 && printf '%s' "$CLASSPATH")
  for node in 1 2 3; do
    dir=$DIR/zookeeper/n$node
    mkdir --parents "$dir/data" "$dir/conf"
    printf '%s\n' "$node" >"$dir/data/myid"
    {
      printf 'tickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxClientCnxns=0\nadmin.enableServer=false\n'
      printf 'dataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\n' "$dir/data" "$((PEER_PORT + 30 + node))"
      printf '4lw.commands.whitelist=srvr\n'
      for other in 1 2 3; do
        printf 'server.%d=127.0.0.1:%d:%d\n' "$other" "$((PEER_PORT + 40 + other))" "$((PEER_PORT + 50 + other))"
      done
    } >"$dir/zoo.cfg"
    printf '%s\n' 'log4j.rootLogger=ERROR, A' 'log4j.appender.A=org.apache.log4j.ConsoleAppender' \
      'log4j.appender.A.layout=org.apache.log4j.SimpleLayout' >"$dir/conf/log4j.properties"
    # The manifest of zookeeper.jar names the machine's own zookeeper-jute.jar, so that of the same release must come first.
    java -Xmx1500m -cp "$dir/conf:$ZOOKEEPER_JARS/zookeeper-jute.jar:$ZOOKEEPER_JARS/zookeeper.jar:${class_path#*:}" -Dzookeeper.forceSync=yes \
      org.apache.zookeeper.server.quorum.QuorumPeerMain "$dir/zoo.cfg" >"$DIR/zookeeper-$node.log" 2>&1 &
    pids+=($!)
  done
  PIDS[zookeeper]=${pids[*]}
}

# zookeeper_leader: fails unless all nodes serve clients, because reads at level follower ask all of them.
zookeeper_leader() {
  local client answer leader=''
  for client in "${ZK_CLIENTS[@]}"; do
    answer=$({ exec 3<>"/dev/tcp/${client/:/\/}" && printf srvr >&3 && timeout 2 cat <&3; } 2>/dev/null) || true
    case $answer in
      *"Mode: leader"*) leader=$client ;;
      *"Mode: follower"*) ;;
      *) return 1 ;;
    esac
  done
  [[ -n $leader ]] && printf '%s' "$leader"
}

leader_zookeeper() {
  local leader
  leader=$(zookeeper_leader) && leader_first "$leader" "${ZK_CLIENTS[@]}"
}
fill_zookeeper() { fill_peer zookeeper "${1%%,*}"; }

# --- PostgreSQL: a primary and two standbys, one of which must have flushed a commit. The sync settings are the defaults. Memory
# and log sizes are those of a dedicated machine, which favours PostgreSQL.

PG_PORT=$((PEER_PORT + 61))

# The usual drivers for Python and Node.js.
# shellcheck disable=SC2034
PSYCOPG='psycopg[binary]==3.2.10' NODE_PG=pg@8.16.3

install_postgres() {
  PG_BIN=${PG_BIN:-$(postgres_folder)}
  VERSIONS[postgres]="PostgreSQL $("$PG_BIN/postgres" --version | grep --only-matching '[0-9.]*' | head -1)"
}

# as_postgres COMMAND...: runs a command as a user that may run the server. The server refuses to run as root, so root runs it as
# the user `nobody`.
as_postgres() {
  local as=()
  [[ $(id --user) -ne 0 ]] || as=(runuser --user nobody --)
  (cd "$DIR/postgres" && "${as[@]}" "$@")
}

sql() { "$PG_BIN/psql" --host 127.0.0.1 --port "$PG_PORT" --username postgres --quiet --no-align --tuples-only --set ON_ERROR_STOP=1 "$@"; }

pg_start() { as_postgres "$PG_BIN/pg_ctl" -D "$DIR/postgres/n$1" -l "$DIR/postgres/n$1.log" -w -o "-p $((PG_PORT + $1 - 1))" start >/dev/null; }

start_postgres() {
  local node
  mkdir --parents "$DIR/postgres"
  chmod 755 "$DIR"
  [[ $(id --user) -ne 0 ]] || chown nobody "$DIR/postgres"
  as_postgres "$PG_BIN/initdb" -D "$DIR/postgres/n1" --auth trust --username postgres >/dev/null
  as_postgres tee -a "$DIR/postgres/n1/postgresql.conf" >/dev/null <<'C'
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
# With 400, a run of all workloads can end with "too many clients", although no trial has more than 256.
max_connections = 1000
shared_buffers = 1GB
max_wal_size = 8GB
checkpoint_timeout = 15min
wal_level = replica
fsync = on
synchronous_commit = on
C
  pg_start 1
  for node in 2 3; do
    as_postgres "$PG_BIN/pg_basebackup" --pgdata "$DIR/postgres/n$node" --write-recovery-conf --checkpoint fast \
      --dbname "host=127.0.0.1 port=$PG_PORT user=postgres application_name=n$node"
    pg_start "$node"
  done
  sql --command "alter system set synchronous_standby_names = 'ANY 1 (n2, n3)'" --command 'select pg_reload_conf()' >/dev/null
  PIDS[postgres]=$(for node in 1 2 3; do head -1 "$DIR/postgres/n$node/postmaster.pid"; done | paste --serial --delimiters ' ')
}

stop_postgres() {
  local file
  for file in "$DIR"/postgres/n?/postmaster.pid; do
    [[ ! -f $file ]] || as_postgres "$PG_BIN/pg_ctl" -D "${file%/*}" -m immediate stop >/dev/null
  done
}

postgres_ready() { [[ $(sql --command "select count(*) from pg_stat_replication where state = 'streaming'") == 2 ]]; }

leader_postgres() {
  postgres_ready && printf '127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d' "$PG_PORT" "$((PG_PORT + 1))" "$((PG_PORT + 2))"
}

fill_postgres() {
  sql --file "$ROOT/benches/compare/postgres.sql"
  sql --command "insert into accounts(id) select generate_series(0, $ACCOUNTS - 1)"
  fill_peer postgres "${1%%,*}"
}
