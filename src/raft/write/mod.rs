//! Path of a write from the client to the log.

mod apply_rate;
pub mod batcher;
pub mod queue;
pub mod ticks;
