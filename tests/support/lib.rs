//! Starts clusters of real processes, and talks to them.
//!
//! [`process`] starts, signals and stops one node, and [`endpoint`] asks it about its state over
//! [`http`]. [`cluster`] combines them for ordinary tests. The fault harness uses the same parts,
//! and adds a network, disks and clocks that can fail.

pub mod cluster;
pub mod endpoint;
pub mod http;
pub mod load;
pub mod ports;
pub mod process;
pub mod random;
mod response;
pub mod secure;
pub mod wait;
