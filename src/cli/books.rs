//! The commands `quorate books import` and `quorate books export`, which move whole books into a cluster and out of it.

mod export;

use clap::Subcommand;

use self::export::ExportBooks;
use super::Global;
use super::import::ImportBooks;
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
