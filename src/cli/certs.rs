//! The command `quorate certs`, which creates the certificates for encrypted connections.

use std::path::PathBuf;

use clap::Args;
use quorate_net::tls::issue::Authority;
use quorate_storage::directory;
use serde::Serialize;
use serde_json::json;

use super::arguments::{check_once, new_path};
use super::format::show;
use super::output::{Exit, Failure, Result, at, note};
use crate::cli::Global;

/// Longest validity of a server certificate that Apple's systems accept, in days. It also applies to private authorities.
const APPLE_DAYS_MAX: u32 = 825;

/// Create certificates for nodes and users.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate certs 1=db1.example,10.0.0.1 2=db2.example,10.0.0.2 3=db3.example,10.0.0.3
  quorate certs 2=db2.example,10.0.0.2   a new certificate for node 2
  quorate certs --user admin             a certificate that permits everything

A user has the permissions of the token with the same name. The user admin may do everything.

The first call also creates the certificate authority: ca.pem for all nodes and clients, and ca.key. Keep ca.key
secret, and off the nodes: it makes certificates that every node accepts. Running nodes load new files by themselves.")]
pub struct Certs {
    /// The nodes, each with the host names and IP addresses that clients use for it.
    #[arg(required_unless_present = "users", value_name = "ID=HOST,HOST...", value_parser = node)]
    nodes: Vec<(u64, Vec<String>)>,
    /// A user; can be repeated. The file contains the certificate and its key, for the option --cert.
    #[arg(long = "user", value_name = "NAME")]
    users: Vec<String>,
    /// Directory for the files.
    #[arg(long, default_value = "certs", value_parser = new_path())]
    dir: PathBuf,
    /// Days until the certificates expire. Apple's systems refuse nodes whose certificates are valid for more than 825 days.
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=3650))]
    days: u32,
}

fn node(text: &str) -> Result<(u64, Vec<String>), String> {
    let wrong = || format!("{text:?} is not an id with its hosts, such as 1=db1.example,10.0.0.1");
    let (id, hosts) = text.split_once('=').ok_or_else(wrong)?;
    let id = id.parse().ok().filter(|id| *id > 0).ok_or_else(wrong)?;
    let hosts: Vec<String> = hosts.split(',').map(str::to_owned).collect();
    match hosts.iter().any(String::is_empty) {
        true => Err(wrong()),
        false => Ok((id, hosts)),
    }
}

/// Returns whether Apple's systems refuse a certificate that is issued for `days` days.
fn is_too_long_for_apple(days: u32) -> bool {
    // A certificate is valid from the day before on.
    days >= APPLE_DAYS_MAX
}

/// The output of the command.
#[derive(Serialize)]
struct CertsReport<'a> {
    ca: PathBuf,
    nodes: Vec<NodeFiles>,
    users: Vec<UserFile<'a>>,
}

#[derive(Serialize)]
struct NodeFiles {
    id: u64,
    cert: PathBuf,
    key: PathBuf,
}

#[derive(Serialize)]
struct UserFile<'a> {
    name: &'a str,
    cert: PathBuf,
}

impl Certs {
    /// Fails if a file of another authority would be replaced. The authority in the directory can issue its own ones again.
    fn spare_foreign_files(&self) -> Result {
        if self.dir.join("ca.key").exists() || self.dir.join("ca.pem").exists() {
            return Ok(());
        }
        let nodes = self.nodes.iter();
        let of_nodes =
            nodes.flat_map(|(id, _)| ["pem", "key"].map(|end| format!("node-{id}.{end}")));
        let of_users = self.users.iter().map(|name| format!("user-{name}.pem"));
        let mut paths = of_nodes.chain(of_users).map(|name| self.dir.join(name));
        let Some(path) = paths.find(|path| path.exists()) else {
            return Ok(());
        };
        let what = format!(
            "{} exists already, and its authority is not in this directory: choose another --dir",
            path.display()
        );
        Err(Failure::new(Exit::Conflict, what))
    }

    /// Creates the files and prints their names.
    pub fn run(&self, global: &Global) -> Result {
        check_once("node", self.nodes.iter().map(|(id, _)| id))?;
        check_once("user", &self.users)?;
        self.spare_foreign_files()?;
        directory::make(&self.dir).map_err(at(&self.dir))?;
        let authority = Authority::open(&self.dir).map_err(Failure::refused)?;
        let ca = self.dir.join("ca.pem");
        let mut done = false;
        let failed = |why, done| match done {
            false => Failure::usage(why),
            true => Failure::refused(why).after_a_part(),
        };
        let (mut nodes, mut users) = (Vec::new(), Vec::new());
        for (id, hosts) in &self.nodes {
            let issued = authority.issue(*id, hosts, self.days);
            let issued = issued.map_err(|why| failed(why, done))?;
            nodes.push(NodeFiles {
                id: *id,
                cert: issued.cert,
                key: issued.key,
            });
            done = true;
        }
        for name in &self.users {
            let cert = authority.issue_user(name, self.days);
            let cert = cert.map_err(|why| failed(why, done))?;
            users.push(UserFile { name, cert });
            done = true;
        }
        if !self.nodes.is_empty() && is_too_long_for_apple(self.days) {
            note(&format!(
                "Apple's systems will refuse these nodes, because their certificates are valid for more than {APPLE_DAYS_MAX} days"
            ));
        }
        show(global.output, &json!(CertsReport { ca, nodes, users }));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_has_an_id_and_hosts() {
        let hosts = vec!["a.example".to_owned(), "::1".to_owned()];
        assert_eq!(node("7=a.example,::1"), Ok((7, hosts)));
        for wrong in ["7", "7=", "=a", "0=a", "x=a", "7=a,,b"] {
            assert!(node(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_day_before_the_issue_counts_for_apple() {
        assert!(!is_too_long_for_apple(824) && is_too_long_for_apple(825));
    }
}
