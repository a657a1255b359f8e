//! Finds the transactions of a journal that are posted, by their ids.

use std::collections::BTreeMap;

use quorate_client::transactions::TransferState;
use quorate_interchange::Transfer;
use quorate_interchange::journal::{self, ID, PREFIX, Transaction, field};
use quorate_machine::id::{self, transaction_of};
use serde::{Deserialize, Serialize};

use super::edits::Versions;
use crate::cli::Global;
use crate::cli::import::cluster::{GROUP_LEN_MAX, find};
use crate::cli::import::posted::{Gap, Posted, REVERSED, Sources, Transactions};
use crate::cli::import::scratch::{DiskMap, Stored, Tape, chunks};
use crate::cli::output::Result;

/// The state of a transaction of the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum State {
    /// No transaction of the journal has stood for it so far.
    Unmatched,
    Matched,
    Reversed,
}

/// The transactions of the cluster that a journal may contain: the imported ones, and those that its tags name.
#[derive(Default)]
pub struct Known {
    states: DiskMap<State>,
    /// The ids in the tags of the journal.
    named: DiskMap<()>,
    /// The posted transactions with these ids. One with several dates also has an entry for each date.
    named_chains: DiskMap<Vec<Transfer>>,
    /// Number of imported transactions that could be read, and that are unmatched.
    others: usize,
    /// The span of log time in which only ids can be found.
    pub gap: Option<Gap>,
}

/// Returns the id that an export wrote into `chain`. It is the last value of its tag, which a comment can contain too.
fn named_id(chain: &[Transfer]) -> Option<&str> {
    let last = field(chain, ID).rsplit(' ').next();
    last.filter(|id| id::is_valid(transaction_of(id)))
}

impl Known {
    /// Notes a transaction of the journal. Returns true if it has the tag of an export.
    pub fn expect(&mut self, chain: &[Transfer]) -> Stored<bool> {
        if let Some(id) = named_id(chain) {
            self.named.put(transaction_of(id), ())?;
        }
        Ok(!field(chain, ID).is_empty())
    }

    /// Returns true if the journal names the reversal of `id`. An export that has a reversal does not ask to post the reversed
    /// transaction again, so both count as posted.
    fn has_reversal(&self, id: &str) -> Stored<bool> {
        Ok(self.named.get(format!("{id}{REVERSED}"))?.is_some())
    }

    /// Looks for `transactions` in the transfer lists of `sources` up to the log index `index`.
    pub async fn read(
        &mut self,
        global: &Global,
        sources: &Sources,
        index: u64,
        transactions: &Tape<Transaction>,
    ) -> Result {
        let mut lists = Transactions::open(global, sources).await?;
        while let Some(posted) = lists.next().await? {
            let (id, original) = (posted.id(), posted.reverses().unwrap_or(posted.id()));
            if posted.is_cancelled && !self.has_reversal(original)? {
                self.states.put(original, State::Reversed)?;
                continue;
            }
            let (is_imported, is_named) = (id.starts_with(PREFIX), self.named.get(id)?.is_some());
            self.others += usize::from(is_imported);
            if is_imported || is_named {
                self.states.put(id, State::Unmatched)?;
            }
            if is_named && posted.index() <= index {
                // If it has one date, the entry for that replaces the whole.
                self.named_chains.put(id, posted.chain())?;
                for chain in posted.chains_by_date() {
                    self.named_chains.put(chain[0].id.clone(), chain)?;
                }
            }
        }
        self.gap = lists.gap;
        let mut asked = DiskMap::default();
        // A reversal gives its transaction a further id, so one round is not always enough.
        while self.gap.is_some() && self.ask_by_id(global, transactions, &mut asked).await? {}
        Ok(())
    }

