#!/usr/bin/env bash
# Runs the tests in steps. A failed step does not end the run: the other steps go on. A table at the end shows the result and the time of
# each step, and the file with the output of a failed one.
#
#   scripts/test.sh check             format, all lints, documentation and rules of the source
#   scripts/test.sh quick             format, lints, `cargo test` and a small cluster: eight minutes after the build
#   scripts/test.sh                   everything that must succeed before a change is merged: 80 minutes on two cores
#   scripts/test.sh --list            lists the steps with their usual duration
#   scripts/test.sh --only STEP,...   runs these steps, and the steps that they need
#   scripts/test.sh --from STEP       the same for STEP and all steps after it
#
# A step is skipped if a step that it needs has failed, or if this machine lacks something. The exit code is 1 if a step has failed, and 130
# after Ctrl-C.
set -euo pipefail
# shellcheck source=scripts/lib/steps.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/steps.sh"

CHECK=format,scripts,lints,other-lints,fault-lints,bench-lints,documentation,rules
QUICK=format,scripts,lints,units,demo
# Without the name of the package, the features that only unit tests need would reach the program.
OPTIMIZED="--release --locked --package quorate"
# Cargo locks its folder, so the steps in the background have another one.
APART=$(printf 'export CARGO_TARGET_DIR=%q' "${CARGO_TARGET_DIR:-target}/lints")

step setup 60 '' "the tools for the build and the checks, and RocksDB, which is compiled once per machine" \
  'scripts/setup.sh checks'
step format 5 setup "the format of the Rust code" \
  "$(printf 'cargo fmt --all --check --manifest-path %q; ' "$ROOT"/{.,benches/compare/*}/Cargo.toml)"
step scripts 15 setup "mistakes in shell scripts" \
  'shellcheck --external-sources scripts/*.sh {scripts,tests,benches}/*/*.sh .ci/run'
step demo 240 setup "the first command of the README, built as on its first run" \
  'tests/install/demo-check.sh'
step unit-build 300 setup "the build of the tests that need only cargo" \
  'cargo test --locked --no-run'
step rules 10 unit-build "names and wording of the source, and the links of the manual" \
  'cargo test --locked --quiet --test tidy'
step units 300 unit-build "plain cargo test: unit tests, the state machine, the API and the checkers" \
  'cargo test --locked --quiet --no-fail-fast'
step crashes 60 unit-build "a crash of the state at every point, of which plain cargo test takes a sample" \
  'QUORATE_ALL_CRASHES=1 cargo test --locked --quiet --lib state::tests::crashes::a_crash_'

step test-tools 60 setup "the tools that only the following steps need, such as a browser" \
  'scripts/setup.sh tests'
step other-lints 45 '' "the lints and the types of Python, JavaScript and TypeScript" \
  'scripts/lint/lint.sh'
# Only the optimizer removes the crash points of the fault tests from the program.
step build 300 setup "the optimized program" \
  "source scripts/lib/lib.sh; build_binary; cargo test $OPTIMIZED --quiet --test tidy nothing_of_the_crash_points_is_in_the_program"
step clusters 300 'build test-tools' "clusters of real processes" \
  "cargo test $OPTIMIZED --quiet --test cluster -- --test-threads $(nproc)"
step models 120 build "models of the ledger and of votes" \
  "QUORATE_SEED=1 cargo test $OPTIMIZED --package quorate-machine --test machine --test model -- --test-threads $(nproc)"

step protoc 10 '' "the compiler for Protocol Buffers, which the load generators need" \
  'source scripts/lib/lib.sh; install_protoc'
background_step lints 240 setup "the lints of the compiler and of Clippy" \
  "$APART; cargo clippy --release --locked --all-targets -- --deny warnings
   cargo clippy $OPTIMIZED --lib --bins --test cluster --test model --test faults -- --deny warnings"
background_step fault-lints 90 setup "the lints of the code that only the fault tests build" \
  "$APART; scripts/faults.sh lint"
background_step bench-lints 60 'setup protoc' "the lints of the load generators, which are packages of their own" \
  "$APART; $(printf 'cargo clippy --all-targets --locked --manifest-path %q -- --deny warnings; ' "$ROOT"/benches/compare/*/Cargo.toml)"
background_step documentation 60 setup "the documentation of the source" \
  "$APART; RUSTDOCFLAGS='--deny warnings' cargo doc --document-private-items --release --no-deps --locked"
