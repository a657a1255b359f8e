//! Encryption and tokens for a run: certificates of the nodes, encrypted connections of the clients, and their token.

use std::io::{self, Read, Write};
use std::net::{IpAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, OnceLock};

use anyhow::Context as _;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

/// The authority that the clients of this run trust. Unset if connections are not encrypted.
static TRUSTED: OnceLock<Arc<ClientConfig>> = OnceLock::new();
/// The token of the clients of this run.
static TOKEN: OnceLock<String> = OnceLock::new();

/// The certificates of a run.
#[derive(Clone, Debug)]
pub struct Certificates {
    dir: PathBuf,
    binary: PathBuf,
}

impl Certificates {
    /// Creates an authority in `dir`. From then on, all connections of this process to nodes are encrypted.
    pub fn make(dir: &Path, binary: &Path) -> anyhow::Result<Certificates> {
        let made = Certificates {
            dir: dir.join("certs"),
            binary: binary.to_owned(),
        };
        made.issue(&["--user", "admin"])?;
        let mut roots = RootCertStore::empty();
        let ca = CertificateDer::from_pem_file(made.dir.join("ca.pem"));
        roots.add(ca.context("the authority")?)?;
        #[expect(deprecated, reason = "the product uses the same provider")]
        let provider = Arc::new(ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let first = TRUSTED.set(Arc::new(config)).is_ok();
        anyhow::ensure!(first, "a process makes one run with encryption");
        Ok(made)
    }

    fn issue(&self, args: &[&str]) -> anyhow::Result<()> {
        let mut command = Command::new(&self.binary);
        command.arg("certs").arg("--dir").arg(&self.dir).args(args);
        let output = command.output().context("quorate certs")?;
        let error = String::from_utf8_lossy(&output.stderr);
        anyhow::ensure!(output.status.success(), "quorate certs: {error}");
        Ok(())
    }

    /// Gives node `id` a certificate for `host`, and makes it require TLS and tokens.
    pub fn apply(&self, id: u64, host: IpAddr, command: &mut Command) -> anyhow::Result<()> {
        let cert = self.dir.join(format!("node-{id}.pem"));
        if !cert.exists() {
            self.issue(&[&format!("{id}={host}")])?;
        }
        command
            .env("QUORATE_TLS_CERT", cert)
            .env("QUORATE_TLS_KEY", self.dir.join(format!("node-{id}.key")))
            .env("QUORATE_TLS_CA", self.dir.join("ca.pem"))
            .env("QUORATE_REQUIRE_TOKENS", "true");
        Ok(())
    }
}

/// Adds `token` to all later requests of this process.
pub fn use_token(token: String) {
    // The cluster has one first token.
    let _ = TOKEN.set(token);
}

/// The token, if there is one.
pub(crate) fn token() -> Option<&'static str> {
    TOKEN.get().map(String::as_str)
}

/// Whether the connections of this run are encrypted.
pub fn is_on() -> bool {
    TRUSTED.get().is_some()
}

/// How the URL of a node begins.
pub fn scheme() -> &'static str {
    if is_on() { "https" } else { "http" }
}

/// A connection to a node, encrypted if the run is.
pub(crate) enum Wire {
    Plain(TcpStream),
    Encrypted(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl Wire {
    /// Encrypts the connection if the run is encrypted. Nothing of a request was sent when that fails.
    pub(crate) fn new(mut stream: TcpStream) -> io::Result<Wire> {
        let Some(config) = TRUSTED.get() else {
            return Ok(Wire::Plain(stream));
        };
        let name = ServerName::IpAddress(stream.peer_addr()?.ip().into());
        let connection = ClientConnection::new(Arc::clone(config), name);
        let mut connection = connection.map_err(io::Error::other)?;
        while connection.is_handshaking() {
            connection.complete_io(&mut stream)?;
        }
        Ok(Wire::Encrypted(Box::new(StreamOwned::new(
            connection, stream,
        ))))
    }

    /// The connection below the encryption.
    pub(crate) fn tcp(&self) -> &TcpStream {
        match self {
            Wire::Plain(stream) => stream,
            Wire::Encrypted(stream) => &stream.sock,
        }
    }
}

impl Read for Wire {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Wire::Plain(stream) => stream.read(buffer),
            Wire::Encrypted(stream) => stream.read(buffer),
        }
    }
}

impl Write for Wire {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Wire::Plain(stream) => stream.write(bytes),
            Wire::Encrypted(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Wire::Plain(stream) => stream.flush(),
            Wire::Encrypted(stream) => stream.flush(),
        }
    }
}
