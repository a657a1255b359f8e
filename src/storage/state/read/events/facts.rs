//! Facts: what a record of the ledger has set, what it has replaced, when, and by whom.
//!
//! A fact follows from records and from rows that are written once, so it never changes. It uses nothing that archiving
//! drops, even while a node still has that. Otherwise, two nodes would disagree.

use quorate_machine::change_index::{IndexedChange, Subject};
use quorate_machine::closes::{
    Boundary, CloseDigest, parse_boundary_key, parse_digest_key, parse_zone_key,
};
use quorate_machine::day::Day;
use quorate_machine::hold_state::HoldChange;
use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::kinds::Dispute;
use quorate_machine::notes::{ByPosition, Note};
use quorate_machine::store::{FROZEN, HAS_ADDED_LIMITS, parse_amount, parse_mark, parse_row};
use quorate_machine::{
    AccountRecord, ChangeRecord, Changed, FoundHold, Freeze, Left, Limits, Position, Record, Step,
    StepRecord, original_limit_key, original_metadata_key, since,
};

use crate::state::archive::rows::Found;
use crate::state::db::Table;
use crate::state::db::layout::next_position;
use crate::state::read::journal::provenance::Known;
use crate::state::read::reading::Reading;
use crate::state::read::{Order, TransferRow};
use crate::state::read_fault::{Archived, ReadFault};

/// The ledger, the account or the transfer that a record creates or changes.
#[derive(Clone, Debug)]
pub struct Object {
    /// It is empty for a transfer whose id is only in a missing period file.
    pub id: String,
    /// Position of the record that has created it.
    pub origin: Position,
    /// Id of its ledger.
    pub ledger: String,
}

/// One record of the ledger.
#[derive(Clone, Debug)]
pub struct Fact {
    /// Its position in the journal.
    pub at: Position,
    /// Log time of its entry, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Expiries and requests without a credential have none.
    pub author: Known<Option<String>>,
    /// What it creates or changes.
    pub object: Object,
    /// The change.
    pub effect: Effect,
}

/// The change that one record of the journal makes to a ledger, an account or a transfer.
#[derive(Clone, Debug)]
pub enum Effect {
    /// A ledger was created.
    NewLedger {
        /// Code of its asset.
        asset: String,
        /// Number of decimal places in its amounts.
        scale: u8,
        /// Name of its time zone, if it has one from the start.
        time_zone: Option<String>,
    },
    /// An existing ledger has got this time zone.
    TimeZone(String),
    /// Days of a ledger were closed.
    Close {
        /// The first open day until this close.
        earlier: Option<Day>,
        /// The first open day from now on.
        before: Day,
        /// Set if the close has fixed the time zone.
        time_zone: Option<String>,
    },
    /// A close has got this digest.
    Digest([u8; 32]),
    /// An account was created.
    NewAccount {
        /// Its kind, chosen by the client.
        code: u32,
        /// The limits on its balance.
        limits: Limits,
        /// Its first credit limit.
        credit_limit: Option<u128>,
        /// Its first metadata.
        metadata: String,
    },
    /// An account was closed or opened again, or has got other metadata.
    AccountChanged {
        /// The metadata before and after.
        metadata: [String; 2],
        /// Whether it was closed before.
        was_closed: Known<bool>,
        /// Whether it is closed afterwards.
        is_closed: bool,
    },
    /// An account has got another credit limit.
    CreditLimit {
        /// The replaced limit.
        before: Known<Option<u128>>,
        /// The new limit.
        after: u128,
    },
    /// An account has got more limits.
    Limits {
        /// The limits until then.
        before: Limits,
        /// The limits afterwards.
        after: Limits,
    },
    /// An account was frozen or thawed.
    Freeze {
        /// The replaced freeze.
        before: Known<Option<Freeze>>,
        /// The new freeze.
        after: Option<Freeze>,
    },
    /// The record of an account is in a period file that this node cannot reach.
    Archived(Archived),
    /// A transfer was posted.
    NewTransfer(Box<NewPosting>),
    /// The metadata of a transfer before and after.
    Metadata([String; 2]),
    /// `None` stands for a chargeback that is withdrawn.
    Dispute {
        /// The replaced state of the dispute.
        before: Known<Option<Dispute>>,
        /// Its new state.
        after: Option<Dispute>,
    },
    /// A hold has expired.
    Expiry(HoldEffect),
    /// The record repeats the state of a dispute, or is about a refund that has none.
    Nothing,
}

