//! Reads of the state, with snapshot isolation by multi-version concurrency control (MVCC).
//!
//! Log entries overwrite values in place, in the memory and in the tables. A read in many steps must nevertheless show one state,
//! while later entries are applied. So a [`Reading`](reading::Reading) fixes a log index, and each entry that overwrites a value
//! first saves the old one in an *undo log*: [`old_values`](crate::state::memory::old_values). That happens in `write/apply.rs`
//! (`change_hold`, `change_rows`) and in `memory/derive.rs` (`derive_posting`).
//!
//! # Example
//! A client lists the open holds, one on each page:
//!
//! | log index | event | open holds now | undo log |
//! |---|---|---|---|
//! | 7 | page 1 shows `a`, and its cursor names index 7 | `a`, `b` | |
//! | 8 | an entry captures `b` | `a` | before 8, `b` held 50 |
//! | 9 | an entry places `c` | `a`, `c` | before 8, `b` held 50 |
//! | 9 | page 2 is read at index 7 | `a`, `c` | before 8, `b` held 50 |
//!
//! Page 2 takes its candidates from both columns (`open_holds_of` in `reading.rs`). `c` was recorded after index 7, so it does not
//! exist for this page. For `b`, the first change after index 7 has the value of that time (`left_of_hold`), and the page shows
//! `b` as open with 50.
//!
//! No reader pins the undo log, whose oldest part leaves at a fixed size. If a reading needs a value that has left,
//! [`View::read`] calls its function again with the present state, and the result names that later index. A request for
//! exactly the earlier index then fails.
//!
//! # Where an old value comes from
//!
//! | value | source | file |
//! |---|---|---|
//! | a record, such as a transfer | it never changes, so its position tells whether it existed | `journal/records.rs` |
//! | a hold, pending sums, metadata, a freeze, a credit limit | the undo log | `reading.rs` |
//! | metadata that has left the undo log | the index of changes | `ledger/past_metadata.rs` |
//! | a balance | the next transfer of the account, which has recorded it | `ledger/past_balances.rs` |
//! | a key | the links between its writes in the journal | `keys/links.rs` |
//!
//! # Locks
//! Data that can change is read while the state in memory is locked. All other data is read from the tables after the lock is
//! released. Readers therefore make `apply` wait for the disk only for auxiliary rows, holds, and accounts that are not in the cache.
//!
//! Readers must search the overlay before the tables. The overlay is emptied only after its results are written to the tables,
//! so a row that is in neither place does not exist.
//!
//! # Folders
//!
//! | folder | job |
//! |---|---|
//! | [`journal`] | records, their times and their authors |
//! | [`indexes`] | from ids, accounts and pairs to numbers and positions |
//! | [`ledger`] | one ledger, account or transfer |
//! | [`sums`] | reports over many accounts |
//! | [`lists`] | filters, their planner, and pages |
//! | [`keys`] | keys and leases |
//! | [`events`] | the feed, and histories |
//! | `old_data` | reads that only certain stored data needs |

pub mod events;
mod group_sums;
pub mod indexes;
pub mod journal;
pub mod keys;
pub mod ledger;
pub mod lists;
mod old_data;
mod order;
mod places;
pub mod reading;
mod rows;
pub mod sums;
mod view;

pub use order::Order;
pub use rows::{AccountRow, AccountWithCredit, At, ReplyRow, StepRow, TransferRow};
pub use view::View;
