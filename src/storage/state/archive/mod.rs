//! The old part of the journal, which moves to period files, and the rows that stay of it.

pub mod archiver;
pub mod catalog;
pub mod periods;
pub mod rows;
