#!/usr/bin/env bash
# Runs the tests in steps, several at once. A failed step does not end the run: the other steps go on. A table at the end shows the result
# and the times of each step, and the file with the output of a failed one. docs/testing.md has the steps, and says how long a run takes.
#
#   scripts/test.sh          the core: `cargo test`, the first commands of the manual, released data and short fault runs
#   scripts/test.sh changed  the further steps of each area that has changed since they were last green on this machine
#   scripts/test.sh release  each step of any tier that has not been green with this product. It continues where it was
#
#   --list           only lists the steps that would run, with their expected times and the reasons
#   --for DURATION   ends after this time, such as 50m, and begins no step that is expected to end later
#   --only STEP,...  runs these steps of any tier, and the builds that they need
#   --tables         prints all steps and areas in Markdown
#
# A step is skipped if a step that it needs has failed, or if this machine lacks something for one of its tests. The exit code is 1 if a
# step has failed, or if one was skipped and CI is set. It is 2 if steps are still due at the end of the time, and 130 after Ctrl-C.
#
#   QUORATE_TEST_LANES  how many clusters may run at once (default: two for each core)
#   QUORATE_BIN         another program for the tests with real processes. Such a run does not count as green for later ones
set -euo pipefail
# shellcheck source=scripts/lib/tiers.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/tiers.sh"

# Cargo unites the features of the chosen packages. All commands without the optimizer choose the whole workspace, and so share one build.
DEBUG_PROGRAM=$BUILD_DIR/debug/quorate
RECIPES=$(printf 'export QUORATE_RECIPES=%q' "$BUILD_DIR/debug/examples/recipes")
# Without the names of the packages, the features that only unit tests need would reach the program.
OPTIMIZED="--profile tested --locked --package quorate"
MODELS="$OPTIMIZED --package quorate-machine --test machine --test model"
# The tests use a copy of the optimized program, because later builds can replace the original.
OPTIMIZED_PROGRAM=$LOGS/bin/quorate

# cached FOLDER COMMAND [OTHER]: prints a command that begins with the dependencies which the user's cache has for this folder below target/,
# or else with those of the folder OTHER. It leaves new ones in the cache.
cached() { printf 'PROFILE=%s scripts/lib/cache.sh crates %s; (%s); PROFILE=%s scripts/lib/cache.sh keep-crates' "$1" "${3:-}" "$2" "$1"; }

# lint_step NAME 'NEEDS' ABOUT COMMAND: cargo locks its folder, so the lints have another one. It begins with the macros and the results of
# build scripts that the build of the tests has.
lint_step() {
  computing_step "$1" "$2" "$3" "$(cached lints/debug "$(printf 'export CARGO_TARGET_DIR=%q' "$BUILD_DIR/lints"); $4" debug)"
}

# named FILTER OPTIONS: prints a command that runs the Rust tests whose names contain FILTER, and fails if there is none.
named() { printf 'source scripts/lib/lib.sh; test_by_name %s %s --quiet --no-fail-fast' "$1" "$2"; }

# generator NAME: prints the options of cargo for a package in benches/compare.
generator() { printf -- '--locked --manifest-path benches/compare/%s/Cargo.toml --target-dir %q' "$1" "$BUILD_DIR/generators"; }

# program_step NAME LANES 'NEEDS' ABOUT COMMAND: adds a step that tests the program of `cargo test`.
program_step() {
  step "$1" "$2" "build $3" "$4" "$(printf 'export QUORATE_FAULTS_PROFILE=dev QUORATE_BIN=%q' "${QUORATE_BIN:-$DEBUG_PROGRAM}"); $5"
}

# optimized_step NAME LANES 'NEEDS' ABOUT COMMAND: adds a step that tests the optimized program.
optimized_step() { step "$1" "$2" "optimized-build release-tools $3" "$4" "$(printf 'export QUORATE_BIN=%q' "$OPTIMIZED_PROGRAM"); $5"; }

