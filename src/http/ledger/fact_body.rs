//! The form of a fact in the feed and in histories.

use std::collections::BTreeMap;

use quorate_client::api::history::{self, FieldValues, ObjectChange};
use quorate_client::api::transfers::ArchivedIn;
use quorate_machine::Freeze;
use quorate_machine::calendar::rfc3339;
use quorate_machine::kinds::{Dispute, Status};
use quorate_storage::state::{
    Effect, Fact, HoldEffect, Known, NewPosting, Object, ReadFault, Reading,
};

use crate::ledger::metadata::metadata_pairs;
use crate::ledger::transfer_row::transfer_body;

/// Name of the event for a close.
pub const CLOSE: &str = "close";
/// Name of the event for the digest of a close.
pub const DIGEST: &str = "digest";
/// Name of the event for the time zone that an existing ledger gets.
pub const TIME_ZONE: &str = "time_zone";

const LEDGER: &str = "ledger";
const ACCOUNT: &str = "account";
const TRANSFER: &str = "transfer";

/// Returns `facts` as responses show them.
pub fn fact_bodies(
    reading: &Reading<'_>,
    facts: Vec<Fact>,
) -> Result<Vec<history::Fact>, ReadFault> {
    let (mut scales, mut bodies) = (BTreeMap::new(), Vec::with_capacity(facts.len()));
    for fact in facts {
        let ledger = &fact.object.ledger;
        if !scales.contains_key(ledger) {
            let row = reading.ledger(ledger)?;
            scales.insert(ledger.clone(), row.map_or(0, |row| row.scale));
        }
        let mut draft = Draft {
            body: history::Fact::default(),
            scale: scales[ledger],
        };
        draft.describe(fact);
        bodies.push(draft.body);
    }
    Ok(bodies)
}

/// Returns the name of the event.
pub fn event_name(fact: &Fact) -> &'static str {
    match &fact.effect {
        Effect::NewLedger { .. } => LEDGER,
        Effect::TimeZone(_) => TIME_ZONE,
        Effect::Close { .. } => CLOSE,
        Effect::Digest(_) => DIGEST,
        Effect::NewAccount { .. } => ACCOUNT,
        Effect::Archived(_) if fact.at == fact.object.origin => ACCOUNT,
        Effect::AccountChanged { .. }
        | Effect::CreditLimit { .. }
        | Effect::Limits { .. }
        | Effect::Freeze { .. }
        | Effect::Archived(_) => "account_changed",
        Effect::NewTransfer(posting) => posting.row.kind().name(),
        Effect::Metadata(_) | Effect::Dispute { .. } | Effect::Nothing => "transfer_changed",
        Effect::Expiry(_) => "expired",
    }
}

struct Draft {
    body: history::Fact,
    scale: u8,
}

impl Draft {
    fn describe(&mut self, fact: Fact) {
        self.body.id = fact.at.to_string();
        event_name(&fact).clone_into(&mut self.body.kind);
        self.body.time = rfc3339(fact.time_ns);
        self.body.author = self.known("author", fact.author).flatten();
        let (mut before, mut after) = (FieldValues::default(), FieldValues::default());
        let is_new = fact.at == fact.object.origin;
        let kind = match fact.effect {
            Effect::NewLedger {
                asset,
                scale,
                time_zone,
            } => {
                (after.asset, after.scale, after.time_zone) = (Some(asset), Some(scale), time_zone);
                LEDGER
            }
            Effect::TimeZone(name) => {
                after.time_zone = Some(name);
                LEDGER
            }
            Effect::Close {
                earlier,
                before: day,
                time_zone,
            } => {
                before.closed_before = earlier.map(|day| day.to_string());
                (after.closed_before, after.time_zone) = (Some(day.to_string()), time_zone);
                LEDGER
            }
            Effect::Digest(sha256) => {
                after.digest = Some(hex::encode(sha256));
                LEDGER
            }
            Effect::NewAccount {
                code,
                limits,
                credit_limit,
                metadata,
            } => {
                after.limits = Some(limits.into());
                after.normal_side = Some(limits.normal_side().name().to_owned());
                (after.code, after.credit_limit) = (Some(code), credit_limit);
                (after.closed, after.frozen) = (Some(false), Some(freeze_name(None)));
                after.metadata = Some(metadata_pairs(&metadata));
                ACCOUNT
            }
            Effect::AccountChanged {
                metadata,
                was_closed,
                is_closed,
            } => {
                if metadata[0] != metadata[1] {
                    [before.metadata, after.metadata] = pairs_of(metadata);
                }
                if was_closed != Known::Is(is_closed) {
                    before.closed = self.known("before.closed", was_closed);
                    after.closed = Some(is_closed);
                }
                ACCOUNT
            }
            Effect::CreditLimit {
                before: old,
                after: new,
            } => {
                before.credit_limit = self.known("before.credit_limit", old).flatten();
                after.credit_limit = Some(new);
                ACCOUNT
            }
            Effect::Limits {
                before: old,
                after: new,
            } => {
                (before.limits, after.limits) = (Some(old.into()), Some(new.into()));
                ACCOUNT
            }
            Effect::Freeze {
                before: old,
                after: new,
            } => {
                before.frozen = self.known("before.frozen", old).map(freeze_name);
                after.frozen = Some(freeze_name(new));
                ACCOUNT
            }
            Effect::Metadata(metadata) => {
                [before.metadata, after.metadata] = pairs_of(metadata);
                TRANSFER
            }
            Effect::Dispute {
                before: old,
                after: new,
            } => {
                before.dispute = self.known("before.dispute", old).map(dispute_name);
                after.dispute = Some(dispute_name(new));
                TRANSFER
            }
            Effect::NewTransfer(posting) => return self.add_transfer(fact.object, *posting),
            Effect::Expiry(effect) => return self.add_hold(fact.object, effect),
            Effect::Archived(archived) => {
                self.body.unknown.push("changes".to_owned());
                self.body.archived = Some(ArchivedIn {
                    file: archived.file,
                    hash: hex::encode(archived.hash),
                });
                return;
            }
            Effect::Nothing => return,
        };
        self.add(kind, fact.object, (!is_new).then_some(before), after);
    }

