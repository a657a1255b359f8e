//! The readers of the log, for the fuzzer.

use super::disk::Disk;
use super::model::ModelDisk;
use super::read::read_at;
use super::record::{BLOCK, BLOCK_LEN, Chain, Encoder, Group, Head, Position, Reader, tag};
use super::scan::{segment_name, verify_on};
use super::shape::{LogOptions, LogState, Shape};
use super::sync_mark;
use super::sync_mark::{SyncMark, SyncMarkFile};
use super::wal::Wal;

const UUID: &str = "fuzzing";

/// Reads a log of intact records. The first bytes are the state at its beginning. Each record follows as its kind, the length of its
/// payload, and the payload.
pub(crate) fn log(bytes: &[u8]) {
    let mut rest = Reader(bytes);
    let state = LogState {
        purged: rest.log_id().flatten(),
        last: rest.log_id().flatten(),
        committed: rest.log_id().flatten(),
        vote: rest.vote().flatten(),
    };
    let first = rest.u64().unwrap_or_default();
    let head = Head {
        uuid: UUID.to_owned(),
        segment: 1,
        chain: Chain::seed(UUID),
        shape: Shape { state, first },
    };
    let mut segment = head.encode();
    let mut encoder = Encoder {
        out: &mut segment,
        chain: head.chain,
    };
    encoder.group(&Group {
        tag: tag(UUID),
        position: begin(),
        epoch: 1,
    });
    while let (Some(kind), Some(length)) = (rest.u8(), rest.u8()) {
        let length = rest.0.len().min(length.into());
        let payload = rest.bytes(length).expect("it is not longer than the rest");
        encoder.record(kind, payload, &[]);
    }
    open(&disk(&head, segment));
}

/// Reads a log whose files begin with `bytes`. The first byte selects the file. The checksum of the file is correct.
pub(crate) fn blocks(bytes: &[u8]) {
    let Some((&selected, content)) = bytes.split_first() else {
        return;
    };
    let head = Head {
        uuid: UUID.to_owned(),
        segment: 1,
        chain: Chain::seed(UUID),
        shape: Shape::default(),
    };
    let disk = disk(&head, head.encode());
    let (name, length) = match selected {
        b'0' => (segment_name(1), BLOCK_LEN),
        _ => (sync_mark::NAME.to_owned(), 512),
    };
    disk.damage(&name, |file| {
        // The content follows the magic bytes and the format version.
        let end = length - 4;
        let content = &content[..content.len().min(end - 12)];
        file[12..12 + content.len()].copy_from_slice(content);
        let crc = crc32c::crc32c(&file[..end]);
        file[end..length].copy_from_slice(&crc.to_le_bytes());
        if name == sync_mark::NAME {
            file.copy_within(..BLOCK_LEN, BLOCK_LEN);
        }
    });
    open(&disk);
}

fn begin() -> Position {
    Position {
        segment: 1,
        offset: BLOCK,
    }
}

fn disk(head: &Head, segment: Vec<u8>) -> ModelDisk {
    let disk = ModelDisk::new();
    disk.replace(&segment_name(1), Some(segment));
    let mark = SyncMark {
        uuid: head.uuid.clone(),
        sequence: 0,
        epoch: 1,
        clean: false,
        position: begin(),
        chain: head.chain,
        state: LogState {
            committed: None,
            ..head.shape.state
        },
    };
    SyncMarkFile::create(&disk, &mark).expect("the disk is intact");
    disk
}

/// Opens a log if its files are valid. The opened log must have the state that the check found, and all of its entries.
fn open<D: Disk>(disk: &D) {
    let Ok(report) = verify_on(disk) else {
        return;
    };
    let uuid = report.node_uuid.as_deref().expect("the log is not new");
    let options = LogOptions {
        segment_bytes: 2 * BLOCK,
        ..LogOptions::default()
    };
    let Ok((wal, recovered)) = Wal::open(disk.clone(), uuid, options) else {
        return;
    };
    assert_eq!(recovered.shape.state, report.state);
    for index in recovered.index.start()..recovered.index.end() {
        let place = recovered.index.get(index).expect("the index has no gaps");
        let file = recovered
            .files
            .iter()
            .find(|(number, _)| *number == place.segment());
        let (_, file) = file.expect("the segment exists");
        read_at(file, place, index).expect("the entry is intact");
    }
    drop(wal);
    let again = verify_on(disk).expect("the log was just opened");
    assert_eq!(again.state, report.state);
}
