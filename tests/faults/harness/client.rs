//! A client: one operation at a time, each written down before its first byte and after its last.
//!
//! A write keeps its name (idempotency key or transfer id) through all attempts, so one that is unknown may be sent again:
//! once an attempt is unknown, only an answer settles it. Some answered writes are sent once more later, to another node:
//! the cluster must give the same answer and do nothing.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use quorate_checkers::history::books::{Look, Seen};
use quorate_checkers::history::event::Kind;
use quorate_checkers::history::export::is_set;
use quorate_checkers::history::{Answer, Call, Event, Level};
use quorate_test_support::http::{LazyConnection, Lost, Request, Response};
use quorate_test_support::random::Random;

use crate::api::{self, Asked, Said, Told};
use crate::roster::Harm;
use crate::workloads::{Planned, Workload};
use crate::world::World;
use crate::{broken_requests, joined};

/// Longer than most faults: an unknown outcome costs the checkers more than waiting.
const PATIENCE: Duration = Duration::from_secs(8);
/// Attempts for one write.
const ATTEMPTS: u32 = 4;
/// Share of unknown writes that are tried again, in percent.
const RETRIED: u64 = 70;
/// Share of the transfers, transactions and new accounts that are joined with another request, in percent.
const JOINED: u64 = 30;
/// Most repetitions of acknowledged writes follow within this time, in milliseconds.
const AGAIN_SOON: u64 = 4_000;
/// The limit for the other repetitions. By then, a returning node has received their ids in a
/// snapshot. Those that remain are sent at the end.
const AGAIN_LATE: u64 = 60_000;
/// How long a client repeats a read that must see a certain index.
const CATCHES_UP: Duration = Duration::from_secs(4);
/// The age that a read accepts, if it names one, in nanoseconds.
const AGE_MAX: u64 = 200_000_000;
/// Pages of a list of accounts that are read one after the other.
const PAGES: u32 = 4;
/// The pause before a read is repeated.
const AGAIN: Duration = Duration::from_millis(10);

/// A client.
pub(crate) struct Client {
    world: Arc<World>,
    random: Random,
    process: i64,
    /// The node that this client uses while it is a member. With `None`, the client uses any node.
    home: Option<u64>,
    connections: BTreeMap<u64, LazyConnection>,
    /// Answered writes to be sent once more, with the node that answered, when they are due.
    again: Vec<(Instant, u64, Asked)>,
    /// It never writes: a write to a node that is cut off would keep it from seeing what that node still answers.
    only_reads: bool,
    /// Share of answered writes that are sent again, in percent.
    resent: u64,
    operations: u64,
    /// The node and the log index of its last answered write.
    wrote: Option<(u64, u64)>,
    /// The token of that answer.
    session: Option<String>,
}

impl Client {
    /// A client; every second one always asks the same node, and of these every second only reads.
    pub(crate) fn new(world: Arc<World>, number: u64, seed: u64, resent: u64) -> Client {
        let nodes = world.roster.present();
        // Those that only read are spread over all nodes too.
        let place = (number / 4 + number / 2) % nodes.len() as u64;
        let home = nodes[usize::try_from(place).expect("few nodes")].0;
        Client {
            process: world.process(),
            random: Random::new(seed),
            home: number.is_multiple_of(2).then_some(home),
            only_reads: number.is_multiple_of(4),
            connections: BTreeMap::new(),
            again: Vec::new(),
            resent,
            operations: 0,
            wrote: None,
            session: None,
            world,
        }
    }

    /// Performs operations until the run stops.
    pub(crate) fn run(mut self, workload: &dyn Workload, think: Duration) {
        while !self.world.is_stopped() {
            self.send_again(false);
            let mut planned = workload.next(&self.world, &mut self.random);
            while self.only_reads && planned.call.is_write() {
                planned = workload.next(&self.world, &mut self.random);
            }
            self.perform_pages(planned);
            let pause = self.random.latency(think.as_secs_f64() * 1e3);
            thread::sleep(Duration::from_nanos(pause).min(think * 4));
        }
        self.send_again(true);
    }

    /// Performs an operation, and reads some further pages of a list.
    fn perform_pages(&mut self, mut planned: Planned) {
        for _ in 0..PAGES {
            let told = self.perform(planned.clone(), None);
            match told.and_then(|told| planned.next_page(&told)) {
                Some(next) if !self.world.is_stopped() => planned = next,
                _ => return,
            }
        }
    }

