//! A gRPC client for etcd and for the etcd listeners of Quorate, with the calls that copy a store.
//!
//! After a transient error, [`EtcdClient`] repeats a call on the next endpoint. It also repeats
//! writes, so a transaction needs a condition that makes its second execution harmless.

mod calls;
mod connection;
mod error;
mod pages;
mod watch;

pub use calls::{EtcdClient, EtcdOptions};
pub use connection::Login;
pub use error::{CallError, CallErrorKind};
pub use pages::{KeyPage, Pager, UNBOUNDED};
pub use watch::{Changes, Watcher};
