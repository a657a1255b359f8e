//! Finds the transactions of a journal that are posted, by their ids.

use std::collections::{BTreeMap, HashMap, HashSet};

use quorate_client::Client;
use quorate_client::transactions::TransferState;
use quorate_interchange::Transfer;
use quorate_interchange::journal::{self, ID, PREFIX, field};
use quorate_machine::id;

use super::edits::Versions;
use super::transactions::{Gap, Posted, REVERSED, Sources, Transactions, transaction_of};
use super::whole::find;
use crate::cli::Global;
use crate::cli::output::Result;
use crate::cli::past::{Calendars, ZoneOption};

/// What the cluster has of one journal.
#[derive(Default)]
pub struct Known {
    /// Ids of posted transactions that the journal may contain.
    posted: HashSet<String>,
    /// Ids of such transactions that were reversed.
    reversed: HashSet<String>,
    /// The posted transactions that tags in the journal name. One with several dates also has an entry for each date.
    named: HashMap<String, Vec<Transfer>>,
    /// Ids of the posted transactions that the journal does contain.
    matched: HashSet<String>,
    /// Number of all imported transactions that could be read.
    imported: usize,
    /// The span of log time in which only ids can be found.
    pub gap: Option<Gap>,
}

/// Returns the id that an export wrote into `chain`. It is the last value of its tag, which a comment can contain too.
fn named_id(chain: &[Transfer]) -> Option<&str> {
    let last = field(chain, ID).rsplit(' ').next();
    last.filter(|id| id::is_valid(transaction_of(id)))
}

/// Returns true if the reversal of `id` is among the `named` transactions. An export that has a reversal does not ask to post the
/// reversed transaction again, so both count as posted.
fn has_reversal(named: &HashSet<&str>, id: &str) -> bool {
    named.contains(format!("{id}{REVERSED}").as_str())
}

impl Known {
    /// Looks for `transactions` in the transfer lists of `sources` up to the log index `index`.
    pub async fn read(
        global: &Global,
        client: &Client,
        sources: &Sources,
        index: u64,
        transactions: &[Vec<Transfer>],
    ) -> Result<Known> {
        let hashes: HashSet<&str> = transactions.iter().map(|chain| &*chain[0].id).collect();
        let named: HashSet<&str> = transactions
            .iter()
            .filter_map(|chain| named_id(chain).map(transaction_of))
            .collect();
        let mut known = Known::default();
        let mut lists = Transactions::open(global, client, sources, ZoneOption::default()).await?;
        while let Some(posted) = lists.next().await? {
            let original = posted.reverses().unwrap_or(posted.id());
            let is_cancelled = posted.is_cancelled && !has_reversal(&named, original);
            let id = if is_cancelled { original } else { posted.id() };
            let hash = id.split_once('.').map_or(id, |(hash, _)| hash);
            known.imported += usize::from(id.starts_with(PREFIX) && !is_cancelled);
            if !hashes.contains(hash) && !named.contains(id) {
                continue;
            }
            if is_cancelled {
                known.reversed.insert(id.to_owned());
                continue;
            }
            known.posted.insert(id.to_owned());
            if named.contains(id) && posted.index() <= index {
                for chain in posted.chains_by_date(&Calendars::default()) {
                    known.named.insert(chain[0].id.clone(), chain);
                }
                known
                    .named
                    .entry(id.to_owned())
                    .or_insert_with(|| posted.chain());
            }
        }
        known.gap = lists.gap;
        if known.gap.is_some() {
            known
                .ask_by_id(global, client, transactions, &named)
                .await?;
        }
        Ok(known)
    }

    /// Asks for each id and its reversal, which a node finds without period files. Each reversal leads to a further id.
    async fn ask_by_id(
        &mut self,
        global: &Global,
        client: &Client,
        transactions: &[Vec<Transfer>],
        named: &HashSet<&str>,
    ) -> Result {
        let posted_of = async |ids: Vec<String>| -> Result<Vec<String>> {
            let mut found: BTreeMap<String, TransferState> =
                find(global, client, "transfers", ids.iter().map(String::as_str))
                    .await
                    .map_err(|failure| failure.within("nothing was sent"))?;
            found.retain(|_, transfer| transfer.refusal.is_none());
            Ok(found.into_keys().collect())
        };
        let mut asked = HashSet::new();
        loop {
            let mut ids = self.ids(transactions);
            ids.extend(named.iter().map(|id| (*id).to_owned()));
            ids.retain(|id| asked.insert(id.clone()));
            if ids.is_empty() {
                self.posted.retain(|id| !self.reversed.contains(id));
                return Ok(());
            }
            let unseen = ids.iter().filter(|id| !self.posted.contains(*id));
            let found = posted_of(unseen.cloned().collect()).await?;
            self.posted.extend(found);
            ids.retain(|id| {
                id.starts_with(PREFIX) && self.posted.contains(id) && !has_reversal(named, id)
            });
            let found = posted_of(ids.into_iter().map(|id| id + REVERSED).collect()).await?;
            let reversed = found.iter().filter_map(|id| id.strip_suffix(REVERSED));
            self.reversed.extend(reversed.map(str::to_owned));
        }
    }

    /// Returns the id of each transaction. Equal transactions have the same hash, and are numbered. A reversed one keeps its number.
    fn ids(&self, transactions: &[Vec<Transfer>]) -> Vec<String> {
        let mut counts: HashMap<&str, usize> = HashMap::new();
        let hashes = transactions.iter().map(|chain| chain[0].id.as_str());
        let ids = hashes.map(|hash| {
            let count = counts.entry(hash).or_default();
            loop {
                *count += 1;
                let id = match *count {
                    1 => hash.to_owned(),
                    number => format!("{hash}.{number}"),
                };
                if !self.reversed.contains(&id) {
                    break id;
                }
            }
        });
        ids.collect()
    }

    /// Returns the `transactions` that are not posted, with their final ids, and those that name a posted one.
    pub fn divide(
        &mut self,
        transactions: Vec<Vec<Transfer>>,
    ) -> (Vec<Vec<Transfer>>, Vec<Versions>) {
        let (mut new, mut exported) = (Vec::new(), Vec::new());
        for (id, mut chain) in self.ids(&transactions).into_iter().zip(transactions) {
            if self.posted.remove(&id) {
                self.matched.insert(id);
            } else if let Some(named) = named_id(&chain).filter(|id| self.claim(id)) {
                let whole = self.named.get(transaction_of(named));
                let old = self.named.get(named).or(whole).cloned();
                exported.extend(old.map(|old| Versions { new: chain, old }));
            } else {
                journal::name(&mut chain, &id);
                new.push(chain);
            }
        }
        (new, exported)
    }

    /// Marks the posted transaction that the tag `named` refers to as found. Returns false if there is none left. The entries for the
    /// dates of one transaction share it.
    fn claim(&mut self, named: &str) -> bool {
        let transaction = transaction_of(named);
        let Some(id) = self.posted.take(transaction) else {
            return id::is_posting(named) && self.matched.contains(transaction);
        };
        self.matched.insert(id);
        true
    }

    /// Returns true if the cluster may have imported transactions that the journal lacks.
    pub fn has_others(&self) -> bool {
        let matched = self.matched.iter().filter(|id| id.starts_with(PREFIX));
        self.gap.is_some() || matched.count() < self.imported
    }

    /// Returns true if `posted` is an imported transaction that the journal lacks.
    pub fn is_other(&self, posted: &Posted) -> bool {
        let id = posted.id();
        id.starts_with(PREFIX)
            && !posted.is_cancelled
            && !self.matched.contains(id)
            && !self.reversed.contains(id)
    }
}
