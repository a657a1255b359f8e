//! Adjusted holds in each place where the state can keep a hold.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use quorate_machine::testing::{account, ledger, transfer};
use quorate_machine::{
    AccountRef, Adjustment, Command, Ending, Limits, Memory, NewTransfer, Position, Reply, Step,
    Store as _, TransferResult, entry,
};

use super::archiving::{archive_all, open_part};
use super::{open, present, tuning, unsynced_dir};
use crate::LogEntry;
use crate::state::State;
use crate::state::core::Hook;
use crate::state::options::Tuning;
use crate::testing::commands;

/// The log times at which the holds are placed and adjusted.
const PLACED_NS: u64 = 1000;
const ADJUSTED_NS: u64 = 2000;
/// The amount with which each hold is placed.
const AMOUNT: u128 = 10;
/// The amount by which an adjustment raises a hold.
const RAISE: u128 = 5;

/// Each hold has an id, its first end, and the end that an adjustment gives it. A hold without an end has 0. Holds with the same
/// end share a timer in their page.
const HOLDS: [(&str, u64, Option<u64>); 6] = [
    ("earlier", 5000, Some(3000)),
    ("first", 0, Some(4000)),
    ("untouched", 5000, None),
    ("same", 5000, Some(5000)),
    ("later", 5000, Some(7000)),
    ("joining", 3000, Some(7000)),
];

/// The place to which the state moves the newest changes of holds.
#[derive(Clone, Copy, Debug)]
enum Place {
    Memory,
    /// An index flush stands still at this point.
    Frozen(&'static str),
    Stored,
    /// A start derives them from the journal.
    Replayed,
    Archived,
}

const PLACES: [Place; 6] = [
    Place::Frozen("holds:built"),
    Place::Memory,
    Place::Frozen("index-flush:stamped"),
    Place::Stored,
    Place::Replayed,
    Place::Archived,
];

/// Tells the next index flush where it must wait.
struct Gate {
    point: &'static str,
    arrive: Sender<()>,
    opened: Receiver<()>,
}

/// A state, and the machine's memory after the same entries.
struct Books {
    dir: tempfile::TempDir,
    state: State,
    memory: Memory,
    gate: Arc<Mutex<Option<Gate>>>,
    /// An index flush that waits until its sender is dropped.
    waiting: Option<(Sender<()>, JoinHandle<()>)>,
}

fn start(dir: &tempfile::TempDir, gate: &Arc<Mutex<Option<Gate>>>) -> State {
    let gate = Arc::clone(gate);
    let hook: Hook = Arc::new(move |name| {
        let gate = gate.lock().unwrap().take_if(|gate| gate.point == name)?;
        gate.arrive.send(()).unwrap();
        gate.opened.recv().unwrap_err();
        None
    });
    let tuning = Tuning {
        index_flush_journal_bytes: u64::MAX,
        ..tuning(true)
    };
    open(&dir.path().join("state"), tuning, Some(hook))
}

fn new(id: &str, step: Step, amount: u128) -> NewTransfer<'_> {
    NewTransfer {
        step,
        ..transfer(id, AccountRef::Id("a"), AccountRef::Id("b"), amount)
    }
}

impl Books {
    /// Places the [`HOLDS`] at `cluster_version`, and then upgrades.
    fn with_holds(cluster_version: u8) -> Books {
        let (dir, gate) = (unsynced_dir(), Arc::default());
        let mut books = Books {
            state: start(&dir, &gate),
            dir,
            memory: Memory::new(),
            gate,
            waiting: None,
        };
        let [a, b] = ["a", "b"].map(|id| account(id, "usd", Limits::default()));
        books.apply(entry::assemble(&[ledger("usd"), a, b], 0));
        books.apply(entry::switch(cluster_version));
        let holds = HOLDS.map(|(id, ends_ns, _)| {
            let lasts_ns = ends_ns.saturating_sub(PLACED_NS);
            new(id, Step::Hold { lasts_ns }, AMOUNT)
        });
        assert!(books.post(PLACED_NS, holds.to_vec()));
        books.apply(entry::switch(entry::CLUSTER_VERSION));
        books
    }

