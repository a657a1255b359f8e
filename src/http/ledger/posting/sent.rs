//! The first stage: a transfer or a posting as the request has it. Reading it needs no state, and finds all fields that do not fit together.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::LazyLock;

use quorate_client::api::schema;
use quorate_client::api::transfers::KINDS;
use quorate_interchange::{Dated, metadata_json};
use quorate_machine::id::posting;
use quorate_machine::kinds::{Dispute, Kind};
use quorate_machine::notes::{Intent, Label, Source};
use quorate_machine::units::nanos;
use quorate_machine::{Adjustment, NO_MAXIMUM, Position, Step};

use super::parts::{self, Part, field_of};
use crate::input::amount::{SentAmount, TransferAmount};
use crate::input::fields::Fields;
use crate::ledger::metadata::{metadata_pairs, read_metadata};

/// A transfer, or a posting of a transaction. Its strings borrow from the body, unless they contain escape sequences.
#[derive(Debug)]
pub struct Sent<'a> {
    pub id: Cow<'a, str>,
    pub linked: bool,
    /// In a transaction, only the first posting has this.
    pub metadata: Cow<'a, str>,
    pub action: Action<'a>,
    /// The meaning is that of [`NewTransfer::amount`](quorate_machine::NewTransfer::amount).
    pub amount: SentAmount,
    pub code: Option<u32>,
    /// `None` stands for the default, so that a batch of ordinary transfers stays small.
    options: Option<Box<Options<'a>>>,
}

/// The effect that a request asks for.
#[derive(Debug)]
pub enum Action<'a> {
    /// A transfer or a hold between these accounts.
    New {
        debit: Cow<'a, str>,
        credit: Cow<'a, str>,
        step: Step,
    },
    /// A step for the earlier transfer `of`: see [`quorate_machine::id::names_transfer`].
    Later { of: Cow<'a, str>, step: LaterStep },
}

/// A [`Step`] that still lacks the position of its earlier transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LaterStep {
    Adjust { how: Adjustment, lasts_ns: u64 },
    Capture { keep: bool, excess: bool },
    Void,
    Refund,
}

/// The fields that most transfers lack.
#[derive(Debug, Default)]
pub struct Options<'a> {
    pub label: Label,
    /// The fee and the splits.
    pub parts: Vec<Part<'a>>,
    /// Set if a refund leaves the fees where they are.
    pub keeps_fee: bool,
    /// Set if the request has `"reversal": false`.
    pub denies_reversal: bool,
    /// The fee that the bank charges for a chargeback.
    pub bank_fee: Option<Part<'a>>,
    origin: Option<RowOrigin>,
}

/// The ledger and the date that a printed transfer or a row of a file names: see [`super::origins`].
#[derive(Debug)]
pub struct RowOrigin {
    pub ledger: Option<String>,
    pub dated: Option<Dated>,
}

/// The part of a request that contains a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Container {
    Body,
    Batch,
    Transaction,
}

/// The fields of a printed transfer that describe only its place in the books where it was first posted.
const OF_ITS_BOOKS: [&str; 10] = [
    "created_index",
    "seq",
    "index",
    "result",
    "author",
    "balances_after",
    "refunded",
    "refundable",
    "payout",
    "erasable",
];

