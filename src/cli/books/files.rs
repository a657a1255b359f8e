//! The files in the folder of some books, the unit of their amounts, and the reports of their problems and of the progress.

use std::fs::File;
use std::io::Seek as _;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use clap::Args;
use quorate_interchange::books::{Row, RowReader};
use quorate_interchange::{Amount, Options, Problem, Unreadable};
use quorate_machine::units::nanos;

use crate::cli::import::message;
use crate::cli::output::{Exit, Failure, Progress, Result, note};

/// The names of the files, without their extensions.
pub const LEDGERS: &str = "ledgers";
pub const ACCOUNTS: &str = "accounts";
pub const TRANSFERS: &str = "transfers";
const EXTENSIONS: [&str; 5] = ["csv", "tsv", "jsonl", "ndjson", "json"];

/// Time between two lines of progress in a log.
const LOG_PACE: Duration = Duration::from_secs(5);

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
    pub fn open<R: Row>(&self, stem: &str) -> Result<BookFile<'_, R>> {
        self.open_if_present(stem)?.ok_or_else(|| {
            let folder = self.folder.display();
            Failure::usage(format!(
                "{folder} is no folder with {stem}.csv or {stem}.jsonl"
            ))
        })
    }

    pub fn open_if_present<R: Row>(&self, stem: &str) -> Result<Option<BookFile<'_, R>>> {
        let paths = EXTENSIONS.map(|extension| self.folder.join(format!("{stem}.{extension}")));
        let mut present = paths.iter().filter(|path| path.exists());
        let Some(path) = present.next() else {
            return Ok(None);
        };
        let name = path.display().to_string();
        if let Some(other) = present.next() {
            return Err(Failure::usage(format!(
                "{name} and {} both have the {stem}: remove one",
                other.display()
            )));
        }
        let wrong = |error| Failure::usage(format!("{name}: {error}"));
        let file = File::open(path).map_err(wrong)?;
        let len = file.metadata().map_err(wrong)?.len();
        let options = Options {
            format: None,
            encoding: self.encoding.as_deref(),
            major_units: !self.minor_units,
        };
        Ok(Some(BookFile {
            name,
            is_table: path
                .extension()
                .is_some_and(|end| end == "csv" || end == "tsv"),
            may_be_blank: false,
            reader: RowReader::new(file, options),
            meter: Meter::with("reading", Progress::of_bytes("reading", len), len),
        }))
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

/// A file that is being read.
pub struct BookFile<'f, R> {
    pub name: String,
    is_table: bool,
    /// Set if JSON Lines without a row are accepted. A failed export leaves the same, so something else must show that none is missing.
    pub may_be_blank: bool,
    reader: RowReader<'f, R, File>,
    meter: Meter,
}

impl<R: Row> BookFile<'_, R> {
    /// Returns the next readable rows, or `None` at the end.
    pub fn next_rows(&mut self) -> Result<Option<Vec<R>>> {
        self.meter
            .at(self.reader.input().stream_position().unwrap_or_default());
        let rows = self.reader.next_rows();
        rows.map_err(|error| Failure::usage(format!("{}: {error}", self.name)))
    }

    pub fn refuse(&mut self, line: usize, detail: String) {
        self.reader.problems().add(Problem::new(line, detail));
    }

    /// Fails if the file is empty, or if a row was unreadable or refused. Otherwise, returns the name of the file.
    pub fn finish(mut self) -> Result<String> {
        if self.reader.is_blank() && (self.is_table || !self.may_be_blank) {
            return Err(Failure::usage(format!(
                "{} is empty: export it again. A file without rows must be CSV with its heading",
                self.name
            )));
        }
        fail_if_any(
            &self.name,
            std::mem::take(self.reader.problems()),
            Exit::Usage,
        )?;
        Ok(self.name)
    }
}

/// Fails with the `problems` of the file `name`, if there are any.
pub fn fail_if_any(name: &str, mut problems: Unreadable, exit: Exit) -> Result {
    if problems.count == 0 {
        return Ok(());
    }
    problems.problems.sort_by_key(|problem| problem.line);
    Err(Failure::new(exit, message(name, &problems)))
}

/// Shows progress: as a bar on a terminal, and otherwise as lines for a log.
pub struct Meter {
    label: &'static str,
    bar: Progress,
    total: u64,
    logged: Instant,
}

impl Meter {
    pub fn new(label: &'static str, total: u64) -> Meter {
        Meter::with(label, Progress::new(label, total), total)
    }

    fn with(label: &'static str, bar: Progress, total: u64) -> Meter {
        Meter {
            label,
            bar,
            total,
            logged: Instant::now(),
        }
    }

    pub fn at(&mut self, done: u64) {
        self.bar.at(done);
        if !self.bar.is_shown() && self.logged.elapsed() >= LOG_PACE {
            self.logged = Instant::now();
            note(&format!(
                "{}: {} %",
                self.label,
                done * 100 / self.total.max(1)
            ));
        }
    }
}

/// Returns the time of this machine, in nanoseconds since 1970.
pub fn now_ns() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, nanos)
}