preparations() {
  computing_step setup '' "the tools for the build and the core, and RocksDB, which is compiled once per machine" \
    'scripts/setup.sh core'
  computing_step build setup "the program and its tests, without the optimizer" \
    "$(cached debug 'cargo test --locked --no-run; cargo test --locked --no-run --test faults --test cluster')"
  step release-tools 1 setup "the tools of all tests, such as a browser and Kubernetes" \
    'scripts/setup.sh release'
  computing_step optimized-build setup "the optimized program" \
    "source scripts/lib/lib.sh; build_tested_binary; install -D \"\$(binary)\" $(printf %q "$OPTIMIZED_PROGRAM")"
  # No later step compiles in this folder, because the others would wait for its lock.
  computing_step optimized-tests optimized-build "the optimized build of the fault tests, the cluster tests and the models" \
    "$(cached tested "cargo test $OPTIMIZED --no-run --test faults --test cluster --test tidy; cargo test $MODELS --no-run")"
  computing_step releases build "the programs of the last two releases, which are compiled once per machine" \
    'tests/cluster/upgrade.sh build'
}

# Unoptimized nodes under faults miss their timers beside other clusters. These steps come first and take all lanes, while the computations
# fill their pauses. Then come the steps that take longest, so that none of them is alone at the end.
core_steps() {
  program_step short-faults all '' "nodes are killed, frozen and cut off under every workload, and no write is lost or doubled and no read stale" \
    'scripts/faults.sh short'
  takes 10 step units 2 build "\`cargo test\` without its slow tests: unit tests, the state machine, the API, the checkers and the rules of the source" \
    'tests/units/units.sh quick'
  step demo 1 build "the first command of the README" \
    "$(printf 'tests/install/demo-check.sh %q' "$DEBUG_PROGRAM")"
  program_step manual 1 '' "the other commands of the README, and those of the tour and of the page on the ledger" \
    'tests/install/manual.sh'
  program_step formats 1 '' "the data and the backups of the releases are read" \
    "$(named formats:: '--locked --test cluster')"
  step format 1 setup "the format of the Rust code" \
    "$(printf 'cargo fmt --all --check --manifest-path %q; ' "$ROOT"/{.,benches/compare/*}/Cargo.toml)"
}

