//! The rows of whole books: ledgers, accounts with their state, and transfers with all steps of a payment. These files come from other
//! databases too, so they can have the flags and the times that PostgreSQL writes.

mod old_data;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use quorate_machine::day::Day;
use quorate_machine::kinds::{Dispute, Kind, Status};
use quorate_machine::notes::Role;
use quorate_machine::zone::Zone;
use quorate_machine::{
    ASSET_LEN_MAX, Freeze, METADATA_VALUE_LEN_MAX, NormalSide, SCALE_MAX, id, is_asset,
};
use serde::{Deserialize, Serialize};

use super::amount::Amount;
use super::dated::Dated;
pub use super::row::check_metadata;
use super::row::{Draft, Row, shown};

/// Names and values.
pub type Metadata = BTreeMap<String, String>;

/// A ledger of the books.
#[derive(Clone, Debug, Default)]
pub struct LedgerRow {
    pub line: usize,
    pub id: String,
    pub asset: String,
    pub scale: u8,
    pub time_zone: Option<Zone>,
    /// The first open day.
    pub closed_before: Option<Day>,
    /// The numbers of its rows in the other two files, which show a file that is cut at a line end.
    pub account_rows: u64,
    pub transfer_rows: u64,
}

/// An account of the books, as it is at their end.
#[derive(Clone, Debug, Default)]
pub struct AccountRow {
    pub line: usize,
    pub id: String,
    pub ledger: String,
    pub code: u32,
    pub debits_must_not_exceed_credits: bool,
    pub credits_must_not_exceed_debits: bool,
    pub normal_side: Option<NormalSide>,
    pub credit_limit: Option<Amount>,
    pub is_closed: bool,
    pub frozen: Option<Freeze>,
    /// The balance on the normal side, without its sign.
    pub balance: Option<Amount>,
    pub is_negative: bool,
    pub debits_pending: Option<Amount>,
    pub credits_pending: Option<Amount>,
    pub created_at: Option<String>,
    pub metadata: Metadata,
}

/// How a chargeback has ended so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DisputeState {
    Known(Dispute),
    /// It was booked by mistake, and is reversed.
    Withdrawn,
}

impl DisputeState {
    const ALL: [DisputeState; 4] = [
        DisputeState::Known(Dispute::Open),
        DisputeState::Known(Dispute::Won),
        DisputeState::Known(Dispute::Lost),
        DisputeState::Withdrawn,
    ];

    pub fn name(self) -> &'static str {
        match self {
            DisputeState::Known(dispute) => dispute.name(),
            DisputeState::Withdrawn => "withdrawn",
        }
    }
}

/// A posting of the books.
#[derive(Clone, Debug, Default)]
pub struct PostingRow {
    pub line: usize,
    /// Such as `o77`, or `o77/2` for a later posting of its transaction.
    pub id: String,
    /// The id of the first posting of its transaction.
    pub transaction: Option<String>,
    /// The log index in a list of transfers.
    pub created_index: Option<u64>,
    pub kind: Option<Kind>,
    pub of: Option<String>,
    pub debit_account: Option<String>,
    pub credit_account: Option<String>,
    pub ledger: Option<String>,
    pub amount: Option<Amount>,
    /// The amount once more, which a list of transfers has in the unit of the asset.
    pub decimal_amount: Option<Amount>,
    /// The difference by which an adjustment changes its hold, without its sign.
    pub change: Option<Amount>,
    pub is_negative: bool,
    /// What the hold of a step reserved before it and after it.
    pub held_before: Option<Amount>,
    pub held_after: Option<Amount>,
    pub code: Option<u32>,
    pub date: Option<Dated>,
    /// With its text.
    pub created_at: Option<(Dated, String)>,
    pub author: Option<String>,
    pub metadata: Metadata,
    /// Set if the row has all its metadata in one field.
    pub has_metadata_object: bool,
    /// The short form of a second posting: the fee of a payment, or the part of it that a refund returns.
    pub fee: Option<Amount>,
    pub fee_account: Option<String>,
    pub name: Option<String>,
    pub role: Option<Role>,
    pub part_of: Option<String>,
    pub keep: bool,
    pub excess: bool,
    pub is_forced: bool,
    pub is_reversal: Option<bool>,
    pub is_chargeback: Option<bool>,
    /// Nanoseconds since 1970.
    pub expires_ns: Option<u64>,
    /// This field and the next ones describe the end of the books.
    pub status: Option<Status>,
    pub dispute: Option<DisputeState>,
    pub refunded: Option<Amount>,
    /// What a hold still reserves, or what can still be refunded.
    pub remaining: Option<Amount>,
}

