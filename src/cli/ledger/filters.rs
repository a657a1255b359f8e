//! The options that the lists of transfers and of transactions share.

use clap::{Args, ValueEnum};
use quorate_client::transactions::{Side, TransferKind, TransferQuery, TransferStatus};
use quorate_machine::zone::Zone;

use crate::cli::arguments::{check_once, checked_id};
use crate::cli::changes::pair;
use crate::cli::output::Result;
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
    #[arg(long, value_enum)]
    pub kind: Option<ListedKind>,
    /// Only those that have this status now.
    #[arg(long, value_enum)]
    pub status: Option<Status>,
    /// Only those that the token with this name has posted.
    #[arg(long, value_name = "NAME")]
    author: Option<String>,
    /// Only those that were forced.
    #[arg(long)]
    forced: bool,
    /// Only those with this code.
    #[arg(long)]
    code: Option<u32>,
    /// Only those from this time or date on.
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Only those before this time or date.
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    /// Compare --from and --to with another time than that of posting.
    #[arg(long, value_enum)]
    pub by: Option<By>,
    #[command(flatten)]
    zone: ZoneOption,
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

/// The kind of a transfer.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum ListedKind {
    Transfer,
    Hold,
    Capture,
    Void,
    Refund,
}

/// The status of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Status {
    Posted,
    Held,
    Captured,
    Voided,
    Expired,
    Refused,
}

impl Filters {
    /// Returns the search that the options describe.
    pub fn query(&self) -> Result<TransferQuery> {
        check_once("metadata", self.metadata.iter().map(|(name, _)| name))?;
        let all = TransferQuery::default();
        let mut query = match self.kind {
            None => all,
            Some(ListedKind::Transfer) => all.ordinary(),
            Some(ListedKind::Hold) => all.kind(TransferKind::Hold),
            Some(ListedKind::Capture) => all.kind(TransferKind::Capture),
            Some(ListedKind::Void) => all.kind(TransferKind::Void),
            Some(ListedKind::Refund) => all.kind(TransferKind::Refund),
        };
        if let Some(status) = self.status {
            query = query.status(match status {
                Status::Posted => TransferStatus::Posted,
                Status::Held => TransferStatus::Held,
                Status::Captured => TransferStatus::Captured,
                Status::Voided => TransferStatus::Voided,
                Status::Expired => TransferStatus::Expired,
                Status::Refused => TransferStatus::Refused,
            });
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

    /// Returns the time zone of the dates, unless each ledger has its own.
    pub fn time_zone(&self) -> Option<Zone> {
        self.zone.time_zone
    }
}
