//! A requested posting with its terms, and their encoding.
//!
//! In the log, the command has the length u32 of the list of terms, this list encoded with
//! `postcard`, and a batch of transfers.

use serde::{Deserialize, Serialize};

use super::shares::Share;
use crate::bytes::{DecodeError, Reader, from_postcard, push_postcard};
use crate::commands::batch::{assert_ids, decode_batch, encode_with_valid_ids};
use crate::new_transfer::NewTransfer;
use crate::personal;
use crate::record::notes::{Intent, Label};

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
    /// All that the posting says about itself.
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

pub(in crate::commands) fn encode(postings: &[Posting<'_>], out: &mut Vec<u8>) {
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

pub(in crate::commands) fn decode<'a>(
    reader: &mut Reader<'a>,
) -> Result<Vec<Posting<'a>>, DecodeError> {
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

/// Returns the hash by which a repetition of `chain` is recognized.
pub(super) fn hash(chain: &[Posting<'_>]) -> [u8; 16] {
    // This is room for a payment with a few parts.
    let mut bytes = Vec::with_capacity(1024);
    let is_win = |posting: &Posting<'_>| posting.terms.label.intent == Some(Intent::Win);
    let is_personal = |posting: &Posting<'_>| personal::may_have_hashes(posting.transfer.metadata);
    let has_win = chain.iter().any(is_win);
    if has_win || chain.iter().any(is_personal) {
        let metadata = chain.iter().map(|posting| posting.transfer.metadata);
        let metadata = Vec::from_iter(metadata.map(personal::compared));
        let mut chain = chain.to_vec();
        for (Posting { transfer, terms }, compared) in chain.iter_mut().zip(&metadata) {
            transfer.metadata = compared;
            if has_win {
                terms.label = terms.label.without_condition();
            }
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
