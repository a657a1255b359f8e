//! Batches of holds and of their steps: the work that they cost, and their results against the
//! machine's memory.

use quorate_machine::postings::{Posting, PostingTerms};
use quorate_machine::testing::{account, ledger, transfer};
use quorate_machine::{
    AccountRef, Command, Limits, Memory, NewTransfer, Position, Reply, Step, entry,
};
use tempfile::TempDir;

use super::present;
use super::{open, unsynced_dir};
use crate::LogEntry;
use crate::state::State;
use crate::state::db::{Table, table_check};
use crate::state::options::{StateOptions, Tuning};
use crate::testing::commands;

/// Number of transfers in a batch. They fill several chunks of the journal.
const COUNT: usize = 200;
const HOLD: Step = Step::Hold { lasts_ns: 1 << 60 };

/// A state and the machine's memory, which get the same entries.
struct Twins {
    state: State,
    memory: Memory,
    _dir: TempDir,
}

impl Twins {
    fn new() -> Twins {
        let dir = unsynced_dir();
        let state = open(
            &dir.path().join("state"),
            Tuning::new(StateOptions::default()),
            None,
        );
        let mut twins = Twins {
            state,
            memory: Memory::new(),
            _dir: dir,
        };
        let [a, b] = ["a", "b"].map(|id| account(id, "usd", Limits::default()));
        twins.apply(&[ledger("usd"), a, b]);
        twins
    }

    /// Returns twins at the newest cluster version, whose holds are in pages.
    fn with_pages() -> Twins {
        Twins::at_version(entry::CLUSTER_VERSION)
    }

    fn at_version(cluster_version: u8) -> Twins {
        let mut twins = Twins::new();
        let raise = LogEntry {
            body: entry::switch(cluster_version).into(),
            ..commands(twins.state.view().index() + 1, &[ledger("usd")])
        };
        let (term, index) = (raise.id.term, raise.id.index);
        twins
            .memory
            .apply_in_term(term, index, &raise.body)
            .unwrap();
        twins.state.apply(&[raise]).unwrap();
        twins
    }

    /// Applies an entry and writes it to the tables. Returns the last reply.
    fn apply(&mut self, all: &[Command<'_>]) -> Reply {
        let entry = commands(self.state.view().index() + 1, all);
        let wanted = self
            .memory
            .apply_in_term(entry.id.term, entry.id.index, &entry.body);
        let mut replies = self.state.apply(&[entry]).unwrap().remove(0);
        assert_eq!(replies, wanted.unwrap().replies);
        self.state.core().write_overlay().unwrap();
        replies.pop().unwrap()
    }

    /// Posts a [`batch`], and returns the positions of its transfers.
    fn post(&mut self, prefix: &str, amount: u128, step: impl Fn(usize) -> Step) -> Vec<Position> {
        let Reply::Transfers(results) = self.apply(&[batch(&ids(prefix), amount, step)]) else {
            panic!("the batch was refused");
        };
        let positions = results.iter().map(|result| result.position().unwrap());
        positions.collect()
    }

    fn row_reads(&self) -> u64 {
        self.state.core().read().unwrap().stored_rows.misses.get()
    }

    fn journal_reads(&self) -> u64 {
        self.state.core().counters.read_cost.get()
    }

    fn check(&self) {
        assert_eq!(self.state.dump().unwrap(), self.memory.dump());
        table_check::check_all(&self.state.core().db).unwrap();
    }
}

fn ids(prefix: &str) -> Vec<String> {
    (0..COUNT).map(|place| format!("{prefix}{place}")).collect()
}

fn batch(ids: &[String], amount: u128, step: impl Fn(usize) -> Step) -> Command<'_> {
    let [a, b] = ["a", "b"].map(AccountRef::Id);
    let all = ids.iter().enumerate().map(|(place, id)| NewTransfer {
        step: step(place),
        ..transfer(id, a, b, amount)
    });
    Command::Transfers(all.collect())
}

fn capture(of: Position, keep: bool) -> Step {
    Step::Capture {
        of,
        keep,
        excess: false,
    }
}

