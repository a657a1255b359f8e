//! Runs one reader of `src/fuzzing.rs` with inputs that libFuzzer generates. `tests/fuzz/fuzz.sh` starts this program.
//!
//! The environment variable `QUORATE_READER` selects the reader. Without it, the program prints the names of all readers.
#![no_main]

use std::alloc::System;
use std::io::Write as _;
use std::panic;
use std::sync::OnceLock;

use cap::Cap;
use libfuzzer_sys::fuzz_target;
use quorate::program::readers;
use quorate_machine::fuzzing::FuzzTarget;

/// Memory that a reader may allocate for any input, in bytes.
const SPARE_BYTES: usize = 16 << 20;
/// Additional memory that a reader may allocate for each byte of the input, in bytes.
const BYTES_PER_BYTE: usize = 256;

/// Ends the program if a reader allocates too much memory. The length in a few bytes must not cause a large allocation.
#[global_allocator]
static MEMORY: Cap<System> = Cap::new(System, usize::MAX);

static READER: OnceLock<FuzzTarget> = OnceLock::new();

fuzz_target!(init: start(), |bytes: &[u8]| {
    let reader = READER.get().expect("the program has started");
    limit(MEMORY.allocated() + SPARE_BYTES + bytes.len() * BYTES_PER_BYTE);
    (reader.read)(bytes);
    limit(usize::MAX);
});

fn limit(bytes: usize) {
    MEMORY.set_limit(bytes).expect("less is allocated");
}

fn start() {
    let Ok(name) = std::env::var("QUORATE_READER") else {
        for reader in readers() {
            writeln!(std::io::stdout(), "{}", reader.name).expect("the output is open");
        }
        std::process::exit(0);
    };
    let reader = readers().into_iter().find(|reader| reader.name == name);
    let reader = reader.unwrap_or_else(|| panic!("no reader is called {name}"));
    READER.set(reader).expect("the program starts once");
    // The description of a panic needs memory, too.
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        limit(usize::MAX);
        report(panic);
    }));
}
