//! A start takes the filter of ids from its file, but only if the file has all ids.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};

use super::*;
use crate::state::core::Crash;
use crate::state::db::table_checksum::{Seed, TableChecksum};
use crate::state::write::filter_sections::{Coverage, SectionReader, SectionWriter};

/// Returns settings with a filter that never doubles, and whose file has room for 256 hashes.
fn fixed() -> Tuning {
    let mut tuning = by_hand();
    tuning.filter.bytes_min = tuning.filter.bytes_max;
    tuning
}

/// Returns a state that has stored its filter, and the ids that it has posted. Some of them have digest keys.
fn filled(hook: Option<Hook>) -> (Model, State, Vec<String>) {
    let (mut model, state) = Model::with_hook(fixed(), hook);
    let mut ids = flush_scattered(&mut model, &state, "a", 20);
    state.settle().unwrap();
    ids.extend(flush_scattered(&mut model, &state, &"l".repeat(40), 5));
    (model, state, ids)
}

/// Opens the state again. Returns it with its filter, and whether the table had to be scanned for that.
fn start(model: &Model, tuning: Tuning) -> (State, bool) {
    let scans = Arc::new(AtomicBool::new(false));
    let noted = Arc::clone(&scans);
    let hook: Hook = Arc::new(move |name| {
        noted.fetch_or(name == "filter:begun", Ordering::SeqCst);
        None
    });
    let state = open(&model.root(), tuning, Some(hook));
    assert!(filter_bytes(&state).is_some());
    (state, scans.load(Ordering::SeqCst))
}

#[test]
fn a_start_needs_no_scan_and_the_file_stays_small() {
    let (mut model, mut state, mut ids) = filled(None);
    let mut sizes = Vec::new();
    for _ in 0..6 {
        ids.extend(flush_scattered(&mut model, &state, "a", 100));
        model.close(state);
        sizes.push(fs::metadata(model.filter_file()).unwrap().len());
        let has_scanned;
        (state, has_scanned) = start(&model, fixed());
        assert!(!has_scanned);
        model.post(&state, &ids);
    }
    let grows = Vec::from_iter(sizes.windows(2).map(|two| two[0] < two[1]));
    assert_eq!(grows, [true, false, true, true, false]);
}

#[test]
fn a_crash_within_an_index_flush_leaves_a_file_that_fits() {
    // The smaller index flush appends to the file, and the larger one replaces it.
    for count in [100, 300] {
        for point in ["filter:storing", "filter:stored", "index-flush:stamped"] {
            let is_armed = Arc::new(AtomicBool::new(false));
            let armed = Arc::clone(&is_armed);
            let hook: Hook = Arc::new(move |name| {
                (name == point && armed.load(Ordering::SeqCst)).then_some(Crash::Lose)
            });
            let (mut model, state, mut ids) = filled(Some(hook));
            ids.extend(counted("b", 0..count));
            model.post(&state, &ids);
            is_armed.store(true, Ordering::SeqCst);
            state.flush_index().unwrap_err();
            drop(state);
            // The second start reads what the repeated index flush has added to the file.
            for _ in 0..2 {
                let (state, has_scanned) = start(&model, fixed());
                assert!(!has_scanned, "{count} ids at {point}");
                state.flush_index().unwrap();
                model.post(&state, &ids);
                model.close(state);
            }
        }
    }
}

#[test]
fn a_damaged_or_outdated_file_is_replaced() {
    let (mut model, state, mut ids) = filled(None);
    let outdated = fs::read(model.filter_file()).unwrap();
    ids.extend(flush_scattered(&mut model, &state, "a", 100));
    model.close(state);
    let intact = fs::read(model.filter_file()).unwrap();
    let (other, other_state, _) = filled(None);
    other.close(other_state);
    let len = intact.len();
    // The first number, the count, a word, a hash, the mark of digest keys and the checksum.
    let flipped = [0, 15, 2000, len - 100, len - 16, len - 8].map(|place| {
        let mut bytes = intact.clone();
        bytes[place] ^= 1;
        bytes
    });
    let cut = [0, 2000, len - 1].map(|len| intact[..len].to_vec());
    let foreign = fs::read(other.filter_file()).unwrap();
    let wrong = flipped.into_iter().chain(cut).chain([outdated, foreign]);
    for (case, bytes) in wrong.enumerate() {
        assert_replaced(&mut model, &bytes, &ids, &format!("case {case}"));
    }
}

/// Gives the file these `bytes`. The next start must scan the table, and the one after it must not. Both must know the `ids`.
fn assert_replaced(model: &mut Model, bytes: &[u8], ids: &[String], case: &str) {
    fs::write(model.filter_file(), bytes).unwrap();
    for must_scan in [true, false] {
        let (state, has_scanned) = start(model, fixed());
        assert_eq!(has_scanned, must_scan, "{case}");
        model.post(&state, ids);
        model.close(state);
    }
}

