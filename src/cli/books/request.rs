//! Finds the request from which a node makes the postings of a transaction again. A node adds fees and splits by itself, and only
//! then do later refunds return their share of them.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_client::Amount;
use quorate_client::transactions::{BankFee, Fee, NewPosting, Split, TransactionTerms};
use quorate_interchange::Problem;
use quorate_machine::kinds::Kind;
use quorate_machine::notes::Role;
use quorate_machine::postings::{Refundable, refunds_of_parts};

use super::booking::{Booking, DisputeStep, Leg, Link, WithParts};
use super::chart::{CREDIT, DEBIT};

/// Maximum number of splits of one payment.
const SPLITS_MAX: usize = 100;
/// Maximum length of a name in a request.
const NAME_LEN_MAX: usize = 60;
/// A hold whose captures are still to be posted lasts at least this long.
const TIME_FOR_STEPS: Duration = Duration::from_secs(3600);
/// The shortest time that a hold can last.
const AT_ONCE: Duration = Duration::from_millis(1);

/// A posting right before a refund of it or of its payment.
struct Before {
    link: Link,
    amounts: Refundable,
    code: u32,
    is_fee: bool,
}

/// A payment and its parts right before a refund.
pub struct RefundedPayment {
    payment: Before,
    parts: Vec<Before>,
    reversals: u128,
}

impl RefundedPayment {
    pub fn of(booking: &Booking, place: usize) -> RefundedPayment {
        let before = |place: usize| {
            let leg = &booking.legs[place];
            Before {
                link: booking.link(place),
                amounts: Refundable {
                    whole: leg.amount,
                    left: leg.rest.left,
                },
                code: leg.code,
                is_fee: leg.terms.role == Some(Role::Fee),
            }
        };
        let parts = (place + 1..booking.legs.len())
            .take_while(|part| booking.legs[*part].part_of == Some(place));
        RefundedPayment {
            payment: before(place),
            parts: parts.map(before).collect(),
            reversals: booking.legs[place].rest.reversals,
        }
    }

    /// Returns the form of one refund that gives these `legs`: the refund of the payment, and those of its parts.
    fn form(&self, legs: &[Leg]) -> Option<WithParts> {
        let (refund, of_parts) = legs.split_first()?;
        if of_parts.iter().any(|leg| {
            leg.terms.is_reversal != refund.terms.is_reversal || leg.terms.own_name.is_some()
        }) {
            return None;
        }
        [false, true].into_iter().find_map(|keeps_fee| {
            let parts =
                Vec::from_iter(self.parts.iter().filter(|part| !(keeps_fee && part.is_fee)));
            let amounts = refunds_of_parts(
                refund.amount,
                self.payment.amounts,
                &Vec::from_iter(parts.iter().map(|part| part.amounts)),
                self.reversals,
            );
            let all = [(&self.payment, refund.amount)]
                .into_iter()
                .chain(parts.into_iter().zip(amounts));
            let made = Vec::from_iter(all.filter(|(_, amount)| *amount > 0));
            let pairs = || made.iter().zip(legs);
            let is_same = made.len() == legs.len()
                && pairs().all(|((earlier, amount), leg)| {
                    leg.of.as_ref() == Some(&earlier.link) && leg.amount == *amount
                });
            let inherits_codes = pairs().all(|((earlier, _), leg)| leg.code == earlier.code);
            let has_codes = inherits_codes || legs.iter().all(|leg| leg.code == refund.code);
            (is_same && has_codes).then_some(WithParts {
                keeps_fee,
                inherits_codes,
            })
        })
    }
}

