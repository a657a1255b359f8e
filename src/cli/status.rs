//! The commands `quorate status`, which shows the state of the cluster as its leader sees it, and `quorate lag`, which shows how far
//! each node is behind the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::{Duration, Instant};

use clap::Args;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_client::api::replication::{MemberLag, ReplicationBody};
use quorate_client::api::status::{
    IncomingSnapshot, MemberRole, MemberState, NodeProblem, NodeRole,
};
use quorate_client::cluster::{self, Leader, Member, view_ask};
use quorate_client::{Answer, Ask, Client, Error, Options, SendError, Unavailable, authority, url};
use quorate_machine::units;
use serde::{Deserialize as _, Serialize};
use serde_json::{Value, json};

use super::format::{Column, Csv, Format, decode, optional, seconds, show, table, tabulate};
use super::output::{Exit, Failure, Result, note, print};
use super::{Global, output};

/// Help text of the command.
pub const HELP: &str = "Example:
  quorate status

Ends with 9 and names the reasons if the cluster is degraded: a node is unreachable, no leader answers, a node
makes no progress, a voter catches up or is too slow, writes are refused, or an endpoint belongs to another cluster.
A node is unreachable if the leader has no answer from it for election_max, or for half of election_max while the
node also refuses connections.
Warnings do not change the exit code. They name, for example, a wrong clock, a round trip that is too long for the
election times, a zone whose loss would stop writes, and each setting that should be equal on all nodes and is not.

Without an endpoint, a certificate and a token, the command uses the settings of the node on this machine, from
/etc/quorate/quorate.toml or QUORATE_CONFIG. It then needs the right to read the key of that node.

VERSION and COMMIT come from each node itself, and are - if it does not answer this command.";

/// Time limit for the other endpoints and members to answer after the leader has answered.
const GRACE: Duration = Duration::from_millis(250);
/// The same for a member that the leader hears. It runs, but can be on another continent.
const GRACE_OF_HEARD: Duration = Duration::from_secs(1);
/// Number of digits of a commit in the table.
const COMMIT_DIGITS: usize = 10;
/// Pause between two requests for the state of the cluster.
const PAUSE: Duration = Duration::from_millis(50);

/// Prints the state of the cluster. Fails if it is degraded.
pub async fn run(global: &Global) -> Result {
    let view = best_view(global, &global.client()?).await?;
    view.print(global);
    for warning in view.warnings() {
        note(&format!("warning: {warning}"));
    }
    let problems = view.problems();
    match problems.is_empty() {
        true => Ok(()),
        false => {
            let why = format!("the cluster is degraded: {}", problems.join("; "));
            let is_missing =
                |member| MemberRole::of(member) != MemberRole::Replica && !view.is_heard(member);
            let remedy = (view.leads() && view.members().iter().any(is_missing)).then_some(
                "if a node is gone for good, use `quorate node replace` or `quorate node remove`",
            );
            Err(Failure::new(Exit::Degraded, why).with_remedy(remedy))
        }
    }
}

/// Returns the state of the cluster as its leader sees it, and adds which members answer this command. If no leader
/// answers, returns the view of another node.
pub async fn best_view(global: &Global, client: &Client) -> Result<View> {
    let mut view = leader_view(global, client).await?;
    find_silent(&mut view, client).await;
    if view.leads() {
        view.ages = ages(&view, client).await;
    }
    Ok(view)
}

/// Returns the failure for `error`. If no node could execute the request, the message also contains the reasons why the
/// cluster is degraded.
async fn explained(global: &Global, client: &Client, error: Error) -> Failure {
    let problems = match &error {
        Error::Unavailable(_) => best_view(global, client).await.map(|view| view.problems()),
        _ => Ok(Vec::new()),
    };
    let problems = problems.unwrap_or_default().join("\n");
    let failure = Failure::of(error, client);
    failure.with_remedy(Some(&*problems).filter(|problems| !problems.is_empty()))
}

