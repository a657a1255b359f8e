//! The released paths below `quorate::api`.

pub mod answer {
    pub use quorate_client::api::answer::{Created, Existence, Page, SearchPage};
}

pub mod cluster {
    pub use quorate_client::api::cluster::{Formed, Joining, Leader, Member};
}

pub mod faults {
    pub use quorate_net::faults::{
        Faults, LinkState, NodeProcess, Preset, PresetInfo, ProcessState,
    };
}

pub mod kv {
    pub use quorate_client::api::kv::{Record, Tag};
}

pub mod ledgers {
    pub use quorate_client::api::ledgers::{Account, Balance, Ledger, Limits, Sums, TrialBalance};
}

pub mod tokens {
    pub use quorate_client::api::tokens::{NewToken, Token, Tokens};
}

pub mod transfers {
    pub use quorate_client::api::transfers::{BalancesAfter, BatchFate, StatementLine, Summary};
}
