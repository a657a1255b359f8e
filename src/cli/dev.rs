//! The command `quorate dev`, which runs a local cluster without any configuration.
//!
//! Each node is a separate `quorate serve` process, so that a user can kill one and watch the others take over.

mod laboratory;
mod node;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use clap::builder::PossibleValuesParser;
use clap::{Args, value_parser};
use parking_lot::Mutex;
use quorate_client::cluster::NewMember;
use quorate_client::{Ask, Client, Options};
use quorate_storage::directory;
use tempfile::TempDir;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

use super::Global;
use super::arguments::{new_path, temporary_dir};
use super::output::{Exit, Failure, Result, at, print};
use crate::config::LogFormat;
use laboratory::LaboratoryServer;
use node::DevNode;

/// Default client port of node 1. All other commands use this port if the user names no endpoint.
const PORT_DEFAULT: u16 = 7001;
/// Difference between the peer port and the client port of a node.
const PEER_OFFSET: u16 = 100;
/// Time limit for all nodes to become ready.
const START_MAX: Duration = Duration::from_secs(60);
/// Interval at which the command checks the processes of the nodes, and whether a node is ready.
const POLL: Duration = Duration::from_millis(10);
/// Name of the file that stores the number of nodes and the client port of node 1.
const LAYOUT: &str = "dev-cluster";

/// Run a cluster on this machine, for development.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate dev
  quorate dev --nodes 3 --data-dir ./cluster

Settings of the nodes come from the environment, such as QUORATE_STATE_CACHE_BYTES=1GiB. Ctrl-C stops all nodes.")]
pub struct Dev {
    /// Number of nodes: 1, or 3 to see replication and failover [default: 1, or as in the data directory].
    #[arg(long, value_parser = ["1", "3"])]
    nodes: Option<String>,
    /// Directory that keeps the data [default: a temporary one, deleted at the end].
    #[arg(long, value_name = "DIR", value_parser = new_path())]
    data_dir: Option<PathBuf>,
    /// Client port of node 1. The other nodes have the next ports, and peer ports are 100 higher [default: 7001, or as in the
    /// data directory].
    #[arg(long, value_parser = value_parser!(u16).range(1..=65_000))]
    port: Option<u16>,
    /// Format of the logs of the nodes [default: text].
    #[arg(long, value_name = "WORD", value_parser = PossibleValuesParser::new(LogFormat::NAMES))]
    log_format: Option<String>,
}

/// The number of nodes, and the client port of node 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Layout {
    nodes: u16,
    port: u16,
}

impl Layout {
    /// Returns the client address and the peer address of node `id`.
    fn addresses(self, id: u16) -> (SocketAddr, SocketAddr) {
        let client = self.port + id - 1;
        let local = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        (local(client), local(client + PEER_OFFSET))
    }

    fn ids(self) -> impl Iterator<Item = u16> {
        1..=self.nodes
    }

    /// Returns the node id of each client address and each peer address.
    fn by_address(self) -> BTreeMap<SocketAddr, u64> {
        let both = |id| {
            let (client, peer) = self.addresses(id);
            [(client, id.into()), (peer, id.into())]
        };
        self.ids().flat_map(both).collect()
    }

    fn members(self) -> Vec<NewMember> {
        let member = |id| {
            let (client, peer) = self.addresses(id);
            NewMember {
                id: id.into(),
                peer_addr: peer.to_string(),
                client_url: format!("http://{client}"),
            }
        };
        self.ids().map(member).collect()
    }

    /// Fails if another program listens on one of the ports.
    fn check_ports(self) -> Result {
        for id in self.ids() {
            let (client, peer) = self.addresses(id);
            for address in [client, peer] {
                TcpListener::bind(address).map_err(|error| {
                    Failure::usage(format!(
                        "cannot listen on {address}: {error}\nIf another cluster runs there, choose other ports, such as --port {}",
                        self.port.saturating_add(1000).min(65_000)
                    ))
                })?;
            }
        }
        Ok(())
    }

    fn parse(text: &str) -> Option<Layout> {
        let (nodes, port) = text.trim().split_once(' ')?;
        Some(Layout {
            nodes: nodes.parse().ok()?,
            port: port.parse().ok()?,
        })
    }
}

