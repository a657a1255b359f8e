//! Disk of a simulated node. A task of the node steps the log's writer, and a crash determines the content that remains.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_storage::log::LogWriter;
use quorate_storage::log::model::ModelDisk;

use crate::sim::dice;
use crate::sim::dice::Dice;

/// Interval between two checks of the writer for work.
const LOOK: Duration = Duration::from_millis(1);

/// Writer of a node's log, with the speed of its disk.
pub(crate) struct Drive {
    disk: ModelDisk,
    writer: Mutex<LogWriter<ModelDisk>>,
    is_slow: AtomicBool,
}

impl Drive {
    pub(crate) fn new(disk: ModelDisk, writer: LogWriter<ModelDisk>) -> Arc<Drive> {
        Arc::new(Drive {
            disk,
            writer: Mutex::new(writer),
            is_slow: AtomicBool::new(false),
        })
    }

    pub(crate) fn set_slow(&self, is_slow: bool) {
        self.is_slow.store(is_slow, Ordering::Relaxed);
    }

    /// Writes the queued entries for as long as the node runs. A write takes time, while more entries are queued and the node
    /// may die. The whole write takes effect at the end of that time.
    pub(crate) async fn run(self: Arc<Drive>) {
        loop {
            tokio::time::sleep(LOOK).await;
            if self.writer().is_due() {
                self.writer().begin();
                tokio::time::sleep(self.takes()).await;
                if self.writer().end().is_err() {
                    return;
                }
            }
            let mut writer = self.writer();
            if writer.is_witness_due() && writer.sync_witness().is_err() {
                return;
            }
        }
    }

    fn takes(&self) -> Duration {
        let is_slow = self.is_slow.load(Ordering::Relaxed);
        let takes = dice::roll(|dice| match is_slow {
            true => dice.between(20, 700),
            false if dice.percent(3) => dice.between(5, 40),
            false => dice.between(0, 2),
        });
        Duration::from_millis(takes.unwrap_or_default())
    }

    fn writer(&self) -> std::sync::MutexGuard<'_, LogWriter<ModelDisk>> {
        self.writer.lock().expect("nobody panics holding it")
    }

    /// Returns the disk as the next process finds it after a kill, perhaps in the middle of a write.
    pub(crate) fn after_kill(&self, dice: &mut Dice) -> ModelDisk {
        self.tear(dice);
        self.disk.after_kill()
    }

    /// Returns the disk as it is found after a power cut, perhaps in the middle of a write.
    pub(crate) fn after_power_cut(&self, dice: &mut Dice) -> ModelDisk {
        self.tear(dice);
        let uncertain = self.disk.uncertain();
        let mood = dice.below(4);
        let outcomes: Vec<usize> = uncertain
            .iter()
            .map(|choice| match mood {
                0 => 0,
                1 => choice.outcomes - 1,
                _ => usize::try_from(dice.below(choice.outcomes as u64)).expect("few outcomes"),
            })
            .collect();
        self.disk.after_power_cut(&uncertain, &outcomes)
    }

    /// Cuts a running write short: half of the time after a random operation, else before the first one.
    fn tear(&self, dice: &mut Dice) {
        if dice.percent(50) {
            self.disk.stop_at(self.disk.operations() + dice.below(5));
            self.writer().tear();
        }
    }
}
