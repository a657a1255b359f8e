//! Makes encrypted connections to nodes, and explains why a handshake failed.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::RwLock;
use tokio::net::TcpStream;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{
    ALL_VERSIONS, AlertDescription, CertificateError, ClientConfig, Error, RootCertStore,
    SupportedProtocolVersion,
};
use tokio_rustls::{TlsConnector, TlsStream};

use super::crypto::provider;
use super::files::{authorities, certificates, private_key, read};
use super::names::Expiry;

/// Files with the authorities that a machine trusts. Each distribution has at least one of them.
const SYSTEM_AUTHORITIES: [&str; 5] = [
    "etc/ssl/certs/ca-certificates.crt",
    "etc/pki/tls/certs/ca-bundle.crt",
    "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "etc/ssl/ca-bundle.pem",
    "etc/ssl/cert.pem",
];

/// Makes encrypted connections. Clones share the certificates, which can be replaced while connections exist.
#[derive(Clone, Debug)]
pub struct Connector(Arc<RwLock<Outgoing>>);

/// The certificates for new connections.
#[derive(Clone, Debug)]
pub(super) struct Outgoing {
    pub(super) config: Arc<ClientConfig>,
    /// End of the validity of the own certificate, if there is one.
    pub(super) expiry: Option<Expiry>,
}

impl Connector {
    /// Creates a connector that accepts nodes with a certificate from an authority in the file `ca`, in PEM format. Without a
    /// file, it accepts the authorities that this machine trusts. The file `cert` contains the certificate of the user and its
    /// private key. Without it, nodes do not know the user by the connection.
    ///
    /// # Errors
    /// If a file cannot be read or contains no certificate.
    pub fn new(ca: Option<&Path>, cert: Option<&Path>) -> Result<Connector, String> {
        Connector::load(ca, cert, None, Vec::new())
    }

    /// Does the same as [`Connector::new`]. If `key` is set, the private key is in this file.
    ///
    /// # Errors
    /// See [`Connector::new`].
    pub fn with_key(
        ca: Option<&Path>,
        cert: Option<&Path>,
        key: Option<&Path>,
    ) -> Result<Connector, String> {
        Connector::load(ca, cert, key, Vec::new())
    }

    /// Does the same as [`Connector::new`] for a server that speaks HTTP/2. If `key` is set, the
    /// private key is in this file.
    ///
    /// # Errors
    /// See [`Connector::new`].
    pub fn for_http2(
        ca: Option<&Path>,
        cert: Option<&Path>,
        key: Option<&Path>,
    ) -> Result<Connector, String> {
        Connector::load(ca, cert, key, vec![b"h2".to_vec()])
    }

    fn load(
        ca: Option<&Path>,
        cert: Option<&Path>,
        key: Option<&Path>,
        protocols: Vec<Vec<u8>>,
    ) -> Result<Connector, String> {
        let path = match ca {
            Some(path) => path.to_owned(),
            None => system_authorities(Path::new("/"))?,
        };
        let path = path.as_path();
        let pem = read(path)?;
        let roots = match ca {
            Some(_) => authorities(path, &pem)?,
            // A system may trust authorities with old or unusual certificates.
            None => {
                let mut roots = RootCertStore::empty();
                roots.add_parsable_certificates(certificates(path, &pem)?);
                Arc::new(roots)
            }
        };
        // A load balancer between the client and the nodes may support only TLS 1.2.
        let config = client(roots, ALL_VERSIONS);
        let (mut config, expiry) = match cert {
            None => (config.with_no_client_auth(), None),
            Some(path) => {
                let of_path = |error: &dyn fmt::Display| format!("{}: {error}", path.display());
                let pem = read(path)?;
                let chain = certificates(path, &pem)?;
                let expiry = Expiry::of(&chain[0]).map_err(|error| of_path(&error))?;
                let key = match key {
                    Some(key) => private_key(key, &read(key)?)?,
                    None => private_key(path, &pem)?,
                };
                let config = config.with_client_auth_cert(chain, key);
                (config.map_err(|error| of_path(&error))?, Some(expiry))
            }
        };
        config.alpn_protocols = protocols;
        Ok(Connector::of(Outgoing {
            config: Arc::new(config),
            expiry,
        }))
    }

    pub(super) fn of(outgoing: Outgoing) -> Connector {
        Connector(Arc::new(RwLock::new(outgoing)))
    }

    pub(super) fn replace(&self, outgoing: Outgoing) {
        *self.0.write() = outgoing;
    }

    /// Returns the time at which the own certificate expired, if it has expired.
    pub fn expired(&self) -> Option<Expiry> {
        self.0.read().expiry.filter(|expiry| expiry.has_passed())
    }

    /// Encrypts `stream`. The certificate of the other side must contain `name`, which is a host name or an IP address.
    ///
    /// # Errors
    /// If the connection breaks, or the certificate is not accepted.
    pub async fn connect(&self, stream: TcpStream, name: &str) -> io::Result<TlsStream<TcpStream>> {
        let name = name.trim_start_matches('[').trim_end_matches(']');
        let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
        let config = self.0.read().config.clone();
        let connected = TlsConnector::from(config).connect(name, stream).await;
        connected
            .map(TlsStream::from)
            .map_err(|error| match refusal(&error) {
                // The caller recognizes the alert.
                Some(_) => error,
                None => explained(error),
            })
    }
}

