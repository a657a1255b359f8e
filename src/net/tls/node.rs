//! The certificates of a running node. The node notices when their files change, and uses the new ones for new connections.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use tokio::net::TcpStream;
use tokio::time::{MissedTickBehavior, interval};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::{HandshakeKind, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsStream};

use super::connector::{CertificateFault, Connector, Outgoing, explained};
use super::files::{Content, TlsFiles};
use super::names::{self, Expiry, Owner, RENEWAL};
use super::server::Credentials;

/// Interval at which a node reads the files again.
const FILE_CHECK: Duration = Duration::from_secs(1);

/// Number of failed attempts to load the files before the node logs the error.
const FAILURES_MAX: u64 = 10;

/// Pause between two warnings about a certificate that expires soon.
const WARNING_PAUSE: Duration = Duration::from_secs(24 * 3600);

/// The last warning about certificates that was logged, and its time.
#[derive(Debug, Default)]
pub(super) struct Warned(Option<(Instant, String)>);

impl Warned {
    /// Returns whether `warning` must be logged at the time `now`: it is new, or the last one was logged long ago. The caller then logs
    /// it.
    pub(super) fn is_due(&mut self, warning: &str, now: Instant) -> bool {
        let last = self.0.as_ref();
        let is_known = last.is_some_and(|(at, last)| last == warning && now - *at < WARNING_PAUSE);
        if !is_known {
            self.0 = Some((now, warning.to_owned()));
        }
        !is_known
    }
}

/// First byte of every TLS connection. No HTTP request begins with it.
const HANDSHAKE: u8 = 0x16;

/// Certificates of a node, for all its connections. Clones share them.
#[derive(Clone)]
pub struct NodeTls {
    node_id: u64,
    files: Arc<NodeFiles>,
    accepts_plain: bool,
    current: Arc<RwLock<Loaded>>,
    connector: Connector,
}

/// The files of all listeners.
struct NodeFiles {
    node: TlsFiles,
    /// Set if the listener for clients of etcd has separate files.
    etcd: Option<TlsFiles>,
}

/// The content of [`NodeFiles`].
#[derive(Clone, PartialEq)]
struct NodeContent {
    node: Content,
    etcd: Option<Content>,
}

impl NodeFiles {
    fn read(&self) -> Result<NodeContent, String> {
        Ok(NodeContent {
            node: self.node.read()?,
            etcd: self.etcd.as_ref().map(TlsFiles::read).transpose()?,
        })
    }
}

struct Loaded {
    content: NodeContent,
    clients: Acceptor,
    etcd: Acceptor,
    peers: Acceptor,
    next_renewal: Renewal,
}

impl Loaded {
    fn acceptor(&self, side: Side) -> &Acceptor {
        match side {
            Side::Clients => &self.clients,
            Side::Etcd => &self.etcd,
            Side::Peers => &self.peers,
        }
    }
}

/// The rules by which one listener accepts connections.
#[derive(Clone)]
struct Acceptor {
    config: Arc<ServerConfig>,
    /// The certificate that the listener shows.
    certificate: CertificateDer<'static>,
    /// The authorities that the listener trusts.
    roots: Arc<RootCertStore>,
    /// Finds the owner in a certificate of these authorities.
    owner: fn(&CertificateDer<'_>) -> Option<Owner>,
}

/// The expiry of a certificate that clients or other nodes need to accept this node.
struct Renewal {
    expiry: Expiry,
    file: PathBuf,
    remedy: &'static str,
}

impl Renewal {
    /// Returns the first expiry in `credentials`. `remedy` applies unless it is that of the
    /// authority.
    fn of(credentials: &Credentials<'_>, remedy: &'static str) -> Renewal {
        match credentials.authority_expiry {
            Some(expiry) if expiry < credentials.expiry => Renewal {
                expiry,
                file: credentials.files.ca.clone(),
                remedy: "create a new authority, and make all nodes and clients trust both for a while",
            },
            _ => Renewal {
                expiry: credentials.expiry,
                file: credentials.files.cert.clone(),
                remedy,
            },
        }
    }
}

/// The listener that accepts a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The listener for clients. Clients can have a certificate.
    Clients,
    /// The listener for clients of etcd, which can also use HTTP/2.
    Etcd,
    /// The listener for other nodes. Each node needs its certificate.
    Peers,
}

/// A connection that a listener has accepted.
pub enum Accepted {
    /// An encrypted connection, and the certificate of the other side, if it has one.
    Encrypted(Box<TlsStream<TcpStream>>, Option<Certified>),
    /// A connection without TLS.
    Plain(TcpStream),
}

/// The other side of a connection that has a certificate.
#[derive(Clone)]
pub struct Certified {
    /// The owner of the certificate.
    pub owner: Owner,
    expiry: Expiry,
    side: Side,
    /// The authorities that the listener trusted when it accepted the connection.
    roots: Arc<RootCertStore>,
    current: Arc<RwLock<Loaded>>,
}

