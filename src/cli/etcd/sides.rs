//! The options that lead to the two stores.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use quorate_client::{Connector, PlainToken, authority, refuse_password};
use quorate_etcd::AuthenticateRequest;
use quorate_etcd::client::{EtcdClient, EtcdOptions, Login};

use crate::cli::arguments;
use crate::cli::global::Global;
use crate::cli::output::{Failure, Result};

/// Default time for which a call is repeated. It outlasts an election or a restart.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Args)]
pub struct Sides {
    /// Client URLs of the members of etcd, separated by commas.
    #[arg(long, required = true, value_name = "URL", value_delimiter = ',')]
    etcd: Vec<String>,
    /// File with the certificate authority of etcd [default: those that this machine trusts].
    #[arg(long, value_name = "FILE")]
    etcd_ca: Option<PathBuf>,
    /// File with a client certificate for etcd.
    #[arg(long, value_name = "FILE")]
    etcd_cert: Option<PathBuf>,
    /// File with the private key of --etcd-cert [default: the same file].
    #[arg(long, value_name = "FILE", requires = "etcd_cert")]
    etcd_key: Option<PathBuf>,
    /// A user of etcd with access to all keys.
    #[arg(long, value_name = "NAME", requires = "etcd_password_file")]
    etcd_user: Option<String>,
    /// File with the password of --etcd-user, or - for standard input.
    #[arg(long, value_name = "FILE", requires = "etcd_user")]
    etcd_password_file: Option<PathBuf>,
    /// URLs at which the nodes of Quorate serve clients of etcd (etcd_listen), separated by commas.
    #[arg(long, required = true, value_name = "URL", value_delimiter = ',')]
    listener: Vec<String>,
    /// File with the certificate authority of these listeners [default: --ca].
    #[arg(long, value_name = "FILE")]
    listener_ca: Option<PathBuf>,
    /// File with a client certificate for these listeners [default: --cert].
    #[arg(long, value_name = "FILE")]
    listener_cert: Option<PathBuf>,
    /// File with the private key of --listener-cert [default: the same file].
    #[arg(long, value_name = "FILE", requires = "listener_cert")]
    listener_key: Option<PathBuf>,
}

/// The options of one store.
struct Side<'a> {
    flag: &'static str,
    urls: &'a [String],
    ca: Option<&'a Path>,
    cert: Option<&'a Path>,
    key: Option<&'a Path>,
    login: Login,
}

impl Sides {
    pub async fn connect_etcd(&self, global: &Global) -> Result<EtcdClient> {
        let side = Side {
            flag: "--etcd",
            urls: &self.etcd,
            ca: self.etcd_ca.as_deref(),
            cert: self.etcd_cert.as_deref(),
            key: self.etcd_key.as_deref(),
            login: self.etcd_login()?,
        };
        side.connect(global).await
    }

    fn etcd_login(&self) -> Result<Login> {
        let (Some(name), Some(file)) = (&self.etcd_user, &self.etcd_password_file) else {
            return Ok(Login::Implicit);
        };
        // The error omits the path, which could be the password by mistake.
        let password = arguments::open(file)
            .and_then(std::io::read_to_string)
            .map_err(|error| Failure::usage(format!("--etcd-password-file: {error}")))?;
        Ok(Login::Password(AuthenticateRequest {
            name: name.clone(),
            password: password.trim_end_matches(['\r', '\n']).to_owned(),
        }))
    }

    pub async fn connect_quorate(&self, global: &Global) -> Result<EtcdClient> {
        let side = Side {
            flag: "--listener",
            urls: &self.listener,
            ca: self.listener_ca.as_deref().or(global.ca()),
            cert: self.listener_cert.as_deref().or(global.cert()),
            key: self.listener_key.as_deref(),
            login: match global.token()? {
                Some(token) => Login::Token(token.trim().to_owned()),
                None => Login::Implicit,
            },
        };
        side.connect(global).await
    }
}

impl Side<'_> {
    async fn connect(self, global: &Global) -> Result<EtcdClient> {
        let flag = self.flag;
        let usage = |why: String| Failure::usage(why).within(flag);
        let urls = self.urls.iter().map(String::as_str);
        // A password with a comma is cut into two URLs, so none is shown before all are checked.
        urls.clone().try_for_each(refuse_password).map_err(usage)?;
        let endpoints: Result<Vec<String>, String> = urls.map(authority).collect();
        let endpoints = endpoints.map_err(usage)?;
        let is_encrypted = endpoints.iter().any(|url| url.starts_with("https://"));
        if !matches!(self.login, Login::Implicit) {
            let encrypts = is_encrypted || self.ca.is_some();
            let plain_token = PlainToken::of(encrypts, global.insecure_plain_token);
            for address in &endpoints {
                plain_token.check(address).map_err(usage)?;
            }
        }
        let connector = is_encrypted.then(|| Connector::for_http2(self.ca, self.cert, self.key));
        let options = EtcdOptions {
            endpoints,
            connector: connector.transpose().map_err(usage)?,
            login: self.login,
            timeout: global.options(TIMEOUT).timeout,
        };
        let client = EtcdClient::connect(options).await;
        client.map_err(|error| Failure::from(error).within(flag))
    }
}
