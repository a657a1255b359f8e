//! Lists of accounts and of transfers. An index gives candidates, and the query decides about each of them.
//!
//! A list of transfers passes four files:
//!
//! | file | job |
//! |---|---|
//! | `query.rs` | has the conditions, and compares a transfer with them. It alone decides what is in the list |
//! | `plan.rs` | turns each condition that has an index into a source of candidates |
//! | `sources.rs` | reads the next positions of a source, with the help of `sides.rs`, `pairs.rs` and `in_journal.rs` |
//! | `scan.rs` | fills one page after the other with the candidates that the query keeps |
//!
//! A new filter is right as soon as `query.rs` compares it. It is fast once `plan.rs` has a source for it. The test in
//! `state/tests/list_costs.rs` counts the rows that each filter reads. Its parameter belongs in `http/ledger/transfer_query.rs`,
//! where an absent filter must leave the fingerprint of a cursor unchanged.

pub mod accounts;
pub mod by_date;
pub mod calendars;
mod in_journal;
mod inheritance;
mod pairs;
pub mod part;
mod past_accounts;
pub mod plan;
pub mod query;
pub mod scan;
pub mod sides;
mod sources;
