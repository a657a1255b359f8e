//! Tells the wrong transfers from the good ones, and from their reversals.

use clap::Args;
use quorate_client::api::transfers::TransferBody;
use quorate_machine::bound::parse_moment;
use quorate_machine::calendar::parse_time;

use crate::cli::output::{Failure, Result};

/// The beginning of the ids that this command chooses.
pub const UNDO_PREFIX: &str = "undo-";
/// The metadata of an undo that names the wrong transaction.
pub const UNDO_OF: &str = "undo_of";
/// The metadata of an undo that names the author of that transaction.
pub const UNDO_AUTHOR: &str = "undo_author";
/// The metadata of a wrong transfer with the index of its [`Mark`](super::plan::Mark).
pub const UNDO_INDEX: &str = "undo_index";

/// A token, and the period in which its transfers are wrong.
#[derive(Debug, Args)]
pub struct Incident {
    /// The name of the token. It can be revoked.
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub author: String,
    /// The beginning of the period: a time of posting, such as 2026-03-02T14:03:00Z.
    #[arg(long = "from", value_name = "TIME", value_parser = parse_moment)]
    pub from_ns: u64,
    /// The end of the period, which is excluded.
    #[arg(long = "to", value_name = "TIME", value_parser = parse_moment)]
    pub to_ns: u64,
}

impl Incident {
    /// Fails if the period is empty.
    pub fn check(&self) -> Result {
        if self.from_ns >= self.to_ns {
            return Err(Failure::usage("--from must be before --to"));
        }
        Ok(())
    }

    /// Returns whether `transfer` is wrong. A token can undo its own transfers, and those reversals
    /// are not wrong even within the period.
    pub fn contains(&self, transfer: &TransferBody) -> bool {
        let period = self.from_ns..self.to_ns;
        transfer.author.as_ref() == Some(&self.author)
            && transfer.refusal.is_none()
            && parse_time(&transfer.created_at).is_some_and(|time| period.contains(&time))
            && undone_author(transfer) != Some(&self.author)
    }
}

/// If this command has posted `transfer`, returns the author of the wrong transaction.
pub fn undone_author(transfer: &TransferBody) -> Option<&String> {
    let author = transfer.metadata.as_ref()?.get(UNDO_AUTHOR)?;
    transfer.id.starts_with(UNDO_PREFIX).then_some(author)
}

/// If this command has posted `transfer`, returns the id of the wrong transaction.
pub fn undone_transaction(transfer: &TransferBody) -> Option<&String> {
    undone_author(transfer).and(transfer.metadata.as_ref()?.get(UNDO_OF))
}

/// Returns the name of the posting that takes `adjustment` back. Unlike a refund, that posting cannot refer to it, but only to its hold.
pub fn undo_name(adjustment: &TransferBody) -> String {
    format!(
        "{UNDO_PREFIX}{}-{}",
        adjustment.created_index, adjustment.seq
    )
}

/// Returns whether the mark of `transfer` shows that its undo has counted `refund`.
pub fn is_marked_for(transfer: &TransferBody, refund: &TransferBody) -> bool {
    let mark = transfer
        .metadata
        .as_ref()
        .and_then(|pairs| pairs.get(UNDO_INDEX));
    mark.and_then(|index| index.parse().ok()) >= Some(refund.created_index)
}
