//! The URLs that follow from the settings of a node, and the check that its certificates fit the URLs that it announces.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::{Context, bail};
use http::Uri;
use quorate_client::authority;
use quorate_net::tls::node::{NodeTls, Side};

use super::Config;

impl Config {
    /// Returns the client URLs of all nodes that the settings name, so that a command gets an answer also if this node is down.
    pub(crate) fn known_urls(&self) -> Vec<String> {
        let scheme = self.scheme();
        if let Ok(Some(list)) = self.host_list() {
            let hosts = list.hosts().iter();
            return hosts
                .map(|host| format!("{scheme}://{}:{}", host.host, host.port))
                .collect();
        }
        let mut own = self.listen;
        if own.ip().is_unspecified() {
            own.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        // Only a certificate needs the announced name, which may lead through a proxy.
        let announced = self
            .advertise_client_url
            .clone()
            .filter(|_| self.needs_encryption());
        let is_set = own.port() != 0;
        Vec::from_iter(announced.or_else(|| is_set.then(|| format!("{scheme}://{own}"))))
    }

    pub(super) fn check_etcd_url(&self) -> anyhow::Result<()> {
        let Some(url) = &self.advertise_etcd_url else {
            return Ok(());
        };
        authority(url)
            .map_err(anyhow::Error::msg)
            .context("--advertise-etcd-url")?;
        if self.etcd_listen.is_none() {
            bail!("--advertise-etcd-url needs --etcd-listen");
        }
        let is_encrypted = url.starts_with("https://");
        if self.needs_encryption() && !is_encrypted {
            bail!(
                "--advertise-etcd-url {url} must begin with https://, because this node accepts only encrypted connections"
            );
        }
        if !is_encrypted && !url.starts_with("http://") {
            bail!("--advertise-etcd-url {url} must begin with http:// or https://");
        }
        Ok(())
    }

    /// Returns the URL in the member list of etcd's API, to which clients such as Vault switch. `address` is that of the listener.
    pub(crate) fn etcd_url(
        &self,
        client_url: &str,
        address: SocketAddr,
        tls: Option<&NodeTls>,
    ) -> String {
        if let Some(url) = &self.advertise_etcd_url {
            return url.trim_end_matches('/').to_owned();
        }
        let client_url = client_url.parse::<Uri>().unwrap_or_default();
        let scheme = client_url.scheme_str().unwrap_or("http");
        let by_address = format!("{scheme}://{address}");
        let Some(host) = client_url.host() else {
            return by_address;
        };
        let by_name = format!("{scheme}://{host}:{}", address.port());
        // A separate certificate for this listener may have only its address.
        let needs_address =
            !is_covered(&by_name, Side::Etcd, tls) && is_covered(&by_address, Side::Etcd, tls);
        let shares_address = address.ip() == self.listen.ip();
        if address.ip().is_unspecified() || (shares_address && !needs_address) {
            by_name
        } else {
            by_address
        }
    }
}

/// Logs a warning for each announced URL at which clients would refuse the certificate of this node.
pub(crate) fn warn_of_uncovered(client_url: &str, etcd_url: Option<&str>, tls: Option<&NodeTls>) {
    let announced = [
        (Some(client_url), Side::Clients, "advertise_client_url"),
        (etcd_url, Side::Etcd, "advertise_etcd_url"),
    ];
    for (url, side, setting) in announced {
        if let Some(url) = url
            && !is_covered(url, side, tls)
        {
            tracing::warn!(
                "this node announces {url}, but its certificate lacks that host, so clients that follow the URL will fail: \
                 add the host to the certificate, or set {setting}"
            );
        }
    }
}

/// Returns false if `url` needs a certificate, and that of the listener `side` is not valid for its host.
fn is_covered(url: &str, side: Side, tls: Option<&NodeTls>) -> bool {
    let url = url.parse::<Uri>().unwrap_or_default();
    match (url.scheme_str(), url.host(), tls) {
        (Some("https"), Some(host), Some(tls)) => tls.covers(side, host.trim_matches(['[', ']'])),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use quorate_net::tls::TlsFiles;
    use quorate_net::tls::issue::Authority;

    use super::*;

    fn config(listen: &str, etcd_listen: &str) -> Config {
        let peer = "127.0.0.1:7101".parse().unwrap();
        let mut config = Config::new(1, "x".into(), listen.parse().unwrap(), peer);
        config.etcd_listen = Some(etcd_listen.parse().unwrap());
        config
    }

    #[test]
    fn the_url_for_etcd_has_a_host_that_reaches_the_listener_and_fits_its_certificate() {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::open(dir.path()).unwrap();
        for (listen, etcd_listen, certified, expected, fits) in [
            (
                "10.0.0.1:7001",
                "10.0.0.1:2379",
                "db.example",
                "db.example",
                true,
            ),
            (
                "10.0.0.1:7001",
                "10.0.0.1:2379",
                "10.0.0.1",
                "10.0.0.1",
                true,
            ),
            (
                "10.0.0.1:7001",
                "10.0.0.1:2379",
                "other.example",
                "db.example",
                false,
            ),
            (
                "10.0.0.1:7001",
                "0.0.0.0:2379",
                "db.example",
                "db.example",
                true,
            ),
            (
                "10.0.0.1:7001",
                "10.0.0.2:2379",
                "db.example",
                "10.0.0.2",
                false,
            ),
            ("10.0.0.1:7001", "[::1]:2379", "::1", "[::1]", true),
        ] {
            let issued = authority.issue(1, &[certified.to_owned()], 1).unwrap();
            let (cert, key, ca) = (issued.cert, issued.key, dir.path().join("ca.pem"));
            let tls = NodeTls::load(TlsFiles { cert, key, ca }, None, 1, false).unwrap();
            let (config, address) = (config(listen, etcd_listen), etcd_listen.parse().unwrap());
            let url = config.etcd_url("https://db.example:7001", address, Some(&tls));
            assert_eq!(url, format!("https://{expected}:2379"));
            assert_eq!(is_covered(&url, Side::Etcd, Some(&tls)), fits, "{url}");
        }
    }

    #[test]
    fn an_advertised_url_is_checked_and_wins() {
        let mut config = config("127.0.0.1:7001", "127.0.0.1:2379");
        for wrong in [
            "db.example:2379",
            "http://db.example/v3",
            "http://a:b@db.example",
        ] {
            config.advertise_etcd_url = Some(wrong.to_owned());
            assert!(config.check().is_err(), "{wrong}");
        }
        config.advertise_etcd_url = Some("http://db.example:32379/".to_owned());
        config.check().unwrap();
        let address = config.etcd_listen.take().unwrap();
        let url = config.etcd_url("http://127.0.0.1:7001", address, None);
        assert_eq!(url, "http://db.example:32379");
        assert!(config.check().is_err());
    }
}
