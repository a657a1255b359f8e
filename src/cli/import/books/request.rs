//! Finds the request from which a node makes the postings of a transaction again. A node adds fees and splits by itself, and only
//! then do later refunds return their share of them.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_client::Amount;
use quorate_client::transactions::{BankFee, Fee, NewPosting, Split, TransactionTerms};
use quorate_interchange::Problem;
use quorate_machine::Adjustment;
use quorate_machine::kinds::Kind;
use quorate_machine::notes::{Intent, Role};

use super::transaction::{BookPosting, BookTransaction, CREDIT, DEBIT};

/// Maximum number of splits of one payment.
const SPLITS_MAX: usize = 100;
/// Maximum length of a name in a request.
const NAME_LEN_MAX: usize = 60;
/// A hold whose steps are still to be posted lasts at least this long.
const TIME_FOR_STEPS: Duration = Duration::from_secs(3600);
/// The shortest time that a hold can last.
const AT_ONCE: Duration = Duration::from_millis(1);

/// Marks the `postings` of a transaction that the node will add.
pub fn arrange(postings: &mut [BookPosting]) -> Result<(), Problem> {
    let (mut first, mut names) = (0, BTreeSet::new());
    while let [head, later @ ..] = &mut postings[first..] {
        let line = head.line;
        let wrong = |why: String| Problem::new(line, why);
        if let Some(name) = &head.own_name {
            check_name(name, &mut names).map_err(wrong)?;
        }
        head.part_of = None;
        let added = match head.kind {
            Kind::Refund => arrange_refund(head, first, later),
            Kind::Transfer | Kind::Capture => arrange_payment(head, first, later).map_err(wrong)?,
            Kind::Hold | Kind::Adjust | Kind::Void => 0,
        };
        later[..added]
            .iter_mut()
            .for_each(|posting| posting.is_added = true);
        first += 1 + added;
    }
    Ok(())
}

/// Returns true if `posting` is an ordinary one with a role, with which the account `payee` passes money on.
fn passes_on(posting: &BookPosting, payee: &str) -> bool {
    posting.kind == Kind::Transfer
        && posting.label.role.is_some()
        && posting.accounts[DEBIT] == payee
}

/// Returns how many of the `later` postings the `payment` at this `place` stands for.
fn arrange_payment(
    payment: &BookPosting,
    place: usize,
    later: &mut [BookPosting],
) -> Result<usize, String> {
    let prefix = payment
        .label
        .name
        .as_ref()
        .map(|name| format!("{name}."))
        .unwrap_or_default();
    let (mut count, mut splits, mut names) = (0, 0, BTreeSet::new());
    for part in later {
        let is_fee = part.label.role == Some(Role::Fee);
        if !passes_on(part, &payment.accounts[CREDIT])
            || part.part_of.is_some_and(|other| other != place)
            || is_fee && count > 0
        {
            break;
        }
        let own = part
            .label
            .name
            .as_deref()
            .map(|name| name.strip_prefix(&prefix).unwrap_or(name));
        let own = if is_fee { Some("fee") } else { own }.map(str::to_owned);
        if let Some(name) = &own {
            check_name(name, &mut names)?;
        }
        part.label.name = own.as_ref().map(|own| format!("{prefix}{own}"));
        (part.own_name, part.part_of) = (own, Some(place));
        (count, splits) = (count + 1, splits + usize::from(!is_fee));
    }
    if splits > SPLITS_MAX {
        return Err(format!("a payment has at most {SPLITS_MAX} splits"));
    }
    Ok(count)
}

