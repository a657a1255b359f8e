//! An operator that changes the members during other faults. It asks any node, and repeats the request until the change is made.
//!
//! The operator has its own thread, so that other faults occur during a change. A refusal proves nothing, because the node may
//! no longer lead. An answer older than an earlier one proves nothing either. All requests may be repeated, and each one names
//! the expected result. One case is remembered: a demotion with an unknown outcome may take effect after a later promotion.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use quorate_checkers::history::Membership;
use quorate_test_support::http::{self, Lost, Response};
use quorate_test_support::random::Random;
use serde_json::{Value, json};

/// Longer than most faults, so that most answers arrive.
const PATIENCE: Duration = Duration::from_secs(8);

/// Between a refusal and the next attempt.
const PAUSE: Duration = Duration::from_millis(60);

/// The longest pause before the next step, in milliseconds.
const LINGERS: u64 = 1500;

/// The role of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// It votes.
    Voter,
    /// The member has no vote.
    Learner,
    /// It is no member.
    Gone,
}

/// A request to change the members.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    method: &'static str,
    path: String,
    body: String,
    /// The roles after the request.
    goal: Vec<(u64, Role)>,
}

impl Request {
    /// Adds the node that `member` describes.
    pub(crate) fn add(id: u64, member: &Value) -> Request {
        Request::post("", member.to_string(), &[(id, Role::Learner)])
    }

    /// Gives it a vote.
    pub(crate) fn promote(id: u64) -> Request {
        let path = format!("/{id}/promote");
        Request::post(&path, "{}".to_owned(), &[(id, Role::Voter)])
    }

    /// Takes its vote away.
    pub(crate) fn demote(id: u64) -> Request {
        let path = format!("/{id}/demote");
        Request::post(&path, "{}".to_owned(), &[(id, Role::Learner)])
    }

    /// Puts a member without a vote in the place of a voter.
    pub(crate) fn replace(old: u64, new: u64) -> Request {
        let (path, body) = (format!("/{old}/replace"), json!({ "by": new }));
        let goal = [(old, Role::Gone), (new, Role::Voter)];
        Request::post(&path, body.to_string(), &goal)
    }

    /// Removes it.
    pub(crate) fn remove(id: u64) -> Request {
        Request {
            method: "DELETE",
            ..Request::post(&format!("/{id}"), String::new(), &[(id, Role::Gone)])
        }
    }

    /// Changes the addresses of a node to those in `member`.
    pub(crate) fn relocate(id: u64, member: &Value) -> Request {
        let place = json!({"peer_addr": member["peer_addr"], "client_url": member["client_url"]});
        Request {
            method: "PUT",
            // The roles do not show whether the address has changed.
            ..Request::post(&format!("/{id}"), place.to_string(), &[])
        }
    }

    /// Sends it to the node at `addr`, once.
    pub(crate) fn send(&self, addr: SocketAddr) -> Result<Response, Lost> {
        http::ask(addr, self.method, &self.path, &self.body, PATIENCE)
    }

    fn post(path: &str, body: String, goal: &[(u64, Role)]) -> Request {
        Request {
            method: "POST",
            path: format!("/v1/cluster/members{path}?timeout=3s"),
            body,
            goal: goal.to_vec(),
        }
    }

    /// Whether the members have the roles of the request.
    fn is_done(&self, told: &Membership) -> bool {
        self.goal.iter().all(|(id, role)| match role {
            Role::Voter => told.voters.contains(id),
            Role::Learner => told.learners.contains(id),
            Role::Gone => !told.all().contains(id),
        })
    }

    /// Returns the node that this request demotes.
    fn demoted(&self) -> Option<u64> {
        let is_demotion = self.path.contains("/demote");
        self.goal.first().filter(|_| is_demotion).map(|(id, _)| *id)
    }
}

/// A step of a change.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// The requests are repeated until one succeeds.
    Until(Vec<Request>),
    /// Two concurrent requests to different nodes, each sent once, and whether they exclude each
    /// other.
    Race([Request; 2], bool),
}

/// A change of the members.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    /// The requests, one after the other; the last one until it is done.
    pub(crate) steps: Vec<Step>,
    /// The possible voters at the end.
    pub(crate) legal: Vec<BTreeSet<u64>>,
}

/// The thread that makes a change.
pub(crate) struct Operator {
    thread: JoinHandle<anyhow::Result<Membership>>,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    is_done: AtomicBool,
    stop: AtomicBool,
}

impl Operator {
    /// Starts a change from the membership `before`. Requests and responses are written to `log`.
    pub(crate) fn start(
        change: Change,
        before: &Membership,
        addrs: Vec<(u64, SocketAddr)>,
        seed: u64,
        log: File,
    ) -> Operator {
        let shared: Arc<Shared> = Arc::default();
        let mut work = Work {
            addrs,
            random: Random::new(seed),
            either: before.either.clone(),
            newest: 0,
            last: String::new(),
            log,
            shared: Arc::clone(&shared),
        };
        let thread = thread::spawn(move || {
            let result = work.make(&change);
            work.shared.is_done.store(true, Ordering::Relaxed);
            result
        });
        Operator { thread, shared }
    }

