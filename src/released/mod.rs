//! The public paths of earlier releases, which programs may still use.
//!
//! Each item is listed by name, so that an item which becomes public between the crates of this workspace does not become part of this
//! library. The lists never grow. If an item moves or gets another name, its old path stays here.

#![allow(
    missing_docs,
    reason = "each item has its documentation in its own crate"
)]

pub mod api;
pub mod http;
pub mod interchange;
pub mod laboratory;
pub mod machine;
pub mod mutants;
pub mod raft;
pub mod storage;
pub mod tls;

#[cfg(feature = "fuzzing")]
#[deprecated(note = "renamed to `FuzzTarget`")]
pub use quorate_machine::fuzzing::FuzzTarget as Reader;
