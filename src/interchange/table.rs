//! Reads objects, such as transfers, from CSV. The file has a header row, and then one row for each object.

use std::borrow::Cow;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

use csv_core::{ReadFieldResult, Reader, ReaderBuilder};

use super::problem::{LISTED_MAX, Problem, Unreadable};
use super::row::{Draft, Field, Found, Row, field, shown};
use super::text::{Piece, line_ends};

/// Possible separators of values, the most frequent first.
const SEPARATORS: &[u8] = b",;\t|";

/// Number of rows among which the reader looks for the header row. Reports often begin with a title, a name and a period.
const HEADING_ROWS_MAX: usize = 20;

/// The problem of a quoted value without an end.
const OPEN_QUOTE: &str = "a quote is not closed";

/// What the header row says about the other rows.
pub struct Heading {
    separator: u8,
    columns: Vec<Option<Field>>,
}

/// Adds the objects in `piece`, which must end with a line end, to `rows`. Returns the beginning of a row that the next piece continues,
/// or `None` if the rest of the file cannot be read.
pub fn read_rows<'t, R: Row>(
    piece: Piece<'t>,
    heading: &mut Option<Heading>,
    found: &mut Found,
    rows: &mut Vec<R>,
) -> Option<Piece<'t>> {
    let (mut records, heading_line) = match heading {
        Some(heading) => (Records::new(piece.text, piece.line, heading.separator), 0),
        None => open::<R>(piece),
    };
    loop {
        let rest = piece.rest(records.rest, records.line);
        match (records.next(), &heading) {
            (None, _) => return Some(piece.rest("", records.line)),
            (Some(Ok(record)), Some(heading)) => {
                rows.extend(read_row(&record, &heading.columns, found))
            }
            (Some(Ok(title)), None) if title.line < heading_line => {}
            (Some(Ok(record)), None) => {
                let columns = columns::<R>(&record)
                    .map_err(|wrong| found.wrong = wrong)
                    .ok()?;
                let separator = records.separator;
                *heading = Some(Heading { separator, columns });
            }
            (Some(Err(problem)), _) if problem.detail == OPEN_QUOTE && !piece.is_last => {
                return Some(rest);
            }
            (Some(Err(problem)), _) => {
                found.wrong.add(problem);
                return None;
            }
        }
    }
}

/// Checks that the file which ends with `text` was not cut within its last value. `text` begins on `line`.
pub fn check_end(text: &str, line: usize) -> Result<(), Problem> {
    let last = text.rsplit(['\n', '\r']).next().unwrap_or_default().trim();
    if last.is_empty() || last.ends_with('"') {
        return Ok(());
    }
    let detail = "the last row has no line end, so the file may be cut within its last value: export it again, or add the line end";
    Err(Problem::new(line + line_ends(text), detail))
}

/// Returns true if `text` has no values. A spreadsheet saves an empty table with separators.
pub fn is_blank(text: &str) -> bool {
    !after_hint(text).0.contains(char::is_alphanumeric)
}

/// Removes a first line such as `sep=;`, which tells spreadsheets the separator. Returns the remaining text and the separator.
fn after_hint(text: &str) -> (&str, Option<u8>) {
    let begin = text.trim_start_matches('"');
    let hint = begin
        .get(..4)
        .filter(|name| name.eq_ignore_ascii_case("sep="));
    let separator = hint.and_then(|_| begin.as_bytes().get(4).copied());
    match (separator, text.find(['\n', '\r'])) {
        (Some(separator), Some(end)) if SEPARATORS.contains(&separator) => {
            // The remaining text still starts with the line end of the first line, so the lines keep their numbers.
            (&text[end..], Some(separator))
        }
        _ => (text, None),
    }
}

/// Returns the records in the first `piece` of a file, and the line of the header row. Without a hint, the separator is the one that
/// yields the most known column names.
fn open<R: Row>(piece: Piece<'_>) -> (Records<'_>, usize) {
    // A program that takes the byte-order mark for text saves a second one.
    let (text, hint) = after_hint(piece.text.trim_start_matches('\u{feff}'));
    let separators = hint.as_ref().map_or(SEPARATORS, std::slice::from_ref);
    let is_possible =
        |separator: &&u8| **separator == separators[0] || text.as_bytes().contains(separator);
    // If several separators yield the same number of known columns, the most frequent separator must win. `max_by_key`
    // returns the last maximum, so the order is reversed.
    let headings = separators
        .iter()
        .rev()
        .filter(is_possible)
        .map(|separator| {
            let (known, start) = heading::<R>(Records::new(text, piece.line, *separator));
            (known, *separator, start)
        });
    let best = headings.max_by_key(|(known, ..)| *known);
    let (_, separator, start) = best.expect("there is a separator");
    (Records::new(text, piece.line, separator), start)
}