impl PostingRow {
    /// Returns true if the file says that this row belongs to the transaction of `first`. Its id alone does not, because other systems
    /// number their invoices `INV-7` and `INV-7/2`.
    pub fn belongs_to(&self, first: &PostingRow) -> bool {
        self.transaction.as_ref() == Some(&first.id)
            || self.part_of.is_some()
            || self.role.is_some()
            || self
                .created_index
                .is_some_and(|index| first.created_index == Some(index))
            || self.is_exported_with(first)
    }
}

impl Amount {
    /// Returns true if this amount of a file could be in either unit, in a ledger with `scale` decimal places. Databases keep cents as
    /// whole numbers, some programs print those as `1250.0`, and spreadsheets save 12.00 as `12`.
    pub fn lacks_unit(&self, scale: u8) -> bool {
        let is_clear = self.has_point() && !(self.is_whole_float() && scale > 1);
        scale > 0 && !is_clear && !self.is_zero()
    }
}

impl<R: Row> Draft<'_, R> {
    fn yes_or_no(&mut self, name: &str, text: &str) -> bool {
        let is_among = |words: [&str; 3]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
        let is_true = is_among(["true", "t", "1"]);
        if !is_true && !is_among(["false", "f", "0"]) {
            self.refuse(format!("{name} {} is neither true nor false", shown(text)));
        }
        is_true
    }

    /// Returns the `parsed` value of `text`, or adds the problem that it is not as `wanted`.
    fn expect<T>(&mut self, name: &str, text: &str, parsed: Option<T>, wanted: &str) -> Option<T> {
        self.accept(parsed.ok_or_else(|| format!("{name} {} is {wanted}", shown(text))))
    }

    /// Returns an amount without its sign, and whether it is negative.
    fn signed(&mut self, name: &str, text: &str) -> (Option<Amount>, bool) {
        let in_brackets = text
            .strip_prefix('(')
            .and_then(|rest| rest.strip_suffix(')'));
        let negative = in_brackets
            .or(text.strip_prefix(['-', '\u{2212}']))
            .or(text.strip_suffix('-'));
        let size = negative.or(text.strip_prefix('+')).unwrap_or(text);
        (self.amount(name, size), negative.is_some())
    }

    fn moment(&mut self, name: &str, text: &str) -> Option<Dated> {
        let wanted = "neither a day such as 2026-01-31 nor a time such as 2026-01-31T09:30:00Z";
        self.expect(name, text, Dated::parse(text), wanted)
    }

    /// Parses the id of a transfer, or of a posting such as `o77/2`.
    fn posting(&mut self, name: &str, text: &str) -> String {
        if id::names_transfer(text) {
            id::named_transfer(text).to_owned()
        } else {
            self.id(name, text)
        }
    }

    /// Returns `text`, which will become a value of metadata.
    fn short_text(&mut self, name: &str, text: &str) -> String {
        if text.len() > METADATA_VALUE_LEN_MAX {
            self.refuse(format!(
                "{name} has more than {METADATA_VALUE_LEN_MAX} bytes"
            ));
        }
        text.to_owned()
    }
}

impl Row for LedgerRow {
    const VALID: &'static str =
        "id, asset, scale, time_zone, closed_before, account_rows, transfer_rows";
    const FIELDS: &'static [&'static str] = &[
        "id",
        "asset",
        "scale",
        "time_zone",
        "closed_before",
        "account_rows",
        "transfer_rows",
    ];
    const NEEDED: &'static [&'static str] = &["id", "asset", "scale"];

    fn line_mut(&mut self) -> &mut usize {
        &mut self.line
    }

    fn set(draft: &mut Draft<'_, LedgerRow>, name: &'static str, text: &str) {
        match name {
            "id" => draft.row.id = draft.id(name, text),
            "asset" => {
                let asset = is_asset(text.as_bytes()).then(|| text.to_owned());
                let wanted = format!("not 1 to {ASSET_LEN_MAX} letters, digits or . _ -");
                draft.row.asset = draft.expect(name, text, asset, &wanted).unwrap_or_default();
            }
            "scale" => {
                let scale = draft.number(name, text).unwrap_or_default();
                let scale = (scale <= SCALE_MAX).then_some(scale);
                let wanted = format!("not a number from 0 to {SCALE_MAX}");
                draft.row.scale = draft.expect(name, text, scale, &wanted).unwrap_or_default();
            }
            "account_rows" => draft.row.account_rows = draft.number(name, text).unwrap_or_default(),
            "transfer_rows" => {
                draft.row.transfer_rows = draft.number(name, text).unwrap_or_default()
            }
            "time_zone" => {
                let wanted = "not a time zone such as Europe/Berlin";
                draft.row.time_zone = draft.expect(name, text, Zone::parse(text), wanted);
            }
            _ => {
                let wanted = "not a day such as 2026-02-01";
                draft.row.closed_before = draft.expect(name, text, Day::parse(text), wanted);
            }
        }
    }
}

