//! Sums over many accounts, for reports and closes. `balances` is the entry: it takes recorded balances, or asks `selection`
//! for the sums of a period. Closed days come from `closes`, and open ones from `movements`, of which `strays` spares most.

pub mod balances;
pub mod closes;
pub mod movements;
pub mod selection;
pub mod strays;
