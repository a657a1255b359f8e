//! The reader of configuration files, for the fuzzer.

use quorate_machine::fuzzing::FuzzTarget;

use crate::config::sources::Given;

pub(crate) const READERS: &[FuzzTarget] = &[FuzzTarget::new("config", settings)];

fn settings(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    let mut given = Given::default();
    given.text("file", text);
    given.rows();
    given.memory_budget_bytes();
    let _ = given.check();
}
