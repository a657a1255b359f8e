#!/usr/bin/env bash
# Runs fault tests in the style of Jepsen on real processes. Clients record every request and answer while nodes are killed,
# frozen and disconnected. Then checkers decide from this history whether Quorate kept every promise. docs/testing.md explains the
# reports.
#
#   scripts/faults.sh run [OPTION...]      one run; `run --help` lists the options, workloads and faults
#   scripts/faults.sh short                the tests of tests/faults/short.txt, which belong to the core: two minutes
#   scripts/faults.sh ci [SEED]            `runs`, `scenarios` and `simulations`, one after the other
#   scripts/faults.sh runs [SEED [SECONDS]]
#                                          every workload under faults of processes, network, clients and members, for SECONDS each
#                                          (default 40), and under all faults at once for twice as long
#   scripts/faults.sh scenarios [TRIES]    every scenario, TRIES times (default 9)
#   scripts/faults.sh distant              the runs and scenarios that look for stale reads, with round trips of 100 and 300 ms
#   scripts/faults.sh half                 each half failure of the leader, and two of a follower: writes must resume, and the probes
#                                          must tell the truth
#   scripts/faults.sh half-timed [SECONDS] each half failure of the leader and of a follower, with 3 and 5 nodes, for SECONDS (default
#                                          60). Demands the promised 5 s, and so needs an idle machine
#   scripts/faults.sh simulations          the simulation with 30 seeds by chance, 200 that check progress, its scenarios, and those that were red
#   scripts/faults.sh soak [HOURS]         runs drawn from seeds until the time is up (default 1; 0.5 is valid), then the totals
#   scripts/faults.sh totals               the sum over all runs whose directories are still there
#   scripts/faults.sh check DIR            checks the history of the run in DIR again
#   scripts/faults.sh scenario NAME [--tries N] [--side-by-side CLUSTERS]
#                                          repeats one fixed sequence of steps and looks for a stale read. A try whose steps
#                                          were not in time, or that did not reach the danger, is followed by another one
#   scripts/faults.sh kills [OPTION...]    kills nodes while clients post batches: 1,000 kills and 1,000,000 transfers unless
#                                          --hits and --transfers say otherwise; then compares the books with all transfers
#   scripts/faults.sh cuts [OPTION...]     the same with power cuts: 300 (needs root, skipped without)
#   scripts/faults.sh full [OPTION...]     the same with disks filled to the last block: 50 (needs root, skipped without). Nodes must
#                                          serve reads meanwhile, report the full disk, and accept writes again by themselves
#   scripts/faults.sh points [OPTION...]   the same with nodes that end or sleep at each crash point of src/machine/mutants.rs, between
#                                          two steps that make something durable: 400 (with root, half of those that end also lose
#                                          their power); builds a binary of its own. Red if a point was not reached in both ways
#   scripts/faults.sh sim [--seeds N] [--seed S] [--scenario NAME] [--twice N] [--count] [--log FILTER]
#                                          runs the cluster in a simulation that a seed determines: N seeds on all cores. Checks the
#                                          committed log, the votes and the digests after every tick;
#                                          sim --regressions repeats the seeds of tests/faults/sim/regressions.txt, and
#                                          sim --scenarios plays N seeds of each scenario with fixed steps
#   scripts/faults.sh flips [--flips N] [--seed S]
#                                          damages one file of a node at a time, 40,000 single bits among others, opens the files as
#                                          a node does, and looks for damage that goes unnoticed
#   scripts/faults.sh lint                 lints the code that only the simulation, the injected bugs and the fuzzer build
#   scripts/faults.sh mutants [NAME...]    builds the program with one injected bug at a time; each must be found: an hour for all. Some
#                                          bugs need up to three runs. With --side-by-side 3, three runs take place at once
#   scripts/faults.sh core-mutants         the same with only one try of the tests that the core has; at least 40 bugs must be found
#   scripts/faults.sh list                 lists workloads, faults, scenarios, promises, and the test that finds each injected bug. A bug
#                                          that breaks the promise `crash` is often found by a check inside the node, which then ends
#   scripts/faults.sh clean                ends nodes that a harness left behind, and removes the data of finished runs
#
# A run leaves a directory with its history (history.jsonl, and the faults alone in nemesis.jsonl), the applied logs and the output
# of the nodes, report.md (run.json for programs) and timeline.html; a red run also keeps the data of the nodes. Commands
# with several runs print one line for a green run, and for a red run its report with the command that repeats it. The exit code is
# 1 if a promise was broken or could not be checked.
#
# Most runs need no privileges. Power cuts and full disks need root and loop devices with ext4. Wrong clocks need
# libfaketime (package faketime). A test that lacks one of these is skipped and says so.
#
#   QUORATE_FAULTS_DIR       where run directories are created (default target/faults)
#   QUORATE_FAULTS_SEED      the first seed of a soak (default: random)
#   QUORATE_FAULTS_TOGETHER  number of concurrent runs in `soak`, `runs` and `half` (default 3), and in `short` (default 2)
#   QUORATE_FAULTS_PROFILE   `dev` shares the unoptimized build of `cargo test` (default: the optimized profile `tested`)
#   QUORATE_MUTANT           an injected bug (src/machine/mutants.rs) for `sim`, `points` and `flips`
#   QUORATE_SIM_TRACE        a file for all events of a simulation, if only one seed is run
#   QUORATE_BIN              an existing binary to use instead of building one
#
# A first run: scripts/faults.sh run --nodes 5 --faults kill,partition; then open timeline.html in the directory that it prints.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/lib.sh"

