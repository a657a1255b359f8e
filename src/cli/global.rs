//! Options shared by all commands that send requests to nodes, the functions that send these requests, and the session that a file
//! keeps between commands.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::OnceLock;
use std::time::Duration;

use clap::{Args, ValueEnum};
use quorate_client::request::quoted;
use quorate_client::{Answer, Ask, Client, Error, Level, Options, Session};
use quorate_net::tls::Connector;
use quorate_storage::directory::found;
use tokio::runtime::Builder;

use super::arguments::{PIPE, duration};
use super::format::Format;
use super::output::{Failure, Result, hint, note, warn_once};
use crate::config::Config;
use crate::config::settings::check_visible;

/// The endpoint that a command uses if the user names none.
const ENDPOINT_DEFAULT: &str = "http://127.0.0.1:7001";
/// Default timeout of a command. Some commands have a longer one.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);
/// Environment variable with the token of this client.
const TOKEN: &str = "QUORATE_TOKEN";
/// If a command has waited this long for a response, it tells the user on the terminal that it is still waiting.
const QUIET_MAX: Duration = Duration::from_secs(2);

/// Options of every command that asks a node.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Common options (--help lists all of them)")]
pub struct Global {
    /// URLs of the nodes to ask, separated by commas or spaces; if one does not answer, the next one is asked [default:
    /// http://127.0.0.1:7001].
    #[arg(
        short,
        long = "endpoint",
        global = true,
        hide_short_help = true,
        env = "QUORATE_ENDPOINTS",
        hide_env_values = true,
        value_name = "URL"
    )]
    endpoints: Vec<String>,
    /// File with the certificate authority of the cluster, for endpoints with https [default: those that this machine
    /// trusts].
    #[arg(long, global = true, hide_short_help = true, env = "QUORATE_CA", value_name = "FILE", value_parser = path)]
    ca: Option<PathBuf>,
    /// File with the certificate and the private key of a user, for endpoints with https.
    #[arg(long, global = true, hide_short_help = true, env = "QUORATE_CERT", value_name = "FILE", value_parser = path)]
    cert: Option<PathBuf>,
    /// File with the token of this client, which is read again when it changes. The environment variable QUORATE_TOKEN can contain the token itself.
    #[arg(long, global = true, hide_short_help = true, env = "QUORATE_TOKEN_FILE", value_name = "FILE", value_parser = path)]
    token_file: Option<PathBuf>,
    /// Send the token to other machines without encryption, because a VPN protects the network. It has no effect with --ca.
    #[arg(long, global = true, hide_short_help = true, env = "QUORATE_INSECURE_PLAIN_TOKEN", value_parser = switch)]
    pub insecure_plain_token: bool,
    /// Time for all attempts together [default: 10s, init and etcd 60s, node 5m, backup 10m].
    #[arg(long, global = true, hide_short_help = true, value_parser = duration)]
    timeout: Option<Duration>,
    /// Time for the first attempt, after which the request is repeated. It doubles with each attempt [default: 2s].
    #[arg(long, global = true, hide_short_help = true, env = "QUORATE_ATTEMPT_TIMEOUT", value_name = "TIMEOUT", value_parser = duration)]
    attempt_timeout: Option<Duration>,
    /// How current a read must be [default: leader].
    #[arg(
        short,
        long,
        global = true,
        hide_short_help = true,
        value_name = "LEVEL",
        value_enum
    )]
    pub consistency: Option<Consistency>,
    /// File that keeps the session between commands, one for each cluster. Reads then show nothing older than earlier
    /// commands with this file have seen, whichever node answers.
    #[arg(long, global = true, hide_short_help = true, env = "QUORATE_SESSION", value_name = "FILE", value_parser = session_path)]
    session: Option<PathBuf>,
    /// Output format.
    #[arg(short, long, global = true, value_enum, value_name = "FORMAT", default_value_t = Format::Table)]
    pub output: Format,
    /// Print each request as a curl command on standard error.
    #[arg(short, long, global = true, hide_short_help = true)]
    verbose: bool,
    /// Log level on standard error, such as `debug` or `quorate=debug`.
    #[arg(
        long,
        global = true,
        hide_short_help = true,
        env = "QUORATE_LOG",
        default_value = "info"
    )]
    pub log: String,
    /// The file with the key for `cert`, if that is the certificate of the local node.
    #[arg(skip)]
    node_key: Option<PathBuf>,
    /// The client, created for the first request. Later requests of the command reuse what it has learned about the
    /// nodes.
    #[arg(skip)]
    client: OnceLock<Client>,
}

