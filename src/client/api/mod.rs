//! The JSON of the HTTP API: the types that a node serializes and a client deserializes, and their schemas in the OpenAPI
//! document.
//!
//! The documented types are part of the public interface of this crate. They get no new fields,
//! because programs may create values of them. A hidden type whose name ends in `Body` has all
//! fields of a response. The node, the client and the command line share it, and it can change with
//! each version. A parameter `R` is the type of its rows, so that a reader can keep their JSON.
//!
//! The client ignores unknown fields. `serde(default)` marks fields that may be absent, because
//! older nodes do not send them. The comments of a type with a schema are part of the OpenAPI
//! document.

pub mod answer;
pub mod batch;
pub mod cluster;
pub mod events;
pub mod history;
pub mod kv;
pub mod ledgers;
#[doc(hidden)]
pub mod problem;
#[doc(hidden)]
pub mod replication;
#[doc(hidden)]
pub mod retention;
#[doc(hidden)]
pub mod revision;
#[doc(hidden)]
pub mod schema;
#[doc(hidden)]
pub mod status;
pub mod sums;
pub mod tokens;
pub mod transfers;

#[doc(hidden)]
pub use quorate_machine::text;
