//! The methods of etcd's API, version 3, with the messages of [`quorate_etcd`]. The folders `gateway`
//! and `grpc` bring requests here, and encode the responses.
//!
//! A node forwards writes to the leader, and responds once it has applied them itself. It always
//! serves reads itself.
//!
//! | file | content |
//! |---|---|
//! | `error`, `method` | the errors of etcd, and what all methods share |
//! | `range`, `txn` | reads and writes of keys |
//! | `lease`, `watch` | leases, and streams of changes |
//! | `cluster` | members, status and tokens |

pub mod cluster;
pub mod error;
mod lease;
pub mod method;
pub mod range;
pub mod txn;
pub mod watch;
