//! The segment that is made before it is needed.

use std::io;

use super::*;
use crate::log::scan::SPARE;
use crate::log::wal::{Fill, Next};

/// 64 steps of one block.
const LONG: u64 = 64 * 4096;

/// Has the chores run that are due; whether there were any.
fn chores(wal: &mut Wal<ModelDisk>) -> bool {
    let Some(chores) = wal.take_chores() else {
        return false;
    };
    wal.chores_done(chores.run()).unwrap();
    true
}

fn names(disk: &ModelDisk) -> Vec<String> {
    let mut names = Disk::list(disk).unwrap();
    names.sort();
    names
}

#[test]
fn the_next_segment_grows_from_the_first_to_the_third_quarter_of_this_one() {
    let disk = ModelDisk::new();
    let mut next = Next::Missing;
    let mut done = Vec::new();
    for offset in (4096..=LONG).step_by(4096) {
        let Some(prepare) = next.due(offset, LONG, LONG, 4096) else {
            continue;
        };
        assert!(
            next.due(offset, LONG, LONG, 4096).is_none(),
            "it is being worked at"
        );
        let spare = prepare.run(&disk, Fill::Written).unwrap();
        assert!(
            spare.ready() > done.last().map_or(0, |(_, ready)| *ready),
            "work that is none is not handed out"
        );
        done.push((offset, spare.ready()));
        next = Next::Here(spare);
    }
    assert_eq!(done.first().unwrap().0, LONG / 4 + 4096);
    assert_eq!(done.last().unwrap(), &(LONG * 3 / 4, LONG));
    assert!(done.len() >= 32, "in small steps: {done:?}");
    let largest = done.windows(2).map(|two| two[1].1 - two[0].1).max();
    assert_eq!(largest, Some(2 * 4096));
}

#[test]
fn small_groups_get_small_steps() {
    const SEGMENT: u64 = 32 << 20;
    let first_step = |group_bytes| {
        let prepare = Next::Missing.due(SEGMENT / 4 + 1, SEGMENT, SEGMENT, group_bytes);
        let spare = prepare.unwrap().run(&ModelDisk::new(), Fill::Reserved);
        spare.unwrap().ready() >> 10
    };
    assert_eq!([300, 5000, 1 << 20].map(first_step), [128, 256, 512]);
}

#[test]
fn large_groups_get_a_segment_without_written_zeros_and_survive_a_power_cut() {
    let operations_of_chores = |bytes: usize| {
        let disk = ModelDisk::new();
        let options = LogOptions {
            segment_bytes: 16 * bytes as u64,
            ..small()
        };
        let (mut wal, _) = Wal::open(disk.clone(), UUID, options).unwrap();
        let mut operations = 0;
        for index in 0..17 {
            wal.write_group(&[append(1, index, bytes - 1000)]).unwrap();
            let before = disk.operations();
            chores(&mut wal);
            operations += disk.operations() - before;
        }
        let (_, _, (_, entries)) = open(&disk.after_power_cut(&[], &[])).unwrap();
        assert_eq!((wal.segments.len(), entries.len()), (2, 17));
        operations
    };
    assert_eq!(
        operations_of_chores(512 << 10),
        3,
        "create, reserve and sync"
    );
    assert!(operations_of_chores(16 << 10) > 8);
}

#[test]
fn a_segment_that_fills_while_the_next_is_worked_at_makes_its_own() {
    let disk = ModelDisk::new();
    let (mut wal, _) = Wal::open(disk.clone(), UUID, small()).unwrap();
    wal.write_group(&[append(1, 0, 3000)]).unwrap();
    let away = wal.take_chores().unwrap();
    for index in 1..5 {
        wal.write_group(&[append(1, index, 3000)]).unwrap();
    }
    assert!(wal.take_chores().is_none(), "one at a time");
    wal.chores_done(away.run()).unwrap();
    for index in 5..9 {
        wal.write_group(&[append(1, index, 3000)]).unwrap();
        chores(&mut wal);
    }
    let (_, _, (shape, entries)) = open(&disk.after_power_cut(&[], &[])).unwrap();
    assert_eq!((shape.end(), entries.len()), (9, 9));
}

#[test]
fn a_spare_that_cannot_be_made_leaves_nothing_and_is_tried_again_for_the_next_segment() {
    let disk = ModelDisk::new();
    let (mut wal, _) = Wal::open(disk.clone(), UUID, small()).unwrap();
    wal.write_group(&[append(1, 0, 3000)]).unwrap();
    let due = wal.take_chores().unwrap();
    disk.fail_at(disk.operations() + 1);
    let outcome: io::Result<Option<Next>> = due.run();
    assert!(matches!(outcome, Ok(Some(Next::GivenUp))));
    wal.chores_done(outcome).unwrap();
    assert!(!names(&disk).contains(&SPARE.to_owned()));
    assert!(wal.take_chores().is_none(), "given up for this segment");
    for index in 1..6 {
        wal.write_group(&[append(1, index, 3000)]).unwrap();
    }
    assert!(chores(&mut wal), "tried again");
    assert!(names(&disk).contains(&SPARE.to_owned()));
}