area_steps() {
  takes 6 program_step scenarios all '' "fixed sequences of faults provoke no stale read and no early acknowledgement" \
    'source scripts/lib/tools.sh; provide libfaketime || true; scripts/faults.sh scenarios 6'
  program_step half-failures all '' "a node fails by half, and writes must resume while the probes tell the truth" \
    'scripts/faults.sh half'
  takes 12 step slow-units 2 build "the slow tests of \`cargo test\`, which \`tests/units/slow.txt\` lists" \
    'tests/units/units.sh slow'
  program_step zones 1 '' "five nodes lose the zone of their leader, and get it back at new addresses" \
    'tests/cluster/zones.sh'
  program_step service 1 '' "a node tells systemd and its log what it does, and the watchdog spares one that is slow or waits" \
    'tests/cluster/service.sh'
  takes 8 program_step backups 1 '' "continuous backups under faults, in a directory and in S3; dashboard and alerts in Prometheus" \
    'tests/backups/backups.sh'
  program_step broken-links 1 '' "behind nginx and HAProxy, no lost response and no cut download falsifies an outcome" \
    'tests/deployment/deployment.sh BrokenLinks'
  program_step etcd 1 '' "a real etcd gives the same responses, as JSON and to etcdctl" \
    'tests/compat/etcd.sh; tests/compat/etcdctl.sh'
  program_step power-cuts 1 '' "nodes lose their power while clients post transfers, and the books must hold every acknowledged one" \
    'scripts/faults.sh cuts --seed 7 --hits 6 --transfers 3000'
  program_step backup-cuts 1 '' "three nodes and their backups lose their power, and the backups restore every acknowledged transfer" \
    'tests/hosts/power.sh 3'
  program_step full-disks 1 '' "the same with full disks" \
    'scripts/faults.sh full --seed 7 --hits 4 --transfers 2000'
  program_step disk-errors 1 '' "disks fail and files are damaged under load, and the responses to the clients are checked" \
    'scripts/faults.sh run --seed 7 --workload register,set --faults disk,rot --seconds 30 --clients 8 --overlap 1 --every-ms 2000'
  program_step damage 1 '' "files are damaged, and a node must repair the damage or refuse to start" \
    'scripts/faults.sh flips --seed 7 --flips 1500'
  program_step journals 1 '' "journals of hledger, ledger and beancount keep all balances" \
    'tests/journals/journals.sh'
  program_step postgres 1 '' "the copy of the ledger in PostgreSQL" \
    'tests/postgres/postgres.sh'
  program_step moving 1 '' "old books move in from PostgreSQL and back, as the guide says" \
    'tests/postgres/moving.sh'
  program_step webhooks 1 '' "the relay of the guide on webhooks, through failures and a kill" \
    'tests/clients/webhook.sh'
  program_step closed-month 1 '' "a closed month keeps its figures in the API, in spreadsheets, in journals and in SQL" \
    'tests/postgres/closed-month.sh'
  program_step undo 1 '' "the wrong payments of one token are reversed, also while the leader is killed" \
    'tests/undo/undo.sh'
  program_step guides 1 '' "the examples of the other guides print what the manual shows" \
    'tests/install/manual.sh guides'
  step site 1 setup "the site of the manual is built with all pages and working links" \
    'tests/install/site-check.sh'
  program_step migration 1 '' "keys and leases move from a real etcd and back" \
    'tests/compat/migration.sh'
  program_step kubernetes 1 '' "the manifest for Kubernetes" \
    'tests/install/kubernetes-check.sh'
  program_step kit 1 '' "the fixtures for the tests of applications, and the clock of quorate dev" \
    'tests/install/kit.sh'
  program_step grpc 1 '' "long calls, many calls and silent calls of gRPC, and 2,000 leases on one call" \
    'tests/clients/grpc.sh'
  program_step description 1 '' "the responses to generated requests match the description of the API" \
    'tests/compat/schemathesis.sh'
  takes 10 computing_step simulation setup "a simulated cluster, from fixed seeds and from those that once failed; an injected bug must be found" \
    'scripts/faults.sh simulations'
  computing_step scripts setup "mistakes in shell scripts" \
    'shellcheck --external-sources scripts/*.sh {scripts,tests,benches}/*/*.sh .ci/run'
  step other-lints 1 setup "the lints and the types of Python, JavaScript and TypeScript" \
    'scripts/lint/lint.sh'
  lint_step lints build "the lints of the compiler and of Clippy" \
    'cargo clippy --locked --all-targets -- --deny warnings; cargo clippy --locked --test cluster --test model --test faults -- --deny warnings'
  lint_step fault-lints build "the lints of the code that only the simulation and the fuzzer build" \
    'scripts/faults.sh lint'
  computing_step generator setup "the lints and the unit tests of the load generator of the benchmarks" \
    "cargo clippy $(generator peers) --all-targets -- --deny warnings; cargo test $(generator peers) --quiet"
}

