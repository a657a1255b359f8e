//! A transfer as a request describes it: its fields, and the command that they become.

pub mod amounts;
pub mod groups;
pub mod intent;
pub mod old_data;
pub mod payouts;
pub mod permission;
pub mod printed;
pub mod reasons;
mod referred;
mod row_origin;
pub mod skipped;

use std::borrow::Cow;
use std::collections::BTreeSet;

use quorate_client::api::transfers::KINDS;
use quorate_machine::kinds::{Dispute, Kind};
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::notes::{Label, Role, Source, Statement};
use quorate_machine::postings::{PostingTerms, Tie};
use quorate_machine::units::nanos;
use quorate_machine::{AccountRef, Left, NO_MAXIMUM, NewTransfer, Position, Step, id, reply};
use quorate_storage::state::{SimpleHold, TransferRow};

use self::referred::Referred;
use self::row_origin::RowOrigin;
use crate::core::{ClientRequest, Result};
use crate::input::amount::{SentAmount, TransferAmount};
use crate::input::fields::Fields;
use crate::ledger::describe_differences;
use crate::ledger::facts::Recorded;
use crate::ledger::metadata::{original_metadata, read_metadata, shown};
use crate::ledger::parts::{self, Part, field_of};
use crate::ledger::transfer_row::check_both_accounts;

/// The transfer that a request body describes. Its strings borrow from the body, unless they contain escape sequences.
#[derive(Clone, Debug, Default)]
pub struct Draft<'a> {
    pub id: Cow<'a, str>,
    debit: Cow<'a, str>,
    credit: Cow<'a, str>,
    /// Minor units, or their maximum for `available` and `owed`. Valid only without `unresolved`.
    amount: u128,
    /// A decimal amount, a fee or splits, until [`amounts::resolve_amounts`] has completed the transfer.
    unresolved: Option<Box<Unresolved<'a>>>,
    /// Set if the node has added this posting, for the same posting of the request as the one before it.
    pub is_added: bool,
    /// Number of postings of the request right before this one that the state machine has skipped.
    skipped_before: u16,
    /// `None` stands for the default.
    terms: Option<Box<PostingTerms>>,
    /// Set if the request has no form without terms: see [`old_data`].
    needs_terms: bool,
    /// Set if a refund leaves the fees where they are.
    keeps_fee: bool,
    /// Set if the request has `"reversal": false`.
    denies_reversal: bool,
    /// What the bank charges for a chargeback, until [`Draft::expand`] has made it a posting.
    bank_fee: Option<Box<Part<'a>>>,
    code: DraftCode,
    pub linked: bool,
    pub metadata: Cow<'a, str>,
    /// Effect of the transfer. The position of an earlier transfer is known only after [`Draft::refer_to`].
    step: Step,
    /// The earlier transfer that the step refers to: see [`id::names_transfer`].
    pub of: Option<Cow<'a, str>>,
    /// Unit of the amounts in a refusal, see [`reasons::find_units`].
    unit: Option<Box<Unit>>,
    /// The transfer that `of` names, after [`Draft::refer_to`].
    referred: Option<Box<Referred>>,
    /// What a printed row names, until [`printed::follow_origins`] has checked it.
    origin: Option<Box<RowOrigin>>,
}

/// The fields of a transfer that need the scale of its ledger.
#[derive(Clone, Debug)]
struct Unresolved<'a> {
    amount: SentAmount,
    parts: Vec<Part<'a>>,
}

/// The unit of the amounts in a ledger, and the credit limit of the account that refused them.
#[derive(Clone, Debug)]
struct Unit {
    asset: String,
    scale: u8,
    /// Set if the balance of the account is debits minus credits.
    counts_debits: bool,
    credit_limit: Option<u128>,
}

/// The origin of the code of a transfer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum DraftCode {
    #[default]
    Absent,
    Named(u32),
    Inherited(u32),
}

impl DraftCode {
    fn number(self) -> u32 {
        match self {
            DraftCode::Absent => 0,
            DraftCode::Named(code) | DraftCode::Inherited(code) => code,
        }
    }

