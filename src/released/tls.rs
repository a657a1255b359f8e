//! The released paths below `quorate::tls`.

pub use quorate_net::tls::{Connector, MaybeTls, NodeTls, TlsFiles};

pub mod connector {
    pub use quorate_net::tls::connector::{Connector, is_plain, refusal};
}

pub mod files {
    pub use quorate_net::tls::files::TlsFiles;
}

pub mod issue {
    pub use quorate_net::tls::issue::{Authority, Issued};
}

pub mod names {
    pub use quorate_net::tls::names::{Expiry, Owner, RENEWAL, of_node, of_user, owner};
}

pub mod node {
    pub use quorate_net::tls::node::{Accepted, Certified, NodeTls, Side};
}
