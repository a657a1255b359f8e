//! A run in which one node fails by half, and stays so. The checkers of safety judge it as any other
//! run, and [`quorate_checkers::availability`] judges whether the cluster works and says so.

mod failures;
mod observers;

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, ValueEnum};
use quorate_checkers::availability::{Figures, LEADER_CHANGES_MAX, Sight};
use quorate_checkers::history::Happening;
use quorate_checkers::history::nemesis::{Done, Step};
use quorate_test_support::wait::try_wait_for;
use serde_json::json;

pub use self::failures::Failure;
use self::observers::Observers;
use crate::PATIENCE;
use crate::nodes::Nodes;
use crate::world::World;

/// The file of a run with its measurements and its broken promises.
pub(crate) const REPORT: &str = "availability.json";
/// The time within which writes must resume, and probes must tell the truth.
const PROMISED: Duration = Duration::from_secs(5);

/// The options of a run that concern half failures.
#[derive(Clone, Debug, Args)]
pub(crate) struct HalfOptions {
    /// One node fails in this way for the whole run, instead of the faults.
    #[arg(long, value_name = "FAILURE", conflicts_with_all = ["faults", "secure"])]
    pub(crate) half: Option<Failure>,
    /// That node is a follower, and not the leader.
    #[arg(long, requires = "half")]
    follower: bool,
    /// Demand the promised 5 s, and at most two changes of the leader. This needs an idle machine.
    #[arg(long, requires = "half")]
    timed: bool,
}

impl HalfOptions {
    /// Returns the setting that the nodes need, if any. On a busy machine, a node whose disk hangs could end before anybody has
    /// seen why.
    pub(crate) fn flag(&self) -> Option<String> {
        (self.half.is_some() && !self.timed).then(|| "--flush-abort=600s".to_owned())
    }

    /// Returns these options as they are written on the command line, if there is a half failure.
    pub(crate) fn again(&self) -> Option<String> {
        let follower = if self.follower { " --follower" } else { "" };
        let timed = if self.timed { " --timed" } else { "" };
        Some(format!("--half {}{follower}{timed}", name(self.half?)))
    }

    fn limit(&self) -> Duration {
        if self.timed { PROMISED } else { PATIENCE }
    }

    /// Lets a node fail for at least `length`, and writes the report to `dir`.
    ///
    /// # Errors
    /// If a promise is broken, or the failure cannot be caused.
    pub(crate) fn play(
        &self,
        failure: Failure,
        length: Duration,
        (world, nodes): (&World, &mut Nodes),
        dir: &Path,
    ) -> anyhow::Result<()> {
        let (leader, term) = try_wait_for("a leader", PATIENCE, || Ok(nodes.leader()))?;
        let mut ids = nodes.ids().into_iter();
        let failed = ids.find(|id| (*id == leader) != self.follower);
        let failed = failed.context("there is no follower")?;
        let step = Step {
            id: 0,
            nodes: vec![failed],
            on_leader: !self.follower,
            outcome: Done::Installed,
            reason: None,
        };
        failure.install(nodes, failed)?;
        world.say(&Happening::Install(name(failure), step.clone()));
        let figures = self.observe((failure, failed), (leader, term), length, nodes);
        failure.heal(nodes, failed)?;
        world.say(&Happening::Heal(name(failure), step));

        let mut broken = figures.broken(self.limit());
        // A busy machine causes elections by itself.
        if self.timed && figures.leader_changes > LEADER_CHANGES_MAX {
            let changes = figures.leader_changes;
            broken.push(("stable", format!("the leader has changed {changes} times")));
        }
        let (promises, findings): (Vec<&str>, Vec<String>) = broken.into_iter().unzip();
        let report = json!({"figures": figures, "summary": summary(&figures), "broken": promises});
        fs::write(dir.join(REPORT), format!("{report:#}\n"))?;
        anyhow::ensure!(findings.is_empty(), "{}", findings.join("; "));
        Ok(())
    }

    /// Watches the cluster for `length`, and then until each promise is seen to be kept, or one to be broken.
    fn observe(
        &self,
        (failure, failed): (Failure, u64),
        (leader, term): (u64, u64),
        length: Duration,
        nodes: &Nodes,
    ) -> Figures {
        let ids = nodes.ids().into_iter();
        let all: Vec<(u64, SocketAddr)> = ids.map(|id| (id, nodes.addr(id))).collect();
        // Clients bypass the proxies, so they must keep away from a closed port by themselves.
        let is_open = |(id, _): &(u64, _)| (failure, failed) != (Failure::ClosedPort, *id);
        let open: Vec<(u64, SocketAddr)> = all.iter().copied().filter(is_open).collect();
        let (ids, addrs): (Vec<u64>, Vec<SocketAddr>) = open.iter().copied().unzip();
        let (observers, binary, names) = (&Observers::new(), nodes.binary(), failure.names(failed));
        thread::scope(|scope| {
            for &(id, addr) in &open {
                scope.spawn(move || observers.write(id, addr));
                scope.spawn(move || observers.probe(id, addr));
            }
            scope.spawn(|| observers.write_large(&addrs));
            scope.spawn(|| observers.follow_leaders(&all, term));
            scope.spawn(|| observers.ask_status(binary, &addrs, &names));
            loop {
                thread::sleep(Duration::from_millis(200));
                let (sights, now) = observers.so_far();
                let figures = Figures::of(leader, &sights, now);
                let is_late = now >= length + self.limit();
                if is_late || (now >= length && is_settled(&sights, &ids)) {
                    observers.stop();
                    return figures;
                }
            }
        })
    }
}

/// Returns whether the failure has been named, and since then a write was acknowledged, and each of the nodes `ids` has
/// acknowledged one or said that it is not ready.
fn is_settled(sights: &[(Duration, Sight)], ids: &[u64]) -> bool {
    let sights = sights.iter().map(|(_, sight)| *sight);
    let later: Vec<Sight> = sights.skip_while(|sight| *sight != Sight::Named).collect();
    let has_written = |id: &u64| later.contains(&Sight::Written(*id));
    let is_truthful = |id: &u64| has_written(id) || later.contains(&Sight::Unready(*id));
    ids.iter().any(has_written) && ids.iter().all(is_truthful)
}

fn name(failure: Failure) -> String {
    let value = failure.to_possible_value().expect("no failure is hidden");
    value.get_name().to_owned()
}

fn summary(figures: &Figures) -> String {
    let named = figures
        .named_after
        .map_or_else(|| "never".to_owned(), |after| format!("after {after:.1?}"));
    format!(
        "{:.1?} without writes, {} changes of the leader, falsely ready for {:.1?}, named {named}",
        figures.without_writes, figures.leader_changes, figures.falsely_ready.0
    )
}

/// Returns the name and the description of each half failure.
pub(crate) fn list() -> impl Iterator<Item = (String, String)> {
    Failure::value_variants().iter().map(|failure| {
        let value = failure.to_possible_value().expect("no failure is hidden");
        let help = value.get_help().map(ToString::to_string);
        (name(*failure), help.unwrap_or_default())
    })
}

/// Returns the line about the measurements of the run in `dir`, if it had a half failure.
pub(crate) fn told(dir: &Path) -> Option<String> {
    let report: serde_json::Value =
        serde_json::from_slice(&fs::read(dir.join(REPORT)).ok()?).ok()?;
    Some(format!("AVAILABILITY {}", report["summary"].as_str()?))
}
