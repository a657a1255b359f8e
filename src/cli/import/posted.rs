//! Reads posted transactions one by one, with a bounded number of transfers in memory.
//!
//! The API lists transfers by account or by ledger, and a transaction can span both. Several lists are therefore merged by the position in
//! the log. The newest transaction comes first, so a reversal is known before the transaction that it reverses.

use std::collections::{BTreeMap, BinaryHeap, HashSet, VecDeque};
use std::fmt;

use quorate_client::api::transfers::TransferBody;
use quorate_client::ledgers::{Account, path};
use quorate_client::{Ask, Error, Level, Page};
use quorate_interchange::journal::{DATE, PREFIX, add_pair};
use quorate_interchange::{Amount, Transfer};
use quorate_machine::calendar::parse_time;
use quorate_machine::day::Day;
use quorate_machine::id::{self, transaction_of};
use quorate_machine::zone::Zone;
use serde::Deserialize;

use super::cluster::GROUP_LEN_MAX;
use crate::cli::Global;
use crate::cli::output::{Failure, Result};

/// The end of the id of a transaction that reverses an imported one.
pub const REVERSED: &str = ".reversed";

/// Maximum number of accounts whose own lists are read.
const ACCOUNT_LISTS_MAX: usize = 128;
/// Number of transfers in the pages of all lists together.
const BUFFERED: usize = 4000;
/// Minimum size of a page, however many lists there are.
const PAGE_LEN_MIN: usize = 16;

/// The accounts whose debits must be read, by ledger. Each transfer debits one account, so it is read once.
#[derive(Default)]
pub struct Sources(BTreeMap<String, Vec<String>>);

impl Sources {
    /// Adds an account.
    pub fn add(&mut self, account: &Account) {
        let ids = self.0.entry(account.ledger.clone()).or_default();
        if ids.len() <= ACCOUNT_LISTS_MAX {
            ids.push(account.id.clone());
        }
    }

    /// Returns the lists to read. For the list of a ledger, the node passes over the transfers of all ledgers, so small ledgers are read by
    /// account.
    fn targets(&self) -> Vec<String> {
        let mut ledgers: Vec<_> = self.0.iter().collect();
        ledgers.sort_by_key(|(_, ids)| ids.len());
        let mut targets = Vec::new();
        for (ledger, ids) in ledgers {
            if targets.len() + ids.len() <= ACCOUNT_LISTS_MAX {
                targets.extend(
                    ids.iter()
                        .map(|id| path("accounts", id, "/transfers?side=debit")),
                );
            } else {
                targets.push(format!("/v1/transfers?ledger={ledger}"));
            }
        }
        targets
    }
}

/// The span of log time that contains all transfers whose period files are missing.
#[derive(Deserialize)]
pub struct Gap {
    /// The first time, in the format of RFC 3339.
    pub from: String,
    /// The end, which is excluded.
    pub to: String,
}

impl Gap {
    fn of(error: &Error) -> Option<Gap> {
        let (Error::Rejection(rejection), Some("history_archived")) = (error, error.code()) else {
            return None;
        };
        Gap::deserialize(&rejection.problem.extra).ok()
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Gap { from, to } = self;
        write!(
            f,
            "the node lacks period files with transfers that were posted between {from} and {to}"
        )
    }
}

/// A posted transaction. A single transfer is a transaction too.
pub struct Posted {
    /// The transfers that the lists contain, in the order of the log. There is at least one.
    pub transfers: Vec<TransferBody>,
    /// Set for the old version of an edited transaction, and for its reversal.
    pub is_cancelled: bool,
}

impl Posted {
    /// Returns the id of the transaction.
    pub fn id(&self) -> &str {
        transaction_of(&self.transfers[0].id)
    }

    /// Returns the index of the log entry.
    pub fn index(&self) -> u64 {
        self.transfers[0].created_index
    }

    /// Returns the id of the imported transaction that this one reverses.
    pub fn reverses(&self) -> Option<&str> {
        self.id()
            .strip_suffix(REVERSED)
            .filter(|id| id.starts_with(PREFIX))
    }

    /// Converts the whole transaction to the form that it has in a file, with the date of its first posting.
    pub fn chain(&self) -> Vec<Transfer> {
        let date = date_of(&self.transfers[0]);
        chain(self.id().to_owned(), date, &Vec::from_iter(&self.transfers))
    }

    /// Converts the transaction to one transaction of a file for each date of its postings. If there are several, each has the
    /// number of its first posting in its id.
    pub fn chains_by_date(&self) -> Vec<Vec<Transfer>> {
        let mut days: BTreeMap<Day, Vec<&TransferBody>> = BTreeMap::new();
        for transfer in &self.transfers {
            days.entry(date_of(transfer)).or_default().push(transfer);
        }
        let id_of = |first: &TransferBody| {
            if days.len() == 1 {
                self.id().to_owned()
            } else if id::is_posting(&first.id) {
                first.id.clone()
            } else {
                id::posting(&first.id, 1)
            }
        };
        days.iter()
            .map(|(date, postings)| chain(id_of(postings[0]), *date, postings))
            .collect()
    }
}

/// Returns the date of a listed transfer. A node gives none if the metadata is in a missing period file. Such a transfer counts on its
/// day of posting.
pub fn date_of(transfer: &TransferBody) -> Day {
    let given = transfer.date.as_deref().and_then(Day::parse);
    let posted_ns = || parse_time(&transfer.created_at).unwrap_or_default();
    given.unwrap_or_else(|| Zone::default().date_of("", posted_ns()))
}

