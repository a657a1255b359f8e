//! Forms a cluster with the hosts in the setting `join`, or joins their cluster.
//!
//! A new node asks the other hosts whether one of them belongs to a cluster. If so, it asks that cluster to add it, and requests a
//! vote once it has caught up. Otherwise, it waits until all hosts answer. The node with the smallest id then forms the cluster.
//!
//! The nodes form no second cluster as long as one listed host has the data of the first one. A node that belongs to a cluster does
//! not ask. A new cluster needs all listed hosts, all of them new, and all with the same list. If one host is missing, it could
//! belong to a cluster. A node that has lost its disk therefore finds the cluster on the other hosts. The cluster refuses it,
//! because its id belongs to another data directory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::Error;
use quorate_client::api::cluster::Joining;
use quorate_client::api::status::View;
use quorate_client::cluster::{NewMember, Terms};
use quorate_raft::{Member, MemberError};
use quorate_storage::identity::DataDir;
use tokio::sync::watch;

use super::hosts::{HostView, Hosts};
use crate::config::join::{HostList, ListedHost};

/// Pause between two rounds of questions to the other hosts.
const PAUSE: Duration = Duration::from_millis(300);

/// Maximum time for a change of the members. The request is repeated after that.
const CHANGE_MAX: Duration = Duration::from_secs(10);

/// A node that forms or joins a cluster.
pub(super) struct Join {
    pub(super) raft: quorate_raft::RaftHandle,
    pub(super) dir: Arc<DataDir>,
    pub(super) id: u64,
    pub(super) hosts: Hosts,
    /// Addresses of this node.
    pub(super) me: Member,
    /// Shows users and other nodes the progress.
    pub(super) shown: watch::Sender<Option<Joining>>,
}

/// Result of one round.
enum Round {
    /// The node waits for the condition `what`. The text `why` has more details, which can change from round to round.
    Wait { what: String, why: String },
    /// The cluster will never accept this node.
    Refused(String),
}

fn wait(what: impl Into<String>) -> Round {
    Round::Wait {
        what: what.into(),
        why: String::new(),
    }
}

impl Join {
    /// Returns the progress at the start. It is `None` if the node belongs to a cluster.
    pub(super) fn begin(
        raft: &quorate_raft::RaftHandle,
        hosts: &HostList,
        me: &Member,
    ) -> Option<Joining> {
        (!raft.has_entries()).then(|| Joining {
            hosts: hosts.hosts().iter().map(ToString::to_string).collect(),
            peer_addr: me.peer_addr.clone(),
            client_url: me.client_url.clone(),
            waits_for: "the other hosts".to_owned(),
        })
    }

    /// Runs until this node is a member with a vote. Does nothing if it was a member before.
    ///
    /// # Errors
    /// If the cluster will never accept this node. The error says what to do.
    pub(super) async fn run(self) -> Result<(), String> {
        let mut logged = String::new();
        while !self.raft.has_entries() {
            match self.round().await {
                Round::Wait { what, why } => {
                    let text = match why.is_empty() {
                        true => what.clone(),
                        false => format!("{what} ({why})"),
                    };
                    if logged != what {
                        tracing::info!("this node waits for {text}");
                        logged = what;
                    }
                    self.show(text);
                }
                Round::Refused(why) => return Err(why),
            }
            tokio::time::sleep(PAUSE).await;
        }
        if self.shown.send_replace(None).is_some() {
            tracing::info!("this node belongs to a cluster");
        }
        self.get_vote().await;
        Ok(())
    }

    fn show(&self, waits_for: String) {
        self.shown.send_if_modified(|shown| match shown {
            Some(joining) if joining.waits_for != waits_for => {
                joining.waits_for = waits_for;
                true
            }
            _ => false,
        });
    }

    async fn round(&self) -> Round {
        let answers = self.hosts.ask_others().await;
        let in_cluster = answers.iter().filter_map(|(host, answer)| {
            let view = answer.as_ref().ok()?;
            (!view.members.is_empty()).then_some((*host, view))
        });
        let in_cluster: Vec<_> = in_cluster.collect();
        if let Some((_, cluster)) = in_cluster.first() {
            if let Some(host) = self.predecessor(cluster, &answers) {
                return wait(format!(
                    "{host} to join first, because its id is smaller. If that host is gone, remove it from the list"
                ));
            }
            return self.enter(&in_cluster).await;
        }
        let (mut silent, mut reasons) = (Vec::new(), Vec::new());
        let mut hosts = Vec::new();
        for (host, answer) in answers {
            match answer {
                Ok(view) => hosts.push((host, view)),
                Err(why) => {
                    silent.push(host.to_string());
                    reasons.push(why);
                }
            }
        }
        if !silent.is_empty() {
            reasons.dedup();
            return Round::Wait {
                what: format!(
                    "{}, because a new cluster needs all listed hosts",
                    silent.join(" and ")
                ),
                why: reasons.join("; "),
            };
        }
        self.form(&hosts).await
    }

