#!/usr/bin/env bash
# Runs three PostgreSQL servers under Patroni, with three nodes of Quorate as its etcd. Writers try all three servers all the time.
# Part one kills the leader of the store again and again. Part two kills the primary of PostgreSQL together with its Patroni. Each
# victim gets SIGKILL, and is started again when another one has taken over. The default run takes about 15 minutes.
#
#   tests/compat/patroni.sh [OPTION...]
#
#   --store etcd        use three nodes of a real etcd instead of Quorate
#   --leader-kills N    rounds of part one (default 100, about 3 s each)
#   --primary-kills N   rounds of part two (default 20, about 27 s each: Patroni's shortest TTL is 20 s)
#   --split             at the end, promote a standby behind Patroni's back. The run must then fail with two primaries
#
#   ETCD          the program of etcd (default: etcd)
#   QUORATE_BIN   a built binary to run instead of building one
#
# The run fails if two primaries accept writes at the same time, or if part one demotes the primary or loses an acknowledged row.
# A failed run keeps its logs. Patroni comes unmodified from PyPI. Missing Debian packages are installed.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"

PATRONI_VERSION=4.1.5
store=quorate leader_kills=100 primary_kills=20 split=no
while (($# > 0)); do
  case $1 in
    --store) store=${2:-} && shift ;;
    --leader-kills) leader_kills=${2:-} && shift ;;
    --primary-kills) primary_kills=${2:-} && shift ;;
    --split) split=yes ;;
    help | --help | -h) usage && exit ;;
    *) die "$1 is not an option; see --help" ;;
  esac
  shift || true
done
[[ $leader_kills =~ ^[0-9]+$ && $primary_kills =~ ^[0-9]+$ ]] || die "the numbers of kills must be whole numbers"
case $store in
  quorate) build_binary ;;
  etcd) [[ -n ${ETCD:-} ]] || need etcd-server ;;
  *) die "the store is quorate or etcd" ;;
esac
need postgresql
install_postgres
# Root runs Patroni as the user `postgres`. That user may be unable to read the checkout, or a Python in a home directory. Hence
# the Python of the system, and an environment in the temporary directory.
/usr/bin/python3 -c 'import ensurepip' 2>/dev/null || install_packages python3-venv || skip "python3-venv cannot be installed"
reserve_ports 200
umask 022
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-patroni.XXXXXX")
chmod 755 "$WORK"
QUORATE_BIN=$(realpath --canonicalize-missing "$(binary)")
export QUORATE_BIN QUORATE_PORT=$PORT ETCD=${ETCD:-etcd} PG_BIN

clean_up() {
  local status=$? judge
  for judge in $(jobs -pr); do { kill "$judge" && wait "$judge"; } 2>/dev/null || true; done
  rm --recursive --force "$WORK"/{python,postgres,store}
  if ((status == 0)); then rm --recursive --force "$WORK"; else say "the logs are in $WORK"; fi
}
trap clean_up EXIT
trap 'exit 130' INT TERM

/usr/bin/python3 -m venv "$WORK/python"
progress "installing Patroni $PATRONI_VERSION" 15 \
  "$WORK/python/bin/pip" install --quiet --disable-pip-version-check --use-pep517 "patroni[etcd3,psycopg3]==$PATRONI_VERSION" ||
  skip "Patroni cannot be installed from PyPI"
say "Patroni $PATRONI_VERSION, ${VERSIONS[postgres]}, store: $store"
# In the background, because the shell handles a signal only after the command in the foreground has ended.
"$WORK/python/bin/python" -u "$ROOT/tests/compat/patroni-judge.py" "$WORK" "$store" "$leader_kills" "$primary_kills" "$split" &
wait "$!"