/// Returns the path of the file with the authorities that the machine trusts, whose root directory is `root`.
fn system_authorities(root: &Path) -> Result<PathBuf, String> {
    let mut files = SYSTEM_AUTHORITIES.iter().map(|file| root.join(file));
    files.find(|file| file.exists()).ok_or_else(|| {
        "this machine has no known file with trusted authorities: name the file with the authority of the cluster".to_owned()
    })
}

/// Returns whether a connection failed because the other side does not use TLS.
pub fn is_plain(error: &io::Error) -> bool {
    matches!(tls_error(error), Some(Error::InvalidMessage(_)))
}

type Started = tokio_rustls::rustls::ConfigBuilder<
    ClientConfig,
    tokio_rustls::rustls::client::WantsClientCert,
>;

/// Begins a configuration that trusts `roots` and permits the given versions of TLS.
pub(super) fn client(
    roots: Arc<RootCertStore>,
    versions: &[&'static SupportedProtocolVersion],
) -> Started {
    ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(versions)
        .expect("the provider supports these versions")
        .with_root_certificates(roots)
}

/// The way in which a certificate has made a connection fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateFault {
    /// The certificate of the other side has expired.
    Expired,
    /// It is not accepted for another reason, such as its authority or its names.
    Untrusted,
    /// The other side does not accept the certificate of this side.
    Own,
}

impl CertificateFault {
    /// Returns the fault behind a failed [`Connector::connect`], if a certificate is the cause.
    pub fn of(error: &io::Error) -> Option<CertificateFault> {
        if let Some(explained) = error.get_ref()?.downcast_ref::<Explained>() {
            return Some(explained.fault);
        }
        match tls_error(error)? {
            Error::InvalidCertificate(
                CertificateError::Expired | CertificateError::ExpiredContext { .. },
            ) => Some(CertificateFault::Expired),
            Error::InvalidCertificate(_) => Some(CertificateFault::Untrusted),
            Error::AlertReceived(alert) => reason(*alert).map(|_| CertificateFault::Own),
            _ => None,
        }
    }

    /// Returns the error for this fault that is shown as `text`.
    pub(super) fn error(self, text: String) -> io::Error {
        io::Error::other(Explained { fault: self, text })
    }
}

#[derive(Debug)]
struct Explained {
    fault: CertificateFault,
    text: String,
}

impl fmt::Display for Explained {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for Explained {}

/// Replaces the text of `error` if its usual text does not name the cause, or shows times as seconds since 1970.
pub(super) fn explained(error: io::Error) -> io::Error {
    let text = match tls_error(&error) {
        Some(Error::InvalidCertificate(why)) => certificate(why),
        Some(Error::AlertReceived(AlertDescription::CertificateExpired)) => {
            Some("it refuses the certificate of this side, which has expired".to_owned())
        }
        Some(Error::AlertReceived(AlertDescription::UnknownCA)) => {
            Some("it does not trust the authority that issued the certificate of this side".into())
        }
        _ => None,
    };
    match (CertificateFault::of(&error), text) {
        (Some(fault), Some(text)) => fault.error(text),
        _ => error,
    }
}

fn certificate(why: &CertificateError) -> Option<String> {
    match why {
        CertificateError::ExpiredContext { not_after, .. } => Some(format!(
            "its certificate expired on {}",
            Expiry::from(*not_after)
        )),
        CertificateError::NotValidYetContext { time, not_before } => Some(format!(
            "its certificate is valid only from {} on, but the clock of this machine shows {}",
            Expiry::from(*not_before),
            Expiry::from(*time)
        )),
        CertificateError::UnknownIssuer => {
            Some("its certificate does not come from a trusted authority".to_owned())
        }
        _ => None,
    }
}

/// Returns the error of the TLS library that `error` contains, if there is one.
fn tls_error(error: &io::Error) -> Option<&Error> {
    error.get_ref()?.downcast_ref()
}

/// If a connection failed because the server refused the certificate of this client, returns the reason.
///
/// With TLS 1.3, a client learns of the refusal only when it reads, which can be after it has sent a request. The server has not
/// read this request, because it checks the certificate first.
pub fn refusal(error: &(dyn std::error::Error + 'static)) -> Option<&'static str> {
    let mut next = Some(error);
    while let Some(error) = next {
        if let Some(Error::AlertReceived(alert)) = error.downcast_ref() {
            return reason(*alert);
        }
        // The source of an `io::Error` is that of the error in it.
        let inner = error.downcast_ref().and_then(io::Error::get_ref);
        next = inner.map_or_else(|| error.source(), |inner| Some(inner));
    }
    None
}

fn reason(alert: AlertDescription) -> Option<&'static str> {
    Some(match alert {
        AlertDescription::CertificateExpired => {
            "it has expired or is not valid yet, or the clock of the server is wrong"
        }
        // If two authorities have the same name, only the signature shows that the certificate comes from the other one.
        AlertDescription::UnknownCA | AlertDescription::DecryptError => {
            "it does not come from an authority that the server trusts"
        }
        AlertDescription::CertificateRevoked => "it has been revoked",
        AlertDescription::CertificateRequired => "there is none, but the server needs one",
        AlertDescription::BadCertificate
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::AccessDenied => "the server does not accept it",
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
