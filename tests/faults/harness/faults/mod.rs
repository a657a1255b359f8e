//! The faults. To add one, write its row and its function in a file here, and add it to [`ALL`].

mod disks;
mod members;
mod network;
mod processes;

use std::time::Duration;

use quorate_test_support::random::Random;

use super::nodes::Nodes;

/// A fault that was installed.
pub(crate) struct Installed {
    /// The affected nodes.
    pub(crate) nodes: Vec<u64>,
    /// The targets, which are worse off than the other nodes. They decide whether the fault counts
    /// as hitting the leader.
    pub(crate) aim: Vec<u64>,
    /// A description for reports.
    pub(crate) how: Option<String>,
    /// How long it is to last.
    pub(crate) lasts: Duration,
    /// Its condition: the fault ends early as soon as this is true.
    pub(crate) until: Option<Until>,
    /// Ends it.
    pub(crate) heal: Heal,
}

impl Installed {
    /// A fault that hits these nodes, lasts so long, and ends with `heal`.
    fn on(
        nodes: Vec<u64>,
        lasts: Duration,
        heal: impl FnOnce(&mut Nodes) -> anyhow::Result<()> + 'static,
    ) -> Installed {
        Installed {
            aim: nodes.clone(),
            nodes,
            how: None,
            lasts,
            until: None,
            heal: Box::new(heal),
        }
    }

    /// Whether it hits the leader.
    pub(crate) fn is_on(&self, leader: Option<u64>) -> bool {
        leader.is_some_and(|leader| self.aim.contains(&leader))
    }
}

/// The condition of a fault.
pub(crate) type Until = Box<dyn Fn(&Nodes) -> bool>;

/// Ends a fault.
pub(crate) type Heal = Box<dyn FnOnce(&mut Nodes) -> anyhow::Result<()>>;

/// Why a fault was not installed.
pub(crate) enum NotInstalled {
    /// It was not possible here and now.
    Skipped(String),
    /// It is unknown whether the fault is active.
    Indeterminate(String),
}

impl From<anyhow::Error> for NotInstalled {
    fn from(error: anyhow::Error) -> NotInstalled {
        NotInstalled::Indeterminate(format!("{error:#}"))
    }
}

/// A requirement of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// Disks whose power can be cut.
    Disks,
    /// Clocks that can be made wrong.
    Clocks,
    /// Disks that can fail.
    Errors,
    /// Snapshots and short logs.
    Snapshots,
}

/// A class of faults.
#[derive(Debug)]
pub(crate) struct Fault {
    /// The name in commands and reports.
    pub(crate) name: &'static str,
    /// A description in one sentence.
    pub(crate) says: &'static str,
    /// Its requirements. A fault that lacks one is skipped.
    needs: &'static [Need],
    /// Whether the fault runs in the background. It then does not count towards the overlap, and
    /// ends after all others.
    pub(crate) is_beside: bool,
    /// Installs one. The second argument is the leader, if the fault is to hit it.
    pub(crate) install: fn(&mut Nodes, Option<u64>, &mut Random) -> Result<Installed, NotInstalled>,
}

impl Fault {
    /// A fault without requirements. The rows of the table name only the differences.
    const PLAIN: Fault = Fault {
        name: "",
        says: "",
        needs: &[],
        is_beside: false,
        install: |_, _, _| Err(NotInstalled::Skipped(String::new())),
    };

    /// Whether it needs this.
    pub(crate) fn needs(&self, need: Need) -> bool {
        self.needs.contains(&need)
    }

    /// Whether the nodes have everything that it needs.
    pub(crate) fn is_possible(&self, nodes: &Nodes) -> bool {
        self.needs.iter().all(|need| match need {
            Need::Disks => nodes.has_disks(),
            Need::Clocks => nodes.clocks().is_some(),
            Need::Errors => nodes.has_errors(),
            Need::Snapshots => nodes.have_snapshots(),
        })
    }
}

