//! Decodes the bytes of a file to text.

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

use super::api::Format;
use super::problem::{Problem, Remedy};

/// The remedy for a file that is no text in UTF-8.
const SAVE_AS_TEXT: &str = "Save the file as UTF-8 (a workbook as CSV, an archive unpacked)";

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

/// Decodes a file piece by piece. It never replaces characters, and never guesses.
pub struct TextDecoder(Decoder);

impl TextDecoder {
    /// Prepares for the encoding called `label`, or else for UTF-8. A byte-order mark takes precedence.
    pub fn new(label: Option<&str>) -> Result<TextDecoder, Problem> {
        let label = label.unwrap_or(UTF_8.name());
        let encoding = Encoding::for_label(label.as_bytes()).ok_or_else(|| {
            let examples = "Examples: utf-8, utf-16le, windows-1252, gbk";
            Problem::new(1, format!("no encoding is called {label:?}. {examples}"))
        })?;
        Ok(TextDecoder(encoding.new_decoder()))
    }

    /// Appends the next `bytes` of the file to `text`, which begins on `line`.
    pub fn append(
        &mut self,
        bytes: &[u8],
        is_last: bool,
        text: &mut String,
        line: usize,
    ) -> Result<(), Problem> {
        let room = self
            .0
            .max_utf8_buffer_length_without_replacement(bytes.len());
        text.reserve(room.expect("the bytes are in memory"));
        let (result, read) = self
            .0
            .decode_to_string_without_replacement(bytes, text, is_last);
        // NUL is valid in each encoding, but the later message about a heading would not name the cause.
        if line == 1
            && text
                .lines()
                .next()
                .is_some_and(|first| first.contains('\0'))
        {
            let detail =
                format!("the file has NUL bytes, as binary files and UTF-16 have. {SAVE_AS_TEXT}");
            return Err(Problem::new(1, detail).or_else(Remedy::Encoding("utf-16le")));
        }
        let DecoderResult::Malformed(len, after) = result else {
            assert_eq!(
                read,
                bytes.len(),
                "the text has room for the longest result"
            );
            return Ok(());
        };
        let (line, encoding) = (line + line_ends(text), self.0.encoding());
        if encoding != UTF_8 {
            return Err(Problem::new(
                line,
                format!("the file is not {}", encoding.name()),
            ));
        }
        let byte = bytes.get(read.saturating_sub(usize::from(len + after)));
        let detail = format!(
            "byte {:#04x} is not UTF-8. {SAVE_AS_TEXT}",
            byte.unwrap_or(&0)
        );
        Err(Problem::new(line, detail).or_else(Remedy::Encoding("windows-1252")))
    }
}

/// Decodes a whole file in the encoding called `label`, or else in UTF-8. A byte-order mark takes precedence.
///
/// # Errors
/// If the bytes are not text in this encoding.
pub fn decode(bytes: &[u8], label: Option<&str>) -> Result<String, Problem> {
    let mut text = String::new();
    TextDecoder::new(label)?.append(bytes, true, &mut text, 1)?;
    Ok(text)
}

/// Returns the number of line ends in `text`. A line ends with LF, CRLF or CR.
pub fn line_ends(text: &str) -> usize {
    let (mut count, mut last) = (0, 0);
    for byte in text.bytes() {
        count += usize::from(byte == b'\r' || byte == b'\n' && last != b'\r');
        last = byte;
    }
    count
}
