//! The reader of an export from a running node, for the fuzzer.

use crate::LogEntry;
use crate::export::ExportPages;
use crate::state::JournalRow;

/// The fields of a page, in their order: see `Page`.
type Fields = (
    u32,
    (u64, u64, [u8; 32]),
    u64,
    u64,
    Vec<JournalRow>,
    Vec<LogEntry>,
);

/// Reads the response of a node as the first and as the second page of an export, with correct checksums of the journal rows.
pub(crate) fn export(bytes: &[u8]) {
    let Ok(mut page) = postcard::from_bytes::<Fields>(bytes) else {
        return;
    };
    for (key, value) in &mut page.4 {
        let crc = crc32c::crc32c_append(crc32c::crc32c(key), value);
        *value = [&value[..], &crc.to_le_bytes()].concat().into();
    }
    let page = postcard::to_stdvec(&page).expect("plain data into memory");
    let mut pages = ExportPages::new(None);
    for _ in 0..2 {
        if pages.take(&page, |_| Ok(())).is_err() {
            return;
        }
        pages.wanted();
        pages.go_on();
    }
}
