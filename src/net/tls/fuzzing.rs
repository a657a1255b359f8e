//! The readers of certificates, for the fuzzer.

use std::path::Path;

use quorate_machine::fuzzing::FuzzTarget;
use tokio_rustls::rustls::pki_types::CertificateDer;

use super::names::Expiry;
use crate::tls::{files, names};

/// The fuzz targets of this crate.
pub const READERS: &[FuzzTarget] = &[
    FuzzTarget::new("certificate", certificate),
    FuzzTarget::new("pem", pem),
];

/// Reads a certificate as a node receives it from a peer.
fn certificate(bytes: &[u8]) {
    let certificate = CertificateDer::from(bytes);
    names::owner(&certificate);
    names::user_by_common_name(&certificate);
    let _ = Expiry::of(&certificate).map(|expiry| expiry.to_string());
}

/// Reads the content of the files with certificates and keys.
fn pem(bytes: &[u8]) {
    let path = Path::new("file");
    for certificate in files::certificates(path, bytes).unwrap_or_default() {
        names::owner(&certificate);
    }
    let _ = files::private_key(path, bytes);
    let _ = files::authorities(path, bytes);
}
