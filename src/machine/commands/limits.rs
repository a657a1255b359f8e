//! The limits on the balance of an account, and its normal side.
//!
//! From [`since::ADDED_LIMITS`](crate::since::ADDED_LIMITS) on, a change can add a limit. It never removes one, and keeps the normal
//! side. As with a lowered credit limit, an account that is already beyond its new limit cannot go further, but its open holds can
//! still be captured and voided.
//!
//! The record of an account and [`Account::limits`] keep the limits of its creation, with which a repeated create command is compared.
//!
//! # Auxiliary rows
//! An account gains limits at most twice, so one row answers for each log index.
//!
//! | key | value |
//! |---|---|
//! | `m`, [`HAS_ADDED_LIMITS`], account u64 (big-endian) | for each change, the oldest first: [`Limits::to_bits`] u8, log index u64 |

use serde::{Deserialize, Serialize};

use super::change_index::{self, Subject};
use crate::id::AccountNumber;
use crate::store::{HAS_ADDED_LIMITS, mark_key};
use crate::{Account, Fault, Record, Store};

/// The side on which the balance of an account grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NormalSide {
    /// The balance is debits minus credits, as for cash or an expense.
    Debit,
    /// The balance is credits minus debits, as for a wallet or income.
    Credit,
}

impl NormalSide {
    /// Both sides.
    pub const ALL: [NormalSide; 2] = [NormalSide::Debit, NormalSide::Credit];

    /// Returns the name of the side, as clients see it.
    pub const fn name(self) -> &'static str {
        match self {
            NormalSide::Debit => "debit",
            NormalSide::Credit => "credit",
        }
    }

    /// Reverses [`NormalSide::name`].
    pub fn parse(name: &str) -> Option<NormalSide> {
        NormalSide::ALL.into_iter().find(|side| side.name() == name)
    }
}

/// Limits on the balance of an account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// Refuse a transfer that would make the account's total debits exceed its total credits. A wallet needs this
    /// limit.
    pub debits_must_not_exceed_credits: bool,
    /// Refuse a transfer that would make the account's total credits exceed its total debits. A loan needs this limit.
    pub credits_must_not_exceed_debits: bool,
    /// Set if the normal side is not the one that the two limits imply. Naming the implied side thus gives the same account.
    pub is_side_reversed: bool,
}

/// The bits of the two limits.
const BOTH: u8 = 3;
/// The bit of [`Limits::is_side_reversed`]. In a command, the bit before it marks metadata.
const SIDE_REVERSED: u8 = 8;
/// Length of one change in the auxiliary row.
const ADDITION_LEN: usize = 9;

impl Limits {
    /// Returns the limits of a new account with these fields of a request. A credit limit implies the limit that it widens. Returns
    /// `None` if it cannot have a credit limit.
    pub fn of_new_account(
        mut self,
        side: Option<NormalSide>,
        has_credit_limit: bool,
    ) -> Option<Limits> {
        let side = side.unwrap_or(self.normal_side());
        if has_credit_limit && self.limit_bits() == 0 {
            self.debits_must_not_exceed_credits = side == NormalSide::Credit;
            self.credits_must_not_exceed_debits = side == NormalSide::Debit;
        }
        let limits = self.on_side(side);
        (!has_credit_limit || limits.allow_credit_limit()).then_some(limits)
    }

    /// Returns true if the balance of the account is debits minus credits. Each sign of a balance comes from here.
    #[inline]
    pub fn has_debit_as_normal_side(self) -> bool {
        let is_implied =
            self.credits_must_not_exceed_debits && !self.debits_must_not_exceed_credits;
        is_implied != self.is_side_reversed
    }

    /// Returns [`Limits::has_debit_as_normal_side`] as a side.
    pub fn normal_side(self) -> NormalSide {
        if self.has_debit_as_normal_side() {
            NormalSide::Debit
        } else {
            NormalSide::Credit
        }
    }

    /// Returns the same two limits for an account with this normal side.
    pub fn on_side(mut self, side: NormalSide) -> Limits {
        self.is_side_reversed ^= self.normal_side() != side;
        self
    }

    /// Returns true if the only limit keeps the balance from going below zero, so that a credit limit can widen it.
    pub fn allow_credit_limit(self) -> bool {
        self.debits_must_not_exceed_credits != self.credits_must_not_exceed_debits
            && !self.is_side_reversed
    }

    /// Returns the limits of this account after a change to the two limits in `wanted`, or `None` if that would remove one.
    pub fn changed_to(self, wanted: Limits) -> Option<Limits> {
        (self.limit_bits() & !wanted.limit_bits() == 0).then(|| wanted.on_side(self.normal_side()))
    }

