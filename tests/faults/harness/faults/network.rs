//! Faults of the network: between nodes, and between clients and nodes.

use std::cell::Cell;
use std::thread;
use std::time::{Duration, Instant};

use quorate_test_support::http::{self, Lost};
use quorate_test_support::random::Random;

use super::{
    Area, Fault, Installed, Need, NotInstalled, area, leader_first, named_nodes, part, shuffled,
    targets,
};
use crate::net::{self, Tally};
use crate::nodes::Nodes;
use crate::roster::Harm;

/// Partitions the network: an isolated node, two halves, a ring, a bridge, one direction, or
/// flapping. Messages in flight arrive late or never.
pub(super) const PARTITION: Fault = Fault {
    name: "partition",
    says: "nodes are cut from each other: alone, halves, ring, bridge, one way, flapping",
    install: partition,
    ..Fault::PLAIN
};

/// Pairs, the sender first.
type Directions = Vec<(u64, u64)>;

fn partition(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let order = leader_first(&nodes.ids(), leader, random);
    let shape = random.pick(SHAPES);
    let directions = (shape.blocks)(&order);
    let flaps = random
        .percent(20)
        .then(|| Duration::from_millis(random.between(100, 900)));
    nodes.net.change(&directions, |quality| {
        (quality.partitioned, quality.flaps) = (true, flaps);
    })?;
    let lease = nodes.pace().election_max;
    let lasts = part(lease, *random.pick(&[80, 200, 400]));
    let is_lost = random.percent(50);
    Ok(Installed {
        nodes: touched(&directions),
        aim: (shape.aims)(&order),
        how: Some(shape.told(&order, flaps)),
        lasts,
        until: None,
        heal: Box::new(move |nodes| nodes.net.heal(&directions, is_lost)),
    })
}

/// The shape of a partition.
struct Shape {
    /// The name in commands and reports.
    name: &'static str,
    /// The blocked directions. The target is the first node in the order.
    blocks: fn(&[u64]) -> Directions,
    /// The nodes that are worse off than the others.
    aims: fn(&[u64]) -> Vec<u64>,
    /// A description for reports.
    tells: fn(&[u64]) -> String,
}

impl Shape {
    /// `halves: n1 n2 | n3 n4 n5`; nodes on the left do not see those on the right.
    fn told(&self, order: &[u64], flaps: Option<Duration>) -> String {
        let flapping = flaps.map(|every| format!(", on and off every {} ms", every.as_millis()));
        let tells = (self.tells)(order);
        format!("{}: {tells}{}", self.name, flapping.unwrap_or_default())
    }
}

const SHAPES: &[Shape] = &[
    Shape {
        name: "alone",
        blocks: alone,
        aims: |order| vec![order[0]],
        tells: |order| parts(&order[..1], &order[1..]),
    },
    Shape {
        name: "halves",
        blocks: halves,
        aims: |order| order[..(order.len() - 1) / 2].to_vec(),
        tells: |order| {
            let (few, many) = order.split_at((order.len() - 1) / 2);
            parts(few, many)
        },
    },
    Shape {
        name: "ring",
        blocks: ring,
        // No side is the better one.
        aims: |order| touched(&ring(order)),
        tells: |order| format!("each sees its neighbours only of {}", named_nodes(order)),
    },
    Shape {
        name: "bridge",
        blocks: two_sides,
        // All but the one that sees both.
        aims: |order| touched(&two_sides(order)),
        tells: |order| {
            let half = order.len() / 2;
            let sides = parts(&order[..half], &order[half + 1..]);
            format!("{sides}, n{} sees both", order[half])
        },
    },
    Shape {
        name: "deaf",
        blocks: deaf,
        aims: |order| vec![order[0]],
        tells: |order| format!("n{} hears nobody", order[0]),
    },
    Shape {
        name: "dumb",
        blocks: dumb,
        aims: |order| vec![order[0]],
        tells: |order| format!("n{} is heard by nobody", order[0]),
    },
];

/// Two parts that do not see each other.
fn parts(left: &[u64], right: &[u64]) -> String {
    format!("{} | {}", named_nodes(left), named_nodes(right))
}

/// Returns the affected nodes.
fn touched(directions: &[(u64, u64)]) -> Vec<u64> {
    let mut nodes: Vec<u64> = directions.iter().flat_map(|(a, b)| [*a, *b]).collect();
    nodes.sort_unstable();
    nodes.dedup();
    nodes
}

fn both_ways(pairs: impl Iterator<Item = (u64, u64)>) -> Directions {
    pairs.flat_map(|(a, b)| [(a, b), (b, a)]).collect()
}

/// Isolates the first node.
fn alone(order: &[u64]) -> Directions {
    both_ways(order[1..].iter().map(|other| (order[0], *other)))
}

