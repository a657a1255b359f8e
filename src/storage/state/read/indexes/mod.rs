//! The indexes, which lead from an id, an account or a pair to numbers and positions. They show the present state.

pub mod account_ids;
pub mod open_holds;
pub mod transfer_lists;