/// Read levels, with the aliases of the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Consistency {
    /// Contains every write that was acknowledged before; confirmed by a majority.
    #[value(alias = "linearizable")]
    Leader,
    /// The same guarantee without a round trip, if the clocks of the nodes drift apart by less than 20 %.
    Lease,
    /// The state of the node that is asked, which may be old.
    #[value(aliases = ["follower-stale", "stale"])]
    Follower,
}

impl From<Consistency> for Level {
    fn from(consistency: Consistency) -> Level {
        match consistency {
            Consistency::Leader => Level::Leader,
            Consistency::Lease => Level::Lease,
            Consistency::Follower => Level::Follower,
        }
    }
}

/// Accepts an empty path, because an empty environment variable counts as unset.
fn path(text: &str) -> Result<PathBuf, String> {
    check_visible(text)?;
    Ok(PathBuf::from(text))
}

/// Parses the environment variable of a flag. An empty one counts as unset, and a typing error switches no protection off.
fn switch(text: &str) -> Result<bool, String> {
    match text {
        "true" | "1" => Ok(true),
        "false" | "0" | "" => Ok(false),
        _ => Err("write true or false".to_owned()),
    }
}

fn session_path(text: &str) -> Result<PathBuf, String> {
    match text == PIPE {
        true => {
            Err("the session needs a file, because the command reads it and writes it".to_owned())
        }
        false => path(text),
    }
}

/// Returns `path` unless it is empty.
fn set(path: Option<&PathBuf>) -> Option<&Path> {
    let path = path?.as_path();
    (!path.as_os_str().is_empty()).then_some(path)
}

fn wrong_token_file(path: &Path, why: &dyn std::fmt::Display) -> Failure {
    let path = path.display();
    Failure::usage(format!("--token-file or QUORATE_TOKEN_FILE: {path}: {why}"))
}

impl Global {
    /// Returns the client options for this command line. `timeout` applies if the user did not set `--timeout`.
    pub fn options(&self, timeout: Duration) -> Options {
        let default = Options::default();
        Options {
            timeout: self.timeout.unwrap_or(timeout),
            attempt: self.attempt_timeout.unwrap_or(default.attempt),
            level: self.level(),
            ..default
        }
    }

    pub fn level(&self) -> Level {
        self.consistency.map_or(Level::Leader, Level::from)
    }

    /// Returns the URLs from `--endpoint` or `QUORATE_ENDPOINTS`, which are separated by commas or spaces. An empty
    /// environment variable counts as unset.
    pub fn endpoints(&self) -> Vec<String> {
        let separators = |c: char| c == ',' || c.is_whitespace();
        let named = self
            .endpoints
            .iter()
            .flat_map(|text| text.split(separators));
        named
            .filter(|url| !url.is_empty())
            .map(str::to_owned)
            .collect()
    }

    /// Returns whether the user has named no node, no authority and no identity.
    pub fn names_no_access(&self) -> bool {
        let has_token = !matches!(self.token(), Ok(None));
        self.endpoints().is_empty() && self.ca().is_none() && self.cert().is_none() && !has_token
    }

    /// Lets the command ask the nodes in the settings `node`, with the certificate of that node.
    pub fn act_as(&mut self, node: &Config) {
        self.endpoints = node.known_urls();
        if node.needs_encryption() {
            let files = node.tls.clone();
            (self.ca, self.cert, self.node_key) =
                (Some(files.ca), Some(files.cert), Some(files.key));
        }
    }

    /// Returns the client for the endpoints. It is created at the first call and then reused.
    pub fn client(&self) -> Result<Client> {
        if let Some(client) = self.client.get() {
            return Ok(client.clone());
        }
        let mut endpoints = self.endpoints();
        if endpoints.is_empty() {
            endpoints.push(ENDPOINT_DEFAULT.to_owned());
        }
        let client = self.connect(&endpoints, self.options(TIMEOUT_DEFAULT))?;
        if let Some(file) = set(self.session.as_ref()) {
            resume(&client, file)?;
        }
        Ok(self.client.get_or_init(|| client).clone())
    }

