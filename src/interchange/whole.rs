//! Reads the rows of a file that is in memory.

use super::api::{Format, Options};
use super::dropped::Dropped;
use super::problem::Unreadable;
use super::row::{Found, Row};
use super::text::{decode, format_of};
use super::{json, table};

/// Returns all rows, in the format that `options` name or the text shows. Notes in `dropped` what they lack.
pub fn rows<R: Row>(
    bytes: &[u8],
    options: &Options<'_>,
    dropped: &mut Dropped,
) -> Result<Vec<R>, Unreadable> {
    let text = decode(bytes, options.encoding)?;
    let mut found = Found::new(options.major_units);
    match options.format.unwrap_or_else(|| format_of(&text)) {
        Format::Csv => table::read_all(&text, &mut found),
        Format::Jsonl => json::read_all(&text, &mut found),
    }
    *dropped = found.dropped;
    found.wrong.unless(found.rows)
}
