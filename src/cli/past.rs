//! The options `--at`, `--from`, `--to`, `--by` and `--time-zone`, and the closed days of a ledger.

use clap::{Args, ValueEnum};
use quorate_client::books::LedgerClose;
use quorate_client::ledgers::path;
use quorate_client::{Ask, Error};
use quorate_machine::bound;
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;

use super::Global;
use super::format::decode;
use super::output::{Failure, Result};

/// The value that says when a transfer counts.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum By {
    /// The metadata `date` (YYYY-MM-DD), or else the day of posting.
    Date,
}

/// Selects past balances.
#[derive(Debug, Args)]
pub struct PastFlags {
    /// Show the balances of the dates before this day, or of what was posted before this time.
    #[arg(long, value_name = "DAY|TIME")]
    pub at: Option<String>,
    /// A day implies it.
    #[arg(long, value_enum, requires = "at", hide = true)]
    by: Option<By>,
    #[command(flatten)]
    zone: ZoneOption,
}

impl PastFlags {
    /// Adds the parameters of these options to the request `ask`.
    pub fn of(&self, ask: Ask) -> Ask {
        let at = [("at", self.at.as_deref())];
        self.zone.of(ask.bounds(&at, self.by.is_some()))
    }
}

/// The period of a report.
#[derive(Debug, Args)]
pub struct ReportPeriod {
    /// The first date, or the first time of posting [default: the beginning of the ledger].
    #[arg(long, value_name = "DAY|TIME")]
    from: Option<String>,
    /// The end, which is excluded. It is a day if --from is one.
    #[arg(long, value_name = "DAY|TIME")]
    to: Option<String>,
    /// Go by date also without --from and --to. A day in either implies it.
    #[arg(long, value_enum)]
    by: Option<By>,
    #[command(flatten)]
    zone: ZoneOption,
}

impl ReportPeriod {
    /// Returns whether the transfers count by their dates.
    pub fn is_by_date(&self) -> bool {
        self.by.is_some() || bound::is_by_date(self.bounds().map(|(_, text)| text))
    }

    /// Adds the parameters of these options to the request `ask`.
    pub fn of(&self, ask: Ask) -> Result<Ask> {
        if self.is_by_date() {
            self.check_days()?;
        }
        let bounds = [("from", self.from.as_deref()), ("to", self.to.as_deref())];
        Ok(self.zone.of(ask.bounds(&bounds, self.by.is_some())))
    }

    /// Returns the given options with their values.
    fn bounds(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let options = [("--from", &self.from), ("--to", &self.to)].into_iter();
        options.filter_map(|(option, text)| Some((option, text.as_deref()?)))
    }

    fn check_days(&self) -> Result {
        if let Some((option, _)) = self.bounds().find(|(_, text)| Day::parse(text).is_none()) {
            return Err(Failure::usage(format!(
                "{option} must be a date, such as 2026-01-31: write both bounds as days, or both as times and without --by date"
            )));
        }
        if self.to.is_some() && self.to < self.from {
            return Err(Failure::usage("--to is earlier than --from"));
        }
        Ok(())
    }
}

/// Selects the time zone of days.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct ZoneOption {
    /// The time zone of the days of posting, such as Europe/Berlin [default: that of the ledger].
    #[arg(long, value_name = "NAME", value_parser = zone)]
    pub time_zone: Option<Zone>,
}

/// Parses the name of a time zone.
pub fn zone(name: &str) -> Result<Zone, &'static str> {
    Zone::parse(name).ok_or("not a time zone such as Europe/Berlin")
}

impl ZoneOption {
    /// Adds the parameter of this option to the request `ask`.
    pub fn of(self, ask: Ask) -> Ask {
        ask.param("time_zone", self.time_zone.map(Zone::name))
    }
}

/// Reads the time zone and the last close of `ledger`. Returns `None` if the nodes refuse the request.
pub async fn read_close(global: &Global, ledger: &str) -> Result<Option<LedgerClose>> {
    let (client, ask) = (
        global.client()?,
        global.read(&path("ledgers", ledger, "/close")),
    );
    match global.try_ask(&client, &ask).await {
        Ok(answer) => decode(&answer).map(Some),
        Err(Error::Rejection(_)) => Ok(None),
        Err(error) => Err(Failure::of(error, &client)),
    }
}

/// Returns whether `ledger` has its time zone, so that no day of posting can move any more.
pub async fn has_time_zone(global: &Global, ledger: &str) -> Result<bool> {
    let close = read_close(global, ledger).await?;
    Ok(close.is_some_and(|close| close.has_time_zone))
}

/// The closed days of a ledger.
#[derive(Clone, Copy, Debug)]
pub struct ClosedDays {
    /// The first open day.
    pub before: Day,
    /// Set once their sums are stored.
    pub is_complete: bool,
}

impl ClosedDays {
    /// Reads the closed days of `ledger`. It has none if it was never closed, or if the nodes refuse the request.
    pub async fn read(global: &Global, ledger: &str) -> Result<Option<ClosedDays>> {
        let Some(close) = read_close(global, ledger).await? else {
            return Ok(None);
        };
        let before = close.before.as_deref().and_then(Day::parse);
        Ok(before.map(|before| ClosedDays {
            before,
            is_complete: close.complete,
        }))
    }
}
