//! Reads that exist only because of stored data. Each file names the releases that wrote such data, and the folder of `tests/formats`
//! that has it.

mod claims;
mod closes;
mod own_days;