impl<'a> Sent<'a> {
    /// Reads a transfer that is the whole request. With a `fee` or `splits`, it becomes a transaction.
    pub fn read_alone(fields: &mut Fields<'_, 'a>) -> Sent<'a> {
        Sent::read(fields, Container::Body)
    }

    /// Reads a transfer of a batch. The ledger decides later whether it accepts the transfer.
    pub fn read_in_batch(fields: &mut Fields<'_, 'a>) -> Sent<'a> {
        Sent::read(fields, Container::Batch)
    }

    /// Reads a posting of a transaction. It has the fields of a transfer without `id`, `linked` and `metadata`,
    /// and can have a `name`, a `fee` and `splits`.
    pub fn read_posting(fields: &mut Fields<'_, 'a>) -> Sent<'a> {
        Sent::read(fields, Container::Transaction)
    }

    /// Converts a row of a file. `amount` is in minor units.
    pub fn of_row(row: quorate_interchange::Transfer, amount: u128) -> Sent<'a> {
        let origin = RowOrigin::new(row.ledger, row.dated);
        Sent {
            metadata: metadata_json(&row.metadata).into(),
            id: row.id.into(),
            linked: row.linked,
            action: Action::New {
                debit: row.debit_account.into(),
                credit: row.credit_account.into(),
                step: Step::Transfer,
            },
            amount: SentAmount::Minor(amount),
            code: Some(row.code),
            options: Options {
                origin,
                ..Options::default()
            }
            .unless_default(),
        }
    }

    #[inline]
    fn read(fields: &mut Fields<'_, 'a>, container: Container) -> Sent<'a> {
        let is_transfer = container != Container::Transaction;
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
                 `available` takes all that the debit account has, without held money, and `spendable` also its credit limit. \
                 `owed` takes all that the credit account owes: its debits, less its credits and the money held for it. Required \
                 unless there is an `of`: without it, a capture or a refund takes all that is left. In an adjustment, this is what \
                 the hold reserves from now on, and it can be zero.",
            )
            .transfer_amount("amount");
        if printed.is_some() && amount.is_some() {
            fields.wrong("amount_minor", "send either \"amount\" or \"amount_minor\"");
        }
        let amount = printed.map(TransferAmount::Fixed).or(amount);
        let code = fields
            .about("A number of your choice. By default, each posting of a step has that of its earlier transfer, and any other 0.")
            .integer_if_given("code");
        let linked = is_transfer
            && fields
                .about("Links the transfer to the next one of the batch. Linked transfers are posted together or not at all.")
                .flag("linked");
        let metadata = if is_transfer {
            read_metadata(fields)
        } else {
            Cow::default()
        };
        let [debit, credit] = [debit, credit].map(Option::unwrap_or_default);
        let (action, amount, options) = match amount {
            // A batch has thousands of ordinary transfers, which need not look for the other fields.
            Some(TransferAmount::Fixed(amount))
                if !debit.is_empty() && !credit.is_empty() && fields.is_finished() =>
            {
                let step = Step::Transfer;
                (
                    Action::New {
                        debit,
                        credit,
                        step,
                    },
                    amount,
                    None,
                )
            }
            _ => {
                let origin = is_transfer
                    .then(|| read_printed(fields, &metadata))
                    .flatten();
                let (action, amount) = read_action(fields, [debit, credit], amount);
                let (amount, source) = read_maximum(fields, amount);
                let mut options = read_options(fields, &action, container);
                (options.label.source, options.origin) = (source, origin);
                (action, amount, options.unless_default())
            }
        };
        Sent {
            id,
            linked,
            metadata,
            action,
            amount,
            code,
            options,
        }
    }

    pub fn options(&self) -> &Options<'a> {
        static DEFAULT: LazyLock<Options<'static>> = LazyLock::new(Options::default);
        self.options.as_deref().unwrap_or_else(|| &DEFAULT)
    }

    /// Returns true if the transfer becomes one posting without terms, and refers to no other.
    pub(super) fn is_ordinary(&self) -> bool {
        self.options.is_none() && matches!(self.action, Action::New { .. })
    }

    pub(super) fn take_origin(&mut self) -> Option<RowOrigin> {
        let origin = self.options.as_mut()?.origin.take();
        self.options.take_if(|options| options.is_default());
        origin
    }
}

impl Action<'_> {
    fn kind(&self) -> Kind {
        match self {
            Action::New { step, .. } => Kind::of(step),
            Action::Later { step, .. } => step.kind(),
        }
    }

    fn is_sweep(&self) -> bool {
        matches!(self, Action::New { step, .. } if step.is_sweep())
    }
}

impl LaterStep {
    fn kind(self) -> Kind {
        match self {
            LaterStep::Adjust { .. } => Kind::Adjust,
            LaterStep::Capture { .. } => Kind::Capture,
            LaterStep::Void => Kind::Void,
            LaterStep::Refund => Kind::Refund,
        }
    }

    /// Returns this step for the transfer at `of`.
    pub fn of(self, of: Position) -> Step {
        match self {
            LaterStep::Adjust { how, lasts_ns } => Step::Adjust { of, how, lasts_ns },
            LaterStep::Capture { keep, excess } => Step::Capture { of, keep, excess },
            LaterStep::Void => Step::Void { of },
            LaterStep::Refund => Step::Refund { of },
        }
    }
}

