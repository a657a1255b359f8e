//! Logs each change of the leader, and of this node's ability to serve writes. The logs of all nodes thus tell who led when, and why
//! writes paused. The same facts make the line that `systemctl status` shows.

use std::time::{Duration, Instant};

use quorate_raft::{RaftHandle, Role, Status};
use quorate_server::ClientService;
use quorate_storage::pulse;
use tokio::sync::watch;

/// A shorter interruption gets no line. It is a start or a hand-over, and the line about the new leader has its length.
const INTERRUPTION_MIN: Duration = Duration::from_millis(500);
/// An overloaded node can fail and recover all the time, so it logs only this many interruptions and suspensions in a [`WINDOW`].
const LINES_MAX: u32 = 20;
const WINDOW: Duration = Duration::from_secs(60);

/// Watches the node until it stops. `summary` gets its role, its leader, and why it serves no writes.
pub(super) async fn keep(
    raft: RaftHandle,
    service: ClientService,
    (heartbeat, silence_max): (Duration, Duration),
    summary: watch::Sender<String>,
) {
    let mut chronicle = Chronicle::new(Instant::now());
    let mut looked = Instant::now();
    loop {
        let (status, failed) = service.failed_checks();
        let now = Instant::now();
        // A shorter delay than a lease cannot have caused an election.
        if now - looked > heartbeat + silence_max / 2 {
            chronicle.note_suspension(looked, now);
        }
        looked = now;
        chronicle.note_leader(&status, now);
        let obstacle = Obstacle::of(&status, failed, now);
        let text = summary_of(&status, obstacle.as_ref());
        summary.send_if_modified(|shown| {
            let is_new = *shown != text;
            *shown = text;
            is_new
        });
        chronicle.note_service(obstacle, now);
        tokio::select! {
            () = pulse(heartbeat) => {}
            () = raft.leadership_changed() => {}
        }
    }
}

fn leader_of(status: &Status) -> Option<u64> {
    status.leader.as_ref().map(|(id, _)| *id)
}

/// Returns the last time at which this node has heard its leader, or as the leader a majority.
fn last_sign(status: &Status, now: Instant) -> Option<Instant> {
    let age = match status.role {
        Role::Leader => status.quorum_ack_age.or(status.leading),
        _ => status.last_contact,
    };
    now.checked_sub(age?)
}

fn summary_of(status: &Status, obstacle: Option<&Obstacle>) -> String {
    let term = status.term;
    let role = match (status.role, leader_of(status)) {
        _ if status.members.is_empty() => String::new(),
        (Role::Leader, _) => format!(", leader in term {term}"),
        (Role::Learner, Some(leader)) => format!(", learner of node {leader} in term {term}"),
        (_, Some(leader)) => format!(", follower of node {leader} in term {term}"),
        (_, None) => format!(", no leader in term {term}"),
    };
    let trouble = obstacle.map(|obstacle| format!("; serves no writes: {}", obstacle.why));
    format!("node {}{role}{}", status.node, trouble.unwrap_or_default())
}

/// The main reason why a node serves no writes.
#[derive(Clone, Debug)]
struct Obstacle {
    cause: ObstacleKind,
    why: String,
    /// It is earlier than the discovery if a silence had to last for a while.
    since: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ObstacleKind {
    Stopping,
    NoMember,
    Trouble,
}

impl Obstacle {
    /// Chooses among the `failed` checks of `/readyz`.
    fn of(status: &Status, failed: Vec<(&str, String)>, now: Instant) -> Option<Obstacle> {
        let new = |cause, why| Obstacle {
            cause,
            why,
            since: now,
        };
        // A node cannot catch up without a leader, so that comes first.
        let main = failed
            .into_iter()
            .min_by_key(|(check, _)| *check == "recovered");
        Some(match main {
            Some(("serving", why)) => new(ObstacleKind::Stopping, why),
            Some(("member", why)) => new(ObstacleKind::NoMember, why),
            Some(("leader", _)) => Obstacle::without_leader(status, now),
            Some((_, why)) => new(ObstacleKind::Trouble, why),
            None => new(ObstacleKind::Trouble, status.writes_refused.clone()?),
        })
    }

