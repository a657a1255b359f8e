//! Issues certificates for the nodes and the users of a cluster.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType,
};
use tokio_rustls::rustls::pki_types::ServerName;

use super::files::{certificates, private_key, read};
use super::names;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// Validity of the certificate of an authority: ten years. All nodes and clients must trust a new authority before the old one
/// ends.
const AUTHORITY_VALIDITY: Duration = Duration::from_secs(3650 * 24 * 3600);

/// Permissions of a file with a private key: only its owner can read it.
const SECRET: u32 = 0o600;
/// Permissions of a file with a certificate: everyone can read it.
const PUBLIC: u32 = 0o644;

/// A certificate authority, which consists of two files in one directory.
pub struct Authority {
    dir: PathBuf,
    issuer: Issuer<'static, KeyPair>,
}

/// A certificate that was written to `cert`, and its private key in `key`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issued {
    /// Path of the certificate.
    pub cert: PathBuf,
    /// Path of the private key.
    pub key: PathBuf,
}

impl Authority {
    /// Opens the authority in `dir`. Creates it if neither of its files exists. `ca.pem` can also contain other authorities, so that
    /// nodes and clients trust them, too.
    ///
    /// # Errors
    /// If a file cannot be read, written or understood, if only one of the two exists, or if `ca.pem` contains no certificate for
    /// the key in `ca.key`.
    pub fn open(dir: &Path) -> Result<Authority, String> {
        let (cert, key) = (dir.join("ca.pem"), dir.join("ca.key"));
        let is_absent = |file: &Path| matches!(file.try_exists(), Ok(false));
        if is_absent(&cert) && is_absent(&key) {
            create(dir, AUTHORITY_VALIDITY)?;
        }
        let pair = KeyPair::try_from(&private_key(&key, &read(&key)?)?);
        let pair = pair.map_err(|error| format!("{}: {error}", key.display()))?;
        let certificates = certificates(&cert, &read(&cert)?)?;
        let own = certificates
            .iter()
            .find(|certificate| names::has_key(certificate, pair.public_key_raw()));
        let own = own.ok_or_else(|| {
            let (cert, key) = (cert.display(), key.display());
            format!("{cert}: contains no certificate for the key in {key}")
        })?;
        let issuer = Issuer::from_ca_cert_der(own, pair);
        Ok(Authority {
            dir: dir.to_owned(),
            issuer: issuer.map_err(|error| format!("{}: {error}", cert.display()))?,
        })
    }

    /// Issues a certificate for node `id`, which clients reach at `hosts`. It is valid for `days` days, and replaces an earlier
    /// certificate of this node.
    ///
    /// # Errors
    /// If a host name is invalid, or a file cannot be written.
    pub fn issue(&self, id: u64, hosts: &[String], days: u32) -> Result<Issued, String> {
        self.issue_for(id, hosts, DAY * days)
    }

    fn issue_for(&self, id: u64, hosts: &[String], validity: Duration) -> Result<Issued, String> {
        // Clients find no name with a dot at its end in a certificate, even if the URL has the dot as well.
        let hosts: Vec<&str> = hosts
            .iter()
            .map(|host| host.strip_suffix('.').unwrap_or(host))
            .collect();
        let is_valid = |host: &&&str| ServerName::try_from(**host).is_ok();
        if let Some(wrong) = hosts.iter().find(|host| !is_valid(host)) {
            return Err(format!(
                "{wrong:?} is neither a host name nor an IP address"
            ));
        }
        let mut all = vec![names::of_node(id)];
        all.extend(hosts.iter().copied().map(str::to_owned));
        let params = CertificateParams::new(all);
        let mut params = params.map_err(|error| format!("{}: {error}", hosts.join(" ")))?;
        params.distinguished_name = named(&format!("Quorate node {id}"));
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        let (cert, pair) = self.sign(params, validity)?;
        let issued = Issued {
            cert: self.dir.join(format!("node-{id}.pem")),
            key: self.dir.join(format!("node-{id}.key")),
        };
        write(&issued.key, &pair, SECRET)?;
        write(&issued.cert, &cert, PUBLIC)?;
        Ok(issued)
    }