/// For each member, returns the proven maximum age of its data, in milliseconds. The result is empty if the leader refuses
/// the request or does not answer it.
async fn ages(view: &View, client: &Client) -> BTreeMap<u64, u64> {
    let ask = Ask::get("/v1/cluster/replication");
    let Ok(answer) = client.ask_one(&view.address, &ask).await else {
        return BTreeMap::new();
    };
    let members = decode(&answer).map(|body: ReplicationBody| body.members);
    members
        .unwrap_or_default()
        .iter()
        .filter_map(|member| Some((member.id, member.staleness_ms?)))
        .collect()
}

/// Returns the state of the cluster as seen by its leader, or by a node that heard from the leader recently. During an
/// election, waits for the new leader.
pub async fn wait_leader(global: &Global, client: &Client) -> Result<View> {
    let deadline = Instant::now() + client.options().timeout;
    loop {
        let mut seen = leader_view(global, client).await;
        if let Ok(view) = &mut seen
            && !view.leads()
        {
            // The node may not have noticed yet that the leader has stopped.
            find_silent(view, client).await;
        }
        let is_formed = match seen {
            Ok(view) if view.has_leader() => return Ok(view),
            Ok(ref view) => view.is_formed(),
            Err(_) => true,
        };
        if !is_formed || Instant::now() + PAUSE > deadline {
            let why = "no leader is known: `quorate status` shows the nodes that are missing";
            return Err(seen.map_or_else(|failure| failure, |_| Failure::new(Exit::Degraded, why)));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Returns the state of the cluster as its leader sees it. If no leader answers, returns the view of another node.
async fn leader_view(global: &Global, client: &Client) -> Result<View> {
    let (views, errors) = ask_all(global, client).await;
    let rank = |view: &View| {
        let epoch = view.cluster.epoch.unwrap_or(0);
        (epoch, view.leads(), view.cluster.term)
    };
    let best = (0..views.len()).max_by_key(|place| rank(&views[*place]));
    let Some(best) = best else {
        let error = combined(errors);
        let remedy = output::of_contact(client, &error);
        return Err(Failure::from(error).with_remedy(remedy));
    };
    let mut views = views;
    let mut view = views.swap_remove(best);
    let id = view.cluster.cluster_id.clone();
    view.strangers = views
        .iter()
        .filter_map(|other| other.stranger(id.as_deref()))
        .collect();
    let leader = view.leader_url().map(authority);
    if !view.leads()
        && let Some(Ok(leader)) = leader
        && let Ok(led) = view_of(global, client, leader).await
        && led.leads()
        && led.cluster.cluster_id == id
    {
        view = View {
            strangers: view.strangers,
            ..led
        };
    }
    Ok(view)
}

/// Combines the errors of all endpoints.
fn combined(mut errors: Vec<Error>) -> Error {
    // All nodes refuse a caller for the same reason, which says more than a node that does not answer.
    let is_refusal = |error: &Error| match error {
        Error::Rejection(rejection) => matches!(rejection.problem.status, 401 | 403),
        _ => false,
    };
    if let Some(refusal) = errors.iter().position(is_refusal) {
        return errors.swap_remove(refusal);
    }
    let reasons: Vec<String> = errors.iter().map(ToString::to_string).collect();
    Error::Unavailable(Box::new(Unavailable {
        why: reasons.join("\n"),
        problem: None,
        attempts: u32::try_from(errors.len()).unwrap_or(u32::MAX),
    }))
}

/// Asks all endpoints at the same time. After a leader has answered, the others have only [`GRACE`] left to answer.
async fn ask_all(global: &Global, client: &Client) -> (Vec<View>, Vec<Error>) {
    let endpoints = client.endpoints().iter().cloned();
    let mut asked: FuturesUnordered<_> = endpoints
        .map(|address| view_of(global, client, address))
        .collect();
    let (mut views, mut errors) = (Vec::<View>::new(), Vec::new());
    let mut until = Instant::now() + client.options().timeout;
    while let Ok(Some(seen)) = tokio::time::timeout_at(until.into(), asked.next()).await {
        match seen {
            Ok(view) => {
                if view.leads() {
                    until = until.min(Instant::now() + GRACE);
                }
                views.push(view);
            }
            Err(error) => errors.push(error),
        }
    }
    (views, errors)
}

async fn view_of(global: &Global, client: &Client, address: String) -> Result<View, Error> {
    let ask = view_ask();
    global.explain(&address, &ask);
    let answer = client.ask_once(&address, &ask).await?;
    View::of(&answer)
}

/// Finds the members that do not answer this command, and records them in `view`.
///
/// This alone does not prove that a member has stopped, because its advertised URL may not work from this machine. If a
/// member refuses connections, the function therefore waits until the node that reported `view` either hears from the member
/// again or has not heard from it for a while.
async fn find_silent(view: &mut View, client: &Client) {
    view.answers = ask_members(view, client).await;
    let is_refusing = |id: &u64| matches!(view.answers[id], Err(SendError::NotSent(_)));
    let heard = view.members().iter().filter(|member| view.is_heard(member));
    let heard = heard.map(|member| member.id);
    let mut suspects: BTreeSet<u64> = heard
        .filter(|id| view.answers.contains_key(id) && is_refusing(id))
        .collect();
    let asked = Instant::now();
    while !suspects.is_empty() {
        let silence = view.cluster.silence_max_ms / 4;
        let age = units::millis(asked.elapsed());
        let ack = |id: &u64| view.last_ack_ms(*id).unwrap_or(u64::MAX);
        let (silent, others): (BTreeSet<u64>, BTreeSet<u64>) =
            suspects.iter().partition(|id| ack(id) > silence);
        // A member is running if the node heard from it after it refused the connection.
        suspects = others.into_iter().filter(|id| ack(id) >= age).collect();
        view.refusing.extend(silent);
        if suspects.is_empty() {
            break;
        }
        tokio::time::sleep(PAUSE).await;
        let answer = client.ask_one(&view.address, &view_ask()).await;
        let Some(new) = answer.ok().and_then(|answer| View::of(&answer).ok()) else {
            break;
        };
        let is_same = new.cluster.role == view.cluster.role && new.leader_id() == view.leader_id();
        (view.cluster, view.json) = (new.cluster, new.json);
        if !is_same {
            // The cluster has another leader now. The user can repeat the command.
            break;
        }
    }
    view.forget_dead_leader();
}

/// Asks the members for their state, except for the node that reported `view`. Returns their reports, and why the others do not
/// answer.
async fn ask_members(view: &View, client: &Client) -> BTreeMap<u64, Result<Report, SendError>> {
    let others = view.members().iter();
    let others = others.filter(|member| member.id != view.cluster.node);
    let asked: FuturesUnordered<_> = others
        .filter_map(|member| {
            let address = authority(&member.client_url).ok()?;
            let options = client.options();
            let timeout = view.grace(member).min(options.timeout);
            let client = client.with(Options { timeout, ..options });
            Some(async move {
                let answer = client.ask_one(&address, &view_ask()).await;
                (
                    member.id,
                    answer.map(|answer| view.report_in(member, &answer)),
                )
            })
        })
        .collect();
    asked.collect().await
}

/// The report of a member about itself. It is empty if the member refuses the request.
#[derive(Debug, Default)]
struct Report {
    warnings: Vec<String>,
    /// The problems of the member itself.
    problems: Vec<NodeProblem>,
    build: Option<Build>,
}

/// The program that a node runs.
#[derive(Clone, Debug)]
struct Build {
    version: String,
    commit: Option<String>,
}

impl Build {
    fn of(body: &cluster::View) -> Build {
        Build {
            version: body.version.clone(),
            commit: body.commit.clone(),
        }
    }

    fn short_commit(&self) -> String {
        match &self.commit {
            Some(commit) => commit.chars().take(COMMIT_DIGITS).collect(),
            None => "unknown".to_owned(),
        }
    }
}

/// The JSON of a view, with another value for its leader.
#[derive(Serialize)]
struct WithLeader<'a> {
    #[serde(flatten)]
    view: &'a Value,
    leader: Option<Leader>,
}

/// The numbers of voters that decide whether a cluster accepts writes.
struct Voters {
    /// Voters from which the node has heard recently.
    heard: u64,
    /// Those of them on which the cluster can rely.
    healthy: u64,
    all: u64,
    quorum: u64,
}

/// The cluster as one node sees it.
#[derive(Debug)]
pub struct View {
    /// The node's response.
    pub cluster: cluster::View,
    /// The same response with exactly the fields of the node's version, for JSON and CSV output.
    json: Value,
    /// `host:port` of the node.
    address: String,
    /// For each other member, its report, or why it did not answer this command.
    answers: BTreeMap<u64, Result<Report, SendError>>,
    /// Members that refuse connections and from which the node has not heard recently.
    refusing: BTreeSet<u64>,
    /// For each member, the proven maximum age of its data in milliseconds. A member is absent if the leader does not
    /// know this age.
    ages: BTreeMap<u64, u64>,
    /// Descriptions of endpoints that belong to other clusters.
    strangers: Vec<String>,
}

impl View {
    /// Decodes a response that contains the view of a node.
    pub fn of(answer: &Answer) -> Result<View, Error> {
        View::new(answer.json(), answer.asked.clone())
            .map_err(|why| Error::Protocol(why.to_string()))
    }

    fn new(json: Value, address: String) -> serde_json::Result<View> {
        Ok(View {
            cluster: cluster::View::deserialize(&json)?,
            json,
            address,
            answers: BTreeMap::new(),
            refusing: BTreeSet::new(),
            ages: BTreeMap::new(),
            strangers: Vec::new(),
        })
    }

    fn leader_id(&self) -> Option<u64> {
        self.cluster.leader.as_ref().map(|leader| leader.id)
    }

    /// Returns the client URL of the leader, if the node knows one.
    pub fn leader_url(&self) -> Option<&str> {
        Some(&self.cluster.leader.as_ref()?.client_url)
    }

    /// Returns true if the node that reported this view is the leader.
    fn leads(&self) -> bool {
        self.cluster.role == NodeRole::Leader
    }

    /// Returns true if the node belongs to a cluster.
    fn is_formed(&self) -> bool {
        !self.members().is_empty()
    }

    /// Returns true if the node leads or heard from the leader recently.
    fn has_leader(&self) -> bool {
        let Some(leader) = self.leader_id() else {
            return self.leads();
        };
        let contact = self.cluster.last_contact_ms;
        let is_heard = contact.is_some_and(|age| age <= self.cluster.silence_max_ms / 4);
        self.leads() || (is_heard && !self.refusing.contains(&leader))
    }

    /// Removes the leader from the view unless it is known to run. A node names its last leader until it learns of a new one.
    fn forget_dead_leader(&mut self) {
        if !self.has_leader() {
            self.cluster.leader = None;
            self.json = json!(WithLeader {
                view: &self.json,
                leader: None
            });
        }
    }

    fn members(&self) -> &[Member] {
        &self.cluster.members
    }

    /// Returns the time in milliseconds since the node last heard from member `id`. A node that does not lead hears only from
    /// the leader.
    fn last_ack_ms(&self, id: u64) -> Option<u64> {
        if !self.leads() && self.leader_id() == Some(id) {
            return self.cluster.last_contact_ms;
        }
        let member = self.members().iter().find(|member| member.id == id)?;
        member.last_ack_ms
    }

    /// Returns how long this command waits for `member`.
    fn grace(&self, member: &Member) -> Duration {
        if !self.leads() {
            Duration::MAX
        } else if self.is_heard(member) {
            GRACE_OF_HEARD
        } else {
            GRACE
        }
    }

    /// Returns the report in `answer`, which came from the URL of `member`.
    fn report_in(&self, member: &Member, answer: &Answer) -> Report {
        decode(answer).map_or_else(|_| Report::default(), |body| self.report_of(member, body))
    }

    fn report_of(&self, member: &Member, body: cluster::View) -> Report {
        // From this machine, the URL can lead to another node.
        let is_member = body.node == member.id && body.cluster_id == self.cluster.cluster_id;
        let problems = body.problems.iter();
        let own = problems.filter(|problem| is_member && problem.node == member.id);
        Report {
            build: is_member.then(|| Build::of(&body)),
            problems: own.cloned().collect(),
            warnings: body.warnings,
        }
    }

    /// Returns the program of member `id`, if it has told this command.
    fn build(&self, id: u64) -> Option<Build> {
        if id == self.cluster.node {
            return Some(Build::of(&self.cluster));
        }
        self.answers.get(&id)?.as_ref().ok()?.build.clone()
    }

    /// Returns the JSON of the node, with the version and the commit of each member.
    fn json_with_builds(&self) -> Value {
        let mut json = self.json.clone();
        for (place, member) in self.members().iter().enumerate() {
            let build = self.build(member.id);
            let row = &mut json["members"][place];
            row["version"] = json!(build.as_ref().map(|build| &build.version));
            row["commit"] = json!(build.and_then(|build| build.commit));
        }
        json
    }

    /// Describes the node if it belongs to a cluster other than `id`.
    fn stranger(&self, id: Option<&str>) -> Option<String> {
        let own = self.cluster.cluster_id.as_deref()?;
        (id != Some(own)).then(|| {
            format!(
                "{} belongs to another cluster, {own}: remove it from the endpoints",
                url(&self.address)
            )
        })
    }

    /// Prints the view in the requested format.
    pub fn print(&self, global: &Global) {
        match global.output {
            Format::Json | Format::Jsonl => print(&format!("{}\n", self.json_with_builds())),
            Format::Csv | Format::Spreadsheet => {
                let body = cluster::View::<Value>::deserialize(&self.json);
                let body = body.expect("the view was decoded from this JSON");
                print(&Csv::default().rows(&body.members));
            }
            Format::Table => print(&self.render()),
        }
    }

    /// Returns the reasons why the cluster is degraded.
    fn problems(&self) -> Vec<String> {
        let view = &self.cluster;
        let mut found = self.strangers.clone();
        if !self.is_formed() {
            found.push("no cluster is formed, `quorate init` forms one".to_owned());
            return found;
        }
        if let Some(fault) = &view.fault {
            found.push(format!("n{} failed: {fault}", view.node));
        }
        if let Some(why) = &view.removed {
            found.push(why.to_owned());
        }
        let stopping = self
            .node_problems()
            .into_iter()
            .filter(|problem| self.degrades(problem));
        found.extend(stopping.map(|problem| problem.detail.clone()));
        if !self.leads() {
            found.push(match self.leader_id().filter(|_| self.has_leader()) {
                Some(id) => format!(
                    "the leader n{id} does not answer this command, although n{} hears it",
                    view.node
                ),
                None => "no leader answers".to_owned(),
            });
            let silent = self.answers.iter().filter(|(_, answer)| answer.is_err());
            found.extend(silent.map(|(id, _)| self.unreachable(*id)));
            return found;
        }
        let Voters { heard, quorum, .. } = self.voters();
        let quorum_ack = view.quorum_ack_ms;
        if heard < quorum || quorum_ack.is_some_and(|age| age > self.cluster.silence_max_ms) {
            found.push("no majority answers the leader in time, so writes are refused".to_owned());
        }
        // A leader that makes no progress is named already, and its writes wait.
        if let Some(why) = &view.writes_refused
            && !found.contains(why)
        {
            found.push(format!("writes are refused: {why}"));
        }
        let silent = self
            .members()
            .iter()
            // A replica takes no part in writes, so the cluster does not depend on it.
            .filter(|member| {
                !self.is_heard(member) && MemberRole::of(member) != MemberRole::Replica
            });
        found.extend(silent.map(|member| self.unreachable(member.id)));
        let voters = self.members().iter();
        let voters = voters.filter(|member| MemberRole::of(member) == MemberRole::Voter);
        for member in voters.filter(|member| self.obstacle(member.id).is_none()) {
            let what = match self.judgement(member) {
                MemberState::CatchingUp | MemberState::Snapshot => "is catching up".to_owned(),
                MemberState::TooSlow => "has a disk that is too slow".to_owned(),
                MemberState::Other(word) => format!("has the state {word}"),
                _ => continue,
            };
            found.push(format!("n{} {what}", member.id));
        }
        found
    }

    /// Returns the state that the leader gives member `id`. Other nodes give none.
    fn reported_state(&self, id: u64) -> Option<&MemberState> {
        let mut states = self.cluster.states.iter();
        Some(&states.find(|state| state.node == id)?.state)
    }

    /// Returns the state of `member` in the view of a leader.
    fn judgement(&self, member: &Member) -> MemberState {
        if !self.is_heard(member) {
            return MemberState::Unreachable;
        }
        let state = self.reported_state(member.id).cloned();
        state.unwrap_or_else(|| MemberState::Other("?".to_owned()))
    }

    /// Returns true if the cluster can rely on member `id`. A node that has just given up the leadership reports only the problems.
    fn is_healthy(&self, id: u64) -> bool {
        match &self.cluster.tolerance {
            Some(judged) => judged.healthy.contains(&id),
            None => self.obstacle(id).is_none(),
        }
    }

    /// Returns the problems that the node or the members themselves have reported.
    fn node_problems(&self) -> Vec<&NodeProblem> {
        let reports = self.answers.values().flatten();
        let of_members = reports.flat_map(|report| &report.problems);
        // The figures in two descriptions of one problem can differ.
        let further = of_members.filter(|problem| {
            let mut known = self.cluster.problems.iter();
            !known.any(|known| (known.node, &known.cause) == (problem.node, &problem.cause))
        });
        self.cluster.problems.iter().chain(further).collect()
    }

    /// Returns true if `problem` stops the writes of a node on which the cluster depends.
    fn degrades(&self, problem: &NodeProblem) -> bool {
        let member = self
            .members()
            .iter()
            .find(|member| member.id == problem.node);
        problem.stops_writes && member.map(MemberRole::of) != Some(MemberRole::Replica)
    }

    /// Returns the most serious problem of member `id` that stops its writes.
    fn obstacle(&self, id: u64) -> Option<&NodeProblem> {
        let mut problems = self.node_problems().into_iter();
        problems.find(|problem| problem.node == id && problem.stops_writes)
    }

    /// Describes member `id`, from which the leader or this command gets no answer.
    fn unreachable(&self, id: u64) -> String {
        match self.answers.get(&id) {
            None => format!("n{id} is unreachable"),
            Some(Err(why)) => format!("n{id} is unreachable: {why}"),
            Some(Ok(_)) => {
                format!("n{id} is unreachable for the leader, although it answers this command")
            }
        }
    }

    /// Returns the warnings of all nodes that answered, such as about certificates that expire soon.
    fn warnings(&self) -> Vec<String> {
        let own = (self.cluster.node, &self.cluster.warnings);
        let others = self.answers.iter();
        let others = others.filter_map(|(id, answer)| Some((*id, &answer.as_ref().ok()?.warnings)));
        let nodes = std::iter::once(own).chain(others);
        let warnings =
            nodes.flat_map(|(id, texts)| texts.iter().map(move |text| format!("n{id}: {text}")));
        let minor = self
            .node_problems()
            .into_iter()
            .filter(|problem| !self.degrades(problem));
        warnings
            .chain(minor.map(|problem| problem.detail.clone()))
            .collect()
    }

    /// Returns true if the node that reported this view heard from `member` recently, or is itself this member.
    fn is_heard(&self, member: &Member) -> bool {
        let ack = self.last_ack_ms(member.id);
        let is_recent = match self.reported_state(member.id) {
            Some(state) => *state != MemberState::Unreachable,
            None => ack.is_some_and(|age| age <= self.cluster.silence_max_ms),
        };
        member.id == self.cluster.node || (is_recent && !self.refusing.contains(&member.id))
    }

    fn voters(&self) -> Voters {
        let members = self.members().iter();
        let voters = members.filter(|member| MemberRole::of(member) == MemberRole::Voter);
        let heard = voters.clone().filter(|member| self.is_heard(member));
        let healthy = heard.clone().filter(|member| self.is_healthy(member.id));
        Voters {
            healthy: healthy.count() as u64,
            heard: heard.count() as u64,
            all: voters.count() as u64,
            quorum: self.cluster.quorum,
        }
    }

    /// Describes how many voters the cluster can lose.
    pub fn tolerance(&self) -> String {
        let Voters {
            heard,
            healthy,
            all,
            quorum,
        } = self.voters();
        // This command can learn before the leader that a voter has stopped.
        let mut spare = healthy.checked_sub(quorum);
        if let Some(judged) = &self.cluster.tolerance {
            spare = if self.refusing.is_empty() {
                judged.spare_voters
            } else {
                judged.spare_voters.min(spare)
            };
        }
        match spare {
            Some(spare) => format!("can lose {spare} more of {all}"),
            None if heard >= quorum => format!("only {healthy} of {all} are healthy"),
            None => format!("no majority: {heard} of {all} answer, {quorum} are needed"),
        }
    }

    /// Returns the text for the column `STATE`.
    fn state(&self, member: &Member) -> String {
        if !self.leads() {
            return self.state_without_leader(member);
        }
        match (self.judgement(member), member.snapshot_percent) {
            (state @ MemberState::Snapshot, Some(percent)) => format!("{state} {percent}%"),
            (state, _) => state.to_string(),
        }
    }

    /// Without a leader, nobody judges the members. Returns what `member` tells this command about itself.
    fn state_without_leader(&self, member: &Member) -> String {
        if let Some(problem) = self.obstacle(member.id) {
            return problem.cause.clone();
        }
        if member.id == self.cluster.node {
            let snapshot = self.cluster.receiving_snapshot.as_ref();
            return or_dash(snapshot.map(|of| format!("snapshot {}%", percent_received(of))));
        }
        let word = match self.answers.get(&member.id) {
            None => "?",
            Some(Ok(_)) => "answers",
            Some(Err(_)) => "unreachable",
        };
        word.to_owned()
    }

    /// Formats the view as human-readable text.
    fn render(&self) -> String {
        let view = &self.cluster;
        let leader = match self.leader_id() {
            Some(id) => format!("n{id}"),
            None => "none".to_owned(),
        };
        let mut out = format!(
            "cluster {}   term {}   leader {leader}   as seen by n{}",
            or_dash(view.cluster_id.as_ref()),
            view.term,
            view.node
        );
        // Only recovered and restored clusters have an epoch above 1.
        if let Some(epoch) = view.epoch.filter(|epoch| *epoch > 1) {
            let _ = write!(out, "   epoch {epoch}");
        }
        if self.leads() {
            let _ = write!(out, "   {}", self.tolerance());
        }
        if view.changing {
            out.push_str("   the voters are changing");
        }
        out.push('\n');
        let rows: Vec<_> = self
            .members()
            .iter()
            .map(|member| self.row(member))
            .collect();
        let mut titles = vec![
            "NODE", "ROLE", "STATE", "MATCHED", "LAG", "AGE", "LAST ACK", "URL", "VERSION",
            "COMMIT",
        ];
        if !view.placements.is_empty() {
            titles.extend(["ZONE", "PRIORITY"]);
        }
        out += &table(&titles, &rows);
        if let Some(backup) = &view.backup
            && let (Some(time), Some(age_ms)) = (&backup.restorable_at, backup.age_ms)
        {
            let (target, time, age) = (&backup.target, seconds(time), age_ms / 1000);
            let key = backup
                .key_id
                .as_ref()
                .map(|id| format!(", encrypted with the key {id}"));
            let _ = writeln!(
                out,
                "backups in {target}: restorable up to {time}, {age} s ago{}",
                key.unwrap_or_default()
            );
        }
        out
    }

    fn row(&self, member: &Member) -> Vec<String> {
        let role = if self.leader_id() == Some(member.id) {
            NodeRole::Leader.to_string()
        } else {
            member.role.clone()
        };
        // A leader does not acknowledge its own messages.
        let ack = if member.id == self.cluster.node {
            None
        } else {
            member.last_ack_ms
        };
        let age = self.ages.get(&member.id);
        let build = self.build(member.id);
        let mut row = vec![
            format!("n{}", member.id),
            role,
            self.state(member),
            or_dash(member.matched_index),
            or_dash(member.lag_entries),
            millis(age.copied()),
            millis(ack),
            member.client_url.clone(),
            or_dash(build.as_ref().map(|build| &build.version)),
            or_dash(build.as_ref().map(Build::short_commit)),
        ];
        let placements = &self.cluster.placements;
        if !placements.is_empty() {
            let placement = placements
                .iter()
                .find(|placement| placement.node == member.id);
            row.push(or_dash(
                placement.and_then(|placement| placement.zone.as_ref()),
            ));
            row.push(or_dash(placement.map(|placement| placement.priority)));
        }
        row
    }
}

/// Returns `value` as text, or `-` if it is not known.
fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

fn millis(time: Option<u64>) -> String {
    or_dash(time.map(|ms| format!("{ms}ms")))
}

fn percent_received(snapshot: &IncomingSnapshot) -> u64 {
    snapshot.done_bytes.saturating_mul(100) / snapshot.total_bytes.max(1)
}

/// Pause between two tables of `--watch`.
const WATCH_PAUSE: Duration = Duration::from_secs(1);

/// Show how far each node is behind the leader.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate lag
  quorate lag --watch

AGE MS is the proven maximum age of the data of a node, so reads from this node at level follower show data that is at most this old.
ENTRIES and BYTES are the part of the log that the node lacks.")]
pub struct Lag {
    /// Show the lag every second, until the command is interrupted.
    #[arg(long)]
    watch: bool,
}

impl Lag {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        let client = global.client()?;
        let ask = Ask::get("/v1/cluster/replication");
        let mut csv = Csv::default();
        loop {
            let answer = match global.try_ask(&client, &ask).await {
                Ok(answer) => answer,
                Err(error) => return Err(explained(global, &client, error).await),
            };
            match global.output {
                Format::Json | Format::Jsonl => show(global.output, &answer.json()),
                Format::Csv | Format::Spreadsheet => {
                    let body: ReplicationBody<Value> = decode(&answer)?;
                    print(&csv.rows(&body.members));
                }
                Format::Table => {
                    let body: ReplicationBody = decode(&answer)?;
                    print(&tabulate(LAG_COLUMNS, &body.members));
                }
            }
            if !self.watch {
                return Ok(());
            }
            tokio::time::sleep(WATCH_PAUSE).await;
        }
    }
}

/// Columns of the table that `quorate lag` prints.
const LAG_COLUMNS: &[Column<MemberLag>] = &[
    ("NODE", |member| member.id.to_string()),
    ("STATE", |member| member.state.to_string()),
    ("ENTRIES", |member| member.lag_entries.to_string()),
    ("BYTES", |member| member.lag_bytes.to_string()),
    ("AGE MS", |member| optional(member.staleness_ms)),
    ("ROUND TRIP US", |member| optional(member.round_trip_us)),
    ("LAST ACK MS", |member| optional(member.last_ack_ms)),
    ("SNAPSHOT %", |member| optional(member.snapshot_percent)),
];

#[cfg(test)]
mod tests;
