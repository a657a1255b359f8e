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
//!
//! In the log, the command has the length u32 of the list of terms, this list encoded with
//! `postcard`, and a batch of transfers.

mod group;
mod old_data;
mod reversals;
mod shares;
mod unwritten;
mod wholes;

use serde::{Deserialize, Serialize};

pub use self::shares::{Refundable, SHARE_PLACES, Share, WHOLE_SHARE, divide, refunds_of_parts};
use self::unwritten::Unwritten;
use super::NewTransfer;
use super::notes::{ByPosition, Label, Note, Request, Statement};
use super::transfers::{
    Circumstances, OTHER_CHAIN, Touched, assert_ids, compare, decode_batch, encode_with_valid_ids,
    post_batch, refusal, remember, try_post,
};
use crate::bytes::{DecodeError, Reader, from_postcard, push_postcard};
use crate::reply::fields;
use crate::{Fault, Position, Record, Rejection, Store, TransferResult};

/// The relation of a posting to those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tie {
    /// The posting begins a group.
    #[default]
    First,
    /// The posting is a further payment of the group.
    Sibling,
    /// The posting is a part of the last payment. As an ordinary transfer, it moves its amount and
    /// its share. As a refund, it returns the same fraction as the refund of the payment does.
    Part,
}

/// The fields of a posting that a transfer lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostingTerms {
    /// Name, role and force.
    pub label: Label,
    /// Relation to the earlier postings.
    pub tie: Tie,
    /// For a part, its share of the payment.
    pub share: Share,
}

/// A requested posting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Posting<'a> {
    /// The transfer, with the id that it gets if no posting is skipped.
    pub transfer: NewTransfer<'a>,
    /// The terms.
    pub terms: PostingTerms,
}

const FAILED: TransferResult = TransferResult::Refused(Rejection::ChainFailed);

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

pub(super) fn encode(postings: &[Posting<'_>], out: &mut Vec<u8>) {
    postings
        .iter()
        .for_each(|posting| assert_ids(&posting.transfer));
    encode_valid(postings, out);
}

fn encode_valid(postings: &[Posting<'_>], out: &mut Vec<u8>) {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    // This is the encoding of a list.
    push_postcard(&postings.len(), out);
    postings
        .iter()
        .for_each(|posting| push_postcard(&posting.terms, out));
    let (len, terms) = out[start..].split_at_mut(4);
    let terms_len = u32::try_from(terms.len()).expect("a batch is far below 4 GiB");
    len.copy_from_slice(&terms_len.to_le_bytes());
    encode_with_valid_ids(postings.iter().map(|posting| &posting.transfer), out);
}

pub(super) fn decode<'a>(reader: &mut Reader<'a>) -> Result<Vec<Posting<'a>>, DecodeError> {
    let len = reader.u32("length of the terms")?;
    let terms: Vec<PostingTerms> = from_postcard(reader.take(len as usize, "terms")?, "terms")?;
    let transfers = decode_batch(reader)?;
    if terms.len() != transfers.len() {
        return Err(DecodeError::new(
            "the numbers of terms and transfers differ",
        ));
    }
    let postings = transfers.into_iter().zip(terms);
    Ok(postings
        .map(|(transfer, terms)| Posting { transfer, terms })
        .collect())
}

