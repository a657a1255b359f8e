#!/usr/bin/env bash
# Builds a program outside the checkout that depends on quorate-client by a git URL, and makes a
# payment with it. The program demands older versions of tokio and serde than Cargo.lock has, and
# must not depend on the crates of the server. The client is that of the last commit, without later
# changes. The compiled dependencies stay in the user's cache.
#
#   tests/install/rust-client.sh
#
#   QUORATE_BIN  a built binary to run as the node instead of building one
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

TOKIO_VERSION=1.48.0
SERDE_VERSION=1.0.228

git -C "$ROOT" rev-parse --verify --quiet HEAD &>/dev/null || skip "this source is not a git repository"
prepare_nodes 200
tolerate_load
BIN=$QUORATE_BIN
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-rust-client.XXXXXX")
cluster() { QUORATE_DIR=$WORK/cluster "$ROOT/scripts/cluster.sh" "$@" >/dev/null; }
trap 'cluster wipe || true; rm --recursive --force "$WORK"' EXIT

cd "$WORK"
mkdir src
cp "$ROOT/tests/install/payment.rs" src/main.rs
# Cargo keeps every version of this file that fits, so a newly published crate changes nothing.
git -C "$ROOT" show HEAD:Cargo.lock >Cargo.lock
cat >Cargo.toml <<TOML
[package]
name = "payment"
edition = "2024"

[dependencies]
quorate-client = { git = "file://$ROOT" }
serde = "=$SERDE_VERSION"
tokio = { version = "=$TOKIO_VERSION", features = ["macros", "rt-multi-thread"] }

[profile.dev]
debug = false
TOML

cargo tree --prefix none >crates
! grep --extended-regexp '^[^ ]*(rocksdb|openraft|axum)' crates || die "the client depends on these crates of the server"
# Checkouts take turns in the cached folder. Only the foreign crates stay there, because cargo names the others after their checkout, and
# does not check the file times of source from a repository.
build() (
  target=$CACHE/rust-client
  mkdir --parents "$target"
  exec {lock}>"$target.lock"
  flock "$lock"
  rm --recursive --force "$target"/debug/{.fingerprint,build,deps}/*{quorate,payment}*
  CARGO_INCREMENTAL=0 cargo build --locked --target-dir "$target" && cp "$target/debug/payment" .
)
progress "building a program with the client" 40 build

export QUORATE_ENDPOINTS=http://127.0.0.1:$((PORT + 1))
cluster up 1
"$BIN" ledger create usd --asset USD --scale 2 >/dev/null
for account in bank alice; do "$BIN" account create "$account" --ledger usd >/dev/null; done
./payment
alice=$("$BIN" account show alice --output json)
[[ $alice == *'"credits_posted":"1250"'* ]] || die "alice did not get the payment: $alice"
say "a program with quorate-client, tokio $TOKIO_VERSION and serde $SERDE_VERSION has made a payment"