impl Row for AccountRow {
    const VALID: &'static str = "id, ledger, balance, debits_pending, credits_pending, code, normal_side, debits_must_not_exceed_credits, \
        credits_must_not_exceed_debits, credit_limit, closed, frozen, created_at, metadata.NAME";
    const FIELDS: &'static [&'static str] = &[
        "id",
        "ledger",
        "balance",
        "debits_pending",
        "credits_pending",
        "code",
        "normal_side",
        "debits_must_not_exceed_credits",
        "credits_must_not_exceed_debits",
        "credit_limit",
        "closed",
        "frozen",
        "created_at",
        "metadata",
    ];
    const NEEDED: &'static [&'static str] = &["id", "ledger"];

    fn line_mut(&mut self) -> &mut usize {
        &mut self.line
    }

    fn set(draft: &mut Draft<'_, AccountRow>, name: &'static str, text: &str) {
        match name {
            "id" => draft.row.id = draft.id(name, text),
            "ledger" => draft.row.ledger = draft.id(name, text),
            "balance" => (draft.row.balance, draft.row.is_negative) = draft.signed(name, text),
            "code" => draft.row.code = draft.number(name, text).unwrap_or_default(),
            "debits_must_not_exceed_credits" => {
                draft.row.debits_must_not_exceed_credits = draft.yes_or_no(name, text)
            }
            "credits_must_not_exceed_debits" => {
                draft.row.credits_must_not_exceed_debits = draft.yes_or_no(name, text)
            }
            "debits_pending" => draft.row.debits_pending = draft.amount(name, text),
            "credits_pending" => draft.row.credits_pending = draft.amount(name, text),
            "normal_side" => {
                draft.row.normal_side = draft.choice(name, text, &NormalSide::ALL, NormalSide::name)
            }
            "credit_limit" => draft.row.credit_limit = draft.amount(name, text),
            "closed" => draft.row.is_closed = draft.yes_or_no(name, text),
            "frozen" => {
                let sides = [
                    None,
                    Some(Freeze::Debits),
                    Some(Freeze::Credits),
                    Some(Freeze::Both),
                ];
                let name_of = |sides: Option<Freeze>| sides.map_or("none", Freeze::name);
                draft.row.frozen = draft.choice(name, text, &sides, name_of).flatten();
            }
            "created_at" => draft.row.created_at = Some(draft.short_text(name, text)),
            _ => draft.metadata(text),
        }
    }

    fn add_metadata(draft: &mut Draft<'_, AccountRow>, name: &str, value: &str) {
        draft.add_pair(|row| &mut row.metadata, name, value);
    }

    fn check(draft: &mut Draft<'_, AccountRow>) {
        draft.accept(check_metadata(&draft.row.metadata));
    }
}

