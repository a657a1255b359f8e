//! The list of hosts in the setting `join`. The nodes on these hosts form a cluster by themselves, or join the existing one.
//!
//! All hosts can have the same list. Each node then finds its own entry, and with it its node id.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs, UdpSocket};

use anyhow::Context;
use quorate_client::refuse_password;
use rustix::system::uname;

use super::Config;

/// An entry of the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedHost {
    /// Id of the node on this host.
    pub id: u64,
    /// Host name or IPv4 address.
    pub host: String,
    /// Port of the client listener.
    pub port: u16,
}

impl fmt::Display for ListedHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}:{}", self.id, self.host, self.port)
    }
}

/// The list of hosts, ordered by node id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostList(Vec<ListedHost>);

impl HostList {
    /// Parses a list such as `db-1.example,db-2.example:7001,7=10.0.0.7`. Hosts without a port get `port`.
    ///
    /// # Errors
    /// If an entry is invalid or has no id, or two entries have the same id or the same address.
    pub fn parse(text: &str, port: u16) -> Result<HostList, String> {
        refuse_password(text)?;
        let entries = text
            .split(',')
            .map(|entry| parse_entry(entry.trim(), port))
            .collect::<Result<Vec<_>, _>>()?;
        // Kubernetes numbers its hosts from 0, but node ids begin with 1. Hosts with an explicit id count as well, so that the
        // ids of the others do not change when one host gets an explicit id.
        let counts_from_zero = entries.iter().any(|(_, host, _)| ordinal(host) == Some(0));
        let mut hosts: BTreeMap<u64, ListedHost> = BTreeMap::new();
        for (id, host, port) in entries {
            let derived = || ordinal(&host).map(|ordinal| ordinal + u64::from(counts_from_zero));
            let id = id.or_else(derived).ok_or_else(|| {
                format!("{host:?} has no node id: write it as ID={host}, or use names that end in a number, such as db-1")
            })?;
            if let Some(other) = hosts.values().find(|other| {
                other.id == id || (other.port == port && other.host.eq_ignore_ascii_case(&host))
            }) {
                return Err(match other.id == id {
                    true => format!(
                        "{} and {host} both have node id {id}: write ID=HOST for one of them",
                        other.host
                    ),
                    false => format!("{host}:{port} is listed twice"),
                });
            }
            hosts.insert(id, ListedHost { id, host, port });
        }
        Ok(HostList(hosts.into_values().collect()))
    }

    /// Returns all hosts, ordered by node id.
    pub fn hosts(&self) -> &[ListedHost] {
        &self.0
    }

    /// Returns the entry of node `id`.
    pub fn get(&self, id: u64) -> Option<&ListedHost> {
        self.0.iter().find(|host| host.id == id)
    }

    /// Finds the entry of this machine. `listen` is the address of the client listener. Its port distinguishes several nodes on
    /// one machine.
    ///
    /// # Errors
    /// If no entry or more than one belongs to this machine.
    pub fn find_own(&self, listen: SocketAddr) -> Result<&ListedHost, String> {
        let name = uname().nodename().to_string_lossy().into_owned();
        self.find(&name, listen.port(), |host| is_local(host, listen))
    }

    fn find(
        &self,
        name: &str,
        port: u16,
        is_local: impl Fn(&ListedHost) -> bool,
    ) -> Result<&ListedHost, String> {
        let candidates = || self.0.iter().filter(|host| host.port == port);
        let mut own: Vec<_> = candidates()
            .filter(|host| is_same_name(&host.host, name))
            .collect();
        if own.is_empty() {
            own = candidates().filter(|host| is_local(host)).collect();
        }
        match own.as_slice() {
            [only] => Ok(only),
            [] => Err(format!(
                "no host in the list is this machine ({name}) with client port {port}: add it to the list, or set node_id"
            )),
            [first, second, ..] => Err(format!(
                "both {first} and {second} can be this machine ({name}): set node_id"
            )),
        }
    }
}

