// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::cli::{main}; }
    { fn old_main() -> std::process::ExitCode { cli::main() } }
}
