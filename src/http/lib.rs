//! The server of a node: the client API in HTTP and JSON, the API of etcd, and the listeners for
//! clients and peers.
//!
//! A file in `admin`, `ledger`, `kv` or `watch` declares its endpoints in a function `routes`: the
//! method and the path, the rules for the requests ([`core::limits::Rules`]), the handler, and the
//! description for `GET /openapi.json`. [`endpoints`] lists them all.
//!
//! Every path that supports GET also supports HEAD. An OPTIONS request lists the methods of a path.
//!
//! Reads accept the parameters `consistency=leader|lease|follower` and `timeout`, and lists also accept `limit` and `cursor`.
//! Writes accept `timeout`. A write with an `Idempotency-Key` is executed only once ([`idempotency`]). A request with an
//! unknown parameter or field is refused, because a misspelt name could silently weaken a guarantee.
//!
//! # Folders
//! The code in a folder uses only the folders above it in this table.
//!
//! | folder | content |
//! |---|---|
//! | `core` | requests, responses, errors, and the rules that each endpoint declares |
//! | `listener`, `input`, `openapi` | connections; bodies of requests; descriptions of endpoints |
//! | `admin` | endpoints for operators |
//! | `ledger`, `kv` | endpoints of the ledger; endpoints of the key-value store |
//! | `watch` | watches of keys, and the feed of the ledger |
//! | `etcd` | the methods of etcd's API, with typed messages |
//! | `gateway` | these methods as endpoints in JSON |
//! | `console` | pages for the browser |
//! | `service` | the steps before and after every handler |
//! | `grpc` | the methods of etcd over gRPC |
//!
//! [`app`] has the state that all handlers share, [`meter`] counts the requests, and [`old_data`] finds the
//! replies that are stored under another form of their idempotency key. [`restored_tokens`] gives a restored cluster its tokens.
//!
//! # Path of a request
//! 1. [`listener`] accepts the connection.
//! 2. Until the node has started, [`Starting`] answers the request.
//! 3. [`service`] gives the request an id, finds its route, applies the rules of the route, and reads the whole body.
//! 4. [`mod@routes`] checks that the client accepts one of the media types of the endpoint, and calls its handler.
//! 5. The handler decodes the request ([`core::request`], [`input::json`]), calls [`quorate_raft::RaftHandle`] and creates a response
//!    ([`core::response`]).
//! 6. If only the leader can serve the request, [`service`] forwards the request to the leader ([`quorate_client::Pool`]). The
//!    node that receives a forwarded request never forwards it again.
//! 7. If the request fails, [`service`] creates an error response ([`core::error`]).

mod access;
mod admin;
mod app;
mod console;
mod core;
mod endpoints;
mod etcd;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod gateway;
mod grpc;
mod idempotency;
mod input;
mod joined;
mod kv;
mod ledger;
pub mod listener;
mod meter;
mod old_data;
mod openapi;
pub mod peer;
pub mod restored_tokens;
mod routes;
mod service;
mod streams;
mod watch;

pub use access::{AccessRules, TokenRule};
pub use app::App;
pub use core::limits::Limits;
pub use core::request::parse_duration;
pub use grpc::answer_etcd;
pub use service::ClientService;
pub use service::starting::Starting;
