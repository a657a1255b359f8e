//! Pages of the applied log of a running node: what they make is what its directory makes.

use std::path::Path;
use std::sync::mpsc;

use quorate_machine::{Memory, entry};

use super::archiving::{archive_all, with_truncations};
use super::workload::Workload;
use super::{memory, open, tuning, unsynced_dir};
use crate::export::{ExportPages, Exported, Line, export, page_of};
use crate::log::{Log, LogOptions};
use crate::state::handle::State;
use crate::state::verify::scratch::Scratch;
use crate::{Kind, LogEntry, OpenError};

/// A node's log and state.
struct Node {
    log: Log,
    state: State,
}

impl Node {
    fn new(dir: &Path) -> Node {
        Node {
            log: Log::open(&dir.join("log"), "some-uuid", LogOptions::default()).unwrap(),
            state: open(&dir.join("state"), tuning(false), None),
        }
    }

    fn apply(&self, entries: &[LogEntry]) {
        self.append(entries);
        self.state.apply(entries).unwrap();
    }

    fn append(&self, entries: &[LogEntry]) {
        let (send, done) = mpsc::channel();
        let tell = move |result: std::io::Result<()>| send.send(result.is_ok()).unwrap();
        self.log.append(entries.to_vec(), Box::new(tell));
        assert!(done.recv().unwrap());
    }

    /// The next page for `pages`; its lines are added to `lines`.
    fn give(
        &self,
        bytes_max: usize,
        pages: &mut ExportPages,
        lines: &mut Vec<Line>,
    ) -> Result<Option<Exported>, OpenError> {
        let (from, to) = pages.wanted();
        let page = page_of(bytes_max, &self.log, &self.state, from, to).unwrap();
        pages.take(&page, |line| {
            lines.push(line.clone());
            Ok(())
        })
    }

    /// A whole export, and of how many pages it was made.
    fn export(
        &self,
        bytes_max: usize,
        until: Option<u64>,
    ) -> Result<(Vec<Line>, Exported, usize), OpenError> {
        let (mut pages, mut lines) = (ExportPages::new(until), Vec::new());
        for count in 1.. {
            if let Some(end) = self.give(bytes_max, &mut pages, &mut lines)? {
                return Ok((lines, end, count));
            }
        }
        unreachable!("it ends")
    }
}

#[test]
fn pages_of_any_size_make_the_export_of_the_directory() {
    for seed in 0..4 {
        let dir = tempfile::tempdir().unwrap();
        let entries = Workload::new(seed).entries(120);
        let node = Node::new(dir.path());
        node.apply(&entries);
        let (whole, end, pages) = node.export(usize::MAX, None).unwrap();
        assert_eq!(pages, 1);
        assert_eq!(end.index, entries.last().unwrap().id.index);
        assert_eq!(end.digest, memory(&entries).digest());
        for bytes_max in [1, 500, 20_000] {
            let (lines, same, pages) = node.export(bytes_max, None).unwrap();
            assert!(pages > 1, "{bytes_max} bytes do not hold everything");
            assert_eq!((lines, same), (whole.clone(), end));
        }
        let some: Vec<Line> = whole.iter().filter(|l| l.index <= 50).cloned().collect();
        let (lines, end, _) = node.export(500, Some(50)).unwrap();
        assert_eq!((lines, end.index), (some, 50));
        assert!(node.export(500, Some(100_000)).is_err());
    }
}

#[test]
fn an_export_ends_where_the_state_was_at_its_first_page() {
    let dir = tempfile::tempdir().unwrap();
    let entries = Workload::new(7).entries(120);
    let (early, late) = entries.split_at(60);
    let node = Node::new(dir.path());
    node.apply(early);
    let (mut pages, mut lines) = (ExportPages::new(None), Vec::new());
    let mut end = node.give(500, &mut pages, &mut lines).unwrap();
    assert_eq!(end, None);
    node.apply(late);
    while end.is_none() {
        end = node.give(500, &mut pages, &mut lines).unwrap();
    }
    assert_eq!(end.unwrap().digest, memory(early).digest());
    assert!(
        lines
            .iter()
            .all(|line| line.index <= early.last().unwrap().id.index)
    );
}

