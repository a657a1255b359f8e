//! Sorts the entries of a journal by date, in a temporary file.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;

use crate::cli::output::{is_lost, print_bytes};

/// Maximum size of the entries in memory, in bytes.
const BUFFER_BYTES: usize = 1 << 20;

/// Entries that arrive with the last posted one first.
#[derive(Default)]
pub struct Spool {
    days: BTreeMap<String, Day>,
    buffered: usize,
    /// A small journal needs no file.
    file: Option<File>,
    written: u64,
}

/// The entries of one date, in the order of their arrival.
#[derive(Default)]
struct Day {
    /// Offset and length of each part in the file.
    parts: Vec<(u64, usize)>,
    /// The entries in memory. A string for each would fragment the heap to many times their size.
    text: String,
    /// The offset of each entry in `text`.
    starts: Vec<usize>,
}

impl Day {
    /// Removes the entries from memory, and returns them in the order of posting.
    fn take(&mut self) -> String {
        let text = std::mem::take(&mut self.text);
        let (mut reversed, mut end) = (String::with_capacity(text.len()), text.len());
        for start in std::mem::take(&mut self.starts).into_iter().rev() {
            reversed.push_str(&text[start..end]);
            end = start;
        }
        reversed
    }
}

impl Spool {
    /// Adds an entry before the others of its date.
    pub fn add(&mut self, date: &str, entry: &str) -> io::Result<()> {
        self.buffered += entry.len();
        let day = self.days.entry(date.to_owned()).or_default();
        day.starts.push(day.text.len());
        day.text.push_str(entry);
        if self.buffered < BUFFER_BYTES {
            return Ok(());
        }
        let file = match &mut self.file {
            Some(file) => file,
            empty => empty.insert(tempfile::tempfile()?),
        };
        for day in self.days.values_mut().filter(|day| !day.starts.is_empty()) {
            let text = day.take();
            file.write_all(text.as_bytes())?;
            day.parts.push((self.written, text.len()));
            self.written += text.len() as u64;
        }
        self.buffered = 0;
        Ok(())
    }

    /// Returns the earliest date.
    pub fn first_date(&self) -> Option<&str> {
        self.days.keys().next().map(String::as_str)
    }

    /// Prints all entries.
    pub fn print(self) -> io::Result<()> {
        for mut day in self.days.into_values().take_while(|_| !is_lost()) {
            print_bytes(day.take().as_bytes());
            let Some(file) = &self.file else { continue };
            for (offset, len) in day.parts.into_iter().rev() {
                let mut bytes = vec![0; len];
                file.read_exact_at(&mut bytes, offset)?;
                print_bytes(&bytes);
            }
        }
        Ok(())
    }
}
