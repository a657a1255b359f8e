//! The options that the lists of transfers and of transactions share.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use quorate_client::transactions::{Dispute, Side, TransferKind, TransferQuery, TransferStatus};
use quorate_machine::bound;
use quorate_machine::kinds::{Kind, Status};

use crate::cli::arguments::{check_once, checked_id};
use crate::cli::changes::pair;
use crate::cli::output::{Failure, Result};
use crate::cli::past::{By, ZoneOption};

/// The filters and the order of a list.
#[derive(Debug, Args)]
pub struct Filters {
    /// Only those of this account.
    #[arg(long, value_parser = checked_id)]
    account: Option<String>,
    /// Only those that debit the account, or only those that credit it.
    #[arg(long, value_enum, requires = "account")]
    side: Option<ListedSide>,
    /// Only those of this ledger.
    #[arg(long, value_parser = checked_id)]
    ledger: Option<String>,
    /// Only those with an account whose id begins with this text.
    #[arg(long, value_parser = checked_id)]
    prefix: Option<String>,
    /// Only those with this metadata. The option can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    pub metadata: Vec<(String, String)>,
    /// Only those of this kind.
    #[arg(long, value_parser = kinds())]
    pub kind: Option<Kind>,
    /// Only those that have this status.
    #[arg(long, value_parser = statuses())]
    pub status: Option<Status>,
    /// Show the list after this recent log entry, such as the index of an account.
    #[arg(long, value_name = "INDEX")]
    at_index: Option<u64>,
    /// Only those that the token with this name has posted.
    #[arg(long, value_name = "NAME")]
    author: Option<String>,
    /// Only those that were forced.
    #[arg(long)]
    forced: bool,
    /// Only chargebacks whose dispute has this state.
    #[arg(long, value_enum, value_name = "STATE")]
    dispute: Option<ListedDispute>,
    /// Only those with this code.
    #[arg(long)]
    code: Option<u32>,
    /// Only those that were posted from this time on. A day needs --by date.
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Only those that were posted before this time. A day needs --by date.
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    /// Compare the days in --from and --to with the date of each transfer.
    #[arg(long, value_enum)]
    pub by: Option<By>,
    #[command(flatten)]
    pub zone: ZoneOption,
    /// List the newest first.
    #[arg(long)]
    newest_first: bool,
}

/// The side of an account in a transfer.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum ListedSide {
    Debit,
    Credit,
}

/// The state of the dispute about a chargeback.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum ListedDispute {
    Open,
    Won,
    Lost,
    Any,
}

fn kinds() -> impl TypedValueParser<Value = Kind> {
    PossibleValuesParser::new(Kind::NAMES).map(|name| Kind::named(&name).expect("a possible value"))
}

fn statuses() -> impl TypedValueParser<Value = Status> {
    PossibleValuesParser::new(Status::NAMES)
        .map(|name| Status::named(&name).expect("a possible value"))
}

impl Filters {
    /// Returns the search that the options describe.
    pub fn query(&self) -> Result<TransferQuery> {
        check_once("metadata", self.metadata.iter().map(|(name, _)| name))?;
        if self.by.is_none() {
            for text in self.from.iter().chain(&self.to) {
                bound::check_in_list(text, self.zone.time_zone, "--by date")
                    .map_err(Failure::usage)?;
            }
        }
        let all = TransferQuery::default();
        let mut query = match self.kind.map(TransferKind::of) {
            None => all,
            Some(None) => all.ordinary(),
            Some(Some(kind)) => all.kind(kind),
        };
        if let Some(status) = self.status {
            query = query.status(TransferStatus::of(status));
        }
        if let Some(index) = self.at_index {
            query = query.at_index(index);
        }
        if let Some(id) = &self.account {
            query = query.account(id);
        }
        if let Some(side) = self.side {
            query = query.side(match side {
                ListedSide::Debit => Side::Debit,
                ListedSide::Credit => Side::Credit,
            });
        }
        if let Some(id) = &self.ledger {
            query = query.ledger(id);
        }
        if let Some(prefix) = &self.prefix {
            query = query.prefix(prefix);
        }
        for (name, value) in &self.metadata {
            query = query.metadata(name, value);
        }
        if let Some(name) = &self.author {
            query = query.author(name);
        }
        if self.forced {
            query = query.forced();
        }
        query = match self.dispute {
            Some(ListedDispute::Open) => query.dispute(Dispute::Open),
            Some(ListedDispute::Won) => query.dispute(Dispute::Won),
            Some(ListedDispute::Lost) => query.dispute(Dispute::Lost),
            Some(ListedDispute::Any) => query.chargebacks(),
            None => query,
        };
        if let Some(code) = self.code {
            query = query.code(code);
        }
        if let Some(time) = &self.from {
            query = query.from(time.as_str());
        }
        if let Some(time) = &self.to {
            query = query.to(time.as_str());
        }
        if let Some(By::Date) = self.by {
            query = query.by_date();
        }
        if let Some(zone) = self.zone.time_zone {
            query = query.time_zone(zone.name());
        }
        if self.newest_first {
            query = query.newest_first();
        }
        Ok(query)
    }
}
