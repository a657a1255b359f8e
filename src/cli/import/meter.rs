//! The progress of an import or an export.

use std::time::{Duration, Instant};

use crate::cli::output::{Progress, note};

/// Time between two lines of progress in a log.
const LOG_PACE: Duration = Duration::from_secs(5);

/// Shows progress as a bar on a terminal, and otherwise as lines for a log.
pub struct Meter {
    label: &'static str,
    bar: Progress,
    done: u64,
    total: u64,
    /// The time of the last line, unless the meter writes none.
    logged: Option<Instant>,
}

impl Meter {
    pub fn new(label: &'static str, total: u64) -> Meter {
        Meter::with(Progress::new, label, total)
    }

    /// Does the same with another kind of `bar`.
    pub fn with(bar: fn(&'static str, u64) -> Progress, label: &'static str, total: u64) -> Meter {
        let bar = bar(label, total);
        Meter {
            label,
            logged: (!bar.is_shown()).then(Instant::now),
            bar,
            done: 0,
            total,
        }
    }

    /// Leaves the lines out, for a command that scripts run routinely.
    pub fn without_log(self) -> Meter {
        Meter {
            logged: None,
            ..self
        }
    }

    pub fn add(&mut self, more: usize) {
        self.at(self.done + more as u64);
    }

    pub fn at(&mut self, done: u64) {
        self.done = done;
        self.bar.at(done);
        if self
            .logged
            .is_some_and(|logged| logged.elapsed() >= LOG_PACE)
        {
            self.logged = Some(Instant::now());
            note(&format!(
                "{}: {} %",
                self.label,
                (done * 100 / self.total.max(1)).min(100)
            ));
        }
    }
}
