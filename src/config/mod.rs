//! The settings of a node. [`Config`] has all of them, with the options of each layer, such as consensus and storage.
//!
//! [`settings`] is the table of all settings. [`sources`] reads their values from files, the environment and flags.

pub(crate) mod cgroup;
mod election_times;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub mod join;
pub(crate) mod memory;
mod profile;
pub mod settings;
pub mod sources;
#[cfg(test)]
mod tests;
pub(crate) mod urls;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{PathBuf, absolute};
use std::time::Duration;

use anyhow::{Context, bail};
use quorate_backup::{BackupOptions, Location};
use quorate_client::{authority, refuse_password};
use quorate_net::tls::{NodeTls, TlsFiles};
use quorate_server::{AccessRules, TokenRule, listener};

/// The part of the memory budget that no setting changes, in bytes:
///
/// - The memtables of RocksDB, which are flushed at 96 MiB. If the disk falls far behind, they grow to 240 MiB.
/// - The program, its threads and connections, and free memory that the allocator keeps.
/// - The values that recent entries have overwritten, which get 32 MiB even in a small `state_cache_bytes`.
/// - Buffers for replication, entries that wait to be applied, snapshots, backups, archiving and the checks for damage.
///
/// The budget does not cover the two bytes for each account, which stay in memory whatever the settings are.
pub const BESIDE_BYTES: u64 = 384 << 20;

/// The settings of a node.
#[derive(Clone, Debug)]
pub struct Config {
    /// Id of the node. No other node of the cluster may ever have used it. If it is 0, the node finds its id in `join`.
    pub node_id: u64,
    /// Hosts with which a new node forms a cluster, or whose cluster it joins.
    pub join: Option<String>,
    /// Directory for all durable data of the node.
    pub data_dir: PathBuf,
    /// Address of the client listener.
    pub listen: SocketAddr,
    /// Address of the peer listener.
    pub peer_listen: SocketAddr,
    /// Address of the listener for clients of etcd, if there is one.
    pub etcd_listen: Option<SocketAddr>,
    /// Base URL that clients and other nodes use for the client listener. If absent, it is derived from the address of
    /// the listener.
    pub advertise_client_url: Option<String>,
    /// `host:port` that other nodes use for the peer listener. If absent, the address of the listener is used.
    pub advertise_peer: Option<String>,
    /// Files with the certificates of this node. If the paths are empty, connections are not encrypted.
    pub tls: TlsFiles,
    /// Also allows connections without TLS, although this node has a certificate.
    pub tls_accept_plain: bool,
    /// Allows listeners that other machines can reach without encryption and without tokens.
    pub insecure_no_auth: bool,
    /// Requires tokens even if only this machine can reach the client listener, or `insecure_no_auth` is set.
    pub require_tokens: bool,
    /// Format of the log output.
    pub log_format: LogFormat,
    /// Options for consensus.
    pub raft: quorate_raft::Options,
    /// Options for the write-ahead log.
    pub log: quorate_storage::log::LogOptions,
    /// Options for the database that contains the ledgers and the key-value store.
    pub state: quorate_storage::state::StateOptions,
    /// Limits on client connections.
    pub clients: listener::ConnectionLimits,
    /// Limits on peer connections.
    pub peers: listener::ConnectionLimits,
    /// Limits on client requests.
    pub requests: quorate_server::Limits,
    /// If set, the node writes a log line for each client request.
    pub request_log: bool,
    /// Number of worker threads. 0 means one per core.
    pub workers: usize,
    /// Time limits for a graceful stop.
    pub stop: Stop,
    /// Separate files for the listener for clients of etcd. A client certificate of this authority
    /// names its user by the common name. If the paths are empty, the listener uses [`Config::tls`].
    pub etcd_tls: TlsFiles,
    /// URL of the listener for clients of etcd in the list of members. If absent, it is derived from the client URL or the listener.
    pub advertise_etcd_url: Option<String>,
    /// Continuous backups.
    pub backup: BackupOptions,
    /// Name of the group of machines that can fail together with this one. Empty if there is none.
    pub zone: String,
    /// The leader hands over to a healthy voter with a higher priority.
    pub leader_priority: u64,
    /// The memory that the node may use, in bytes. The node warns if its settings need more. [`sources::Given`] also shrinks the
    /// caches that are not set, so that they fit.
    pub memory_max: Option<u64>,
}

