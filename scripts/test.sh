#!/usr/bin/env bash
# Runs the tests in steps, several at once. A failed step does not end the run: the other steps go on. A table at the end shows the result
# and the times of each step, and the file with the output of a failed one. docs/testing.md says how long a run takes.
#
#   scripts/test.sh          the merge check: everything that must succeed before a change is merged
#   scripts/test.sh release  the release run: the merge check, and everything that takes long
#   scripts/test.sh check    format, all lints, documentation and rules of the source
#   scripts/test.sh quick    format, lints, `cargo test` and a small cluster
#
# The merge check and the release run take these options. A chosen step runs with the steps that it needs.
#
#   --list             lists the steps
#   --only STEP,...    runs these steps
#   --from STEP        begins with this step
#   --to STEP          ends with this step
#
# A step is skipped if a step that it needs has failed, or if this machine lacks something for one of its tests. The exit code is 1 if a
# step has failed, or if one was skipped and CI is set. It is 130 after Ctrl-C.
#
#   QUORATE_TEST_LANES  how many clusters may run at once (default: two for each core)
set -euo pipefail
# shellcheck source=scripts/lib/steps.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/steps.sh"

CHECK=format,scripts,lints,other-lints,fault-lints,documentation,rules
QUICK=format,scripts,lints,units,demo

# The merge check compiles the product three times: as below, and for the simulation. The first build also serves the demo, and the
# readers of the fuzzer.
UNITS="--features fuzzing --locked"
# Without the names of the packages, the features that only unit tests need would reach the program.
OPTIMIZED="--profile tested --locked --package quorate"
MODELS="$OPTIMIZED --package quorate-machine --test machine --test model"
# The tests use a copy of the optimized program, because later builds can replace the original.
PROGRAM=$LOGS/bin/quorate
RECIPES=$(printf 'QUORATE_RECIPES=%q' "$BUILD_DIR/debug/examples/recipes")
# Cargo locks its folder, so the lints have another one.
APART=$(printf 'export CARGO_TARGET_DIR=%q' "$BUILD_DIR/lints")

# cached FOLDER COMMAND: prints a command that begins with the dependencies which the user's cache has for this folder below target/, and
# leaves new ones there.
cached() { printf 'PROFILE=%s scripts/lib/cache.sh crates; (%s); PROFILE=%s scripts/lib/cache.sh keep-crates' "$1" "$2" "$1"; }

# program_step NAME LANES 'NEEDS' ABOUT COMMAND: adds a step that tests the optimized program.
program_step() { step "$1" "$2" "build test-tools $3" "$4" "$(printf 'export QUORATE_BIN=%q' "$PROGRAM"); $5"; }

builds() {
  computing_step setup '' "the tools for the build and the checks, and RocksDB, which is compiled once per machine" \
    'scripts/setup.sh checks'
  step test-tools 1 setup "the tools that only tests need, such as a browser" \
    'scripts/setup.sh tests'
  computing_step build setup "the optimized program" \
    "source scripts/lib/lib.sh; build_tested_binary; install -D \"\$(binary)\" $(printf %q "$PROGRAM")"
  computing_step unit-build setup "the build of cargo test" \
    "$(cached debug "cargo test $UNITS --no-run")"
  # No later step compiles in this folder, because the others would wait for its lock.
  computing_step test-build build "the optimized build of the fault tests, the cluster tests and the models" \
    "$(cached tested "cargo test $OPTIMIZED --no-run --test faults --test cluster --test tidy; cargo test $MODELS --no-run")"
  computing_step releases unit-build "the programs of the releases, which are compiled once per machine" \
    'tests/cluster/upgrade.sh build'
}

