//! The conditions of a list that go beyond account, ledger, time and metadata, and where their
//! transfers are found.

use quorate_client::api::schema;
use quorate_machine::{Fault, metadata};
use quorate_storage::state::{Inheritance, Recorded, Source, TransferRow, View};

use crate::access::Caller;
use crate::core::{Code, Params};
use crate::ledger::transfer_row::{Status, is_seen};
use crate::openapi::Operation;

/// Names of the parameters.
pub const NARROWING: [&str; 5] = ["status", "kind", "prefix", "author", "forced"];
/// Name of the parameter that lets later steps inherit metadata.
pub const INHERIT: &str = "inherit";
const ORDINARY: &str = "transfer";
const KINDS: &[&str; 5] = &[ORDINARY, "hold", "capture", "void", "refund"];

/// The elements of a list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Listed {
    /// Transfers, by default those that moved money.
    #[default]
    Transfers,
    /// Transactions of which a posting meets the conditions.
    Transactions,
}

/// The conditions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Narrowing {
    pub listed: Listed,
    pub status: Option<Status>,
    kind: Option<&'static str>,
    /// One of the accounts has an id with this beginning.
    pub prefix: Option<String>,
    pub author: Option<String>,
    is_forced: bool,
    /// Later steps count as if they had the metadata of their earlier transfers.
    pub inherits: bool,
}

impl Narrowing {
    /// Describes the parameters in [`NARROWING`].
    pub fn describe(operation: Operation) -> Operation {
        operation
            .query("status", "Only those with this status when the page is read. `held`, `captured`, `voided` and `expired` select holds.", schema::one_of(Status::NAMES))
            .query("kind", "Only those of this kind. `transfer` is an ordinary one.", schema::one_of(KINDS))
            .query("prefix", "Only those with an account whose id starts with this prefix.", schema::id())
            .query("author", "Only those that the token with this name has posted.", schema::text())
            .query("forced", "Only those that were forced.", schema::one_of(&["true"]))
    }

    /// Reads the parameters in [`NARROWING`] and [`INHERIT`].
    pub fn read(params: &mut Params<'_>, listed: Listed) -> Narrowing {
        let inherits = params.choice(
            INHERIT,
            Code::InvalidValue,
            &["false", "true"],
            [false, true],
        );
        Narrowing {
            listed,
            status: params.choice("status", Code::InvalidValue, Status::NAMES, Status::ALL),
            kind: params.choice("kind", Code::InvalidValue, KINDS, *KINDS),
            prefix: params.id("prefix").map(Into::into),
            author: params.get("author").map(Into::into),
            is_forced: params
                .choice("forced", Code::InvalidValue, &["true"], [()])
                .is_some(),
            inherits: inherits.unwrap_or(listed == Listed::Transactions),
        }
    }

    /// Returns whether there is no condition besides the status.
    pub fn has_only_status(&self) -> bool {
        *self
            == Narrowing {
                status: self.status,
                ..Narrowing::default()
            }
    }

    /// Returns whether the list can have transfers that moved no money.
    pub fn recorded(&self) -> Recorded {
        match self.status {
            Some(Status::Posted) => Recorded::Posted,
            None if !self.inherits && !matches!(self.kind, Some("hold" | "void")) => {
                Recorded::Posted
            }
            _ => Recorded::All,
        }
    }

    /// Returns sources that each have all transfers of the list. `wanted` has the pairs of metadata.
    pub fn sources(&self, view: &View, wanted: &str) -> Result<Vec<Source>, Fault> {
        let mut sources = Vec::new();
        sources.extend(self.is_forced.then_some(Source::Forced));
        sources.extend(match self.status {
            None | Some(Status::Posted) => None,
            Some(Status::Refused) => Some(Source::Refused),
            Some(Status::Held) => Some(Source::Held),
            Some(Status::Expired) => Some(Source::Expired),
            Some(Status::Captured | Status::Voided) => Some(Source::Kind("hold")),
        });
        // The lists of pairs have no refusals.
        if self.status != Some(Status::Refused) {
            for pair in metadata::pairs(wanted) {
                sources.push(if self.inherits {
                    view.source_of_inherited(pair)?
                } else {
                    Source::Pair(pair.to_owned())
                });
            }
        }
        sources.extend(self.kind.filter(|kind| *kind != ORDINARY).map(Source::Kind));
        if let Some(prefix) = &self.prefix {
            sources.extend(view.source_of_prefix(prefix)?);
        }
        sources.extend(self.author.clone().map(Source::Author));
        Ok(sources)
    }

    /// Returns for each of `rows` whether it meets the conditions and has the `wanted` metadata.
    pub fn judge(
        &self,
        view: &View,
        caller: &Caller,
        wanted: &str,
        rows: &[TransferRow],
    ) -> Result<Vec<bool>, Fault> {
        let mut verdicts = Vec::from_iter(rows.iter().map(|row| self.accepts(row, wanted)));
        if self.author.is_some() {
            let authors = view.authors(&Vec::from_iter(rows.iter().map(|row| row.position)))?;
            verdicts
                .iter_mut()
                .zip(authors)
                .for_each(|(verdict, author)| *verdict &= author == self.author);
        }
        // A fee does not make a capture an ordinary payment.
        let skips_parts = self.listed == Listed::Transactions && self.kind == Some(ORDINARY);
        if self.is_forced || skips_parts {
            for (verdict, note) in verdicts.iter_mut().zip(view.notes(rows)?) {
                *verdict &= (note.label.is_forced || !self.is_forced)
                    && (note.part_of.is_none() || !skips_parts);
            }
        }
        if self.inherits {
            let is_seen = |row: &TransferRow| is_seen(caller, row);
            let mut inheritance = Inheritance::new(view, wanted, &is_seen);
            for (verdict, row) in verdicts.iter_mut().zip(rows) {
                *verdict = *verdict && inheritance.matches(row)?;
            }
        }
        Ok(verdicts)
    }

    fn accepts(&self, row: &TransferRow, wanted: &str) -> bool {
        let kind = row
            .step
            .as_ref()
            .and_then(|step| step.step.name())
            .unwrap_or(ORDINARY);
        let is_of_transactions = self.listed == Listed::Transactions;
        let has_status = match (self.status, Status::of(row)) {
            (Some(Status::Voided), _) if kind != "hold" => false,
            (Some(wanted), own) => wanted == own,
            (None, Status::Refused) => is_of_transactions && wanted.is_empty(),
            (None, own) => own == Status::Posted || self.recorded() == Recorded::All,
        };
        let has_prefix = |prefix| {
            row.debit_account.starts_with(prefix) || row.credit_account.starts_with(prefix)
        };
        has_status
            && self.kind.is_none_or(|wanted| wanted == kind)
            && self.prefix.as_deref().is_none_or(has_prefix)
    }
}