impl<'a> Options<'a> {
    fn is_default(&self) -> bool {
        let Options {
            label,
            parts,
            keeps_fee,
            denies_reversal,
            bank_fee,
            origin,
        } = self;
        *label == Label::default()
            && parts.is_empty()
            && !keeps_fee
            && !denies_reversal
            && bank_fee.is_none()
            && origin.is_none()
    }

    fn unless_default(self) -> Option<Box<Options<'a>>> {
        (!self.is_default()).then(|| Box::new(self))
    }
}

impl RowOrigin {
    fn new(ledger: Option<String>, dated: Option<Dated>) -> Option<RowOrigin> {
        (ledger.is_some() || dated.is_some()).then_some(RowOrigin { ledger, dated })
    }
}

/// Makes `chain` the postings of the transaction `id`.
pub fn link<'a>(chain: &mut [Sent<'a>], id: Cow<'a, str>, metadata: Cow<'a, str>) {
    let count = chain.len();
    for (number, sent) in (1..).zip(&mut *chain) {
        if number > 1 {
            sent.id = posting(&id, number).into();
        }
        sent.linked = number < count;
    }
    if let Some(first) = chain.first_mut() {
        (first.id, first.metadata) = (id, metadata);
    }
}

/// Reads the further fields of a printed transfer, if the object is one. Those of holds and steps stay unknown, because such a
/// row lacks a part of its request.
fn read_printed(fields: &mut Fields<'_, '_>, metadata: &str) -> Option<RowOrigin> {
    if !fields.has("created_index") {
        return None;
    }
    fields.ignore(&OF_ITS_BOOKS);
    fields.choice("status", &["posted"], |status| {
        (status == "posted").then_some(())
    });
    let mut text = |name| {
        let any = |text: &str| Some(text.to_owned());
        fields.parsed(name, schema::text, "a string", any)
    };
    let [ledger, date, created_at] = ["ledger", "date", "created_at"].map(&mut text);
    let metadata = metadata_pairs(metadata);
    match Dated::read(date.as_deref(), created_at.as_deref(), &metadata) {
        Ok(dated) => RowOrigin::new(ledger, dated),
        Err(why) => {
            fields.wrong("date", why);
            None
        }
    }
}