RUNS=${QUORATE_FAULTS_DIR:-$BUILD_DIR/faults}
HARNESS=

# Drops the two lines that cargo prints after every build, even if there was nothing to do.
without_verdict() { sed '/^ *\(Finished\|Executable\) /d'; }

SHORT=$ROOT/tests/faults/short.txt

case ${QUORATE_FAULTS_PROFILE:-tested} in
  # Without --package, cargo builds with the features that the unit tests of all members need, as `cargo test` does.
  dev) BUILD=(--locked) FOLDER=debug ;;
  tested) BUILD=(--profile tested --locked --package quorate) FOLDER=tested ;;
  *) die "QUORATE_FAULTS_PROFILE must be dev or tested" ;;
esac

# build_tests NAME SECONDS OPTION...: builds test programs, and prints their paths.
build_tests() {
  local build=(test --no-run "${BUILD[@]}" "${@:3}")
  cargo_step "$1" "$2" "${build[@]}" | without_verdict >&2 || return
  (cd "$ROOT" && cargo "${build[@]}" --quiet --message-format json-render-diagnostics) |
    sed --quiet 's|.*"executable":"\([^"]*/deps/[^"/]*\)".*|\1|p'
}

# build_harness: builds the harness and the binary, and stores the harness's path in HARNESS.
build_harness() {
  "$ROOT/scripts/setup.sh"
  PROFILE=$FOLDER "$ROOT/scripts/lib/cache.sh" crates
  HARNESS=$(build_tests "building the fault tests" 300 --test faults) || die "the harness does not build"
}

# with_mutants COMMAND...: runs a build that contains the injected bugs, none of which is active unless QUORATE_MUTANT names one. Such builds
# have a folder of their own, so that they never replace the program that other tests use.
with_mutants() {
  PROFILE=mutants/$FOLDER "$ROOT/scripts/lib/cache.sh" crates "$FOLDER"
  CARGO_TARGET_DIR=$BUILD_DIR/mutants "$@" || return
  PROFILE=mutants/$FOLDER "$ROOT/scripts/lib/cache.sh" keep-crates
}

# build_mutant_harness: builds a harness that contains the product. The optimizer would take longer than the usual runs.
build_mutant_harness() {
  "$ROOT/scripts/setup.sh"
  HARNESS=$(with_mutants build_tests "building the fault tests with injected bugs" 300 --test faults "${UNOPTIMIZED[@]}" --features mutants) ||
    die "the harness does not build"
}

SIMULATION=$BUILD_DIR/mutants/simulation/simulation
build_simulation() {
  "$ROOT/scripts/setup.sh"
  FOLDER=simulation with_mutants cargo_step "building the simulation" 400 build --profile simulation --locked --package quorate-simulation \
    --features simulation,mutants | without_verdict >&2
}

sim() {
  build_simulation
  simulate "$@"
}
simulate() { QUORATE_MUTANT=${QUORATE_MUTANT:-none} "$SIMULATION" --root "$RUNS" "$@"; }