/// Format of the lines that a node logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line, with all fields.
    Json,
}

impl LogFormat {
    /// Names of the formats in settings, in the order of the variants.
    pub const NAMES: &'static [&'static str] = &["text", "json"];
}

/// Time limits for the steps of a graceful stop.
#[derive(Clone, Copy, Debug)]
pub struct Stop {
    /// Time limit for the transfer of leadership to another node.
    pub hand_over: Duration,
    /// Time for clients to close their connections themselves. During this time, every response asks the client to do
    /// so. Afterwards, the node closes idle connections.
    pub polite: Duration,
    /// Time limit for responding to the requests that are still in progress.
    pub drain: Duration,
    /// Time limit for the writes that are in progress while consensus stops. Closing the database and the log may take
    /// up to ten more seconds.
    pub shutdown: Duration,
}

impl Config {
    /// Creates a configuration. All settings that are not parameters get their default values.
    pub fn new(
        node_id: u64,
        data_dir: PathBuf,
        listen: SocketAddr,
        peer_listen: SocketAddr,
    ) -> Config {
        Config {
            node_id,
            join: None,
            data_dir,
            listen,
            peer_listen,
            etcd_listen: None,
            advertise_client_url: None,
            advertise_peer: None,
            tls: TlsFiles::default(),
            tls_accept_plain: false,
            insecure_no_auth: false,
            require_tokens: false,
            log_format: LogFormat::Text,
            raft: quorate_raft::Options::default(),
            log: quorate_storage::log::LogOptions::default(),
            state: quorate_storage::state::StateOptions::default(),
            clients: listener::ConnectionLimits::default(),
            peers: listener::ConnectionLimits::peers(),
            requests: quorate_server::Limits::default(),
            request_log: false,
            workers: 0,
            stop: Stop {
                hand_over: Duration::from_secs(5),
                polite: Duration::from_secs(1),
                drain: Duration::from_secs(10),
                shutdown: Duration::from_secs(60),
            },
            etcd_tls: TlsFiles::default(),
            advertise_etcd_url: None,
            backup: BackupOptions::default(),
            zone: String::new(),
            leader_priority: 0,
            memory_max: None,
        }
    }

    /// Returns the default settings. Settings without a default contain placeholders.
    fn unset() -> Config {
        let nowhere = SocketAddr::from(([127, 0, 0, 1], 0));
        Config::new(0, PathBuf::new(), nowhere, nowhere)
    }

    /// Checks that the settings do not contradict each other, and that they do not expose data to other machines.
    ///
    /// # Errors
    /// If a listener is reachable from other machines without encryption or `insecure_no_auth`, or settings contradict each other.
    pub fn check(&self) -> anyhow::Result<()> {
        self.check_etcd_tls()?;
        self.check_etcd_url()?;
        self.check_backup_paths()?;
        if self.node_id == 0 && self.join.is_none() {
            bail!("node id 0 is reserved: use 1 or more");
        }
        self.host_list()?;
        check_together(&self.tls, "--tls")?;
        let mut listeners = vec![
            ("--listen", self.listen),
            ("--peer-listen", self.peer_listen),
        ];
        listeners.extend(self.etcd_listen.map(|address| ("--etcd-listen", address)));
        for (place, &(what, address)) in listeners.iter().enumerate() {
            let is_protected = self.insecure_no_auth || self.needs_encryption();
            if !is_protected && !address.ip().is_loopback() {
                bail!(
                    "{what} {address} is reachable from other machines, so it needs encryption: set --tls-cert, --tls-key and \
                     --tls-ca (`quorate certs` creates the files), and do not set --tls-accept-plain. Or listen on 127.0.0.1. \
                     With --insecure-no-auth, any client that connects can move money"
                );
            }
            if let Some((other, at)) = listeners[..place]
                .iter()
                .find(|(_, at)| overlap(*at, address))
            {
                bail!("{other} {at} and {what} {address} need different ports");
            }
        }
        // The addresses of this machine may be absent in a file for several nodes, see `check_addresses`.
        let local = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        self.member(local(self.listen.port()), local(self.peer_listen.port()))?;
        let raft = &self.raft;
        if raft.heartbeat.is_zero() || raft.heartbeat * 2 > raft.election_min {
            bail!(
                "--heartbeat {:?} must be above zero and at most half of --election-min {:?}: one lost \
                 heartbeat must not cause an election",
                raft.heartbeat,
                raft.election_min
            );
        }
        if raft.election_min >= raft.election_max {
            bail!(
                "--election-min {:?} must be below --election-max {:?}: equal timeouts split votes",
                raft.election_min,
                raft.election_max
            );
        }
        if raft.quorum_loss_probe < raft.election_max * 2 {
            bail!(
                "--quorum-loss-probe {:?} must be at least twice --election-max {:?}: another node needs that long to be elected",
                raft.quorum_loss_probe,
                raft.election_max
            );
        }
        raft.check()?;
        let requests = &self.requests;
        let largest = requests.batch_body_bytes_max.max(requests.body_bytes_max);
        if requests.bodies_bytes_max < largest {
            bail!(
                "--bodies-bytes-max must be at least {largest} bytes, the maximum size of one body"
            );
        }
        if requests.bodies_bytes_max < requests.page_bytes_max {
            bail!(
                "--bodies-bytes-max must be at least --page-bytes-max, which is {} bytes",
                requests.page_bytes_max
            );
        }
        if requests.timeout_default > requests.timeout_max {
            bail!(
                "--timeout-default {:?} must not be above --timeout-max {:?}",
                requests.timeout_default,
                requests.timeout_max
            );
        }
        Ok(())
    }