/// Reads the fields that make the transfer a hold, or a step of an earlier transfer, and checks which fields belong together.
/// Also returns the amount, which an adjustment can have in `change`.
fn read_action<'a>(
    fields: &mut Fields<'_, 'a>,
    [debit, credit]: [Cow<'a, str>; 2],
    amount: Option<TransferAmount>,
) -> (Action<'a>, Option<TransferAmount>) {
    let given = [!debit.is_empty(), !credit.is_empty()];
    let kind = fields
        .about(
            "`hold` reserves the amount, and `adjust` changes a hold. `capture` moves held money, `void` releases it, and \
             `refund` moves money back. Without this field, the amount moves at once.",
        )
        .choice("kind", KINDS, |name| Kind::named(name).filter(|kind| *kind != Kind::Transfer));
    let of = fields
        .about(
            "The earlier transfer that is adjusted, captured, voided or refunded. Its accounts apply. A transaction stands for all of its \
             postings, `o77/books` for the one with this name and its fee and splits, \
             `o77/1.all` for the first one and its fee and splits, and `o77/1` only for the first one.",
        )
        .optional_transfer("of");
    let keep = fields
        .about("Keep holding the rest after a capture. Otherwise, the rest is released.")
        .flag("keep");
    let excess = fields
        .about("In a capture with an amount: move what the hold lacks as an ordinary transfer would. A hold that has ended lacks all.")
        .flag("excess");
    let change = fields
        .about("In an adjustment: the difference, such as `50.00` or `-30.00`. A hold that is lowered to zero or below is voided.")
        .difference("change");
    let lasts = fields
        .about(
            "The time from now on after which a hold ends by itself. Without it, a new hold lasts until it is captured or voided, and \
             an adjusted one keeps its end.",
        )
        .duration("expires_in");
    let (lasts_ns, adjusts) = (lasts.map_or(0, nanos), kind == Some(Kind::Adjust));
    let how = match (amount, change) {
        (Some(_), _) => Adjustment::To,
        (None, Some(change)) if change.is_negative => Adjustment::Lower,
        (None, _) => Adjustment::Raise,
    };
    let later = match kind {
        None | Some(Kind::Transfer | Kind::Hold) => None,
        Some(Kind::Adjust) => Some(LaterStep::Adjust { how, lasts_ns }),
        Some(Kind::Capture) => Some(LaterStep::Capture { keep, excess }),
        Some(Kind::Void) => Some(LaterStep::Void),
        Some(Kind::Refund) => Some(LaterStep::Refund),
    };
    let refers = later.is_some();
    let is_sweep = !matches!(amount, None | Some(TransferAmount::Fixed(_)));
    for (name, is_given) in ["debit_account", "credit_account"].into_iter().zip(given) {
        if !refers && !is_given {
            fields.missing(name);
        }
    }
    if !refers && amount.is_none() {
        fields.missing_amount("amount");
    }
    if refers && of.is_none() {
        fields.missing("of");
    }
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
            refers && is_sweep,
            "can be available, spendable or owed only in a transfer or a hold: leave it out for all that is left",
        ),
        (
            "amount",
            refers
                && !adjusts
                && matches!(amount, Some(TransferAmount::Fixed(sent)) if sent.is_zero()),
            "must be at least 1. To take nothing of a hold, void it. Without an amount, a step takes all that is left",
        ),
        (
            "amount",
            kind == Some(Kind::Void) && amount.is_some(),
            "must be left out, because a void releases everything",
        ),
        (
            "of",
            !refers && of.is_some(),
            "needs the kind adjust, capture, void or refund",
        ),
        (
            "keep",
            keep && !matches!(kind, Some(Kind::Capture)),
            "needs the kind capture",
        ),
        (
            "expires_in",
            lasts.is_some() && !matches!(kind, Some(Kind::Hold | Kind::Adjust)),
            "needs the kind hold or adjust",
        ),
        (
            "excess",
            excess && kind != Some(Kind::Capture),
            "needs the kind capture",
        ),
        (
            "excess",
            excess && kind == Some(Kind::Capture) && amount.is_none(),
            "needs an amount",
        ),
        (
            "change",
            change.is_some() && !adjusts,
            "needs the kind adjust",
        ),
        (
            "change",
            adjusts && change.is_some() && amount.is_some(),
            "excludes \"amount\": send the difference or the new remainder",
        ),
        (
            "change",
            adjusts && change.is_none() && amount.is_none() && lasts.is_none(),
            "is required in an adjustment, unless it has \"amount\" or \"expires_in\"",
        ),
    ];
    for (name, is_wrong, why) in extra {
        if is_wrong {
            fields.wrong(name, format!("{name:?} {why}"));
        }
    }
    if let Some(step) = later {
        let of = of.unwrap_or_default();
        let size = change.map(|change| TransferAmount::Fixed(change.size));
        return (Action::Later { of, step }, amount.or(size));
    }
    let step = if kind == Some(Kind::Hold) {
        Step::Hold { lasts_ns }
    } else {
        Step::Transfer
    };
    let step = if is_sweep { step.sweeping() } else { step };
    (
        Action::New {
            debit,
            credit,
            step,
        },
        amount,
    )
}

/// Reads `max_amount`. Returns the amount for the command, and the source from which a sweep takes it.
fn read_maximum(
    fields: &mut Fields<'_, '_>,
    amount: Option<TransferAmount>,
) -> (SentAmount, Source) {
    use TransferAmount::{Available, Fixed, Owed, Spendable};
    let max = fields
        .about("The most that the amount `available`, `spendable` or `owed` takes: a number such as `500.00`, or one of these words for \
             the other account.")
        .transfer_amount("max_amount");
    let source = match amount {
        Some(Available) => Source::Available,
        Some(Spendable) => Source::Spendable,
        Some(Owed) => Source::Owed,
        Some(Fixed(_)) | None if max.is_some() => {
            fields.wrong(
                "max_amount",
                "\"max_amount\" needs the amount available, spendable or owed",
            );
            return (SentAmount::ZERO, Source::default());
        }
        Some(Fixed(amount)) => return (amount, Source::default()),
        None => return (SentAmount::ZERO, Source::default()),
    };
    let source = match (source, max) {
        (_, None) => source,
        (_, Some(Fixed(max))) => {
            if max.is_zero() {
                fields.wrong("max_amount", "\"max_amount\" must be above zero");
            }
            return (max, source);
        }
        (Source::Available, Some(Owed)) | (Source::Owed, Some(Available)) => {
            Source::AvailableAndOwed
        }
        (Source::Spendable, Some(Owed)) | (Source::Owed, Some(Spendable)) => {
            Source::SpendableAndOwed
        }
        (_, Some(Available | Spendable | Owed)) => {
            fields.wrong("max_amount", "\"max_amount\" must differ from the amount, and be a number or about the other account");
            source
        }
    };
    (SentAmount::Minor(NO_MAXIMUM), source)
}

