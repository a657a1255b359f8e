//! Reads a file of any size piece by piece, so that only some of its rows are in memory.

use std::io::{self, Read};

use super::api::{Format, Options};
use super::json;
use super::problem::{Problem, Unreadable};
use super::row::{Found, Row};
use super::table::{self, Heading};
use super::text::{Piece, TextDecoder, format_of, line_ends};

/// Number of bytes that are read at once.
const PIECE_BYTES: u64 = 256 << 10;
/// Maximum length of a row. All values of a valid row together are far shorter.
const ROW_BYTES_MAX: usize = 1 << 20;

/// Reads the rows of a file.
pub struct RowReader<'a> {
    input: Box<dyn Read + 'a>,
    /// `None` once the rest of the file cannot be read, or all its rows are.
    decoder: Option<TextDecoder>,
    format: Format,
    heading: Option<Heading>,
    /// The decoded text after the last row, and the number of its first line.
    text: String,
    line: usize,
    /// Set if the file ends with `text`.
    is_last: bool,
    has_values: bool,
    bytes_read: u64,
    pub(super) found: Found,
}

impl<'a> RowReader<'a> {
    /// Reads the beginning of `input`.
    ///
    /// # Errors
    /// If the input fails.
    pub fn new(input: impl Read + 'a, options: Options<'_>) -> io::Result<RowReader<'a>> {
        let (mut found, decoder) = (Found::new(options.unit), TextDecoder::new(options.encoding));
        let mut reader = RowReader {
            input: Box::new(input),
            decoder: decoder.map_err(|problem| found.wrong.add(problem)).ok(),
            format: Format::Csv,
            heading: None,
            text: String::new(),
            line: 1,
            is_last: false,
            has_values: false,
            bytes_read: 0,
            found,
        };
        reader.read_piece()?;
        reader.format = options.format.unwrap_or_else(|| format_of(&reader.text));
        Ok(reader)
    }

    /// Returns the next readable rows, or `None` at the end. [`RowReader::finish`] reports the others.
    ///
    /// # Errors
    /// If the input fails.
    pub fn next_rows<R: Row>(&mut self) -> io::Result<Option<Vec<R>>> {
        let format = self.format;
        self.next_with(
            R::NEEDS_LINE_END,
            |piece, heading, found, rows| match format {
                Format::Jsonl => json::read_rows(piece, found, rows),
                Format::Csv => table::read_rows(piece, heading, found, rows),
            },
        )
    }

    /// Does the same with `parse`, which gets whole lines. It returns the beginning of a row that the next piece continues, or `None` if
    /// the rest of the file cannot be read.
    pub(super) fn next_with<R>(
        &mut self,
        needs_line_end: bool,
        parse: impl for<'t> FnOnce(
            Piece<'t>,
            &mut Option<Heading>,
            &mut Found,
            &mut Vec<R>,
        ) -> Option<Piece<'t>>,
    ) -> io::Result<Option<Vec<R>>> {
        if self.decoder.is_none() {
            return Ok(None);
        }
        let (mut rows, mut cut) = (Vec::new(), None);
        if self.is_last {
            if needs_line_end && self.format == Format::Csv {
                cut = table::check_end(&self.text, self.line).err();
            }
            self.text.push('\n');
        }
        // The next piece can begin with the second half of CRLF.
        let complete = self.text.strip_suffix('\r').unwrap_or(&self.text);
        let end = match complete.rfind(['\n', '\r']) {
            Some(last) => last + 1,
            // The parser of JSON needs no line ends, and names the cause if the file is one long array.
            None if self.format == Format::Jsonl => complete.len(),
            None => 0,
        };
        let piece = Piece {
            text: &self.text[..end],
            line: self.line,
            is_last: self.is_last,
        };
        match parse(piece, &mut self.heading, &mut self.found, &mut rows) {
            Some(Piece { text, line, .. }) if !self.is_last => {
                let parsed = end - text.len();
                self.line = line;
                self.text.drain(..parsed);
                self.read_piece()?;
            }
            rest => {
                self.decoder = None;
                if let Some(problem) = rest.and(cut) {
                    self.found.wrong.add(problem);
                }
            }
        }
        Ok(Some(rows))
    }

    /// Appends the next piece of the file to the text.
    fn read_piece(&mut self) -> io::Result<()> {
        let Some(decoder) = &mut self.decoder else {
            return Ok(());
        };
        let mut bytes = Vec::new();
        let len = (&mut self.input)
            .take(PIECE_BYTES)
            .read_to_end(&mut bytes)? as u64;
        (self.bytes_read, self.is_last) = (self.bytes_read + len, len < PIECE_BYTES);
        let decoded = if self.text.len() > ROW_BYTES_MAX {
            let blank = &self.text[..self.text.len() - self.text.trim_start().len()];
            let detail =
                "the row is longer than 1 MiB: a quote is not closed, or the line ends are missing";
            Err(Problem::new(self.line + line_ends(blank), detail))
        } else {
            decoder.append(&bytes, self.is_last, &mut self.text, self.line)
        };
        self.has_values = self.has_values || !table::is_blank(&self.text);
        if let Err(problem) = decoded {
            self.decoder = None;
            self.found.wrong.add(problem);
        }
        Ok(())
    }

    /// Returns the first line that is not blank, before any row is read.
    pub(super) fn first_line(&self) -> &str {
        self.text.trim_start().lines().next().unwrap_or_default()
    }

    /// Returns how far the reader has come.
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read
    }

    /// Returns true if the file has had neither a row nor a heading so far.
    pub fn is_blank(&self) -> bool {
        !self.has_values && self.found.wrong.count == 0
    }

    /// Returns the problems of the rows so far. The caller can add its own.
    pub fn problems(&mut self) -> &mut Unreadable {
        &mut self.found.wrong
    }

    /// Ends the file.
    ///
    /// # Errors
    /// If any part of it is wrong or ambiguous.
    pub fn finish(&mut self) -> Result<(), Unreadable> {
        std::mem::take(&mut self.found.wrong).unless(())?;
        self.found
            .unclear_unit
            .take()
            .map_or(Ok(()), |problem| Err(problem.into()))
    }
}
