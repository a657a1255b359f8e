//! The commands `quorate journal import` and `quorate journal export`, for the journals of plain text accounting.

mod export;
mod names;
mod reversals;
mod writer;

use clap::Subcommand;

use super::Global;
use super::import::ImportJournal;
use super::output::Result;
use export::Export;

/// Import and export the plain-text books of hledger, ledger and beancount.
#[derive(Debug, Subcommand)]
pub enum Journal {
    /// Post the transactions of a journal.
    Import(ImportJournal),
    /// Print transactions as a journal.
    Export(Export),
}

impl Journal {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Journal::Import(import) => import.run(global).await,
            Journal::Export(export) => export.run(global).await,
        }
    }
}