/// Fails if the node lacks a part of a listed transfer.
pub fn check_whole(transfer: &TransferBody) -> Result {
    if transfer.metadata.is_none() || transfer.archived.is_some() {
        return Err(Failure::refused(format!(
            "{} is in a period file that the node lacks: `quorate period list` names it",
            transfer.id
        )));
    }
    Ok(())
}

/// Converts `postings` to a transaction of a file, in which only the first row has metadata.
fn chain(id: String, date: Day, postings: &[&TransferBody]) -> Vec<Transfer> {
    let row = |transfer: &&TransferBody| Transfer {
        id: transfer.id.clone(),
        debit_account: transfer.debit_account.clone(),
        credit_account: transfer.credit_account.clone(),
        amount: Amount::Minor(transfer.amount),
        code: transfer.code,
        linked: transfer.linked,
        ledger: transfer.ledger.clone(),
        ..Transfer::default()
    };
    let mut rows = Vec::from_iter(postings.iter().map(row));
    rows[0].id = id;
    rows[0].metadata = postings[0].metadata.clone().unwrap_or_default();
    set_date(&mut rows[0].metadata, &date.to_string());
    rows
}

/// Sets the date in `metadata`. Another value is kept under the name `original-date`.
pub fn set_date(metadata: &mut BTreeMap<String, String>, date: &str) {
    if let Some(other) = metadata.insert(DATE.to_owned(), date.to_owned())
        && other != date
    {
        add_pair(metadata, DATE, other);
    }
}

/// A list of transfers that is being read.
#[derive(Default)]
struct List {
    target: String,
    /// The log time before which the list continues after a missing file.
    before: Option<String>,
    cursor: Option<String>,
    page: VecDeque<TransferBody>,
    is_last_page: bool,
}

/// The transactions of some accounts, the newest first. Those that were posted after [`Transactions::open`] began can be incomplete.
pub struct Transactions<'a> {
    global: &'a Global,
    lists: Vec<List>,
    /// The position of the next transfer of each list, and the number of the list.
    heads: BinaryHeap<((u64, u32), usize)>,
    /// Ids of reversed transactions that have not come yet.
    reversed: HashSet<String>,
    /// The part that was skipped so far.
    pub gap: Option<Gap>,
}

impl<'a> Transactions<'a> {
    /// Reads the first page of each list.
    pub async fn open(global: &'a Global, sources: &Sources) -> Result<Transactions<'a>> {
        let list = |target| List {
            target,
            ..List::default()
        };
        let mut transactions = Transactions {
            global,
            lists: sources.targets().into_iter().map(list).collect(),
            heads: BinaryHeap::new(),
            reversed: HashSet::new(),
            gap: None,
        };
        for number in 0..transactions.lists.len() {
            transactions.advance(number).await?;
        }
        Ok(transactions)
    }

    /// Returns the next older transaction.
    pub async fn next(&mut self) -> Result<Option<Posted>> {
        let mut transfers: Vec<TransferBody> = Vec::new();
        while let Some(&(_, number)) = self.heads.peek() {
            let page = &mut self.lists[number].page;
            let id = transaction_of(&page[0].id);
            if transfers
                .last()
                .is_some_and(|last| transaction_of(&last.id) != id)
            {
                break;
            }
            transfers.extend(page.pop_front());
            self.heads.pop();
            self.advance(number).await?;
        }
        if transfers.is_empty() {
            return Ok(None);
        }
        transfers.reverse();
        let mut posted = Posted {
            transfers,
            is_cancelled: true,
        };
        if let Some(id) = posted.reverses() {
            self.reversed.insert(id.to_owned());
        } else {
            posted.is_cancelled = self.reversed.remove(posted.id());
        }
        Ok(Some(posted))
    }

    /// Adds the next transfer of a list to the heads, if there is one.
    async fn advance(&mut self, number: usize) -> Result {
        let limit = (BUFFERED / self.lists.len()).clamp(PAGE_LEN_MIN, GROUP_LEN_MAX);
        let (client, list) = (self.global.client()?, &mut self.lists[number]);
        while list.page.is_empty() && !list.is_last_page {
            let ask = Ask::read(&list.target, Level::Leader)
                .header("prefer", "authors, dates")
                .param("sort", Some("-created_at"))
                .param("limit", Some(&limit.to_string()))
                .param("to", list.before.as_deref())
                .param("cursor", list.cursor.as_deref());
            match self.global.try_ask(&client, &ask).await {
                Ok(answer) => {
                    let wrong =
                        |error| Failure::refused(format!("the list {}: {error}", list.target));
                    let page: Page<TransferBody> =
                        serde_json::from_slice(&answer.body).map_err(wrong)?;
                    list.is_last_page = page.next_cursor.is_none();
                    (list.page, list.cursor) = (page.data.into(), page.next_cursor);
                }
                Err(error) => {
                    let is_further =
                        |gap: &Gap| list.before.as_ref().is_none_or(|time| gap.from < *time);
                    let gap = Gap::of(&error).filter(is_further);
                    let gap = gap.ok_or_else(|| Failure::of(error, &client))?;
                    (list.before, list.cursor) = (Some(gap.from.clone()), None);
                    self.gap = Some(match self.gap.take() {
                        Some(other) => Gap {
                            from: gap.from.min(other.from),
                            to: gap.to.max(other.to),
                        },
                        None => gap,
                    });
                }
            }
        }
        if let Some(next) = list.page.front() {
            self.heads.push(((next.created_index, next.seq), number));
        }
        Ok(())
    }
}
