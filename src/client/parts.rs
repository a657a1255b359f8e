//! The parts of a payment that its payee passes on: a fee and splits.

use serde::Serialize;

use super::amount::{Amount, as_amount};

/// The fields that a fee and a split share.
#[derive(Clone, Debug, Default, Serialize)]
struct Part {
    account: String,
    #[serde(flatten, serialize_with = "as_amount")]
    amount: Option<Amount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    share: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<u32>,
}

impl Part {
    fn to(account: &str) -> Part {
        Part {
            account: account.to_owned(),
            ..Part::default()
        }
    }
}

/// A fee: a fixed amount, a share of its posting, or the sum of both.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct Fee {
    #[serde(flatten)]
    part: Part,
    #[serde(skip_serializing_if = "Option::is_none")]
    remainder: Option<Remainder>,
}

/// The side that gets the minor unit which a share cannot divide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Remainder {
    /// The fee is rounded down. This is the default.
    Payee,
    /// The fee is rounded up.
    Fee,
}

impl Fee {
    /// Creates a fee that `account` receives. It still needs an amount or a share.
    pub fn to(account: &str) -> Fee {
        Fee {
            part: Part::to(account),
            remainder: None,
        }
    }

    /// Sets the fixed part.
    pub fn amount(mut self, amount: Amount) -> Fee {
        self.part.amount = Some(amount);
        self
    }

    /// Sets the share of the posting, such as `"2.9%"`.
    pub fn share(mut self, share: &str) -> Fee {
        self.part.share = Some(share.to_owned());
        self
    }

    /// Sets the code of the fee's posting.
    pub fn code(mut self, code: u32) -> Fee {
        self.part.code = Some(code);
        self
    }

    /// Chooses how the share is rounded.
    pub fn remainder(mut self, side: Remainder) -> Fee {
        self.remainder = Some(side);
        self
    }
}

/// The part of a further payee: a fixed amount, a share of its posting, or the sum of both.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct Split {
    #[serde(flatten)]
    part: Part,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
}

impl Split {
    /// Creates a split that `account` receives. It still needs an amount or a share.
    pub fn to(account: &str) -> Split {
        Split {
            part: Part::to(account),
            name: None,
        }
    }

    /// Sets the fixed part.
    pub fn amount(mut self, amount: Amount) -> Split {
        self.part.amount = Some(amount);
        self
    }

    /// Sets the share of the posting, such as `"50%"`.
    pub fn share(mut self, share: &str) -> Split {
        self.part.share = Some(share.to_owned());
        self
    }

    /// Sets the code of the split's posting.
    pub fn code(mut self, code: u32) -> Split {
        self.part.code = Some(code);
        self
    }

    /// Names the split. If its payment has a name, that and a dot come before it.
    pub fn name(mut self, name: &str) -> Split {
        self.name = Some(name.to_owned());
        self
    }
}

/// What a bank charges the payee for a chargeback.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct BankFee(Part);

impl BankFee {
    /// Creates a fee of this `amount` that `account` receives.
    pub fn new(account: &str, amount: Amount) -> BankFee {
        BankFee(Part {
            amount: Some(amount),
            ..Part::to(account)
        })
    }

    /// Sets the code of the fee's posting.
    pub fn code(mut self, code: u32) -> BankFee {
        self.0.code = Some(code);
        self
    }
}

/// The role of a posting that is a part of a payment, or the refund of such a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role {
    /// See [`Fee`].
    Fee,
    /// See [`Split`].
    Split,
    /// A role that only a newer node knows.
    Other,
}

impl Role {
    pub(super) fn from_name(name: &str) -> Role {
        match name {
            "fee" => Role::Fee,
            "split" => Role::Split,
            _ => Role::Other,
        }
    }
}
