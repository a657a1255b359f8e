//! The options `--at` and `--by`, which select past balances.

use clap::{Args, ValueEnum};
use quorate_client::{AsOf, Ask};

/// The value that says when a transfer counts.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum By {
    /// The metadata `date` (YYYY-MM-DD), or else the day of posting.
    Date,
}

/// Selects past balances.
#[derive(Debug, Args)]
pub struct Past {
    /// Show the balances right before this time or date.
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    /// Count a transfer from another time than that of its posting.
    #[arg(long, value_enum, requires = "at")]
    pub by: Option<By>,
}

impl Past {
    /// Adds the parameters of these options to the request `ask`.
    pub fn of(&self, ask: Ask) -> Ask {
        let as_of = match (self.at.as_deref(), self.by) {
            (None, _) => AsOf::Now,
            (Some(time), None) => AsOf::Before(time.into()),
            (Some(day), Some(By::Date)) => AsOf::DatedBefore(day.to_owned()),
        };
        as_of.of(ask)
    }
}
