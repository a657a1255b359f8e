//! Decides whether a run of the fault tests has kept the guarantees of Quorate.
//!
//! A run directory ([`run`]) contains a plan, the [`history`] of the clients, and the applied logs
//! and the output of the nodes. Each of the [`checkers`] tests this evidence for one guarantee.
//! [`statistics`] counts what happened, and [`report`] shows both results.
//!
//! This crate shares no code with the product, so a bug of the product cannot hide itself here.
//!
//! | to add | change |
//! |---|---|
//! | a checker | its file in `checkers/`, its line in [`checkers::ALL`], its tests in `tests/` |
//! | a rule of coverage | its line in a table of `checkers/coverage.rs` |

pub mod availability;
pub mod checkers;
pub mod history;
pub mod market;
pub mod report;
pub mod run;
pub mod statistics;

#[cfg(test)]
mod tests;
