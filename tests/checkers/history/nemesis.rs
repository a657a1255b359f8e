//! Lines of process -1: changes of the cluster and observations of it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::event::{Event, Kind, NEMESIS};

/// How an attempt to install or heal a fault ended. A fault that ends in no other way is a failure of the harness.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Done {
    /// It is in force (install) or over (heal).
    Installed,
    /// It was not possible here, for the reason given.
    Skipped,
    /// The outcome is unknown.
    Indeterminate,
}

/// An install or a heal of a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// Ties a heal to its install.
    pub id: u64,
    /// The nodes it is done to.
    pub nodes: Vec<u64>,
    /// Whether a target of the fault led at that moment. In a partition, the targets are the nodes that are cut off.
    #[serde(default)]
    pub on_leader: bool,
    /// The outcome.
    pub outcome: Done,
    /// Why the fault was skipped or is indeterminate. For an installed fault, its details, such as
    /// `halves: n1 n2 | n3 n4 n5`. For a healed fault, its effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// The bank when it is opened: balances, and accounts that may be overdrawn.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Accounts {
    /// The balance of every account before the first transfer.
    pub balances: BTreeMap<String, i64>,
    /// Accounts that may go below zero.
    #[serde(default)]
    pub overdraft: Vec<String>,
}

/// The members of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Membership {
    /// Members that vote.
    pub voters: BTreeSet<u64>,
    /// Members without a vote.
    #[serde(default)]
    pub learners: BTreeSet<u64>,
    /// Members that may have either role, because a demotion with an unknown outcome can still take
    /// effect.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub either: BTreeSet<u64>,
}

impl Membership {
    /// Returns a membership without learners.
    pub fn of_voters(voters: impl IntoIterator<Item = u64>) -> Membership {
        Membership {
            voters: voters.into_iter().collect(),
            ..Membership::default()
        }
    }

    /// Returns the ids of all members.
    pub fn all(&self) -> BTreeSet<u64> {
        &self.voters | &self.learners
    }

    /// Returns true if the membership that a node reports is consistent with this one.
    pub fn fits(&self, told: &Membership) -> bool {
        let certain = &told.voters - &self.either;
        self.all() == told.all() && certain == &self.voters - &self.either
    }
}

/// A line of the nemesis. In the file: `f`, with the fault's class in `key` and the rest in `value`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Happening {
    /// `phase`: the run enters a phase: `calm` (no faults), `faults`, `heal`, `final`.
    Phase(String),
    /// `accounts`: the bank is opened.
    Accounts(Accounts),
    /// `leader`: this node was seen to lead in this term.
    Leader {
        /// The id of the leader.
        node: u64,
        /// The term of the leader.
        term: u64,
    },
    /// `install`: a fault begins.
    Install(String, Step),
    /// `heal`: a fault ends.
    Heal(String, Step),
    /// `changed`: a change of the members was completed, as the operator was told.
    Changed(Membership),
    /// `members`: the members at the end, as this node reports them.
    Members {
        /// The node that reports them.
        node: u64,
        /// The reported membership.
        members: Membership,
    },
    /// `failure`: the harness itself failed; the run is red.
    Failure(String),
}

/// A line of the nemesis.
#[derive(Clone, Debug)]
pub struct Moment {
    /// Line from 0.
    pub index: u64,
    /// Nanoseconds since the start.
    pub time: u64,
    /// The content of the line.
    pub what: Happening,
}

