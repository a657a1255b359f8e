//! Rules and encodings that exist only because of stored data. Each file names the releases that wrote such data, and the folder of
//! `tests/formats` that has it.

pub mod disputes;
pub(crate) mod fingerprints;
pub(crate) mod text_keys;
pub mod zones;
