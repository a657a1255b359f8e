//! The command `quorate dev`, which runs a local cluster without any configuration.
//!
//! Each node is a separate `quorate serve` process, so that a user can kill one and watch the others take over.

mod laboratory;
mod layout;
mod node;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use clap::builder::PossibleValuesParser;
use clap::{Args, value_parser};
use parking_lot::Mutex;
use quorate_client::{Ask, Client, Options};
use quorate_storage::directory;
use serde::Serialize;
use tempfile::TempDir;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

use super::Global;
use super::arguments::{new_path, temporary_dir};
use super::format::Format;
use super::output::{Exit, Failure, Result, at, note, print};
use crate::config::settings::SETTINGS;
use crate::config::sources::{FILE_ENV, Given, Origin};
use crate::config::{LogFormat, cgroup};
use laboratory::LaboratoryServer;
use layout::{LOCAL, Layout, PORT_MAX, host_of};
use node::{DevNode, POLL};

/// Default client port of node 1. All other commands use this port if the user names no endpoint.
const PORT_DEFAULT: u16 = 7001;
/// Time limit for all nodes to become ready.
const START_MAX: Duration = Duration::from_secs(60);
/// The smallest value of the setting `memory_max`, in MiB.
const MEMORY_MIB_MIN: u64 = 64;
/// Name of the file that stores the [`Layout`].
const LAYOUT: &str = "dev-cluster";
/// Name of the file that stores how far the clock was moved.
const CLOCK: &str = "dev-clock";

/// Run a cluster on this machine, for development.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate dev
  quorate dev --nodes 3 --data-dir ./cluster
  quorate dev --port 0 --output json