    /// Returns a function that tells whether the operator has finished.
    pub(crate) fn is_done(&self) -> impl Fn() -> bool + 'static {
        let shared = Arc::clone(&self.shared);
        move || shared.is_done.load(Ordering::Relaxed)
    }

    /// Waits for the end, and returns the members then.
    pub(crate) fn finish(self, limit: Duration) -> anyhow::Result<Membership> {
        let start = Instant::now();
        while !self.thread.is_finished() && start.elapsed() < limit {
            thread::sleep(Duration::from_millis(5));
        }
        self.shared.stop.store(true, Ordering::Relaxed);
        let finished = self.thread.join();
        finished.map_err(|_| anyhow::anyhow!("the operator panicked"))?
    }
}

/// The answer to a request.
struct Heard {
    /// The members after the request, if it was done.
    done: Option<Membership>,
    /// Whether this request changed the membership.
    is_changed: bool,
}

struct Work {
    addrs: Vec<(u64, SocketAddr)>,
    random: Random,
    /// See [`Membership::either`].
    either: BTreeSet<u64>,
    /// The newest change seen so far. Responses about older ones are stale.
    newest: u64,
    /// The last answer, for people.
    last: String,
    log: File,
    shared: Arc<Shared>,
}

impl Work {
    fn make(&mut self, change: &Change) -> anyhow::Result<Membership> {
        let mut told = Membership::default();
        let mut last: &[Request] = &[];
        for step in &change.steps {
            if self.random.percent(50) {
                // Other faults then meet a half-made change.
                thread::sleep(Duration::from_millis(self.random.below(LINGERS)));
            }
            match step {
                Step::Until(any) => {
                    told = self.until(any)?;
                    last = any;
                }
                Step::Race(two, are_exclusive) => self.race(two, *are_exclusive)?,
            }
        }
        loop {
            let expected = |voters: &BTreeSet<u64>| Membership {
                voters: voters.clone(),
                learners: BTreeSet::new(),
                either: &self.either & voters,
            };
            let mut legal = change.legal.iter().map(expected);
            if let Some(now) = legal.find(|legal| legal.fits(&told)) {
                return Ok(now);
            }
            self.last = format!("members as they must not be: {told:?}");
            thread::sleep(PAUSE);
            told = self.until(last)?;
        }
    }

    /// Sends one of the requests until one is done, and returns the members then.
    fn until(&mut self, any: &[Request]) -> anyhow::Result<Membership> {
        loop {
            let is_over = self.shared.stop.load(Ordering::Relaxed);
            anyhow::ensure!(!is_over, "{any:?} is not done: {}", self.last);
            let request = self.random.pick(any);
            let (node, addr) = *self.random.pick(&self.addrs);
            let response = request.send(addr);
            if let Some(told) = self.heard(request, node, response).done {
                return Ok(told);
            }
            thread::sleep(PAUSE);
        }
    }

    /// Asks both at once, of different nodes.
    fn race(&mut self, two: &[Request; 2], are_exclusive: bool) -> anyhow::Result<()> {
        let first = *self.random.pick(&self.addrs);
        let others: Vec<(u64, SocketAddr)> = (self.addrs.iter().copied())
            .filter(|other| other.0 != first.0)
            .collect();
        let second = *self.random.pick(&others);
        let replies = thread::scope(|scope| {
            let other = scope.spawn(|| two[1].send(second.1));
            let replies = [Some(two[0].send(first.1)), other.join().ok()];
            replies.map(|response| {
                response.unwrap_or_else(|| Err(Lost::Unknown("panicked".to_owned())))
            })
        });
        let [one, another] = replies;
        let one = self.heard(&two[0], first.0, one);
        let another = self.heard(&two[1], second.0, another);
        anyhow::ensure!(
            !(are_exclusive && one.is_changed && another.is_changed),
            "both are said to be done, though only one can be: {two:?}"
        );
        Ok(())
    }

    fn heard(&mut self, request: &Request, node: u64, response: Result<Response, Lost>) -> Heard {
        let mut heard = Heard {
            done: None,
            is_changed: false,
        };
        let (what, is_certain) = match &response {
            Ok(response) => (
                format!("{} {}", response.status, response.text()),
                response.status < 300 || response.field("outcome") == "not_applied",
            ),
            Err(Lost::NotSent(why)) => (why.clone(), true),
            Err(Lost::Unknown(why)) => (why.clone(), false),
        };
        let (method, path) = (request.method, &request.path);
        self.last = format!("node {node}: {method} {path}: {what}");
        // The log is for people, and not necessary.
        let _ = writeln!(self.log, "{}", self.last);
        if !is_certain {
            self.either.extend(request.demoted());
        }
        if let Ok(response) = response
            && response.status < 300
        {
            heard.is_changed = response.field("result") == "changed";
            let at = response.field("membership_index").parse();
            let index = response.number("quorate-index").unwrap_or(0);
            self.newest = self.newest.max(at.unwrap_or(0));
            let told = membership(&response.json()).filter(|told| request.is_done(told));
            heard.done = told.filter(|_| index >= self.newest);
            if heard.done.is_none() {
                let newest = self.newest;
                let _ = writeln!(self.log, "  is not so, or of before {newest}");
            }
        }
        heard
    }
}

/// The members, as a node reports them. `None` while a change is half made.
pub fn membership(told: &Value) -> Option<Membership> {
    if told["changing"] != json!(false) {
        return None;
    }
    let mut members = Membership::default();
    for member in told["members"].as_array()? {
        let id = member["id"].as_u64()?;
        match member["role"].as_str()? {
            "voter" => members.voters.insert(id),
            _ => members.learners.insert(id),
        };
    }
    Some(members)
}