/// Marks the `legs` of a transaction that the node will add. `refunded` has an element for each refund among them.
pub fn arrange(legs: &mut [Leg], refunded: &[Option<RefundedPayment>]) -> Result<(), Problem> {
    let (mut first, mut names) = (0, BTreeSet::new());
    while first < legs.len() {
        let line = legs[first].line;
        let wrong = |why: String| Problem::new(line, why);
        if legs[first].of.is_none() && legs[first].terms.role.is_some() {
            return Err(wrong(
                "a fee or a split must follow its payment or capture, and the fee must come first"
                    .to_owned(),
            ));
        }
        if let Some(name) = &legs[first].terms.own_name {
            check_name(name, &mut names).map_err(wrong)?;
        }
        legs[first].part_of = None;
        let group = &mut legs[first..];
        let len = match &refunded[first] {
            Some(payment) => arrange_refund(group, first, payment),
            None if group[0].moves() => arrange_payment(group, first).map_err(wrong)?,
            None => 1,
        };
        let is_forced = group[..len].iter().any(|leg| leg.terms.is_forced);
        group[0].terms.is_forced = is_forced;
        group[1..len].iter_mut().for_each(|leg| leg.is_added = true);
        first += len;
    }
    Ok(())
}

/// Returns true if `leg` is an ordinary posting with a role, with which the account `payee` passes money on.
fn passes_on(leg: &Leg, payee: &str) -> bool {
    leg.kind == Kind::Transfer && leg.terms.role.is_some() && leg.accounts[DEBIT] == payee
}

/// Returns how many of `legs` the payment at their beginning stands for. `place` is its place in the transaction.
fn arrange_payment(legs: &mut [Leg], place: usize) -> Result<usize, String> {
    let (payment, later) = legs.split_first_mut().expect("there is a payment");
    let prefix = payment
        .terms
        .name
        .as_ref()
        .map(|name| format!("{name}."))
        .unwrap_or_default();
    let (mut len, mut splits, mut rest, mut names) = (1, 0, payment.amount, BTreeSet::new());
    for part in later {
        let is_fee = part.terms.role == Some(Role::Fee);
        if !passes_on(part, &payment.accounts[CREDIT])
            || part.part_of.is_some_and(|other| other != place)
            || is_fee && len > 1
        {
            break;
        }
        let own = part
            .terms
            .name
            .as_deref()
            .map(|name| name.strip_prefix(&prefix).unwrap_or(name));
        let own = if is_fee { Some("fee") } else { own }.map(str::to_owned);
        if let Some(name) = &own {
            check_name(name, &mut names)?;
        }
        part.terms.name = own.as_ref().map(|own| format!("{prefix}{own}"));
        (part.terms.own_name, part.part_of) = (own, Some(place));
        rest = rest
            .checked_sub(part.amount)
            .ok_or("the fee and the splits are more than the payment")?;
        (len, splits) = (len + 1, splits + usize::from(!is_fee));
    }
    if splits > SPLITS_MAX {
        return Err(format!("a payment has at most {SPLITS_MAX} splits"));
    }
    Ok(len)
}

/// Does the same for a refund of `payment`. Refunds of parts that no request would give stay postings of their own.
fn arrange_refund(legs: &mut [Leg], place: usize, payment: &RefundedPayment) -> usize {
    let is_part = |leg: &&Leg| leg.kind == Kind::Refund && leg.part_of == Some(place);
    let mut len = 1 + legs[1..].iter().take_while(is_part).count();
    if len > 1 {
        legs[0].terms.with_parts = payment.form(&legs[..len]);
        if legs[0].terms.with_parts.is_none() {
            return 1;
        }
    }
    let (refund, later) = legs.split_first_mut().expect("there is a refund");
    if let Some(fee) = later.get_mut(len - 1)
        && refund.terms.dispute_step == DisputeStep::Chargeback
        && fee.terms.role == Some(Role::Fee)
        && passes_on(fee, &refund.accounts[DEBIT])
    {
        (fee.terms.name, fee.part_of) = (Some("bank_fee".to_owned()), None);
        len += 1;
    }
    len
}

/// Checks a `name` of a request, and adds it to the `others` from which it must differ.
fn check_name(name: &str, others: &mut BTreeSet<String>) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || ":_@-".contains(c);
    if name.len() > NAME_LEN_MAX
        || !name.starts_with(|c: char| c.is_ascii_alphabetic())
        || !name.chars().all(is_allowed)
    {
        return Err(format!(
            "the name {name:?} is not a letter and up to {} letters, digits or : _ @ -",
            NAME_LEN_MAX - 1
        ));
    }
    if !others.insert(name.to_owned()) {
        return Err(format!("two postings have the name {name}"));
    }
    Ok(())
}