    fn check_backup_paths(&self) -> anyhow::Result<()> {
        if let Some(Location::Directory(target)) = &self.backup.target
            && let (Ok(target), Ok(data)) = (absolute(target), absolute(&self.data_dir))
            && target.starts_with(data)
        {
            bail!("--backup-target must be outside --data-dir, or both are lost together");
        }
        if let (Some(Location::Directory(target)), Some(keys)) =
            (&self.backup.target, &self.backup.key_file)
            && let (Ok(target), Ok(keys)) = (absolute(target), absolute(keys))
            && keys.starts_with(target)
        {
            bail!("--backup-key-file must be outside --backup-target, or it protects nothing");
        }
        Ok(())
    }

    fn check_etcd_tls(&self) -> anyhow::Result<()> {
        if !self.has_etcd_tls() {
            return Ok(());
        }
        check_together(&self.etcd_tls, "--etcd-tls")?;
        if self.etcd_listen.is_none() {
            bail!("--etcd-tls-cert, --etcd-tls-key and --etcd-tls-ca need --etcd-listen");
        }
        if !self.needs_encryption() {
            bail!(
                "--etcd-tls-ca needs --tls-cert, --tls-key and --tls-ca (`quorate certs` creates \
                 the files), without --tls-accept-plain: the leader accepts the user of a \
                 forwarded write only from a node with a certificate"
            );
        }
        if self.insecure_no_auth {
            bail!(
                "--etcd-tls-ca requires a certificate or a token of every client: remove \
                 --insecure-no-auth"
            );
        }
        Ok(())
    }

    fn has_etcd_tls(&self) -> bool {
        self.etcd_tls != TlsFiles::default()
    }

    /// Checks that the settings contain the addresses that this node must announce.
    ///
    /// # Errors
    /// See [`Config::member`].
    pub fn check_addresses(&self) -> anyhow::Result<()> {
        // A node without an id finds its addresses in the list of hosts when it starts.
        if self.node_id == 0 {
            return Ok(());
        }
        let node = self.clone().complete(None)?;
        node.member(self.listen, self.peer_listen).map(drop)
    }

