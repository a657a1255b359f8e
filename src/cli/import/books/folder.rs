//! The files in the folder of some books, and the unit of their amounts.

use std::path::PathBuf;

use clap::Args;
use quorate_interchange::{Amount, Options};

use crate::cli::import::input::{Input, message, named_unit};
use crate::cli::output::{Failure, Result};

/// The names of the files, without their extensions.
pub const LEDGERS: &str = "ledgers";
pub const ACCOUNTS: &str = "accounts";
pub const TRANSFERS: &str = "transfers";
const EXTENSIONS: [&str; 5] = ["csv", "tsv", "jsonl", "ndjson", "json"];

/// The folder that an import reads, and the form of its files.
#[derive(Debug, Args)]
pub struct Folder {
    /// The folder with the files ledgers, accounts and transfers, each as .csv or .jsonl.
    folder: PathBuf,
    /// All amounts are in the unit of the asset, also 12 and 12,50.
    #[arg(long)]
    decimal: bool,
    /// All amounts are in minor units, such as cents.
    #[arg(long, conflicts_with = "decimal")]
    minor_units: bool,
    /// Encoding of files that are not UTF-8, such as windows-1252.
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
}

impl Folder {
    /// Opens the file `stem`, which must exist.
    pub fn open(&self, stem: &str) -> Result<Input> {
        self.open_if_present(stem)?.ok_or_else(|| {
            let folder = self.folder.display();
            Failure::usage(format!(
                "{folder} is no folder with {stem}.csv or {stem}.jsonl"
            ))
        })
    }

    pub fn open_if_present(&self, stem: &str) -> Result<Option<Input>> {
        let paths = EXTENSIONS.map(|extension| self.folder.join(format!("{stem}.{extension}")));
        let mut present = paths.iter().filter(|path| path.exists());
        let Some(path) = present.next() else {
            return Ok(None);
        };
        if let Some(other) = present.next() {
            let [one, other] = [path, other].map(|path| path.display());
            return Err(Failure::usage(format!(
                "{one} and {other} both have the {stem}: remove one"
            )));
        }
        let options = Options {
            format: None,
            encoding: self.encoding.as_deref(),
            unit: named_unit(self.decimal, self.minor_units),
        };
        Input::open(path, options).map(Some)
    }

    /// Converts the `amount` in the column `name` to minor units of a ledger with this `scale`.
    pub fn minor(
        &self,
        name: &str,
        amount: Option<&Amount>,
        scale: u8,
    ) -> Result<Option<u128>, String> {
        let Some(amount) = amount else {
            return Ok(None);
        };
        if !self.decimal && !self.minor_units && amount.lacks_unit(scale) {
            return Err(format!(
                "the unit of {name} \"{amount}\" is unclear: use --decimal if 12 means 12.00, or --minor-units if it means 0.12"
            ));
        }
        amount
            .minor(scale)
            .map(Some)
            .map_err(|why| format!("{name} {why}"))
    }
}

/// Fails if a row of `file` was unreadable or refused, or if it is blank. A failed export leaves JSON Lines without a row too, so
/// these are accepted only if something else shows that `none_is_missing`.
pub fn finish(mut file: Input, none_is_missing: bool) -> Result {
    let is_table = file.name.ends_with(".csv") || file.name.ends_with(".tsv");
    if file.reader.is_blank() && (is_table || !none_is_missing) {
        let remedy = "export it again. A file without rows must be CSV with its heading";
        return Err(Failure::usage(format!("{} is empty: {remedy}", file.name)));
    }
    file.reader
        .finish()
        .map_err(|wrong| Failure::usage(message(&file.name, wrong)))
}