impl Config {
    /// Returns the hosts in the setting `join`, if it is set.
    ///
    /// # Errors
    /// If the list is invalid.
    pub fn host_list(&self) -> anyhow::Result<Option<HostList>> {
        let parsed = self
            .join
            .as_ref()
            .map(|text| HostList::parse(text, self.listen.port()));
        parsed
            .transpose()
            .map_err(anyhow::Error::msg)
            .context("--join")
    }

    /// Completes the settings from the list of hosts: the node id, and the addresses that this node announces. `known_id` is the
    /// id in the data directory, if that belongs to a cluster.
    ///
    /// # Errors
    /// If the node has no id, and the list does not give it one.
    pub fn complete(mut self, known_id: Option<u64>) -> anyhow::Result<Config> {
        let Some(hosts) = self.host_list()? else {
            return Ok(self);
        };
        if self.node_id == 0 {
            self.node_id = match known_id {
                Some(id) => id,
                None => {
                    let own = hosts.find_own(self.listen);
                    own.map_err(anyhow::Error::msg).context("--join")?.id
                }
            };
        }
        if let Some(own) = hosts.get(self.node_id) {
            let (scheme, host) = (self.scheme(), &own.host);
            let url = || format!("{scheme}://{host}:{}", own.port);
            self.advertise_client_url.get_or_insert_with(url);
            let peer = || format!("{host}:{}", self.peer_listen.port());
            self.advertise_peer.get_or_insert_with(peer);
        }
        Ok(self)
    }
}

/// Parses `[ID=]HOST[:PORT]`.
fn parse_entry(entry: &str, port: u16) -> Result<(Option<u64>, String, u16), String> {
    let wrong = |why: &str| format!("{entry:?} {why}");
    let (id, place) = match entry.split_once('=') {
        Some((id, place)) => {
            let id = id.parse::<u32>().ok().filter(|id| *id > 0);
            let id = id.ok_or_else(|| wrong("does not begin with a node id from 1 on"))?;
            (Some(u64::from(id)), place)
        }
        None => (None, entry),
    };
    let (host, port) = match place.split_once(':') {
        Some((host, port)) => {
            let port = port.parse().ok().filter(|port| *port > 0);
            (host, port.ok_or_else(|| wrong("has no valid port"))?)
        }
        None => (place, port),
    };
    let is_name = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
    match !host.is_empty() && host.chars().all(is_name) {
        true => Ok((id, host.to_owned(), port)),
        false => Err(wrong(
            "is not a host name or IPv4 address with an optional port, such as db-1.example:7001",
        )),
    }
}

/// Returns the number at the end of the first label of a host name, such as 1 for `db-1.example`.
fn ordinal(host: &str) -> Option<u64> {
    if host.parse::<IpAddr>().is_ok() {
        return None;
    }
    let label = host.split('.').next()?;
    let digits = label.trim_end_matches(|c: char| c.is_ascii_digit()).len();
    // The API accepts ids with up to 32 bits, and one is added to the ordinal if the hosts count from 0.
    let ordinal = label[digits..].parse::<u32>().ok();
    ordinal.filter(|id| *id < u32::MAX).map(u64::from)
}

/// Returns whether two host names are the same. If one of them has no domain, only the first labels count.
fn is_same_name(one: &str, other: &str) -> bool {
    let label = |name: &str| name.split('.').next().unwrap_or(name).to_ascii_lowercase();
    let is_short = !one.contains('.') || !other.contains('.');
    one.eq_ignore_ascii_case(other) || (is_short && label(one) == label(other))
}

/// Returns whether `host` has an address of this machine. If the node listens on a single address, only that one counts.
fn is_local(host: &ListedHost, listen: SocketAddr) -> bool {
    let Ok(mut found) = (host.host.as_str(), host.port).to_socket_addrs() else {
        return false;
    };
    found.any(|address| match listen.ip().is_unspecified() {
        // The system binds a socket only to addresses of this machine. Nothing is sent.
        true => UdpSocket::bind((address.ip(), 0)).is_ok(),
        false => address.ip() == listen.ip(),
    })
}

#[cfg(test)]
mod tests;
