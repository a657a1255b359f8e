//! Opens the connections of the load, with or without TLS.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, Result};
use clap::Args;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// What a client of the system `quorate-tls` needs.
#[derive(Args, Clone, Debug)]
pub(crate) struct Credentials {
    /// The certificate authority of the system quorate-tls.
    #[arg(long)]
    ca: Option<PathBuf>,
    /// A file with a token of that system.
    #[arg(long)]
    token_file: Option<PathBuf>,
}

impl Credentials {
    pub(crate) fn token(&self) -> Result<String> {
        let path = self
            .token_file
            .as_ref()
            .context("--token-file is missing")?;
        let text = fs::read_to_string(path).context("reading the token")?;
        Ok(text.trim().to_owned())
    }

    #[expect(deprecated, reason = "the nodes use this provider too")]
    pub(crate) fn link(&self) -> Result<Link> {
        let path = self.ca.as_ref().context("--ca is missing")?;
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(path).context("reading the authority")?)?;
        let config = ClientConfig::builder_with_provider(ring::default_provider().into())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(Link::Tls(Arc::new(config).into()))
    }
}

/// An open connection.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Stream for T {}

/// How the connections to a side are opened.
#[derive(Clone)]
pub(crate) enum Link {
    Plain,
    Tls(TlsConnector),
}

impl Link {
    pub(crate) async fn connect(&self, endpoint: &str) -> io::Result<Box<dyn Stream>> {
        let stream = TcpStream::connect(endpoint).await?;
        stream.set_nodelay(true)?;
        Ok(match self {
            Link::Plain => Box::new(stream),
            Link::Tls(connector) => {
                let name = ServerName::from(stream.peer_addr()?.ip());
                Box::new(connector.connect(name, stream).await?)
            }
        })
    }
}
