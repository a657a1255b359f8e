//! Quorate: a strongly consistent, replicated ledger and key-value store.
//!
//! The library is [`client`], which sends requests to a cluster. It is the crate `quorate-client`,
//! on which a program can depend directly, without compiling the server.
//!
//! The private modules are parts of the program `quorate`. `docs/architecture.md` in the repository
//! describes them and the crates below them.

mod cli;
mod config;
#[cfg(feature = "fuzzing")]
mod fuzzing;
mod node;

pub use quorate_client as client;

/// What `main.rs`, the tests and the benchmarks of this package need. Cargo builds them as crates of their own.
#[doc(hidden)]
pub mod program {
    pub use crate::cli::main;
    pub use crate::config::Config;
    #[cfg(feature = "fuzzing")]
    pub use crate::fuzzing::readers;
    pub use crate::node::{Node, raise_open_files, tune_allocator};
}
