//! The content of certificates: the names by which nodes recognize other nodes and users, and the time at which a certificate expires.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio_rustls::rustls::client::verify_server_name;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate};

/// Returns the name by which other nodes know node `id`.
pub fn of_node(id: u64) -> String {
    format!("node-{id}.quorate.internal")
}

/// Returns the name by which nodes know the user `name`.
pub fn of_user(name: &str) -> String {
    format!("{USER}{name}")
}

const USER: &str = "quorate://user/";

/// The user whose certificate permits everything.
pub const ADMIN: &str = "admin";

/// The owner of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Owner {
    /// The node with this id.
    Node(u64),
    /// The user with this name.
    User(String),
}

/// Returns the owner of `certificate`, or `None` if it is the certificate of something else.
pub fn owner(certificate: &CertificateDer<'_>) -> Option<Owner> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    let names = parsed.subject_alternative_name().ok()??;
    names
        .value
        .general_names
        .iter()
        .find_map(|name| match name {
            GeneralName::DNSName(name) => {
                let id = name
                    .strip_prefix("node-")?
                    .strip_suffix(".quorate.internal")?;
                id.parse().ok().map(Owner::Node)
            }
            GeneralName::URI(name) => Some(Owner::User(name.strip_prefix(USER)?.to_owned())),
            _ => None,
        })
}

/// Returns the user in the only common name of `certificate`. The issuer is not the authority of
/// the cluster, so the result is never a node or [`ADMIN`].
pub(super) fn user_by_common_name(certificate: &CertificateDer<'_>) -> Option<Owner> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    let mut names = parsed.subject().iter_common_name();
    let name = names.next()?.as_str().ok()?;
    // A follower sends the name to the leader in a header, which would lose blanks at its end.
    let is_unambiguous = names.next().is_none() && name.bytes().all(|b| b.is_ascii_graphic());
    (is_unambiguous && name != ADMIN).then(|| Owner::User(name.to_owned()))
}

/// Returns whether `certificate` is valid for `host`, a name or an IP address.
pub(super) fn covers(certificate: &CertificateDer<'_>, host: &str) -> bool {
    match (
        ParsedCertificate::try_from(certificate),
        ServerName::try_from(host),
    ) {
        (Ok(certificate), Ok(name)) => verify_server_name(&certificate, &name).is_ok(),
        _ => false,
    }
}

/// Returns whether `certificate` contains the public key `key`.
#[cfg(any(test, feature = "issue"))]
pub(super) fn has_key(certificate: &CertificateDer<'_>, key: &[u8]) -> bool {
    let parsed = X509Certificate::from_der(certificate);
    parsed.is_ok_and(|(_, parsed)| *parsed.public_key().subject_public_key.data == *key)
}

/// Remaining validity below which an operator must replace a certificate: two weeks.
pub const RENEWAL: Duration = Duration::from_secs(14 * 24 * 3600);

/// The last second in which a certificate is valid, in seconds since 1970. The text form is in UTC, such as `2026-01-31 09:08
/// UTC`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expiry(u64);

impl Expiry {
    /// Returns the time at which `certificate` expires.
    pub(super) fn of(certificate: &CertificateDer<'_>) -> Result<Expiry, String> {
        let parsed = X509Certificate::from_der(certificate);
        let (_, parsed) = parsed.map_err(|error| error.to_string())?;
        let end = parsed.validity().not_after.timestamp();
        // A time before 1970 is as long past as 1970.
        Ok(Expiry(u64::try_from(end).unwrap_or(0)))
    }

    /// Returns the remaining time. Returns zero if the certificate has expired.
    pub fn left(self) -> Duration {
        let end = UNIX_EPOCH + Duration::from_secs(self.0);
        end.duration_since(SystemTime::now()).unwrap_or_default()
    }

    /// Returns whether the certificate has expired.
    pub fn has_passed(self) -> bool {
        self.left().is_zero()
    }
}

impl From<UnixTime> for Expiry {
    fn from(time: UnixTime) -> Expiry {
        Expiry(time.as_secs())
    }
}

impl fmt::Display for Expiry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = i64::try_from(self.0).ok();
        match time.and_then(|time| ASN1Time::from_timestamp(time).ok()) {
            Some(time) => {
                let time = time.to_datetime();
                let (date, hour, minute) = (time.date(), time.hour(), time.minute());
                write!(f, "{date} {hour:02}:{minute:02} UTC")
            }
            None => f.write_str("a date after the year 9999"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_common_name_is_never_a_node_or_the_administrator() {
        let key = rcgen::KeyPair::generate().unwrap();
        let user = |name: &str| {
            let mut params = rcgen::CertificateParams::new([of_node(1)]).unwrap();
            params
                .distinguished_name
                .push(rcgen::DnType::CommonName, name);
            user_by_common_name(params.self_signed(&key).unwrap().der())
        };
        assert_eq!(user("app"), Some(Owner::User("app".to_owned())));
        assert_eq!(user("admin"), None);
        assert_eq!(user("admin "), None);
    }

    #[test]
    fn a_time_is_shown_as_a_date() {
        assert_eq!(Expiry(1_769_850_487).to_string(), "2026-01-31 09:08 UTC");
        assert!(Expiry(u64::MAX).to_string().contains("9999"));
    }
}
