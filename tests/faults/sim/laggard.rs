//! A member whose link carries less than the clients write, beside voters with short logs and small disks.
//!
//! The simulation itself checks that no log exceeds its bound, and that no disk becomes low.

use std::time::Duration;

use quorate_raft::sim::{Ask, Setup, World};
use quorate_raft::{Member, MemberChange};
use quorate_test_support::random::Random;

use super::faults::{Fault, Link};
use super::nemesis::Nemesis;
use super::stage::Stage;

const KIB: u64 = 1 << 10;
/// The share of the random runs that have such a member, in percent.
const SHARE: u64 = 15;
/// How long it falls behind before the other faults begin.
const ALONE_MS: u64 = 6_000;

/// The role of the slow member. It is the last node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Laggard {
    Replica,
    Learner,
    Voter,
}

impl Laggard {
    /// Draws whether the run of `seed` has a slow member, and changes its `setup` for it. The other runs stay as they are.
    pub(crate) fn draw(seed: u64, setup: &mut Setup) -> Option<Laggard> {
        let mut random = Random::new(!seed);
        if !random.percent(SHARE) {
            return None;
        }
        let laggard = *random.pick(&[Laggard::Replica, Laggard::Learner, Laggard::Voter]);
        if laggard != Laggard::Voter {
            setup.clocks.push((1_000, 0));
            setup.spares = 1;
        }
        setup.log.segment_bytes = 32 * KIB;
        setup.options.snapshots.log_bytes = 128 * KIB;
        setup.options.snapshots.log_keep_bytes = *random.pick(&[0, 64 * KIB]);
        // Either the free space or the stated size ends what the voters keep for the member.
        if random.percent(50) {
            setup.disk_bytes = random.between(2_048, 3_072) * KIB;
        } else {
            setup.options.queue_bytes_max = 256 << 10;
        }
        Some(laggard)
    }

    /// Makes the last node a member, narrows the links to it for the rest of the faults, and lets it fall behind.
    pub(crate) fn slow_down(self, stage: &mut Stage, nemesis: &mut Nemesis) -> Result<(), String> {
        let mut others = stage.world.ids();
        let id = others.pop().expect("a cluster has nodes");
        let member = Member {
            replica: self == Laggard::Replica,
            ..World::addresses(id)
        };
        let end_ms = stage.now_ms() + 20_000;
        while !stage.world.members().contains(&id) {
            if stage.now_ms() > end_ms {
                return Err(format!("node {id} was not added"));
            }
            if let Some(leader) = stage.leader() {
                let member = member.clone();
                let add = Ask::Change(MemberChange::Add { id, member });
                drop(stage.world.ask(leader, add, Duration::from_secs(5)));
            }
            stage.until(1_000, |stage| stage.world.members().contains(&id))?;
        }
        let ways = others.into_iter().map(|from| (from, id)).collect();
        let link = Link::Narrow(stage.random.between(3_000, 20_000));
        nemesis.keep(stage, Fault::Links(ways, link))?;
        stage.pass(ALONE_MS)
    }
}