    /// Creates a client for `endpoints`.
    pub fn connect(&self, endpoints: &[String], options: Options) -> Result<Client> {
        let client = match self.connector(endpoints)? {
            Some(connector) => Client::encrypted(endpoints, options, connector),
            None => Client::new(endpoints, options),
        };
        let wrong_endpoint =
            |why| Failure::usage(format!("--endpoint or QUORATE_ENDPOINTS: {why}"));
        let mut client = client.map_err(wrong_endpoint)?.on_warning(warn_once);
        if self.insecure_plain_token {
            client = client.insecure_plain_token();
        }
        if let Some(path) = self.token_file()? {
            // The error of the client would seem to be one of the file.
            for address in client.endpoints() {
                let permitted = client.plain_token().check(address);
                permitted.map_err(wrong_endpoint)?;
            }
            let client = client.with_token_file(path);
            return client.map_err(|error| wrong_token_file(path, &error));
        }
        match self.token()? {
            Some(token) => client.with_token(token.trim()).map_err(Failure::usage),
            None => Ok(client),
        }
    }

    fn token_file(&self) -> Result<Option<&Path>> {
        let path = set(self.token_file.as_ref());
        // Any other error would show the token.
        if path.is_some_and(|path| path.to_string_lossy().starts_with("quorate_") && !path.exists())
        {
            let why = "--token-file or QUORATE_TOKEN_FILE: found a token, but expected the path of a file with the token";
            return Err(Failure::usage(why));
        }
        Ok(path)
    }

    /// Returns the present token from the file or the environment, if there is one. Unlike the token of
    /// [`Global::client`], it does not follow the changes of the file.
    pub fn token(&self) -> Result<Option<String>> {
        let Some(path) = self.token_file()? else {
            let token = std::env::var(TOKEN).ok();
            return Ok(token.filter(|token| !token.is_empty()));
        };
        let token =
            std::fs::read_to_string(path).map_err(|error| wrong_token_file(path, &error))?;
        if token.trim().is_empty() {
            return Err(wrong_token_file(path, &"is empty"));
        }
        Ok(Some(token))
    }

    /// Returns the file with the certificate authority, if the user named one.
    pub fn ca(&self) -> Option<&Path> {
        set(self.ca.as_ref())
    }

    /// Returns the file with the certificate of the user, if the user named one.
    pub fn cert(&self) -> Option<&Path> {
        set(self.cert.as_ref())
    }

    /// Returns the connector for encrypted connections, if one of `endpoints` needs it.
    fn connector(&self, endpoints: &[String]) -> Result<Option<Connector>> {
        let is_needed = endpoints.iter().any(|url| url.starts_with("https://"));
        let (ca, cert) = (self.ca(), self.cert());
        if !is_needed && ca.is_none() {
            return Ok(None);
        }
        let connector = Connector::with_key(ca, cert, self.node_key.as_deref());
        connector.map(Some).map_err(|why| {
            Failure::usage(match self.node_key {
                Some(_) => format!(
                    "cannot use the certificate of the node on this machine: {why}\nrun the command as root, or give --endpoint, \
                     --ca and --cert"
                ),
                None => format!("--ca or --cert: {why}"),
            })
        })
    }

    /// Saves the session of the client if the user set `--session`.
    pub fn save_session(&self) {
        if let (Some(client), Some(file)) = (self.client.get(), set(self.session.as_ref())) {
            save(client, file);
        }
    }

    /// Builds a request that reads data at the read level of this command line.
    pub fn read(&self, target: &str) -> Ask {
        Ask::read(target, self.level())
    }

    /// Sends a request and waits for the response.
    pub async fn ask(&self, ask: &Ask) -> Result<Answer> {
        self.ask_of(&self.client()?, ask).await
    }

    pub async fn ask_of(&self, client: &Client, ask: &Ask) -> Result<Answer> {
        self.try_ask(client, ask)
            .await
            .map_err(|error| Failure::of(error, client))
    }

