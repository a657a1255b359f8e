//! Changes of the tables: applied entries, and flushes of the transfer index.
//!
//! | file | content |
//! |---|---|
//! | `apply.rs` | runs the state machine, and writes its results in batches |
//! | `key_scan.rs` | scans ranges of keys for the state machine |
//! | `index_flush.rs` | writes recent transfers and balances to the tables in the background |
//! | `pacing.rs` | slows the state down when an index flush falls behind |

pub mod apply;
pub mod index_flush;
pub mod key_scan;
mod pacing;
