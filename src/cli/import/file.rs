//! Reads the file of a command, and describes its problems with their line numbers.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use quorate_client::ledgers::NewTransfer;
use quorate_interchange::{Dropped, Format, Options, Problem, Remedy, Transfer, Unreadable};

use crate::cli::arguments::read as read_file;
use crate::cli::output::{Failure, Result, note};

/// Maximum number of problems that an error message lists.
pub(super) const LISTED_MAX: usize = 20;

/// The file that a command reads, and its form.
#[derive(Debug, Args)]
pub(super) struct SourceFile {
    /// The file, or - for standard input.
    file: PathBuf,
    /// Format of the file [default: by its name or content].
    #[arg(long, value_enum)]
    format: Option<Lines>,
    /// Encoding of a file that is not UTF-8, such as windows-1252.
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
}

/// The format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Lines {
    /// A JSON object on each line.
    #[value(alias = "ndjson")]
    Jsonl,
    /// Values under a heading.
    Csv,
}

/// A file that was read successfully.
pub(super) struct File<T> {
    /// Name of the file, for messages.
    pub(super) name: String,
    /// The transfers, in posting order, or the accounts.
    pub(super) rows: Vec<T>,
    pub(super) dropped: Dropped,
}

impl<T> File<T> {
    pub(super) fn warn(&self, warning: Option<String>) {
        if let Some(warning) = warning {
            note(&format!("warning: {}: {warning}", self.name));
        }
    }
}

impl SourceFile {
    /// Reads the file with `read`. `major_units` tells whether amounts are in major units.
    pub(super) fn read<T>(
        &self,
        major_units: bool,
        read: impl FnOnce(&[u8], &Options<'_>, &mut Dropped) -> Result<Vec<T>, Unreadable>,
    ) -> Result<File<T>> {
        let name = if self.file.as_os_str() == "-" {
            "standard input".to_owned()
        } else {
            self.file.display().to_string()
        };
        let bytes =
            read_file(&self.file).map_err(|why| Failure::usage(format!("{name}: {why}")))?;
        let extension = self.file.extension().map(|end| end.to_ascii_lowercase());
        let format = self
            .format
            .or(match extension.as_ref().and_then(|end| end.to_str()) {
                Some("csv" | "tsv") => Some(Lines::Csv),
                Some("jsonl" | "ndjson" | "json") => Some(Lines::Jsonl),
                _ => None,
            });
        let options = Options {
            format: format.map(|format| match format {
                Lines::Jsonl => Format::Jsonl,
                Lines::Csv => Format::Csv,
            }),
            encoding: self.encoding.as_deref(),
            major_units,
        };
        let mut dropped = Dropped::default();
        let rows = read(&bytes, &options, &mut dropped).map_err(|why| {
            let why = message(&name, &why);
            Failure::usage(format!("nothing was sent\n{why}"))
        })?;
        if rows.is_empty() {
            // A program that fails at the beginning of a pipe leaves such input.
            if quorate_interchange::is_blank(&bytes, &options) {
                return Err(Failure::usage(format!(
                    "nothing was sent\n{name} is empty: it has neither a row nor a heading"
                )));
            }
            note(&format!("{name} has no rows to send"));
        }
        Ok(File {
            name,
            rows,
            dropped,
        })
    }
}

impl File<Transfer> {
    /// Calls `check` for every transfer. The error lists the first transfers that failed the check, with their line
    /// numbers.
    pub(super) fn check(
        &self,
        mut check: impl FnMut(&Transfer) -> Result<(), String>,
    ) -> Result<(), String> {
        let mut wrong = Vec::new();
        for transfer in &self.rows {
            if let Err(why) = check(transfer) {
                wrong.push(format!("{}, line {}: {why}", self.name, transfer.line));
            }
        }
        let count = wrong.len();
        wrong.truncate(LISTED_MAX);
        match count {
            0 => Ok(()),
            _ => Err(listed(&wrong, count)),
        }
    }
}

/// Joins `lines`, the first of `count` lines in total. If `lines` does not contain all of them, adds the number of the
/// missing ones.
fn listed(lines: &[String], count: usize) -> String {
    let text = lines.join("\n");
    match count - lines.len() {
        0 => text,
        more => format!("{text}\nand {more} more"),
    }
}

/// Describes the problems of the file `name`.
pub fn message(name: &str, why: &Unreadable) -> String {
    let line = |problem: &Problem| {
        let option = match problem.remedy {
            None => String::new(),
            Some(Remedy::Encoding(label)) => format!(", or name its encoding: --encoding {label}"),
            Some(Remedy::MajorUnits) => ", or use --decimal".to_owned(),
        };
        format!("{name}, {problem}{option}")
    };
    let lines: Vec<String> = why.problems.iter().map(line).collect();
    listed(&lines, why.count)
}

/// Returns the transfer to send for a row of a file. `amount` is in minor units.
pub(super) fn sent(transfer: &Transfer, amount: u128) -> NewTransfer {
    NewTransfer {
        id: transfer.id.clone(),
        debit_account: transfer.debit_account.clone(),
        credit_account: transfer.credit_account.clone(),
        amount,
        code: transfer.code,
        linked: transfer.linked,
        metadata: transfer.metadata.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<Vec<Transfer>, Unreadable> {
        quorate_interchange::read_transfers_in_minor_units(bytes, &Options::default())
    }

    #[test]
    fn a_message_names_file_line_value_and_option() {
        let text = b"id,debit_account,credit_account,amount\nt,a,b,12.50\n";
        let why = read(text).unwrap_err();
        assert_eq!(
            message("t.csv", &why),
            "t.csv, line 2: amount \"12.50\" is not a whole number of minor units: write 1250 for 12.50, or use --decimal"
        );
        let many = "t,a,b,-1\n".repeat(30);
        let text = format!("id,debit_account,credit_account,amount\n{many}");
        let why = read(text.as_bytes()).unwrap_err();
        assert!(message("t.csv", &why).ends_with("\nand 10 more"));
    }
}
