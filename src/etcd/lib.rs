//! The messages of etcd's API, version 3, as far as Quorate serves it.
//!
//! The files in `proto` have the names and the numbers of the protocol. The code in `generated` is
//! made from them and committed, so a build needs no generator. After a change, run
//! `QUORATE_RENEW=1 cargo test -p quorate-etcd`.
//!
//! Each method has a constant with its path, such as [`KV_RANGE`].

pub mod client;
mod generated;
mod json;
mod oneof;
pub mod shape;
#[cfg(test)]
mod tests;

pub use generated::etcdserverpb::*;
pub use generated::health::*;
pub use generated::mvccpb::*;
pub use generated::v3electionpb::*;
pub use generated::v3lockpb::*;
pub use prost::Message;

impl KeyValue {
    /// Returns the number of bytes that this key adds to an encoded [`RangeResponse`].
    pub fn len_in_range(&self) -> usize {
        const TAG_LEN: usize = 1;
        let len = self.encoded_len();
        TAG_LEN + prost::length_delimiter_len(len) + len
    }
}
