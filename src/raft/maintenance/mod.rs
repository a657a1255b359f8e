//! Background tasks that run as long as the node: they compare states, check files, shorten the log, and watch for faults.

pub mod backup_policy;
pub mod consistency_check;
pub mod early_flush;
pub mod log_compactor;
pub mod progress;
pub mod retention;
pub mod scrub;
pub mod shifts;
pub mod watchdog;
pub mod wipe;
pub mod wipe_watch;
