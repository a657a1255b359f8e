//! Turns requested postings into the transfers that the state machine has made of them.

use std::collections::BTreeMap;

use quorate_machine::notes::{ByPosition, Intent, Note, Source};
use quorate_machine::postings::{Posting, PostingTerms, SHARE_PLACES, Share};
use quorate_machine::store::parse_row;
use quorate_machine::{Adjustment, Command, Fault, NewTransfer, Record, Step, decimal};
use serde_json::{Value, json};

/// Returns the postings of a command, unless it is not a batch of transfers.
pub(super) fn of<'a>(command: &Command<'a>) -> Option<Vec<Posting<'a>>> {
    let plain = |&transfer| Posting {
        transfer,
        terms: PostingTerms::default(),
    };
    match command {
        Command::Transfers(batch) => Some(batch.iter().map(plain).collect()),
        Command::Postings(postings) => Some(postings.clone()),
        _ => None,
    }
}

pub(super) fn chains<'p, 'a>(
    postings: &'p [Posting<'a>],
) -> impl Iterator<Item = &'p [Posting<'a>]> {
    postings.split_inclusive(|posting| !posting.transfer.linked)
}

/// Returns the postings of `chain` that were not skipped, with their final ids and links.
pub(super) fn remaining<'a>(
    chain: &[Posting<'a>],
    is_skipped: impl Fn(usize) -> bool,
) -> Vec<Posting<'a>> {
    let places = (0..chain.len()).filter(|place| !is_skipped(*place));
    let mut remaining = Vec::from_iter(places.map(|place| chain[place].clone()));
    for (posting, numbered) in remaining.iter_mut().zip(chain) {
        posting.transfer.id = numbered.transfer.id;
    }
    if let Some((last, end)) = remaining.last_mut().zip(chain.last()) {
        last.transfer.linked = end.transfer.linked;
    }
    remaining
}

/// Replaces the requested amount and share by the `amount` that was posted, if that is known.
pub(super) fn set_amount(posting: &mut Posting<'_>, amount: Option<u128>) {
    // The amount of a sweep is its maximum.
    if let Some(amount) = amount
        && !posting.transfer.step.is_sweep()
    {
        (posting.transfer.amount, posting.terms.share) = (amount, Share::default());
    }
}

/// Adds the fields that only some kinds of steps have to the `value` of a line.
pub(super) fn describe_step(new: &NewTransfer<'_>, value: &mut Value) {
    if let Step::Hold {
        lasts_ns: lasts_ns @ 1..,
    }
    | Step::Adjust {
        lasts_ns: lasts_ns @ 1..,
        ..
    } = new.step.recorded()
    {
        value["expires_in"] = json!(format!("{}ms", lasts_ns / 1_000_000));
    }
    match new.step {
        Step::Adjust {
            how: Adjustment::Raise,
            ..
        } => value["change"] = json!(new.amount.to_string()),
        Step::Adjust {
            how: Adjustment::Lower,
            ..
        } => value["change"] = json!(format!("-{}", new.amount)),
        Step::Capture { keep, excess, .. } => {
            for (flag, _) in [("keep", keep), ("excess", excess)]
                .into_iter()
                .filter(|(_, is_set)| *is_set)
            {
                value[flag] = json!(true);
            }
        }
        _ => {}
    }
}

/// Adds `terms` to the `value` of a line.
pub(super) fn describe(terms: &PostingTerms, value: &mut Value) {
    if let Some(name) = &terms.label.name {
        value["name"] = json!(name);
    }
    if let Some(role) = terms.label.role {
        value["role"] = json!(role.name());
    }
    for (flag, is_set) in [
        ("force", terms.label.is_forced),
        ("reversal", terms.label.is_reversal),
        ("optional", terms.label.is_optional),
    ] {
        if is_set {
            value[flag] = json!(true);
        }
    }
    match terms.label.intent {
        None => {}
        Some(Intent::Chargeback) => value["chargeback"] = json!(true),
        Some(Intent::NoChargeback) => value["chargeback"] = json!(false),
        Some(Intent::Win) => value["dispute"] = json!("won"),
    }
    match terms.label.source {
        Source::Available => {}
        Source::Owed => value["amount"] = json!("owed"),
        Source::AvailableAndOwed => value["max_amount"] = json!("owed"),
        Source::Spendable => value["amount"] = json!("spendable"),
        Source::SpendableAndOwed => {
            value["amount"] = json!("spendable");
            value["max_amount"] = json!("owed");
        }
    }
    if terms.share.size > 0 {
        let percent = decimal::format(terms.share.size.into(), SHARE_PLACES);
        value["share"] = json!(format!(
            "{}%",
            percent.trim_end_matches('0').trim_end_matches('.')
        ));
    }
}

/// What the records of an entry show about its postings.
#[derive(Default)]
pub(super) struct EntryPostings<'a> {
    /// The amounts of the accepted transfers, by id.
    pub amounts: BTreeMap<&'a str, u128>,
    /// The places of the skipped postings of each transaction with terms, by id.
    skipped: BTreeMap<&'a str, Vec<usize>>,
}

impl<'a> EntryPostings<'a> {
    /// Reads all `records` of the entry that has these `commands`.
    pub fn new<'c>(
        records: &[Record<'a>],
        commands: impl Iterator<Item = &'c Command<'c>>,
    ) -> Result<EntryPostings<'a>, Fault> {
        let mut recorded = EntryPostings::default();
        for record in records {
            if let Some(transfer) = record.transfer().filter(|transfer| transfer.refusal == 0) {
                recorded.amounts.insert(transfer.id, transfer.amount);
            }
            if let Record::LedgerRow(key, Some(row)) = record
                && key.first() == Some(&(ByPosition::Notes as u8))
                && let Some(request) = parse_row::<Note>(row)?.request
                && let Some(at) = ByPosition::position(key)
                && let Some(first) = records
                    .get(at.record as usize)
                    .and_then(|first| first.transfer())
            {
                recorded.skipped.insert(first.id, request.skipped);
            }
        }
        // Of different requests with one id, it is unknown which one has left the records.
        let batches = Vec::from_iter(commands.filter_map(of));
        let mut requests = BTreeMap::new();
        for chain in batches.iter().flat_map(|batch| chains(batch)) {
            let id = chain[0].transfer.id;
            if requests
                .insert(id, chain)
                .is_some_and(|other| other != chain)
            {
                recorded.skipped.remove(id);
            }
        }
        Ok(recorded)
    }

    /// Returns the postings of `chain` as they were recorded, or else as they were requested.
    pub fn postings<'c>(&self, chain: &[Posting<'c>]) -> Vec<Posting<'c>> {
        let Some(skipped) = self.skipped.get(chain[0].transfer.id) else {
            return chain.to_vec();
        };
        let mut postings = remaining(chain, |place| skipped.binary_search(&place).is_ok());
        for posting in &mut postings {
            set_amount(posting, self.amounts.get(posting.transfer.id).copied());
        }
        postings
    }
}