simulations() {
  local verdict=0 status=0
  build_simulation
  simulate --seeds 30 --twice 5 || verdict=1
  simulate --regressions || verdict=1
  simulate --scenarios --seeds 10 || verdict=1
  simulate --seeds 200 --twice 5 --scenario recovery || verdict=1
  simulate --seeds 30 --scenario disk-recovery || verdict=1
  # A simulation that finds nothing would pass all of the above.
  QUORATE_MUTANT=no-vote-gate simulate --scenario shorter-lease --seeds 10 >/dev/null || status=$?
  ((status == 1)) || die "the simulation has not found the injected bug no-vote-gate"
  return "$verdict"
}

flips() {
  if [[ -z ${QUORATE_MUTANT:-} ]]; then build_harness; else build_mutant_harness; fi
  "$HARNESS" flips --root "$RUNS" "$@"
}

# lint: Clippy also checks every member of the workspace that these targets depend on.
lint() {
  (cd "$ROOT" && cargo clippy --locked --package quorate --package quorate-simulation --quiet --lib --bins --test faults --example fuzzer \
    --features simulation,mutants,fuzzing -- --deny warnings)
}

run() { "$HARNESS" run --root "$RUNS" "$@"; }

# A run mostly waits, so several run side by side.
TOGETHER=${QUORATE_FAULTS_TOGETHER:-3}
RUNNING=0 MADE=0 RED=0

# skips TEXT: prints the lines of a green test that say what it had to leave out.
skips() { sed --quiet '/^skipped: /p' <<<"$1"; }

# one COMMAND OPTION...: runs one fault test. Prints one line if it is green, otherwise its complete output.
one() {
  local told began=$SECONDS
  if told=$("$HARNESS" "$1" --root "$RUNS" "${@:2}" 2>&1); then
    skips "$told"
    say "green: $* ($((SECONDS - began)) s$(sed --quiet 's/^- \([0-9]* operations\) in.*/, \1/p' <<<"$told"))$(
      sed --quiet 's/^AVAILABILITY/:/p' <<<"$told")"
  else
    say "RED: $*"
    say "$told"
    return 1
  fi
}

# beside COMMAND OPTION...: starts a test in the background as soon as fewer than TOGETHER are running.
beside() {
  while ((RUNNING >= TOGETHER)); do reap; done
  # Job control gives the run its own process group, so that one signal ends all of it.
  set -m
  one "$@" </dev/null &
  set +m
  RUNNING=$((RUNNING + 1))
}

reap() {
  wait -n || RED=$((RED + 1))
  RUNNING=$((RUNNING - 1)) MADE=$((MADE + 1))
}

# Waits for the remaining runs; fails if any run was red.
all_green() {
  while ((RUNNING > 0)); do reap; done
  say "$MADE runs, $RED red"
  ((RED == 0))
}

# Ends the background runs with all their processes: each run is a process group.
end_runs() {
  local job
  for job in $(jobs -p); do kill -TERM -- "-$job" 2>/dev/null || true; done
}

scenario() { "$HARNESS" scenario --root "$RUNS" "$@"; }
kills() { "$HARNESS" kills --root "$RUNS" "$@"; }
cuts() { "$HARNESS" cuts --root "$RUNS" "$@"; }
full() { "$HARNESS" full --root "$RUNS" "$@"; }

# build_mutants: builds the harness, and as MUTANTS the program with the injected bugs and the crash points of src/machine/mutants.rs. It is a
# copy, because the harness with injected bugs is built in the same place.
MUTANTS=$RUNS-mutants/quorate
build_mutants() {
  build_harness
  with_mutants cargo_step "building with injected bugs" 200 build "${BUILD[@]}" --bin quorate --features mutants | without_verdict >&2
  mkdir --parents "$RUNS" "$(dirname "$MUTANTS")"
  cp --force "$BUILD_DIR/mutants/$FOLDER/quorate" "$MUTANTS"
}

# build_mutant_units: builds the unit tests with the injected bugs, and stores the options that name them in UNITS.
build_mutant_units() {
  local built
  # With the package quorate among them, the dependencies keep their features and are not compiled again.
  built=$(with_mutants build_tests "building the unit tests with injected bugs" 200 --lib --package=quorate{,-machine,-storage,-raft} \
    --test machine --test cluster --features quorate/mutants "${UNOPTIMIZED[@]}") || die "the unit tests do not build"
  mapfile -t UNITS <<<"$built"
  UNITS=("${UNITS[@]/#/--units=}")
}