    /// Returns a host whose id this node would use up by joining `cluster` now. A host that does not
    /// answer counts only in a restored or recovered cluster, because all its hosts must join anew.
    fn predecessor<'a>(&self, cluster: &View, answers: &[HostView<'a>]) -> Option<&'a ListedHost> {
        let free_ids = cluster.next_node_id?..self.id;
        let found = answers.iter().find(|(host, answer)| {
            let is_joining = answer.as_ref().is_ok_and(|view| view.joining.is_some());
            free_ids.contains(&host.id) && (is_joining || cluster.epoch > Some(1))
        });
        found.map(|(host, _)| *host)
    }

    /// Asks the cluster of `hosts` to add this node.
    async fn enter(&self, hosts: &[(&ListedHost, &View)]) -> Round {
        let (first, view) = hosts[0];
        if let Some((other, _)) = hosts
            .iter()
            .find(|(_, other)| other.cluster_id != view.cluster_id)
        {
            return wait(format!(
                "a decision: {first} and {other} belong to different clusters. Remove one of them from the list"
            ));
        }
        if let Err(error) = self.dir.set_joining(true) {
            return wait(format!("its disk: {error}"));
        }
        let what = format!("the cluster of {first} to add it");
        self.show(what.clone());
        let urls: Vec<String> = hosts.iter().map(|(host, _)| self.hosts.url(host)).collect();
        let urls: Vec<&str> = urls.iter().map(String::as_str).collect();
        let me = NewMember {
            id: self.id,
            peer_addr: self.me.peer_addr.clone(),
            client_url: self.me.client_url.clone(),
        };
        let added = match self.hosts.client(&urls, CHANGE_MAX) {
            Ok(client) => client.add_member(&me).await,
            Err(why) => return wait(why),
        };
        match added {
            Ok(_) => wait("the log of the cluster"),
            // A member with this id exists, and it has data that this node lacks.
            Err(error)
                if matches!(
                    error.code(),
                    Some("node_id_used" | "exists_with_different_fields")
                ) =>
            {
                Round::Refused(self.remedy(&error, view.next_node_id))
            }
            Err(error) => Round::Wait {
                what,
                why: error.to_string(),
            },
        }
    }

    fn remedy(&self, error: &Error, next: Option<u64>) -> String {
        let (id, dir) = (self.id, self.dir.path().display());
        let next = next.map_or("a new one".to_owned(), |next| next.to_string());
        let host = self.hosts.list.get(id);
        let host = host.map_or("HOST".to_owned(), |own| {
            format!("{}:{}", own.host, own.port)
        });
        format!(
            "the cluster refuses this new node: {error}\n\
             If node {id} has lost its data, it can return only as a new node. Run `quorate node remove {id}`, delete {dir}, \
             and give this host the id {next}: write {next}={host} in the list of hosts (join). To use another host instead, \
             see `quorate node replace`"
        )
    }

    /// Forms a cluster with all other hosts, `others`, if this node has the smallest id.
    async fn form(&self, others: &[(&ListedHost, View)]) -> Round {
        let Some(own) = self.shown.borrow().clone() else {
            return wait("the log of the cluster");
        };
        if self.hosts.list.get(self.id).is_none() {
            return wait("a cluster: this node is not in the list, so it cannot form one");
        }
        let mut members = BTreeMap::from([(self.id, self.me.clone())]);
        for (host, view) in others {
            if view.node != host.id {
                return wait(format!(
                    "the right node at {host}: node {} answers there",
                    view.node
                ));
            }
            let Some(joining) = &view.joining else {
                return wait(format!(
                    "{host}: that node belongs to no cluster and has no list of hosts (join)"
                ));
            };
            if joining.hosts != own.hosts {
                return wait(format!(
                    "the same list on all hosts: {host} has {}",
                    joining.hosts.join(",")
                ));
            }
            let member = Member {
                peer_addr: joining.peer_addr.clone(),
                client_url: joining.client_url.clone(),
                ..Member::default()
            };
            members.insert(host.id, member);
        }
        let first = self.hosts.first();
        if first.id != self.id {
            return wait(format!("{first} to form the cluster"));
        }
        match self.raft.initialize(members).await {
            Ok(_) => wait("the log of the cluster"),
            Err(MemberError::Invalid(why)) => Round::Refused(format!("--join: {why}")),
            Err(error) => Round::Wait {
                what: "the other hosts to form a cluster".to_owned(),
                why: error.to_string(),
            },
        }
    }

    /// Requests a vote, if this node has joined a running cluster by itself.
    async fn get_vote(&self) {
        let mut logged = Some(String::new());
        while self.dir.is_joining() {
            let status = self.raft.status();
            let me = status.members.iter().find(|member| member.id == self.id);
            let is_settled = me.is_some_and(|me| me.voter || me.member.replica);
            if is_settled || status.removed.is_some() {
                match self.dir.set_joining(false) {
                    Ok(()) => return,
                    Err(error) => tracing::warn!(%error, "cannot record that this node has joined"),
                }
            } else if me.is_some() {
                let urls = status.members.iter();
                let urls: Vec<&str> = urls.map(|member| &*member.member.client_url).collect();
                let promoted = match self.hosts.client(&urls, CHANGE_MAX) {
                    Ok(client) => client.promote_member(self.id, Terms::default()).await,
                    Err(why) => Err(Error::Invalid(why)),
                };
                // The text of the same error can contain other numbers each time.
                if let Err(error) = promoted
                    && logged.as_deref() != error.code()
                {
                    tracing::info!("this node has no vote yet: {error}");
                    logged = error.code().map(str::to_owned);
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}