impl Dev {
    /// Runs the cluster until a signal stops it or all nodes have failed.
    pub async fn run(self, global: &Global) -> Result {
        let failed = |error: io::Error| Failure::refused(format!("starting: {error}"));
        let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
        let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
        let mut hang_up = signal(SignalKind::hangup()).map_err(failed)?;
        let data = Data::open(self.data_dir.as_deref())?;
        let layout = self.layout(&data.dir)?;
        layout.check_ports()?;
        data.write(layout)?;

        let format = self.log_format.as_ref();
        let log: Vec<String> = [format!("--log={}", global.log)]
            .into_iter()
            .chain(format.map(|format| format!("--log-format={format}")))
            .collect();
        let listener = laboratory::listen().await.map_err(failed)?;
        let port = listener.local_addr().map_err(failed)?;
        let node = |id| DevNode::new(id, &data.dir, layout.addresses(id), port, &log);
        let nodes: BTreeMap<u64, DevNode> = layout.ids().map(|id| (id.into(), node(id))).collect();
        let nodes = Arc::new(Mutex::new(nodes));
        let laboratory = LaboratoryServer::new(listener, layout.by_address(), nodes.clone());
        tokio::spawn(Arc::new(laboratory).run());
        let begun = Instant::now();
        let (mut is_forming, mut is_stopping, mut failure) = (true, false, None);
        let formed = form(layout);
        tokio::pin!(formed);
        loop {
            let mut stops = tokio::select! {
                formed = &mut formed, if is_forming => {
                    is_forming = false;
                    match formed {
                        Ok(()) => {
                            print(&welcome(layout, &data, begun.elapsed()));
                            false
                        }
                        Err(why) => {
                            failure.get_or_insert(why);
                            // A second stop would kill the nodes.
                            !is_stopping
                        }
                    }
                }
                _ = interrupt.recv() => true,
                _ = terminate.recv() => true,
                _ = hang_up.recv() => true,
                () = sleep(POLL) => false,
            };
            let mut nodes = nodes.lock();
            let running = nodes.values_mut().filter(|_| !is_stopping);
            for why in running.filter_map(|node| node.step().err()) {
                // A running cluster continues without the failed node. A cluster that is still starting is stopped.
                if is_forming {
                    stops = true;
                    failure.get_or_insert(why);
                } else {
                    why.report();
                    failure.get_or_insert(Failure::refused("a node failed, see above"));
                }
            }
            if stops {
                // The first signal stops the nodes cleanly, the second one kills them.
                nodes.values_mut().for_each(|node| node.stop(is_stopping));
                is_stopping = true;
            }
            let is_last = is_stopping || nodes.values().all(|node| node.has_failed);
            if is_last && nodes.values_mut().all(DevNode::has_ended) {
                return failure.map_or(Ok(()), Err);
            }
        }
    }

    /// Returns the number of nodes and the port from the command line, from the file in `dir`, or else the defaults.
    /// Fails if the command line contradicts the file.
    fn layout(&self, dir: &Path) -> Result<Layout> {
        let path = dir.join(LAYOUT);
        let text = directory::found(fs::read_to_string(&path)).map_err(at(&path))?;
        let damaged = || {
            Failure::refused(format!(
                "{} is damaged: delete it and repeat the options --nodes and --port of the cluster",
                path.display()
            ))
        };
        let kept = text.map(|text| Layout::parse(&text).ok_or_else(damaged));
        let kept = kept.transpose()?;
        let nodes = self.nodes.as_ref().and_then(|nodes| nodes.parse().ok());
        let asked = Layout {
            nodes: nodes.or(kept.map(|kept| kept.nodes)).unwrap_or(1),
            port: self
                .port
                .or(kept.map(|kept| kept.port))
                .unwrap_or(PORT_DEFAULT),
        };
        match kept {
            Some(kept) if kept != asked => Err(Failure::usage(format!(
                "{} contains a cluster with --nodes {} and --port {}: omit both options, or choose another directory",
                dir.display(),
                kept.nodes,
                kept.port
            ))),
            _ => Ok(asked),
        }
    }
}

/// Forms the cluster unless it exists, and waits until every node serves requests.
async fn form(layout: Layout) -> Result {
    let options = Options {
        timeout: START_MAX,
        attempt: START_MAX,
        pause_max: POLL,
        ..Options::default()
    };
    let members = layout.members();
    let urls = members.iter().map(|member| &member.client_url);
    let client = Client::new(&urls.collect::<Vec<_>>(), options).map_err(Failure::refused)?;
    client.init(&members).await?;
    let deadline = Instant::now() + START_MAX;
    for address in client.endpoints() {
        let ready = async || {
            let answer = client.ask_one(address, &Ask::get("/readyz")).await;
            answer.is_ok_and(|answer| answer.status.is_success())
        };
        while !ready().await {
            if Instant::now() > deadline {
                let why = format!(
                    "the node at {address} is not ready after {START_MAX:?}: its log is in the data directory"
                );
                return Err(Failure::new(Exit::Unavailable, why));
            }
            sleep(POLL).await;
        }
    }
    Ok(())
}