#[test]
fn an_export_begins_at_the_purge_point_and_says_so_if_that_moves() {
    let dir = tempfile::tempdir().unwrap();
    let entries = Workload::new(8).entries(120);
    let node = Node::new(dir.path());
    node.apply(&entries);
    let (whole, end, _) = node.export(500, None).unwrap();
    node.log.purge(entries[40].id);
    let (lines, same, _) = node.export(500, None).unwrap();
    let due: Vec<Line> = whole.into_iter().filter(|line| line.index > 40).collect();
    assert_eq!((lines, same), (due, end));
    let (mut pages, mut lines) = (ExportPages::new(None), Vec::new());
    while pages.wanted().0 < 60 {
        node.give(500, &mut pages, &mut lines).unwrap();
    }
    node.log.purge(entries[100].id);
    let error = node.give(500, &mut pages, &mut lines).unwrap_err();
    assert!(error.0.contains("purged meanwhile"), "{error}");
}

#[test]
fn an_export_that_goes_on_leaves_out_only_what_was_purged_unseen() {
    let dir = tempfile::tempdir().unwrap();
    let entries = Workload::new(10).entries(120);
    let node = Node::new(dir.path());
    node.apply(&entries);
    let (whole, end, _) = node.export(usize::MAX, None).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let node = Node::new(dir.path());
    let (mut pages, mut lines) = (ExportPages::new(None), Vec::new());
    let mut begins = Vec::new();
    for (upto, purged) in [(40, 30), (70, 60), (100, 99), (120, 100)] {
        let from = usize::try_from(pages.wanted().0).unwrap();
        node.apply(&entries[from..upto]);
        let seen = loop {
            if let Some(seen) = node.give(500, &mut pages, &mut lines).unwrap() {
                break seen;
            }
        };
        assert_eq!(seen.digest, memory(&entries[..upto]).digest());
        begins.push(pages.first().unwrap());
        pages.go_on();
        node.log.purge(entries[purged].id);
    }
    assert_eq!(begins, [0, 0, 0, 0], "it saw everything in time");
    assert_eq!(lines, whole);
    // Purged further than it was seen.
    let dir = tempfile::tempdir().unwrap();
    let node = Node::new(dir.path());
    let (mut pages, mut lines) = (ExportPages::new(None), Vec::new());
    node.apply(&entries[..40]);
    while node.give(500, &mut pages, &mut lines).unwrap().is_none() {}
    pages.go_on();
    node.apply(&entries[40..]);
    node.log.purge(entries[80].id);
    let last = loop {
        if let Some(last) = node.give(500, &mut pages, &mut lines).unwrap() {
            break last;
        }
    };
    assert_eq!((last, pages.first()), (end, Some(81)));
    let due = |line: &&Line| line.index < 40 || line.index > 80;
    let due: Vec<Line> = whole.iter().filter(due).cloned().collect();
    assert_eq!(lines, due);
}

#[test]
fn entries_that_a_leader_wrote_alone_are_not_exported_between_install_and_purge() {
    let dir = tempfile::tempdir().unwrap();
    let entries = Workload::new(12).entries(120);
    let alone = Workload::new(13).entries(60);
    let node = Node::new(dir.path());
    node.apply(&entries[..40]);
    node.append(&alone[40..]);
    // As after the install: the others' entries are in the state and not in the log.
    node.state.apply(&entries[40..100]).unwrap();
    let (mut pages, mut lines) = (ExportPages::new(None), Vec::new());
    let seen = node.give(usize::MAX, &mut pages, &mut lines).unwrap();
    let seen = seen.expect("one page");
    assert_eq!(
        (seen.index, seen.digest),
        (99, memory(&entries[..100]).digest())
    );
    assert_eq!((lines.len(), pages.first()), (0, Some(100)));
    // If it stops now, its directory says the same.
    node.state.close().unwrap();
    drop(node);
    let at = |name| dir.path().join(name);
    let stopped = export(&at("log"), &at("state"), &mut Memory::new(), None, |line| {
        panic!("{line:?}")
    });
    assert_eq!(stopped.unwrap(), seen);
    let node = Node::new(dir.path());
    // The purge, and what comes after.
    pages.go_on();
    node.log.purge(entries[99].id);
    node.apply(&entries[100..]);
    while node.give(500, &mut pages, &mut lines).unwrap().is_none() {}
    assert_eq!(pages.first(), Some(100));
    let dir = tempfile::tempdir().unwrap();
    let whole = Node::new(dir.path());
    whole.apply(&entries);
    let (mut due, ..) = whole.export(usize::MAX, None).unwrap();
    due.retain(|line| line.index >= 100);
    assert_eq!(lines, due);
}