# mutants: checks that the fault tests find each injected bug. Some bugs are found by unit tests, and some by `flips` and `sim`, which
# contain the product themselves.
mutants() {
  build_simulation
  build_mutant_harness
  mkdir --parents "$(dirname "$MUTANTS")"
  cp --force "$HARNESS" "$MUTANTS-harness"
  build_mutant_units
  build_mutants
  "$HARNESS" mutants --root "$RUNS" --binary "$MUTANTS" --harness "$MUTANTS-harness" --simulation "$SIMULATION" "${UNITS[@]}" "$@"
}

core-mutants() {
  build_mutant_units
  build_mutants
  "$HARNESS" core-mutants --root "$RUNS" --binary "$MUTANTS" --tests "$SHORT" --slow "$ROOT/tests/units/slow.txt" "${UNITS[@]}" "$@"
}

# points: tests the crash points, with the injected bug that QUORATE_MUTANT names, if any.
points() {
  build_mutants
  QUORATE_MUTANT=${QUORATE_MUTANT:-none} "$HARNESS" points --root "$RUNS" --binary "$MUTANTS" "$@"
}

# short: two unoptimized clusters under load keep two cores busy.
short() {
  local words
  TOGETHER=${QUORATE_FAULTS_TOGETHER:-2}
  while read -r -a words; do beside "${words[@]}"; done < <(grep --invert-match '^#' "$SHORT")
  all_green
}

# scenarios: repeats each scenario. Prints one line for a green one, otherwise its complete output.
scenarios() {
  local name names told verdict=0
  names=$("$HARNESS" list | sed --quiet 's/^scenario \([^ ]*\) .*/\1/p')
  [[ -n $names ]] || die "the harness lists no scenarios"
  for name in $names; do
    if told=$(scenario "$name" --tries "${1:-9}" --side-by-side 3 2>&1); then
      skips "$told"
      tail -1 <<<"$told"
    else
      say "$told"
      verdict=1
    fi
  done
  return "$verdict"
}

# runs: runs each workload under all faults at once, under process faults, and under network faults. Most runs keep short logs, so that a
# node that was away needs a snapshot. The other runs keep the complete log. The runs under process faults also truncate the journal.
runs() {
  local first=${1:-101} seconds=${2:-40} seed workload faults nodes options all=kill,pause,partition,slow,moves,bridge,away,line
  # The longest runs begin first, so that none of them is alone at the end.
  seed=$((first + 14))
  for workload in register,set ledger,session bank,idle; do
    for nodes in 3 5; do
      faults=$all
      options=(--snapshots)
      # One of these runs has encryption and tokens.
      case $workload-$nodes in ledger,session-3) options+=(--secure) ;; esac
      # Two of these runs also change the members, one on 3 nodes and one on 5.
      case $workload-$nodes in register,set-3 | ledger,session-5) faults=$all,members ;; esac
      beside run --seed "$seed" --seconds "$((seconds * 2))" --nodes "$nodes" --workload "$workload" --faults "$faults" "${options[@]}"
      seed=$((seed + 1))
    done
  done
  seed=$first
  for workload in register bank ledger set shop session idle,register; do
    beside run --seed "$seed" --seconds "$seconds" --workload "$workload" --faults kill,pause,moves,away --snapshots --cuts
    faults=partition,slow,bridge,line,odd
    case $workload in
      # Holds end by log time, so the clocks must be wrong.
      shop) options=(--faults 'kill,disk,jumps') ;;
      register | bank | session) options=(--faults "$faults") ;;
      *) options=(--faults "$faults,away" --snapshots) ;;
    esac
    beside run --seed "$((seed + 1))" --seconds "$seconds" --workload "$workload" "${options[@]}"
    seed=$((seed + 2))
  done
  beside run --seed "$((first + 20))" --seconds "$seconds" --workload market --faults kill,partition,away,line --snapshots --cuts
  all_green
}

# distant: the lease has its default length, so lease reads last only a little longer than the longer round trip.
distant() {
  local far
  for far in 100 300; do
    beside run --seed "$far" --round-trip-ms "$far" --seconds 30 --overlap 1 --every-ms 3000 --workload register,session \
      --faults kill,pause,partition
    beside scenario paused-leader --round-trip-ms "$far" --tries 3 --side-by-side 1
  done
  # The wrong clocks matter only if the round trips of an election are short beside the lease.
  beside scenario fast-followers --round-trip-ms 100 --lease-ms 4000 --tries 3 --side-by-side 1
  all_green
}

