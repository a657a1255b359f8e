//! Connections that nodes and clients share: host names, encryption, and the detour through the laboratory of `quorate dev`.

mod addresses;
pub mod faults;
pub mod laboratory;
pub mod names;
pub mod tls;
