//! A snapshot brings the filter of ids along, and its receiver trusts only a filter that has all ids.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{fs, io};

use super::*;
use crate::snapshot::{self, Missing, Staging};
use crate::state::PeriodFiles;

/// Returns a state that has stored its filter, and the ids that it has posted. Some of them have digest keys.
fn filled(hook: Option<Hook>) -> (Model, State, Vec<String>) {
    let mut tuning = by_hand();
    tuning.filter.bytes_min = tuning.filter.bytes_max;
    let (mut model, state) = Model::with_hook(tuning, hook);
    let mut ids = flush_scattered(&mut model, &state, "a", 20);
    state.settle().unwrap();
    ids.extend(flush_scattered(&mut model, &state, &"l".repeat(40), 5));
    (model, state, ids)
}

/// Sends a snapshot of the `checkpoint` to a new node. Returns its state, and whether it had to scan the table for its filter.
fn send(
    model: &Model,
    checkpoint: impl FnOnce(&Path) -> crate::Applied,
) -> io::Result<(State, bool)> {
    send_to(by_hand(), model, checkpoint)
}

/// Does the same as [`send`], to a node with this `tuning`.
fn send_to(
    tuning: Tuning,
    model: &Model,
    checkpoint: impl FnOnce(&Path) -> crate::Applied,
) -> io::Result<(State, bool)> {
    let dir = tempfile::tempdir_in(model.dir.path())?.keep();
    let (sent, received) = (dir.join("sent"), dir.join("received"));
    let manifest = snapshot::make(|at| Ok(checkpoint(at)), &sent, None, None)?;
    let (mut staging, missing) = Staging::begin(&dir.join("incoming"), manifest.clone(), None)?;
    for Missing { file, offset } in missing {
        let bytes = fs::read(snapshot::state_dir(&sent).join(&manifest.files[file].name))?;
        staging.put(file, offset, &bytes)?;
    }
    staging.assemble(&received, tuning.filter.bytes_max)?;
    let scans = Arc::new(AtomicUsize::new(0));
    let noted = Arc::clone(&scans);
    let hook: Hook = Arc::new(move |name| {
        noted.fetch_add(usize::from(name == "filter:begun"), Ordering::SeqCst);
        None
    });
    let state = open(&dir.join("state"), tuning, Some(hook));
    state.install(&snapshot::state_dir(&received)).unwrap();
    assert!(filter_bytes(&state).is_some());
    Ok((state, scans.load(Ordering::SeqCst) > 0))
}

#[test]
fn the_receiver_of_a_snapshot_needs_no_scan() {
    let (mut model, state, mut ids) = filled(None);
    ids.extend(counted("recent", 0..10));
    model.post(&state, &ids);
    let (receiver, has_scanned) = send(&model, |at| state.checkpoint(at).unwrap()).unwrap();
    assert!(!has_scanned);
    model.post(&receiver, &ids);
    receiver.flush_index().unwrap();
    model.post(&receiver, &ids);
}

#[test]
fn index_flushes_during_a_checkpoint_leave_it_a_filter_that_fits_or_none() {
    // The smaller index flushes append to the file, and the larger ones replace it.
    for (count, flushes, must_scan) in [(10, 2, false), (300, 1, false), (300, 2, true)] {
        let stops = Stops::default();
        let (mut model, state, ids) = filled(stops.hook());
        let (memory, arrival) = (model.memory.clone(), stops.at("checkpoint:linked"));
        let copy = model.dir.path().join("checkpoint");
        let applied = std::thread::scope(|scope| {
            let checkpoint = scope.spawn(|| state.checkpoint(&copy).unwrap());
            let stopped = arrival();
            for _ in 0..flushes {
                flush_scattered(&mut model, &state, "a", count);
            }
            drop(stopped);
            checkpoint.join().unwrap()
        });
        let moved = |at: &Path| fs::rename(&copy, at).map(|()| applied).unwrap();
        let (receiver, has_scanned) = send(&model, moved).unwrap();
        assert_eq!(has_scanned, must_scan, "{flushes} times {count} ids");
        model.memory = memory;
        model.post(&receiver, &ids);
    }
}

#[test]
fn a_receiver_ignores_the_filter_of_another_table() {
    let (mut model, state, mut ids) = filled(None);
    let outdated = fs::read(model.filter_file()).unwrap();
    ids.extend(flush_scattered(&mut model, &state, "a", 10));
    let (other, _other_state, _) = filled(None);
    let foreign = fs::read(other.filter_file()).unwrap();
    let memory = model.memory.clone();
    for bytes in [outdated, foreign] {
        let with_wrong_filter = |at: &Path| {
            let applied = state.checkpoint(at).unwrap();
            fs::write(at.join(filter_file::NAME), bytes).unwrap();
            applied
        };
        let (receiver, has_scanned) = send(&model, with_wrong_filter).unwrap();
        assert!(has_scanned);
        model.memory = memory.clone();
        model.post(&receiver, &ids);
    }
}

#[test]
fn a_filter_that_has_lost_a_bit_reaches_no_other_node_and_no_repaired_state() {
    let (mut model, state, ids) = filled(None);
    let (engine, core) = (state.engine(), state.core());
    let bloom = core.read().unwrap().filter.in_use().unwrap();
    bloom.lose_bit(ids[0].as_bytes());
    engine.flusher.filter_builder.file.replace(&core).unwrap();
    let refused = send(&model, |at| state.checkpoint(at).unwrap()).unwrap_err();
    assert!(refused.to_string().contains("filter lacks"), "{refused}");
    // A node for which the filter is too large does not even read it.
    let mut small = by_hand();
    small.filter.bytes_max /= 2;
    let (receiver, has_scanned) =
        send_to(small, &model, |at| state.checkpoint(at).unwrap()).unwrap();
    assert!(has_scanned);
    let memory = model.memory.clone();
    model.post(&receiver, &ids);
    model.memory = memory;

    let own = model.dir.path().join("own");
    let manifest = snapshot::make(|at| state.checkpoint(at), &own, None, None).unwrap();
    snapshot::verify(&own, &manifest).unwrap();
    let checkpoint = snapshot::state_dir(&own);
    state.install_without_filter(&checkpoint).unwrap();
    model.post(&state, &ids);
}

#[test]
fn a_backup_gets_no_filter() {
    let (model, state, _) = filled(None);
    let copy = model.dir.path().join("checkpoint");
    state.checkpoint_with(&copy, PeriodFiles::Local).unwrap();
    assert!(model.filter_file().exists() && !copy.join(filter_file::NAME).exists());
}
