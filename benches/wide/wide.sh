#!/usr/bin/env bash
# Measures each feature of one node through the interfaces that users call, at two sizes, beside PostgreSQL or etcd. Prints one table with
# the worst gap first. Fails if a job fails, or if its answer differs from that of the peer.
#
#   scripts/bench.sh --wide [options]
#
#   --postings LIST  sizes of the books (default 100000,1000000)
#   --seed N         chooses the books and their shape (default 1)
#   --jobs REGEX     only the jobs whose name matches, such as 'turnover|^keys'. One without a match lists all names
#   --books LIST     of recent, archived (default: both)
#   --through LIST   of HTTP, command, Python, TypeScript, gRPC (default: all)
#   --dir DIR        keeps the books and the data directories, and takes those that it finds, even if another program has written them
#                    (default: a new directory in TMPDIR or /tmp, which is deleted). A million postings need 2 GB, and 5 GB during a run
#
#   QUORATE_BIN   a built binary to run instead of building one
#   QUORATE_PORT  the first port (default 19900); it and the 120 after it must be free
#   ETCD, PG_BIN  another release to measure: the program, or the folder with its programs
#
# All figures are CPU seconds of server and client together. "Server" is the part of the node at the largest size, "Growth" the ratio of
# the largest size to the smallest, and "Gap" the ratio to the peer at the largest size. benches/README.md has the method.
set -euo pipefail
# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/tools.sh"
# shellcheck source=benches/compare/peers.sh
source "$ROOT/benches/compare/peers.sh"
# shellcheck source=benches/compare/newest.sh
source "$ROOT/benches/compare/newest.sh"

DIR='' options=()
while (($# > 0)); do
  case $1 in
    --help | -h) usage && exit ;;
    --dir)
      (($# > 1)) || die "$1 wants a value"
      DIR=$2
      shift
      ;;
    *) options+=("$1") ;;
  esac
  shift
done
if [[ -z $DIR ]]; then
  DIR=$(mktemp --directory --tmpdir quorate-bench.XXXXXX)
  trap 'rm --recursive --force "$DIR"' EXIT
fi
mkdir --parents "$DIR"
DIR=$(realpath "$DIR")
# Root runs PostgreSQL as another user.
chmod a+rx "$DIR"

install_psycopg() { "$PYTHON_TOOLS/pip" install --quiet --disable-pip-version-check --root-user-action=ignore --target "$1" "$PSYCOPG"; }
install_pg() { npm install --prefix "$1" --ignore-scripts --no-audit --no-fund --loglevel=error "$NODE_PG" >/dev/null; }
compile_client() {
  "$NODE_TOOLS/node_modules/.bin/tsc" --project "$ROOT/src/client/typescript" --typeRoots "$NODE_TOOLS/node_modules/@types" --outDir "$1" &&
    say '{"type": "module"}' >"$1/package.json"
}

leave_own_cluster
build_fast_binary
provide nodejs etcd-client || die "Node.js and etcdctl cannot be installed"
PYTHON_TOOLS=$(python_tools) || die "the tools for Python cannot be installed from PyPI"
NODE_TOOLS=$(node_tools) || die "the tools for TypeScript cannot be installed from npm"
PYTHON_PACKAGES_DIR=$(cached_tool psycopg "$PYTHON_TOOLS $PSYCOPG" install_psycopg)
NODE_PACKAGES=$(cached_tool pg "$NODE_PG" install_pg)
NODE_CLIENT=$(cached_tool typescript-client "$(cat "$ROOT"/src/client/typescript/src/*)" compile_client)/node.js
[[ ! -x $DIR/postgres-programs/bin/postgres ]] || : "${PG_BIN:=$DIR/postgres-programs/bin}"
for peer in etcd postgres; do
  "newest_$peer" || say "bench: no newer $peer was found than that of this machine" >&2
  "install_$peer"
done

say "$("$(binary)" --version), ${VERSIONS[postgres]}, ${VERSIONS[etcd]}; $(sed --quiet 's/^model name.*: //p' /proc/cpuinfo | head -1)"
export ETCD PG_BIN NODE_PACKAGES NODE_CLIENT QUORATE_PORT=${QUORATE_PORT:-19900} GRPC_VERBOSITY=error GRPC_ENABLE_FORK_SUPPORT=0
PYTHONPATH=$ROOT/benches/soak:$ROOT/src/client/python:$PYTHON_PACKAGES_DIR \
  "$PYTHON_TOOLS/python" -B "$ROOT/benches/wide/wide.py" "$(realpath "$(binary)")" --dir "$DIR" "${options[@]}"