    fn apply(&mut self, body: Vec<u8>) -> Vec<Reply> {
        let index = self.memory.applied() + 1;
        let wanted = self.memory.apply_in_term(1, index, &body).unwrap().replies;
        let entry = LogEntry {
            body: body.into(),
            ..commands(index, &[])
        };
        assert_eq!(self.state.apply(&[entry]).unwrap()[0], wanted);
        wanted
    }

    /// Returns whether the whole `batch` was accepted.
    fn post(&mut self, time_ns: u64, batch: Vec<NewTransfer<'_>>) -> bool {
        let replies = self.apply(entry::assemble(&[Command::Transfers(batch)], time_ns));
        let is_created = |result| matches!(result, &TransferResult::Created(_));
        matches!(&replies[0], Reply::Transfers(results) if results.iter().all(is_created))
    }

    fn position(&mut self, id: &str) -> Position {
        self.memory.find_transfer(id).unwrap().unwrap()
    }

    fn adjustment(
        &mut self,
        hold: &str,
        how: Adjustment,
        amount: u128,
        lasts_ns: u64,
    ) -> NewTransfer<'static> {
        let of = self.position(hold);
        let id = format!("{hold}-{}-{how:?}", self.memory.applied()).leak();
        new(id, Step::Adjust { of, how, lasts_ns }, amount)
    }

    /// Moves the end of each hold twice, and then ends it, in a chain that is refused.
    fn adjust_in_vain(&mut self, time_ns: u64) {
        let mut chain = Vec::new();
        for (id, ..) in HOLDS {
            chain.push(self.adjustment(id, Adjustment::Raise, 1, 9000));
            chain.push(self.adjustment(id, Adjustment::Lower, 2, 1));
            chain.push(self.adjustment(id, Adjustment::To, 0, 0));
        }
        chain.iter_mut().for_each(|member| member.linked = true);
        chain.push(new("zero", Step::Transfer, 0));
        assert!(!self.post(time_ns, chain));
    }

    fn finish_flush(&mut self) {
        if let Some((open, flush)) = self.waiting.take() {
            drop(open);
            flush.join().unwrap();
        }
    }

    fn move_to(mut self, place: Place) -> Books {
        if !matches!(place, Place::Memory) {
            self.finish_flush();
        }
        match place {
            Place::Memory => {}
            Place::Frozen(point) => {
                let ((arrive, arrived), (open, opened)) = (channel(), channel());
                *self.gate.lock().unwrap() = Some(Gate {
                    point,
                    arrive,
                    opened,
                });
                let (state, gate) = (self.state.clone(), Arc::clone(&self.gate));
                let flush = std::thread::spawn(move || {
                    state.flush_index().unwrap();
                    // If the flush has missed the point, the test fails instead of waiting.
                    gate.lock().unwrap().take();
                });
                arrived.recv().unwrap();
                self.waiting = Some((open, flush));
            }
            Place::Stored => self.state.flush_index().unwrap(),
            Place::Replayed => {
                self.state.flush().unwrap();
                drop(self.state);
                self.state = start(&self.dir, &self.gate);
            }
            Place::Archived => {
                let last = self.memory.applied();
                self.apply(entry::assemble(&[Command::Truncation { last }], 0));
                archive_all(&self.state).unwrap();
                assert_eq!(self.state.core().floor(), last);
            }
        }
        self
    }

    /// Returns how a hold has ended, its remainder and its end, as a reader at `index` sees them.
    fn seen(&self, id: &str, index: u64) -> (Option<Ending>, u128, u64) {
        let view = self.state.view();
        let found = view
            .read(Some(index), |reading| reading.transfer(id))
            .unwrap();
        assert_eq!(found.index, index);
        let step = found.value.unwrap().step.unwrap();
        let left = step.left.unwrap();
        (left.ended, left.amount, step.expires_ns().unwrap_or(0))
    }

    /// Checks all holds at the log `index`, whose entry has the log time `time_ns`. Returns the sum that they reserve.
    fn check(&self, index: u64, time_ns: u64) -> u128 {
        let mut sum = 0;
        for (id, first_ns, moved_ns) in HOLDS {
            let (amount, ends_ns) = match moved_ns {
                Some(ends_ns) if time_ns >= ADJUSTED_NS => (AMOUNT + RAISE, ends_ns),
                _ => (AMOUNT, first_ns),
            };
            let wanted = if (1..=time_ns).contains(&ends_ns) {
                (Some(Ending::Expired), 0, ends_ns)
            } else {
                (None, amount, ends_ns)
            };
            assert_eq!(self.seen(id, index), wanted, "{id} at {time_ns}");
            sum += wanted.1;
        }
        sum
    }

    fn verify(mut self) {
        self.finish_flush();
        let wanted = open_part(&self.memory.dump(), &self.state);
        assert_eq!(self.state.dump().unwrap(), wanted);
        self.state.flush_index().unwrap();
        assert_eq!(self.state.dump().unwrap(), wanted);
        self.state.close().unwrap();
        drop(self.state);
        let report = State::verify(&self.dir.path().join("state")).unwrap();
        assert_eq!(report.problems, [""; 0]);
    }
}

