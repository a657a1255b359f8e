//! Decodes the bytes of a file to text. Refuses files that contain text or other files in packed form.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8};

use super::api::Format;
use super::problem::{Problem, Remedy};

/// Whole lines of the text of a file.
#[derive(Clone, Copy, Debug)]
pub struct Piece<'t> {
    pub text: &'t str,
    /// The number of the first line.
    pub line: usize,
    /// Set if the file ends with this piece.
    pub is_last: bool,
}

impl<'t> Piece<'t> {
    pub fn whole(text: &'t str) -> Piece<'t> {
        Piece {
            text,
            line: 1,
            is_last: true,
        }
    }

    /// Returns `text`, the end of this piece, which begins on `line`.
    pub fn rest(self, text: &'t str, line: usize) -> Piece<'t> {
        Piece { text, line, ..self }
    }
}

/// Returns the format of a file that begins with `text`.
pub fn format_of(text: &str) -> Format {
    match text.trim_start().chars().next() {
        // The header row of a CSV file never begins with these characters.
        None | Some('{' | '[') => Format::Jsonl,
        Some(_) => Format::Csv,
    }
}

/// Decodes `bytes` to text. A byte-order mark determines the encoding. Without such a mark, the encoding is the one
/// called `label`, or UTF-8 if `label` is absent. Invalid bytes are an error: the function never replaces characters or
/// guesses the encoding.
///
/// # Errors
/// If the bytes are not text in this encoding, or belong to a packed file.
pub fn decode<'a>(bytes: &'a [u8], label: Option<&str>) -> Result<Cow<'a, str>, Problem> {
    let (encoding, bytes) = encoding_of(bytes, label)?;
    if encoding == UTF_8 {
        return std::str::from_utf8(bytes)
            .map(Cow::Borrowed)
            .map_err(|error| {
                let (good, bad) = bytes.split_at(error.valid_up_to());
                malformed(encoding, 1 + line_ends(good), bad[0])
            });
    }
    encoding
        .decode_without_bom_handling_and_without_replacement(bytes)
        .ok_or_else(|| malformed(encoding, 1, 0))
}

/// Returns the encoding of a file that begins with `bytes`, as [`decode`] chooses it, and the bytes after a byte-order mark.
pub fn encoding_of<'a>(
    bytes: &'a [u8],
    label: Option<&str>,
) -> Result<(&'static Encoding, &'a [u8]), Problem> {
    if let Some(kind) = packed(bytes) {
        return Err(Problem::new(1, format!("the file is {kind}")));
    }
    let marked = Encoding::for_bom(bytes);
    let named = match label {
        None => None,
        Some(label) => Some(Encoding::for_label(label.as_bytes()).ok_or_else(|| {
            let detail = format!(
                "no encoding is called {label:?}. Examples: utf-8, utf-16le, windows-1252, gbk"
            );
            Problem::new(1, detail)
        })?),
    };
    let (encoding, mark) = marked.unwrap_or((named.unwrap_or(UTF_8), 0));
    let bytes = &bytes[mark..];
    // ASCII text that is encoded as UTF-16 is also valid UTF-8, but contains a NUL next to each character.
    let unmarked = match bytes {
        [0, 0, ..] => None,
        [0, ..] => Some("utf-16be"),
        [_, 0, ..] => Some("utf-16le"),
        _ => None,
    };
    if encoding == UTF_8
        && let Some(label) = unmarked
    {
        let detail = "the file is UTF-16 without a byte-order mark";
        return Err(Problem {
            remedy: Some(Remedy::Encoding(label)),
            ..Problem::new(1, detail)
        });
    }
    Ok((encoding, bytes))
}

/// Returns the problem of a `byte` on `line` that the `encoding` lacks.
pub fn malformed(encoding: &'static Encoding, line: usize, byte: u8) -> Problem {
    if encoding != UTF_8 {
        return Problem::new(line, format!("the file is not {}", encoding.name()));
    }
    let detail = format!("byte {byte:#04x} is not UTF-8. Save the file as UTF-8");
    Problem {
        remedy: Some(Remedy::Encoding("windows-1252")),
        ..Problem::new(line, detail)
    }
}

/// Returns the number of line ends in `bytes`. A line ends with LF, CRLF or CR.
pub fn line_ends(bytes: &[u8]) -> usize {
    let ends = bytes.iter().enumerate().filter(|(place, byte)| {
        **byte == b'\n' || **byte == b'\r' && bytes.get(place + 1) != Some(&b'\n')
    });
    ends.count()
}

/// The bytes at the start of each kind of packed file, and the kind with a remedy.
const KINDS: [(&[u8], &str); 8] = [
    (b"PK\x03\x04", "a ZIP archive: unpack it first"),
    (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", WORKBOOK),
    (b"\x1f\x8b", "compressed: unpack it with gunzip first"),
    (b"BZh91AY&SY", "compressed: unpack it with bunzip2 first"),
    (b"\xfd7zXZ\0", "compressed: unpack it with unxz first"),
    (
        b"\x28\xb5\x2f\xfd",
        "compressed: unpack it with unzstd first",
    ),
    (b"7z\xbc\xaf\x27\x1c", "a 7-Zip archive: unpack it first"),
    (b"%PDF-", "a PDF document: export the data as CSV"),
];
/// A workbook of Excel, LibreOffice or Numbers.
const WORKBOOK: &str = "a workbook of a spreadsheet program: save it as CSV";
/// Names that only the ZIP archives of workbooks contain.
const IN_WORKBOOKS: [&[u8]; 3] = [
    b"xl/workbook",
    b"opendocument.spreadsheet",
    b"Index/Document.iwa",
];

/// Returns the kind of the packed file with these `bytes` and a remedy, as the end of a sentence. Returns `None` for other
/// files.
pub fn packed(bytes: &[u8]) -> Option<&'static str> {
    let has = |name: &[u8]| bytes.windows(name.len()).any(|part| part == name);
    let (start, kind) = KINDS.iter().find(|(start, _)| bytes.starts_with(start))?;
    match start.starts_with(b"PK") && IN_WORKBOOKS.iter().any(|name| has(name)) {
        true => Some(WORKBOOK),
        false => Some(kind),
    }
}
