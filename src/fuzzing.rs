//! Functions that read untrusted bytes, for `tests/fuzz/fuzz.sh`: request bodies and headers, messages of peers, files.
//!
//! Each function passes any bytes to the code of the product. It panics if this code panics, or if an accepted input
//! breaks a promise: a decoded value that is encoded again must be the same value, and the next layer must be able to
//! process it. Many formats contain a checksum, which generated inputs would never match. For these formats, the
//! function adds the correct checksum to the input. Such an input stands for data that a faulty program wrote.
//!
//! To add a reader, add a function to the file `fuzzing.rs` of its layer, and a file with example inputs to
//! `tests/fuzz/corpus`.

use quorate_machine::fuzzing::FuzzTarget;
use quorate_net::tls;

use crate::config;

/// Returns all readers.
pub fn readers() -> Vec<FuzzTarget> {
    let layers = [
        config::fuzzing::READERS,
        quorate_server::fuzzing::READERS,
        quorate_interchange::fuzzing::READERS,
        quorate_machine::fuzzing::READERS,
        quorate_raft::fuzzing::READERS,
        quorate_storage::fuzzing::READERS,
        tls::fuzzing::READERS,
    ];
    layers.concat()
}