/// Returns one result for each of the `postings`. `entry` is the log index and the log time.
pub(super) fn execute<S: Store>(
    store: &mut S,
    postings: &[Posting<'_>],
    entry: (u64, u64),
    cluster_version: u8,
    touched: &mut Touched,
) -> Result<Vec<TransferResult>, Fault> {
    let mut results = Vec::with_capacity(postings.len());
    for chain in chains(postings) {
        let is_open = chain.last().is_some_and(|last| last.transfer.linked);
        results.extend(if is_open || !has_terms(chain) {
            post_batch(store, &transfers(chain), entry, touched)?
        } else if let Some(first) = store.find_transfer(chain[0].transfer.id)? {
            repeat(store, chain, first)?
        } else {
            post(store, chain, entry.1, cluster_version, touched)?
        });
    }
    Ok(results)
}

fn hash(chain: &[Posting<'_>]) -> [u8; 16] {
    // This is room for a payment with a few parts.
    let mut bytes = Vec::with_capacity(1024);
    let is_win = |posting: &Posting<'_>| posting.terms.label.statement == Some(Statement::Win);
    if chain.iter().any(is_win) {
        let mut chain = chain.to_vec();
        for Posting { terms, .. } in &mut chain {
            terms.label = terms.label.without_condition();
        }
        encode_valid(&chain, &mut bytes);
    } else {
        encode_valid(chain, &mut bytes);
    }
    *blake3::hash(&bytes)
        .as_bytes()
        .first_chunk()
        .expect("a hash has 32 bytes")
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
    cause: Option<(usize, Rejection)>,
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
                cause = Some((start.saturating_add(refusal.place), refusal.rejection));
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
            if let TransferResult::Refused(rejection) = results[place] {
                cause = Some((place, rejection));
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
    if let Some((place, rejection)) = cause {
        store.undo_to(mark)?;
        fail(&mut results, place, rejection);
        remember_refusal(store, &mut tried, rejection)?;
    }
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
        store.append(&Record::LedgerRow(&ByPosition::Notes.key(at), Some(&row)))?;
        if note.label.is_forced {
            store.append(&Record::LedgerRow(&ByPosition::Forced.key(at), Some(&[])))?;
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

/// Turns `results` into those of a transaction that the posting at `place` has made fail. Earlier
/// postings stay skipped, because the id of that posting follows from them.
fn fail(results: &mut [TransferResult], place: usize, rejection: Rejection) {
    for (other, result) in results.iter_mut().enumerate() {
        if other > place || *result != TransferResult::Skipped {
            *result = FAILED;
        }
    }
    results[place] = TransferResult::Refused(rejection);
}

/// Journals the refusal of the last posting in `tried`, if it must be remembered. Only the postings
/// with a record stay in `tried`.
fn remember_refusal<S: Store>(
    store: &mut S,
    tried: &mut Vec<Tried<'_>>,
    rejection: Rejection,
) -> Result<(), Fault> {
    let (Some(number), Some(cause)) = (rejection.remembered_as(), tried.pop()) else {
        tried.clear();
        return Ok(());
    };
    tried.truncate(1);
    remember(store, &cause.transfer, number)?;
    if let Some(first) = tried.first() {
        remember(store, &first.transfer, refusal::CHAIN_FAILED)?;
    }
    tried.push(cause);
    Ok(())
}

/// Returns the results of a transaction whose id is recorded at `first`.
fn repeat<S: Store>(
    store: &mut S,
    chain: &[Posting<'_>],
    first: Position,
) -> Result<Vec<TransferResult>, Fault> {
    let request = Note::read(store, first)?.request;
    // The first request may have had this step in a chain of transfers, which drops an inherited name.
    if let (None, [only]) = (&request, chain)
        && !only.terms.label.needs_terms(store, only.transfer.step)?
    {
        return Ok(vec![compare(store, &only.transfer, first)?]);
    }
    let request = request.unwrap_or_default();
    let is_same = request.hash == hash(chain);
    let mut results = vec![TransferResult::Skipped; chain.len()];
    let places = (0..chain.len()).filter(|place| request.skipped.binary_search(place).is_err());
    for (place, id) in places.zip(chain.iter().map(|posting| posting.transfer.id)) {
        results[place] = FAILED;
        let Some(at) = store.find_transfer(id)? else {
            continue;
        };
        let refusal = if is_same {
            store.past(at)?.refusal
        } else {
            difference(store, &chain[place], id, at)?
        };
        match refusal {
            None => results[place] = TransferResult::Exists(at),
            Some(Rejection::ChainFailed) => {}
            Some(rejection) => {
                fail(&mut results, place, rejection);
                return Ok(results);
            }
        }
    }
    if !is_same {
        fail(&mut results, 0, OTHER_CHAIN);
    }
    Ok(results)
}

/// Returns the refusal that names the fields in which `posting` differs from the transfer `id` at
/// `at`, without those that the state machine has calculated.
fn difference<S: Store>(
    store: &mut S,
    posting: &Posting<'_>,
    id: &str,
    at: Position,
) -> Result<Option<Rejection>, Fault> {
    let compared = compare(
        store,
        &NewTransfer {
            id,
            ..posting.transfer
        },
        at,
    )?;
    let TransferResult::Refused(Rejection::ExistsWithDifferentFields { mut fields }) = compared
    else {
        return Ok(None);
    };
    fields &= !fields::LINKED;
    if posting.terms.tie == Tie::Part {
        fields &= !fields::AMOUNT;
    }
    Ok((fields != 0).then_some(Rejection::ExistsWithDifferentFields { fields }))
}
