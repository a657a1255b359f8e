//! The sides of a comparison: running systems, as the command line names them.

use std::str::FromStr;

use anyhow::{Context, Error, Result, anyhow, bail};
use clap::ValueEnum;

use crate::cpu::Servers;

/// How a side is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum System {
    /// The HTTP API of Quorate.
    Quorate,
    /// The same with TLS and a token.
    QuorateTls,
    /// A server that only answers, over HTTP.
    Bare,
    /// A new file that is written and synced.
    Disk,
    /// The gRPC API of etcd, which Quorate has too.
    Etcd,
    /// Its own protocol.
    Zookeeper,
    /// Its own protocol, with prepared statements.
    Postgres,
}

/// The form of a [`Side`] on the command line. The endpoints come last, because a path can contain
/// the separator.
pub(crate) const FORM: &str = "NAME;SYSTEM;PID,...;IDLE_CORES;ENDPOINT,...";

/// See the module.
#[derive(Clone, Debug)]
pub(crate) struct Side {
    /// The name in the table.
    pub(crate) name: String,
    pub(crate) system: System,
    pub(crate) servers: Servers,
    /// Addresses such as `127.0.0.1:7001`, or the path of a file. There is at least one.
    pub(crate) endpoints: Vec<String>,
}

impl FromStr for Side {
    type Err = Error;

    fn from_str(text: &str) -> Result<Side> {
        let parts: Vec<&str> = text.splitn(5, ';').collect();
        let [name, system, pids, idle_cores, endpoints] = parts[..] else {
            bail!("a side has the form {FORM}");
        };
        let system = System::from_str(system, false)
            .map_err(|_| anyhow!("no system is called {system:?}"))?;
        let pids = pids.split_terminator(',').map(str::parse);
        let endpoints = match system {
            _ if endpoints.is_empty() => bail!("the side {name} has no endpoint"),
            System::Disk => vec![endpoints.to_owned()],
            _ => endpoints.split(',').map(str::to_owned).collect(),
        };
        Ok(Side {
            name: name.to_owned(),
            system,
            servers: Servers {
                pids: pids
                    .collect::<Result<_, _>>()
                    .context("a process id is no number")?,
                idle_cores: idle_cores.parse().context("IDLE_CORES is no number")?,
            },
            endpoints,
        })
    }
}
