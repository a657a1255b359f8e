//! The readers of the small files in a data directory, for the fuzzer.

use std::path::Path;

use super::{IDENTITY, boot, moved, read, write};
use crate::log::model::ModelDisk;

/// Reads `bytes` as each of the small files, as they are and with a correct checksum.
pub(crate) fn identity(bytes: &[u8]) {
    files(bytes);
    if let Ok(text) = std::str::from_utf8(bytes) {
        let checksum = blake3::hash(bytes).to_hex();
        let checksummed = format!("{text}checksum {checksum}\n");
        files(checksummed.as_bytes());
        // A boot file has two slots of 512 bytes.
        let slot = format!("{checksummed:\n<512}");
        files(format!("{slot}{slot}").as_bytes());
    }
}

fn files(content: &[u8]) {
    let disk = ModelDisk::new();
    for name in [IDENTITY, "boot", "moved", "starts"] {
        disk.replace(name, Some(content.to_vec()));
    }
    if let Ok(identity) = read(Path::new("."), &disk) {
        write(&disk, &identity).expect("the disk is intact");
        assert_eq!(disk.content(IDENTITY), content);
    }
    if let Ok(starts) = boot::read_starts(&disk) {
        boot::write_starts(&disk, &starts).expect("the disk is intact");
        assert_eq!(disk.content("starts"), content);
    }
    let _ = moved::read(&disk);
    if let Ok(boot) = boot::next(&disk) {
        let next = boot::next(&disk).expect("the file was just written");
        assert_eq!(next.number, boot.number + 1);
    }
}