impl Certified {
    /// Returns whether the connection must end, because this node would no longer accept the certificate: it has expired, or an
    /// authority was replaced. Connections of other nodes never end for this reason. Otherwise, a forgotten certificate would
    /// stop a running cluster.
    pub fn has_ended(&self) -> bool {
        let is_trusted = || {
            let loaded = self.current.read();
            let current = &loaded.acceptor(self.side).roots.roots;
            self.roots.roots.iter().all(|root| current.contains(root))
        };
        matches!(self.owner, Owner::User(_)) && (self.expiry.has_passed() || !is_trusted())
    }
}

impl NodeTls {
    /// Loads the files of node `node_id`. If `accepts_plain` is set, the node also uses connections without TLS, so that a cluster
    /// can switch to TLS node by node. If `etcd` is set, [`Side::Etcd`] uses only these files, and knows users by their common name.
    ///
    /// # Errors
    /// If a file is missing or invalid, the certificate is not that of node `node_id`, or `node` and `etcd` share an authority.
    pub fn load(
        node: TlsFiles,
        etcd: Option<TlsFiles>,
        node_id: u64,
        accepts_plain: bool,
    ) -> Result<NodeTls, String> {
        let files = NodeFiles { node, etcd };
        let content = files.read()?;
        let (loaded, outgoing) = parse(&files, content, node_id)?;
        Ok(NodeTls {
            node_id,
            files: Arc::new(files),
            accepts_plain,
            current: Arc::new(RwLock::new(loaded)),
            connector: Connector::of(outgoing),
        })
    }

    /// Returns whether the node also uses connections without TLS.
    pub fn accepts_plain(&self) -> bool {
        self.accepts_plain
    }

    /// Returns whether the certificate of the listener `side` is valid for `host`, a name or an IP address.
    pub fn covers(&self, side: Side, host: &str) -> bool {
        names::covers(&self.current.read().acceptor(side).certificate, host)
    }

    /// Returns the time until clients and other nodes stop accepting this node, because its certificate or that of the authority
    /// expires. Returns zero if one of them has expired.
    pub fn valid_for(&self) -> Duration {
        self.current.read().next_renewal.expiry.left()
    }

    /// Returns a warning for the operator if the certificate of this node or that of the authority expires soon or has expired.
    pub fn warning(&self) -> Option<String> {
        let current = self.current.read();
        let Renewal {
            expiry,
            file,
            remedy,
        } = &current.next_renewal;
        let left = expiry.left();
        if left > RENEWAL {
            return None;
        }
        let file = file.display();
        Some(match left.is_zero() {
            false => format!("the certificate in {file} expires on {expiry}: {remedy}"),
            true => format!(
                "the certificate in {file} expired on {expiry}, so clients and other nodes refuse new connections: {remedy}"
            ),
        })
    }

    /// Returns the connector with which this node reaches other nodes.
    pub fn connector(&self) -> &Connector {
        &self.connector
    }

    /// Encrypts `stream`, a connection to the peer listener of node `node`.
    ///
    /// # Errors
    /// If the connection breaks, the other side is not this node, or the certificate of this node has expired.
    pub async fn connect(&self, stream: TcpStream, node: u64) -> io::Result<TlsStream<TcpStream>> {
        let name = names::of_node(node);
        let stream = self.connector.connect(stream, &name).await?;
        // A resumed connection needs no certificates.
        let is_checked = stream.get_ref().1.handshake_kind() != Some(HandshakeKind::Resumed);
        match self.connector.expired().filter(|_| is_checked) {
            Some(expiry) => Err(CertificateFault::Own.error(format!(
                "this node's certificate expired on {expiry}, so other nodes refuse it"
            ))),
            None => Ok(stream),
        }
    }

    /// Accepts `stream` at the listener `side`.
    ///
    /// # Errors
    /// If the handshake fails.
    pub async fn accept(&self, stream: TcpStream, side: Side) -> io::Result<Accepted> {
        let mut first = [0];
        if stream.peek(&mut first).await? == 1 && first[0] != HANDSHAKE {
            return Ok(Accepted::Plain(stream));
        }
        let acceptor = self.current.read().acceptor(side).clone();
        let stream = TlsAcceptor::from(acceptor.config).accept(stream).await;
        let stream = stream.map_err(explained)?;
        let certificates = stream.get_ref().1.peer_certificates();
        let certified = certificates.and_then(|certificates| {
            let certificate = certificates.first()?;
            Some(Certified {
                owner: (acceptor.owner)(certificate)?,
                expiry: Expiry::of(certificate).ok()?,
                side,
                roots: acceptor.roots,
                current: self.current.clone(),
            })
        });
        // The TLS library does not check the certificate again when a connection is resumed.
        if let Some(ended) = certified.as_ref().filter(|certified| certified.has_ended()) {
            let why = format!("its certificate expired on {}", ended.expiry);
            return Err(io::Error::other(why));
        }
        let owner = certified.as_ref().map(|certified| &certified.owner);
        if side == Side::Peers && !matches!(owner, Some(Owner::Node(_))) {
            return Err(io::Error::other("the certificate is not that of a node"));
        }
        Ok(Accepted::Encrypted(Box::new(stream.into()), certified))
    }

