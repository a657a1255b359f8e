# shellcheck shell=bash
# Shared parts of the test scripts: their tools, and nodes that bear a busy machine. tests/lib/testbed.py is the counterpart for Python.

# shellcheck source=scripts/lib/tools.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/tools.sh"

# Seconds after which a wait counts as hanging. No test may come near it, however busy the machine is.
# shellcheck disable=SC2034  # read by the tests
PATIENCE=120

# need PACKAGE...: skips the test unless these Debian packages are there or can be installed.
need() { provide "$@" || skip "these packages cannot be installed (Debian's names): $(absent "$@" | paste --serial --delimiters=' ')"; }

# need_python_tools: sets PYTHON_TOOLS to the folder with the programs of the Python environment, or skips the test.
# shellcheck disable=SC2034  # read by the tests
need_python_tools() { PYTHON_TOOLS=$(python_tools) || skip "the tools for Python cannot be installed from PyPI"; }

# need_deployment: skips the test unless the programs for tests/lib/deployment.py are there or can be installed.
need_deployment() { need python3 nginx-light haproxy prometheus; }

# need_generator: puts OpenAPI Generator on the PATH and sets GENERATOR to its folder, or skips the test.
need_generator() {
  GENERATOR=$(openapi_generator) || skip "OpenAPI Generator cannot be installed from PyPI, or Java from Debian"
  # Java's optimizing compiler would double the time of such a short run.
  export PATH=$PATH:$GENERATOR/bin JAVA_TOOL_OPTIONS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
}

# prepare_nodes PORTS: provides the binary and that many ports, as QUORATE_BIN and QUORATE_PORT. The settings of the developer do not
# reach the nodes.
prepare_nodes() {
  local name program
  build_binary
  program=$(realpath "$(binary)")
  for name in "${!QUORATE_@}"; do unset "$name"; done
  reserve_ports "$1"
  export QUORATE_BIN=$program QUORATE_PORT=$PORT TESTBED_PORTS=$1 PYTHONPATH=$ROOT/tests/lib PYTHONDONTWRITEBYTECODE=1
}

# reserve_system: waits until no other test has the package of Quorate installed on this machine, and keeps it so until the script ends.
reserve_system() {
  local lock
  mkdir --parents "$CACHE"
  exec {lock}>"$CACHE/system.lock"
  flock "$lock"
}

# tolerate_load: gives all nodes times that a busy machine does not exceed. A connection between nodes must open within a heartbeat.
tolerate_load() {
  export QUORATE_TIMEOUT_DEFAULT=1m QUORATE_QUEUE_WAIT_MAX=1m QUORATE_LAG_MAX=1m QUORATE_FLUSH_ABORT=2m QUORATE_HEAD_TIMEOUT=1m
  export QUORATE_HEARTBEAT=500ms QUORATE_ELECTION_MIN=10s QUORATE_ELECTION_MAX=11s
  export ETCDCTL_DIAL_TIMEOUT=1m ETCDCTL_COMMAND_TIMEOUT=1m
}

# tolerate_load_with_elections: the same for a test that loses a leader, which is then replaced within seconds.
tolerate_load_with_elections() {
  tolerate_load
  QUORATE_ELECTION_MIN=1500ms QUORATE_ELECTION_MAX=2s
}
