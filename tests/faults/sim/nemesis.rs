//! Begins and ends faults at times that are drawn from the seed.

use super::faults::{Fault, enforce};
use super::stage::Stage;

/// The faults that are in force, and when the next one comes.
pub(crate) struct Nemesis {
    next_ms: u64,
    /// How often faults come.
    every_ms: u64,
    on: Vec<InForce>,
}

struct InForce {
    fault: Fault,
    /// Its id in the history.
    number: u64,
    until_ms: u64,
}

impl Nemesis {
    pub(crate) fn new(stage: &mut Stage) -> Nemesis {
        Nemesis {
            next_ms: stage.now_ms() + stage.random.below(500),
            every_ms: *stage.random.pick(&[200, 500, 1_200]),
            on: Vec::new(),
        }
    }

    /// Ends and begins faults that are due. `draw` gets the number of faults in force, and may return a new one with its duration.
    pub(crate) fn look(
        &mut self,
        stage: &mut Stage,
        draw: impl FnOnce(&mut Stage, usize) -> Option<(Fault, u64)>,
    ) -> Result<(), String> {
        let now_ms = stage.now_ms();
        if self.on.iter().any(|on| on.until_ms <= now_ms) {
            self.reduce(stage, |on| (on.until_ms > now_ms).then(|| on.fault.clone()))?;
        }
        if now_ms < self.next_ms {
            return Ok(());
        }
        self.next_ms = now_ms + stage.random.between(self.every_ms / 2, self.every_ms * 2);
        let Some((fault, lasts_ms)) = draw(stage, self.on.len()) else {
            return Ok(());
        };
        stage.observers.note(now_ms, format_args!("{fault:?}"));
        self.on.push(InForce {
            number: stage.install(fault.name(), &fault.nodes()),
            fault,
            until_ms: now_ms + lasts_ms,
        });
        enforce(&mut stage.world, &self.faults())
    }

    pub(crate) fn faults(&self) -> Vec<&Fault> {
        self.on.iter().map(|on| &on.fault).collect()
    }

    /// Replaces each fault with the part of it that `rest` returns.
    pub(crate) fn heal(
        &mut self,
        stage: &mut Stage,
        mut rest: impl FnMut(&Fault) -> Option<Fault>,
    ) -> Result<(), String> {
        self.reduce(stage, |on| rest(&on.fault))
    }

    /// Ends everything.
    pub(crate) fn end(mut self, stage: &mut Stage) -> Result<(), String> {
        self.heal(stage, |_| None)
    }

    fn reduce(
        &mut self,
        stage: &mut Stage,
        mut rest: impl FnMut(&InForce) -> Option<Fault>,
    ) -> Result<(), String> {
        let now_ms = stage.now_ms();
        for on in std::mem::take(&mut self.on) {
            if let Some(fault) = rest(&on) {
                self.on.push(InForce { fault, ..on });
            } else {
                let fault = &on.fault;
                stage
                    .observers
                    .note(now_ms, format_args!("end of {fault:?}"));
                stage.healed(fault.name(), on.number, &fault.nodes());
            }
        }
        enforce(&mut stage.world, &self.faults())
    }
}