    fn inherit(&mut self, earlier: u32) {
        if *self == DraftCode::Absent && earlier != 0 {
            *self = DraftCode::Inherited(earlier);
        }
    }
}

/// The place of a transfer in its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sent {
    Alone,
    InBatch,
    InTransaction,
}

/// Position of an earlier transfer that was not looked up yet.
const UNKNOWN: Position = Position {
    index: 0,
    record: 0,
};

impl<'a> Draft<'a> {
    /// Reads a transfer that is the whole request. With a `fee` or `splits`, it becomes a transaction.
    pub fn read_alone(fields: &mut Fields<'_, 'a>) -> Draft<'a> {
        Draft::read_fields(fields, Sent::Alone)
    }

    /// Reads a transfer of a batch. The ledger decides later whether it accepts the transfer.
    pub fn read(fields: &mut Fields<'_, 'a>) -> Draft<'a> {
        Draft::read_fields(fields, Sent::InBatch)
    }

    /// Reads a posting of a transaction. It has the fields of a transfer without `id`, `linked` and `metadata`,
    /// and can have a `name`, a `fee` and `splits`.
    pub fn read_posting(fields: &mut Fields<'_, 'a>) -> Draft<'a> {
        Draft::read_fields(fields, Sent::InTransaction)
    }

    #[inline]
    fn read_fields(fields: &mut Fields<'_, 'a>, sent: Sent) -> Draft<'a> {
        let is_transfer = sent != Sent::InTransaction;
        let id = if is_transfer {
            fields
                .about("The id, chosen by the client. One id stands for one transfer forever.")
                .id("id")
        } else {
            Cow::default()
        };
        let debit = fields
            .about("The account that the amount leaves. Required unless there is an `of`.")
            .optional_id("debit_account");
        let credit = fields
            .about("The account that the amount reaches. Required unless there is an `of`.")
            .optional_id("credit_account");
        let printed = fields
            .about(
                "The `decimal_amount` of a printed transfer. An `amount` beside it is in minor units, and must agree. An ordinary \
                 transfer can be sent with all fields that a read shows: it then keeps its `ledger` and its `date`.",
            )
            .printed_amount();
        let amount = fields
            .about(
                "The amount in the unit of the asset, above zero, such as `12.50`. It needs its point unless the scale is 0. \
                 `available` takes all that the debit account has, without held money and credit. `owed` takes \
                 all that the credit account owes: its debits, less its credits and the money held for it. Required unless \
                 there is an `of`: without it, a capture or a refund takes all that is left.",
            )
            .transfer_amount("amount");
        if printed.is_some() && amount.is_some() {
            fields.wrong("amount_minor", "send either \"amount\" or \"amount_minor\"");
        }
        let amount = printed.map(TransferAmount::Fixed).or(amount);
        let mut draft = Draft {
            id,
            debit: debit.unwrap_or_default(),
            credit: credit.unwrap_or_default(),
            code: fields
                .about("A number of your choice. By default, each posting of a step has that of its earlier transfer, and any other 0.")
                .integer_if_given("code")
                .map_or(DraftCode::Absent, DraftCode::Named),
            linked: is_transfer
                && fields
                    .about(
                        "Links the transfer to the next one of the batch. Linked transfers are posted together or not at all.",
                    )
                    .flag("linked"),
            metadata: match is_transfer {
                true => read_metadata(fields),
                false => Cow::default(),
            },
            ..Draft::default()
        };
        // A batch has thousands of ordinary transfers.
        if let Some(TransferAmount::Fixed(amount)) = amount
            && !draft.debit.is_empty()
            && !draft.credit.is_empty()
            && fields.is_finished()
        {
            draft.set_amount(amount, Vec::new());
            return draft;
        }
        if is_transfer {
            draft.read_printed(fields);
        }
        draft.read_step(fields, amount);
        let (amount, source) = draft.read_maximum(fields, amount);
        let mut label = Label {
            source,
            ..draft.read_options(fields)
        };
        draft.read_dispute(fields, &mut label);
        let mut parts = Vec::new();
        if !is_transfer {
            label.name = fields.about("A name for the posting. Its captures and refunds keep it, and `of` can use it.").posting_name("name");
            label.is_optional = fields
                .about("With the amount `available` or `owed`: skip this posting if it has nothing to take.")
                .flag("optional");
            if label.is_optional && !draft.is_sweep() {
                fields.wrong(
                    "optional",
                    "\"optional\" needs the amount available or owed",
                );
            }
        }
        if sent != Sent::InBatch {
            parts = draft.read_parts(fields);
        }
        draft.needs_terms = draft.keeps_fee
            || label != Label::default()
            || parts.iter().any(|part| part.role == Role::Split);
        draft.set_terms(PostingTerms {
            label,
            ..PostingTerms::default()
        });
        draft.set_amount(amount, parts);
        draft
    }

    #[inline]
    fn set_amount(&mut self, amount: SentAmount, parts: Vec<Part<'a>>) {
        match amount {
            SentAmount::Minor(units) if parts.is_empty() => self.amount = units,
            amount => self.unresolved = Some(Box::new(Unresolved { amount, parts })),
        }
    }

    /// Reads `max_amount`. Returns the amount for the command, and the source from which a sweep takes it.
    fn read_maximum(
        &mut self,
        fields: &mut Fields<'_, 'a>,
        amount: Option<TransferAmount>,
    ) -> (SentAmount, Source) {
        use TransferAmount::{Available, Fixed, Owed};
        let max = fields
            .about("The most that the amount `available` or `owed` takes: a number such as `500.00`, or the other one of the two words.")
            .transfer_amount("max_amount");
        let source = match amount {
            Some(Available) => Source::Available,
            Some(Owed) => Source::Owed,
            Some(Fixed(_)) | None if max.is_some() => {
                fields.wrong(
                    "max_amount",
                    "\"max_amount\" needs the amount available or owed",
                );
                return (SentAmount::ZERO, Source::default());
            }
            Some(Fixed(amount)) => return (amount, Source::default()),
            None => return (SentAmount::ZERO, Source::default()),
        };
        self.step = self.step.sweeping();
        if max == amount {
            fields.wrong("max_amount", "\"max_amount\" must differ from the amount");
        } else if matches!(max, Some(Fixed(max)) if max.is_zero()) {
            fields.wrong("max_amount", "\"max_amount\" must be above zero");
        }
        match max {
            None => (SentAmount::Minor(NO_MAXIMUM), source),
            Some(Fixed(max)) => (max, source),
            Some(Available | Owed) => (SentAmount::Minor(NO_MAXIMUM), Source::AvailableAndOwed),
        }
    }

    /// Reads `keep_fee`, and returns the values of `force` and `reversal`.
    fn read_options(&mut self, fields: &mut Fields<'_, 'a>) -> Label {
        self.keeps_fee = fields.about("In a refund: leave the fees where they are. Otherwise, they are returned with the payment.").flag("keep_fee");
        if self.keeps_fee && !matches!(self.step, Step::Refund { .. }) {
            fields.wrong("keep_fee", "\"keep_fee\" needs the kind refund");
        }
        let is_forced = fields
            .about("Ignore limits, freezes and closed accounts. It needs the scope `ledger:force`.")
            .flag("force");
        if is_forced && matches!(self.step, Step::Void { .. }) {
            fields.wrong(
                "force",
                "a void cannot be forced, and no limit or freeze refuses it",
            );
        }
        let reversal = fields
            .about(
                "Required in a refund of a refund. `true` makes the payment refundable again. With `false`, the payer pays again, and \
                 the payment stays refunded.",
            )
            .optional_flag("reversal");
        self.denies_reversal = reversal == Some(false);
        let is_reversal = reversal == Some(true);
        if is_reversal && !matches!(self.step, Step::Refund { .. }) {
            fields.wrong("reversal", "\"reversal\" needs the kind refund");
        }
        Label {
            is_forced,
            is_reversal,
            ..Label::default()
        }
    }

    /// Reads `chargeback`, `dispute` and `bank_fee`, and adds what they imply to `label`.
    fn read_dispute(&mut self, fields: &mut Fields<'_, 'a>, label: &mut Label) {
        const WON: &str = Dispute::Won.name();
        let is_chargeback = fields
            .about(
                "In a refund, `true` says that a bank has taken the payment back. It implies `force`, and opens a dispute. `false` says \
                 that a forced refund is no chargeback, or that a reversal withdraws a wrong one. A forced refund needs this field, \
                 unless it is a reversal.",
            )
            .optional_flag("chargeback");
        let is_win = fields
            .about("In a refund of a chargeback: the dispute is won. It implies `force` and `reversal`, and is refused for any other refund.")
            .choice("dispute", &[WON], |state| (state == WON).then_some(()))
            .is_some();
        self.bank_fee = fields
            .about("In a chargeback: what the bank charges the payee for it. It becomes the posting `bank_fee`, which a win leaves alone.")
            .object("bank_fee", |fields| Some(Box::new(parts::read_bank_fee(fields))));
        let is_refund = matches!(self.step, Step::Refund { .. });
        let opens = is_chargeback == Some(true);
        let mistakes = [
            (
                "chargeback",
                is_chargeback.is_some() && !is_refund,
                "needs the kind refund",
            ),
            (
                "chargeback",
                opens && label.is_reversal,
                "cannot be true in a reversal",
            ),
            (
                "chargeback",
                is_refund
                    && label.is_forced
                    && !label.is_reversal
                    && !is_win
                    && is_chargeback.is_none(),
                "is required in a forced refund: write true if a bank has taken the payment back, which opens a dispute, and otherwise false",
            ),
            ("dispute", is_win && !is_refund, "needs the kind refund"),
            (
                "dispute",
                is_win && is_chargeback.is_some(),
                "excludes \"chargeback\"",
            ),
            (
                "bank_fee",
                self.bank_fee.is_some() && !opens,
                "needs \"chargeback\": true",
            ),
        ];
        for (name, _, why) in mistakes.into_iter().filter(|(_, is_wrong, _)| *is_wrong) {
            fields.wrong(name, format!("{name:?} {why}"));
        }
        label.is_forced |= opens || is_win;
        label.is_reversal |= is_win;
        label.statement = match is_chargeback {
            Some(true) => Some(Statement::Chargeback),
            // Nobody would take any other refund for a step of a dispute.
            Some(false) => {
                (label.is_forced || label.is_reversal).then_some(Statement::NoChargeback)
            }
            None => is_win.then_some(Statement::Win),
        };
    }

    fn read_parts(&self, fields: &mut Fields<'_, 'a>) -> Vec<Part<'a>> {
        let parts = parts::read(fields);
        if let Some(first) = parts.first()
            && !matches!(self.step, Step::Transfer | Step::Capture { .. })
        {
            let name = field_of(first.role);
            fields.wrong(
                name,
                format!("{name:?} needs a capture, or an ordinary posting with a fixed amount"),
            );
        }
        if let Some(name) = repeated(parts.iter().filter_map(|part| part.name.as_deref())) {
            fields.wrong("splits", format!("two parts have the name {name}"));
        }
        parts
    }

    /// Reads the fields that make the transfer a hold, or a step of an earlier transfer, and checks which fields belong together.
    fn read_step(&mut self, fields: &mut Fields<'_, 'a>, amount: Option<TransferAmount>) {
        let given = [
            !self.debit.is_empty(),
            !self.credit.is_empty(),
            amount.is_some(),
        ];
        let kind = fields
            .about(
                "`hold` reserves the amount. `capture` moves held money, `void` releases it, and `refund` moves money back. Without \
                 this field, the amount moves at once.",
            )
            .choice("kind", KINDS, |name| Kind::named(name).filter(|kind| *kind != Kind::Transfer));
        self.of = fields
            .about(
                "The earlier transfer that is captured, voided or refunded. Its accounts apply. A transaction stands for all of its \
                 postings, `o77/books` for the one with this name and its fee and splits, \
                 `o77/1.all` for the first one and its fee and splits, and `o77/1` only for the first one.",
            )
            .optional_transfer("of");
        let keep = fields
            .about("Keep holding the rest after a capture. Otherwise, the rest is released.")
            .flag("keep");
        let lasts = fields
            .about("The time after which a hold ends by itself. Without it, the hold lasts until it is captured or voided.")
            .duration("expires_in");
        let of = UNKNOWN;
        self.step = match kind {
            None => Step::Transfer,
            Some(Kind::Hold) => Step::Hold {
                lasts_ns: lasts.map_or(0, nanos),
            },
            Some(Kind::Capture) => Step::Capture { of, keep },
            Some(Kind::Void) => Step::Void { of },
            Some(_) => Step::Refund { of },
        };
        let refers = self.step.of().is_some();
        for (name, is_given) in ["debit_account", "credit_account", "amount"]
            .into_iter()
            .zip(given)
        {
            if !refers && !is_given {
                fields.missing(name);
            }
        }
        if refers && self.of.is_none() {
            fields.missing("of");
        }
        let is_void = matches!(self.step, Step::Void { .. });
        let extra = [
            (
                "debit_account",
                refers && given[0],
                "is the one of the earlier transfer: leave it out",
            ),
            (
                "credit_account",
                refers && given[1],
                "is the one of the earlier transfer: leave it out",
            ),
            (
                "amount",
                refers
                    && matches!(
                        amount,
                        Some(TransferAmount::Available | TransferAmount::Owed)
                    ),
                "can be available or owed only in a transfer or a hold: leave it out for all that is left",
            ),
            (
                "amount",
                refers && matches!(amount, Some(TransferAmount::Fixed(sent)) if sent.is_zero()),
                "must be at least 1. To take nothing of a hold, void it. Without an amount, a step takes all that is left",
            ),
            (
                "amount",
                is_void && amount.is_some(),
                "must be left out, because a void releases everything",
            ),
            (
                "of",
                !refers && self.of.is_some(),
                "needs the kind capture, void or refund",
            ),
            (
                "keep",
                keep && !matches!(kind, Some(Kind::Capture)),
                "needs the kind capture",
            ),
            (
                "expires_in",
                lasts.is_some() && !matches!(kind, Some(Kind::Hold)),
                "needs the kind hold",
            ),
        ];
        for (name, is_wrong, why) in extra {
            if is_wrong {
                fields.wrong(name, format!("{name:?} {why}"));
            }
        }
    }

    /// Describes the differences between this transfer and an existing one. They are in `fields`, as bits of `reply::fields`.
    pub fn differences(&self, row: &TransferRow, fields: u16) -> String {
        if fields == reply::fields::LINKED && (self.has_terms() || !(row.linked || self.linked)) {
            return format!(
                "Transfer {} already exists with other postings, or without the same force, reversal or name",
                row.id
            );
        }
        let step = row.step.as_ref();
        let metadata = match row.lacks_metadata {
            true => "in an archived file",
            false => &row.metadata,
        };
        let exists = step.map_or_else(
            || describe_step(Step::Transfer, None),
            |step| describe_step(step.step, step.of.as_deref().map(id::named_transfer)),
        );
        // A name and a number can stand for the same posting.
        let same_of = step
            .filter(|step| step.step.of() == self.step.of())
            .and_then(|step| step.of.as_deref());
        let sent = describe_step(
            self.step.recorded(),
            same_of.or(self.of.as_deref()).map(id::named_transfer),
        );
        let [stored_amount, sent_amount] = self.compare_amounts(row, fields);
        describe_differences(
            "Transfer",
            &row.id,
            &[
                ("debit_account", &row.debit_account, &self.debit),
                ("credit_account", &row.credit_account, &self.credit),
                ("amount", &stored_amount, &sent_amount),
                ("code", &row.code, &self.code.number()),
                ("linked", &row.linked, &self.linked),
                (
                    "metadata",
                    &original_metadata(metadata, &self.metadata, fields),
                    &shown(&self.metadata),
                ),
                ("kind", &exists, &sent),
            ],
        )
    }

    /// Describes the amounts of the existing transfer `row` and of this one, if they differ.
    fn compare_amounts(&self, row: &TransferRow, fields: u16) -> [String; 2] {
        const LEFT: &str = "all that is left";
        if fields & reply::fields::AMOUNT == 0 {
            return Default::default();
        }
        let sent = match (self.is_sweep(), self.amount) {
            (true, NO_MAXIMUM) => format!("all that is {}", self.source_text()),
            (true, max) => format!("all that is {} up to {max}", self.source_text()),
            (false, 0) => LEFT.to_owned(),
            (false, amount) => amount.to_string(),
        };
        let stored = match &row.step {
            Some(step) if step.all && step.step.of().is_some() => LEFT.to_owned(),
            // The same number differs only if the first request had the amount `available`.
            _ if row.amount.to_string() == sent => "all that was available".to_owned(),
            _ => row.amount.to_string(),
        };
        [stored, sent]
    }

    /// Returns true if the amount is `available` or `owed`.
    pub fn is_sweep(&self) -> bool {
        self.step.is_sweep()
    }

    /// Returns true if the amount depends on what the credit account owes.
    pub fn takes_owed(&self) -> bool {
        self.source() != Source::Available
    }

    fn source(&self) -> Source {
        self.terms
            .as_ref()
            .map_or(Source::default(), |terms| terms.label.source)
    }

    fn source_text(&self) -> &'static str {
        match self.source() {
            Source::Available => "available",
            Source::Owed => "owed",
            Source::AvailableAndOwed => "available and owed",
        }
    }

    /// Returns the transfer as a command for the state machine. [`amounts::resolve_amounts`] comes first.
    pub fn command(&self) -> NewTransfer<'_> {
        NewTransfer {
            id: &self.id,
            debit: AccountRef::Id(&self.debit),
            credit: AccountRef::Id(&self.credit),
            amount: self.amount,
            code: self.code.number(),
            linked: self.linked,
            metadata: &self.metadata,
            step: self.step,
        }
    }
}

