//! Begins and ends faults at times that are drawn from the seed.

use super::climate;
use super::faults::{Fault, enforce};
use super::stage::Stage;

/// The faults that are in force, and when the next one comes.
pub(crate) struct Nemesis {
    next_ms: u64,
    /// How often faults come.
    every_ms: u64,
    on: Vec<InForce>,
    /// The faults that last until the end: see [`super::climate`].
    climate: Vec<Fault>,
}

struct InForce {
    fault: Fault,
    /// Its id in the history.
    number: u64,
    until_ms: u64,
}

impl Nemesis {
    /// Begins a run, which has a bad network with the probability `bad_percent`.
    pub(crate) fn new(stage: &mut Stage, bad_percent: u64) -> Result<Nemesis, String> {
        let mut nemesis = Nemesis {
            next_ms: stage.now_ms() + stage.random.below(500),
            every_ms: *stage.random.pick(&[200, 500, 1_200]),
            on: Vec::new(),
            climate: Vec::new(),
        };
        if stage.random.percent(bad_percent) {
            nemesis.climate = climate::draw(&mut stage.random, &stage.world.ids());
            let sight = format_args!("until the end: {:?}", nemesis.climate);
            stage.observers.note(stage.world.now_ms(), sight);
        }
        nemesis.enforce(stage)?;
        Ok(nemesis)
    }

    pub(crate) fn has_bad_network(&self) -> bool {
        !self.climate.is_empty()
    }

    fn enforce(&self, stage: &mut Stage) -> Result<(), String> {
        let all = Vec::from_iter(self.climate.iter().chain(self.faults()));
        enforce(&mut stage.world, &all)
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
        self.begin(stage, fault, now_ms + lasts_ms)
    }

    /// Begins a fault that lasts until it is healed.
    pub(crate) fn keep(&mut self, stage: &mut Stage, fault: Fault) -> Result<(), String> {
        self.begin(stage, fault, u64::MAX)
    }

    fn begin(&mut self, stage: &mut Stage, fault: Fault, until_ms: u64) -> Result<(), String> {
        let now_ms = stage.now_ms();
        stage.observers.note(now_ms, format_args!("{fault:?}"));
        self.on.push(InForce {
            number: stage.install(fault.name(), &fault.nodes()),
            fault,
            until_ms,
        });
        self.enforce(stage)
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
        self.climate.clear();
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
        self.enforce(stage)
    }
}