/// A transfer as it was posted.
#[derive(Clone, Debug)]
pub struct NewPosting {
    /// The transfer.
    pub row: TransferRow,
    /// Its name, role and other terms.
    pub note: Note,
    /// Whether it has opened a dispute.
    pub is_chargeback: bool,
    /// The open hold that a step refers to, and what becomes of it.
    pub hold: Option<(Object, HoldEffect)>,
}

/// The effect of a step or an expiry on its hold.
#[derive(Clone, Copy, Debug)]
pub struct HoldEffect {
    /// The amount that was held until then.
    pub held: Known<u128>,
    /// What is held afterwards, or how the hold has ended.
    pub left: Left,
    /// The log time at which it was to end until then, or 0.
    pub old_end_ns: u64,
}

impl HoldEffect {
    fn new(held: Known<u128>, change: &HoldChange) -> HoldEffect {
        HoldEffect {
            held,
            left: change.hold.left(),
            old_end_ns: change.old_end_ns,
        }
    }
}

/// The log indexes at which the cluster began to record more. A version that has not begun starts after every entry.
#[derive(Clone, Copy, Debug)]
pub struct Eras {
    /// From here on, all changes of metadata, all steps and the authors of all transfers are recorded.
    pub indexed: u64,
    /// From here on, everything is.
    pub complete: u64,
}

impl Object {
    fn of_transfer(row: &TransferRow) -> Object {
        Object {
            id: row.id.clone(),
            origin: row.position,
            ledger: row.ledger.clone().unwrap_or_default(),
        }
    }
}

