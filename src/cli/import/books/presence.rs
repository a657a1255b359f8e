//! Finds the transactions of the books that the cluster has already. An import thus needs no file of its own to continue.

use quorate_client::api::transfers::{TransactionBody, TransferBody};
use quorate_interchange::books::Metadata;
use quorate_interchange::{Problem, Unreadable};
use quorate_machine::Adjustment;
use quorate_machine::calendar::parse_time;
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::notes::Intent;
use quorate_storage::clock::now_ns;

use super::transaction::{BookTransaction, InCluster, PostingRef};
use super::transfers::Transfers;
use crate::cli::Global;
use crate::cli::import::cluster::{GROUP_LEN_MAX, Pages, find};
use crate::cli::import::input::fail_if_any;
use crate::cli::import::meter::Meter;
use crate::cli::import::scratch::{DiskMap, Stored, chunks};
use crate::cli::output::{Exit, Result};

/// Reading one transaction by its id costs about as much as listing this many.
const LISTED_PER_READ: u64 = 4;
const LABEL: &str = "looking for posted transactions";

/// A hold can still be in the sums of its accounts if it has expired less than this time before they were read, in nanoseconds.
const RELEASE_NS: u64 = 5_000_000_000;

#[derive(Default)]
pub struct Presence {
    conflicts: Unreadable,
    /// The log index of the newest transaction that was found.
    pub newest: u64,
    /// The time and the id of the hold that has expired last.
    last_expiry: Option<(u64, String)>,
}

/// Marks the `transfers` that are posted. Fails if an id stands for something else.
pub async fn mark(global: &Global, transfers: &mut Transfers) -> Result<Presence> {
    let mut presence = match by_listing(global, transfers).await? {
        Some(presence) => presence,
        None => by_ids(global, transfers).await?,
    };
    fail_if_any(
        &transfers.name,
        std::mem::take(&mut presence.conflicts),
        Exit::Conflict,
    )?;
    Ok(presence)
}

/// Lists all transactions of the cluster. Returns `None` if they are far more than those of the books, or partly in missing period files.
async fn by_listing(
    global: &Global,
    Transfers { ids, by_id, .. }: &mut Transfers,
) -> Result<Option<Presence>> {
    let (client, mut presence) = (global.client()?, Presence::default());
    let (mut pages, mut listed) = (Pages::of("/v1/transactions"), 0);
    let mut meter = Meter::new(LABEL, ids.len());
    while listed <= LISTED_PER_READ * ids.len() {
        // Any other cause of a failure comes again with the reads by id.
        let Ok(page) = pages.next::<TransactionBody>(global, &client).await else {
            break;
        };
        let Some(page) = page else {
            return Ok(Some(presence));
        };
        listed += page.data.len() as u64;
        page.data
            .iter()
            .try_for_each(|body| presence.add(body, by_id))?;
        meter.at(listed);
    }
    Ok(None)
}

async fn by_ids(global: &Global, Transfers { ids, by_id, .. }: &mut Transfers) -> Result<Presence> {
    let (mut presence, mut meter) = (Presence::default(), Meter::new(LABEL, ids.len()));
    for some in chunks(ids.iter(), GROUP_LEN_MAX) {
        let some = some?;
        let found = find(global, "transactions", some.iter().map(String::as_str)).await?;
        found
            .values()
            .try_for_each(|body| presence.add(body, by_id))?;
        meter.add(some.len());
    }
    Ok(presence)
}

impl Presence {
    /// Returns the id of a hold that counts as ended, although sums that were read after the time `read_ns` can still have it.
    pub fn unreleased(&self, read_ns: u64) -> Option<&str> {
        let (time_ns, id) = self.last_expiry.as_ref()?;
        (time_ns.saturating_add(RELEASE_NS) > read_ns).then_some(id)
    }

    fn add(&mut self, body: &TransactionBody, by_id: &mut DiskMap<BookTransaction>) -> Stored {
        by_id.update(&body.id, |transaction| {
            if let Some(how) = difference(transaction, &body.postings) {
                return self.conflicts.add(conflict(transaction, how));
            }
            self.newest = self.newest.max(body.created_index);
            let first = transaction.postings[0].metadata.clone();
            for (own, present) in transaction.postings.iter_mut().zip(&body.postings) {
                let expires_ns = present.expires_at.as_deref().and_then(parse_time);
                let is_due = expires_ns.is_some_and(|time_ns| time_ns <= now_ns());
                if own.kind == Kind::Hold && is_due {
                    let expiry = expires_ns.map(|time_ns| (time_ns, present.id.clone()));
                    self.last_expiry = self.last_expiry.take().max(expiry);
                }
                let differs = |pairs: &Metadata| {
                    own.metadata
                        .keys()
                        .chain(first.keys())
                        .any(|name| pairs.get(name) != own.metadata.get(name))
                };
                own.in_cluster = Some(InCluster {
                    amount: present.amount,
                    is_part: present.part_of.is_some(),
                    has_other_metadata: present.metadata.as_ref().is_some_and(differs),
                    has_ended: own.kind == Kind::Hold
                        && (present.status != Status::Held.name() || is_due),
                });
            }
        })?;
        Ok(())
    }
}

/// Returns the problem of a `transaction` whose id the cluster has for something else. `how` says what differs.
pub fn conflict(transaction: &BookTransaction, how: &str) -> Problem {
    let why = format!(
        "the cluster has {} {how}: give the row another id",
        transaction.id
    );
    Problem::new(transaction.postings[0].line, why)
}

fn adjustment_of(posting: &TransferBody) -> Option<Adjustment> {
    (posting.kind() == Kind::Adjust).then_some(match posting.change {
        Some(change) if change.is_negative => Adjustment::Lower,
        Some(_) => Adjustment::Raise,
        None => Adjustment::To,
    })
}

/// Says how the `postings` in the cluster differ from `transaction`. Force, excess and expiry depend on the time of an import, and do not count.
fn difference(transaction: &BookTransaction, postings: &[TransferBody]) -> Option<&'static str> {
    if postings.iter().any(|posting| posting.refusal.is_some()) {
        return Some("as a refusal, which is final");
    }
    if postings.len() != transaction.postings.len() {
        return Some("with another number of postings");
    }
    transaction
        .postings
        .iter()
        .zip(postings)
        .find_map(|(own, present)| {
            let accounts = [&present.debit_account, &present.credit_account];
            let part_of = own.part_of.map(|place| transaction.reference(place).id());
            let is_chargeback = present.chargeback == Some(true) || present.dispute.is_some();
            let own_chargeback = own.label.intent == Some(Intent::Chargeback);
            // The rehearsal compares an amount that the row leaves out, and a part that may become a posting of its own.
            let differences = [
                (present.kind() != own.kind, "with another kind"),
                (accounts != own.accounts.each_ref(), "with other accounts"),
                (
                    own.amount > 0 && present.amount != own.amount,
                    "with another amount",
                ),
                (
                    adjustment_of(present) != own.adjustment,
                    "with another change",
                ),
                (present.code != own.code, "with another code"),
                (
                    present.of_id != own.of.as_ref().map(PostingRef::id),
                    "as a step of another transfer",
                ),
                (
                    present.keep.unwrap_or_default() != own.keep,
                    "with another keep",
                ),
                (
                    present.part_of.is_some() && present.part_of != part_of,
                    "with other fees or splits",
                ),
                (
                    present.reversal != own.label.is_reversal,
                    "with another reversal",
                ),
                (is_chargeback != own_chargeback, "with another chargeback"),
            ];
            differences
                .into_iter()
                .find_map(|(differs, how)| differs.then_some(how))
        })
}
