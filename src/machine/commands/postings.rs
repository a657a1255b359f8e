//! Transactions whose postings have *terms*: a name, force, or an amount that depends on the state.
//!
//! One posting of a request can stand for a *group* of postings: a payment with its fee and its
//! splits, or a step for each posting of an earlier transaction. The command lists all of them. It
//! follows from the request and from facts that never change, so a repetition gives the same command.
//! The state machine then calculates the amounts, and posts them as `commands/transfers.rs` does.
//!
//! - A posting that has nothing to move is *skipped*, and the later ones take its number. A group of
//!   which nothing is left gets the refusal of its first posting.
//! - A posting sees all effects of the earlier ones: see `commands/postings/unwritten.rs`.
//! - A step for a whole applies to the whole, or is refused: see `commands/postings/wholes.rs`.
//! - An optional sweep is skipped if it has nothing to take, unless it is the first and all others are skipped.
//! - The limits of an account apply to the effect of the whole group. A group that does not move an
//!   account towards a limit is never refused because of it.
//! - A repetition is compared with the hash of the first request: see [`Request`]. One without terms
//!   is refused if the first request had force, a split, or a name that it did not inherit.
//!
//! A chain in which no posting has terms is an ordinary chain.

mod group;
mod old_data;
mod repetition;
mod reversals;
mod shares;
mod terms;
mod unwritten;
mod wholes;

pub use self::shares::{Refundable, SHARE_PLACES, Share, WHOLE_SHARE, divide, refunds_of_parts};
pub use self::terms::{Posting, PostingTerms, Tie};
pub(super) use self::terms::{decode, encode};

use self::repetition::{fail, repeat};
use self::terms::hash;
use self::unwritten::Unwritten;
use super::chains::post_batch;
use super::steps::Circumstances;
use super::transfers::{LogPoint, Touched, remember, try_post};
use crate::bytes::push_postcard;
use crate::fault::Fault;
use crate::new_transfer::NewTransfer;
use crate::record::notes::{ByPosition, Note, Request};
use crate::reply::{Refusal, TransferResult};
use crate::store::Store;

fn transfers<'a>(postings: &[Posting<'a>]) -> Vec<NewTransfer<'a>> {
    postings.iter().map(|posting| posting.transfer).collect()
}

fn chains<'p, 'a>(postings: &'p [Posting<'a>]) -> impl Iterator<Item = &'p [Posting<'a>]> {
    postings.split_inclusive(|posting| !posting.transfer.linked)
}

fn has_terms(chain: &[Posting<'_>]) -> bool {
    chain
        .iter()
        .any(|posting| posting.terms != PostingTerms::default())
}

/// Returns one result for each of the `postings`.
pub(super) fn execute<S: Store>(
    store: &mut S,
    postings: &[Posting<'_>],
    entry: LogPoint,
    cluster_version: u8,
    touched: &mut Touched,
) -> Result<Vec<TransferResult>, Fault> {
    let mut results = Vec::with_capacity(postings.len());
    for chain in chains(postings) {
        let is_open = chain.last().is_some_and(|last| last.transfer.linked);
        // A chain without terms has the same records in both commands, so that either request repeats the other. `post_batch` also
        // refuses a chain without an end.
        results.extend(if is_open || !has_terms(chain) {
            post_batch(store, &transfers(chain), entry, touched)?
        } else if let Some(first) = store.find_transfer(chain[0].transfer.id)? {
            repeat(store, chain, first)?
        } else {
            post(store, chain, entry.time_ns, cluster_version, touched)?
        });
    }
    Ok(results)
}

/// A posting that was not skipped.
struct Tried<'a> {
    transfer: NewTransfer<'a>,
    note: Note,
    /// Its place in the request.
    place: usize,
}

/// The postings of a transaction, before they get their notes or are undone.
struct Attempt<'a> {
    results: Vec<TransferResult>,
    tried: Vec<Tried<'a>>,
    /// The place of the refused posting, and the reason.
    cause: Option<(usize, Refusal)>,
    /// Number of the requested postings up to the end of the last group that was posted.
    posted_len: usize,
    unwritten: Unwritten,
}