background_step releases 400 build "the programs of the releases, which are compiled once per machine" \
  'tests/cluster/upgrade.sh build'

step description 60 'build test-tools' "the answers to generated requests match the description of the API" \
  'tests/compat/schemathesis.sh short'
step browser 60 'build test-tools' "the console in a browser" \
  'tests/browser/browser.sh'
step clients 160 'build test-tools' "the clients for Python and TypeScript, and the recipes of their manual" \
  'tests/clients/client-check.sh'
step journals 90 'build test-tools' "journals of hledger, ledger and beancount keep all balances" \
  'tests/journals/journals.sh'
step etcd 90 'build test-tools' "a real etcd gives the same answers, as JSON and to etcdctl" \
  'tests/compat/etcd.sh; tests/compat/etcdctl.sh'
step migration 30 'build test-tools' "keys and leases move from a real etcd and back" \
  'tests/compat/migration.sh'
step grpc 120 'build test-tools' "long calls, many calls and silent calls of gRPC, and 2,000 leases on one call" \
  'tests/clients/grpc.sh'
exclusive_step limits 45 'build test-tools' "some of the most expensive requests neither end nor stall a node; tests/limits/limits.sh sends all" \
  "tests/limits/limits.sh /v3/kv/txn /v3/auth 'kv/range: largest' 'kv-txn: above' Watch/Watch"
step postgres 30 'build test-tools' "the copy of the ledger in PostgreSQL" \
  'tests/postgres/postgres.sh'
step backups 150 'build test-tools' "continuous backups under faults, in a directory and in S3; dashboard and alerts in Prometheus" \
  'tests/backups/backups.sh'
step playground 70 build "the tour of replication in the terminal" \
  'scripts/playground.sh'
step simulation 180 build "a simulated cluster, from fixed seeds and from those that once failed; a known bug must be found there" \
  'scripts/faults.sh sim --seeds 50 --twice 10; scripts/faults.sh sim --regressions
   status=0
   QUORATE_MUTANT=no-vote-gate scripts/faults.sh sim --scenario bridge-restart --seeds 20 || status=$?
   ((status == 1))'
exclusive_step faults 600 'build test-tools' "nodes are killed, frozen and cut off under load, and the answers to their clients are checked" \
  'scripts/faults.sh ci'
step kills 30 'build test-tools' "nodes are killed while clients post transfers, and the books must hold every acknowledged one" \
  'scripts/faults.sh kills --seed 7 --hits 8 --transfers 5000'
step disk-errors 60 'build test-tools' "disks fail and files are damaged under load, and the answers to the clients are checked" \
  'scripts/faults.sh run --seed 7 --workload register,set --faults disk,rot --seconds 30'
step power-cuts 30 'build test-tools' "the same with power cuts" \
  'scripts/faults.sh cuts --seed 7 --hits 6 --transfers 3000'
step full-disks 30 'build test-tools' "the same with full disks" \
  'scripts/faults.sh full --seed 7 --hits 4 --transfers 2000'
step damage 40 'build test-tools' "files are damaged, and a node must repair the damage or refuse to start" \
  'scripts/faults.sh flips --seed 7 --flips 1500'
step fuzzing 120 setup "generated inputs for every function that reads untrusted bytes" \
  'tests/fuzz/fuzz.sh ci'
step packages 180 'build test-tools' "the packages and the installation from source" \
  'tests/install/package-check.sh'
step bootstrap 120 'build test-tools' "new, changed and replaced hosts over ssh" \
  'tests/install/bootstrap-check.sh'
step kubernetes 10 'build test-tools' "the manifest for Kubernetes" \
  'tests/install/kubernetes-check.sh'
step rust-client 60 build "a program outside the checkout that depends on the Rust client" \
  'tests/install/rust-client.sh'
step upgrades 90 'releases test-tools' "a cluster of each release is upgraded under load" \
  'tests/cluster/upgrade.sh'
step manual 120 'build test-tools' "every command of the README and of the tour" \
  'tests/install/manual.sh'

case ${1:-} in
  check) run_steps --only "$CHECK" "${@:2}" ;;
  quick)
    # After a small change, an incremental build takes a fraction of the time.
    export CARGO_INCREMENTAL=1
    run_steps --only "$QUICK" "${@:2}"
    ;;
  *)
    # A first build is much faster without the files for incremental builds.
    export CARGO_INCREMENTAL=${CARGO_INCREMENTAL:-0}
    run_steps "$@"
    ;;
esac