half_failures() { "$HARNESS" list | sed --quiet 's/^half *\([^ ]*\) .*/\1/p'; }

# Few clients suffice, because the checkers of safety only confirm that the failure has no other effect.
HALF=(--seed 7 --clients 3)

half() {
  local failure
  for failure in $(half_failures); do beside run "${HALF[@]}" --seconds 4 --half "$failure"; done
  for failure in hung-disk large-packets; do beside run "${HALF[@]}" --seconds 4 --half "$failure" --follower; done
  all_green
}

half-timed() {
  local failure nodes timed=("${HALF[@]}" --timed --seconds "${1:-60}")
  for nodes in 3 5; do
    for failure in $(half_failures); do
      beside run "${timed[@]}" --nodes "$nodes" --half "$failure"
      beside run "${timed[@]}" --nodes "$nodes" --half "$failure" --follower
    done
  done
  all_green
}

ci() {
  local verdict=0
  runs "$@" || verdict=1
  scenarios 9 || verdict=1
  simulations || verdict=1
  return "$verdict"
}

# soak HOURS: each run has its own seed, so a red run can be repeated alone.
soak() {
  local seed=${QUORATE_FAULTS_SEED:-$RANDOM} end nodes faults snapshots
  local mixes=(register bank ledger set session shop 'register,bank,set' 'ledger,session' 'shop,bank' 'shop,set' 'idle,register')
  end=$(awk -v hours="${1:-1}" -v now="$SECONDS" 'BEGIN { if (hours + 0 <= 0) exit 1; printf "%d", now + hours * 3600 }') ||
    die "soak takes a number of hours, such as 0.5"
  while ((SECONDS < end)); do
    seed=$((seed + 1))
    nodes=$((seed / 8 % 3 == 0 ? 5 : 3))
    # Faults that need root or libfaketime are reported as not possible where that is missing.
    case $((seed % 3)) in
      0) faults=power,kill,partition,slow,disk,odd ;;
      1) faults=kill,pause,partition,slow,moves,bridge,line,odd,rot ;;
      2) faults=kill,pause,partition,moves,disk,jumps,line ;;
    esac
    ((seed % 7 > 3)) || faults=$faults,members
    snapshots=(--snapshots)
    if ((seed % 5 == 0)); then snapshots=(); else faults=$faults,away; fi
    ((seed % 2 == 0)) || snapshots+=(--cuts)
    beside run --seed "$seed" --seconds 60 --clients 30 --nodes "$nodes" --workload "${mixes[seed % ${#mixes[@]}]}" --faults "$faults" \
      "${snapshots[@]}"
  done
  local verdict=0
  all_green || verdict=1
  totals
  return "$verdict"
}

