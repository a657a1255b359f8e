//! Steps that may be necessary before consensus starts: opening the log and the state, repair, recovery, restore, and new
//! addresses.

pub mod erasures;
pub mod recover;
pub mod repair;