/// Separates a minority with the first node from the others.
fn halves(order: &[u64]) -> Directions {
    let (few, many) = order.split_at((order.len() - 1) / 2);
    both_ways(few.iter().flat_map(|a| many.iter().map(|b| (*a, *b))))
}

/// Each sees only its two neighbours; with three nodes, the first and the last do not see each other.
fn ring(order: &[u64]) -> Directions {
    let count = order.len();
    let apart = |a: usize, b: usize| (b - a).min(a + count - b) > 1 || count == 3 && b - a == 2;
    let pairs = (0..count).flat_map(|a| (a + 1..count).map(move |b| (a, b)));
    both_ways(
        pairs
            .filter(|(a, b)| apart(*a, *b))
            .map(|(a, b)| (order[a], order[b])),
    )
}

/// Two parts that do not see each other, and one node that sees both.
fn two_sides(order: &[u64]) -> Directions {
    let half = order.len() / 2;
    let (left, right) = (&order[..half], &order[half + 1..]);
    both_ways(left.iter().flat_map(|a| right.iter().map(|b| (*a, *b))))
}

/// Blocks the messages from all other nodes to the first node of `order`.
fn deaf(order: &[u64]) -> Directions {
    order[1..].iter().map(|other| (*other, order[0])).collect()
}

/// Blocks the messages from the first node of `order` to all others.
fn dumb(order: &[u64]) -> Directions {
    order[1..].iter().map(|other| (order[0], *other)).collect()
}

/// The network is slow and loses packets: around one node or everywhere.
pub(super) const SLOW: Fault = Fault {
    name: "slow",
    says: "messages take up to half a second, some longer, around one node or everywhere",
    install: slow,
    ..Fault::PLAIN
};

fn slow(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let Area {
        aim,
        directions,
        told,
    } = area(nodes, leader, 40, random);
    let delay = Duration::from_millis(*random.pick(&[5, 30, 100, 250, 500]));
    let spikes = *random.pick(&[0, 2, 10, 30]);
    let how = format!("up to {} ms late", delay.as_millis());
    nodes.net.change(&directions, |quality| {
        (quality.delay, quality.spikes) = (delay, spikes);
    })?;
    let lasts = part(nodes.pace().election_max, *random.pick(&[100, 300, 500]));
    Ok(Installed {
        how: Some(format!("{how} {told}")),
        ..Installed::on(aim, lasts, move |nodes| {
            nodes.net.change(&directions, |quality| {
                (quality.delay, quality.spikes) = (Duration::ZERO, 0);
            })
        })
    })
}

/// Duplicates, delays or loses single messages between nodes: appends, votes and forwarded
/// requests. A late message may arrive under another leader.
pub(super) const ODD: Fault = Fault {
    name: "odd",
    says: "single messages come twice or late, or are lost with their answer or connection, around one node or everywhere",
    install: odd,
    ..Fault::PLAIN
};

/// How long the last messages may take to arrive. It is longer than nodes wait for an answer.
const ARRIVED: Duration = Duration::from_secs(4);

/// A variant of the fault: its name, its effect for a given duration, and the possible percentages
/// of messages.
type Way = (&'static str, fn(Duration) -> net::Odd, &'static [u64]);

/// With all messages of a leader delayed, they arrive when another node leads.
const EVERY: u64 = 100;

const WAYS: &[Way] = &[
    ("repeated", |_| net::Odd::Repeated, &[5, 30]),
    ("held", net::Odd::Held, &[5, 30]),
    // Messages are held until the end, because old heartbeats would prevent an election.
    (
        "held",
        |_| net::Odd::Held(Duration::from_secs(3600)),
        &[EVERY],
    ),
    ("left without answer", |_| net::Odd::Unanswered, &[5, 30]),
    ("lost by a reset", |_| net::Odd::Reset, &[5, 30]),
    ("lost half open", |_| net::Odd::HalfOpen, &[5, 30]),
];