/// Returns the number of known columns in the header row, and its line. The header row is the first row that has all required
/// columns. Only titles may stand above it. Otherwise, the function returns the first row.
fn heading<R: Row>(records: Records<'_>) -> (usize, usize) {
    let mut first = None;
    for record in records.take(HEADING_ROWS_MAX).map_while(Result::ok) {
        let fields: Vec<Field> = record
            .cells
            .iter()
            .filter_map(|name| field::<R>(name))
            .collect();
        let found = (fields.len(), record.line);
        if missing::<R>(&fields).is_empty() {
            return found;
        }
        first = first.or(Some(found));
        // A row with enough values could be an object, which must not be skipped. It may have another separator.
        let parts = record
            .cells
            .iter()
            .flat_map(|cell| cell.split([',', ';', '\t', '|']));
        if parts.filter(|part| !part.trim().is_empty()).count() >= R::NEEDED.len() {
            break;
        }
    }
    first.unwrap_or_default()
}

/// Returns the required fields that `fields` lacks.
fn missing<R: Row>(fields: &[Field]) -> Vec<&'static str> {
    let needed = R::NEEDED.iter().copied();
    let has = |wanted| {
        fields
            .iter()
            .any(|field| matches!(field, Field::Named(name) if R::stands_for(name) == wanted))
    };
    needed.filter(|name| !has(*name)).collect()
}

/// Returns the field of each column, or `None` for a column without a name.
fn columns<R: Row>(heading: &Record<'_>) -> Result<Vec<Option<Field>>, Unreadable> {
    let line = heading.line;
    let fields = Vec::from_iter(heading.cells.iter().map(|name| field::<R>(name)));
    if fields.iter().all(Option::is_none) {
        let first = shown(&heading.cells.join(","));
        let detail = format!(
            "{first} is no heading. The first row must name the columns: {}",
            R::VALID
        );
        return Err(Problem::new(line, detail).into());
    }
    let mut wrong = Unreadable::default();
    let mut names: HashMap<&Field, &str> = HashMap::new();
    let unknown = heading.cells.iter().zip(&fields);
    let unknown = unknown.filter(|(name, field)| field.is_none() && !name.is_empty());
    let unknown: Vec<String> = unknown.map(|(name, _)| shown(name)).collect();
    let listed = unknown[..unknown.len().min(LISTED_MAX)].join(", ");
    let columns = match unknown.len() {
        0 => None,
        1 => Some(format!("column {listed}")),
        2..=LISTED_MAX => Some(format!("columns {listed}")),
        count => Some(format!("columns {listed} and {} more", count - LISTED_MAX)),
    };
    if let Some(columns) = columns {
        let detail = format!(
            "unknown {columns}. Valid columns: {}. Rename or remove the others",
            R::VALID
        );
        wrong.add(Problem::new(line, detail));
    }
    for (name, field) in heading.cells.iter().zip(&fields) {
        let Some(field) = field.as_ref().filter(|field| field.is_read()) else {
            continue;
        };
        match names.entry(field) {
            Entry::Vacant(free) => {
                free.insert(name);
            }
            Entry::Occupied(first) => {
                let (first, second) = (shown(first.get()), shown(name));
                let detail =
                    format!("the columns {first} and {second} are the same field. Remove one");
                wrong.add(Problem::new(line, detail));
            }
        }
    }
    let named: Vec<Field> = fields.iter().flatten().cloned().collect();
    let missing = missing::<R>(&named);
    if !missing.is_empty() {
        let detail = format!("the heading has no column {}", missing.join(", "));
        wrong.add(Problem::new(line, detail));
    }
    wrong.unless(fields)
}

