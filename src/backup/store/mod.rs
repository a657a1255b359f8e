//! Single requests to a directory or a bucket. An object appears whole and durably, or not at all.

pub mod bucket;
pub mod directory;
pub mod requests;
pub mod s3;
mod transport;
