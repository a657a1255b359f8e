//! The Rust client of Quorate, a replicated ledger and key-value store. It runs on Tokio and uses
//! only the HTTP API, so it contains neither the server nor its storage.
//!
//! ```no_run
//! use quorate_client::ledgers::NewLedger;
//! use quorate_client::{Client, Options};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::new(&["http://127.0.0.1:7001"], Options::default())?;
//! let usd = NewLedger {
//!     id: "usd".to_owned(),
//!     asset: "USD".to_owned(),
//!     scale: 2,
//! };
//! client.create_ledger(&usd).await?;
//! # Ok(())
//! # }
//! ```
//!
//! [`Client`] has the methods. Their arguments and results are in these modules:
//!
//! | module | content |
//! |---|---|
//! | [`transactions`] | transfers, holds, adjustments, captures, refunds, fees and splits, and the search for them |
//! | [`accounts`] | accounts, credit limits, freezes, statements and sums |
//! | [`books`] | the turnover of a period, and the close of a ledger |
//! | [`ledgers`] | ledgers, changes of metadata, and batches with chains |
//! | [`kv`], [`txn`], [`leases`], [`lock`] | keys; their transactions; leases; locks |
//! | [`events`] | watches of keys, and the feed of the ledger |
//! | [`history`] | who has changed what in an account or a payment |
//! | [`cluster`], [`save`] | members and leadership; backups |
//!
//! A result dereferences to its object, so `client.open_account(&terms).await?.id` is the id of the
//! account. Its field `value` takes the object out.
//!
//! [`Client::ask`] sends any other request of the API, and [`Client::rows`] reads any list.
//!
//! Endpoints with `https` need [`Client::encrypted`] and a [`Connector`]. The types of other crates
//! that occur in signatures are re-exported here.
//!
//! # Guarantees
//! - **No write is executed twice.** The client repeats reads, single transfers (the state remembers their ids), and
//!   writes with an idempotency key, which is the same for all attempts. Any other write is repeated only if no byte of
//!   it was sent.
//! - **An unclear outcome stays unknown until there is proof.** Once an attempt may have been applied, a later refusal
//!   by a busy node proves nothing. Only a response from the replicated state is proof. `Ok` means that the request was
//!   applied once. [`Error::Rejection`] and [`Error::Unavailable`] mean that it was not applied, and [`Error::Unknown`]
//!   means that it may have been. To learn the outcome, the caller sends the same request again, with the same id or
//!   key.
//! - **No read goes back in time**, at any level and whichever node answers. Each read includes the client's own writes. If
//!   the cluster was restored, the next call fails with the code `history_changed`, and a new [`session`] begins.
//! - **One timeout** covers all attempts of a call. Each request tells the node how much time is left.
//! - **A burst waits in order.** A client and its clones have at most 64 calls in flight, besides watches and renewals of leases.
//!   A call that does not get its turn in time is [`Error::Unavailable`].
//! - **Concurrent calls are joined.** Transfers, transactions and new accounts that arrive while a request is on its way share the next
//!   one. Each keeps its own result, timeout and outcome. One that is dropped before that is not sent.
//!
//! The client stores nothing on disk. Only a [`lock`] and joined calls send requests in
//! another task. A program that must know the outcome after its own crash stores the id or the key
//! before it sends the request.
//!
//! # The path of a call
//! Each method for a resource ([`ledgers`], [`transactions`], [`kv`], [`cluster`]) builds an [`Ask`] and
//! decodes the [`Answer`]. In between, `call` makes the attempts. In each attempt, `balancer` chooses the node, [`Pool`] sends the
//! request, and `attempt` classifies the result. It also combines the results of all attempts.
//!
//! The client shares with the server the types in [`api`], the limits and parsers of
//! `quorate-machine`, and the connections of `quorate-net`. Nodes use [`Pool`] to forward requests
//! to the leader. Items that are hidden from this documentation serve only the node and the
//! command line.

pub mod accounts;
mod amount;
pub mod answer;
pub mod api;
mod attempt;
mod balancer;
mod bare_digits;
mod batch;
pub mod books;
mod call;
mod change;
mod client;
pub mod cluster;
#[doc(hidden)]
pub mod end_mark;
pub mod events;
pub mod history;
mod joined;
mod joiner;
mod kinds;
pub mod kv;
pub mod leases;
pub mod ledgers;
pub mod lock;
mod pages;
mod parts;
mod paths;
mod plain_token;
mod pool;
pub mod request;
pub mod save;
pub mod session;
mod time;
mod token;
pub mod transactions;
pub mod txn;

#[cfg(test)]
mod scenarios;

#[cfg(doctest)]
#[doc = include_str!("README.md")]
struct Readme;

pub use amount::{Amount, Quantity};
pub use answer::{Answer, Error, Page, Problem, Read, Rejection, Unavailable, Unknown, Written};
pub use client::{Client, Options};
pub use pages::Rows;
#[doc(hidden)]
pub use plain_token::PlainToken;
#[doc(hidden)]
pub use pool::open;
pub use pool::{Content, Pool, SendError, authority, refuse_password, url};
pub use request::{Ask, Key, Level, Repeat};
pub use session::Session;
pub use time::{AsOf, Time};

#[doc(hidden)]
pub use balancer::Contact;

pub use bytes::Bytes;
pub use quorate_machine::{KeyRow, ModIndex};
pub use quorate_net::tls::Connector;
pub use quorate_net::tls::names::Expiry;
pub use {http_body_util, hyper, serde_json};
