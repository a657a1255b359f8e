//! The released paths below `quorate::http`.

pub use quorate_server::{
    AccessRules, App, ClientService, Limits, Starting, answer_etcd, parse_duration,
};
pub use quorate_storage::clock::rfc3339_now;

pub mod listener {
    pub use quorate_server::listener::{
        ConnectionLimits, ConnectionPlace, Encryption, Endless, Phase, Refuse, Refused, Remote,
        bind, serve, serve_boxed,
    };
}

pub mod peer {
    pub use quorate_server::peer::router;
}