    /// Returns the scheme of this node's client URL.
    fn scheme(&self) -> &'static str {
        match self.needs_encryption() {
            true => "https",
            false => "http",
        }
    }

    /// Returns whether this node has a certificate.
    fn is_encrypted(&self) -> bool {
        !self.tls.cert.as_os_str().is_empty()
    }

    /// Returns whether this node refuses connections without encryption.
    pub(crate) fn needs_encryption(&self) -> bool {
        self.is_encrypted() && !self.tls_accept_plain
    }

    /// Returns which requests need a token. A node that other machines can reach requires tokens, unless `insecure_no_auth` is
    /// set. An authority for clients of etcd would protect nothing if any listener served the same keys to everyone.
    pub fn access_rules(&self) -> AccessRules {
        let mut listeners = self.etcd_listen.iter().chain([&self.listen]);
        let is_local = listeners.all(|address| address.ip().is_loopback());
        let is_exposed = !is_local && !self.insecure_no_auth;
        // `quorate dev` sets `insecure_no_auth` by itself to listen in a container, so its user has not asked for that.
        let is_opened = self.insecure_no_auth && self.raft.laboratory.is_none();
        let tokens = if self.require_tokens || self.has_etcd_tls() || is_exposed {
            TokenRule::Always
        } else if is_opened {
            TokenRule::Never
        } else {
            TokenRule::OnceIssued
        };
        AccessRules {
            tokens,
            is_local,
            checks_host: !self.insecure_no_auth,
        }
    }

    /// Loads the certificates of this node, if it has any.
    ///
    /// # Errors
    /// If a file is missing or invalid.
    pub fn load_tls(&self) -> anyhow::Result<Option<NodeTls>> {
        if !self.is_encrypted() {
            return Ok(None);
        }
        let etcd = self.has_etcd_tls().then(|| self.etcd_tls.clone());
        let loaded = NodeTls::load(self.tls.clone(), etcd, self.node_id, self.tls_accept_plain);
        Ok(Some(loaded.map_err(anyhow::Error::msg)?))
    }

    /// Returns the addresses that this node announces to clients and to other nodes. `client` and `peer` are the
    /// addresses of its two listeners.
    ///
    /// # Errors
    /// If a listener is bound to all addresses of the machine and the settings do not specify an address to announce,
    /// or if the client URL is invalid.
    pub fn member(
        &self,
        client: SocketAddr,
        peer: SocketAddr,
    ) -> anyhow::Result<quorate_raft::Member> {
        let named = |flag: &str, address: SocketAddr| match address.ip().is_unspecified() {
            true => bail!(
                "this node listens on all addresses: set {flag} to the address that other machines use"
            ),
            false => Ok(address.to_string()),
        };
        let client_url = match &self.advertise_client_url {
            Some(url) => url.trim_end_matches('/').to_owned(),
            None => {
                let address = named("--advertise-client-url", client)?;
                format!("{}://{address}", self.scheme())
            }
        };
        authority(&client_url)
            .map_err(anyhow::Error::msg)
            .context("--advertise-client-url")?;
        if !self.is_encrypted() && client_url.starts_with("https://") {
            bail!(
                "--advertise-client-url {client_url} needs --tls-cert, --tls-key and --tls-ca: the nodes could not forward \
                 requests to each other"
            );
        }
        if self.needs_encryption() && !client_url.starts_with("https://") {
            bail!(
                "--advertise-client-url {client_url} must begin with https://, because this node accepts only encrypted \
                 connections"
            );
        }
        refuse_password(self.advertise_peer.as_deref().unwrap_or_default())
            .map_err(anyhow::Error::msg)
            .context("--advertise-peer")?;
        let peer_addr = match &self.advertise_peer {
            Some(address) if has_port(address) => address.clone(),
            Some(address) => bail!("--advertise-peer {address} has no port: write HOST:PORT"),
            None => named("--advertise-peer", peer)?,
        };
        Ok(quorate_raft::Member {
            peer_addr,
            client_url,
            ..quorate_raft::Member::default()
        })
    }
}

/// Checks that all or none of `files` are set. Their flags begin with `prefix`.
fn check_together(files: &TlsFiles, prefix: &str) -> anyhow::Result<()> {
    let TlsFiles { cert, key, ca } = files;
    let unset = [cert, key, ca].map(|path| path.as_os_str().is_empty());
    if unset.contains(&true) && unset.contains(&false) {
        bail!("set {prefix}-cert, {prefix}-key and {prefix}-ca together, or none of them");
    }
    Ok(())
}

/// Returns whether the system would refuse one of two listeners because of the other one.
fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let covers = |all: IpAddr, ip: IpAddr| {
        all == ip || all.is_unspecified() && (all.is_ipv6() || ip.is_ipv4())
    };
    let (a, b) = (one.ip(), other.ip());
    one.port() != 0 && one.port() == other.port() && (covers(a, b) || covers(b, a))
}

fn has_port(address: &str) -> bool {
    let port = address.rsplit_once(':').map(|(_, port)| port.parse());
    port.is_some_and(|port: Result<u16, _>| port.is_ok())
}
