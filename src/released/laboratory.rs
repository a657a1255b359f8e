//! The released paths below `quorate::laboratory`.

pub use quorate_net::laboratory::{
    DELAY_MS_MAX, Faults, Laboratory, LinkState, Message, NodeProcess, Order, Plan, Preset,
    PresetInfo, ProcessState, Refusal, Reply, connect,
};