/// Does the same for a `refund`. The rehearsal shows whether a node would return these amounts of the parts.
fn arrange_refund(refund: &BookPosting, place: usize, later: &mut [BookPosting]) -> usize {
    let is_part = |part: &&BookPosting| part.kind == Kind::Refund && part.part_of == Some(place);
    let count = later.iter().take_while(is_part).count();
    // One request has no room for these differences between its postings.
    let has_own_terms = |part: &BookPosting| {
        part.label.is_reversal != refund.label.is_reversal
            || part.own_name.is_some()
            || part.label.intent.is_some()
    };
    if later[..count].iter().any(has_own_terms) {
        return 0;
    }
    if let Some(fee) = later.get_mut(count)
        && refund.label.intent == Some(Intent::Chargeback)
        && fee.label.role == Some(Role::Fee)
        && passes_on(fee, &refund.accounts[DEBIT])
    {
        (fee.label.name, fee.part_of) = (Some("bank_fee".to_owned()), None);
        return count + 1;
    }
    count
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

/// Returns the request for `transaction` at the time `now_ns`.
pub fn terms(transaction: &BookTransaction, now_ns: u64) -> TransactionTerms {
    let mut postings = transaction.groups().map(|group| posting(group, now_ns));
    let first = postings.next().expect("a transaction has a posting");
    let terms = postings.fold(
        TransactionTerms::new(&transaction.id, first),
        TransactionTerms::and,
    );
    let pairs = transaction.postings[0].metadata.iter();
    pairs.fold(terms, |terms, (name, value)| terms.metadata(name, value))
}

fn posting(group: &[BookPosting], now_ns: u64) -> NewPosting {
    let head = &group[0];
    let ([debit, credit], amount) = (&head.accounts, Amount::minor_units(head.amount));
    let of = match &head.of {
        Some(of) if head.with_parts.is_some() => format!("{}.all", of.numbered()),
        // A node finds a hold more quickly by its plain id.
        Some(of) if of.posting_count == 1 => of.transaction.clone(),
        Some(of) => of.numbered(),
        None => String::new(),
    };
    let mut posting = match head.kind {
        Kind::Transfer => NewPosting::transfer(debit, credit, amount),
        Kind::Hold => NewPosting::hold(debit, credit, amount),
        Kind::Adjust => match head.adjustment {
            Some(Adjustment::Raise) => NewPosting::adjust(&of).raise_by(amount),
            Some(Adjustment::Lower) => NewPosting::adjust(&of).lower_by(amount),
            Some(Adjustment::To) | None => NewPosting::adjust(&of).amount(amount),
        },
        Kind::Capture if head.keep => NewPosting::capture(&of).amount(amount).keep(),
        Kind::Capture => NewPosting::capture(&of).amount(amount),
        Kind::Void => NewPosting::void(&of),
        Kind::Refund => refund(head, &of).amount(amount),
    };
    if let Some(time) = lasts(head, now_ns) {
        posting = posting.expires_in(time);
    }
    if head.excess {
        posting = posting.excess();
    }
    if !head
        .with_parts
        .map_or(head.of.is_none() && head.code == 0, |form| {
            form.inherits_codes
        })
    {
        posting = posting.code(head.code);
    }
    if let Some(name) = &head.own_name {
        posting = posting.name(name);
    }
    if head.label.is_forced {
        posting = posting.force();
    }
    let added = group[1..].iter().filter(|part| part.kind == Kind::Transfer);
    added.fold(posting, with_part)
}

fn refund(head: &BookPosting, of: &str) -> NewPosting {
    let mut refund = match head.intent(head.label.is_forced) {
        Some(Intent::Chargeback) => NewPosting::chargeback(of),
        Some(Intent::Win) => NewPosting::win_dispute(of),
        Some(Intent::NoChargeback) => NewPosting::refund(of).no_chargeback(),
        None => NewPosting::refund(of),
    };
    if head.with_parts.is_some_and(|form| form.keeps_fee) {
        refund = refund.keep_fee();
    }
    if head.label.is_reversal {
        refund.reversal()
    } else {
        refund.no_reversal()
    }
}

/// Adds a fee, a split or the fee of a bank to `posting`.
fn with_part(posting: NewPosting, part: &BookPosting) -> NewPosting {
    let (account, amount) = (&part.accounts[CREDIT], Amount::minor_units(part.amount));
    if part.part_of.is_none() {
        return posting.bank_fee(BankFee::new(account, amount).code(part.code));
    }
    if part.label.role == Some(Role::Fee) {
        return posting.fee(Fee::to(account).amount(amount).code(part.code));
    }
    let split = Split::to(account).amount(amount).code(part.code);
    posting.split(match &part.own_name {
        Some(name) => split.name(name),
        None => split,
    })
}

/// Returns the time after which the hold of `posting` must expire, in whole milliseconds.
fn lasts(posting: &BookPosting, now_ns: u64) -> Option<Duration> {
    let expires_ns = posting.expires_ns?;
    let time = Duration::from_millis(expires_ns.saturating_sub(now_ns).div_ceil(1_000_000));
    Some(time.max(if posting.awaits_steps {
        TIME_FOR_STEPS
    } else {
        AT_ONCE
    }))
}
