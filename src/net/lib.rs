//! Connections that nodes and clients share: encryption, and the detour through the laboratory of `quorate dev`.

pub mod faults;
pub mod laboratory;
pub mod tls;
