//! The removal of all entries so far.

use super::*;

fn segments(wal: &Wal<ModelDisk>) -> Vec<u32> {
    wal.segments.iter().map(|segment| segment.number).collect()
}

#[test]
fn a_truncated_entry_does_not_keep_its_segment() {
    for reopens in [false, true] {
        let disk = ModelDisk::new();
        let open = || Wal::open(disk.clone(), UUID, small()).unwrap();
        let mut wal = open().0;
        wal.write_group(&[1, 2, 3].map(|index| append(1, index, 9)))
            .unwrap();
        wal.begin_segment().unwrap();
        wal.write_group(&[Op::Truncate(Some(id(1, 1))), append(2, 2, 9)])
            .unwrap();
        if reopens {
            drop(wal);
            wal = open().0;
        }
        assert_eq!(segments(&wal), [1, 2]);
        wal.write_group(&[Op::Purge(id(1, 1))]).unwrap();
        assert_eq!(segments(&wal), [2]);
        wal.take_chores().unwrap().run().unwrap();
        drop(wal);
        let shape = open().1.shape;
        assert_eq!((shape.first, shape.state.last), (2, Some(id(2, 2))));
    }
}

#[test]
fn a_new_segment_releases_one_whose_entries_were_purged_earlier() {
    let mut wal = Wal::open(ModelDisk::new(), UUID, small()).unwrap().0;
    wal.write_group(&[append(1, 1, 9), Op::Purge(id(1, 1))])
        .unwrap();
    wal.begin_segment().unwrap();
    assert_eq!(segments(&wal), [2]);
}

#[test]
fn an_entry_after_a_truncation_in_the_same_group_keeps_its_segment() {
    let mut wal = Wal::open(ModelDisk::new(), UUID, small()).unwrap().0;
    let cut = Op::Truncate(Some(id(1, 1)));
    let ops = [append(1, 1, 9), append(1, 2, 9), cut, append(2, 2, 9)];
    wal.write_group(&ops).unwrap();
    wal.begin_segment().unwrap();
    wal.write_group(&[Op::Purge(id(1, 1))]).unwrap();
    assert_eq!(segments(&wal), [1, 2]);
}