    fn without_leader(status: &Status, now: Instant) -> Obstacle {
        let sign = leader_of(status).and(last_sign(status, now));
        let why = match (status.role, leader_of(status)) {
            (Role::Leader, _) => "it leads, but no majority answers it".to_owned(),
            (_, Some(leader)) => {
                format!("its last leader, node {leader}, is silent, and no other is elected")
            }
            (_, None) => "no leader is elected".to_owned(),
        };
        Obstacle {
            cause: ObstacleKind::Trouble,
            why,
            since: sign.unwrap_or(now),
        }
    }

    /// Returns whether both differ at most in details, such as the number of free bytes.
    fn is_like(&self, other: &Obstacle) -> bool {
        let words = |why: &str| why.replace(|letter: char| letter.is_ascii_digit(), "");
        self.cause == other.cause
            && (self.cause != ObstacleKind::Trouble || words(&self.why) == words(&other.why))
    }
}

/// A term with a leader, as this node has seen it.
#[derive(Clone, Copy)]
struct Reign {
    term: u64,
    leader: u64,
    began: Instant,
    last_sign: Instant,
}

/// The last line about the ability to serve.
enum Told {
    Nothing,
    Serves,
    Fails(Obstacle),
}

struct Chronicle {
    started: Instant,
    reign: Option<Reign>,
    /// The present obstacle, even if no line has named it.
    obstacle: Option<Obstacle>,
    told: Told,
    /// The beginning of the interruption that the next lines are about.
    failing_since: Option<Instant>,
    window_began: Instant,
    lines_in_window: u32,
}

impl Chronicle {
    fn new(now: Instant) -> Chronicle {
        Chronicle {
            started: now,
            reign: None,
            obstacle: None,
            told: Told::Nothing,
            failing_since: None,
            window_began: now,
            lines_in_window: 0,
        }
    }

    /// Counts a line about trouble. Returns false if there were too many.
    fn may_complain(&mut self, now: Instant) -> bool {
        if now - self.window_began >= WINDOW {
            (self.window_began, self.lines_in_window) = (now, 0);
        }
        self.lines_in_window = self.lines_in_window.saturating_add(1);
        if self.lines_in_window == LINES_MAX + 1 {
            tracing::warn!(
                "this node is interrupted again and again, so it logs no further interruptions for {}",
                seconds(WINDOW - (now - self.window_began))
            );
        }
        self.lines_in_window <= LINES_MAX
    }

    fn note_suspension(&mut self, since: Instant, now: Instant) {
        if self.may_complain(now) {
            tracing::warn!(
                "this node has stood still for {}: its process was frozen, or got no processor time",
                seconds(now - since)
            );
        }
    }

    fn note_leader(&mut self, status: &Status, now: Instant) {
        // After a start, a node names the leader that it had before, which may be long gone.
        let (Some(leader), Some(last_sign)) = (leader_of(status), last_sign(status, now)) else {
            return;
        };
        let term = status.term;
        if let Some(reign) = &mut self.reign
            && (reign.term, reign.leader) == (term, leader)
        {
            reign.last_sign = reign.last_sign.max(last_sign);
            return;
        }
        let before = self.reign.replace(Reign {
            term,
            leader,
            began: now,
            last_sign: now,
        });
        let name = |id| match id == status.node {
            true => format!("node {id} (this node)"),
            false => format!("node {id}"),
        };
        let succession = before.map(|before| {
            format!(
                ", {} after the last sign of {} as the leader of term {}",
                seconds(now - before.last_sign),
                name(before.leader),
                before.term
            )
        });
        let succession = succession.unwrap_or_default();
        tracing::info!(
            leader,
            term,
            "{} leads in term {term}{succession}",
            name(leader)
        );
    }

    fn note_service(&mut self, obstacle: Option<Obstacle>, now: Instant) {
        match obstacle {
            None => self.note_serving(now),
            // The stop has its own lines.
            Some(obstacle) if obstacle.cause == ObstacleKind::Stopping => {}
            Some(obstacle) => self.note_obstacle(obstacle, now),
        }
    }