/// A fault from its install to its heal, or to the end of the run.
#[derive(Clone, Debug)]
pub struct Window {
    /// Class of the fault.
    pub fault: String,
    /// The nodes it was done to.
    pub nodes: Vec<u64>,
    /// Whether one of its targets was the leader.
    pub on_leader: bool,
    /// Install, nanoseconds.
    pub start: u64,
    /// Heal, nanoseconds.
    pub end: u64,
    /// The details, such as the shape of a partition.
    pub shape: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Told {
    node: u64,
    members: Membership,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Led {
    node: u64,
    term: u64,
}

impl Happening {
    /// Returns the event for the history. The recorder sets its index and time.
    pub fn event(&self) -> Event {
        let event = |f: &str, value: Value| Event {
            value,
            ..Event::new(NEMESIS, Kind::Info, f)
        };
        let step = |f: &str, fault: &str, step: &Step| Event {
            key: Some(fault.to_owned()),
            ..event(f, json!(step))
        };
        match self {
            Happening::Phase(name) => event("phase", json!(name)),
            Happening::Accounts(accounts) => event("accounts", json!(accounts)),
            Happening::Leader { node, term } => {
                event("leader", json!({"node": node, "term": term}))
            }
            Happening::Install(fault, done) => step("install", fault, done),
            Happening::Heal(fault, done) => step("heal", fault, done),
            Happening::Changed(members) => event("changed", json!(members)),
            Happening::Members { node, members } => {
                event("members", json!({"node": node, "members": members}))
            }
            Happening::Failure(what) => event("failure", json!(what)),
        }
    }

    fn parse(event: &Event) -> Result<Happening, String> {
        let f = event.f.as_str();
        let bad = |e: serde_json::Error| format!("value of {f}: {e}");
        let text = || {
            let text = event.value.as_str().map(str::to_owned);
            text.ok_or_else(|| format!("value of {f} is not a text"))
        };
        let fault = || {
            event
                .key
                .clone()
                .ok_or_else(|| format!("an {f} without a key, the fault's class"))
        };
        Ok(match f {
            "phase" => Happening::Phase(text()?),
            "accounts" => Happening::Accounts(Accounts::deserialize(&event.value).map_err(bad)?),
            "leader" => {
                let Led { node, term } = Led::deserialize(&event.value).map_err(bad)?;
                Happening::Leader { node, term }
            }
            "install" => {
                Happening::Install(fault()?, Step::deserialize(&event.value).map_err(bad)?)
            }
            "heal" => Happening::Heal(fault()?, Step::deserialize(&event.value).map_err(bad)?),
            "changed" => Happening::Changed(Membership::deserialize(&event.value).map_err(bad)?),
            "members" => {
                let Told { node, members } = Told::deserialize(&event.value).map_err(bad)?;
                Happening::Members { node, members }
            }
            "failure" => Happening::Failure(text()?),
            _ => return Err(format!("the nemesis does {f:?}, which nobody knows")),
        })
    }
}

impl Moment {
    /// From a line of process -1.
    pub fn parse(event: &Event) -> Result<Moment, String> {
        if event.kind != Kind::Info {
            return Err("a line of the nemesis must have type info".to_owned());
        }
        Ok(Moment {
            index: event.index,
            time: event.time,
            what: Happening::parse(event)?,
        })
    }
}

/// Pairs installs with heals. A skipped install is no window. One whose outcome is unknown is a window.
pub fn windows(moments: &[Moment], end: u64) -> Vec<Window> {
    let mut windows: Vec<Window> = Vec::new();
    let mut open: BTreeMap<(&str, u64), usize> = BTreeMap::new();
    for moment in moments {
        match &moment.what {
            Happening::Install(fault, step) if step.outcome != Done::Skipped => {
                open.insert((fault, step.id), windows.len());
                let shape = step.reason.clone();
                windows.push(Window {
                    fault: fault.clone(),
                    nodes: step.nodes.clone(),
                    on_leader: step.on_leader,
                    start: moment.time,
                    end,
                    shape: shape.filter(|_| step.outcome == Done::Installed),
                });
            }
            Happening::Heal(fault, step) if step.outcome == Done::Installed => {
                if let Some(at) = open.remove(&(fault.as_str(), step.id)) {
                    windows[at].end = moment.time;
                }
            }
            _ => {}
        }
    }
    windows
}
