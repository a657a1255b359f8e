//! Disk of a simulated node. Each tick steps the log's writer, and a crash determines the content that remains.

use std::cell::Cell;
use std::time::{Duration, Instant};

use quorate_storage::log::LogWriter;
use quorate_storage::log::model::ModelDisk;
use quorate_storage::now;
use tokio::time::sleep;

use crate::sim::dice;
use crate::sim::dice::Dice;

/// How long each request to a disk takes, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Speed {
    /// A few milliseconds.
    #[default]
    Normal,
    /// A time between these two, in milliseconds.
    Slow(u64, u64),
    /// Until the speed changes.
    Hangs,
}

impl Speed {
    /// Draws the time of one request, unless it hangs. `normal` draws that of a healthy disk.
    fn draw(self, normal: fn(&mut Dice) -> u64) -> Option<Duration> {
        let millis = match self {
            Speed::Normal => dice::roll(normal),
            Speed::Slow(low, high) => dice::roll(|dice| dice.between(low, high)),
            Speed::Hangs => None,
        };
        millis.map(Duration::from_millis)
    }
}

thread_local! {
    /// The speed of the state and the snapshots of the node whose turn it is.
    pub(crate) static STATE_SPEED: Cell<Speed> = const { Cell::new(Speed::Normal) };
}

/// Waits like a request to the disk of the state.
pub(crate) async fn hesitate() {
    const LOOK_AGAIN: Duration = Duration::from_millis(100);
    let normal = |dice: &mut Dice| {
        if dice.percent(85) {
            0
        } else {
            dice.between(1, 5)
        }
    };
    loop {
        match STATE_SPEED.get().draw(normal) {
            Some(Duration::ZERO) => return,
            Some(pause) => return sleep(pause).await,
            None => sleep(LOOK_AGAIN).await,
        }
    }
}

/// Writer of a node's log.
pub(crate) struct Drive {
    disk: ModelDisk,
    writer: LogWriter<ModelDisk>,
    request: Option<Request>,
}

/// A request to the disk that has begun.
#[derive(Clone, Copy)]
struct Request {
    work: Work,
    /// The speed for which the end was drawn.
    speed: Speed,
    end: Option<Instant>,
}

#[derive(Clone, Copy)]
enum Work {
    Entries,
    SyncMark,
}

impl Request {
    fn new(work: Work, speed: Speed) -> Request {
        let takes = speed.draw(|dice| {
            let (low, high) = if dice.percent(3) { (5, 40) } else { (0, 2) };
            dice.between(low, high)
        });
        let end = takes.map(|takes| now() + takes);
        Request { work, speed, end }
    }
}

impl Drive {
    pub(crate) fn new(disk: ModelDisk, writer: LogWriter<ModelDisk>) -> Drive {
        Drive {
            disk,
            writer,
            request: None,
        }
    }

    /// Begins and ends the writes that are due. A write takes time, while more entries are queued and the node
    /// may die. The whole write takes effect at the end of that time.
    pub(crate) fn step(&mut self, speed: Speed) {
        let request = match self.request.take() {
            Some(request) if request.speed == speed => request,
            Some(request) => Request::new(request.work, speed),
            None if self.writer.is_mark_due() => Request::new(Work::SyncMark, speed),
            None if self.writer.is_due() => {
                self.writer.begin();
                Request::new(Work::Entries, speed)
            }
            None => return,
        };
        if request.end.is_none_or(|end| now() < end) {
            self.request = Some(request);
            return;
        }
        // The watchdog of the log reports a failure.
        let _ = match request.work {
            Work::Entries => self.writer.end(),
            Work::SyncMark => self.writer.sync_mark(),
        };
    }

    /// Returns the disk as the next process finds it after a kill, perhaps in the middle of a write.
    pub(crate) fn after_kill(&mut self, dice: &mut Dice) -> ModelDisk {
        self.tear(dice);
        self.disk.after_kill()
    }

    /// Returns the disk as it is found after a power cut, perhaps in the middle of a write.
    pub(crate) fn after_power_cut(&mut self, dice: &mut Dice) -> ModelDisk {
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
    fn tear(&mut self, dice: &mut Dice) {
        if dice.percent(50) {
            self.disk.stop_at(self.disk.operations() + dice.below(5));
            self.writer.tear();
        }
    }
}
