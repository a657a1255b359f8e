//! The limits on the balance of an account, and its normal side. `commands/limits.rs` adds limits to an existing account.

use serde::{Deserialize, Serialize};

use crate::fault::Fault;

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
