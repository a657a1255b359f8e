//! The fee of a payment: its fields, and its amount.

use std::borrow::Cow;

use quorate_client::api::schema;
use quorate_machine::decimal;

use crate::input::amount::SentAmount;
use crate::input::fields::Fields;

/// Maximum number of decimal places of a percentage.
const SHARE_PLACES: u8 = 9;
/// The share that stands for 100%.
const WHOLE: u128 = 100 * 10u128.pow(SHARE_PLACES as u32);

/// The part of a payment that its payee passes on to another account.
#[derive(Clone, Debug)]
pub struct Fee<'a> {
    pub account: Cow<'a, str>,
    /// The fixed part.
    pub amount: SentAmount,
    /// The share of the payment, from 0 to [`WHOLE`].
    share: u128,
    remainder: Remainder,
}

/// The side that gets the fraction of a minor unit.
#[derive(Clone, Copy, Debug)]
enum Remainder {
    Payee,
    Fee,
}

impl<'a> Fee<'a> {
    pub fn read(fields: &mut Fields<'_, 'a>) -> Fee<'a> {
        let account = fields.about("The account that gets the fee.").id("account");
        let amount = fields
            .about("A fixed amount, such as `0.30`. Required unless there is a `share`.")
            .amount("amount");
        let schema = || schema::pattern("^[0-9]+([.][0-9]{1,9})?%$");
        let wanted = "at most 100% with up to 9 decimal places, such as \"2.9%\"";
        let share = fields
            .about("A share of the payment, such as `2.9%`. It is added to `amount`.")
            .parsed("share", schema, wanted, parse_share);
        let remainder = fields
            .about("The side that gets the fraction of a minor unit. The default is `payee`.")
            .choice("remainder", &["payee", "fee"], |name| match name {
                "payee" => Some(Remainder::Payee),
                "fee" => Some(Remainder::Fee),
                _ => None,
            });
        if amount.is_none() && share.is_none() {
            fields.missing("share");
        }
        Fee {
            account,
            amount: amount.unwrap_or(SentAmount::ZERO),
            share: share.unwrap_or(0),
            remainder: remainder.unwrap_or(Remainder::Payee),
        }
    }

    /// Returns the fee for a payment of `paid` minor units, or describes why there is none.
    pub fn of(&self, paid: u128, scale: u8) -> Result<u128, String> {
        // The payment is divided first, because its product with the share could overflow.
        let rest = paid % WHOLE * self.share;
        let rounded = match self.remainder {
            Remainder::Payee => rest / WHOLE,
            Remainder::Fee => rest.div_ceil(WHOLE),
        };
        let share = paid / WHOLE * self.share + rounded;
        let fee = share.checked_add(self.amount.minor(scale)?);
        fee.filter(|fee| *fee <= paid).ok_or_else(|| {
            let paid = decimal::format(paid, scale);
            format!("the fee is more than the payment of {paid}")
        })
    }
}

fn parse_share(text: &str) -> Option<u128> {
    let share = decimal::parse(text.strip_suffix('%')?, SHARE_PLACES).ok()?;
    (share <= WHOLE).then_some(share)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::json::read_object;

    #[test]
    fn a_fee_is_exact_and_at_most_the_payment() {
        const MAX: u128 = u128::MAX;
        for (fields, paid, wanted) in [
            (r#""share":"2.9%","amount":"0.30""#, 1999, Some(87)),
            (r#""share":"2.9%","remainder":"fee""#, 1999, Some(58)),
            (r#""share":"2.9%","remainder":"fee""#, 1000, Some(29)),
            (r#""share":"50%","remainder":"fee""#, MAX, Some(1 << 127)),
            (r#""share":"100%""#, MAX, Some(MAX)),
            (r#""share":"100%","amount":"1""#, MAX, None),
            (r#""amount":"0.30""#, 29, None),
            (r#""share":"100.1%""#, 1, None),
            (r#""share":"0.029""#, 1, None),
            (r#""remainder":"fee""#, 1, None),
        ] {
            let body = format!(r#"{{"account":"fees",{fields}}}"#);
            let fee = read_object(body.as_bytes(), Fee::read).ok();
            assert_eq!(fee.and_then(|fee| fee.of(paid, 2).ok()), wanted, "{body}");
        }
    }
}
