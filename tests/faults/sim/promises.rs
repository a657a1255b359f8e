//! The promises of `docs/reference/operations.md` for a cluster with a healthy majority.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;

use quorate_raft::sim::Speed;
use quorate_raft::{Health, Status};

use super::extremes::{FAILOVER_MS, Measure};
use super::faults::{Fault, Link};
use super::nemesis::Nemesis;
use super::observers::{Probes, sight};
use super::stage::Stage;

/// How long a snapshot takes. That is much longer than a stall.
pub(crate) const SNAPSHOT_SECONDS: u64 = 6;
/// The time in which the majority must get its snapshots. A transfer may begin again once, under the leader that stays.
const CATCHING_UP_MS: u64 = 2_000 * SNAPSHOT_SECONDS;
/// A slow disk or link of the sender prolongs a transfer by up to this factor.
const SLOWDOWN_MAX: u64 = 4;
/// The time between two rounds of probes.
const PROBED_EVERY_MS: u64 = 500;

type Views = BTreeMap<u64, (Status, Health)>;

struct KnownCommit {
    at_ms: u64,
    term: u64,
    index: Option<u64>,
}

/// Watches a cluster from the moment at which a majority is healthy.
pub(crate) struct Promises {
    majority: BTreeSet<u64>,
    voter_sets: Vec<BTreeSet<u64>>,
    /// The kind of outage, which depends on the faults that the majority keeps.
    outage: Measure,
    healed_ms: u64,
    /// The time in which the majority must get its snapshots.
    catching_up_ms: u64,
    /// The last time at which the writes have waited for a snapshot, or else `healed_ms`.
    has_entries_ms: u64,
    /// The number of leaders until the first write.
    leaders: Option<u64>,
    probed_ms: u64,
    /// The commits that the present leader has known at each round of probes within [`FAILOVER_MS`].
    commits: VecDeque<KnownCommit>,
    /// Since when each of these statements has been true, though it should not be.
    wrong_since: BTreeMap<String, u64>,
    /// For each node that is ready, since when.
    ready_since: BTreeMap<u64, u64>,
    described: BTreeMap<u64, String>,
}

impl Promises {
    pub(crate) fn new(stage: &Stage, majority: BTreeSet<u64>, nemesis: &Nemesis) -> Promises {
        let faults = nemesis.faults();
        let weakens = |fault: &&Fault| {
            matches!(fault, Fault::Log(..) | Fault::ClosedPort(_))
                && fault.nodes().iter().any(|id| majority.contains(id))
        };
        let outage = match (faults.iter().any(weakens), nemesis.has_bad_network()) {
            (false, false) => Measure::OutageMs,
            (true, false) => Measure::WeakOutageMs,
            (_, true) => Measure::DistantOutageMs,
        };
        let slows_snapshots = |fault: &&Fault| {
            matches!(
                fault,
                Fault::State(_, Speed::Slow(..)) | Fault::Links(_, Link::Narrow(_))
            )
        };
        let slowdown = if faults.iter().any(slows_snapshots) {
            SLOWDOWN_MAX
        } else {
            1
        };
        Promises {
            outage,
            catching_up_ms: slowdown * CATCHING_UP_MS,
            majority,
            voter_sets: stage.world.voter_sets(),
            healed_ms: stage.now_ms(),
            has_entries_ms: stage.now_ms(),
            leaders: None,
            probed_ms: 0,
            commits: VecDeque::new(),
            wrong_since: BTreeMap::new(),
            ready_since: BTreeMap::new(),
            described: BTreeMap::new(),
        }
    }

    /// Limits the changes of the leader from now on.
    pub(crate) fn count_leaders(&mut self, stage: &mut Stage) {
        self.leaders = Some(stage.leaders);
        let now_ms = stage.now_ms();
        stage.observers.note(now_ms, format_args!("writes resume"));
    }

    /// Lets `ms` pass, and at least one tick. Notes how near the cluster comes to each limit.
    pub(crate) fn watch(&mut self, stage: &mut Stage, ms: u64) -> Result<(), String> {
        let end_ms = stage.now_ms() + ms;
        loop {
            stage.tick()?;
            if stage.now_ms() >= self.probed_ms + PROBED_EVERY_MS {
                self.probed_ms = stage.now_ms();
                self.probe(stage)?;
            }
            self.check_progress(stage)?;
            if stage.now_ms() >= end_ms {
                return Ok(());
            }
        }
    }

    fn check_progress(&self, stage: &mut Stage) -> Result<(), String> {
        let (now_ms, written_ms) = (stage.now_ms(), stage.observers.last_acknowledged_ms());
        let stopped_ms = written_ms.unwrap_or(self.healed_ms);
        let excused_ms = self
            .has_entries_ms
            .clamp(stopped_ms, stopped_ms + self.catching_up_ms);
        let outage_ms = now_ms - excused_ms;
        let kind = match self.outage {
            Measure::WeakOutageMs => "weak",
            Measure::DistantOutageMs => "distant",
            _ => "healthy",
        };
        let what =
            format_args!("a {kind} majority has no write for {outage_ms} ms after {excused_ms} ms");
        stage.extremes.note(self.outage, outage_ms, what);
        let changes = self.leaders.map_or(0, |before| stage.leaders - before);
        let what = format_args!("the leader has changed {changes} times");
        stage.extremes.note(Measure::LeaderChanges, changes, what);
        stage.extremes.check_patience()
    }