/// Describes for an error message what a transfer does. `of` is the earlier transfer.
fn describe_step(step: Step, of: Option<&str>) -> String {
    let kind = Kind::of(&step).name();
    let of = of.map(|of| format!(" of {of}")).unwrap_or_default();
    let more = match step {
        Step::Hold { lasts_ns } if lasts_ns != 0 => {
            format!(" that expires in {} ms", lasts_ns / 1_000_000)
        }
        Step::Capture { keep: true, .. } => " that keeps the rest".to_owned(),
        _ => String::new(),
    };
    format!("{kind}{of}{more}")
}

/// Returns the first of `names` that occurs twice.
pub fn repeated<'n>(mut names: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    let mut seen = BTreeSet::new();
    names.find(|name| !seen.insert(*name))
}

impl Draft<'_> {
    /// Returns true if the transfer needs nothing from the state to become a command.
    pub fn is_plain(&self) -> bool {
        self.of.is_none()
            && self.unresolved.is_none()
            && self.terms.is_none()
            && self.origin.is_none()
    }

    pub fn has_terms(&self) -> bool {
        self.terms.is_some()
    }

    pub fn set_terms(&mut self, terms: PostingTerms) {
        self.terms = (terms != PostingTerms::default()).then(|| Box::new(terms));
    }

    pub fn name(&self) -> Option<&str> {
        self.terms.as_ref()?.label.name.as_deref()
    }

    pub fn is_forced(&self) -> bool {
        self.terms
            .as_ref()
            .is_some_and(|terms| terms.label.is_forced)
    }

    pub fn is_reversal(&self) -> bool {
        self.terms
            .as_ref()
            .is_some_and(|terms| terms.label.is_reversal)
    }

    fn statement(&self) -> Option<Statement> {
        self.terms.as_ref()?.label.statement
    }

    fn tie(&self) -> Tie {
        self.terms.as_ref().map_or(Tie::First, |terms| terms.tie)
    }

    /// Returns the number of postings that [`amounts::resolve_amounts`] will add for this one.
    pub fn part_count(&self) -> usize {
        self.unresolved
            .as_ref()
            .map_or(0, |unresolved| unresolved.parts.len())
    }

    /// Returns true if the step can be taken for several transfers at once, because it takes all that is left of each.
    fn takes_all(&self) -> bool {
        self.amount == 0
            && self
                .unresolved
                .as_ref()
                .is_none_or(|unresolved| unresolved.amount.is_zero())
            && !matches!(self.step, Step::Capture { keep: true, .. })
    }

    /// Returns the id in `of` if this is a capture or a void that can stand for one transfer only.
    pub fn hold_id(&self) -> Option<&str> {
        let is_of_hold = matches!(self.step, Step::Capture { .. } | Step::Void { .. });
        let is_possible = is_of_hold && self.part_count() < id::POSTINGS_MAX;
        self.of
            .as_deref()
            .filter(|of| is_possible && !of.contains('/'))
    }

    /// Does what [`Draft::expand`] does if `of` names this `hold`.
    pub fn refer_to_hold(&mut self, call: &ClientRequest, hold: SimpleHold) -> Result<()> {
        let [debit, credit] = hold.accounts;
        check_both_accounts(
            call,
            self.least_scope(),
            self.of.as_deref().unwrap_or_default(),
            [&debit, &credit],
        )?;
        self.referred = Some(Box::new(Referred::hold(hold.amount)));
        self.code.inherit(hold.code);
        (self.debit, self.credit) = (debit.into(), credit.into());
        if let Step::Capture { of, .. } | Step::Void { of } = &mut self.step {
            *of = hold.position;
        }
        Ok(())
    }

    /// Gives the step the position, the accounts and the code of the `earlier` transfer.
    fn refer_to(&mut self, earlier: &Recorded) {
        self.referred = Some(Box::new(Referred::new(earlier)));
        if !(mutants::on(Mutant::CodeLost) && earlier.note.label.role.is_some()) {
            self.code.inherit(earlier.code);
        }
        self.debit = earlier.debit_account.clone().into();
        self.credit = earlier.credit_account.clone().into();
        let at = earlier.position;
        match &mut self.step {
            Step::Capture { of, .. } | Step::Void { of } => *of = at,
            Step::Refund { of } => {
                *of = at;
                std::mem::swap(&mut self.debit, &mut self.credit);
            }
            Step::Transfer | Step::Hold { .. } | Step::Sweep | Step::SweepHold { .. } => {}
        }
    }
}

