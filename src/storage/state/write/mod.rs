//! Changes of the tables: applied entries, and flushes of the transfer index.
//!
//! | file | content |
//! |---|---|
//! | `apply.rs` | runs the state machine, and writes its results in batches |
//! | `ahead.rs` | prefetches what the transfers of a batch need |
//! | `old_ids.rs` | looks up the ids of an entry before the state is locked |
//! | `filter_builder.rs` | builds the filter of ids in the background |
//! | `filter_file.rs`, `filter_sections.rs` | keep that filter in a file for the next start |
//! | `fetched_holds.rs` | reads the holds that the steps of a batch refer to |
//! | `key_scan.rs` | scans ranges of keys for the state machine |
//! | `index_flush.rs` | writes recent transfers and balances to the tables in the background |
//! | `ids.rs`, `lists.rs` | sort and write the ids and the transfer lists of an index flush |
//! | `hold_flush.rs` | writes the holds and the pending sums of an index flush |
//! | `interrupted.rs` | takes back an interrupted index flush that is too large to repeat |
//! | `id_files.rs` | divides ascending ids into files that need no compaction |
//! | `sort_space.rs` | the memory for these sorts |
//! | `sink.rs` | writes sorted rows to files or to the memtables |
//! | `pacing.rs` | slows the state down when an index flush falls behind |

mod ahead;
pub mod apply;
mod fetched_holds;
pub mod filter_builder;
pub mod filter_file;
pub mod filter_sections;
mod hold_flush;
mod id_files;
mod ids;
pub mod index_flush;
mod interrupted;
pub mod key_scan;
mod lists;
mod old_ids;
pub mod pacing;
pub mod sink;
mod sort_space;
