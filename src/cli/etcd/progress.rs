//! Shows the progress of a pass over all keys: as a bar on a terminal, and otherwise as lines.

use std::time::{Duration, Instant};

use crate::cli::output::{Progress, note};

/// Time between two lines of progress.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Tells when a recurring job is due. It is due at once the first time.
#[derive(Debug, Default)]
pub struct Schedule(Option<Instant>);

impl Schedule {
    pub fn is_due(&mut self, interval: Duration) -> bool {
        let is_due = self.0.is_none_or(|last| last.elapsed() >= interval);
        if is_due {
            self.0 = Some(Instant::now());
        }
        is_due
    }
}

#[derive(Debug)]
pub struct PassProgress {
    label: &'static str,
    done: u64,
    bar: Option<Progress>,
    lines: Schedule,
}

impl PassProgress {
    pub fn new(label: &'static str) -> PassProgress {
        PassProgress {
            label,
            done: 0,
            bar: None,
            lines: Schedule::default(),
        }
    }

    /// Counts `keys` of the `left` keys as done.
    pub fn advance(&mut self, keys: usize, left: u64) {
        let (label, total) = (self.label, self.done + left);
        self.done += keys as u64;
        let bar = self.bar.get_or_insert_with(|| Progress::new(label, total));
        bar.at(self.done);
        if !bar.is_shown() && self.lines.is_due(REPORT_INTERVAL) {
            note(&format!("{label}: {} of {total} keys", self.done));
        }
    }
}
