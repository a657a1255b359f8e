//! The JSON of the HTTP API: the types that a node serializes and a client deserializes, and their schemas in the OpenAPI
//! document.
//!
//! The node, the client and the command line share them, so they get new fields with the API. A parameter `R` is the type of the
//! rows of a response, so that a reader can keep their JSON.
//!
//! The client ignores unknown fields. The comments of a type with a schema are part of the OpenAPI document.

#![expect(
    missing_docs,
    reason = "the OpenAPI document has no description where the name says all"
)]

pub mod answer;
pub mod batch;
pub mod cluster;
pub mod events;
pub mod history;
#[doc(hidden)]
pub mod joined;
pub mod kv;
pub mod ledgers;
pub mod problem;
pub mod replication;
pub mod retention;
pub mod revision;
#[doc(hidden)]
pub mod schema;
pub mod status;
pub mod sums;
pub mod tokens;
pub mod transfers;
pub mod wipes;

#[doc(hidden)]
pub use quorate_machine::text;