    /// Performs one operation at `node`, or at the usual node of this client. Returns the answer, if there is one.
    pub(crate) fn perform(&mut self, planned: Planned, node: Option<u64>) -> Option<Told> {
        let asked = self.asked(planned);
        // The node that acknowledged a write shows it at once, so the read goes to another node.
        let writer = self.wrote.filter(|_| asked.min_index.is_some());
        let node = node.or_else(|| writer.map(|(_, node)| self.another(node)));
        if let Some(key) = &asked.key {
            self.world.uses(key);
        }
        self.world.record(Event {
            level: asked.level,
            min_index: asked.min_index,
            max_staleness: asked.max_staleness,
            op: asked.op.clone(),
            ..self.event(Kind::Invoke, &asked, asked.call.value())
        });
        let (node, said) = self.settle(&asked, node);
        if let Said::Unknown(_) = &said {
            self.world.doubt(&asked.call);
        }
        match said {
            Said::Done(told) => {
                self.done(&asked, node, &told);
                Some(told)
            }
            Said::NotApplied(why) if asked.call.is_write() => {
                self.ended(Kind::Fail, &asked, node, why);
                None
            }
            Said::NotApplied(why) | Said::Unknown(why) => {
                self.ended(Kind::Info, &asked, node, why);
                self.process = self.world.process();
                None
            }
            Said::Absurd(why) => {
                self.ended(Kind::Info, &asked, node, why.clone());
                self.process = self.world.process();
                self.world.fail(why);
                None
            }
        }
    }

    fn asked(&mut self, planned: Planned) -> Asked {
        self.operations += 1;
        let op = format!("c{}-{}", self.process, self.operations);
        let wrote = self.wrote.filter(|_| planned.own);
        let has_age = planned.call == Call::Read && planned.level == Some(Level::Follower);
        let has_age = has_age && self.random.percent(25);
        let has_token = wrote.is_some() && self.random.percent(50);
        Asked {
            min_index: wrote.map(|(index, _)| index),
            session: self.session.clone().filter(|_| has_token),
            max_staleness: has_age.then_some(AGE_MAX),
            op: planned.call.is_write().then(|| planned.name.unwrap_or(op)),
            call: planned.call,
            key: planned.key,
            level: planned.level,
            tag: planned.tag,
        }
    }

    fn event(&self, kind: Kind, asked: &Asked, value: serde_json::Value) -> Event {
        Event {
            key: asked.key.clone(),
            value,
            ..Event::new(self.process, kind, asked.call.name())
        }
    }

    fn done(&mut self, asked: &Asked, node: u64, told: &Told) {
        self.world.record(self.ok(asked, node, told));
        self.world.learn(&asked.call, &told.answer);
        let written = told.index.filter(|_| asked.call.is_write());
        if let Some(index) = written
            && self.wrote < Some((index, node))
        {
            self.wrote = Some((index, node));
            self.session.clone_from(&told.session);
        }
        if let Some(key) = asked.key.as_deref().filter(|key| !is_set(key)) {
            match (&asked.call, &told.answer) {
                (Call::Read, Answer::Register(value)) => {
                    self.world.saw(key, (*value, told.tag.clone()));
                }
                (Call::Write(value), _) | (Call::Cas(_, value), Answer::Applied(true)) => {
                    self.world.saw(key, (Some(*value), told.tag.clone()));
                }
                _ => {}
            }
        }
        if asked.call.is_write() && self.random.percent(self.resent) {
            let most = if self.random.percent(25) {
                AGAIN_LATE
            } else {
                AGAIN_SOON
            };
            let wait = Duration::from_millis(self.random.below(most));
            self.again
                .push((Instant::now() + wait, node, asked.clone()));
        }
    }

    fn ok(&self, asked: &Asked, node: u64, told: &Told) -> Event {
        let is_write = asked.call.is_write();
        let result = match told.answer {
            Answer::Applied(applied) => Some(applied),
            _ => None,
        };
        Event {
            result,
            level: told.reached,
            node: Some(node),
            log_index: told.index.filter(|_| is_write),
            applied: told.index.filter(|_| !is_write),
            staleness: told.staleness,
            times: told.times.clone(),
            ..self.event(Kind::Ok, asked, told.answer.value())
        }
    }

    fn ended(&self, kind: Kind, asked: &Asked, node: u64, why: String) {
        self.world.record(Event {
            node: Some(node),
            error: Some(why),
            ..self.event(kind, asked, serde_json::Value::Null)
        });
    }