#[test]
fn holds_and_captures_need_no_more_single_look_ups_than_transfers() {
    let mut twins = Twins::new();
    let start = twins.row_reads();
    twins.post("plain", 9, |_| Step::Transfer);
    let plain = twins.row_reads() - start;
    let holds = twins.post("hold", 9, |_| HOLD);
    twins.post("beside", 9, |_| Step::Transfer);
    twins.post("part", 2, |place| capture(holds[place], true));
    twins.check();
    twins.post("rest", 0, |place| capture(holds[place], false));
    let reads = twins.row_reads() - start;
    assert!(reads <= 5 * plain, "{reads}, {plain}");
    twins.check();
}

#[test]
fn rows_that_are_read_ahead_do_not_replace_changes_of_the_same_entry() {
    for mut twins in [Twins::new(), Twins::with_pages()] {
        let holds = twins.post("hold", 9, |_| HOLD);
        twins.state.flush_index().unwrap();
        let ids = ["first", "second", "excess"].map(ids);
        let part = |place: usize| capture(holds[place * 67 % COUNT], true);
        twins.apply(&ids.each_ref().map(|ids| batch(ids, 4, part)));
        twins.check();
    }
}

#[test]
fn holds_in_pages_need_no_auxiliary_row_and_their_captures_no_journal() {
    let mut twins = Twins::with_pages();
    let written = |twins: &Twins| {
        let entries = "rocksdb.num-entries-active-mem-table";
        let db = &twins.state.core().db;
        db.property(Table::KeyedCommand, entries).unwrap()
    };
    // The first entry of a cluster version writes rows of its own.
    twins.post("first", 9, |_| Step::Transfer);
    let start = written(&twins);
    let holds = twins.post("hold", 9, |_| HOLD);
    assert_eq!(written(&twins), start);
    twins.state.flush_index().unwrap();
    let work = |twins: &Twins| (written(twins), twins.journal_reads());
    let start = (work(&twins), twins.row_reads());
    twins.post("plain", 9, |_| Step::Transfer);
    let plain = twins.row_reads() - start.1;
    twins.post("part", 2, |place| capture(holds[place * 67 % COUNT], true));
    twins.post("rest", 0, |place| capture(holds[place], false));
    assert_eq!(work(&twins), start.0);
    assert!(twins.row_reads() - start.1 <= 3 * plain, "{plain}");
    twins.check();
}

#[test]
fn the_timers_of_captured_holds_are_passed_only_once() {
    let mut twins = Twins::with_pages();
    let stored = twins.post("stored", 9, |_| HOLD);
    twins.state.flush_index().unwrap();
    let recent = twins.post("recent", 9, |_| HOLD);
    twins.post("first", 0, |place| capture(stored[place], false));
    twins.post("second", 0, |place| capture(recent[place], false));
    assert_eq!(twins.state.next_due().unwrap(), None);
    let core = twins.state.core();
    let holds = &core.read().unwrap().holds;
    assert_eq!(holds.recent.first_due_ns(), None);
    assert_eq!(holds.older_due_ns, u64::MAX);
}

#[test]
fn a_hold_with_a_name_is_not_simple() {
    let mut twins = Twins::with_pages();
    let [a, b] = ["a", "b"].map(AccountRef::Id);
    let hold = |id, name: Option<&str>| {
        let mut terms = PostingTerms::default();
        terms.label.name = name.map(str::to_owned);
        let transfer = NewTransfer {
            step: HOLD,
            ..transfer(id, a, b, 9)
        };
        Posting { transfer, terms }
    };
    let holds = vec![hold("named", Some("books")), hold("plain", None)];
    twins.apply(&[Command::Postings(holds)]);
    // A few notes are looked up one by one, and many begin with a seek.
    for copies in [1, 10] {
        let ids = ["named", "plain"].repeat(copies);
        let found = twins.state.view().simple_holds(&ids).unwrap();
        assert_eq!([found[0].is_some(), found[1].is_some()], [false, true]);
    }
}

