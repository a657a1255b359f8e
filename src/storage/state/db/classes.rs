//! Transfer lists for classes of transfers. They have the form of the lists of pairs. A posted plain
//! transfer is in no class, so it pays nothing for them.

use std::collections::BTreeSet;

use quorate_machine::id::{AccountNumber, is_posting};
use quorate_machine::kinds::Kind;
use quorate_machine::{Position, Record};
use serde::{Deserialize, Serialize};

use super::layout::pair_list;
use super::meta::MetaRow;
use super::old_data::partial_indexes::Searchable;
use super::table_checksum::Seed;

/// A class of transfers.
#[derive(Clone, Copy, Debug)]
pub enum Class<'a> {
    /// The steps of one kind.
    Kind(Kind),
    /// The remembered refusals.
    Refused,
    /// The holds, adjustments, voids and refusals of an account, which its own list lacks.
    Unposted(AccountNumber),
    /// The ordinary postings of transactions, except the first of each.
    LaterPosting,
    /// The last transfer of each entry in which this author has a record.
    Author(&'a str),
}

impl Class<'_> {
    /// Returns the number of the transfer list.
    pub fn list(self, seed: Seed) -> u64 {
        pair_list(match self {
            Class::Kind(kind) => seed.row(b"kind", kind.name().as_bytes()),
            Class::Refused => seed.row(b"refused", &[]),
            Class::Unposted(account) => seed.row(b"unposted", &account.to_le_bytes()),
            Class::LaterPosting => seed.row(b"posting", &[]),
            Class::Author(name) => seed.row(b"author", name.as_bytes()),
        })
    }
}

/// The transfers that are in the lists of their classes. The lists begin with a cluster version,
/// and this row is written in the same batch as the entry that it names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClassLists(pub(crate) Searchable);

impl MetaRow for ClassLists {
    const KEY: &'static str = "classes";
}

impl ClassLists {
    /// Calls `each` with the classes that the `record` at `at` gives to the newest transfer of its entry.
    #[inline]
    pub fn each_of(self, record: &Record<'_>, at: Position, mut each: impl FnMut(Class<'_>)) {
        let (transfer, kind, moves) = match record {
            _ if !self.0.covers(at) => return,
            Record::Transfer(transfer) => (transfer, Kind::Transfer, true),
            Record::Step(step) => (&step.transfer, Kind::of(&step.step), step.step.moves()),
            Record::LedgerAuthors(authors) => {
                let names: BTreeSet<&str> = authors.items().map(|(_, name)| name).collect();
                return names.into_iter().map(Class::Author).for_each(each);
            }
            _ => return,
        };
        if kind != Kind::Transfer {
            each(Class::Kind(kind));
        } else if is_posting(transfer.id) {
            each(Class::LaterPosting);
        }
        if transfer.refusal != 0 {
            each(Class::Refused);
        }
        if transfer.refusal != 0 || !moves {
            let accounts = [transfer.debit, transfer.credit]
                .into_iter()
                .filter(|number| *number != 0);
            accounts.map(Class::Unposted).for_each(each);
        }
    }
}
