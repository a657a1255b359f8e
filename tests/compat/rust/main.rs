//! Uses every public item of the released libraries: its paths, its signature, its fields and its
//! traits. The compiler gives the verdict, so nothing here runs.
//!
//! `generate.py` wrote the files of this folder from release 0.1.3, and each folder below from what
//! a later release added. They never change with the source: if one does not compile, a program
//! that was written against the release does not either.
//!
//! An item with `#[doc(hidden)]` is promised only if these files or `src/released` have it.

#![allow(
    warnings,
    deprecated,
    clippy::all,
    reason = "generated code that uses deprecated names"
)]

/// Calls a method from a trait, because only there can a signature name `Self`.
macro_rules! method {
    ([$($declared:tt)*] [$($names:tt)*] $owner:ty [$($clause:tt)*] [$($head:tt)*] $body:block) => {{
        trait Old $($declared)*: Sized $($clause)* {
            $($head)*;
        }
        impl $($declared)* Old $($names)* for $owner $($clause)* {
            $($head)* $body
        }
    }};
}

mod api;
mod cli;
mod client;
mod config;
mod http;
mod interchange;
mod laboratory;
mod machine;
mod mutants;
mod node;
mod raft;
mod release_0_1_4;
mod release_0_1_5;
mod release_0_1_6;
mod storage;
mod tls;
