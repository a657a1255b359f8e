//! The certificates of a running node. The node notices when their files change, and uses the new ones for new connections.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use tokio::net::TcpStream;
use tokio::time::{MissedTickBehavior, interval};
use tokio_rustls::rustls::pki_types::{CertificateDer, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{ALL_VERSIONS, HandshakeKind, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsStream};

use super::connector::{Connector, Outgoing, client, explained};
use super::files::{Content, TlsFiles, authorities, certificates, private_key};
use super::names::{Expiry, Owner, RENEWAL};
use super::{names, provider};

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
    files: Arc<TlsFiles>,
    accepts_plain: bool,
    current: Arc<RwLock<Loaded>>,
    connector: Connector,
}

struct Loaded {
    content: Content,
    clients: Arc<ServerConfig>,
    etcd: Arc<ServerConfig>,
    peers: Arc<ServerConfig>,
    /// The authorities that this node trusts.
    roots: Arc<RootCertStore>,
    /// First time at which a certificate expires that clients and other nodes need to accept this node.
    expiry: Expiry,
    /// Whether this certificate is that of the authority.
    is_authority: bool,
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
    /// The authorities that this node trusted when it accepted the connection.
    roots: Arc<RootCertStore>,
    current: Arc<RwLock<Loaded>>,
}

impl Certified {
    /// Returns whether the connection must end, because this node would no longer accept the certificate: it has expired, or an
    /// authority was replaced. Connections of other nodes never end for this reason. Otherwise, a forgotten certificate would
    /// stop a running cluster.
    pub fn has_ended(&self) -> bool {
        let is_trusted = || {
            let current = &self.current.read().roots.roots;
            self.roots.roots.iter().all(|root| current.contains(root))
        };
        matches!(self.owner, Owner::User(_)) && (self.expiry.has_passed() || !is_trusted())
    }
}

