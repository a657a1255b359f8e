//! The readers of files, for the fuzzer.

use quorate_machine::fuzzing::FuzzTarget;

use crate::backup::BackupManifest;
use crate::snapshot::SnapshotManifest;
use crate::state::Summary;
use crate::{backup, export, identity, log, state};

/// The readers of this crate, by name.
pub const READERS: &[FuzzTarget] = &[
    FuzzTarget::new("backup", backup::fuzzing::backup),
    FuzzTarget::new("database-manifest", state::fuzzing::database_manifest),
    FuzzTarget::new("export", export::fuzzing::export),
    FuzzTarget::new("identity", identity::fuzzing::identity),
    FuzzTarget::new("journal", state::fuzzing::journal),
    FuzzTarget::new("log", log::fuzzing::log),
    FuzzTarget::new("log-blocks", log::fuzzing::blocks),
    FuzzTarget::new("manifest", manifest),
    FuzzTarget::new("period", state::fuzzing::period),
    FuzzTarget::new("rows", state::fuzzing::rows),
    FuzzTarget::new("summary", summary),
];

/// Reads the manifest of a snapshot and of a backup.
fn manifest(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    let checksummed = format!("{text}end {}\n", blake3::hash(bytes));
    if let Ok(manifest) = SnapshotManifest::decode(checksummed.as_bytes()) {
        manifest.bytes();
        let again = SnapshotManifest::decode(manifest.encode().as_bytes());
        assert_eq!(again, Ok(manifest));
    }
    if let Ok(manifest) = BackupManifest::decode(checksummed.as_bytes()) {
        manifest.bytes();
        let again = BackupManifest::decode(manifest.encode().as_bytes());
        assert_eq!(again, Ok(manifest));
    }
}

/// Reads the summary in a backup.
fn summary(bytes: &[u8]) {
    if let Ok(summary) = Summary::decode(bytes) {
        assert_eq!(Summary::decode(&summary.encode()), Ok(summary));
    }
}
