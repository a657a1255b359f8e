//! Requests to the hosts in the setting `join`.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::api::status::View;
use quorate_client::cluster::view_ask;
use quorate_client::{Client, Options, Problem, authority};
use quorate_net::tls::{Connector, NodeTls};
use quorate_raft::Member;

use crate::config::join::{HostList, ListedHost};

const ANSWER_MAX: Duration = Duration::from_secs(2);

/// A host with its view of the cluster, or with the reason why it has given none.
pub(super) type HostView<'a> = (&'a ListedHost, Result<View, String>);

/// The listed hosts, as one node reaches them.
pub(super) struct Hosts {
    pub(super) list: HostList,
    /// Maximum time for the answer of a host.
    pub(super) answer_max: Duration,
    own_id: u64,
    scheme: String,
    /// Connects to other nodes, if connections are encrypted.
    connector: Option<Connector>,
}

impl Hosts {
    /// Prepares the requests of the node `own_id`, which has the addresses `me`.
    pub(super) fn new(list: HostList, own_id: u64, me: &Member, tls: Option<&NodeTls>) -> Hosts {
        let scheme = me.client_url.split_once("://");
        Hosts {
            list,
            answer_max: ANSWER_MAX,
            own_id,
            scheme: scheme.map_or("http", |(scheme, _)| scheme).to_owned(),
            connector: tls.map(|tls| tls.connector().clone()),
        }
    }

    /// Returns the host with the smallest id. Only this one begins a cluster.
    pub(super) fn first(&self) -> &ListedHost {
        &self.list.hosts()[0]
    }

    pub(super) fn is_first(&self) -> bool {
        self.first().id == self.own_id
    }

    pub(super) fn url(&self, host: &ListedHost) -> String {
        format!("{}://{}:{}", self.scheme, host.host, host.port)
    }

    pub(super) async fn ask_others(&self) -> Vec<HostView<'_>> {
        let others = self
            .list
            .hosts()
            .iter()
            .filter(|host| host.id != self.own_id);
        join_all(others.map(|host| async move { (host, self.ask(host).await) })).await
    }

    /// Returns another host that belongs to a cluster, if one answers.
    pub(super) async fn find_member(&self) -> Option<&ListedHost> {
        let mut views = self.ask_others().await.into_iter();
        views.find_map(|(host, view)| (!view.ok()?.members.is_empty()).then_some(host))
    }

    async fn ask(&self, host: &ListedHost) -> Result<View, String> {
        let url = self.url(host);
        let client = self.client(&[url.as_str()], self.answer_max)?;
        let answer = client.ask_one(&authority(&url)?, &view_ask()).await;
        let answer = answer.map_err(|error| error.to_string())?;
        let json = answer.json();
        if !answer.status.is_success() {
            let detail = serde_json::from_value(json).map(|problem: Problem| problem.detail);
            return Err(detail.unwrap_or_else(|_| "it refuses".to_owned()));
        }
        serde_json::from_value(json).map_err(|error| format!("{url}: {error}"))
    }

    pub(super) fn client(&self, urls: &[&str], timeout: Duration) -> Result<Client, String> {
        let options = Options {
            timeout,
            attempt: timeout,
            ..Options::default()
        };
        match &self.connector {
            Some(connector) => Client::encrypted(urls, options, connector.clone()),
            None => Client::new(urls, options),
        }
    }
}
