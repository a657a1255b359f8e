//! The public types for reading files: options, transfers and accounts.

use std::collections::BTreeMap;

use quorate_machine::NormalSide;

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
    /// Set if amounts are in major units, such as `12.50`.
    pub major_units: bool,
}

/// A transfer that was read from a file.
#[derive(Clone, Debug, PartialEq, Eq)]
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

/// An account that was read from a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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