    /// Issues a certificate for the user `name`, which is valid for `days` days. Returns the path of the file with the certificate
    /// and its private key.
    ///
    /// # Errors
    /// If the name contains other characters than letters, digits and `._@-`, or the file cannot be written.
    pub fn issue_user(&self, name: &str, days: u32) -> Result<PathBuf, String> {
        self.issue_user_for(name, DAY * days)
    }

    fn issue_user_for(&self, name: &str, validity: Duration) -> Result<PathBuf, String> {
        let is_valid = |c: char| c.is_ascii_alphanumeric() || "._@-".contains(c);
        if name.is_empty() || !name.chars().all(is_valid) {
            return Err(format!(
                "{name:?} is not a user name: use letters, digits and . _ @ -"
            ));
        }
        let failed = |error: rcgen::Error| format!("cannot create a certificate: {error}");
        let mut params = CertificateParams::default();
        let uri = names::of_user(name).as_str().try_into().map_err(failed)?;
        params.subject_alt_names = vec![SanType::URI(uri)];
        params.distinguished_name = named(&format!("Quorate user {name}"));
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        let (cert, pair) = self.sign(params, validity)?;
        let path = self.dir.join(format!("user-{name}.pem"));
        write(&path, &(cert + &pair), SECRET)?;
        Ok(path)
    }

    /// Creates a private key and a certificate with `params` for it. Returns the certificate and the key in PEM format.
    fn sign(
        &self,
        mut params: CertificateParams,
        validity: Duration,
    ) -> Result<(String, String), String> {
        let failed = |error: rcgen::Error| format!("cannot create a certificate: {error}");
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        set_validity(&mut params, validity);
        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(failed)?;
        let signed = params.signed_by(&pair, &self.issuer).map_err(failed)?;
        Ok((signed.pem(), pair.serialize_pem()))
    }
}

fn create(dir: &Path, validity: Duration) -> Result<(), String> {
    fs::create_dir_all(dir).map_err(|error| format!("{}: {error}", dir.display()))?;
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    set_validity(&mut params, validity);
    let failed = |error: rcgen::Error| format!("cannot create a certificate authority: {error}");
    let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(failed)?;
    // Some programs find the issuer of a certificate by its name, so two authorities must not have the same one.
    let id = hex::encode(&params.key_identifier(&pair)[..4]);
    params.distinguished_name = named(&format!("Quorate certificate authority {id}"));
    let signed = params.self_signed(&pair).map_err(failed)?;
    write(&dir.join("ca.key"), &pair.serialize_pem(), SECRET)?;
    write(&dir.join("ca.pem"), &signed.pem(), PUBLIC)
}

/// Makes a certificate valid from yesterday on, because the clock of another machine may be behind.
fn set_validity(params: &mut CertificateParams, length: Duration) {
    let now = SystemTime::now();
    params.not_before = (now - DAY).into();
    params.not_after = (now + length).into();
}

fn named(name: &str) -> DistinguishedName {
    let mut named = DistinguishedName::new();
    named.push(DnType::CommonName, name);
    named
}

/// Replaces the file at `path` in one step, and durably. The new file has the permissions `mode`.
fn write(path: &Path, text: &str, mode: u32) -> Result<(), String> {
    let write = || -> io::Result<()> {
        let dir = path.parent().unwrap_or(path);
        let mut new = tempfile::Builder::new()
            .prefix(".quorate-certs-")
            .permissions(Permissions::from_mode(mode))
            .tempfile_in(dir)?;
        new.write_all(text.as_bytes())?;
        new.as_file().sync_all()?;
        new.persist(path)?;
        File::open(dir)?.sync_all()
    };
    write().map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests;
