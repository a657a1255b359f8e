# shellcheck shell=bash
# The sizes and settings of `scripts/bench.sh --cost-max`. Under callgrind, a node is about fifty times slower.
#
# bench.sh reads these variables.
# shellcheck disable=SC2034

# The requests of each client in a round. A node writes its changed keys to the tables after about 700 puts. A round of kv-put has three such
# writes, so that one more or less changes its count little. The other workloads take about the same time each.
declare -A WAVES=(
  [kv-put]=32 [kv-put-one]=64 [kv-get-leader]=12 [kv-get-lease]=12 [kv-get-follower]=12 [transfer]=8 [transfer-batch]=1 [payment]=2
  [payment-batch]=1 [grpc-put]=6 [grpc-get]=8 [grpc-put-large]=1 [grpc-get-large]=4 [grpc-update]=2
)

prepare_counts() {
  has valgrind || install_packages valgrind >&2 || die "valgrind is not here and could not be installed (Debian: valgrind)"
  ACCOUNTS=500 SMALL_KEYS=500 LARGE_KEYS=100 OBJECTS=500 TRANSFER_BATCH=1000 PAYMENT_BATCH=100 PEER_SECONDS=300
  # Valgrind leaves its pipes in TMPDIR when it is killed.
  export QUORATE_PATIENCE=$PEER_SECONDS TMPDIR=$DIR
}

# flags_for_counts PROGRAM: prints the flags with which slow nodes neither elect nor refuse, as far as this version has them.
flags_for_counts() {
  local help flag
  help=$("$1" serve --help)
  for flag in 'heartbeat 10s' 'election-min 30s' 'election-max 45s' 'timeout-default 60s' 'queue-wait-max 60s' 'lag-max 60s' 'workers 1'; do
    [[ $help != *"--${flag% *} "* ]] || printf -- '--%s ' "$flag"
  done
}

# start_side_by_side: saves time, because a start under callgrind is slow. The usual start then finds the nodes running.
start_side_by_side() {
  local first status=0
  start_quorate &
  first=$!
  start_earlier &
  wait "$!" || status=$?
  wait "$first" && return "$status"
}