    fn probe(&mut self, stage: &mut Stage) -> Result<(), String> {
        let (now_ms, members) = (stage.now_ms(), stage.world.members().into_iter());
        let views: Views = members
            .filter_map(|id| Some((id, stage.world.view(id)?)))
            .collect();
        self.describe(stage, &views);
        if self.waits_for_snapshot(stage, &views) {
            self.has_entries_ms = now_ms;
            self.wrong_since.clear();
        }
        self.check_readiness(stage, &views);
        self.check_judgement(stage, &views)?;
        let wrong = self.needless_alarms(stage, &views);
        self.wrong_since.retain(|what, _| wrong.contains(what));
        for what in wrong {
            let since_ms = *self.wrong_since.entry(what.clone()).or_insert(now_ms);
            self.note_wrong_probe(stage, since_ms, what);
        }
        Ok(())
    }

    /// Returns whether a node of the majority receives a snapshot, or another voter without which the leader commits nothing.
    fn waits_for_snapshot(&self, stage: &Stage, views: &Views) -> bool {
        let of_leader = stage.leader().and_then(|leader| views.get(&leader));
        let is_awaited = |id: &u64| {
            self.voter_sets.iter().any(|voters| voters.contains(id))
                && of_leader.is_some_and(|(_, health)| {
                    health.spare_voters.is_none() && health.catching_up.contains(id)
                })
        };
        views.iter().any(|(id, (status, _))| {
            status.receiving.is_some() && (self.majority.contains(id) || is_awaited(id))
        })
    }

    /// Checks that a node that is ready serves writes, unless they wait for a snapshot.
    fn check_readiness(&mut self, stage: &mut Stage, views: &Views) {
        let now_ms = stage.now_ms();
        for (&id, (status, health)) in views {
            if !Probes::of(status, health).is_ready || !stage.world.accepts_clients(id) {
                self.ready_since.remove(&id);
                continue;
            }
            let ready_ms = *self.ready_since.entry(id).or_insert(now_ms);
            let written_ms = stage.observers.acknowledged_ms.get(&id).copied();
            let since_ms = ready_ms.max(written_ms.unwrap_or(0));
            // The regular writes are too rare to prove the probe wrong.
            if now_ms - since_ms > FAILOVER_MS / 2 {
                stage.observers.write_through(&stage.world, id);
            }
            let what = format_args!("node {id} is ready, but serves no write");
            self.note_wrong_probe(stage, since_ms.max(self.has_entries_ms), what);
        }
    }

    /// Checks that a member that the leader calls healthy has the entries which were committed [`FAILOVER_MS`] ago. A new
    /// leader learns only with its first commit which of the earlier entries are committed, so its knowledge counts.
    fn check_judgement(&mut self, stage: &Stage, views: &Views) -> Result<(), String> {
        let now_ms = stage.now_ms();
        let of_leader = stage.leader().and_then(|leader| views.get(&leader));
        let Some((leader, health)) = of_leader else {
            return Ok(());
        };
        self.commits.retain(|known| known.term == leader.term);
        self.commits.push_back(KnownCommit {
            at_ms: now_ms,
            term: leader.term,
            index: leader.committed_index,
        });
        if now_ms - self.commits[0].at_ms < FAILOVER_MS {
            return Ok(());
        }
        let committed = self.commits.pop_front().and_then(|known| known.index);
        // A new leader, and one with a new member, does not know all logs yet.
        let known = leader.members.iter().filter(|of| of.matched.is_some());
        for id in known
            .map(|of| of.id)
            .filter(|id| health.healthy.contains(id))
        {
            let last = views.get(&id).and_then(|(status, _)| status.last_log_index);
            if last.is_some() && last < committed {
                let promise = Measure::WrongProbeMs.promise();
                return Err(format!("{promise}: node {id} counts as healthy, but lags"));
            }
        }
        Ok(())
    }

    /// Describes the probes that fail although they should pass.
    fn needless_alarms(&self, stage: &Stage, views: &Views) -> Vec<String> {
        let probes = |id: &u64| {
            views
                .get(id)
                .map(|(status, health)| Probes::of(status, health))
        };
        let mut wrong = Vec::new();
        if !views.keys().filter_map(probes).any(|of| of.is_in_balancer) {
            wrong.push("a load balancer has no node".to_owned());
        }
        let is_led_well = stage.leader().is_some_and(|leader| {
            self.majority.contains(&leader) && stage.world.accepts_clients(leader)
        });
        if is_led_well && stage.world.voter_sets() == self.voter_sets {
            let unready = self
                .majority
                .iter()
                .filter(|id| probes(id).is_some_and(|of| !of.is_ready));
            wrong.extend(unready.map(|id| format!("node {id} is healthy, but not ready")));
        }
        wrong
    }

    /// Notes each change in the view of a node.
    fn describe(&mut self, stage: &mut Stage, views: &Views) {
        let now_ms = stage.now_ms();
        for (&id, (status, health)) in views {
            let text = sight(status, health);
            if self.described.get(&id) != Some(&text) {
                stage
                    .observers
                    .note(now_ms, format_args!("node {id}: {text}"));
                self.described.insert(id, text);
            }
        }
    }

    /// On a bad network, a probe may be wrong for as long as the writes may stop.
    fn note_wrong_probe(&self, stage: &mut Stage, since_ms: u64, what: impl Display) {
        let measure = match self.outage {
            Measure::DistantOutageMs => self.outage,
            _ => Measure::WrongProbeMs,
        };
        let wrong_ms = stage.now_ms() - since_ms;
        let what = format_args!("{what} for {wrong_ms} ms after {since_ms} ms");
        stage.extremes.note(measure, wrong_ms, what);
    }
}