#[test]
fn the_digest_of_an_index_that_is_purged_is_told_all_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let entries = Workload::new(11).entries(60);
    let node = Node::new(dir.path());
    node.apply(&entries);
    node.log.purge(entries[40].id);
    let (lines, end, _) = node.export(500, Some(20)).unwrap();
    assert_eq!((lines.len(), end.index), (0, 20));
    assert_eq!(end.digest, memory(&entries[..=20]).digest());
}

#[test]
fn an_export_begins_after_the_archived_entries_and_says_so_if_more_are_archived() {
    let dir = tempfile::tempdir().unwrap();
    let entries = with_truncations(8, 120);
    let node = Node::new(dir.path());
    node.apply(&entries[..40]);
    archive_all(&node.state).unwrap();
    let floor = node.state.core().floor();
    node.apply(&entries[40..]);
    let (lines, end, _) = node.export(500, None).unwrap();
    assert_eq!(end.digest, memory(&entries).digest());
    assert!((floor + 1..floor + 4).contains(&lines[0].index), "{floor}");
    let early = node.export(500, Some(floor - 1)).unwrap_err();
    assert!(early.0.contains("is closed up to"), "{early}");
    let mut pages = ExportPages::new(None);
    node.give(500, &mut pages, &mut Vec::new()).unwrap();
    archive_all(&node.state).unwrap();
    let error = node.give(500, &mut pages, &mut Vec::new()).unwrap_err();
    assert!(error.0.contains("purged meanwhile"), "{error}");
    let (online, ..) = node.export(500, None).unwrap();
    assert!(!online.is_empty() && lines.ends_with(&online));
    node.state.close().unwrap();
    drop(node);
    let (at, mut offline) = (|name| dir.path().join(name), Vec::new());
    let stopped = export(&at("log"), &at("state"), &mut Memory::new(), None, |line| {
        offline.push(line.clone());
        Ok(())
    });
    assert_eq!((stopped.unwrap(), offline), (end, online));
}

#[test]
fn commands_with_other_results_than_the_journal_are_an_error() {
    let entries = Workload::new(3).entries(60);
    let changed = entries
        .iter()
        .rposition(|entry| entry.kind == Kind::Commands);
    let mut logged = entries.clone();
    logged[changed.unwrap()].body = entry::assemble(&[], 1).into();
    let dir = tempfile::tempdir().unwrap();
    let node = Node::new(dir.path());
    node.append(&logged);
    node.state.apply(&entries).unwrap();
    let error = node.export(500, None).unwrap_err();
    assert!(error.0.contains("have other results"), "{error}");
}

#[test]
fn pages_that_do_not_lead_to_the_digest_stored_are_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::new(dir.path());
    node.apply(&Workload::new(9).entries(30));
    assert!(node.export(500, None).is_ok());
    node.state.core().applied.lock().digest[7] ^= 1;
    let error = node.export(500, None).unwrap_err();
    assert!(error.0.contains("gives digest"), "{error}");
    let strange = ExportPages::new(None).take(b"<html>", |_| Ok(()));
    assert!(strange.unwrap_err().0.contains("not a page"));
}

#[test]
fn a_state_on_the_disk_gives_the_same_export_as_one_in_memory() {
    for (seed, purged) in [(0, 0), (1, 40), (2, 100), (3, 140)] {
        let (dir, temporary) = (unsynced_dir(), unsynced_dir());
        let entries = Workload::new(seed).entries(160);
        let node = Node::new(dir.path());
        node.apply(&entries);
        node.log.purge(entries[purged].id);
        let (due, end, _) = node.export(usize::MAX, None).unwrap();
        let mut scratch = Scratch::create_tuned(temporary.path(), tuning(seed % 2 == 1)).unwrap();
        let page = page_of(usize::MAX, &node.log, &node.state, 0, None).unwrap();
        let mut lines = Vec::new();
        let taken = ExportPages::new(None).take_into(&mut scratch, &page, |line| {
            lines.push(line.clone());
            Ok(())
        });
        assert_eq!((taken.unwrap(), lines), (Some(end), due), "seed {seed}");
    }
}