/// Adjusts holds that are in the place `before`, and lets them expire when the adjustments are in the place `after`.
fn adjust_and_expire(cluster_version: u8, before: Place, after: Place) {
    println!("cluster version {cluster_version}, {before:?}, {after:?}");
    let mut books = Books::with_holds(cluster_version).move_to(before);
    books.adjust_in_vain(ADJUSTED_NS - 1);
    let mut moments = vec![(books.memory.applied(), ADJUSTED_NS - 1)];
    let adjustments = HOLDS.iter().filter_map(|&(id, _, ends_ns)| {
        Some(books.adjustment(id, Adjustment::Raise, RAISE, ends_ns? - ADJUSTED_NS))
    });
    let adjustments = Vec::from_iter(adjustments);
    assert!(books.post(ADJUSTED_NS, adjustments));
    let mut books = books.move_to(after);
    // The old values are only in memory.
    if matches!(after, Place::Replayed) {
        moments.clear();
    }
    books.adjust_in_vain(ADJUSTED_NS + 10);
    for ends_ns in [3000, 4000, 5000, 7000] {
        assert_eq!(books.state.next_due().unwrap(), Some(ends_ns));
        for time_ns in [ends_ns - 1, ends_ns] {
            books.apply(entry::assemble(&[], time_ns));
            let index = books.memory.applied();
            let pending = present::account(&books.state.view(), "a").unwrap().pending;
            assert_eq!(pending.debits, books.check(index, time_ns));
            moments.push((index, time_ns));
        }
    }
    books.finish_flush();
    // A late capture leaves the status and the end of its hold.
    let (of, keep, excess) = (books.position("later"), false, true);
    assert!(books.post(
        8000,
        vec![new("late", Step::Capture { of, keep, excess }, 7)]
    ));
    books.state.flush_index().unwrap();
    moments.push((books.memory.applied(), 8000));
    for (index, time_ns) in moments {
        books.check(index, time_ns);
    }
    books.verify();
}

#[test]
fn a_hold_expires_at_its_moved_end_and_earlier_readers_see_its_earlier_state() {
    for before in PLACES {
        for after in PLACES {
            adjust_and_expire(entry::CLUSTER_VERSION, before, after);
        }
    }
}

/// Pages begin with cluster version 5, and have the codes of their holds from version 6 on.
#[test]
fn so_does_a_hold_from_before_the_pages_or_from_their_first_version() {
    // An index flush builds no pages if no hold belongs in one.
    for (cluster_version, places) in [(4, &PLACES[1..]), (5, &PLACES[..])] {
        for &after in places {
            adjust_and_expire(cluster_version, Place::Stored, after);
        }
        adjust_and_expire(cluster_version, Place::Memory, Place::Memory);
        adjust_and_expire(cluster_version, Place::Archived, Place::Replayed);
    }
}
