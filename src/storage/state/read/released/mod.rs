//! The released reads. Each converts the result of a newer read to the types that programs were compiled against.

pub mod keys;
pub mod ledger;