    /// Retries until the outcome is known or no attempt is left.
    fn settle(&mut self, asked: &Asked, node: Option<u64>) -> (u64, Said) {
        let mut doubt: Option<String> = None;
        let mut node = node.unwrap_or_else(|| self.whom());
        // A read of the books names no index. The client repeats it until the log index of the answer is high enough.
        if let Some(min) = asked.min_index.filter(|_| asked.call != Call::Read) {
            let said = self.wait_seen(asked, &mut node, min);
            return (node, said);
        }
        for attempt in 1.. {
            let said = self.attempt(asked, &mut node);
            let settled = match said {
                Said::Done(_) | Said::Absurd(_) => return (node, said),
                Said::NotApplied(why) => match &doubt {
                    // The attempt before may still be on its way.
                    Some(doubt) => Said::Unknown(format!("{doubt}, then {why}")),
                    None => Said::NotApplied(why),
                },
                Said::Unknown(why) => {
                    doubt = Some(why.clone());
                    Said::Unknown(why)
                }
            };
            let again = asked.call.is_write() && attempt < ATTEMPTS && self.random.percent(RETRIED);
            if !again || self.world.is_stopped() {
                return (node, settled);
            }
            node = self.another(node);
        }
        unreachable!("attempts are counted")
    }

    /// Reads again until the answer is of that index or a later one.
    fn wait_seen(&mut self, asked: &Asked, node: &mut u64, min: u64) -> Said {
        let start = Instant::now();
        loop {
            match self.attempt(asked, node) {
                Said::Done(told) if told.index.is_some_and(|index| index < min) => {}
                other => return other,
            }
            if start.elapsed() > CATCHES_UP || self.world.is_stopped() {
                let what = format!("not at {min} after {:?}", start.elapsed());
                return Said::NotApplied(what);
            }
            thread::sleep(AGAIN);
        }
    }

    fn attempt(&mut self, asked: &Asked, node: &mut u64) -> Said {
        let said = self.attempt_one(asked, node);
        match (&asked.call, said) {
            (Call::Look(Look::ListTransfers(list)), Said::Done(told)) => {
                self.go_on(asked, told, list.pages)
            }
            (_, said) => said,
        }
    }

    /// The further pages of a list that shows one moment, each from any node.
    fn go_on(&mut self, asked: &Asked, mut told: Told, pages: usize) -> Said {
        for _ in 1..pages {
            let Some(cursor) = told.tag.take() else { break };
            let next = Asked {
                tag: Some(cursor),
                ..asked.clone()
            };
            let present = self.world.roster.present();
            let mut node = self.random.pick(&present).0;
            let page = match self.attempt_one(&next, &mut node) {
                Said::Done(page) => page,
                other => return other,
            };
            if !add_page(&mut told.answer, page.answer) {
                return Said::Absurd(format!("{next:?} is no page of its list"));
            }
            told.tag = page.tag;
            told.times.extend(page.times);
        }
        Said::Done(told)
    }

    fn whom(&mut self) -> u64 {
        let present = self.world.roster.present();
        match &mut self.home {
            None => self.random.pick(&present).0,
            Some(home) => {
                if !self.world.roster.has(*home) {
                    *home = self.random.pick(&present).0;
                }
                *home
            }
        }
    }

    fn another(&mut self, node: u64) -> u64 {
        let others = self.world.roster.present().into_iter().map(|(id, _)| id);
        let others: Vec<u64> = others.filter(|id| *id != node).collect();
        *self.random.pick(&others)
    }

    /// Sends answered writes once more: those that are due, or all of them.
    fn send_again(&mut self, all: bool) {
        let now = Instant::now();
        let due = |(when, _, _): &(Instant, u64, Asked)| all || *when <= now;
        let (due, later) = std::mem::take(&mut self.again).into_iter().partition(due);
        self.again = later;
        let due: Vec<(Instant, u64, Asked)> = due;
        for (_, first, asked) in due {
            let mut node = self.another(first);
            self.world.record(Event {
                op: asked.op.clone(),
                again: true,
                ..self.event(Kind::Invoke, &asked, asked.call.value())
            });
            let said = self.attempt(&asked, &mut node);
            let event = match said {
                Said::Done(told) => self.ok(&asked, node, &told),
                Said::NotApplied(why) => self.event_of_nothing(&asked, node, why),
                Said::Unknown(why) => self.event_of_nothing(&asked, node, why),
                Said::Absurd(why) => {
                    self.world.fail(format!("sent again: {why}"));
                    self.event_of_nothing(&asked, node, why)
                }
            };
            let is_info = event.kind == Kind::Info;
            self.world.record(Event {
                again: true,
                ..event
            });
            if is_info {
                self.process = self.world.process();
            }
        }
    }

    fn event_of_nothing(&self, asked: &Asked, node: u64, why: String) -> Event {
        Event {
            node: Some(node),
            error: Some(why),
            ..self.event(Kind::Info, asked, serde_json::Value::Null)
        }
    }
}