/// Returns the message to print once the cluster serves requests.
fn welcome(layout: Layout, data: &Data, took: Duration) -> String {
    let urls: Vec<String> = layout
        .members()
        .into_iter()
        .map(|member| member.client_url)
        .collect();
    // The examples in the message use the path of this program, so that they also work if `quorate` is not installed.
    let program = std::env::args().next();
    let program = program.unwrap_or_else(|| "quorate".to_owned());
    let many = if layout.nodes == 1 { "" } else { "s" };
    let kept = match data.temporary {
        Some(_) => "deleted at the end",
        None => "kept",
    };
    let endpoints = match (layout.nodes, layout.port) {
        (1, PORT_DEFAULT) => String::new(),
        _ => format!("  export QUORATE_ENDPOINTS={}\n", urls.join(",")),
    };
    let laboratory = match layout.nodes {
        1 => String::new(),
        _ => format!(
            "Delay, cut, pause and kill nodes: {url}/console, or {url}/v1/faults with curl.\n",
            url = urls[0]
        ),
    };
    format!(
        "{} node{many} ready after {:.1} s: {}
Data and logs: {} ({kept}). Ctrl-C stops the cluster.
{laboratory}
Try in another terminal:
{endpoints}  {program} ledger create usd --asset USD
  for id in bank alice; do {program} account create $id --ledger usd; done
  {program} transfer send --debit bank --credit alice --amount 12.50\n",
        layout.nodes,
        took.as_secs_f64(),
        urls.join(" "),
        data.dir.display(),
    )
}

/// The directory of the cluster, which contains a directory for each node.
struct Data {
    dir: PathBuf,
    /// Deletes the directory on drop, if it is temporary.
    temporary: Option<TempDir>,
}

impl Data {
    fn open(given: Option<&Path>) -> Result<Data> {
        let place = given.map_or_else(std::env::temp_dir, Path::to_path_buf);
        let temporary = match given {
            Some(dir) => fs::create_dir_all(dir).map(|()| None),
            None => temporary_dir(&place, "quorate-dev-").map(Some),
        };
        let temporary = temporary.map_err(at(&place))?;
        let dir = temporary.as_ref().map_or(&*place, TempDir::path);
        let dir = dir.canonicalize().map_err(at(&place))?;
        Ok(Data { dir, temporary })
    }

    fn write(&self, layout: Layout) -> Result {
        let path = self.dir.join(LAYOUT);
        fs::write(&path, format!("{} {}\n", layout.nodes, layout.port)).map_err(at(&path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_have_neighbouring_ports_and_peer_ports_above_them() {
        let layout = Layout {
            nodes: 3,
            port: 7001,
        };
        let third = &layout.members()[2];
        assert_eq!(third.client_url, "http://127.0.0.1:7003");
        assert_eq!(third.peer_addr, "127.0.0.1:7103");
    }

    #[test]
    fn a_kept_cluster_decides_its_nodes_and_ports() {
        let dir = tempfile::tempdir().unwrap();
        let data = Data::open(Some(dir.path())).unwrap();
        let dev = |nodes: Option<&str>, port| Dev {
            nodes: nodes.map(str::to_owned),
            data_dir: None,
            port,
            log_format: None,
        };
        let kept = Layout {
            nodes: 3,
            port: 9001,
        };
        assert_eq!(
            dev(None, None).layout(&data.dir).unwrap(),
            Layout {
                nodes: 1,
                port: PORT_DEFAULT
            }
        );
        data.write(kept).unwrap();
        assert_eq!(dev(None, None).layout(&data.dir).unwrap(), kept);
        assert_eq!(dev(Some("3"), None).layout(&data.dir).unwrap(), kept);
        assert!(dev(Some("1"), None).layout(&data.dir).is_err());
        assert!(dev(None, Some(7001)).layout(&data.dir).is_err());
    }

    #[test]
    fn a_taken_port_is_named_with_a_remedy() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = taken.local_addr().unwrap().port();
        let refused = Layout { nodes: 1, port }.check_ports().unwrap_err();
        let why = format!("{refused:?}");
        assert!(
            why.contains(&port.to_string()) && why.contains("--port"),
            "{why}"
        );
    }
}
