//! The indexes, which lead from an id, an account, a pair or a day to numbers and positions. They show the present state.

pub mod account_ids;
pub mod dated;
pub mod open_holds;
pub mod regions;
pub mod transfer_lists;