/// Marks each step in `drafts` that follows another step for the same transfer in its chain, so that a refusal can mention this.
pub fn mark_shared(drafts: &mut [Draft<'_>]) {
    for chain in drafts.split_inclusive_mut(|draft| !draft.linked) {
        if chain
            .iter()
            .filter(|draft| draft.referred.is_some())
            .count()
            < 2
        {
            continue;
        }
        let mut seen = BTreeSet::new();
        for draft in chain {
            if let Some(referred) = &mut draft.referred {
                referred.is_shared = !seen.insert(draft.step.of());
            }
        }
    }
}

/// Prepares `rows` for the answer to the request that created them from `drafts`. Holds and metadata may have changed since, but a request
/// that is repeated with its idempotency key must get the first answer.
pub fn show_as_made(rows: &mut [TransferRow], drafts: &[Draft<'_>]) {
    for (row, draft) in rows.iter_mut().zip(drafts) {
        (row.metadata, row.lacks_metadata) = (draft.metadata.to_string(), false);
        if let Some(left) = row.step.as_mut().and_then(|step| step.left.as_mut()) {
            *left = Left::of(None, row.amount);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::json::read_object;

    #[test]
    fn a_transfer_is_read_from_its_fields() {
        let body =
            br#"{"id":"t\u0031","debit_account":"a","credit_account":"b","amount_minor":"12",
            "code":7,"linked":true,"metadata":{"k":"v"}}"#;
        let draft = read_object(body, Draft::read).unwrap();
        let expected = NewTransfer {
            id: "t1",
            debit: AccountRef::Id("a"),
            credit: AccountRef::Id("b"),
            amount: 12,
            code: 7,
            linked: true,
            metadata: r#"{"k":"v"}"#,
            step: Step::Transfer,
        };
        assert_eq!(draft.command(), expected);
    }
}