/// Appends a page to a list. Returns false if it is not a page.
fn add_page(list: &mut Answer, page: Answer) -> bool {
    let (Answer::Seen(list), Answer::Seen(page)) = (list, page) else {
        return false;
    };
    match (list.as_mut(), *page) {
        (
            Seen::Transfers {
                rows,
                more,
                indexes,
            },
            Seen::Transfers {
                rows: next,
                more: and_more,
                indexes: index,
            },
        ) => {
            rows.extend(next);
            indexes.extend(index);
            *more = and_more;
            true
        }
        _ => false,
    }
}

// A single request of a client on a healthy or a faulty connection.
//
// After a fault of the connection, the outcome counts as unknown, because a real client could not
// know whether its request arrived.

/// The longest time from a request to the reset of its connection, in milliseconds: most are answered within it.
const RESET_MAX: u64 = 10;

impl Client {
    /// Sends one request to `node`. If it goes to two nodes, `node` becomes the one whose response
    /// counts.
    pub(super) fn attempt_one(&mut self, asked: &Asked, node: &mut u64) -> Said {
        let request = api::request(asked);
        let addr = self.world.addr(*node);
        if let Some(harm) = self.world.roster.lines.draw(*node, &mut self.random) {
            return match harm {
                Harm::Twice => self.attempt_twice(asked, node, &request),
                _ => self.attempt_badly(*node, addr, &request, harm),
            };
        }
        let connection = self.connections.entry(*node).or_default();
        // Sometimes a client disconnects right after a write, and learns the outcome by a retry.
        if asked.call.is_write() && self.random.percent(1) {
            broken_requests::abandon(connection, addr, &request, PATIENCE);
            return Said::Unknown("the answer was not waited for".to_owned());
        }
        match joined::wrap(&request).filter(|_| self.random.percent(JOINED)) {
            Some(whole) => {
                let response = connection.ask(addr, &whole, PATIENCE);
                understood(asked, response.map(joined::unwrap))
            }
            None => understood(asked, connection.ask(addr, &request, PATIENCE)),
        }
    }

    /// Sends a request of which no answer comes back.
    fn attempt_badly(
        &mut self,
        node: u64,
        addr: SocketAddr,
        request: &Request,
        harm: Harm,
    ) -> Said {
        let mut connection = self.connections.remove(&node).unwrap_or_default();
        let sent = match harm {
            Harm::Torn => broken_requests::tear(&mut connection, addr, request, PATIENCE),
            Harm::Reset => {
                let after = Duration::from_millis(self.random.below(RESET_MAX));
                broken_requests::reset(&mut connection, addr, request, PATIENCE, after)
            }
            Harm::Unheard | Harm::Twice => connection.ask(addr, request, PATIENCE).map(drop),
        };
        match sent {
            Ok(()) => {
                self.world.roster.lines.count(node, harm);
                Said::Unknown(format!("a bad line: {harm}"))
            }
            Err(lost) => unanswered(lost),
        }
    }

    /// Sends a request on two connections at the same moment, to one node or to two. The first answer counts; that it was not
    /// applied counts only if both say so.
    fn attempt_twice(&mut self, asked: &Asked, node: &mut u64, request: &Request) -> Said {
        let other = match self.random.percent(50) {
            true => *node,
            false => self.another(*node),
        };
        let mut connections = Vec::new();
        for to in [*node, other] {
            match LazyConnection::to(self.world.addr(to), PATIENCE) {
                Ok(connection) => connections.push((to, connection)),
                Err(lost) => return unanswered(lost),
            }
        }
        self.world.roster.lines.count(*node, Harm::Twice);
        let (tell, told) = mpsc::channel();
        for (to, mut connection) in connections {
            let (tell, addr, request) = (tell.clone(), self.world.addr(to), request.clone());
            thread::spawn(move || {
                // The receiver is gone after the first response.
                let _ = tell.send((to, connection.ask(addr, &request, PATIENCE)));
            });
        }
        drop(tell);
        let mut settled = Said::NotApplied("nobody has answered".to_owned());
        for (from, response) in told {
            *node = from;
            settled = match (settled, understood(asked, response)) {
                (_, said @ (Said::Done(_) | Said::Absurd(_))) => return said,
                (Said::Unknown(why), _) => Said::Unknown(why),
                (_, said) => said,
            };
        }
        settled
    }
}

/// The meaning of an answer, or of its absence.
fn understood(asked: &Asked, response: Result<Response, Lost>) -> Said {
    match response {
        Ok(response) => api::said(asked, &response),
        Err(lost) => unanswered(lost),
    }
}

/// The meaning of a missing answer.
fn unanswered(lost: Lost) -> Said {
    match lost {
        Lost::NotSent(why) => {
            // A node that is down refuses at once: no reason to ask it a thousand times a second.
            thread::sleep(Duration::from_millis(20));
            Said::NotApplied(why)
        }
        Lost::Unknown(why) => Said::Unknown(why),
    }
}
