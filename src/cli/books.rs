//! The commands `quorate books import` and `quorate books export`, which move whole books into a cluster and out of it.
//!
//! Nothing in a ledger can be deleted, and a refusal can use up an id. The import therefore plays all books through before it sends
//! anything. What it must remember for this stays in temporary files.
//!
//! | step | file |
//! |---|---|
//! | find and read the files | `files` |
//! | ledgers and accounts, beside those of the cluster | `chart` |
//! | rows to transactions, with what each step leaves of its payment | `bookings` |
//! | find the transactions that the cluster has already | `presence` |
//! | play the others through: limits, closed days and balances | `plan` |
//! | compare the money on hold | `held` |
//! | send them, give the accounts their state, and compare | `send` |

mod booking;
mod bookings;
mod chart;
mod export;
mod files;
mod held;
mod import;
mod plan;
mod presence;
mod request;
mod scratch;
mod send;

use clap::Subcommand;

use self::export::ExportBooks;
use self::import::ImportBooks;
use super::Global;
use super::output::Result;

/// Move whole books into a cluster and out of it, with dates, holds, fees, refunds and disputes.
#[derive(Debug, Subcommand)]
pub enum Books {
    Import(ImportBooks),
    Export(ExportBooks),
}

impl Books {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Books::Import(import) => import.run(global).await,
            Books::Export(export) => export.run(global).await,
        }
    }
}