    fn note_serving(&mut self, now: Instant) {
        self.obstacle = None;
        match (
            std::mem::replace(&mut self.told, Told::Serves),
            self.failing_since.take(),
        ) {
            (Told::Serves, _) => {}
            (Told::Fails(_), Some(since)) => {
                tracing::info!(
                    "this node serves writes, after {} without",
                    seconds(now - since)
                );
            }
            (Told::Nothing | Told::Fails(_), _) => tracing::info!("this node serves writes"),
        }
    }

    fn note_obstacle(&mut self, mut obstacle: Obstacle, now: Instant) {
        obstacle.since = match &self.obstacle {
            Some(before) if before.is_like(&obstacle) => before.since,
            Some(_) => now,
            // The last contact of a node can still be that with an earlier leader.
            None => obstacle
                .since
                .max(self.reign.map_or(self.started, |reign| reign.began)),
        };
        self.obstacle = Some(obstacle.clone());
        let is_member = obstacle.cause != ObstacleKind::NoMember;
        let failing_since = match is_member {
            true => *self.failing_since.get_or_insert(obstacle.since),
            false => obstacle.since,
        };
        // A node passes through several reasons on its way back, so a further one must last by itself.
        let since = match &self.told {
            Told::Fails(told) if told.is_like(&obstacle) => return,
            Told::Fails(_) => obstacle.since,
            Told::Nothing | Told::Serves => failing_since,
        };
        if now - since < INTERRUPTION_MIN || !self.may_complain(now) {
            return;
        }
        let (lasted, why) = (seconds(now - failing_since), &obstacle.why);
        if is_member {
            tracing::warn!("this node has served no writes for {lasted}: {why}");
        } else {
            tracing::info!("{why}");
        }
        self.told = Told::Fails(obstacle);
    }
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use std::io::{pipe, read_to_string};
    use std::sync::Arc;

    use super::*;

    const TICK: Duration = Duration::from_millis(100);

    /// Returns the lines about `phases`. Each lasts for a number of ticks, and has an obstacle unless its text is empty.
    fn lines(phases: &[(u32, &str)]) -> Vec<String> {
        let (reader, writer) = pipe().unwrap();
        let log = tracing_subscriber::fmt()
            .with_writer(Arc::new(writer))
            .with_ansi(false)
            .with_target(false)
            .without_time();
        let mut now = Instant::now();
        let mut chronicle = Chronicle::new(now);
        tracing::subscriber::with_default(log.finish(), || {
            for (ticks, why) in phases {
                for _ in 0..*ticks {
                    let obstacle = (!why.is_empty()).then(|| Obstacle {
                        cause: ObstacleKind::Trouble,
                        why: (*why).to_owned(),
                        since: now,
                    });
                    chronicle.note_service(obstacle, now);
                    now += TICK;
                }
            }
        });
        let text = read_to_string(reader).unwrap();
        text.lines().map(|line| line.trim().to_owned()).collect()
    }

    #[test]
    fn an_interruption_has_one_line_for_each_reason_and_one_for_its_end() {
        let phases = [
            (9, ""),
            (2, "a hand-over"),
            (9, ""),
            (10, "900 bytes are left"),
            (10, "80 bytes are left"),
            (10, "no leader"),
            (2, "it catches up"),
            (9, ""),
        ];
        let expected = [
            "INFO this node serves writes",
            "WARN this node has served no writes for 0.5 s: 900 bytes are left",
            "WARN this node has served no writes for 2.5 s: no leader",
            "INFO this node serves writes, after 3.2 s without",
        ];
        assert_eq!(lines(&phases), expected);
    }

    #[test]
    fn a_node_that_fails_all_the_time_floods_no_log_and_tells_its_last_state() {
        let mut phases = [(6, "overload"), (1, "")].repeat(80);
        phases.push((100, "a full disk"));
        let lines = lines(&phases);
        assert_eq!(lines.len(), 2 * LINES_MAX as usize + 2, "{lines:#?}");
        assert!(lines[lines.len() - 2].contains("again and again"));
        assert!(lines[lines.len() - 1].ends_with("a full disk"));
    }
}