    /// Encodes the two limits without the side: 1 is [`Limits::debits_must_not_exceed_credits`], and 2 is
    /// [`Limits::credits_must_not_exceed_debits`].
    #[inline]
    pub fn limit_bits(self) -> u8 {
        u8::from(self.debits_must_not_exceed_credits)
            | u8::from(self.credits_must_not_exceed_debits) << 1
    }

    /// Adds 8 for [`Limits::is_side_reversed`] to [`Limits::limit_bits`].
    #[inline]
    pub fn to_bits(self) -> u8 {
        self.limit_bits()
            | if self.is_side_reversed {
                SIDE_REVERSED
            } else {
                0
            }
    }

    /// Decodes the result of [`Limits::to_bits`]. Fails if `bits` contains an unknown bit.
    #[inline]
    pub fn from_bits(bits: u8) -> Result<Limits, String> {
        if bits & !(BOTH | SIDE_REVERSED) != 0 {
            return Err(format!("unknown limits {bits:#x}"));
        }
        Ok(Limits {
            debits_must_not_exceed_credits: bits & 1 != 0,
            credits_must_not_exceed_debits: bits & 2 != 0,
            is_side_reversed: bits & SIDE_REVERSED != 0,
        })
    }

    /// Returns the limits after the entry at `index`, of an account that was created with these and has this auxiliary `row`.
    pub fn at(self, index: u64, row: &[u8]) -> Result<Limits, Fault> {
        let damage = || Fault::damage("an auxiliary row with limits cannot be read");
        let (additions, []) = row.as_chunks::<ADDITION_LEN>() else {
            return Err(damage());
        };
        let mut newest_first = additions.iter().rev();
        match newest_first.find(|[_, since @ ..]| u64::from_le_bytes(*since) <= index) {
            Some([bits, ..]) => Limits::from_bits(*bits).map_err(|_| damage()),
            None => Ok(self),
        }
    }
}

/// Returns the present limits of `account`, which has this `number`.
pub(super) fn present<S: Store>(
    store: &mut S,
    number: AccountNumber,
    account: &Account,
) -> Result<Limits, Fault> {
    if account.marks & HAS_ADDED_LIMITS == 0 {
        return Ok(account.limits);
    }
    let row = store.row(&mark_key(HAS_ADDED_LIMITS, number))?;
    account.limits.at(u64::MAX, &row.unwrap_or_default())
}