# The steps that take longest come first, so that none of them is alone at the end.
clusters() {
  step units 2 unit-build "cargo test: unit tests, the state machine, the API and the checkers, with a crash at every point" \
    "env --unset=QUORATE_BIN QUORATE_ALL_CRASHES=1 RUST_TEST_THREADS=4 cargo test $UNITS --quiet --no-fail-fast"
  program_step faults 4 test-build "nodes are killed, frozen and cut off under load, and the responses to their clients are checked" \
    'scripts/faults.sh runs 101 20'
  program_step clusters 2 test-build "clusters of real processes" \
    "cargo test $OPTIMIZED --quiet --test cluster -- --test-threads 3"
  program_step scenarios 2 test-build "fixed sequences of faults provoke no stale read and no early acknowledgement" \
    'scripts/faults.sh scenarios 6'
  program_step half-failures 2 test-build "a node fails by half, and writes must resume while the probes tell the truth" \
    'scripts/faults.sh half'
  program_step zones 1 '' "five nodes lose the zone of their leader, and get it back at new addresses" \
    'tests/cluster/zones.sh'
  program_step clients 1 unit-build "the clients for Python and TypeScript, and the recipes of their manual" \
    "$RECIPES tests/clients/client-check.sh"
  program_step backups 1 '' "continuous backups under faults, in a directory and in S3; dashboard and alerts in Prometheus" \
    'tests/backups/backups.sh'
  program_step manual 1 '' "every command of the README and of the tour" \
    'tests/install/manual.sh'
  program_step browser 1 '' "the console in a browser" \
    'tests/browser/browser.sh'
  program_step journals 1 '' "journals of hledger, ledger and beancount keep all balances" \
    'tests/journals/journals.sh'
  program_step etcd 1 '' "a real etcd gives the same responses, as JSON and to etcdctl" \
    'tests/compat/etcd.sh; tests/compat/etcdctl.sh'
  program_step upgrades all releases "a cluster of each release is upgraded under load" \
    'tests/cluster/upgrade.sh'
  program_step grpc 1 '' "long calls, many calls and silent calls of gRPC, and 2,000 leases on one call" \
    'tests/clients/grpc.sh'
  program_step description 1 '' "the responses to generated requests match the description of the API" \
    'tests/compat/schemathesis.sh'
  program_step playground 1 '' "the tour of replication in the terminal" \
    'tests/install/playground-check.sh'
  program_step limits 1 '' "some of the most expensive requests neither end nor stall a node" \
    'tests/limits/limits.sh'
  program_step packages 1 '' "the packages are installed, upgraded and removed" \
    'tests/install/package-check.sh'
  program_step disk-errors 1 test-build "disks fail and files are damaged under load, and the responses to the clients are checked" \
    'scripts/faults.sh run --seed 7 --workload register,set --faults disk,rot --seconds 30'
  program_step kills 1 test-build "nodes are killed while clients post transfers, and the books must hold every acknowledged one" \
    'scripts/faults.sh kills --seed 7 --hits 8 --transfers 5000'
  program_step power-cuts 1 test-build "the same with power cuts" \
    'scripts/faults.sh cuts --seed 7 --hits 6 --transfers 3000'
  program_step full-disks 1 test-build "the same with full disks" \
    'scripts/faults.sh full --seed 7 --hits 4 --transfers 2000'
  step demo 1 unit-build "the first command of the README, with a program of the debug profile" \
    "$(printf 'tests/install/demo-check.sh %q' "$BUILD_DIR/debug/quorate")"
  program_step migration 1 '' "keys and leases move from a real etcd and back" \
    'tests/compat/migration.sh'
  program_step postgres 1 '' "the copy of the ledger in PostgreSQL" \
    'tests/postgres/postgres.sh'
  program_step undo 1 '' "the wrong payments of one token are reversed, also while the leader is killed" \
    'tests/undo/undo.sh'
  program_step rust-client 1 '' "a program outside the checkout that depends on the Rust client" \
    'tests/install/rust-client.sh'
  program_step kubernetes 1 '' "the manifest for Kubernetes" \
    'tests/install/kubernetes-check.sh'
  step damage 1 test-build "files are damaged, and a node must repair the damage or refuse to start" \
    'scripts/faults.sh flips --seed 7 --flips 1500'
  step fuzz-examples 1 unit-build "the example inputs of every function that reads untrusted bytes" \
    'tests/fuzz/fuzz.sh examples'
}

computations() {
  computing_step simulation build "a simulated cluster, from fixed seeds and from those that once failed; an injected bug must be found" \
    'scripts/faults.sh simulations'
  computing_step models test-build "models of the ledger and of votes" \
    "QUORATE_SEED=1 cargo test $MODELS"
  # The features of the tests hide unused code from Clippy. Cargo repeats the warnings of a build that is up to date.
  computing_step program test-build "the optimized program has no warnings, and no crash points of the fault tests" \
    "cargo build $OPTIMIZED 2>&1 | awk '{ print } /^warning/ { has_warning = 1 } END { exit has_warning }'
     cargo test $OPTIMIZED --quiet --test tidy nothing_of_the_crash_points_is_in_the_program"
}

lints() {
  step format 1 setup "the format of the Rust code" \
    "$(printf 'cargo fmt --all --check --manifest-path %q; ' "$ROOT"/{.,benches/compare/*}/Cargo.toml)"
  step scripts 1 setup "mistakes in shell scripts" \
    'shellcheck --external-sources scripts/*.sh {scripts,tests,benches}/*/*.sh .ci/run'
  step other-lints 1 setup "the lints and the types of Python, JavaScript and TypeScript" \
    'scripts/lint/lint.sh'
  step rules 1 unit-build "names and wording of the source, and the links of the manual" \
    "cargo test $UNITS --quiet --test tidy"
  computing_step lints setup "the lints of the compiler and of Clippy" \
    "$(cached lints/debug "$APART; cargo clippy --locked --all-targets -- --deny warnings
       cargo clippy --locked --test cluster --test model --test faults -- --deny warnings")"
  computing_step fault-lints lints "the lints of the code that only the simulation and the fuzzer build" \
    "$(cached lints/debug "$APART; scripts/faults.sh lint")"
  computing_step documentation lints "the documentation of the source" \
    "$(cached lints/debug "$APART; RUSTDOCFLAGS='--deny warnings' cargo doc --document-private-items --no-deps --locked")"
}