    pub async fn try_ask(&self, client: &Client, ask: &Ask) -> Result<Answer, Error> {
        self.explain(&client.endpoints()[0], ask);
        self.patiently(client, client.ask(ask)).await
    }

    /// Waits for `work`, which sends requests to nodes. If this takes longer than [`QUIET_MAX`], tells the user on the
    /// terminal.
    pub async fn patiently<T>(&self, client: &Client, work: impl Future<Output = T>) -> T {
        let mut work = Box::pin(work);
        if let Ok(done) = tokio::time::timeout(QUIET_MAX, &mut work).await {
            return done;
        }
        let (asked, timeout) = (client.endpoints().join(", "), client.options().timeout);
        hint(&format!(
            "still waiting for {asked}, at most {timeout:?} in all (--timeout)"
        ));
        work.await
    }

    /// Prints the request as a curl command if the user set `--verbose`.
    pub fn explain(&self, address: &str, ask: &Ask) {
        if self.verbose {
            let line = ask.curl(address);
            let mut start = "curl".to_owned();
            for (option, file) in [
                ("--cacert", &self.ca),
                ("--cert", &self.cert),
                ("--key", &self.node_key),
            ] {
                if let Some(file) = set(file.as_ref()) {
                    start += &format!(" {option} {}", quoted(&file.display().to_string()));
                }
            }
            // The command must not reveal the token.
            if let Some(file) = set(self.token_file.as_ref()) {
                let file = quoted(&file.display().to_string());
                start += &format!(" --header \"Authorization: Bearer $(cat {file})\"");
            } else if std::env::var_os(TOKEN).is_some() {
                start += &format!(" --header \"Authorization: Bearer ${TOKEN}\"");
            }
            note(&line.replacen("curl", &start, 1));
        }
    }
}

/// Lets `client` continue the session in `file`. If the file is empty or does not exist, a new session begins.
pub fn resume(client: &Client, file: &Path) -> Result {
    let read = || {
        let opened = File::open(file)?;
        opened.lock_shared()?;
        read(&opened)
    };
    let failed = |error| Failure::usage(format!("--session: {}: {error}", file.display()));
    if let Some(session) = found(read()).map_err(failed)?.flatten() {
        client.resume(session);
    }
    Ok(())
}

/// Saves the session of `client` in `file`. A failure does not change the result of the command, so it is only reported.
pub fn save(client: &Client, file: &Path) {
    let Some(session) = client.session() else {
        return;
    };
    if let Err(error) = write(client, session, file) {
        note(&format!(
            "the session could not be saved in {}, so later reads may miss this command: {error}",
            file.display()
        ));
    }
}

fn write(client: &Client, mut session: Session, file: &Path) -> io::Result<()> {
    let mut options = OpenOptions::new();
    let mut opened = options
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(file)?;
    if !opened.metadata()?.is_file() {
        return Ok(());
    }
    opened.lock()?;
    // Another command may have continued the session in the meantime. The newer token counts. If the lineages differ, the file
    // still contains the session that the cluster has refused.
    if let Some(other) = read(&opened)? {
        client.resume(other);
        client.resume(session);
        session = client.session().unwrap_or(session);
    }
    let text = format!("{session}\n");
    opened.rewind()?;
    opened.write_all(text.as_bytes())?;
    opened.set_len(text.len() as u64)
}

/// Reads the token in the first line of `file` that is not blank.
fn read(mut file: &File) -> io::Result<Option<Session>> {
    let mut text = String::new();
    file.read_to_string(&mut text)?;
    // Only a blank file is a new session. Any other file would be overwritten.
    match text.trim_start().lines().next().unwrap_or_default().trim() {
        "" => Ok(None),
        token => match token.parse() {
            Ok(session) => Ok(Some(session)),
            Err(why) => Err(io::Error::new(ErrorKind::InvalidData, why)),
        },
    }
}

/// Runs `work` to completion on this thread.
pub fn asking<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    block_on(Box::pin(work))
}

/// The future is boxed, so that the compiler generates the runtime once and not for each command.
fn block_on<T>(work: Pin<Box<dyn Future<Output = Result<T>> + '_>>) -> Result<T> {
    Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::refused(format!("starting: {error}")))?
        .block_on(work)
}
