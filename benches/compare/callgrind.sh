#!/usr/bin/env bash
# Stands in for the program in scripts/cluster.sh: runs a node under callgrind, and any other command as it is.
#
#   COUNTED_PROGRAM=BINARY benches/compare/callgrind.sh ARGUMENT...
set -euo pipefail
: "${COUNTED_PROGRAM:?must name a build of Quorate}"

[[ ${1:-} == serve ]] || exec "$COUNTED_PROGRAM" "$@"
# A node executes itself again when it starts. The load generator begins the count and reads the counters, and an idle node must look for
# these commands soon. Valgrind runs one thread at a time, and by default not in turn.
exec valgrind --tool=callgrind --quiet --trace-children=yes --fair-sched=yes --collect-systime=yes --vgdb-poll=500 \
  --instr-atstart=no --demangle=no --callgrind-out-file=/dev/null "$COUNTED_PROGRAM" "$@"
