//! Uses every public item of the library in release 2746b46: its paths, its signature, its fields
//! and its traits. The compiler gives the verdict, so nothing here runs.
//!
//! `generate.py` wrote the modules from that release. They never change with the source: if one does
//! not compile, a program that was written against the release does not either.

#![allow(
    warnings,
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
mod storage;
mod tls;
