//! Encrypted connections, and the certificates for them. Nodes use TLS 1.3 among each other. Clients can also use TLS 1.2, because
//! many load balancers support nothing newer towards servers. All permitted ciphers have forward secrecy and authenticate the data.
//!
//! A node has one certificate for both of its listeners. The certificate contains the host names that clients use, and a name
//! with the node id ([`names::of_node`]). Nodes authenticate each other. A node accepts peer connections only if the certificate
//! comes from the same authority and contains a node id, and the id must be that of the sender of each request. A node that
//! connects to another one requires the id of that node.
//!
//! The listener for clients of etcd can have a separate certificate and authority. Its clients are
//! then users with their common name, and the other listeners do not trust them.

pub mod connector;
mod crypto;
pub mod files;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
#[cfg(any(test, feature = "issue"))]
pub mod issue;
pub mod names;
pub mod node;
mod server;

use tokio::net::TcpStream;
use tokio_rustls::TlsStream;
use tokio_util::either::Either;

pub use connector::Connector;
pub use crypto::install_provider;
pub use files::TlsFiles;
pub use node::NodeTls;

/// A connection that may be encrypted. The encrypted one is much larger, so it is stored elsewhere.
pub type MaybeTls = Either<TcpStream, Box<TlsStream<TcpStream>>>;
