//! The part of the state that is in memory: balances, recent transfers, caches and filters.
//!
//! | file | content |
//! |---|---|
//! | `live.rs` | the live state; begin here |
//! | `derive.rs` | how each record changes it |
//! | `overlay.rs` | the results that are not in the tables yet |
//! | `accounts.rs` | the cache of balances |
//! | `fixed_accounts.rs` | the cache of the ids and the other fixed fields of accounts |
//! | `bit_sets.rs` | the sets of open holds and of accounts below zero |
//! | `transfer_index.rs` | the transfers since the last index flush |
//! | `holds.rs` | the holds in memory |
//! | `recent_holds.rs` | the holds that have changed since the last index flush |
//! | `pending_sums.rs` | the cache of pending sums |
//! | `old_values.rs` | the undo log, with the values that recent entries have overwritten |
//! | `closes.rs` | the closes of the ledgers whose dates are being read |
//! | `read_ahead.rs` | the past balances that lists of accounts will need next |
//! | `gaps.rs` | ranges that searches can skip |
//! | `filter.rs` | the Bloom filter over the ids of older transfers |
//! | `cache.rs` | the bounded cache for keys and account ids |
//! | `sharded.rs` | hash tables that grow without a pause |
//! | `key_counts.rs` | the numbers of keys in ranges that readers have counted |
//! | `lease_rows.rs` | a copy of the auxiliary rows of leases |
//! | `stored_rows.rs` | look-ups of auxiliary rows, and the cache of credit limits |

pub mod accounts;
pub mod bit_sets;
pub mod cache;
pub mod closes;
pub mod derive;
pub mod filter;
pub mod fixed_accounts;
pub mod gaps;
pub mod holds;
pub mod key_counts;
pub mod lease_rows;
pub mod live;
pub mod old_values;
pub mod overlay;
pub mod pending_sums;
pub mod read_ahead;
pub mod recent_holds;
mod sharded;
pub mod stored_rows;
pub mod transfer_index;