release_steps() {
  takes 10 optimized_step faults 4 optimized-tests "each workload under each kind of faults, in 21 runs" \
    'scripts/faults.sh runs 101 20'
  computing_step models optimized-tests "models of the ledger and of votes" \
    "QUORATE_SEED=1 cargo test $MODELS"
  # The features of the tests hide unused code from Clippy. Cargo repeats the warnings of a build that is up to date.
  computing_step program optimized-tests "the optimized program has no warnings, and no crash points of the fault tests" \
    "cargo build $OPTIMIZED 2>&1 | awk '{ print } /^warning/ { has_warning = 1 } END { exit has_warning }'
     $(named nothing_of_the_crash_points_is_in_the_program "$OPTIMIZED --test tidy")"
  takes 5 optimized_step upgrades all releases "a cluster of the previous release is upgraded under load, and an older one after a full stop" \
    'tests/cluster/upgrade.sh'
  takes 8 optimized_step clusters 2 optimized-tests "clusters of real processes" \
    "cargo test $OPTIMIZED --quiet --test cluster -- --test-threads 3"
  takes 8 program_step hosts 1 '' "on hosts with systemd, the package and its units work, and bootstrap.sh changes, restores and protects a cluster" \
    'tests/hosts/systemd.sh Lifetime Mistakes Service'
  takes 6 program_step clients 1 '' "the rules of all clients, the methods for Python and TypeScript, and their recipes" \
    "$RECIPES; tests/clients/client-check.sh"
  program_step browser 1 '' "the console in a browser" \
    'tests/browser/browser.sh'
  program_step cards 2 '' "the card processor of the guide equals independent books over 50,000 messages, while the leader is killed" \
    'tests/cards/cards.sh'
  program_step playground 1 '' "the tour of replication in the terminal" \
    'tests/install/playground-check.sh'
  program_step containers 1 '' "the image is built, and the containers of the manual run in podman" \
    'tests/hosts/container.sh'
  program_step generated-go 1 '' "a client for Go is generated from that description, and pays through a killed leader as its guide shows" \
    'tests/generated/generated.sh go; tests/install/manual.sh docs/languages.md'
  takes 10 step crashes 1 build "the state crashes at every point, instead of at every fifth" \
    "export QUORATE_ALL_CRASHES=1; $(named state::tests::crashes:: '--locked --lib')"
  optimized_step limits 1 '' "some of the most expensive requests neither end nor stall a node" \
    'tests/limits/limits.sh'
  optimized_step packages 1 '' "the packages are installed, upgraded and removed" \
    'tests/install/package-check.sh'
  optimized_step rust-client 1 '' "a program outside the checkout that depends on the Rust client" \
    'tests/install/rust-client.sh'
  optimized_step recipes 1 build "the commands of the pages on clients, changes, backups and undo" \
    "$RECIPES; tests/clients/client-check.sh Manual; tests/postgres/postgres.sh; tests/backups/backups.sh WholeCluster; tests/undo/undo.sh OneNode"
  lint_step documentation build "the documentation of the source" \
    "RUSTDOCFLAGS='--deny warnings' cargo doc --document-private-items --no-deps --locked"
  computing_step etcd-clients release-tools "the lints of the clients of etcd in the benchmarks" \
    "cargo clippy $(generator etcd) --all-targets -- --deny warnings"
  step dependencies 1 release-tools "the licences of the dependencies, and advisories about them" \
    'tests/install/dependencies.sh'
  # This build holds the lock of the folder in which other steps call cargo.
  takes 5 step fuzz-examples all build "the example inputs of every function that reads untrusted bytes" \
    'tests/fuzz/fuzz.sh examples'
  takes 20 computing_step fuzzing setup "5,000 generated inputs for each of these functions" \
    'tests/fuzz/fuzz.sh ci'
  takes 15 optimized_step long-faults 4 optimized-tests "the 21 runs for twice as long, and from other seeds" \
    'scripts/faults.sh runs 201 40'
  takes 5 optimized_step distant-faults 4 optimized-tests "no read is stale under faults with round trips of 100 and 300 ms" \
    'scripts/faults.sh distant'
  takes 15 optimized_step long-waits all '' "the tests of gRPC and of backups that wait for a minute" \
    'tests/clients/grpc.sh release; tests/backups/backups.sh release'
  # The other tests of the clients have no long form, and the step clients runs them.
  takes 15 optimized_step long-clients 2 build "the clients under 20 killed leaders, and 4,000 generated requests" \
    "$RECIPES; tests/clients/client-check.sh release -k leaders_are_killed -k of_a_burst; tests/compat/schemathesis.sh release"
  optimized_step long-undo 2 '' "10,000 wrong transfers among 100,000 good ones are reversed while the leader is killed" \
    'QUORATE_UNDO_TRANSFERS=10000 tests/undo/undo.sh ThreeNodes'
  takes 20 optimized_step all-limits 1 '' "the most expensive request to every route neither ends nor stalls a node" \
    'tests/limits/limits.sh release'
  optimized_step proxies 1 '' "plain Python, Node.js and nginx work with the API" \
    'tests/clients/clients.sh'
  program_step generated-others 1 '' "generated clients for Java and C# make payments" \
    'tests/generated/generated.sh java csharp'
  optimized_step deployment 2 '' "the reference deployment through a killed node, a frozen node, a rolling restart and new certificates" \
    'tests/deployment/deployment.sh Failures'
  takes 15 optimized_step locks 2 '' "a lock has one holder while leaders are killed, disks hang and clocks are wrong" \
    'tests/compat/locks.sh'
  takes 10 optimized_step patroni 2 '' "Patroni keeps one primary and all rows while leaders are killed" \
    'tests/compat/patroni.sh'
  takes 15 optimized_step control-plane 3 '' "the control plane of Kubernetes works on Quorate, also after a move from etcd" \
    'tests/compat/kubernetes.sh checks; tests/compat/kubernetes.sh move; tests/compat/kubernetes.sh kubeadm'
  takes 20 optimized_step many-objects all '' "two API servers of Kubernetes with 50,000 objects, a killed leader and a restart" \
    'tests/compat/kubernetes.sh scale quorate'
  takes 5 optimized_step etcd-checks 2 '' "the checks of etcdctl reach their end without an error" \
    'tests/compat/etcd-checks.sh'
  takes 10 optimized_step bootstrap 2 '' "bootstrap.sh continues after each interruption, and works behind NAT and without systemd" \
    'tests/hosts/systemd.sh Interruptions Places'
  takes 15 optimized_step long-backup-cuts 2 '' "100 power cuts of three nodes and their backups" \
    'tests/hosts/power.sh 100'
  # An emulated processor is too slow to share the machine.
  takes 10 optimized_step kernel-cuts all '' "power cuts of a real kernel, whose disk loses what was not flushed" \
    'tests/hosts/kernel.sh 12'
  # Each of these compiles the product once more, and then runs it.
  takes 13 step first-demo all setup "the first command of the README, with nothing built and nothing cached" \
    'tests/install/demo-check.sh'
  takes 60 optimized_step from-source all '' "all commands of the README, and \`cargo install\` from a clone and from git" \
    'tests/install/package-check.sh release; tests/install/manual.sh release'
  takes 55 step packaged all 'optimized-tests release-tools' "the program of the packages, built with its profile, is installed and bears faults" \
    'source scripts/lib/lib.sh; build_fast_binary; tests/install/package-check.sh; scripts/faults.sh short'
  takes 15 program_step core-bugs all '' "the core finds at least 40 of the injected bugs" \
    'scripts/faults.sh core-mutants'
  takes 60 optimized_step crash-points all optimized-tests "nodes end and sleep at every crash point, and the books must hold" \
    'scripts/faults.sh points --seed 7'
  takes 70 optimized_step injected-bugs all optimized-tests "the tests find every injected bug" \
    'scripts/faults.sh mutants --side-by-side 3'
}

