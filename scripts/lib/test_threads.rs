//! Cargo's build script for the packages whose tests mostly wait for timers. It lets `cargo test` run
//! more tests at once than a small machine has cores. `cargo test -- --test-threads N` overrides it.
//!
//! The usual place for this setting is `.cargo/config.toml`, but each checkout generates that file.

#![expect(clippy::print_stdout, reason = "cargo reads the output")]

use std::thread::available_parallelism;

const THREADS_MIN: usize = 4;

fn main() {
    println!("cargo::rerun-if-env-changed=RUST_TEST_THREADS");
    let is_small = available_parallelism().is_ok_and(|cores| cores.get() < THREADS_MIN);
    if is_small && std::env::var_os("RUST_TEST_THREADS").is_none() {
        println!("cargo::rustc-env=RUST_TEST_THREADS={THREADS_MIN}");
    }
}
