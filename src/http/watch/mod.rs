//! Watches of keys, and the feed of the ledger.
//!
//! | file | content |
//! |---|---|
//! | `hub` | shares the reads of changes between all clients |
//! | `dispatch` | wakes the watches that a write concerns |
//! | `batches` | reads changes from the state |
//! | `subscriber` | the position of one client, in any protocol |
//! | `events` | the endpoints of the native API |

mod batches;
pub mod dispatch;
pub mod events;
pub mod hub;
pub mod subscriber;
