//! The journal and its archive: records by position and in order, their times and authors, stored replies, and retention.

pub mod provenance;
pub mod records;
mod replies;
mod retention;
pub mod sweep;
pub mod times;