long_steps() {
  step release-tools 1 test-tools "the tools that only the release run needs, such as Kubernetes" \
    'scripts/setup.sh release'
  step dependencies 1 release-tools "the licences of the dependencies, and advisories about them" \
    'tests/install/dependencies.sh'
  computing_step bench-lints 'lints release-tools' "the lints of the load generators, which are packages of their own" \
    "$APART; $(printf 'cargo clippy --all-targets --locked --manifest-path %q -- --deny warnings; ' "$ROOT"/benches/compare/*/Cargo.toml)"
  computing_step fuzzing setup "generated inputs for every function that reads untrusted bytes" \
    'tests/fuzz/fuzz.sh ci'
  program_step long-faults 4 test-build "the runs of the step faults, for twice as long and from other seeds" \
    'scripts/faults.sh runs 201 40'
  program_step long-waits all '' "the tests of gRPC and of backups that wait for a minute" \
    'tests/clients/grpc.sh release; tests/backups/backups.sh release'
  # The other tests of the clients have no long form, and the step clients runs them.
  program_step long-clients 2 '' "the clients under 20 killed leaders, and 4,000 generated requests" \
    'tests/clients/client-check.sh release -k leaders_are_killed; tests/compat/schemathesis.sh release'
  program_step long-undo 2 '' "10,000 wrong transfers among 100,000 good ones are reversed while the leader is killed" \
    'QUORATE_UNDO_TRANSFERS=10000 tests/undo/undo.sh ThreeNodes'
  program_step all-limits 1 '' "the most expensive request to every route neither ends nor stalls a node" \
    'tests/limits/limits.sh release'
  program_step proxies 1 release-tools "plain Python, Node.js and nginx work with the API" \
    'tests/clients/clients.sh'
  program_step locks 2 release-tools "a lock has one holder while leaders are killed, disks hang and clocks are wrong" \
    'tests/compat/locks.sh'
  program_step patroni 2 release-tools "Patroni keeps one primary and all rows while leaders are killed" \
    'tests/compat/patroni.sh'
  program_step control-plane 3 release-tools "the control plane of Kubernetes works on Quorate, also after a move from etcd" \
    'tests/compat/kubernetes.sh checks; tests/compat/kubernetes.sh move; tests/compat/kubernetes.sh kubeadm'
  program_step many-objects all release-tools "two API servers of Kubernetes with 50,000 objects, a killed leader and a restart" \
    'tests/compat/kubernetes.sh scale quorate'
  program_step etcd-checks 2 '' "the checks of etcdctl reach their end without an error" \
    'tests/compat/etcd-checks.sh'
  program_step bootstrap 2 release-tools "new, changed and replaced hosts over ssh" \
    'tests/install/bootstrap-check.sh'
  # Each of these compiles the product once more, and then runs it.
  step first-demo all setup "the first command of the README, with nothing built and nothing cached" \
    'tests/install/demo-check.sh'
  program_step from-source all '' "the installation with cargo install, from git and as the README says" \
    'tests/install/package-check.sh release; tests/install/manual.sh release'
  step packaged all 'test-build release-tools' "the program of the packages, built with its profile, is installed and bears faults" \
    'source scripts/lib/lib.sh; build_fast_binary; tests/install/package-check.sh; scripts/faults.sh short'
  program_step crash-points all test-build "nodes end and sleep at every crash point, and the books must hold" \
    'scripts/faults.sh points --seed 7'
  program_step injected-bugs all test-build "the tests find every injected bug" \
    'scripts/faults.sh mutants --side-by-side 3'
}

builds
clusters
computations
lints
# A first build is much faster without the files for incremental builds.
export CARGO_INCREMENTAL=${CARGO_INCREMENTAL:-0}
case ${1:-} in
  check) run_steps --only "$CHECK" "${@:2}" ;;
  quick)
    # After a small change, an incremental build takes a fraction of the time.
    CARGO_INCREMENTAL=1
    run_steps --only "$QUICK" "${@:2}"
    ;;
  release)
    long_steps
    run_steps "${@:2}"
    ;;
  *) run_steps "$@" ;;
esac
