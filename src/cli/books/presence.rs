//! Finds the transactions of the books that the cluster has already. An import thus needs no file of its own to continue.

use quorate_client::api::transfers::{TransactionBody, TransferBody};
use quorate_interchange::{Problem, Unreadable};
use quorate_machine::calendar::parse_time;
use quorate_machine::kinds::{Kind, Status};

use super::booking::{Booking, DisputeStep, InCluster, Leg, Link};
use super::bookings::Bookings;
use super::files::{Meter, fail_if_any, now_ns};
use crate::cli::Global;
use crate::cli::import::{Pages, find};
use crate::cli::output::{Exit, Result};

/// Reading one transaction by its id costs about as much as listing this many.
const LISTED_PER_READ: u64 = 4;
/// Number of ids that are read together.
const IDS_AT_ONCE: usize = 1000;

#[derive(Default)]
struct Presence {
    conflicts: Unreadable,
    /// The log index of the newest transaction that was found.
    newest: u64,
}

/// Marks the `bookings` that are posted, and returns the log index of the newest one. Fails if an id stands for something else.
pub async fn mark(global: &Global, bookings: &mut Bookings) -> Result<u64> {
    let presence = match by_listing(global, bookings).await? {
        Some(presence) => presence,
        None => by_ids(global, bookings).await?,
    };
    fail_if_any(&bookings.name, presence.conflicts, Exit::Conflict)?;
    Ok(presence.newest)
}

/// Lists all transactions of the cluster. Returns `None` if they are far more than those of the books, or partly in missing period files.
async fn by_listing(global: &Global, bookings: &mut Bookings) -> Result<Option<Presence>> {
    let (client, mut presence) = (global.client()?, Presence::default());
    let (mut pages, mut listed) = (Pages::of("/v1/transactions"), 0);
    let mut meter = Meter::new("looking for posted transactions", bookings.ids.len());
    while listed <= LISTED_PER_READ * bookings.ids.len() {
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
            .try_for_each(|body| presence.add(body, bookings))?;
        meter.at(listed.min(bookings.ids.len()));
    }
    Ok(None)
}

async fn by_ids(global: &Global, bookings: &mut Bookings) -> Result<Presence> {
    let (client, mut presence, mut ids) =
        (global.client()?, Presence::default(), bookings.ids.read()?);
    let (mut meter, mut done) = (
        Meter::new("looking for posted transactions", bookings.ids.len()),
        0,
    );
    loop {
        let some = ids.by_ref().take(IDS_AT_ONCE).collect::<Result<Vec<_>>>()?;
        if some.is_empty() {
            return Ok(presence);
        }
        let found = find(
            global,
            &client,
            "transactions",
            some.iter().map(String::as_str),
        )
        .await?;
        found
            .values()
            .try_for_each(|body| presence.add(body, bookings))?;
        done += some.len() as u64;
        meter.at(done);
    }
}

impl Presence {
    fn add(&mut self, body: &TransactionBody, bookings: &mut Bookings) -> Result {
        let Some(booking) = bookings.by_id.get_mut(&body.id)? else {
            return Ok(());
        };
        if let Some(how) = difference(booking, &body.postings) {
            let detail = format!(
                "the cluster has {} {how}: give the row another id",
                booking.id
            );
            self.conflicts
                .add(Problem::new(booking.legs[0].line, detail));
            return Ok(());
        }
        self.newest = self.newest.max(body.created_index);
        booking.is_posted = true;
        let first = booking.legs[0].metadata.clone();
        for (leg, posting) in booking.legs.iter_mut().zip(&body.postings) {
            let is_due = posting
                .expires_at
                .as_deref()
                .and_then(parse_time)
                .is_some_and(|time_ns| time_ns <= now_ns());
            let mut names = leg.metadata.keys().chain(first.keys());
            let present = posting.metadata.as_ref();
            leg.in_cluster = InCluster {
                has_other_metadata: present.is_some_and(|pairs| {
                    names.any(|name| pairs.get(name) != leg.metadata.get(name))
                }),
                has_ended: leg.kind == Kind::Hold
                    && (posting.status != Status::Held.name() || is_due),
            };
        }
        Ok(())
    }
}

/// Says how the `postings` in the cluster differ from `booking`. Force and expiry depend on the time of an import, and do not count.
fn difference(booking: &Booking, postings: &[TransferBody]) -> Option<&'static str> {
    if postings.iter().any(|posting| posting.refusal.is_some()) {
        return Some("as a refusal, which is final");
    }
    if postings.len() != booking.legs.len() {
        return Some("with another number of postings");
    }
    booking
        .legs
        .iter()
        .zip(postings)
        .find_map(|(leg, posting): (&Leg, _)| {
            let part_of = leg.part_of.map(|place| booking.link(place).posting_id());
            let is_chargeback = posting.chargeback == Some(true) || posting.dispute.is_some();
            let differences = [
                (posting.kind() != leg.kind, "with another kind"),
                (
                    [&posting.debit_account, &posting.credit_account] != leg.accounts.each_ref(),
                    "with other accounts",
                ),
                (posting.amount != leg.amount, "with another amount"),
                (posting.code != leg.code, "with another code"),
                (
                    posting.of_id != leg.of.as_ref().map(Link::posting_id),
                    "as a step of another transfer",
                ),
                (
                    posting.keep.unwrap_or_default() != leg.terms.keep,
                    "with another keep",
                ),
                (posting.part_of != part_of, "with other fees or splits"),
                (
                    posting.reversal != leg.terms.is_reversal,
                    "with another reversal",
                ),
                (
                    is_chargeback != (leg.terms.dispute_step == DisputeStep::Chargeback),
                    "with another chargeback",
                ),
            ];
            differences
                .into_iter()
                .find_map(|(differs, how)| differs.then_some(how))
        })
}
