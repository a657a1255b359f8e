//! Code that exists only because of stored data. Each file names the releases that wrote such data, and the folder of `tests/formats`
//! that has it.

pub mod anchors;
pub mod filters;
pub mod id_keys;
pub mod own_days;
pub mod partial_indexes;
pub mod table_files;
