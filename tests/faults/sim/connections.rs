//! Scenarios in which connections die without a sign. The cluster has three voters and the default times.

use quorate_raft::sim::Speed;

use super::Played;
use super::extremes::{Measure, PROMISED_MS};
use super::faults::{Fault, Link};
use super::steps::{ALL, expect_write, played, set};

pub(super) fn dead_connections(seed: u64) -> Played {
    played(seed, |stage, _| {
        for _ in 0..3 {
            // The timeouts during this fault raise the limits of the exchanges.
            let earlier = match stage.random.below(3) {
                0 => Fault::among(&ALL, Link::Cut),
                1 => Fault::among(&ALL, Link::Late(4_000)),
                _ => Fault::Log(ALL.into(), Speed::Slow(3_000, 4_000)),
            };
            let (lasts_ms, calm_ms) = (stage.random.below(12_000), stage.random.below(4_000));
            stage.observers.start(100);
            set(stage, &[earlier])?;
            stage.pass(lasts_ms)?;
            set(stage, &[])?;
            expect_write(stage, PROMISED_MS)?;
            stage.pass(calm_ms)?;

            let share = *stage.random.pick(&[30, 60, 100, 100]);
            stage.world.drop_connections(share);
            if stage.random.percent(50) {
                let id = *stage.random.pick(&ALL);
                set(stage, &[Fault::Kill(id)])?;
            }
            let dropped_ms = stage.now_ms();
            expect_write(stage, 3 * PROMISED_MS)?;
            let outage_ms = stage.now_ms() - dropped_ms;
            let what = format_args!("no write for {outage_ms} ms after a drop at {dropped_ms} ms");
            stage.extremes.note(Measure::OutageMs, outage_ms, what);
        }
        Ok(())
    })
}
