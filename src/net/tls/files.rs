//! The files with the certificates and the private key of a node.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// Paths of the files, in PEM format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsFiles {
    /// The certificate of the node, followed by intermediate certificates, if there are any.
    pub cert: PathBuf,
    /// The private key of the node.
    pub key: PathBuf,
    /// The certificates of the authorities that sign the certificates of all nodes.
    pub ca: PathBuf,
}

/// Content of the files.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Content {
    pub(super) cert: Vec<u8>,
    pub(super) key: Vec<u8>,
    pub(super) ca: Vec<u8>,
}

impl TlsFiles {
    /// Reads all files.
    pub(super) fn read(&self) -> Result<Content, String> {
        Ok(Content {
            cert: read(&self.cert)?,
            key: read(&self.key)?,
            ca: read(&self.ca)?,
        })
    }
}

/// Reads the file at `path`.
pub(super) fn read(path: &Path) -> Result<Vec<u8>, String> {
    // An environment variable can contain a private key instead of its path. The error would show the key.
    if path.to_string_lossy().contains("-----BEGIN ") {
        return Err("found the content of a PEM file, but expected its path".to_owned());
    }
    fs::read(path).map_err(|error| format!("{}: {error}", path.display()))
}

/// Returns the certificates in the PEM text `pem`, which comes from `path`.
pub(super) fn certificates(
    path: &Path,
    pem: &[u8],
) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text(pem)).collect();
    // The errors of the library may contain whole lines of the file.
    match certificates {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        _ => Err(unusable(path, pem, "CERTIFICATE")),
    }
}

/// Returns the private key in the PEM text `pem`, which comes from `path`. No error contains any part of the key.
pub(super) fn private_key(path: &Path, pem: &[u8]) -> Result<PrivateKeyDer<'static>, String> {
    PrivateKeyDer::from_pem_slice(text(pem)).map_err(|_| unusable(path, pem, "PRIVATE KEY"))
}

/// Returns the authorities in the PEM text `pem`, which comes from `path`.
pub(super) fn authorities(path: &Path, pem: &[u8]) -> Result<Arc<RootCertStore>, String> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(path, pem)? {
        let added = roots.add(certificate);
        added.map_err(|error| format!("{}: {error}", path.display()))?;
    }
    Ok(Arc::new(roots))
}

/// Returns `pem` without the byte-order mark that some editors write. The library would skip the section after the mark.
fn text(pem: &[u8]) -> &[u8] {
    pem.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(pem)
}

/// Returns the reason why the library finds no usable section `wanted` in `pem`, which comes from `path`. The reason contains
/// nothing of the file but the names of its sections.
fn unusable(path: &Path, pem: &[u8], wanted: &str) -> String {
    let pem = String::from_utf8_lossy(text(pem));
    let is_name = |name: &&str| {
        let is_letter = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == ' ';
        name.len() < 40 && name.chars().all(is_letter)
    };
    let sections = pem.lines().filter_map(|line| {
        let name = line.strip_prefix("-----BEGIN ")?.trim_end();
        name.strip_suffix("-----").filter(is_name)
    });
    let sections: Vec<&str> = sections.collect();
    let is_wanted = |name: &&str| name.ends_with(wanted);
    let why = if pem.trim().is_empty() {
        "is empty".to_owned()
    } else if pem.contains('\0') && pem.replace('\0', "").contains("-----BEGIN ") {
        "is UTF-16 text: save it as UTF-8".to_owned()
    } else if wanted == "PRIVATE KEY" && pem.contains("ENCRYPTED") {
        "is protected by a password: `openssl pkey -in FILE -out NEW_FILE` removes the password"
            .to_owned()
    } else if !pem.contains("-----BEGIN ") {
        "is not in PEM format, which begins with a line such as -----BEGIN CERTIFICATE-----: \
         `openssl` converts the formats DER and PKCS #12"
            .to_owned()
    } else if sections.is_empty() {
        "has lost its line breaks: -----BEGIN ...-----, -----END ...----- and the text between them must begin on lines of \
         their own"
            .to_owned()
    } else if sections.iter().any(is_wanted) {
        format!("contains a damaged {wanted}: copy the file again")
    } else {
        format!("contains no {wanted}, only {}", sections.join(", "))
    };
    format!("{}: {why}", path.display())
}

#[cfg(test)]
mod tests;
