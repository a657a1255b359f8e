//! Changes of the tables: applied entries, and flushes of the transfer index.

pub mod apply;
pub mod index_flush;
pub mod key_scan;