    /// Loads the files again whenever they have changed, for as long as the node runs. If they are invalid, the node keeps its
    /// certificates. Also logs a warning at the start and once a day if a certificate expires soon.
    pub async fn follow_files(self) {
        let mut ticks = interval(FILE_CHECK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut failures = 0_u64;
        let mut warned = Warned::default();
        loop {
            ticks.tick().await;
            let reloaded = self.read_files().await;
            match &reloaded {
                Ok(false) => {}
                Ok(true) => tracing::info!("the new certificate is in use"),
                // The files are replaced one after the other, so an error counts only if it lasts.
                Err(why) if failures == FAILURES_MAX => {
                    tracing::warn!("the certificate was not reloaded: {why}");
                }
                Err(_) => {}
            }
            failures = if reloaded.is_ok() { 0 } else { failures + 1 };
            let warning = self.warning();
            if let Some(warning) = warning.filter(|text| warned.is_due(text, Instant::now())) {
                tracing::warn!("{warning}");
            }
        }
    }

    /// Loads the files now if they have changed. Returns whether they have.
    ///
    /// # Errors
    /// If a file is missing or invalid. The node then keeps its certificates.
    pub async fn read_files(&self) -> Result<bool, String> {
        let this = self.clone();
        let reloaded = tokio::task::spawn_blocking(move || this.reload()).await;
        reloaded.unwrap_or_else(|error| Err(error.to_string()))
    }

    /// Does the same as [`NodeTls::read_files`], and blocks the thread.
    ///
    /// After an error, the files of the node or those for etcd are still loaded alone if they are
    /// valid, so that one set cannot block the renewal of the other.
    pub(super) fn reload(&self) -> Result<bool, String> {
        let both = self.files.read().and_then(|content| self.install(content));
        if both.is_err()
            && let Some(etcd) = &self.files.etcd
        {
            self.reload_alone(&self.files.node, |content, new| content.node = new);
            self.reload_alone(etcd, |content, new| content.etcd = Some(new));
        }
        both
    }

    /// Loads one set of `files` if it is valid together with the other set that is in use.
    fn reload_alone(&self, files: &TlsFiles, replace: fn(&mut NodeContent, Content)) {
        let Ok(new) = files.read() else { return };
        let mut content = self.current.read().content.clone();
        replace(&mut content, new);
        if self.install(content) == Ok(true) {
            tracing::info!("the new certificate in {} is in use", files.cert.display());
        }
    }

    /// Uses `content` for new connections. Returns whether it has changed.
    fn install(&self, content: NodeContent) -> Result<bool, String> {
        if content == self.current.read().content {
            return Ok(false);
        }
        let (loaded, outgoing) = parse(&self.files, content, self.node_id)?;
        *self.current.write() = loaded;
        self.connector.replace(outgoing);
        Ok(true)
    }
}

fn parse(
    files: &NodeFiles,
    content: NodeContent,
    node_id: u64,
) -> Result<(Loaded, Outgoing), String> {
    const ETCD_PROTOCOLS: &[&str] = &["h2", "http/1.1"];
    let node = Credentials::parse(&files.node, &content.node)?;
    node.check_node(node_id)?;
    let of_node = |config| Acceptor {
        config: Arc::new(config),
        certificate: node.certificate(),
        roots: node.roots.clone(),
        owner: names::owner,
    };
    let mut next_renewal = Renewal::of(
        &node,
        "create a new one with `quorate certs` and replace the file. The node needs no restart",
    );
    let etcd = match files.etcd.as_ref().zip(content.etcd.as_ref()) {
        None => of_node(node.for_clients(ETCD_PROTOCOLS)?),
        Some((files, content)) => {
            let etcd = Credentials::parse(files, content)?;
            etcd.check_separate(&node)?;
            let renewal = Renewal::of(
                &etcd,
                "get a new one from its authority and replace the file. The node needs no restart",
            );
            if renewal.expiry < next_renewal.expiry {
                next_renewal = renewal;
            }
            Acceptor {
                config: Arc::new(etcd.for_clients(ETCD_PROTOCOLS)?),
                certificate: etcd.certificate(),
                roots: etcd.roots,
                owner: names::user_by_common_name,
            }
        }
    };
    let loaded = Loaded {
        content,
        clients: of_node(node.for_clients(&["http/1.1"])?),
        etcd,
        peers: of_node(node.for_peers()?),
        next_renewal,
    };
    Ok((loaded, node.outgoing()?))
}
