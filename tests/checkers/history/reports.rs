//! Reads of the [marketplace](crate::market).

use serde::{Deserialize, Serialize};

use crate::market::model::Sums;

/// A request for the sums of all accounts. The end of a period is excluded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Report {
    /// The sums of all transfers.
    Present,
    /// The sums before a date.
    Before(String),
    /// The turnover between two dates.
    Between(String, String),
}

impl Report {
    /// Returns true if the report includes the transfers with this `date`.
    pub fn includes(&self, date: &str) -> bool {
        match self {
            Report::Present => true,
            Report::Before(end) => date < end.as_str(),
            Report::Between(start, end) => (start.as_str()..end.as_str()).contains(&date),
        }
    }

    /// Returns true if all days of the report are before `date`.
    pub fn is_before(&self, date: &str) -> bool {
        matches!(self, Report::Before(end) | Report::Between(_, end) if end.as_str() <= date)
    }
}

/// The answer to a [`Report`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figures {
    /// The sums.
    pub sums: Sums,
    /// If the answer calls itself final, its log index. That is the index of a close.
    pub final_at: Option<u64>,
}
