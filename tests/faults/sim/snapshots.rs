//! Scenarios in which a voter needs a snapshot. The cluster has three voters and the default times.

use quorate_raft::SnapshotOptions;

use super::Played;
use super::faults::Fault;
use super::steps::{expect, expect_write, played_on, set, setup};

pub(super) fn unreadable_snapshot(seed: u64) -> Played {
    let mut setup = setup();
    setup.log.segment_bytes = 16 << 10;
    setup.options.snapshots = SnapshotOptions {
        log_bytes: 32 << 10,
        log_keep_bytes: 0,
        ..SnapshotOptions::default()
    };
    played_on(seed, setup, |stage, [leader, second, third]| {
        set(stage, &[Fault::Kill(third)])?;
        stage.observers.start(50);
        stage.pass(4_000)?;
        // Without writes, no regular snapshot replaces the damaged one.
        stage.observers.stop();
        stage.pass(1_000)?;
        if !stage.world.damage_snapshot(leader) {
            return Err("the leader has no snapshot".to_owned());
        }
        set(stage, &[Fault::Kill(second)])?;
        expect(stage, 3_000, "the voter has the state", |stage| {
            stage.world.applied(third) == stage.world.applied(leader)
        })?;
        expect_write(stage, 2_500)
    })
}