/// Returns the request for `booking` at the time `now_ns`.
pub fn terms(booking: &Booking, now_ns: u64) -> TransactionTerms {
    let mut postings = booking.groups().map(|group| posting(group, now_ns));
    let first = postings.next().expect("a transaction has a posting");
    let terms = postings.fold(
        TransactionTerms::new(&booking.id, first),
        TransactionTerms::and,
    );
    let pairs = booking.legs[0].metadata.iter();
    pairs.fold(terms, |terms, (name, value)| terms.metadata(name, value))
}

fn posting(group: &[Leg], now_ns: u64) -> NewPosting {
    let leg = &group[0];
    let (terms, [debit, credit], amount) =
        (&leg.terms, &leg.accounts, Amount::minor_units(leg.amount));
    let of = match &leg.of {
        Some(link) if terms.with_parts.is_some() => format!("{}.all", link.numbered()),
        // A node finds a hold more quickly by its plain id.
        Some(link) if link.leg_count == 1 => link.id.clone(),
        Some(link) => link.numbered(),
        None => String::new(),
    };
    let mut posting = match leg.kind {
        Kind::Transfer => NewPosting::transfer(debit, credit, amount),
        Kind::Hold => match lasts(leg, now_ns) {
            Some(time) => NewPosting::hold(debit, credit, amount).expires_in(time),
            None => NewPosting::hold(debit, credit, amount),
        },
        Kind::Capture if terms.keep => NewPosting::capture(&of).amount(amount).keep(),
        Kind::Capture => NewPosting::capture(&of).amount(amount),
        Kind::Void => NewPosting::void(&of),
        Kind::Refund => refund(leg, &of),
    };
    let is_default_code = terms
        .with_parts
        .map_or(leg.of.is_none() && leg.code == 0, |form| {
            form.inherits_codes
        });
    if !is_default_code {
        posting = posting.code(leg.code);
    }
    if let Some(name) = &terms.own_name {
        posting = posting.name(name);
    }
    if terms.is_forced {
        posting = posting.force();
    }
    let added = group[1..].iter().filter(|part| part.kind == Kind::Transfer);
    added.fold(posting, with_part)
}

fn refund(leg: &Leg, of: &str) -> NewPosting {
    let terms = &leg.terms;
    let mut refund = match terms.dispute_step {
        DisputeStep::Chargeback => NewPosting::chargeback(of),
        DisputeStep::Win => NewPosting::win_dispute(of),
        DisputeStep::Withdrawal => NewPosting::refund(of).no_chargeback(),
        DisputeStep::None if terms.is_forced => NewPosting::refund(of).no_chargeback(),
        DisputeStep::None => NewPosting::refund(of),
    };
    refund = if terms.is_reversal {
        refund.reversal()
    } else {
        refund.no_reversal()
    };
    if terms.with_parts.is_some_and(|form| form.keeps_fee) {
        refund = refund.keep_fee();
    }
    refund.amount(Amount::minor_units(leg.amount))
}

/// Adds a fee, a split or the fee of a bank to `posting`.
fn with_part(posting: NewPosting, part: &Leg) -> NewPosting {
    let (account, amount) = (&part.accounts[CREDIT], Amount::minor_units(part.amount));
    if part.part_of.is_none() {
        return posting.bank_fee(BankFee::new(account, amount).code(part.code));
    }
    if part.terms.role == Some(Role::Fee) {
        return posting.fee(Fee::to(account).amount(amount).code(part.code));
    }
    let split = Split::to(account).amount(amount).code(part.code);
    posting.split(match &part.terms.own_name {
        Some(name) => split.name(name),
        None => split,
    })
}

/// Returns the time after which the `hold` must expire, in whole milliseconds. One that a row ends must wait for that row.
fn lasts(hold: &Leg, now_ns: u64) -> Option<Duration> {
    let expires_ns = hold.terms.expires_ns.filter(|_| hold.rest.left > 0)?;
    let time = Duration::from_millis(expires_ns.saturating_sub(now_ns).div_ceil(1_000_000));
    Some(time.max(if hold.rest.last_step.is_some() {
        TIME_FOR_STEPS
    } else {
        AT_ONCE
    }))
}
