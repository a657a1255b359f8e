//! The public types for reading files: options, transfers and accounts.

use std::collections::BTreeMap;

use quorate_machine::NormalSide;
use serde::{Deserialize, Serialize};

use super::amount::Amount;
use super::dated::Dated;

/// The format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// A header row and rows of values, which are separated by commas, semicolons, tabs or vertical bars.
    Csv,
    /// One JSON object per row.
    Jsonl,
}

/// Options for reading a file. By default, the reader detects the format.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options<'a> {
    /// Format of the file, if known.
    pub format: Option<Format>,
    /// Label of the encoding, such as `windows-1252`, for a file that is not UTF-8. A byte-order mark takes precedence.
    pub encoding: Option<&'a str>,
    /// The unit of the amounts whose column does not name one.
    pub unit: NamedUnit,
}

/// The unit that the user has named for the amounts of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NamedUnit {
    /// None, so an amount needs its point unless the scale is 0.
    #[default]
    Unnamed,
    /// The unit of the asset, such as `12.50`.
    Major,
    /// Minor units, such as `1250`.
    Minor,
}

/// A transfer that was read from a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The line on which the transfer begins, counted from 1.
    pub line: usize,
    /// Id of the transfer.
    pub id: String,
    /// Id of the account to debit.
    pub debit_account: String,
    /// Id of the account to credit.
    pub credit_account: String,
    /// Amount of the transfer.
    pub amount: Amount,
    /// Kind of transfer: a number that the sender chose.
    pub code: u32,
    /// Set if this transfer is linked to the next one: either both are posted or neither is.
    pub linked: bool,
    /// Metadata: names and values that the sender chose.
    pub metadata: BTreeMap<String, String>,
    /// Id of the ledger that both accounts must belong to, if the file names one.
    pub ledger: Option<String>,
    /// The day on which the transfer must count, unless its metadata has it.
    pub dated: Option<Dated>,
    /// Position of the transfer in the log, if the file is an export: the index of the log entry, and the position
    /// within the entry.
    pub position: Option<(u64, u32)>,
}

impl Transfer {
    /// Returns the amount of a transfer whose amount is converted already.
    ///
    /// # Panics
    /// If it is still in the unit of the asset.
    pub fn minor_units(&self) -> u128 {
        let Amount::Minor(units) = self.amount else {
            panic!("the amount of {} needs its scale", self.id);
        };
        units
    }

    /// Returns the debit account and the credit account.
    pub fn accounts(&self) -> [&str; 2] {
        [&self.debit_account, &self.credit_account]
    }
}

/// An account that was read from a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The line on which the account begins, counted from 1.
    pub line: usize,
    /// Id of the account.
    pub id: String,
    /// Id of the ledger of the account.
    pub ledger: String,
    /// Kind of account: a number that the sender chose.
    pub code: u32,
    /// Set if transfers must not overdraw the account.
    pub debits_must_not_exceed_credits: bool,
    /// Set if the credits of the account must not exceed its debits.
    pub credits_must_not_exceed_debits: bool,
    /// Metadata: names and values that the sender chose.
    pub metadata: BTreeMap<String, String>,
    /// The side on which the balance grows, if the file names it.
    pub normal_side: Option<NormalSide>,
    /// How far the balance may go below zero. In major units, its text follows the rules of the API.
    pub credit_limit: Option<Amount>,
}

/// Returns metadata in the form that the ledger stores: a canonical JSON object, or an empty string if there is no
/// metadata.
pub fn metadata_json(metadata: &BTreeMap<String, String>) -> String {
    match metadata.is_empty() {
        true => String::new(),
        false => serde_json::to_string(metadata).expect("a map of strings is JSON"),
    }
}

/// Returns the length of [`metadata_json`]. Most metadata has nothing to escape, and need not be encoded for that.
pub fn metadata_len(metadata: &BTreeMap<String, String>) -> usize {
    let mut len = usize::from(!metadata.is_empty());
    for (name, value) in metadata {
        for text in [name, value] {
            if text
                .as_bytes()
                .iter()
                .any(|byte| matches!(byte, ..0x20 | b'"' | b'\\'))
            {
                return metadata_json(metadata).len();
            }
            // It has two quotes, and a colon, a comma or the closing brace after it.
            len += text.len() + 3;
        }
    }
    len
}
