//! The certificate, the key and the authorities with which a listener accepts connections.

use std::sync::Arc;

use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use tokio_rustls::rustls::server::{ClientCertVerifierBuilder, WebPkiClientVerifier};
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{
    ALL_VERSIONS, Error, RootCertStore, ServerConfig, SupportedProtocolVersion,
};

use super::connector::{Outgoing, client};
use super::crypto::provider;
use super::files::{Content, TlsFiles, authorities, certificates, private_key};
use super::names::{self, Expiry, Owner};

/// The parsed content of [`TlsFiles`].
pub(super) struct Credentials<'a> {
    pub(super) files: &'a TlsFiles,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    pub(super) roots: Arc<RootCertStore>,
    /// First time at which a certificate of the chain expires.
    pub(super) expiry: Expiry,
    /// The same for the authority of the chain, if it is one of `roots`.
    pub(super) authority_expiry: Option<Expiry>,
}

impl<'a> Credentials<'a> {
    /// Parses the `content` of `files`.
    pub(super) fn parse(files: &'a TlsFiles, content: &Content) -> Result<Self, String> {
        let chain = certificates(&files.cert, &content.cert)?;
        let of_cert = |why: String| format!("{}: {why}", files.cert.display());
        let expiries = chain.iter().map(Expiry::of).collect::<Result<Vec<_>, _>>();
        let expiry = expiries.map_err(of_cert)?.into_iter().min();
        Ok(Credentials {
            files,
            roots: authorities(&files.ca, &content.ca)?,
            key: private_key(&files.key, &content.key)?,
            expiry: expiry.ok_or_else(|| of_cert("contains no certificate".to_owned()))?,
            authority_expiry: authority_expiry(&chain, &certificates(&files.ca, &content.ca)?),
            chain,
        })
    }

    /// Returns the certificate without the intermediate ones.
    pub(super) fn certificate(&self) -> CertificateDer<'static> {
        self.chain[0].clone()
    }

    /// Checks that the certificate is that of node `node_id`.
    pub(super) fn check_node(&self, node_id: u64) -> Result<(), String> {
        let why = match names::owner(&self.chain[0]) {
            Some(Owner::Node(id)) if id == node_id => return Ok(()),
            Some(Owner::Node(id)) => {
                format!("is the certificate of node {id}, not of node {node_id}")
            }
            Some(Owner::User(_)) | None => {
                let name = names::of_node(node_id);
                format!("does not contain the name {name}, so other nodes would refuse it")
            }
        };
        Err(format!("{}: {why}", self.files.cert.display()))
    }

    /// Checks that none of the authorities has the key of an authority of `node`.
    pub(super) fn check_separate(&self, node: &Credentials<'_>) -> Result<(), String> {
        let is_shared = self.roots.roots.iter().any(|own| {
            let mut others = node.roots.roots.iter();
            others.any(|other| other.subject_public_key_info == own.subject_public_key_info)
        });
        if is_shared {
            return Err(format!(
                "{} and {} contain the same authority, so the issuer of certificates for clients \
                 of etcd could also create nodes and the user admin: give the nodes their own \
                 authority with `quorate certs`",
                self.files.ca.display(),
                node.files.ca.display()
            ));
        }
        Ok(())
    }

    /// Returns the configuration of a listener whose clients may have a certificate. `protocols`
    /// are the names for ALPN, the preferred one first.
    pub(super) fn for_clients(&self, protocols: &[&str]) -> Result<ServerConfig, String> {
        let mut config = self.server(ALL_VERSIONS, self.verifier().allow_unauthenticated())?;
        config.alpn_protocols = protocols.iter().copied().map(Vec::from).collect();
        Ok(config)
    }

    /// Returns the configuration of a listener that requires a certificate.
    pub(super) fn for_peers(&self) -> Result<ServerConfig, String> {
        self.server(&[&TLS13], self.verifier())
    }

    /// Returns the configuration of connections to other nodes.
    pub(super) fn outgoing(&self) -> Result<Outgoing, String> {
        let config = client(self.roots.clone(), &[&TLS13])
            .with_client_auth_cert(self.chain.clone(), self.key.clone_key())
            .map_err(|error| self.mismatch(&error))?;
        Ok(Outgoing {
            config: Arc::new(config),
            expiry: Some(self.expiry),
        })
    }

    fn verifier(&self) -> ClientCertVerifierBuilder {
        WebPkiClientVerifier::builder_with_provider(self.roots.clone(), provider())
    }

    fn server(
        &self,
        versions: &[&'static SupportedProtocolVersion],
        verifier: ClientCertVerifierBuilder,
    ) -> Result<ServerConfig, String> {
        let of_ca = |error| format!("{}: {error}", self.files.ca.display());
        ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(versions)
            .expect("the provider supports these versions")
            .with_client_cert_verifier(verifier.build().map_err(of_ca)?)
            .with_single_cert(self.chain.clone(), self.key.clone_key())
            .map_err(|error| self.mismatch(&error))
    }

    fn mismatch(&self, error: &Error) -> String {
        let (cert, key) = (self.files.cert.display(), self.files.key.display());
        format!("{cert}: does not fit the key {key}: {error}")
    }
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
