//! The JSON of the HTTP API: the types that a node serializes and a client deserializes, and their schemas in the OpenAPI
//! document.
//!
//! [`crate`] exports these types to other programs, so they are part of the public interface of this crate. A new field
//! would break programs that create values of such a type. If a node sends more fields than the client's type has, the node
//! therefore uses a separate type in [`quorate_server`]. The client ignores unknown fields. `serde(default)` marks fields that older
//! nodes do not send.

pub mod answer;
pub mod batch;
pub mod cluster;
pub mod events;
pub mod kv;
pub mod ledgers;
pub mod schema;
pub mod tokens;
pub mod transfers;

pub use quorate_machine::text;
