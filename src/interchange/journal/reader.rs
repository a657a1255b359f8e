//! Reads the postings of a journal, as `hledger print -x -O csv`, `ledger csv` or `bean-query -f csv` writes them.

use std::collections::BTreeMap;
use std::io;

use super::beancount::{self, Selected};
use super::posting::Posting;
use super::{ledger, signs};
use crate::amount::Amount;
use crate::stream::RowReader;

/// The program that has written a file.
enum Program {
    Hledger,
    Ledger(ledger::OpenTransaction),
    Beancount,
}

/// The amounts of a file in one commodity.
pub struct Commodity {
    /// The line of the first one.
    pub line: usize,
    /// The most decimal places with which one is written.
    pub places: u8,
    /// The first one that needs the most decimal places, with its line. It shows which scale is enough.
    pub finest: (Amount, usize),
}

/// Reads postings, and notes what only the whole file can show.
pub struct PostingReader {
    program: Program,
    /// The commodities so far, by their names.
    pub commodities: BTreeMap<String, Commodity>,
    /// The line of the last posting.
    pub(super) last_line: usize,
}

impl PostingReader {
    /// Prepares to read the postings in `rows`.
    pub fn new(rows: &RowReader<'_>) -> PostingReader {
        let program = if ledger::is_report(rows.first_line()) {
            Program::Ledger(ledger::OpenTransaction::default())
        } else if beancount::is_report(rows.first_line()) {
            Program::Beancount
        } else {
            Program::Hledger
        };
        PostingReader {
            program,
            commodities: BTreeMap::new(),
            last_line: 0,
        }
    }

    /// Returns the next readable postings, or `None` at the end.
    ///
    /// # Errors
    /// If the input fails.
    pub fn next_postings(&mut self, rows: &mut RowReader<'_>) -> io::Result<Option<Vec<Posting>>> {
        let postings = match &mut self.program {
            Program::Hledger => rows.next_rows()?,
            Program::Ledger(open) => open.next_postings(rows)?,
            Program::Beancount => rows
                .next_rows()?
                .map(|rows| Vec::from_iter(rows.into_iter().map(|Selected(posting)| posting))),
        };
        let Some(mut postings) = postings else {
            return Ok(None);
        };
        // The programs write the amount 0 without a commodity. Such a posting changes nothing.
        postings.retain(|posting| !posting.commodity.is_empty() || !posting.amount.is_zero());
        for posting in &mut postings {
            signs::apply(posting);
            let (amount, line) = (&posting.amount, posting.line);
            let commodity = self.commodities.entry(posting.commodity.clone());
            let commodity = commodity.or_insert_with(|| Commodity {
                line,
                places: 0,
                finest: (amount.clone(), line),
            });
            commodity.places = commodity.places.max(amount.places());
            if amount.needed_places() > commodity.finest.0.needed_places() {
                commodity.finest = (amount.clone(), line);
            }
            self.last_line = line;
        }
        Ok(Some(postings))
    }

    /// Returns true if a posting with a date of its own stands as a transaction of its own.
    pub(super) fn has_postings_apart(&self) -> bool {
        matches!(self.program, Program::Ledger(_))
    }
}
