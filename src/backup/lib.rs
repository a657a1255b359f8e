//! Continuous backups, and restores from them. No other crate uses `object_store` or `cobblestone`.
//!
//! The leader uploads *full backups* on a schedule, and the committed log in between. The state
//! machine is deterministic, so a full backup and the log after it give every later state, and the
//! digests in the uploaded log prove the result.
//!
//! The target has no lock, and a deposed leader may still write to it. That is harmless: committed
//! entries are the same on all nodes, so segments may overlap, and a clean-up removes only objects
//! before a complete full backup.
//!
//! All functions block their thread. Each module uses only those above it in this table.
//!
//! | module | content |
//! |---|---|
//! | `error`, `location` | the reasons for a failure; the address of a target |
//! | `store`, `target` | requests to a bucket or a directory |
//! | `keys`, `encryption`, `policy` | the key file; the format of encrypted objects; the key that a node uses |
//! | `objects`, `repository`, `files` | names and contents of the objects of one cluster |
//! | `read_ahead` | many reads at once |
//! | `catalog`, `clocks` | the moments that these objects can restore |
//! | `log_upload`, `full_upload`, `cleanup`, `scrub`, `standby` | the steps that change a target |
//! | `dating`, `service` | the time of an upload; the threads of a node that take these steps |
//! | `later_log`, `later_tokens`, `later_erasures` | the log after the moment of a restore; its revocations; its erasures |
//! | `restore`, `check`, `key_use` | building a state; reading all objects; finding their keys |

mod catalog;
mod check;
mod cleanup;
mod clocks;
mod dating;
mod encryption;
mod error;
mod files;
mod full_upload;
mod key_use;
mod keys;
mod later_erasures;
mod later_log;
mod later_tokens;
mod location;
mod log_upload;
mod objects;
mod policy;
mod read_ahead;
mod repository;
mod restore;
mod scrub;
mod service;
mod standby;
mod store;
mod target;
#[cfg(test)]
mod tests;

pub use catalog::{Catalog, Moment, Span, Survey};
pub use check::check_objects;
pub use encryption::Encryption;
pub use error::Error;
pub use key_use::{KeyUse, key_use};
pub use keys::Keys;
pub use later_erasures::LaterErasures;
pub use later_tokens::{check_no_successor, last_access};
pub use location::Location;
pub use objects::Point;
pub use policy::download_encryption;
pub use repository::Repository;
pub use restore::{Rebuilt, Request, rebuild};
pub use service::{BackupOptions, Service};
pub use target::Target;
