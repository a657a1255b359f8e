//! The old part of the journal, which moves to period files, and the rows that stay of it.
//!
//! | file | content |
//! |---|---|
//! | `archiver.rs` | the steps of archiving, and why a crash between them is harmless |
//! | `catalog.rs` | the floor and the periods, as readers see them |
//! | `other_folder.rs` | access to a folder of period files that can hang |
//! | `periods.rs` | format and folders of the period files |
//! | `rows.rs` | the transfer stubs and stored replies that stay in the database |

pub mod archiver;
pub mod catalog;
mod other_folder;
pub mod periods;
pub mod rows;