# totals: prints the sum over all runs whose directories still exist, from their files run.json and volume.json.
totals() {
  python3 - "$RUNS" <<'PYTHON'
import collections, glob, json, sys
root = sys.argv[1]

def counted(run):
    count = collections.Counter()
    statistics = run["statistics"]
    for kind, outcomes in statistics["operations"].items():
        count["answered " + kind] += outcomes.get("ok", 0)
    for fault, seen in statistics["faults"].items():
        count["installed " + fault] += seen["installed"]
        count[f"installed {fault}, on the leader"] += seen["on_leader"]
    count["retries recognised"] += statistics["retries"]
    for kind, snapshots in statistics["snapshots"].items():
        count[f"snapshots {kind}"] += snapshots
    return count

# kills, cuts, full and points: nodes hit and transfers acknowledged.
def counted_volume(run):
    count = collections.Counter()
    command, happened = run["command"], run["happened"]
    count[f"{command}: nodes hit"] += happened.get("outages", {}).get("hits", 0)
    count[f"{command}: transfers acknowledged"] += happened.get("load", {}).get("acknowledged", 0)
    for kind in ["lost", "doubled"]:
        count[f"{command}: {kind}"] += sum(one["kind"] == kind for one in run["findings"])
    return count

found = []
for path in sorted(glob.glob(root + "/*/volume.json")):
    run = json.load(open(path))
    about = run.get("about", {})
    # `points` needs a build with mutants and runs it with none of them active.
    if about.get("mutant", "none") == "none":
        found.append((run["command"], about, run["seconds"], run["verdict"], counted_volume(run)))
for path in sorted(glob.glob(root + "/*/run.json")):
    run = json.load(open(path))
    about = run["plan"]["about"]
    if "mutant" not in about:
        found.append(("run", about, run["statistics"]["seconds"], run["verdict"], counted(run)))
count = collections.Counter()
verdicts = collections.Counter(green=0, red=0)
by_command = collections.defaultdict(collections.Counter)
for command, about, seconds, verdict, counts in found:
    count.update(counts)
    verdicts[verdict] += 1
    by_command[command][verdict] += 1
hours = sum(seconds for _, _, seconds, _, _ in found) / 3600
told = ", ".join(f"{number} {verdict}" for verdict, number in verdicts.items())
products = ", ".join(sorted({about.get("product", "?") for _, about, _, _, _ in found})) or "none"
print(f"{len(found)} runs, {hours:.2f} hours: {told}; tree of src/: {products}")
for name, number in sorted(count.items()):
    print(f"  {number:9} {name}")
# The rule of three: an event that did not happen in n independent trials has, with 95 % confidence, a rate below 3/n.
for command, seen in sorted(by_command.items()):
    number = sum(seen.values())
    if seen["red"] == 0:
        print(f"{command}: no violation in {number} runs: of such runs fewer than {min(300 / number, 100):.3g} % are red (95 %)")
    else:
        print(f"{command}: {seen['red']} of {number} runs red")
PYTHON
}

# is_process PID PROGRAM: whether the process still runs that program, even if the file was rebuilt since.
is_process() {
  local runs
  runs=$(readlink "/proc/$1/exe" 2>/dev/null) && [[ ${runs% (deleted)} == "$(readlink --canonicalize-missing "$2")" ]]
}

# clean: ends nodes that a harness left behind, but not those of a run in progress. The first process in the list of a run is its
# harness.
clean() {
  local run process processes pid program mounted
  shopt -s nullglob
  for run in "$RUNS"/*/; do
    processes=()
    [[ ! -f $run/pids ]] || mapfile -t processes <"$run/pids"
    if read -r pid program <<<"${processes[0]:-}" && [[ -n $pid ]] && is_process "$pid" "$program"; then
      say "clean: skipped, still running: $run"
      continue
    fi
    for process in "${processes[@]:1}"; do
      read -r pid program <<<"$process"
      if is_process "$pid" "$program"; then
        say "clean: ending node process $pid"
        kill -KILL "$pid" || true
      fi
    done
    rm --force "$run/pids"
    for mounted in "$run"/data/n*/; do
      ! mountpoint --quiet "$mounted" || umount "$mounted"
    done
    rm --recursive --force "$run/data"
  done
}

# hide_mounts "$@": runs the script again in a mount namespace of its own, if this user may mount at all. Otherwise a namespace that another
# test creates would copy the disks of a run. That keeps a file system alive after its power cut, and the next mount gets the same dead one.
hide_mounts() {
  [[ -z ${MOUNTS_ARE_HIDDEN:-} ]] && unshare --mount true 2>/dev/null || return 0
  MOUNTS_ARE_HIDDEN=yes exec unshare --mount "$0" "$@"
}

COMMAND=${1:-help}
case $COMMAND in
  check | list | clean | totals | help | --help | -h) ;;
  *)
    watch_itself 120 "$@"
    hide_mounts "$@"
    ;;
esac
shift || true
case $COMMAND in
  check)
    [[ -f ${1:-}/plan.json ]] || die "$COMMAND takes the directory of a run, and '${1:-}' is none: it has no plan.json"
    ;;&
  run | short | ci | runs | distant | half | half-timed | soak | scenario | scenarios | kills | cuts | full)
    build_harness
    trap end_runs EXIT
    "$COMMAND" "$@"
    ;;
  check | list)
    build_harness
    "$HARNESS" "$COMMAND" "$@"
    ;;
  mutants | core-mutants | points | sim | simulations | flips | lint) "$COMMAND" "$@" ;;
  clean | totals) "$COMMAND" ;;
  help | --help | -h) usage ;;
  *) die "no command $COMMAND; see scripts/faults.sh --help" ;;
esac
