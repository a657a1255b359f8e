//! Reads a file piece by piece, and describes its problems with their line numbers.

use std::io;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use quorate_interchange::{
    Format, NamedUnit, Options, Problem, Remedy, Row, RowReader, Unreadable,
};

use super::meter::Meter;
use crate::cli::arguments::{PIPE, open};
use crate::cli::output::{Exit, Failure, Progress, Result, note};

/// The file that a command reads, and its form.
#[derive(Debug, Args)]
pub struct SourceFile {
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

impl SourceFile {
    pub fn open(&self, unit: NamedUnit) -> Result<Input> {
        let extension = self.file.extension().map(|end| end.to_ascii_lowercase());
        let format = match (self.format, extension.as_ref().and_then(|end| end.to_str())) {
            (Some(Lines::Csv), _) | (None, Some("csv" | "tsv")) => Some(Format::Csv),
            (Some(Lines::Jsonl), _) | (None, Some("jsonl" | "ndjson" | "json")) => {
                Some(Format::Jsonl)
            }
            (None, _) => None,
        };
        let encoding = self.encoding.as_deref();
        let mut input = Input::open(
            &self.file,
            Options {
                format,
                encoding,
                unit,
            },
        )?;
        input.meter = input.meter.without_log();
        Ok(input)
    }
}

/// Returns the unit that the options `--decimal` and `--minor-units` name.
pub fn named_unit(decimal: bool, minor_units: bool) -> NamedUnit {
    match (decimal, minor_units) {
        (true, _) => NamedUnit::Major,
        (_, true) => NamedUnit::Minor,
        _ => NamedUnit::Unnamed,
    }
}

/// A file that is being read.
pub struct Input {
    /// Name of the file, for messages.
    pub name: String,
    pub reader: RowReader<'static>,
    meter: Meter,
    has_rows: bool,
}

impl Input {
    pub fn open(path: &Path, options: Options<'_>) -> Result<Input> {
        let name = if path.as_os_str() == PIPE {
            "standard input".to_owned()
        } else {
            path.display().to_string()
        };
        let wrong = |error| Failure::usage(format!("{name}: {error}"));
        let file = open(path).map_err(wrong)?;
        let len = file.metadata().map_err(wrong)?.len();
        Ok(Input {
            reader: RowReader::new(file, options).map_err(wrong)?,
            meter: Meter::with(Progress::of_bytes, "reading", len),
            has_rows: false,
            name,
        })
    }

    /// Returns the next readable rows, or `None` at the end.
    pub fn next_rows<R: Row>(&mut self) -> Result<Option<Vec<R>>> {
        self.next_with(RowReader::next_rows)
    }

    /// Does the same with the function `read`.
    pub fn next_with<R>(
        &mut self,
        read: impl FnOnce(&mut RowReader<'static>) -> io::Result<Option<Vec<R>>>,
    ) -> Result<Option<Vec<R>>> {
        self.meter.at(self.reader.bytes_read());
        let rows = read(&mut self.reader)
            .map_err(|error| Failure::usage(format!("{}: {error}", self.name)))?;
        self.has_rows |= rows.as_ref().is_some_and(|rows| !rows.is_empty());
        Ok(rows)
    }

    pub fn refuse(&mut self, line: usize, detail: String) {
        self.reader.problems().add(Problem::new(line, detail));
    }

    /// Fails if a row was unreadable or refused, or if the file is blank. Otherwise, returns the name of the file.
    pub fn finish(mut self) -> Result<String> {
        let (name, is_blank) = (self.name, self.reader.is_blank());
        drop(self.meter);
        self.reader
            .finish()
            .map_err(|wrong| unusable(&message(&name, wrong)))?;
        // A program that fails at the beginning of a pipe leaves such input.
        if is_blank {
            return Err(unusable(&format!(
                "{name} is empty: it has neither a row nor a heading"
            )));
        }
        if !self.has_rows {
            note(&format!("{name} has no rows to send"));
        }
        Ok(name)
    }
}

/// Returns the failure for a file that cannot be posted.
pub fn unusable(why: &str) -> Failure {
    Failure::usage(format!("nothing was sent\n{why}"))
}

/// Fails with the problems of the file `name`, if there are any.
pub fn fail_if_any(name: &str, wrong: Unreadable, exit: Exit) -> Result {
    wrong
        .unless(())
        .map_err(|wrong| Failure::new(exit, message(name, wrong)))
}

/// Does the same, and begins with the news that nothing was sent.
pub fn send_nothing_if_any(name: &str, wrong: Unreadable, exit: Exit) -> Result {
    let failure = |wrong| Failure::new(exit, format!("nothing was sent\n{}", message(name, wrong)));
    wrong.unless(()).map_err(failure)
}

/// Describes the problems of the file `name`.
pub fn message(name: &str, mut wrong: Unreadable) -> String {
    wrong.problems.sort_by_key(|problem| problem.line);
    let line = |problem: &Problem| {
        let option = match problem.remedy {
            None => String::new(),
            Some(Remedy::Encoding(label)) => format!(", or name its encoding: --encoding {label}"),
            Some(Remedy::MajorUnits) => ", or use --decimal".to_owned(),
        };
        format!("{name}, {problem}{option}")
    };
    let text = Vec::from_iter(wrong.problems.iter().map(line)).join("\n");
    match wrong.count - wrong.problems.len() {
        0 => text,
        more => format!("{text}\nand {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(text: &str) -> String {
        let options = Options {
            unit: NamedUnit::Minor,
            ..Options::default()
        };
        let wrong = quorate_interchange::read_transfers(text.as_bytes(), &options);
        message("t.csv", wrong.unwrap_err())
    }

    #[test]
    fn a_message_names_file_line_value_and_option() {
        assert_eq!(
            problems("id,debit_account,credit_account,amount\nt,a,b,12.50\n"),
            "t.csv, line 2: amount \"12.50\" is not a whole number of minor units: write 1250 for 12.50, or use --decimal"
        );
        let many = "t,a,b,-1\n".repeat(30);
        let text = format!("id,debit_account,credit_account,amount\n{many}");
        assert!(problems(&text).ends_with("\nand 10 more"));
    }
}