    /// Asks for each id that was not `asked` yet, and for its reversal. A node finds these without period files. Returns true if there
    /// was such an id.
    async fn ask_by_id(
        &mut self,
        global: &Global,
        transactions: &Tape<Transaction>,
        asked: &mut DiskMap<bool>,
    ) -> Result<bool> {
        let posted_of = async |ids: &[String]| -> Result<Vec<String>> {
            let found = find(global, "transfers", ids.iter().map(String::as_str)).await;
            let mut found: BTreeMap<String, TransferState> =
                found.map_err(|failure| failure.within("nothing was sent"))?;
            found.retain(|_, transfer| transfer.refusal.is_none());
            Ok(found.into_keys().collect())
        };
        let (mut counts, mut has_asked) = (DiskMap::default(), false);
        for some in chunks(transactions.iter(), GROUP_LEN_MAX) {
            let (mut unseen, mut posted) = (Vec::new(), Vec::new());
            for Transaction { chain, .. } in some? {
                let named = named_id(&chain).map(|id| transaction_of(id).to_owned());
                for id in named
                    .into_iter()
                    .chain([self.next_id(&mut counts, &chain)?.0])
                {
                    if asked.upsert(&id, |was_asked| std::mem::replace(was_asked, true))? {
                        continue;
                    }
                    has_asked = true;
                    match self.states.get(&id)? {
                        Some(State::Unmatched) => posted.push(id),
                        _ => unseen.push(id),
                    }
                }
            }
            for id in posted_of(&unseen).await? {
                self.states.put(&*id, State::Unmatched)?;
                posted.push(id);
            }
            let mut reversals = Vec::new();
            for id in posted.into_iter().filter(|id| id.starts_with(PREFIX)) {
                reversals.extend((!self.has_reversal(&id)?).then(|| id + REVERSED));
            }
            for reversal in posted_of(&reversals).await? {
                self.states.put(
                    &reversal[..reversal.len() - REVERSED.len()],
                    State::Reversed,
                )?;
            }
        }
        Ok(has_asked)
    }

    /// Returns the id of the next transaction, and its state. Equal transactions have the same hash, and are numbered with `counts`.
    /// A reversed one keeps its number.
    fn next_id(
        &self,
        counts: &mut DiskMap<u64>,
        chain: &[Transfer],
    ) -> Stored<(String, Option<State>)> {
        let hash = &chain[0].id;
        loop {
            let count = counts.upsert(hash, |count| {
                *count += 1;
                *count
            })?;
            let id = if count == 1 {
                hash.clone()
            } else {
                format!("{hash}.{count}")
            };
            let state = self.states.get(&id)?;
            if state != Some(State::Reversed) {
                return Ok((id, state));
            }
        }
    }

    /// Returns the `transactions` that are not posted, with their final ids, and those that name a posted one.
    pub fn divide(
        &mut self,
        transactions: &Tape<Transaction>,
    ) -> Stored<(Tape<Transaction>, Tape<Versions>)> {
        let (mut new, mut exported, mut counts) =
            (Tape::default(), Tape::default(), DiskMap::default());
        for transaction in transactions.iter() {
            let mut transaction = transaction?;
            let (id, state) = self.next_id(&mut counts, &transaction.chain)?;
            if state == Some(State::Unmatched) {
                self.claim(&id)?;
            } else if let Some(named) = named_id(&transaction.chain)
                && self.claim(named)?
            {
                let whole = self.named_chains.get(transaction_of(named))?;
                if let Some(old) = self.named_chains.get(named)?.or(whole) {
                    exported.push(Versions {
                        new: transaction.chain,
                        old,
                    })?;
                }
            } else {
                journal::name(&mut transaction.chain, &id);
                new.push(transaction)?;
            }
        }
        Ok((new, exported))
    }

    /// Marks the posted transaction that `named` refers to as matched. Returns false if there is none left. The entries for the dates
    /// of one transaction share it.
    fn claim(&mut self, named: &str) -> Stored<bool> {
        let id = transaction_of(named);
        match self.states.get(id)? {
            Some(State::Unmatched) => {
                // One from a missing period file was not counted.
                self.others = self
                    .others
                    .saturating_sub(usize::from(id.starts_with(PREFIX)));
                self.states.put(id, State::Matched).map(|()| true)
            }
            Some(State::Matched) => Ok(id::is_posting(named)),
            Some(State::Reversed) | None => Ok(false),
        }
    }

    /// Returns true if the cluster may have imported transactions that the journal lacks.
    pub fn has_others(&self) -> bool {
        self.gap.is_some() || self.others > 0
    }

    /// Returns true if `posted` is an imported transaction that the journal lacks.
    pub fn is_other(&self, posted: &Posted) -> Stored<bool> {
        let is_live = posted.id().starts_with(PREFIX) && !posted.is_cancelled;
        Ok(is_live && self.states.get(posted.id())? == Some(State::Unmatched))
    }
}