#[test]
fn a_seek_replaces_the_look_ups_of_notes_only_for_many_holds() {
    let mut twins = Twins::with_pages();
    twins.post("hold", 9, |_| HOLD);
    let ids = ids("hold");
    let ids = Vec::from_iter(ids.iter().map(String::as_str));
    for (count, look_ups) in [(2, 2), (COUNT, 0)] {
        let start = twins.row_reads();
        let found = twins.state.view().simple_holds(&ids[..count]).unwrap();
        assert_eq!(found.iter().flatten().count(), count);
        assert_eq!(twins.row_reads() - start, look_ups, "{count} holds");
    }
}

#[test]
fn a_new_note_needs_no_look_up() {
    let mut twins = Twins::with_pages();
    twins.post("first", 9, |_| Step::Transfer);
    let start = twins.row_reads();
    twins.post("plain", 9, |_| Step::Transfer);
    let plain = twins.row_reads() - start;
    let ([a, b], ids) = (["a", "b"].map(AccountRef::Id), ids("named"));
    let mut terms = PostingTerms::default();
    terms.label.name = Some("books".to_owned());
    let named = ids.iter().map(|id| Posting {
        transfer: transfer(id, a, b, 9),
        terms: terms.clone(),
    });
    let named = Command::Postings(named.collect());
    // The checksum of the table would be wrong if a repetition wrote a note as new again.
    twins.apply(&[named.clone(), named.clone()]);
    // The further row is the cluster version.
    assert_eq!(twins.row_reads() - start, 2 * plain + 1);
    twins.apply(&[named]);
    twins.check();
}

#[test]
fn captures_read_each_chunk_of_their_holds_once() {
    let mut twins = Twins::new();
    let small = twins.post("small", 1, |_| HOLD);
    let large = twins.post("large", 9, |_| HOLD);
    let other = twins.post("other", 5, |_| HOLD);
    let journal_bytes = twins.state.stats().journal_bytes;
    let before = twins.journal_reads();
    twins.post("capture", 0, |place| capture(small[place], false));
    assert!(twins.journal_reads() - before < journal_bytes / 2);
    // Records of two entries have the same places in their chunks.
    twins.post("mixed", 0, |place| {
        capture([&large, &other][place % 2][place / 2], false)
    });
    twins.check();
}

#[test]
fn earlier_transfers_come_in_the_order_of_their_ids_and_share_chunks() {
    let mut twins = Twins::new();
    twins.post("hold", 9, |_| HOLD);
    let all = ids("hold");
    let mut wanted = vec!["hold7", "missing"];
    wanted.extend((0..COUNT).map(|place| &*all[place * 67 % COUNT]));
    let (view, before) = (twins.state.view(), twins.journal_reads());
    let found = view
        .read(None, |reading| reading.earlier_transfers(&wanted))
        .unwrap()
        .value;
    assert!(twins.journal_reads() - before <= twins.state.stats().journal_bytes);
    let singly = wanted.iter().map(|id| {
        let mut row = present::transfer(&view, id)?;
        (row.index, row.step.as_mut().unwrap().left) = (0, None);
        Some(row)
    });
    assert_eq!(found, Vec::from_iter(singly));
}

#[test]
fn the_code_of_a_hold_needs_its_record_only_in_a_page_of_version_5() {
    for (cluster_version, reads_journal) in [(5, true), (6, false)] {
        let mut twins = Twins::at_version(cluster_version);
        let [a, b] = ["a", "b"].map(AccountRef::Id);
        let hold = |id, code| NewTransfer {
            step: HOLD,
            code,
            ..transfer(id, a, b, 9)
        };
        twins.apply(&[Command::Transfers(vec![hold("x", 7), hold("y", 8)])]);
        twins.state.flush_index().unwrap();
        let start = twins.journal_reads();
        let found = twins.state.view().simple_holds(&["y", "x"]).unwrap();
        assert_eq!(
            Vec::from_iter(found.iter().flatten().map(|hold| hold.code)),
            [8, 7]
        );
        assert_eq!(twins.journal_reads() > start, reads_journal);
    }
}