impl Reading<'_> {
    /// Returns the facts of the accepted `transfers` and of the records at `others`, in the order of the log. Each of these
    /// records must be an event of the feed.
    pub fn facts(
        &self,
        transfers: Vec<TransferRow>,
        others: &[Position],
    ) -> Result<Vec<Fact>, ReadFault> {
        let eras = self.eras()?;
        let mut facts = Vec::with_capacity(transfers.len() + others.len());
        let mut add = |at, time_ns, (object, effect)| {
            facts.push(Fact {
                at,
                time_ns,
                author: Known::Unknown,
                object,
                effect,
            });
        };
        for posting in self.as_posted(transfers, eras)? {
            let (at, time_ns) = (posting.row.position, posting.row.time_ns);
            let object = Object::of_transfer(&posting.row);
            add(at, time_ns, (object, Effect::NewTransfer(posting.into())));
        }
        self.core.records(others, &mut |at, time_ns, found| {
            add(at, time_ns, self.effect_of(at, &whole(&found)?, eras)?);
            Ok(())
        })?;
        facts.sort_by_key(|fact| fact.at);
        self.add_authors(&mut facts, eras)?;
        Ok(facts)
    }

    pub(crate) fn eras(&self) -> Result<Eras, ReadFault> {
        let start =
            |version| Ok::<_, ReadFault>(self.start_of_version(version)?.unwrap_or(u64::MAX));
        Ok(Eras {
            indexed: start(since::CHANGE_INDEX)?,
            complete: start(since::FACTS)?,
        })
    }

    pub(crate) fn add_authors(&self, facts: &mut [Fact], eras: Eras) -> Result<(), ReadFault> {
        let positions = Vec::from_iter(facts.iter().map(|fact| fact.at));
        for (fact, author) in facts.iter_mut().zip(self.lasting_authors(&positions)?) {
            // Without a lasting list of authors, only the cluster version tells whether the entry had none.
            let is_recorded = match fact.effect {
                Effect::Expiry(_) => true,
                Effect::NewTransfer(_) => fact.at.index >= eras.indexed,
                _ => fact.at.index >= eras.complete,
            };
            fact.author = match author {
                Known::Unknown if is_recorded => Known::Is(None),
                author => author,
            };
        }
        Ok(())
    }

    /// Takes back what has happened to `rows` since they were posted.
    fn as_posted(&self, rows: Vec<TransferRow>, eras: Eras) -> Result<Vec<NewPosting>, ReadFault> {
        let mut postings = Vec::with_capacity(rows.len());
        for (note, mut row) in self.notes(&rows)?.into_iter().zip(rows) {
            if let Some(left) = row.step.as_mut().and_then(|step| step.left.as_mut()) {
                *left = Left::of(None, row.amount);
            }
            postings.push(NewPosting {
                is_chargeback: self.is_chargeback(&row, &note)?,
                row,
                note,
                hold: None,
            });
        }
        // A row has all of its record, except for replaced metadata and the remainder of the hold that it refers to.
        let is_incomplete = |row: &TransferRow| {
            let step = row.step.as_ref().map(|step| step.step);
            row.is_changed
                || matches!(
                    step,
                    Some(Step::Adjust { .. } | Step::Capture { .. } | Step::Void { .. })
                )
        };
        let incomplete = postings.iter_mut().filter(|new| is_incomplete(&new.row));
        let incomplete = Vec::from_iter(incomplete);
        let positions = Vec::from_iter(incomplete.iter().map(|new| new.row.position));
        let mut incomplete = incomplete.into_iter();
        self.core.records(&positions, &mut |at, _, found| {
            let (record, posting) = (whole(&found)?, incomplete.next());
            let posting = posting.expect("each position has one record");
            let original = self.core.db.intact(Table::Journal, at, record.transfer())?;
            original.metadata.clone_into(&mut posting.row.metadata);
            if let (Record::Step(step), Some(change)) = (&record, record.hold_change(at))
                && change.hold.at != at
            {
                let hold = self.recorded_row(change.hold.at)?;
                let held = self.held_before_step(&hold, step, at, eras)?;
                posting.hold = Some((Object::of_transfer(&hold), HoldEffect::new(held, &change)));
            }
            Ok(())
        })?;
        Ok(postings)
    }

    fn held_before_step(
        &self,
        hold: &TransferRow,
        step: &StepRecord<'_>,
        at: Position,
        eras: Eras,
    ) -> Result<Known<u128>, ReadFault> {
        if let FoundHold::Adjusted { amount, .. } = step.found {
            return Ok(Known::Is(amount));
        }
        let taken = step.transfer.amount;
        let releases_nothing = step.all
            || taken == hold.amount
            || matches!(step.step, Step::Capture { keep: true, .. });
        let may_have_excess =
            step.left == 0 && matches!(step.step, Step::Capture { excess: true, .. });
        if releases_nothing && !may_have_excess {
            return Ok(Known::Is(taken + step.left));
        }
        self.held_before(hold, at, eras)
    }

    /// Returns the remainder of `hold` before the record at `end`, which has ended it and does not say how much it released.
    /// The records of an adjusted hold always say so.
    fn held_before(
        &self,
        hold: &TransferRow,
        end: Position,
        eras: Eras,
    ) -> Result<Known<u128>, ReadFault> {
        if hold.position.index < eras.indexed {
            return Ok(Known::Unknown);
        }
        let (core, mut held) = (self.core, hold.amount);
        let list = core.read()?.seed.step_list(hold.position);
        let mut steps = core.positions_of(list, Order::Ascending, None, usize::MAX)?;
        steps.retain(|at| *at < end);
        let ends_ns = hold.step.as_ref().map_or(0, |own| own.ends_ns);
        self.recorded_rows(&steps, |row| {
            // The number of a list is a hash, so two lists can share it. A step that came between the end of the hold and its expiry has
            // taken nothing, and its record has no end.
            if row.step.is_some_and(|step| {
                step.step.of() == Some(hold.position) && step.ends_ns == ends_ns
            }) {
                held -= row.amount;
            }
        })?;
        Ok(Known::Is(held))
    }

    fn recorded_row(&self, at: Position) -> Result<TransferRow, ReadFault> {
        let mut found = None;
        self.recorded_rows(&[at], |row| found = Some(row))?;
        Ok(found.expect("each position has a row"))
    }

    /// Describes a record that is no transfer.
    fn effect_of(
        &self,
        at: Position,
        record: &Record<'_>,
        eras: Eras,
    ) -> Result<(Object, Effect), ReadFault> {
        let described = match *record {
            Record::LedgerCreated(new) => {
                let effect = Effect::NewLedger {
                    asset: new.asset.to_owned(),
                    scale: new.scale,
                    time_zone: self.zone_fixed_at(new.number, at)?,
                };
                Some((self.ledger_object(new.number)?, effect))
            }
            Record::AccountCreated(new) => {
                let effect = self.new_account(at, &new)?;
                Some((self.account_object(new.number)?, effect))
            }
            Record::Changed(change) => Some(self.change(at, &change)?),
            Record::CreditLimit(limit) => {
                let subject = Subject::Account(limit.account);
                let effect = Effect::CreditLimit {
                    before: self
                        .replaced(subject, at, |row| Ok(parse_amount(Some(row.to_vec()))?))?,
                    after: limit.credit_limit,
                };
                Some((self.account_object(limit.account)?, effect))
            }
            Record::Ended(ended) => {
                let hold = self.recorded_row(ended.hold)?;
                let held = match ended.adjusted_amount {
                    Some(amount) => Known::Is(amount),
                    None => self.held_before(&hold, at, eras)?,
                };
                let effect = record
                    .hold_change(at)
                    .map(|change| Effect::Expiry(HoldEffect::new(held, &change)));
                Some(Object::of_transfer(&hold)).zip(effect)
            }
            Record::LedgerRow(key, value) => self.effect_of_row(at, key, value, eras)?,
            _ => None,
        };
        let what = format_args!("of the change {at}");
        Ok(self.core.db.intact(Table::Journal, what, described)?)
    }

    fn effect_of_row(
        &self,
        at: Position,
        key: &[u8],
        value: Option<&[u8]>,
        eras: Eras,
    ) -> Result<Option<(Object, Effect)>, ReadFault> {
        if let Some((number, FROZEN)) = parse_mark(key) {
            let subject = Subject::Account(number);
            let effect = Effect::Freeze {
                before: self.replaced(subject, at, |row| Ok(parse_row(row).map(Some)?))?,
                after: value.map(parse_row).transpose()?,
            };
            return Ok(Some((self.account_object(number)?, effect)));
        }
        let Some(value) = value else {
            return Ok(None);
        };
        if let Some((number, HAS_ADDED_LIMITS)) = parse_mark(key) {
            let first = self.core.fixed(number)?.limits;
            let old = self.fixed_row(&Subject::Account(number).replaced_key(at))?;
            let effect = Effect::Limits {
                before: first.at(at.index, &old.unwrap_or_default())?,
                after: first.at(at.index, value)?,
            };
            return Ok(Some((self.account_object(number)?, effect)));
        }
        if let Some(ledger) = parse_zone_key(key) {
            let zone = self.zone_fixed_at(ledger, at)?.map(Effect::TimeZone);
            return Ok(Some(self.ledger_object(ledger)?).zip(zone));
        }
        if let Some((ledger, _)) = parse_digest_key(key) {
            let effect = Effect::Digest(parse_row::<CloseDigest>(value)?.file.sha256);
            return Ok(Some((self.ledger_object(ledger)?, effect)));
        }
        if let Some(ledger) = parse_boundary_key(key) {
            let before = parse_row::<Boundary>(value)?.before;
            let closes = self.core.closes(ledger)?.all;
            let mut days = closes.iter().map(|close| close.before);
            let effect = Effect::Close {
                earlier: days.rfind(|day| *day < before),
                before,
                time_zone: self.zone_fixed_at(ledger, at)?,
            };
            return Ok(Some((self.ledger_object(ledger)?, effect)));
        }
        let refund = ByPosition::position(key).filter(|of| ByPosition::Disputes.key(*of) == key);
        let Some(refund) = refund else {
            return Ok(None);
        };
        let refund = self.recorded_row(refund)?;
        let effect = self.dispute_change(at, &refund, parse_row(value)?, eras)?;
        Ok(Some((Object::of_transfer(&refund), effect)))
    }

    fn new_account(&self, at: Position, new: &AccountRecord<'_>) -> Result<Effect, ReadFault> {
        let mut metadata = String::new();
        // The metadata of a new account is in the next record.
        if self
            .fixed_row(&original_metadata_key(new.number))?
            .is_some()
        {
            let next = [next_position(at)];
            self.core.records(&next, &mut |_, _, found| {
                if let Record::Changed(change) = whole(&found)? {
                    change.new.clone_into(&mut metadata);
                }
                Ok(())
            })?;
        }
        Ok(Effect::NewAccount {
            code: new.code,
            limits: new.limits,
            credit_limit: parse_amount(self.fixed_row(&original_limit_key(new.number))?)?,
            metadata,
        })
    }

    fn change(
        &self,
        at: Position,
        change: &ChangeRecord<'_>,
    ) -> Result<(Object, Effect), ReadFault> {
        let metadata = [change.old, change.new].map(str::to_owned);
        let (number, is_closed) = match change.of {
            Changed::Account {
                number, is_closed, ..
            } => (number, is_closed),
            Changed::Transfer { at, .. } => {
                let object = Object::of_transfer(&self.recorded_row(at)?);
                return Ok((object, Effect::Metadata(metadata)));
            }
        };
        let key = Subject::Account(number).key(at);
        let indexed = self.fixed_row(&key)?;
        let was_closed = match indexed.and_then(|row| IndexedChange::parse(&(key, row))) {
            Some(indexed) => Known::Is(indexed.was_closed),
            // A change that changes nothing has no record.
            None if change.old == change.new => Known::Is(!is_closed),
            None => Known::Unknown,
        };
        let effect = Effect::AccountChanged {
            metadata,
            was_closed,
            is_closed,
        };
        Ok((self.account_object(number)?, effect))
    }

    fn dispute_change(
        &self,
        at: Position,
        refund: &TransferRow,
        after: Option<Dispute>,
        eras: Eras,
    ) -> Result<Effect, ReadFault> {
        let note = self.notes(std::slice::from_ref(refund))?.remove(0);
        if !self.is_chargeback(refund, &note)? {
            return Ok(Effect::Nothing);
        }
        let subject = Subject::Transfer(refund.position);
        let before = match self.replaced(subject, at, |row| Ok(parse_row(row).map(Some)?))? {
            Known::Is(Some(state)) => Known::Is(state),
            Known::Is(None) if refund.position.index >= eras.complete => {
                Known::Is(Some(Dispute::Open))
            }
            // The dispute of a chargeback from before that cluster version can have been won without a row.
            Known::Is(None) | Known::Unknown => Known::Unknown,
        };
        if before == Known::Is(after) {
            return Ok(Effect::Nothing);
        }
        Ok(Effect::Dispute { before, after })
    }

    /// Returns the value that the record at `at` has replaced, or `None` if there was no row.
    fn replaced<T>(
        &self,
        subject: Subject,
        at: Position,
        parse: impl FnOnce(&[u8]) -> Result<Option<T>, ReadFault>,
    ) -> Result<Known<Option<T>>, ReadFault> {
        Ok(match self.fixed_row(&subject.replaced_key(at))? {
            None => Known::Unknown,
            Some(row) if row.is_empty() => Known::Is(None),
            Some(row) => Known::Is(parse(&row)?),
        })
    }

    /// Returns an auxiliary row that is written once, and not after the record that the caller describes.
    fn fixed_row(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ReadFault> {
        Ok(self.core.auxiliary_row(&*self.core.read()?, key)?)
    }

    /// Returns the time zone of a ledger if the entry with the record `at` has fixed it.
    fn zone_fixed_at(
        &self,
        ledger: LedgerNumber,
        at: Position,
    ) -> Result<Option<String>, ReadFault> {
        let zone = self.core.ledger_zone(&*self.core.read()?, ledger)?;
        Ok(zone.and_then(|zone| (zone.index == at.index).then_some(zone.name)))
    }

    fn ledger_object(&self, number: LedgerNumber) -> Result<Object, ReadFault> {
        let live = self.core.read()?;
        let what = format_args!("of ledger {number}");
        let ledger = live.ledger(number);
        let fixed = &self.core.db.intact(Table::Ledgers, what, ledger)?.fixed;
        Ok(Object {
            id: fixed.id.clone(),
            origin: fixed.created,
            ledger: fixed.id.clone(),
        })
    }

    pub(crate) fn account_object(&self, number: AccountNumber) -> Result<Object, ReadFault> {
        let fixed = self.core.fixed(number)?;
        Ok(Object {
            ledger: self.ledger_object(fixed.ledger)?.id,
            id: fixed.id.clone(),
            origin: fixed.created,
        })
    }
}

fn whole<'a>(found: &Found<'a>) -> Result<Record<'a>, ReadFault> {
    match found {
        Found::Whole(record) => Ok(*record),
        Found::Archived(_, period) => Err(period.archived().into()),
    }
}