    fn add_transfer(&mut self, object: Object, posting: NewPosting) {
        let kind = posting.row.kind();
        let has_earlier = posting.row.step.as_ref().and_then(|step| step.step.of());
        let new = transfer_body(posting.row, posting.note);
        let mut after = FieldValues::default();
        (after.kind, after.status) = (Some(kind.name().to_owned()), Some(new.status.into()));
        after.debit_account = Some(new.debit_account);
        after.credit_account = Some(new.credit_account);
        (after.amount, after.code) = (Some(new.amount), Some(new.code));
        (after.remaining, after.expires_at) = (new.remaining, new.expires_at);
        // A hold keeps its id without its period file.
        let hold = posting.hold.as_ref().map(|(hold, _)| &hold.id);
        after.of = hold.filter(|id| !id.is_empty()).cloned().or(new.of_id);
        if has_earlier.is_some() && after.of.is_none() {
            self.body.unknown.push("after.of".to_owned());
        }
        (after.keep, after.name, after.part_of) = (new.keep, new.name, new.part_of);
        after.role = new.role.map(String::from);
        after.change = new.change;
        [after.linked, after.forced, after.reversal, after.excess] =
            [new.linked, new.forced, new.reversal, new.excess].map(|is_set| is_set.then_some(true));
        if posting.is_chargeback {
            after.dispute = Some(dispute_name(Some(Dispute::Open)));
        }
        after.metadata = new.metadata;
        self.add(TRANSFER, object, None, after);
        if let Some((hold, effect)) = posting.hold {
            self.add_hold(hold, effect);
        }
    }

    fn add_hold(
        &mut self,
        hold: Object,
        HoldEffect {
            held,
            left,
            old_end_ns,
        }: HoldEffect,
    ) {
        let (mut before, mut after) = (FieldValues::default(), FieldValues::default());
        if let Some(how) = left.ended {
            before.status = Some(Status::Held.name().to_owned());
            after.status = Some(how.name().to_owned());
        }
        before.remaining = self.known("before.remaining", held);
        after.remaining = Some(left.amount);
        if let Some(ends_ns) = left
            .adjusted_end_ns
            .filter(|ends_ns| *ends_ns != old_end_ns)
        {
            before.expires_at = (old_end_ns != 0).then(|| rfc3339(old_end_ns));
            after.expires_at = Some(rfc3339(ends_ns));
        }
        self.add(TRANSFER, hold, Some(before), after);
    }

    fn add(&mut self, kind: &str, object: Object, before: Option<FieldValues>, after: FieldValues) {
        let mut change = ObjectChange::default();
        kind.clone_into(&mut change.object);
        if object.id.is_empty() {
            self.body.unknown.push("id".to_owned());
        } else {
            change.id = Some(object.id);
        }
        (change.origin, change.ledger) = (object.origin.to_string(), object.ledger);
        (change.scale, change.before, change.after) = (self.scale, before, after);
        self.body.changes.push(change);
    }

    /// Returns a value, or else lists its `name` as unknown.
    fn known<T>(&mut self, name: &str, value: Known<T>) -> Option<T> {
        match value {
            Known::Is(value) => Some(value),
            Known::Unknown => {
                self.body.unknown.push(name.to_owned());
                None
            }
        }
    }
}

fn pairs_of(metadata: [String; 2]) -> [Option<BTreeMap<String, String>>; 2] {
    metadata.map(|text| Some(metadata_pairs(&text)))
}

fn freeze_name(freeze: Option<Freeze>) -> String {
    freeze.map_or("none", Freeze::name).to_owned()
}

fn dispute_name(state: Option<Dispute>) -> String {
    state.map_or("withdrawn", Dispute::name).to_owned()
}
