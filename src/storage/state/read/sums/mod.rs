//! Sums over many accounts, for reports and closes. `balances` is the entry: it takes recorded balances, or asks `selection`
//! for the sums of a period. Closed days come from `openings`, and open ones from `movements`. `closes` adds up a new close, and
//! `close_file` reads its file.

pub mod balances;
pub mod close_file;
pub mod closes;
pub mod movements;
mod openings;
pub mod selection;