/// Gives the account `number` these `limits` from the entry at `index` on.
pub(super) fn add<S: Store>(
    store: &mut S,
    number: AccountNumber,
    limits: Limits,
    index: u64,
) -> Result<(), Fault> {
    let key = mark_key(HAS_ADDED_LIMITS, number);
    let old = store.row(&key)?;
    let mut row = old.clone().unwrap_or_default();
    row.push(limits.to_bits());
    row.extend_from_slice(&index.to_le_bytes());
    let record = Record::LedgerRow(&key, Some(&row));
    change_index::replace(store, Subject::Account(number), &record, old)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{account, ledger, transfer};
    use crate::{
        AccountRef, Change, ChangeOf, Command, Memory, NewTransfer, Rejection, Reply, Step,
        TransferResult, entry, reply, since,
    };

    const WRONG_KIND: Reply = Reply::Rejected(Rejection::WrongKind);

    fn bits(bits: u8) -> Limits {
        Limits::from_bits(bits).unwrap()
    }

    fn set(limits: u8, credit_limit: Option<u128>, metadata: &str) -> Command<'_> {
        let of = ChangeOf::Limits {
            id: "a",
            closed: None,
            limits: bits(limits),
            credit_limit,
        };
        Command::Change(Change { of, metadata })
    }

    fn apply(memory: &mut Memory, command: Command<'_>) -> Reply {
        let index = memory.applied().saturating_add(1);
        let outcome = memory.apply(index, &entry::assemble(&[command], 0));
        outcome.unwrap().replies.remove(0)
    }

    fn with_account(limits: Limits) -> Memory {
        let mut memory = Memory::new();
        memory
            .apply(1, &entry::switch(since::ADDED_LIMITS))
            .unwrap();
        for command in [
            ledger("l"),
            account("a", "l", limits),
            account("b", "l", bits(0)),
        ] {
            apply(&mut memory, command);
        }
        memory
    }

    fn posts(memory: &mut Memory, id: &str, accounts: [&str; 2], amount: u128, step: Step) -> bool {
        let [debit, credit] = accounts.map(AccountRef::Id);
        let new = NewTransfer {
            step,
            ..transfer(id, debit, credit, amount)
        };
        let reply = apply(memory, Command::Transfers(vec![new]));
        matches!(reply, Reply::Transfers(results) if matches!(results[..], [TransferResult::Created(_)]))
    }

    #[test]
    fn no_change_of_the_limits_turns_the_side_or_removes_a_limit() {
        for (first, side) in (0..4).flat_map(|first| NormalSide::ALL.map(|side| (first, side))) {
            let limits = bits(first).on_side(side);
            assert_eq!(
                (bits(limits.to_bits()), limits.normal_side()),
                (limits, side)
            );
            for wanted in 0..4 {
                let changed = limits.changed_to(bits(wanted));
                assert_eq!(
                    changed.map(|limits| (limits.limit_bits(), limits.normal_side())),
                    (first & wanted == first).then_some((wanted, side))
                );
            }
        }
    }

    #[test]
    fn only_a_side_that_the_limits_do_not_imply_needs_version_8() {
        let level = |limits: u8, side| account("a", "l", bits(limits).on_side(side)).level();
        assert_eq!(level(0, NormalSide::Credit), entry::RULES);
        assert_eq!(level(2, NormalSide::Debit), entry::RULES);
        assert_eq!(level(0, NormalSide::Debit), 8);
        assert_eq!(set(1, None, "").level(), 8);
    }

    #[test]
    fn an_account_beyond_its_new_limit_goes_no_further_but_ends_its_holds() {
        for (limit, away, back) in [(1, ["a", "b"], ["b", "a"]), (2, ["b", "a"], ["a", "b"])] {
            let memory = &mut with_account(bits(0));
            assert!(posts(memory, "t", away, 10, Step::Transfer));
            assert!(posts(memory, "h", away, 10, Step::Hold { lasts_ns: 0 }));
            assert_eq!(apply(memory, set(limit, None, "")), Reply::Changed);
            let of = memory.find_transfer("h").unwrap().unwrap();
            assert!(posts(
                memory,
                "c",
                away,
                4,
                Step::Capture { of, keep: true }
            ));
            assert!(posts(memory, "v", away, 0, Step::Void { of }));
            assert!(!posts(memory, "further", away, 1, Step::Transfer));
            assert!(posts(memory, "back", back, 15, Step::Transfer));
            assert!(!posts(memory, "two", away, 2, Step::Transfer));
            assert!(posts(memory, "one", away, 1, Step::Transfer));
        }
    }

    #[test]
    fn a_repeated_create_is_compared_with_the_first_limits() {
        let debit = bits(0).on_side(NormalSide::Debit);
        let memory = &mut with_account(debit);
        assert_eq!(apply(memory, set(2, Some(5), "")), Reply::Changed);
        let again = apply(memory, account("a", "l", debit));
        let existed = reply::Existence::Existed;
        assert!(matches!(again, Reply::Account { existence, .. } if existence == existed));
        for other in [bits(0), bits(2)] {
            assert!(matches!(
                apply(memory, account("a", "l", other)),
                Reply::Rejected(_)
            ));
        }
    }

    #[test]
    fn a_refused_change_adds_no_limit() {
        let memory = &mut with_account(bits(0));
        let metadata = format!(r#"{{"a":"{}"}}"#, "x".repeat(crate::METADATA_LEN_MAX));
        let too_large = Reply::Rejected(Rejection::MetadataTooLarge);
        assert_eq!(apply(memory, set(1, None, &metadata)), too_large);
        assert_eq!(apply(memory, set(3, Some(5), "")), WRONG_KIND);
        assert_eq!(apply(memory, set(2, Some(5), "")), WRONG_KIND);
        assert!(posts(memory, "out", ["a", "b"], 1, Step::Transfer));
        assert!(posts(memory, "in", ["b", "a"], 9, Step::Transfer));
        assert_eq!(apply(memory, set(1, Some(5), "")), Reply::Changed);
        assert_eq!(apply(memory, set(3, None, "")), WRONG_KIND);
        assert_eq!(apply(memory, set(0, None, "")), WRONG_KIND);
        assert!(!posts(memory, "beyond", ["a", "b"], 14, Step::Transfer));
        assert!(posts(memory, "within", ["a", "b"], 13, Step::Transfer));
    }

    #[test]
    fn the_row_has_the_limits_of_each_log_index() {
        let memory = &mut with_account(bits(0));
        for limits in [1, 1, 3] {
            assert_eq!(apply(memory, set(limits, None, "")), Reply::Changed);
        }
        let row = memory.row(&mark_key(HAS_ADDED_LIMITS, 1)).unwrap().unwrap();
        assert_eq!(row, b"\x01\x05\0\0\0\0\0\0\0\x03\x07\0\0\0\0\0\0\0");
        let at = |index| bits(0).at(index, &row).unwrap().to_bits();
        assert_eq!([4, 5, 6, 7].map(at), [0, 1, 1, 3]);
        assert!(bits(0).at(9, &row[1..]).is_err());
    }
}
