use std::fs;
use std::time::Duration;

use tokio_rustls::rustls::pki_types::UnixTime;

use super::*;

#[test]
fn the_authorities_of_each_distribution_are_found() {
    let root = tempfile::tempdir().unwrap();
    assert!(system_authorities(root.path()).is_err());
    for file in SYSTEM_AUTHORITIES.iter().rev() {
        let file = root.path().join(file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, "").unwrap();
        assert_eq!(system_authorities(root.path()), Ok(file));
    }
}

#[test]
fn the_cause_of_a_failed_handshake_is_in_words() {
    let day = |day: u64| UnixTime::since_unix_epoch(Duration::from_secs(day * 86_400));
    let (earlier, later) = (day(20_000), day(20_001));
    let expired = CertificateError::ExpiredContext {
        time: later,
        not_after: earlier,
    };
    let early = CertificateError::NotValidYetContext {
        time: earlier,
        not_before: later,
    };
    for (error, expected) in [
        (
            Error::InvalidCertificate(expired),
            "its certificate expired on 2024-10-04 00:00 UTC",
        ),
        (
            Error::InvalidCertificate(early),
            "its certificate is valid only from 2024-10-05 00:00 UTC on, but the clock of this machine shows 2024-10-04 \
                 00:00 UTC",
        ),
        (
            Error::InvalidCertificate(CertificateError::UnknownIssuer),
            "its certificate does not come from a trusted authority",
        ),
        (
            Error::AlertReceived(AlertDescription::CertificateExpired),
            "it refuses the certificate of this side, which has expired",
        ),
        (
            Error::AlertReceived(AlertDescription::UnknownCA),
            "it does not trust the authority that issued the certificate of this side",
        ),
    ] {
        assert_eq!(explained(io::Error::other(error)).to_string(), expected);
    }
}

#[test]
fn the_fault_of_a_certificate_outlasts_its_explanation() {
    use CertificateFault::{Expired, Own, Untrusted};
    let time = UnixTime::since_unix_epoch(Duration::ZERO);
    let expired = CertificateError::ExpiredContext {
        time,
        not_after: time,
    };
    for (error, expected) in [
        (Error::from(expired), Some(Expired)),
        (CertificateError::UnknownIssuer.into(), Some(Untrusted)),
        (CertificateError::NotValidForName.into(), Some(Untrusted)),
        (Error::AlertReceived(AlertDescription::UnknownCA), Some(Own)),
        (
            Error::AlertReceived(AlertDescription::HandshakeFailure),
            None,
        ),
    ] {
        let error = explained(io::Error::other(error));
        assert_eq!(CertificateFault::of(&error), expected, "{error}");
    }
    let unrelated = io::Error::other("certificate.example is unknown");
    assert_eq!(CertificateFault::of(&unrelated), None);
}

#[test]
fn a_refusal_is_found_within_other_errors() {
    for (alert, expected) in [
        (AlertDescription::CertificateExpired, Some("has expired")),
        (AlertDescription::UnknownCA, Some("authority")),
        // The server trusts another authority with the same name.
        (AlertDescription::DecryptError, Some("authority")),
        (AlertDescription::CertificateRequired, Some("needs one")),
        (AlertDescription::HandshakeFailure, None),
    ] {
        let error = io::Error::other(Error::AlertReceived(alert));
        let found = refusal(&io::Error::other(error));
        let is_expected = match expected {
            Some(part) => found.is_some_and(|why| why.contains(part)),
            None => found.is_none(),
        };
        assert!(is_expected, "{alert:?}: {found:?}");
    }
}