fn odd(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let before = nodes.net.tally();
    let (word, way, shares) = *random.pick(WAYS);
    let share = *random.pick(shares);
    // The other nodes need a healthy network and enough time for an election.
    let (everywhere, times): (u64, &[u32]) = match share {
        EVERY => (0, &[500, 800]),
        _ => (40, &[200, 400, 800]),
    };
    let Area {
        aim,
        directions,
        told,
    } = area(nodes, leader, everywhere, random);
    let lease = nodes.pace().election_max;
    let lasts = part(lease, *random.pick(times));
    let odd = way(lasts);
    nodes
        .net
        .change(&directions, |quality| quality.odd = Some((odd, share)))?;
    // A fault counts only if a message met it.
    if !wait(nodes, lease * 2, |tally| tally.met > before.met) {
        nodes
            .net
            .change(&directions, |quality| quality.odd = None)?;
        return Err(NotInstalled::Skipped("no message came by".to_owned()));
    }
    Ok(Installed {
        how: Some(format!("{share} % of messages {word} {told}")),
        ..Installed::on(aim, lasts, move |nodes| {
            nodes
                .net
                .change(&directions, |quality| quality.odd = None)?;
            // Held messages arrive now.
            wait(nodes, ARRIVED, |tally| tally.under_way == 0);
            let after = nodes.net.tally();
            let (met, arrived) = (after.met - before.met, after.arrived - before.arrived);
            let answered = matches!(odd, net::Odd::Repeated | net::Odd::Held(_))
                .then(|| format!(", {arrived} answered in the end"));
            nodes.tell(format!(
                "{met} messages {word}{}",
                answered.unwrap_or_default()
            ));
            Ok(())
        })
    })
}

/// Waits until the counters satisfy `is_so`. Returns false after `most`.
fn wait(nodes: &Nodes, most: Duration, is_so: impl Fn(Tally) -> bool) -> bool {
    let start = Instant::now();
    while !is_so(nodes.net.tally()) {
        if start.elapsed() > most {
            return false;
        }
        thread::sleep(Duration::from_millis(5));
    }
    true
}

/// Disturbs the connections of clients: responses are lost, connections close in the middle of a
/// request or are reset, and requests are duplicated. A client then retries with the same id.
pub(super) const LINE: Fault = Fault {
    name: "line",
    says: "clients lose answers, send half of a request or the same one twice at once, and their connections are reset",
    install: line,
    ..Fault::PLAIN
};

/// How long to wait for an affected request. Without one, the fault does not count.
const MET: Duration = Duration::from_millis(700);

fn line(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let chosen = targets(nodes, leader, random)?;
    let one = *random.pick(&Harm::ALL);
    let (harms, what) = match random.percent(50) {
        true => (vec![one], one.to_string()),
        false => (Harm::ALL.to_vec(), "all kinds".to_owned()),
    };
    let percent = *random.pick(&[20, 50, 80]);
    let roster = nodes.roster();
    for id in &chosen {
        roster.lines.spoil(*id, &harms, percent);
    }
    let start = Instant::now();
    while !roster.lines.has_met() {
        if start.elapsed() > MET {
            chosen.iter().for_each(|id| roster.lines.mend(*id));
            // A request of the last moment must not count for the next fault.
            roster.lines.take_met();
            let why = "no request came to meet it";
            return Err(NotInstalled::Skipped(why.to_owned()));
        }
        thread::sleep(Duration::from_millis(1));
    }
    let bad = chosen.clone();
    let lasts = part(nodes.pace().election_max, *random.pick(&[100, 300, 500]));
    Ok(Installed {
        how: Some(format!("{what}: {percent} %")),
        ..Installed::on(chosen, lasts, move |_| {
            bad.iter().for_each(|id| roster.lines.mend(*id));
            Ok(())
        })
    })
}

/// The leadership is moved to another node.
pub(super) const MOVES: Fault = Fault {
    name: "moves",
    says: "the leadership is moved to another node",
    install: moves,
    ..Fault::PLAIN
};

fn moves(
    nodes: &mut Nodes,
    _: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let skipped = |why: &str| NotInstalled::Skipped(why.to_owned());
    let (leader, _) = nodes.leader().ok_or_else(|| skipped("nobody leads"))?;
    let others: Vec<u64> = nodes.ids().into_iter().filter(|id| *id != leader).collect();
    let to = *random.pick(&others);
    let body = format!("{{\"to\":{to}}}");
    let path = "/v1/cluster/leader/transfer?timeout=2s";
    match http::ask(
        nodes.addr(leader),
        "POST",
        path,
        &body,
        Duration::from_secs(3),
    ) {
        Ok(response) if response.status == 200 => Ok(Installed {
            nodes: vec![leader, to],
            aim: vec![leader],
            how: Some(format!("from n{leader} to n{to}")),
            lasts: Duration::ZERO,
            until: None,
            heal: Box::new(|_| Ok(())),
        }),
        // A refusal changes nothing. A transfer that timed out may still happen, which is harmless.
        Ok(response) => Err(NotInstalled::Skipped(format!(
            "{} {}",
            response.status,
            response.field("code")
        ))),
        Err(Lost::NotSent(why) | Lost::Unknown(why)) => Err(NotInstalled::Skipped(why)),
    }
}