With --output json, the only output is one line with the URLs of the nodes, once they are ready.
POST /v1/clock/advance with {\"by\": \"7d\"} moves the clock of the cluster forward.
Settings of the nodes come from the environment, such as QUORATE_STATE_CACHE_BYTES=1GiB. Those for the directory, the id, the
addresses and `join` are refused, because the command chooses them. Ctrl-C stops all nodes.")]
pub struct Dev {
    /// Number of nodes: 1, or 3 to see replication and failover [default: 1, or as in the data directory].
    #[arg(long, value_parser = ["1", "3"])]
    nodes: Option<String>,
    /// Directory that keeps the data [default: a temporary one, deleted at the end].
    #[arg(long, value_name = "DIR", value_parser = new_path())]
    data_dir: Option<PathBuf>,
    /// Client port of node 1, or 0 for a free one. The other nodes have the next ports, and peer ports are 100 higher [default: 7001,
    /// or as in the data directory].
    #[arg(long, value_parser = value_parser!(u16).range(..=i64::from(PORT_MAX)))]
    port: Option<u16>,
    /// Address for clients, such as 0.0.0.0 in a container. Everyone who reaches it can read and change all data [default: 127.0.0.1].
    #[arg(long, env = "QUORATE_DEV_LISTEN", value_name = "IP[:PORT]", value_parser = Listen::parse)]
    listen: Option<Listen>,
    /// Format of the logs of the nodes [default: text].
    #[arg(long, value_name = "WORD", value_parser = PossibleValuesParser::new(LogFormat::NAMES))]
    log_format: Option<String>,
}

/// The value of `--listen`.
#[derive(Clone, Copy, Debug)]
struct Listen {
    ip: IpAddr,
    port: Option<u16>,
}

impl Listen {
    fn parse(text: &str) -> Result<Listen, String> {
        if let Ok(ip) = text.parse() {
            return Ok(Listen { ip, port: None });
        }
        match text.parse::<SocketAddr>() {
            Ok(address) if address.port() <= PORT_MAX => Ok(Listen {
                ip: address.ip(),
                port: Some(address.port()),
            }),
            _ => Err(format!(
                "expected an IP address with an optional port of up to {PORT_MAX}, such as 0.0.0.0 or 127.0.0.1:0"
            )),
        }
    }
}

impl Dev {
    /// Runs the cluster until a signal stops it or all nodes have failed.
    pub async fn run(self, global: &Global) -> Result {
        let failed = |error: io::Error| Failure::refused(format!("starting: {error}"));
        let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
        let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
        let mut hang_up = signal(SignalKind::hangup()).map_err(failed)?;
        self.refuse_foreign_settings()?;
        if let Some(dir) = &self.data_dir {
            directory::keep_private(dir);
        }
        let data = Data::open(self.data_dir.as_deref())?;
        let (listen, asked) = (self.listen_ip(), self.layout(&data.dir)?);
        let (layout, _reserved) = match asked.port {
            0 => asked.with_free_ports(listen)?,
            _ => (asked, Vec::new()),
        };
        layout.check_ports(listen)?;
        data.write(layout)?;
        if !listen.is_loopback() {
            note(&format!(
                "warning: everyone who reaches port {} on {listen} can read and change all data, without a token",
                layout.port
            ));
        }

        let listener = laboratory::listen().await.map_err(failed)?;
        let common = [
            format!("--log={}", global.log),
            format!("--laboratory={}", listener.local_addr().map_err(failed)?),
            format!("--laboratory-clock={}", data.dir.join(CLOCK).display()),
        ];
        let node = |id| DevNode::new(id, &data.dir, [&common, &*self.flags(layout, id)].concat());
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
                            print(&match global.output {
                                Format::Json | Format::Jsonl => ready_line(layout, &data),
                                _ => welcome(layout, &data, begun.elapsed()),
                            });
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

    /// Fails if the environment or its file has a setting that this command decides itself, unless an option overrides it. The user
    /// would believe that the data is kept. Nor is the setting obeyed, because it may be meant for a real node on this machine.
    fn refuse_foreign_settings(&self) -> Result {
        let mut given = Given::default();
        if let Some(file) = std::env::var_os(FILE_ENV) {
            given.file(Path::new(&file));
        }
        let vars = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        given.env(vars, &[]);
        let has_address = self.port.is_some() || self.listen.is_some();
        for (place, _, origin) in given.rows() {
            let name = SETTINGS[place].name;
            let remedy = match name {
                _ if *origin == Origin::Default => continue,
                "data_dir" if self.data_dir.is_none() => "write --data-dir to keep the data",
                "listen" | "peer_listen" if !has_address => "write --port or --listen",
                "node_id" | "join" => "run `quorate serve`",
                _ => continue,
            };
            return Err(Failure::usage(format!(
                "{origin} sets {name}, which `quorate dev` chooses itself: {remedy}, or remove the setting"
            )));
        }
        Ok(())
    }

    fn listen_ip(&self) -> IpAddr {
        self.listen.map_or(LOCAL, |listen| listen.ip)
    }

    /// Returns the settings of node `id` that follow from the options.
    fn flags(&self, layout: Layout, id: u16) -> Vec<String> {
        let ((client, peer), listen) = (layout.addresses(id), self.listen_ip());
        let mut flags = vec![
            format!("--listen={}", SocketAddr::from((listen, client.port()))),
            format!("--peer-listen={peer}"),
        ];
        if !listen.is_loopback() {
            flags.push("--insecure-no-auth".to_owned());
            flags.push(format!("--advertise-client-url=http://{client}"));
        }
        if let Some(format) = &self.log_format {
            flags.push(format!("--log-format={format}"));
        }
        // The nodes share one cgroup, and each would take all of its memory.
        if layout.nodes > 1
            && std::env::var_os("QUORATE_MEMORY_MAX").is_none()
            && let Some(limit) = cgroup::memory_limit()
        {
            let share_mib = (limit.bytes / u64::from(layout.nodes)) >> 20;
            flags.push(format!("--memory-max={}MiB", share_mib.max(MEMORY_MIB_MIN)));
        }
        flags
    }

    /// Returns the layout from the command line, from the file in `dir`, or else the defaults. Its port is 0 if a free one must be
    /// found. Fails if the command line contradicts the file.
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
        let port = match (self.port, self.listen.and_then(|listen| listen.port)) {
            (Some(one), Some(other)) if one != other => {
                return Err(Failure::usage("--port and --listen name different ports"));
            }
            (one, other) => one.or(other),
        };
        let asked = Layout {
            nodes: nodes.or(kept.map(|kept| kept.nodes)).unwrap_or(1),
            port: match (port, kept) {
                (None | Some(0), Some(kept)) => kept.port,
                (port, _) => port.unwrap_or(PORT_DEFAULT),
            },
            // The file must not open a cluster to other machines, so only the command line decides this.
            host: host_of(self.listen_ip()),
        };
        match kept {
            Some(kept) if kept.host != asked.host => Err(Failure::usage(format!(
                "{} contains a cluster at {}: name that address with --listen, or choose another directory",
                dir.display(),
                kept.host
            ))),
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
    match client.init(&members).await {
        // Only a cluster that was formed earlier can have tokens.
        Err(refused) if refused.is_unauthorized() => {}
        formed => drop(formed?),
    }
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

fn urls(layout: Layout) -> Vec<String> {
    let members = layout.members().into_iter();
    members.map(|member| member.client_url).collect()
}

/// Returns the line that tells a program that the cluster serves requests.
fn ready_line(layout: Layout, data: &Data) -> String {
    #[derive(Serialize)]
    struct Ready {
        endpoints: Vec<String>,
        data_dir: String,
    }
    let ready = Ready {
        endpoints: urls(layout),
        data_dir: data.dir.display().to_string(),
    };
    serde_json::to_string(&ready).expect("it has only text") + "\n"
}

/// Returns the message to print once the cluster serves requests.
fn welcome(layout: Layout, data: &Data, took: Duration) -> String {
    let urls = urls(layout);
    // The examples in the message use the path of this program, so that they also work if `quorate` is not installed.
    let program = std::env::args().next();
    let program = program.unwrap_or_else(|| "quorate".to_owned());
    let many = if layout.nodes == 1 { "" } else { "s" };
    let kept = match data.temporary {
        Some(_) => "deleted at the end",
        None => "kept",
    };
    let endpoints = match (layout.nodes, layout.port, layout.host) {
        (1, PORT_DEFAULT, LOCAL) => String::new(),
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
{endpoints}  {program} ledger create usd --asset USD --scale 2 --time-zone UTC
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
            Some(dir) => directory::make(dir).map(|()| None),
            None => temporary_dir(&place, "quorate-dev-").map(Some),
        };
        let temporary = temporary.map_err(at(&place))?;
        let dir = temporary.as_ref().map_or(&*place, TempDir::path);
        let dir = dir.canonicalize().map_err(at(&place))?;
        Ok(Data { dir, temporary })
    }

    fn write(&self, layout: Layout) -> Result {
        let path = self.dir.join(LAYOUT);
        let written = fs::write(&path, format!("{layout}\n"));
        // Without this file, the data of the nodes would not start again after a power cut.
        written
            .and_then(|()| fs::File::open(&path)?.sync_all())
            .and_then(|()| directory::sync(&self.dir))
            .map_err(at(&path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kept_cluster_decides_its_nodes_and_ports() {
        let dir = tempfile::tempdir().unwrap();
        let data = Data::open(Some(dir.path())).unwrap();
        let dev = |nodes: Option<&str>, port| Dev {
            nodes: nodes.map(str::to_owned),
            data_dir: None,
            port,
            listen: None,
            log_format: None,
        };
        let kept = Layout {
            nodes: 3,
            port: 9001,
            host: LOCAL,
        };
        assert_eq!(
            dev(None, None).layout(&data.dir).unwrap(),
            Layout {
                nodes: 1,
                port: PORT_DEFAULT,
                host: LOCAL
            }
        );
        data.write(kept).unwrap();
        assert_eq!(dev(None, None).layout(&data.dir).unwrap(), kept);
        assert_eq!(dev(Some("3"), None).layout(&data.dir).unwrap(), kept);
        assert_eq!(dev(None, Some(0)).layout(&data.dir).unwrap(), kept);
        assert!(dev(Some("1"), None).layout(&data.dir).is_err());
        assert!(dev(None, Some(7001)).layout(&data.dir).is_err());
    }

    #[test]
    fn only_the_command_line_opens_a_cluster_to_other_machines() {
        let dir = tempfile::tempdir().unwrap();
        let data = Data::open(Some(dir.path())).unwrap();
        let dev = |listen: Option<&str>, port| Dev {
            nodes: None,
            data_dir: None,
            port,
            listen: listen.map(|text| Listen::parse(text).unwrap()),
            log_format: None,
        };
        let is_open = |dev: Dev| {
            let flags = dev.flags(dev.layout(&data.dir).unwrap(), 1);
            flags.contains(&"--insecure-no-auth".to_owned())
        };
        assert!(
            dev(Some("0.0.0.0:9001"), Some(9002))
                .layout(&data.dir)
                .is_err()
        );
        let open = dev(Some("0.0.0.0:9001"), None);
        data.write(open.layout(&data.dir).unwrap()).unwrap();
        assert!(is_open(open));
        assert!(!is_open(dev(None, None)));
        assert!(dev(Some("127.0.0.2"), None).layout(&data.dir).is_err());
    }
}