impl Row for PostingRow {
    const VALID: &'static str = "id, date, created_at, kind, of, debit_account, credit_account, amount, fee, fee_account, code, \
        status, expires_at, change, keep, excess, dispute, reversal, transaction, metadata.NAME, and those of `quorate books export`";
    const FIELDS: &'static [&'static str] = &[
        "id",
        "date",
        "kind",
        "of",
        "debit_account",
        "credit_account",
        "amount",
        "created_at",
        "metadata",
        "ledger",
        "code",
        "author",
        "fee",
        "fee_account",
        "name",
        "role",
        "part_of",
        "keep",
        "forced",
        "reversal",
        "chargeback",
        "expires_at",
        "status",
        "dispute",
        "refunded",
        "refundable",
        "remaining",
        "transaction",
        "created_index",
        "decimal_amount",
        "change",
        "held_before",
        "held_after",
        "excess",
    ];
    const NEEDED: &'static [&'static str] = &["id", "amount"];
    /// A list of transfers has these too. They describe only the log.
    const EXPORTED: &'static [&'static str] = &["of_id", "linked", "seq", "balances_after"];

    fn line_mut(&mut self) -> &mut usize {
        &mut self.line
    }

    fn set(draft: &mut Draft<'_, PostingRow>, name: &'static str, text: &str) {
        match name {
            // Invoices such as INV-7/1, /2 and /3 would become the postings of one transaction INV-7.
            "id" if text.ends_with("/1") => draft.refuse(format!(
                "id {} has a slash, which only marks the later postings of a transaction, such as o77/2 after o77. Replace it, for example by a hyphen",
                shown(text)
            )),
            "id" => draft.row.id = draft.posting(name, text),
            "transaction" => draft.row.transaction = Some(draft.id(name, text)),
            "created_index" => draft.row.created_index = draft.number(name, text),
            "decimal_amount" => match Amount::parse_exact(text) {
                Ok(amount) => draft.row.decimal_amount = Some(amount),
                Err(why) => draft.refuse(format!("{name} {why}")),
            },
            "of" => draft.row.of = Some(draft.posting(name, text)),
            "part_of" => draft.row.part_of = Some(draft.posting(name, text)),
            "debit_account" => draft.row.debit_account = Some(draft.id(name, text)),
            "credit_account" => draft.row.credit_account = Some(draft.id(name, text)),
            "fee_account" => draft.row.fee_account = Some(draft.id(name, text)),
            "ledger" => draft.row.ledger = Some(draft.id(name, text)),
            "kind" => draft.row.kind = draft.choice(name, text, &Kind::ALL, Kind::name),
            "status" => draft.row.status = draft.choice(name, text, &Status::ALL, Status::name),
            "role" => {
                draft.row.role = draft.choice(name, text, &[Role::Fee, Role::Split], Role::name)
            }
            "dispute" => {
                draft.row.dispute = draft.choice(name, text, &DisputeState::ALL, DisputeState::name)
            }
            "amount" => draft.row.amount = draft.amount(name, text),
            "change" => (draft.row.change, draft.row.is_negative) = draft.signed(name, text),
            "held_before" => draft.row.held_before = draft.amount(name, text),
            "held_after" => draft.row.held_after = draft.amount(name, text),
            "fee" => draft.row.fee = draft.amount(name, text),
            "refunded" => draft.row.refunded = draft.amount(name, text),
            "refundable" | "remaining" => draft.row.remaining = draft.amount(name, text),
            "code" => draft.row.code = draft.number(name, text),
            "date" => draft.row.date = draft.moment(name, text),
            "created_at" => {
                draft.row.created_at = draft
                    .moment(name, text)
                    .map(|moment| (moment, text.to_owned()))
            }
            // Databases say "never" in these ways. East of Greenwich, the end of 9999 is printed in the next year.
            "expires_at"
                if ["infinity", "9999-12-31", "10000-01-01"]
                    .iter()
                    .any(|never| text.starts_with(never)) => {}
            "expires_at" => match draft.moment(name, text) {
                Some(Dated::Moment(time_ns)) => draft.row.expires_ns = Some(time_ns),
                Some(Dated::Day(_)) => draft.refuse(format!(
                    "{name} {} lacks a time with its offset from UTC, as in 2026-01-31T09:30:00Z",
                    shown(text)
                )),
                None => {}
            },
            "author" => draft.row.author = Some(draft.short_text(name, text)),
            "name" => draft.row.name = Some(text.to_owned()),
            "keep" => draft.row.keep = draft.yes_or_no(name, text),
            "excess" => draft.row.excess = draft.yes_or_no(name, text),
            "forced" => draft.row.is_forced = draft.yes_or_no(name, text),
            "reversal" => draft.row.is_reversal = Some(draft.yes_or_no(name, text)),
            "chargeback" => draft.row.is_chargeback = Some(draft.yes_or_no(name, text)),
            _ => {
                draft.row.has_metadata_object = true;
                draft.metadata(text);
            }
        }
    }

    fn add_metadata(draft: &mut Draft<'_, PostingRow>, name: &str, value: &str) {
        draft.add_pair(|row| &mut row.metadata, name, value);
    }

    fn check(draft: &mut Draft<'_, PostingRow>) {
        let PostingRow {
            id, transaction, ..
        } = &draft.row;
        if let Some(transaction) = transaction
            && id.split('/').next() != Some(transaction)
        {
            draft.refuse(format!(
                "the postings of the transaction {transaction} need the ids {transaction}, {transaction}/2 and so on"
            ));
        }
    }

    /// A void has no amount, an adjustment can have a change instead, and another step can take all that is left.
    fn needs(&self, name: &str) -> bool {
        name != "amount" || self.of.is_none()
    }
}