fn read_row<R: Row>(
    record: &Record<'_>,
    columns: &[Option<Field>],
    found: &mut Found,
) -> Option<R> {
    let mut draft = Draft::<R>::new(record.line, found);
    let (have, want) = (record.cells.len(), columns.len());
    if have != want {
        draft.refuse(format!("{have} values under {want} columns"));
        return None;
    }
    for (place, (value, field)) in record.cells.iter().zip(columns).enumerate() {
        match field {
            Some(field) => draft.set(field, value),
            None if value.trim().is_empty() => {}
            None => {
                let value = shown(value);
                let column = place + 1;
                draft.refuse(format!(
                    "{value} stands in column {column}, which has no name"
                ));
            }
        }
    }
    draft.finish()
}

/// A row of a CSV file. The iterator [`Records`] skips blank rows.
struct Record<'a> {
    /// The line on which the row begins.
    line: usize,
    /// The values of the row, without quotes. Spaces around a value are removed unless they are quoted.
    cells: Vec<Cow<'a, str>>,
}

/// An iterator over the CSV records in a text.
struct Records<'a> {
    rest: &'a str,
    line: usize,
    separator: u8,
    reader: Reader,
    /// Buffer for one value. It is longer than the text, so every value fits.
    buffer: Vec<u8>,
}

impl<'a> Records<'a> {
    /// Creates an iterator over the records of `text`, which must end with a line break. `line` is the number of its first
    /// line in the file.
    pub fn new(text: &'a str, line: usize, separator: u8) -> Records<'a> {
        Records {
            rest: text,
            line,
            separator,
            reader: ReaderBuilder::new().delimiter(separator).build(),
            buffer: vec![0; text.len() + 1],
        }
    }

    /// Returns the next value, and true if it is the last one of its record.
    fn cell(&mut self) -> Result<(Cow<'a, str>, bool), Problem> {
        self.skip_padding();
        let line = self.line;
        let input = self.rest.as_bytes();
        let (result, read, _) = self.reader.read_field(input, &mut self.buffer);
        let ReadFieldResult::Field { record_end } = result else {
            return Err(Problem::new(line, OPEN_QUOTE));
        };
        let (raw, end) = self.rest.split_at(read - 1);
        // The line end stays in `rest`, because `skip_line_ends` counts it.
        self.rest = if record_end { end } else { &end[1..] };
        let Some(quoted) = raw.strip_prefix('"') else {
            return Ok((raw.trim().into(), record_end));
        };
        // Only a quoted value can have line ends, or differ from its text in the file.
        self.line += line_ends(quoted);
        match quoted.trim_end().strip_suffix('"') {
            Some(inner) if !inner.contains('"') => Ok((inner.into(), record_end)),
            Some(inner) if !inner.replace("\"\"", "").contains('"') => {
                Ok((inner.replace("\"\"", "\"").into(), record_end))
            }
            _ => {
                let detail = "text follows a closing quote. Write a quote within a value twice";
                Err(Problem::new(line, detail))
            }
        }
    }

    /// Skips spaces before a quote. Otherwise, `csv_core` would treat the quote as a part of the value.
    fn skip_padding(&mut self) {
        let is_padding = |c: char| c == ' ' || c == '\t' && self.separator != b'\t';
        let rest = self.rest.trim_start_matches(is_padding);
        if rest.starts_with('"') {
            self.rest = rest;
        }
    }

    fn skip_line_ends(&mut self) {
        let rest = self.rest.trim_start_matches(['\n', '\r']);
        let ends = &self.rest[..self.rest.len() - rest.len()];
        self.line += line_ends(ends);
        self.rest = rest;
    }

    /// Returns the next record, even if it is blank.
    fn record(&mut self) -> Result<Record<'a>, Problem> {
        let (line, mut cells) = (self.line, Vec::new());
        loop {
            let (cell, is_last) = self.cell()?;
            cells.push(cell);
            if is_last {
                return Ok(Record { line, cells });
            }
        }
    }
}

impl<'a> Iterator for Records<'a> {
    type Item = Result<Record<'a>, Problem>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            self.skip_line_ends();
            if self.rest.is_empty() {
                return None;
            }
            let record = self.record();
            match &record {
                Ok(record) if record.cells.iter().all(|cell| cell.is_empty()) => {}
                Ok(_) => return Some(record),
                Err(_) => {
                    self.rest = "";
                    return Some(record);
                }
            }
        }
    }
}
