//! The reader of backups, for the fuzzer.

use super::{
    BLOCK, BackupManifest, END, END_LEN, MANIFEST, SUMMARY, Summary, TAIL_BLOCKS, end_text, header,
    padding, path_of, read,
};
use crate::Applied;
use crate::snapshot::FileEntry;

/// Reads `bytes` as a backup. Then reads an intact backup that contains the same bytes in two files, but with one byte changed. The
/// first four bytes select the change. The backup must be refused, unless the change is none.
pub(crate) fn backup(bytes: &[u8]) {
    let _ = read(bytes, |_| Ok(()));
    let Some(([low, high, middle, change], content)) = bytes.split_first_chunk() else {
        return;
    };
    let (first, second) = content.split_at(content.len().min((*middle).into()));
    let mut archive = archive(&[("a", first), ("b", second)]);
    let at = usize::from(u16::from_le_bytes([*low, *high])) % archive.len();
    archive[at] ^= change;
    let mut found = Vec::new();
    let result = read(&archive[..], |part| {
        if let super::Content::Piece(piece) = part {
            found.extend_from_slice(piece);
        }
        Ok(())
    });
    assert_eq!(result.is_ok(), *change == 0, "byte {at}");
    if result.is_ok() {
        assert_eq!(found, content);
    }
}

fn archive(files: &[(&str, &[u8])]) -> Vec<u8> {
    let summary = Summary::default().encode();
    let entry = |(name, bytes): &(&str, &[u8])| FileEntry {
        name: (*name).to_owned(),
        size: bytes.len() as u64,
        hash: blake3::hash(bytes).into(),
    };
    let manifest = BackupManifest {
        cluster: "0".repeat(32),
        epoch: 1,
        applied: Applied::default(),
        summary: (summary.len() as u64, blake3::hash(&summary).into()),
        files: files.iter().map(entry).collect(),
    };
    let mut out = Vec::new();
    put(MANIFEST, manifest.encode().as_bytes(), &mut out);
    put(SUMMARY, &summary, &mut out);
    for (entry, (_, bytes)) in manifest.files.iter().zip(files) {
        put(&path_of(entry), bytes, &mut out);
    }
    let end = end_text(&blake3::hash(&out));
    assert_eq!(end.len() as u64, END_LEN);
    put(END, end.as_bytes(), &mut out);
    out.resize(out.len() + TAIL_BLOCKS * BLOCK, 0);
    out
}

fn put(name: &str, bytes: &[u8], out: &mut Vec<u8>) {
    let size = bytes.len() as u64;
    out.extend_from_slice(&header(name, size));
    out.extend_from_slice(bytes);
    out.resize(out.len() + padding(size), 0);
}
