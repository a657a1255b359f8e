//! Quorate: a strongly consistent, replicated ledger and key-value store.
//!
//! Three modules are meant for programs:
//!
//! - [`client`] sends requests to a cluster. It is the crate `quorate-client`, on which a program
//!   can depend directly, without compiling the server.
//! - [`api`] has the types of the HTTP API.
//! - [`tls`] has encrypted connections and their certificates.
//!
//! All other modules are parts of the program `quorate`. `docs/architecture.md` in the repository
//! describes them and the crates below them.

pub mod cli;
pub mod config;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod node;
mod released;

pub use quorate_client as client;
pub use released::{api, tls};
#[doc(hidden)]
pub use released::{http, interchange, laboratory, machine, mutants, raft, storage};