/// Returns a closed state and its ids, with the first number of its file and the five sections after it.
fn with_sections() -> (Model, Vec<String>, [Vec<u8>; 6]) {
    /// A section has a count before its values, and four numbers after them.
    const OTHER_NUMBERS: usize = 5;
    let (mut model, state, mut ids) = filled(None);
    let (engine, core) = (state.engine(), state.core());
    engine.flusher.filter_builder.file.replace(&core).unwrap();
    drop((engine, core));
    for _ in 0..4 {
        ids.extend(flush_scattered(&mut model, &state, "a", 10));
    }
    model.close(state);
    let bytes = fs::read(model.filter_file()).unwrap();
    let (magic, mut rest) = bytes.split_at(size_of::<u64>());
    let mut parts = vec![magic.to_vec()];
    while let Some(count) = rest.first_chunk() {
        let count = usize::try_from(u64::from_le_bytes(*count)).unwrap();
        let section;
        (section, rest) = rest.split_at((count + OTHER_NUMBERS) * size_of::<u64>());
        parts.push(section.to_vec());
    }
    (model, ids, parts.try_into().unwrap())
}

#[test]
fn a_file_with_a_missing_moved_or_foreign_section_is_replaced() {
    let (mut model, ids, [magic, words, a, b, c, last]) = with_sections();
    let (_, _, [_, other_words, _, other_b, ..]) = with_sections();
    let cases: [(&str, &[&[u8]]); 6] = [
        ("a missing section", &[&words, &a, &c, &last]),
        ("missing words", &[&a, &b, &c, &last]),
        ("exchanged sections", &[&words, &b, &a, &c, &last]),
        ("an early last section", &[&words, &a, &last, &b, &c]),
        ("a foreign section", &[&words, &a, &other_b, &c, &last]),
        ("foreign words", &[&other_words, &a, &b, &c, &last]),
    ];
    for (case, sections) in cases {
        let bytes = [&magic[..], &sections.concat()].concat();
        assert_replaced(&mut model, &bytes, &ids, case);
    }
    fs::write(model.filter_file(), [magic, words, a, b, c, last].concat()).unwrap();
    let (_, has_scanned) = start(&model, fixed());
    assert!(!has_scanned, "the sections are intact in their order");
}

/// The checksums of this format do not show whether a section is missing.
#[test]
fn a_file_of_another_format_is_replaced() {
    let (mut model, ids, [_, sections @ ..]) = with_sections();
    let mut bytes = b"QUORIDS1".to_vec();
    for section in sections {
        bytes.extend(&section[..section.len() - size_of::<u64>()]);
        bytes.extend(u64::from(crc32c::crc32c(&bytes)).to_le_bytes());
    }
    assert_replaced(&mut model, &bytes, &ids, "another format");
}

#[test]
fn a_section_is_intact_only_for_its_seed() {
    let (dir, seed) = (unsynced_dir(), Seed::random());
    let path = dir.path().join(filter_file::NAME);
    let coverage = Coverage {
        ids: TableChecksum::default(),
        has_digests: false,
    };
    let mut writer = SectionWriter::create(&path, seed).unwrap();
    writer.append([7].into_iter(), coverage, || Ok(())).unwrap();
    let is_intact = |seed| {
        let mut reader = SectionReader::open(&path, seed).unwrap();
        let count = reader.begin().unwrap();
        reader.finish(count, |_| ()).is_ok()
    };
    assert_eq!([seed, Seed::random()].map(is_intact), [true, false]);
}

#[test]
fn a_file_that_could_not_be_written_is_no_fault_and_is_never_continued() {
    let (mut model, state, mut ids) = filled(None);
    let obstacle = model.filter_file().with_extension("new");
    fs::create_dir(&obstacle).unwrap();
    ids.extend(flush_scattered(&mut model, &state, "a", 300));
    fs::remove_dir(obstacle).unwrap();
    // These ids would still fit into the old file.
    ids.extend(flush_scattered(&mut model, &state, "a", 10));
    model.close(state);
    let (state, has_scanned) = start(&model, fixed());
    assert!(!has_scanned);
    model.post(&state, &ids);
}

#[test]
fn a_small_table_gets_no_file() {
    let tuning = Tuning {
        filter_file_ids_min: 30,
        ..fixed()
    };
    let (mut model, state) = Model::new(tuning);
    for has_file in [false, true] {
        flush_scattered(&mut model, &state, "a", 20);
        state.settle().unwrap();
        assert_eq!(model.filter_file().exists(), has_file);
    }
}

#[test]
fn verify_finds_an_intact_file_that_lacks_a_bit() {
    let (model, state, ids) = filled(None);
    let core = state.core();
    let bloom = core.read().unwrap().filter.in_use().unwrap();
    bloom.lose_bit(ids[0].as_bytes());
    state
        .engine()
        .flusher
        .filter_builder
        .file
        .replace(&core)
        .unwrap();
    state.close().unwrap();
    drop((core, state));
    let problems = State::verify(&model.root()).unwrap().problems;
    assert!(
        matches!(&problems[..], [problem] if problem.contains("id-filter lacks")),
        "{problems:?}"
    );
}