tier preparation preparations
tier core core_steps
tier changed area_steps
tier release release_steps

# The areas of the product. A path that no area claims, such as Cargo.toml or scripts/lib, selects all steps.
area consensus 'slow-units clusters scenarios half-failures zones service simulation distant-faults' 'src/raft src/net src/node src/node.rs src/config'
area durability 'slow-units damage disk-errors power-cuts backup-cuts full-disks simulation closed-month kernel-cuts' 'src/storage src/machine'
area backups 'slow-units backups service backup-cuts' 'src/backup src/raft/backup* src/storage/backup* src/cli/backup* src/cli/alerts.yml src/cli/dashboard.json'
area HTTP 'slow-units description clusters closed-month guides' 'src/http'
area etcd 'etcd grpc migration' 'src/etcd src/http/etcd src/http/gateway src/http/grpc src/http/watch src/cli/etcd'
area console 'browser broken-links' 'src/http/console'
area clients 'slow-units clients clusters broken-links' 'src/client tests/openapi.json'
area 'command line' 'slow-units clusters journals postgres moving closed-month undo playground guides' 'src/cli src/interchange'
area packages 'packages hosts containers kubernetes packaged from-source' 'scripts/package scripts/package.sh src/config'
area Rust 'lints' '*.rs *.rs.in *.toml'
area 'other languages' 'other-lints' '*.py *.pyi *.js *.mjs *.ts *.mts scripts/lint .ruff.toml'
area shell 'scripts' '*.sh'
area 'code for tests' 'fault-lints' '*/fuzzing* */sim/* */mutants*'
# A record has the command of its step, so a change of this file selects only the steps that it changes.
area 'the core alone' '' 'README.md CHANGELOG.md LICENSE docs benches/apply benches/soak benches/wide benches/README.md scripts/bench.sh src/fuzzing.rs
  scripts/test.sh tests/tidy tests/formats'

# The files of the tests themselves.
area 'fault tests' 'scenarios half-failures simulation damage disk-errors power-cuts full-disks fault-lints faults long-faults distant-faults core-bugs crash-points injected-bugs' \
  'scripts/faults.sh tests/faults tests/checkers'