/// Reads all options but the origin and the source of the amount.
fn read_options<'a>(
    fields: &mut Fields<'_, 'a>,
    action: &Action<'_>,
    container: Container,
) -> Options<'a> {
    let mut options = read_flags(fields, action.kind());
    read_dispute(fields, action.kind(), &mut options);
    if container == Container::Transaction {
        let label = &mut options.label;
        label.name = fields
            .about("A name for the posting. Its captures and refunds keep it, and `of` can use it.")
            .posting_name("name");
        label.is_optional = fields
                .about("With the amount `available`, `spendable` or `owed`: skip this posting if it has nothing to take.")
                .flag("optional");
        if label.is_optional && !action.is_sweep() {
            fields.wrong(
                "optional",
                "\"optional\" needs the amount available, spendable or owed",
            );
        }
    }
    if container != Container::Batch {
        options.parts = read_parts(fields, action);
    }
    options
}

/// Reads `keep_fee`, `force` and `reversal`.
fn read_flags<'a>(fields: &mut Fields<'_, 'a>, kind: Kind) -> Options<'a> {
    let keeps_fee = fields.about("In a refund: leave the fees where they are. Otherwise, they are returned with the payment.").flag("keep_fee");
    if keeps_fee && kind != Kind::Refund {
        fields.wrong("keep_fee", "\"keep_fee\" needs the kind refund");
    }
    let is_forced = fields
        .about("Ignore limits, freezes and closed accounts. It needs the scope `ledger:force`.")
        .flag("force");
    if is_forced && kind == Kind::Void {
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
    let is_reversal = reversal == Some(true);
    if is_reversal && kind != Kind::Refund {
        fields.wrong("reversal", "\"reversal\" needs the kind refund");
    }
    Options {
        label: Label {
            is_forced,
            is_reversal,
            ..Label::default()
        },
        keeps_fee,
        denies_reversal: reversal == Some(false),
        ..Options::default()
    }
}

/// Reads `chargeback`, `dispute` and `bank_fee`, and adds what they imply to `options`.
fn read_dispute<'a>(fields: &mut Fields<'_, 'a>, kind: Kind, options: &mut Options<'a>) {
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
    options.bank_fee = fields
        .about("In a chargeback: what the bank charges the payee for it. It becomes the posting `bank_fee`, which a win leaves alone.")
        .object("bank_fee", |fields| Some(parts::read_bank_fee(fields)));
    let (label, is_refund) = (&mut options.label, kind == Kind::Refund);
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
            options.bank_fee.is_some() && !opens,
            "needs \"chargeback\": true",
        ),
    ];
    for (name, _, why) in mistakes.into_iter().filter(|(_, is_wrong, _)| *is_wrong) {
        fields.wrong(name, format!("{name:?} {why}"));
    }
    label.is_forced |= opens || is_win;
    label.is_reversal |= is_win;
    label.intent = match is_chargeback {
        Some(true) => Some(Intent::Chargeback),
        // Nobody would take any other refund for a step of a dispute.
        Some(false) => (label.is_forced || label.is_reversal).then_some(Intent::NoChargeback),
        None => is_win.then_some(Intent::Win),
    };
}

fn read_parts<'a>(fields: &mut Fields<'_, 'a>, action: &Action<'_>) -> Vec<Part<'a>> {
    let parts = parts::read(fields);
    if let Some(first) = parts.first()
        && (action.is_sweep() || !matches!(action.kind(), Kind::Transfer | Kind::Capture))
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

/// Returns the first of `names` that occurs twice.
pub fn repeated<'n>(mut names: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    let mut seen = BTreeSet::new();
    names.find(|name| !seen.insert(*name))
}
