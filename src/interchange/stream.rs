//! Reads a file of any size piece by piece, so that only some of its rows are in memory.

use std::io::{self, Read};

use encoding_rs::{Decoder, DecoderResult};

use super::api::{Format, Options};
use super::json;
use super::problem::{Problem, Unreadable};
use super::row::{Found, Row};
use super::table::{self, Heading};
use super::text::{Piece, encoding_of, format_of, line_ends, malformed};

/// Number of bytes that are read at once.
const PIECE_BYTES: u64 = 256 << 10;
/// Maximum length of a row. All values of a valid row together are far shorter.
const ROW_BYTES_MAX: usize = 1 << 20;

/// Reads the rows of the type `R` from a file.
pub struct RowReader<'o, R, I> {
    input: I,
    options: Options<'o>,
    decoder: Option<Decoder>,
    heading: Option<Heading>,
    /// The decoded text after the last row, and the number of its first line.
    text: String,
    line: usize,
    found: Found<R>,
    is_done: bool,
    is_blank: bool,
}

impl<'o, R: Row, I: Read> RowReader<'o, R, I> {
    /// Begins to read `input`.
    pub fn new(input: I, options: Options<'o>) -> RowReader<'o, R, I> {
        RowReader {
            input,
            options,
            decoder: None,
            heading: None,
            text: String::new(),
            line: 1,
            found: Found::new(options.major_units),
            is_done: false,
            is_blank: true,
        }
    }

    /// Returns the next readable rows, or `None` at the end. [`RowReader::problems`] has the others.
    ///
    /// # Errors
    /// If the input fails.
    pub fn next_rows(&mut self) -> io::Result<Option<Vec<R>>> {
        if self.is_done {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        let len = self
            .input
            .by_ref()
            .take(PIECE_BYTES)
            .read_to_end(&mut bytes)?;
        let is_last = (len as u64) < PIECE_BYTES;
        self.is_done = match self.decode(&bytes, is_last) {
            Ok(()) => self.parse(is_last).is_none() || is_last,
            Err(problem) => {
                self.found.wrong.add(problem);
                true
            }
        };
        self.is_blank &=
            self.heading.is_none() && self.found.rows.is_empty() && self.found.wrong.count == 0;
        Ok(Some(std::mem::take(&mut self.found.rows)))
    }

    /// Returns true if the file has had neither a row nor a heading so far.
    pub fn is_blank(&self) -> bool {
        self.is_blank
    }

    /// Returns the problems of the rows so far. The caller can add its own.
    pub fn problems(&mut self) -> &mut Unreadable {
        &mut self.found.wrong
    }

    /// Returns the source of the bytes.
    pub fn input(&self) -> &I {
        &self.input
    }

    /// Appends the text of `bytes`.
    fn decode(&mut self, mut bytes: &[u8], is_last: bool) -> Result<(), Problem> {
        if self.text.len() > ROW_BYTES_MAX {
            let blank = &self.text[..self.text.len() - self.text.trim_start().len()];
            let detail =
                "the row is longer than 1 MiB: a quote is not closed, or the line ends are missing";
            return Err(Problem::new(
                self.line + line_ends(blank.as_bytes()),
                detail,
            ));
        }
        let decoder = match &mut self.decoder {
            Some(decoder) => decoder,
            empty => {
                let (encoding, rest) = encoding_of(bytes, self.options.encoding)?;
                bytes = rest;
                empty.insert(encoding.new_decoder_without_bom_handling())
            }
        };
        let room = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
        self.text.reserve(room.expect("a piece is short"));
        match decoder.decode_to_string_without_replacement(bytes, &mut self.text, is_last) {
            (DecoderResult::InputEmpty, _) => Ok(()),
            (DecoderResult::Malformed(len, after), read) => {
                let place = read.saturating_sub(usize::from(len + after));
                let line = self.line + line_ends(self.text.as_bytes());
                let byte = bytes.get(place).copied().unwrap_or_default();
                Err(malformed(decoder.encoding(), line, byte))
            }
            (DecoderResult::OutputFull, _) => {
                unreachable!("the text has room for the longest result")
            }
        }
    }

    /// Reads the rows in the whole lines of the text, and removes them. Returns `None` if the rest of the file cannot be read.
    fn parse(&mut self, is_last: bool) -> Option<()> {
        let format = *self
            .options
            .format
            .get_or_insert_with(|| format_of(&self.text));
        let mut cut = None;
        if is_last {
            cut = table::check_end(&self.text, self.line)
                .err()
                .filter(|_| format == Format::Csv);
            self.text.push('\n');
        }
        // The next piece can begin with the second half of CRLF.
        let complete = self.text.strip_suffix('\r').unwrap_or(&self.text);
        let end = match complete.rfind(['\n', '\r']) {
            Some(last) => last + 1,
            // The parser of JSON needs no line ends, and names the cause if the file is one long array.
            None if format == Format::Jsonl => complete.len(),
            None => return Some(()),
        };
        let mut piece = Piece {
            text: &self.text[..end],
            line: self.line,
            is_last,
        };
        let rest = match (format, &mut self.heading) {
            (Format::Jsonl, _) => json::read_rows(piece, &mut self.found)?,
            (Format::Csv, Some(heading)) => table::read_rows(heading, piece, &mut self.found)?,
            (Format::Csv, empty) => {
                let heading;
                (heading, piece) = table::read_heading(piece, &mut self.found)?;
                table::read_rows(empty.insert(heading), piece, &mut self.found)?
            }
        };
        if let Some(problem) = cut {
            self.found.wrong.add(problem);
        }
        let read = end - rest.text.len();
        self.line = rest.line;
        self.text.drain(..read);
        Some(())
    }
}