/// Every fault.
pub(crate) static ALL: [Fault; 14] = [
    processes::KILL,
    processes::PAUSE,
    network::PARTITION,
    network::SLOW,
    network::ODD,
    network::MOVES,
    network::BRIDGE,
    network::AWAY,
    members::MEMBERS,
    disks::POWER,
    processes::JUMPS,
    disks::DISK,
    disks::ROT,
    network::LINE,
];

/// The fault of that name.
pub(crate) fn named(name: &str) -> Option<&'static Fault> {
    ALL.iter().find(|fault| fault.name == name)
}

/// Draws the nodes to hit among those awake: one, a minority, a majority, or all; the leader first if it is to be hit.
fn targets(
    nodes: &Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Vec<u64>, NotInstalled> {
    let awake = nodes.awake();
    if awake.is_empty() {
        return Err(NotInstalled::Skipped("nobody is awake".to_owned()));
    }
    let size = nodes.ids().len();
    let minority = (size - 1) / 2;
    let count = match random.below(10) {
        0..5 => 1,
        5..7 => minority,
        7..9 => minority + 1,
        _ => size,
    };
    let mut order = leader_first(&awake, leader, random);
    order.truncate(count.max(1));
    Ok(order)
}

/// Draws a minority of those awake, with the leader if it is to be hit.
fn minority(
    nodes: &Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Vec<u64>, NotInstalled> {
    let mut order = leader_first(&nodes.awake(), leader, random);
    order.truncate((nodes.ids().len() - 1) / 2);
    if order.is_empty() {
        return Err(NotInstalled::Skipped("nobody is awake".to_owned()));
    }
    Ok(order)
}

/// The reason why no clock can run wrong.
fn no_clocks() -> NotInstalled {
    NotInstalled::Skipped("there are no clocks to make wrong: that takes libfaketime".to_owned())
}

/// The links that a network fault affects: both directions between one node and the others, or all
/// links.
struct Area {
    /// The node at the centre, or all nodes.
    aim: Vec<u64>,
    /// Pairs, the sender first.
    directions: Vec<(u64, u64)>,
    /// A description for reports.
    told: String,
}

/// Draws an area, around the leader if one is given. With a probability of `everywhere` percent, it
/// covers all links.
fn area(nodes: &Nodes, leader: Option<u64>, everywhere: u64, random: &mut Random) -> Area {
    let ids = nodes.ids();
    let centre = leader.unwrap_or_else(|| *random.pick(&ids));
    let everywhere = random.percent(everywhere);
    let directions = ids
        .iter()
        .flat_map(|a| ids.iter().map(move |b| (*a, *b)))
        .filter(|(a, b)| a != b && (everywhere || *a == centre || *b == centre));
    Area {
        directions: directions.collect(),
        told: match everywhere {
            true => "everywhere".to_owned(),
            false => format!("around n{centre}"),
        },
        aim: if everywhere { ids } else { vec![centre] },
    }
}

/// Formats ids as in `n1 n3`.
fn named_nodes(ids: &[u64]) -> String {
    let names: Vec<String> = ids.iter().map(|id| format!("n{id}")).collect();
    names.join(" ")
}

/// In a random order.
fn shuffled(from: &[u64], random: &mut Random) -> Vec<u64> {
    let mut left = from.to_vec();
    let mut order = Vec::new();
    while !left.is_empty() {
        let at = random.below(left.len() as u64);
        order.push(left.swap_remove(usize::try_from(at).expect("below a length")));
    }
    order
}

/// In a random order, but for the leader: it comes first if it is to be hit and among them.
fn leader_first(from: &[u64], leader: Option<u64>, random: &mut Random) -> Vec<u64> {
    let mut order = shuffled(from, random);
    if let Some(at) = order.iter().position(|id| Some(*id) == leader) {
        order[..=at].rotate_right(1);
    }
    order
}

/// Returns a percentage of a duration.
fn part(of: Duration, percent: u32) -> Duration {
    of * percent / 100
}
