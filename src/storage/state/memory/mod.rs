//! The part of the state that is in memory: balances, recent transfers, caches and filters.

pub mod accounts;
pub mod cache;
pub mod filter;
pub mod lease_rows;
pub mod live;
pub mod transfer_index;