impl NodeTls {
    /// Loads the files of node `node_id`. If `accepts_plain` is set, the node also uses connections without TLS, so that a cluster
    /// can switch to TLS node by node.
    ///
    /// # Errors
    /// If a file is missing or invalid, or the certificate is not that of node `node_id`.
    pub fn load(files: TlsFiles, node_id: u64, accepts_plain: bool) -> Result<NodeTls, String> {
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

    /// Returns the time until clients and other nodes stop accepting this node, because its certificate or that of the authority
    /// expires. Returns zero if one of them has expired.
    pub fn valid_for(&self) -> Duration {
        self.current.read().expiry.left()
    }

    /// Returns a warning for the operator if the certificate of this node or that of the authority expires soon or has expired.
    pub fn warning(&self) -> Option<String> {
        let current = self.current.read();
        let left = current.expiry.left();
        if left > RENEWAL {
            return None;
        }
        let (file, remedy) = match current.is_authority {
            false => (
                &self.files.cert,
                "create a new one with `quorate certs` and replace the file. The node needs no restart",
            ),
            true => (
                &self.files.ca,
                "create a new authority, and make all nodes and clients trust both for a while",
            ),
        };
        let (file, expiry) = (file.display(), current.expiry);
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
            Some(expiry) => Err(io::Error::other(format!(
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
        let (config, roots) = {
            let current = self.current.read();
            let config = match side {
                Side::Clients => &current.clients,
                Side::Etcd => &current.etcd,
                Side::Peers => &current.peers,
            };
            (config.clone(), current.roots.clone())
        };
        let stream = TlsAcceptor::from(config).accept(stream).await;
        let stream = stream.map_err(explained)?;
        let certificates = stream.get_ref().1.peer_certificates();
        let certified = certificates.and_then(|certificates| {
            let certificate = certificates.first()?;
            Some(Certified {
                owner: names::owner(certificate)?,
                expiry: Expiry::of(certificate).ok()?,
                roots,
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
            let this = self.clone();
            let reloaded = tokio::task::spawn_blocking(move || this.reload()).await;
            let reloaded = reloaded.unwrap_or_else(|error| Err(error.to_string()));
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

    /// Loads the files if they have changed. Returns whether they have.
    pub(super) fn reload(&self) -> Result<bool, String> {
        let content = self.files.read()?;
        if content == self.current.read().content {
            return Ok(false);
        }
        let (loaded, outgoing) = parse(&self.files, content, self.node_id)?;
        *self.current.write() = loaded;
        self.connector.replace(outgoing);
        Ok(true)
    }
}

fn parse(files: &TlsFiles, content: Content, node_id: u64) -> Result<(Loaded, Outgoing), String> {
    let chain = certificates(&files.cert, &content.cert)?;
    let key = || private_key(&files.key, &content.key);
    let roots = authorities(&files.ca, &content.ca)?;
    let of_cert = |why: String| format!("{}: {why}", files.cert.display());
    match names::owner(&chain[0]) {
        Some(Owner::Node(id)) if id == node_id => {}
        Some(Owner::Node(id)) => {
            return Err(of_cert(format!(
                "is the certificate of node {id}, not of node {node_id}"
            )));
        }
        Some(Owner::User(_)) | None => {
            let name = names::of_node(node_id);
            return Err(of_cert(format!(
                "does not contain the name {name}, so other nodes would refuse it"
            )));
        }
    }
    let of_node = chain.iter().map(Expiry::of).collect::<Result<Vec<_>, _>>();
    let of_node = of_node.map_err(of_cert)?.into_iter().min();
    let of_node = of_node.ok_or_else(|| of_cert("contains no certificate".to_owned()))?;
    let of_authority = authority_expiry(&chain, &certificates(&files.ca, &content.ca)?);
    let expiry = of_authority.map_or(of_node, |end| end.min(of_node));
    let builder = |versions| {
        ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(versions)
            .expect("the provider supports these versions")
    };
    let verifier = || WebPkiClientVerifier::builder_with_provider(roots.clone(), provider());
    let of_ca = |error| format!("{}: {error}", files.ca.display());
    let optional = verifier().allow_unauthenticated().build().map_err(of_ca)?;
    let required = verifier().build().map_err(of_ca)?;
    let mismatch = |error| {
        of_cert(format!(
            "does not fit the key {}: {error}",
            files.key.display()
        ))
    };
    let mut clients = builder(ALL_VERSIONS)
        .with_client_cert_verifier(optional)
        .with_single_cert(chain.clone(), key()?)
        .map_err(mismatch)?;
    clients.alpn_protocols = vec![b"http/1.1".to_vec()];
    let mut etcd = clients.clone();
    etcd.alpn_protocols.insert(0, b"h2".to_vec());
    let peers = builder(&[&TLS13])
        .with_client_cert_verifier(required)
        .with_single_cert(chain.clone(), key()?)
        .map_err(mismatch)?;
    let outgoing = client(roots.clone(), &[&TLS13]).with_client_auth_cert(chain, key()?);
    let outgoing = Outgoing {
        config: Arc::new(outgoing.map_err(mismatch)?),
        expiry: Some(of_node),
    };
    let loaded = Loaded {
        content,
        clients: Arc::new(clients),
        etcd: Arc::new(etcd),
        peers: Arc::new(peers),
        roots,
        expiry,
        is_authority: expiry < of_node,
    };
    Ok((loaded, outgoing))
}

/// Returns the time at which the last of `authorities` expires that has issued the certificate `chain`. The TLS library of this
/// program accepts expired authorities, but those of many clients do not.
fn authority_expiry(
    chain: &[CertificateDer<'static>],
    authorities: &[CertificateDer<'static>],
) -> Option<Expiry> {
    let (cert, intermediates) = chain.split_first()?;
    let has_issued = |authority: &&CertificateDer<'static>| {
        let mut roots = RootCertStore::empty();
        roots.add((*authority).clone()).ok()?;
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider());
        let verifier = verifier.build().ok()?;
        let checked = verifier.verify_client_cert(cert, intermediates, UnixTime::now());
        checked.ok()
    };
    let issuers = authorities
        .iter()
        .filter(|authority| has_issued(authority).is_some());
    issuers.filter_map(|issuer| Expiry::of(issuer).ok()).max()
}