/// Voters restart inside the lease of a leader that is cut off.
///
/// One voter does not hear the leader and asks for votes. The others still hear the leader and refuse. Then they are cut
/// off from the leader too, and killed and restarted at the same moment. If a voter forgot its promise to the leader, it
/// would elect a second leader at once, while the first one still answers reads from its lease.
pub(super) const BRIDGE: Fault = Fault {
    name: "bridge",
    says: "a leader is cut off while the voters that keep another from being elected restart",
    install: bridge,
    ..Fault::PLAIN
};

fn bridge(
    nodes: &mut Nodes,
    _: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let skipped = |why: &str| NotInstalled::Skipped(why.to_owned());
    if nodes.awake().len() < nodes.ids().len() {
        return Err(skipped("not everybody is awake"));
    }
    let (leader, _) = nodes.leader().ok_or_else(|| skipped("nobody leads"))?;
    let mut others = shuffled(&nodes.ids(), random);
    others.retain(|id| *id != leader);
    let heir = others.remove(0);
    let both_ways = |a: u64, b: u64| [(a, b), (b, a)];
    nodes.net.change(&both_ways(leader, heir), |quality| {
        quality.partitioned = true
    })?;
    let lease = nodes.pace().election_max;
    // Waits until the successor asks for votes, to a random moment of its election timeout.
    thread::sleep(part(
        lease,
        150 + u32::try_from(random.below(100)).unwrap_or(0),
    ));
    let mut directions = both_ways(leader, heir).to_vec();
    for other in &others {
        directions.extend(both_ways(leader, *other));
    }
    nodes
        .net
        .change(&directions, |quality| quality.partitioned = true)?;
    for other in &others {
        nodes.kill(*other)?;
        nodes.start(*other)?;
    }
    let is_lost = random.percent(50);
    Ok(Installed {
        nodes: nodes.ids(),
        aim: vec![leader],
        how: Some(format!(
            "n{leader} cut off, {} restarted",
            named_nodes(&others)
        )),
        lasts: part(lease, 250),
        until: None,
        heal: Box::new(move |nodes| nodes.net.heal(&directions, is_lost)),
    })
}

/// A node is killed or isolated until all others have purged the entries that it lacks, so it needs
/// a snapshot while clients write. Half of the time it is killed again while it receives or
/// installs the snapshot.
pub(super) const AWAY: Fault = Fault {
    name: "away",
    says: "a node is down or cut off until the others have purged what it lacks, and returns by snapshot (--snapshots)",
    install: away,
    needs: &[Need::Snapshots],
    ..Fault::PLAIN
};

/// The node returns after this time, even if the others have not purged their logs.
const PATIENCE: Duration = Duration::from_secs(10);

/// The poll interval.
const LOOK: Duration = Duration::from_millis(100);

fn away(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let skipped = |why: &str| NotInstalled::Skipped(why.to_owned());
    if !nodes.have_snapshots() {
        return Err(skipped(
            "the nodes keep their whole log: that takes --snapshots",
        ));
    }
    let order = leader_first(&nodes.awake(), leader, random);
    let id = *order.first().ok_or_else(|| skipped("nobody is awake"))?;
    if order.len() < 2 {
        return Err(skipped("nobody else is awake, who would go on without it"));
    }
    if !nodes.can_lose(id) {
        return Err(skipped(
            "a voter was wiped, and without this one nothing would go on",
        ));
    }
    let is_killed = random.percent(60);
    let others = nodes.ids().into_iter().filter(|other| *other != id);
    let directions: Vec<(u64, u64)> = others
        .flat_map(|other| [(id, other), (other, id)])
        .collect();
    if is_killed {
        nodes.kill(id)?;
    } else {
        nodes
            .net
            .change(&directions, |quality| quality.partitioned = true)?;
    }
    // Later entries do not reach it, whatever it had received before.
    let lacks = nodes.last_index().unwrap_or(0) + 1;
    let again = random
        .percent(50)
        .then(|| Duration::from_millis(random.between(50, 600)));
    let looked = Cell::new(Instant::now());
    let how = if is_killed { "down" } else { "cut off" };
    Ok(Installed {
        nodes: vec![id],
        aim: vec![id],
        how: Some(format!(
            "{how}: n{id}, without what comes from log index {lacks} on"
        )),
        lasts: PATIENCE,
        until: Some(Box::new(move |nodes| {
            if looked.get().elapsed() < LOOK {
                return false;
            }
            looked.set(Instant::now());
            nodes.all_purged(id, lacks)
        })),
        heal: Box::new(move |nodes| {
            nodes.net.heal(&directions, false)?;
            if is_killed {
                nodes.start(id)?;
            }
            if let Some(after) = again {
                thread::sleep(after);
                // Another fault may have ended it meanwhile, and will start it.
                if nodes.is_running(id) {
                    nodes.kill(id)?;
                    nodes.start(id)?;
                }
            }
            Ok(())
        }),
    })
}
