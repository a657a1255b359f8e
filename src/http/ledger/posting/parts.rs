//! The fields of the parts of a payment: its fee and its splits.

use std::borrow::Cow;

use quorate_client::api::schema;
use quorate_machine::decimal;
use quorate_machine::notes::Role;
use quorate_machine::postings::{SHARE_PLACES, Share, WHOLE_SHARE};

use crate::input::amount::SentAmount;
use crate::input::fields::Fields;

/// Maximum number of splits of one payment.
const SPLITS_MAX: usize = 100;

/// A part of a payment that its payee passes on to another account.
#[derive(Clone, Debug)]
pub struct Part<'a> {
    pub role: Role,
    pub name: Option<String>,
    pub account: Cow<'a, str>,
    /// The fixed amount, to which the share is added.
    pub amount: SentAmount,
    pub share: Share,
    pub code: u32,
}

/// Returns the field of a posting that has the parts with this role.
pub fn field_of(role: Role) -> &'static str {
    match role {
        Role::Fee => "fee",
        Role::Split => "splits",
    }
}

/// Reads the fee of a posting, and then its splits.
pub fn read<'a>(fields: &mut Fields<'_, 'a>) -> Vec<Part<'a>> {
    let fee = fields
        .about("A fee that the payee pays out of the payment. Unless it is 0, it becomes a posting with the role `fee`.")
        .object("fee", |fields| Some(read_fee(fields)));
    let splits = fields
        .about("Further payees. Each gets its part in a posting with the role `split`, and the payee keeps the rest.")
        .objects("splits", false, Some(&(0..=SPLITS_MAX)), read_split);
    let parts = Vec::from_iter(fee.into_iter().chain(splits));
    if parts.iter().map(|part| part.share.size).sum::<u64>() > WHOLE_SHARE {
        fields.wrong(
            "splits",
            "the shares of the fee and the splits are more than 100%",
        );
    }
    parts
}

fn read_fee<'a>(fields: &mut Fields<'_, 'a>) -> Part<'a> {
    let mut fee = read_part(fields, Role::Fee);
    let rounds_up = fields
        .about("The side that gets the fraction of a minor unit. The default is `payee`.")
        .choice("remainder", &["payee", "fee"], |name| match name {
            "payee" => Some(false),
            "fee" => Some(true),
            _ => None,
        });
    fee.share.rounds_up = rounds_up.unwrap_or(false);
    Part {
        name: Some("fee".to_owned()),
        ..fee
    }
}

/// Reads the fee that a bank charges for a chargeback.
pub fn read_bank_fee<'a>(fields: &mut Fields<'_, 'a>) -> Part<'a> {
    let account = fields.about("The account that gets the fee.").id("account");
    let amount = fields
        .about("The amount, such as `15.00`. It is required, and above zero.")
        .amount("amount");
    match amount {
        None => fields.missing_amount("amount"),
        Some(amount) if amount.is_zero() => fields.wrong("amount", "\"amount\" must be above zero"),
        Some(_) => {}
    }
    Part {
        role: Role::Fee,
        name: Some("bank_fee".to_owned()),
        account,
        amount: amount.unwrap_or(SentAmount::ZERO),
        share: Share::default(),
        code: fields
            .about("The code of its posting. The default is 0.")
            .optional_integer("code", u32::MAX),
    }
}

fn read_split<'a>(fields: &mut Fields<'_, 'a>) -> Part<'a> {
    let split = read_part(fields, Role::Split);
    let name = fields
        .about("A name for the split. If the payment has a name, that and a dot come before it.")
        .posting_name("name");
    Part { name, ..split }
}

fn read_part<'a>(fields: &mut Fields<'_, 'a>, role: Role) -> Part<'a> {
    let account = fields
        .about("The account that gets this part.")
        .id("account");
    let amount = fields
        .about("A fixed amount, such as `0.30`. Required unless there is a `share`.")
        .amount("amount");
    let schema = || schema::pattern("^[0-9]+([.][0-9]{1,9})?%$");
    let wanted = "at most 100% with up to 9 decimal places, such as \"2.9%\"";
    let share = fields
        .about("A share of the payment, such as `2.9%`. It is added to `amount`.")
        .parsed("share", schema, wanted, parse_share);
    if amount.is_none() && share.is_none() {
        fields.missing_amount("share");
    }
    Part {
        role,
        name: None,
        account,
        amount: amount.unwrap_or(SentAmount::ZERO),
        share: Share {
            size: share.unwrap_or(0),
            rounds_up: false,
        },
        code: fields
            .about("The code of its posting. The default is 0.")
            .optional_integer("code", u32::MAX),
    }
}

fn parse_share(text: &str) -> Option<u64> {
    let share = decimal::parse(text.strip_suffix('%')?, SHARE_PLACES).ok()?;
    u64::try_from(share)
        .ok()
        .filter(|share| *share <= WHOLE_SHARE)
}

#[cfg(test)]
mod tests {
    use quorate_machine::postings::divide;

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
            (r#""share":"100%","amount_minor":"1""#, MAX, None),
            (r#""amount":"0.30""#, 29, None),
            (r#""share":"100.1%""#, 1, None),
            (r#""share":"0.029""#, 1, None),
            (r#""remainder":"fee""#, 1, None),
        ] {
            let body = format!(r#"{{"account":"fees",{fields}}}"#);
            let fee = read_object(body.as_bytes(), read_fee).ok();
            let of = |fee: Part<'_>| {
                divide(
                    paid,
                    [(fee.amount.minor("amount", 2).unwrap(), fee.share)].into_iter(),
                    quorate_machine::entry::CLUSTER_VERSION,
                )?
                .pop()
            };
            assert_eq!(fee.and_then(of), wanted, "{body}");
        }
    }
}
