//! Writes CSV as defined by RFC 4180. Values are quoted where necessary, and each record ends with CRLF. A value that a spreadsheet
//! would run as a formula gets an apostrophe in front.

/// Returns one record.
pub fn record<'a>(cells: impl IntoIterator<Item = &'a str>) -> String {
    let mut text = CsvText::default();
    text.push(cells);
    text.into_string()
}

/// Many records. They share one writer, which costs more than a record.
#[derive(Debug)]
pub struct CsvText {
    writer: csv::Writer<Vec<u8>>,
    /// Set if the writer quotes all cells but numbers.
    quotes_all: bool,
    cells: csv::ByteRecord,
}

impl Default for CsvText {
    fn default() -> CsvText {
        CsvText {
            writer: writer(Vec::new(), csv::QuoteStyle::Necessary),
            quotes_all: false,
            cells: csv::ByteRecord::new(),
        }
    }
}

impl CsvText {
    /// Appends a record.
    pub fn push<'a>(&mut self, cells: impl IntoIterator<Item = &'a str>) {
        self.cells.clear();
        for cell in cells {
            if needs_apostrophe(cell) {
                self.cells.push_field(format!("'{cell}").as_bytes());
            } else {
                self.cells.push_field(cell.as_bytes());
            }
        }
        // Spreadsheets also split at these characters, and a formula could follow them. A cell with a quotation mark is quoted anyway.
        // One search of the whole record costs far less than one of each cell.
        let splits = |text: &[u8]| text.contains(&b';') || text.contains(&b'\t');
        let quotes_all = splits(self.cells.as_slice())
            && self
                .cells
                .iter()
                .any(|cell| splits(cell) && !cell.contains(&b'"'));
        if quotes_all != self.quotes_all {
            let style = if quotes_all {
                csv::QuoteStyle::NonNumeric
            } else {
                csv::QuoteStyle::Necessary
            };
            let earlier = std::mem::replace(&mut self.writer, writer(Vec::new(), style));
            (self.writer, self.quotes_all) = (writer(written(earlier), style), quotes_all);
        }
        let pushed = self.writer.write_byte_record(&self.cells);
        pushed.expect("memory takes any record");
    }

    /// Returns all records.
    pub fn into_string(self) -> String {
        String::from_utf8(written(self.writer)).expect("made of texts")
    }
}

/// Returns a writer that appends to `text`.
fn writer(text: Vec<u8>, quotes: csv::QuoteStyle) -> csv::Writer<Vec<u8>> {
    csv::WriterBuilder::new()
        .terminator(csv::Terminator::CRLF)
        .quote_style(quotes)
        .flexible(true)
        .from_writer(text)
}

fn written(writer: csv::Writer<Vec<u8>>) -> Vec<u8> {
    writer.into_inner().expect("memory is flushed")
}

/// Returns true if `cell` begins as a formula does, unless it is a negative number. A cell that begins with an apostrophe needs another
/// one, so that a program always gets the value back by removing the first.
#[inline]
fn needs_apostrophe(cell: &str) -> bool {
    // Nearly all cells end here.
    if cell
        .bytes()
        .next()
        .is_none_or(|first| first.is_ascii_alphanumeric())
    {
        return false;
    }
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    if let Some(number) = cell.strip_prefix('-') {
        return !number.splitn(2, '.').all(is_digits);
    }
    let visible = cell.trim_start_matches(|c: char| c.is_whitespace() || c.is_control());
    visible.starts_with(['=', '+', '-', '@']) || cell.starts_with(['\'', '\t', '\r'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_has_the_same_text_among_others() {
        let records = [
            ["a", "1"],
            ["b;=c", "2"],
            ["d", "e"],
            ["=f", "g,\"h"],
            ["", ""],
        ];
        let mut text = CsvText::default();
        records.into_iter().for_each(|cells| text.push(cells));
        let wanted = "a,1\r\n\"b;=c\",2\r\nd,e\r\n'=f,\"g,\"\"h\"\r\n,\r\n";
        assert_eq!(text.into_string(), wanted);
        assert_eq!(records.map(record).concat(), wanted);
    }
}