/// Posts the groups of `chain` up to the first refusal.
fn attempt<'a, S: Store>(
    store: &mut S,
    chain: &[Posting<'a>],
    time_ns: u64,
    cluster_version: u8,
    touched: &mut Touched,
) -> Result<Attempt<'a>, Fault> {
    let mut results = vec![TransferResult::Skipped; chain.len()];
    let mut tried: Vec<Tried<'_>> = Vec::with_capacity(chain.len());
    let (mut start, mut posted_len, mut cause) = (0usize, 0, None);
    let mut unwritten = Unwritten::new(cluster_version);
    'groups: for group in chain.chunk_by(|_, next| next.terms.tie != Tie::First) {
        if chain.len() > 1 && group::is_empty_source(store, group)? {
            start = start.saturating_add(group.len());
            continue;
        }
        let plan = match group::plan(store, &unwritten, group, time_ns, cluster_version)? {
            Ok(plan) => plan,
            Err(refusal) => {
                cause = Some((start.saturating_add(refusal.place), refusal.why));
                break;
            }
        };
        let (end, first_number) = (
            start.saturating_add(group.len()),
            tried.len().saturating_add(1),
        );
        for (count, planned) in (1..).zip(&plan) {
            let place = start.saturating_add(planned.place);
            let transfer = NewTransfer {
                // A skipped posting leaves no gap: the next one takes its id.
                id: chain[tried.len()].transfer.id,
                linked: end < chain.len() || count < plan.len(),
                ..planned.transfer
            };
            let label = &chain[place].terms.label;
            let note = Note {
                label: label.without_condition(),
                part_of: planned
                    .payment
                    .map(|payment| first_number.saturating_add(payment)),
                request: None,
            };
            tried.push(Tried {
                transfer,
                note,
                place,
            });
            let circumstances = Circumstances {
                waiver: planned.waiver,
                restored: transfer.step.of().map_or(0, |of| unwritten.restored(of)),
                source: label.source,
            };
            (results[place], _) =
                try_post(store, &transfer, Some(&circumstances), time_ns, touched)?;
            if let TransferResult::Created(at) = results[place] {
                unwritten.add(store, &transfer, label, at)?;
            }
            if let TransferResult::Refused(why) = results[place] {
                cause = Some((place, why));
                break 'groups;
            }
        }
        (start, posted_len) = (end, end);
    }
    Ok(Attempt {
        results,
        tried,
        cause,
        posted_len,
        unwritten,
    })
}

/// Posts a transaction whose id is free.
fn post<S: Store>(
    store: &mut S,
    chain: &[Posting<'_>],
    time_ns: u64,
    cluster_version: u8,
    touched: &mut Touched,
) -> Result<Vec<TransferResult>, Fault> {
    // A posting must see the money that the earlier ones have moved. So each is really posted, and all are undone at a refusal.
    let mark = store.mark();
    let mut done = attempt(store, chain, time_ns, cluster_version, touched)?;
    // The last record must not be linked, but only its effect shows that the later sources are empty.
    if done.cause.is_none() && done.posted_len < chain.len() {
        store.undo_to(mark)?;
        done = attempt(
            store,
            &chain[..done.posted_len.max(1)],
            time_ns,
            cluster_version,
            touched,
        )?;
        done.results.resize(chain.len(), TransferResult::Skipped);
    }
    let Attempt {
        mut results,
        mut tried,
        cause,
        mut unwritten,
        ..
    } = done;
    if let Some((place, refusal)) = cause {
        store.undo_to(mark)?;
        fail(&mut results, place, refusal);
        remember_refusal(store, &mut tried, refusal)?;
    }
    // The state decides which postings are skipped, so a repetition cannot find that out again.
    let skipped = (0..chain.len()).filter(|place| results[*place] == TransferResult::Skipped);
    if let Some(first) = tried.first_mut() {
        first.note.request = Some(Request {
            hash: hash(chain),
            skipped: skipped.collect(),
        });
    }
    // The notes come last, so that the postings have consecutive positions.
    let mut row = Vec::with_capacity(64);
    for Tried {
        transfer,
        note,
        place,
    } in tried.iter().filter(|tried| tried.note != Note::default())
    {
        let at = if let TransferResult::Created(at) = results[*place] {
            Some(at)
        } else {
            store.find_transfer(transfer.id)?
        };
        let at = at.ok_or_else(|| Fault::new("a posting was not recorded"))?;
        row.clear();
        push_postcard(note, &mut row);
        store.set_ledger_row(&ByPosition::Notes.key(at), &row)?;
        if note.label.is_forced {
            store.set_ledger_row(&ByPosition::Forced.key(at), &[])?;
        }
        if note.label.is_reversal && cause.is_none() {
            unwritten.write_reversal(store, at)?;
        }
    }
    if cause.is_none() {
        unwritten.write_disputes(store)?;
    }
    Ok(results)
}

/// Journals the refusal of the last posting in `tried`, if it must be remembered. Only the postings
/// with a record stay in `tried`.
fn remember_refusal<S: Store>(
    store: &mut S,
    tried: &mut Vec<Tried<'_>>,
    refusal: Refusal,
) -> Result<(), Fault> {
    let (Some(_), Some(cause)) = (refusal.remembered_as(), tried.pop()) else {
        tried.clear();
        return Ok(());
    };
    // The first posting gets a record too, so that the id of the transaction stays refused for any other request.
    tried.truncate(1);
    remember(store, &cause.transfer, refusal)?;
    if let Some(first) = tried.first() {
        remember(store, &first.transfer, Refusal::ChainFailed)?;
    }
    tried.push(cause);
    Ok(())
}