area 'unit tests' 'slow-units' 'tests/api tests/units'
area models 'models' 'tests/machine tests/model'
area 'cluster tests' 'clusters' 'tests/cluster/*.rs tests/cluster/formats'
area 'tests of zones' 'zones' 'tests/cluster/zones.*'
area service 'service' 'tests/cluster/service.* src/cli/certs.rs src/cli/global.rs src/cli/logging.rs src/cli/priority.rs src/cli/serve.rs'
area 'tests of upgrades' 'upgrades' 'tests/cluster/upgrade* tests/cluster/posting.sh tests/cluster/replace.sh'
area 'tests of clients' 'clients grpc recipes long-clients long-waits proxies' 'tests/clients scripts/package/package-clients.sh'
area 'tests of backups' 'backups recipes long-waits' 'tests/backups'
area 'tests of the deployment' 'broken-links deployment' 'tests/deployment tests/clients/driver.* tests/clients/support.py docs/deployment.md docs/operations.md'
area 'tests of the console' 'browser' 'tests/browser'
area 'tests of commands' 'journals postgres closed-month undo recipes long-undo' 'tests/journals tests/postgres tests/undo'
area 'tests of limits' 'limits all-limits' 'tests/limits'
area 'tests of the description' 'description long-clients' 'tests/compat/schemathesis.*'
area 'generated clients' 'generated-go generated-others' 'tests/openapi.json tests/generated docs/languages.md'
area 'tests of etcd' 'etcd migration etcd-checks' 'tests/compat/etcd* tests/compat/migration.sh tests/compat/bump_revision.py benches/compare/peers.sh'
area 'tests of locks' 'locks patroni' 'tests/compat/locks.* tests/compat/patroni* benches/compare/etcd'
area 'tests of Kubernetes' 'control-plane many-objects' 'tests/compat/kubernetes* tests/compat/bump_revision.py'
area 'tests of the installation' 'packages kubernetes playground rust-client dependencies first-demo from-source packaged guides site' \
  'tests/install scripts/demo.sh scripts/playground.sh'
area hosts 'hosts bootstrap' 'scripts/bootstrap.sh scripts/lib/host.sh tests/hosts/rig.sh tests/hosts/systemd.* tests/hosts/machines.py
  tests/hosts/bootstrap.py tests/hosts/service.py docs/deployment.md docs/reference/backups.md src/node src/node.rs src/cli/certs.rs src/cli/serve.rs'
area 'power cuts' 'backup-cuts long-backup-cuts kernel-cuts' 'tests/hosts/rig.sh tests/hosts/power.* tests/hosts/kernel.* tests/hosts/books.py
  tests/hosts/cached_disk.py'
area containers 'containers' 'tests/hosts/rig.sh tests/hosts/container.* docs/application-tests.md docs/reference/deployment.md src/cli/dev*'
area fuzzer 'fault-lints fuzz-examples fuzzing' 'tests/fuzz'
area 'load generators' 'generator etcd-clients' 'benches/compare'
area 'pages with recipes' 'recipes' 'docs/clients.md docs/changes.md docs/backups.md docs/undo.md docs/bookkeeping.md docs/reference/clients.md
  docs/reference/changes.md'
area 'old books' 'moving' 'docs/from-postgresql.md tests/postgres/moving.* tests/postgres/server.py tests/install/manual.sh'
area cards 'cards' 'docs/cards.md tests/cards src/machine src/http/ledger/posting src/client/python'
area webhooks 'webhooks' 'docs/webhooks.md tests/clients/webhook.* src/client/python'
area guides 'guides' 'docs/accounts.md docs/api.md docs/backups.md docs/cards.md docs/consistency.md docs/deployment.md docs/etcd.md docs/keys.md
  docs/migration.md docs/operations.md docs/payments.md docs/retention.md docs/security.md docs/troubleshooting.md docs/undo.md docs/upgrades.md
  docs/audit.md docs/bookkeeping.md docs/changes.md docs/console.md docs/erasure.md docs/journals.md docs/sizing.md'
area 'kit for tests' 'kit' 'docs/application-tests.md tests/install/kit.* src/cli/dev*
  src/http/admin/clock.rs src/storage/clock* src/raft/write/ticks.rs'
area site 'site' 'README.md CHANGELOG.md docs benches/README.md src/client/README.md scripts/site scripts/site.sh tests/openapi.json'

# A first build is much faster without the files for incremental builds.
export CARGO_INCREMENTAL=${CARGO_INCREMENTAL:-0}
run_tiers "$@"
