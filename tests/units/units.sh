#!/usr/bin/env bash
# Runs `cargo test` in two parts, which tests/units/slow.txt divides.
#
#   tests/units/units.sh quick  all tests that the list does not name
#   tests/units/units.sh slow   the tests of the list. Fails if one of them does not exist
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
cd "$ROOT"

mapfile -t SLOW < <(grep --invert-match '^#' tests/units/slow.txt)
# The tests use the program that was built with them. Many of them wait for timers, so there are more threads than cores.
unset QUORATE_BIN
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-4}

case ${1:-} in
  quick)
    skipped=()
    for name in "${SLOW[@]}"; do skipped+=(--skip "$name"); done
    cargo test --locked --quiet --no-fail-fast -- --exact "${skipped[@]}"
    ;;
  slow)
    known=$(cargo test --locked --quiet --tests -- --list)
    for name in "${SLOW[@]}"; do
      grep --quiet --line-regexp --fixed-strings "$name: test" <<<"$known" || die "tests/units/slow.txt names $name, which is no test"
    done
    cargo test --locked --quiet --no-fail-fast --tests -- --exact "${SLOW[@]}"
    ;;
  help | --help | -h) usage ;;
  *) die "quick or slow is missing; see --help" ;;
esac
