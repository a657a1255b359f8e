//! Decides where a token may travel without encryption. Everyone on the way could read it, and then use it.

use std::net::IpAddr;

/// The addresses without `https://` to which a client sends a token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PlainToken {
    /// None. A client that expects encryption meets such an address only by mistake.
    Nowhere,
    /// Those of this machine.
    #[default]
    ToLoopback,
    /// All, because the user says that something else protects the network.
    Anywhere,
}

impl PlainToken {
    /// Returns the rule for a client. It `encrypts` if it has a certificate authority or an endpoint with `https://`.
    pub fn of(encrypts: bool, is_network_trusted: bool) -> PlainToken {
        if encrypts {
            PlainToken::Nowhere
        } else if is_network_trusted {
            PlainToken::Anywhere
        } else {
            PlainToken::ToLoopback
        }
    }

    /// Checks an address as [`super::authority`] returns it.
    ///
    /// # Errors
    /// If no token may be sent there.
    pub fn check(self, address: &str) -> Result<(), String> {
        let remedy = match self {
            _ if address.starts_with("https://") => return Ok(()),
            PlainToken::Anywhere => return Ok(()),
            PlainToken::ToLoopback if is_loopback(address) => return Ok(()),
            PlainToken::ToLoopback => {
                "write https://, or set --insecure-plain-token (in Rust, insecure_plain_token) if a VPN protects the network"
            }
            PlainToken::Nowhere => {
                "a client with a certificate authority or an encrypted endpoint needs https:// in every URL"
            }
        };
        Err(format!(
            "http://{address} would get the token in plain text: {remedy}"
        ))
    }
}

/// Only the text counts, because a name server could change its answer before the connection is made.
fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || ip.is_ok_and(|ip| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_leaves_the_machine_only_encrypted() {
        let permits = |rule: PlainToken, address| rule.check(address).is_ok();
        for address in ["127.0.0.1:1", "127.8.0.2:1", "[::1]:1", "LocalHost:1"] {
            assert!(permits(PlainToken::of(false, false), address), "{address}");
            assert!(!permits(PlainToken::of(true, true), address), "{address}");
        }
        for address in ["192.0.2.1:1", "127.0.0.1.example:1", "localhost.example:1"] {
            assert!(!permits(PlainToken::of(false, false), address), "{address}");
            assert!(permits(PlainToken::of(false, true), address), "{address}");
        }
        assert!(permits(PlainToken::Nowhere, "https://db.example:1"));
    }
}
