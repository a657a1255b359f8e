//! The options that limit the import or the export of a journal to a period and to some ledgers.

use clap::Args;
use quorate_interchange::Transfer;
use quorate_interchange::journal::{DATE, field, is_day};

use crate::cli::output::{Exit, Failure, Result};

/// A period and ledgers.
#[derive(Debug, Args)]
pub struct Selection {
    /// Only transactions with this date or a later one.
    #[arg(long, value_name = "DATE", value_parser = day)]
    pub from: Option<String>,
    /// Only transactions before this date.
    #[arg(long, value_name = "DATE", value_parser = day)]
    pub to: Option<String>,
    /// Only transactions that move money in this ledger. The option can be repeated.
    #[arg(long = "ledger", value_name = "ID")]
    ledgers: Vec<String>,
}

fn day(text: &str) -> Result<String, &'static str> {
    is_day(text)
        .then(|| text.to_owned())
        .ok_or("not a date such as 2026-01-31")
}

impl Selection {
    /// Checks the order of the dates, and that each ledger `exists`.
    pub fn check(&self, exists: impl Fn(&str) -> bool) -> Result {
        if self.to.is_some() && self.to < self.from {
            return Err(Failure::usage("--to is earlier than --from"));
        }
        match self.ledgers.iter().find(|id| !exists(id)) {
            Some(id) => Err(Failure::new(
                Exit::NotFound,
                format!("the ledger {id} does not exist"),
            )),
            None => Ok(()),
        }
    }

    /// Returns true if `date` is before the period.
    pub fn is_early(&self, date: &str) -> bool {
        self.from.as_deref().is_some_and(|from| date < from)
    }

    /// Returns true if `date` is after the period.
    pub fn is_late(&self, date: &str) -> bool {
        self.to.as_deref().is_some_and(|to| date >= to)
    }

    /// Returns true if the ledger `id` is selected.
    pub fn has_ledger(&self, id: &str) -> bool {
        self.ledgers.is_empty() || self.ledgers.iter().any(|ledger| ledger == id)
    }

    /// Returns the selected ledger, unless there are several.
    pub fn only_ledger(&self) -> Option<&str> {
        match &self.ledgers[..] {
            [only] => Some(only),
            _ => None,
        }
    }

    /// Returns true if no option limits the selection.
    pub fn has_all(&self) -> bool {
        self.from.is_none() && self.to.is_none() && self.ledgers.is_empty()
    }

    /// Returns true if the transaction `chain` is selected.
    pub fn has(&self, chain: &[Transfer]) -> bool {
        let date = field(chain, DATE);
        let mut ledgers = chain
            .iter()
            .filter_map(|transfer| transfer.ledger.as_deref());
        !self.is_early(date) && !self.is_late(date) && ledgers.any(|id| self.has_ledger(id))
    }
}
