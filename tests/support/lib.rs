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

use std::io::Write as _;

/// Reports that a test cannot run on this machine. The caller then returns.
pub fn skip(reason: &str) {
    // The test runner would hide the output of `eprintln!`, and may have begun a line. A single
    // write keeps the output of other tests out of this line.
    let line = format!("\nskipped: {reason}\n");
    let written = std::io::stderr().write_all(line.as_bytes());
    written.expect("the standard error is open");
}

/// Returns the text with which a request sends this number of cents. Any other `amount`, such as `12.50` or `available`, stays as it is.
pub fn cents(amount: impl std::fmt::Display) -> String {
    let text = format!("{amount}");
    match text.parse::<u128>() {
        Ok(count) => format!("{}.{:02}", count / 100, count % 100),
        Err(_) => text,
    }
}
