//! The command `quorate journal export`.

use std::collections::BTreeMap;

use clap::Args;
use quorate_client::accounts::AccountState;
use quorate_client::api::transfers::TransactionBody;
use quorate_client::ledgers::{Ledger, Sums};
use quorate_client::{Ask, Level};
use quorate_interchange::journal::{DATE, changes, field, is_day};
use quorate_machine::kinds::Status;

use super::reversals::Reversals;
use super::writer::{Form, Writer, author_line};
use crate::cli::Global;
use crate::cli::import::{DiskMap, Pages, Posted, Selection, check_whole, set_date, whole_list};
use crate::cli::output::{Failure, Result, is_lost, make_output_private, print, print_bytes};
use crate::cli::past::ZoneOption;
use crate::cli::unit::Unit;

/// The first day that ledger accepts.
const FIRST_DAY: &str = "1400-01-01";

/// Print transactions as a journal.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate journal export >books.journal
  quorate journal export --beancount >books.beancount
  quorate journal export --ledger usd --from 2026-01-01 --to 2026-02-01 --debits-positive

hledger and ledger read the journal. A credit is positive, so each account has the sign of its balance. If an account has the debit side,
that is impossible, and you must choose: --debits-positive gives the signs that accountants expect.

Each posting has the date that it has in the reports of the node. Transactions before --from
become opening balances. Accounts such as assets:bank@EUR and assets:bank@USD become one account again. Prices and balance
assertions are not kept. Held money is not included. The tag quorate-id shows `quorate journal import` that a transaction is posted.")]
pub struct Export {
    #[command(flatten)]
    form: Form,
    #[command(flatten)]
    selection: Selection,
    /// Only transactions that the token with this name has posted, without opening balances.
    #[arg(long, value_name = "NAME")]
    author: Option<String>,
    #[command(flatten)]
    zone: ZoneOption,
}

impl Export {
    /// Prints the journal. Prints nothing if a request fails.
    pub async fn run(self, global: &Global) -> Result {
        make_output_private()?;
        let (ledgers, _) = whole_list::<Ledger>(global, "/v1/ledgers").await?;
        let scales =
            BTreeMap::from_iter(ledgers.into_iter().map(|ledger| (ledger.id, ledger.scale)));
        self.selection.check(|id| scales.contains_key(id))?;
        let mut journal = Journal {
            export: &self,
            scales,
            writer: Writer::new(self.form),
            openings: BTreeMap::new(),
            spool: Spool::default(),
        };
        let from = self
            .selection
            .from
            .as_deref()
            .filter(|_| self.author.is_none());
        let index = match journal.read_accounts(global, from).await? {
            Some(index) => index,
            // Closed days show the accounts and the log index of their close, and the period can have later ones.
            None => journal
                .read_accounts(global, None)
                .await?
                .unwrap_or_default(),
        };
        journal.writer.name_accounts();
        journal.read_transactions(global, index).await?;
        if let Some(date) = from {
            journal.write_openings(date.max(FIRST_DAY))?;
        }
        let Journal { writer, spool, .. } = journal;
        print("; Exported from Quorate. Prices and balance assertions are not kept.\n");
        if let Some(date) = &spool.first_date {
            print(&writer.declarations(date));
        }
        for entry in spool.entries.iter().take_while(|_| !is_lost()) {
            let (_, entry) = entry.map_err(|fault| Failure::from(fault).after_a_part())?;
            print_bytes(entry.as_bytes());
        }
        writer.explain();
        Ok(())
    }

    /// Returns the request for a list of the node, limited to the selected ledger if there is just one.
    fn list(&self, target: &str) -> Ask {
        Ask::read(target, Level::Leader).param("ledger", self.selection.only_ledger())
    }
}

/// Sorts the entries of a journal by date. They arrive with the last posted one first.
#[derive(Default)]
struct Spool {
    entries: DiskMap<String>,
    count: u64,
    first_date: Option<String>,
}

impl Spool {
    /// Adds an entry before the others of its date.
    fn add(&mut self, date: &str, entry: String) -> Result {
        self.count += 1;
        if self.first_date.as_deref().is_none_or(|first| date < first) {
            self.first_date = Some(date.to_owned());
        }
        let key = [date.as_bytes(), &(u64::MAX - self.count).to_be_bytes()].concat();
        Ok(self.entries.put(key, entry)?)
    }
}

/// A journal while it is being read from the node.
struct Journal<'a> {
    export: &'a Export,
    /// By the id of the ledger.
    scales: BTreeMap<String, u8>,
    writer: Writer,
    /// The sums before the period, by ledger and account.
    openings: BTreeMap<String, Vec<(String, Sums)>>,
    spool: Spool,
}

impl Journal<'_> {
    /// Reads the accounts, and their opening balances if the period has a first day `from`. Returns the log index of the list, unless it
    /// can be that of a close.
    async fn read_accounts(&mut self, global: &Global, from: Option<&str>) -> Result<Option<u64>> {
        let (client, export) = (global.client()?, self.export);
        let mut ask = export.list("/v1/accounts");
        if from.is_some() {
            ask = export.zone.of(ask.bounds(&[("at", from)], true));
        }
        let (mut pages, mut index, mut is_present) = (Pages::asked_by(ask), None, from.is_none());
        while let Some(page) = pages.next::<AccountState>(global, &client).await? {
            index.get_or_insert(page.index);
            for state in page.data {
                is_present |= state.is_final == Some(false);
                if !export.selection.has_ledger(&state.ledger) {
                    continue;
                }
                // The ledger can be newer than the list of ledgers.
                let scale = self.scales.get(&state.ledger).copied();
                let scale = scale.unwrap_or_else(|| Unit::of_account(&state.account).scale);
                self.writer.add(&state, scale);
                let account = state.account;
                if from.is_some() && account.balance.sums != Sums::default() {
                    let of_ledger = self.openings.entry(account.ledger).or_default();
                    of_ledger.push((account.id, account.balance.sums));
                }
            }
        }
        Ok(index.filter(|_| is_present))
    }

    /// Reads the transactions with a posting in the period, as they were at the log `index`. In a later state, a transfer whose date has
    /// changed could count both here and in the opening balances.
    async fn read_transactions(&mut self, global: &Global, index: u64) -> Result {
        let (client, export) = (global.client()?, self.export);
        let (selection, posted) = (&export.selection, Status::Posted.name());
        let days = [
            ("from", selection.from.as_deref()),
            ("to", selection.to.as_deref()),
        ];
        let ask = export
            .list("/v1/transactions?sort=-created_at")
            .param("status", Some(posted))
            .param("at_index", Some(&index.to_string()))
            .bounds(&days, false);
        let (mut pages, mut reversals) =
            (Pages::asked_by(export.zone.of(ask)), Reversals::default());
        while let Some(page) = pages.next::<TransactionBody>(global, &client).await? {
            for TransactionBody {
                postings: mut transfers,
                ..
            } in page.data
            {
                transfers.retain(|transfer| {
                    let ledger = transfer.ledger.as_deref();
                    transfer.status == posted && ledger.is_some_and(|id| selection.has_ledger(id))
                });
                transfers.iter().try_for_each(check_whole)?;
                if !transfers.is_empty() {
                    let shown = reversals.add(Posted {
                        transfers,
                        is_cancelled: false,
                    });
                    shown.iter().try_for_each(|posted| self.write(posted))?;
                }
            }
        }
        reversals
            .finish()
            .iter()
            .try_for_each(|posted| self.write(posted))
    }

    /// Writes the opening balances of each ledger as an entry with this `date`.
    fn write_openings(&mut self, date: &str) -> Result {
        for (ledger, accounts) in self.openings.iter().rev() {
            let balances = balances(ledger, accounts)?;
            if !balances.is_empty() {
                let entry = self.writer.opening(ledger, date, &balances)?;
                self.spool.add(date, entry)?;
            }
        }
        Ok(())
    }

    /// Writes an entry for each selected date of a transaction.
    fn write(&mut self, posted: &Posted) -> Result {
        let author = &posted.transfers[0].author;
        if self.export.author.is_some() && *author != self.export.author {
            return Ok(());
        }
        let mut own_dates = posted
            .transfers
            .iter()
            .filter_map(|transfer| transfer.metadata.as_ref()?.get(DATE));
        let has_odd_date = own_dates.any(|text| !is_day(text) || text.as_str() < FIRST_DAY);
        for chain in posted.chains_by_date() {
            let changes = changes(&chain);
            if !self.export.selection.has(&chain) || changes.is_empty() {
                continue;
            }
            if has_odd_date {
                self.writer.remark("have a date that is not a day such as 2026-01-31, or before 1400: they get the day of posting or 1400-01-01, and the tag original-date", posted.id());
            }
            let (date, mut metadata) = (
                field(&chain, DATE).max(FIRST_DAY),
                chain[0].metadata.clone(),
            );
            set_date(&mut metadata, date);
            let entry = self.writer.entry(&chain[0].id, &metadata, &changes)?;
            let entry = author.as_deref().map(author_line).unwrap_or_default() + &entry;
            self.spool.add(date, entry)?;
        }
        Ok(())
    }
}

/// Returns the opening balances of a ledger that are not zero.
fn balances<'a>(ledger: &str, accounts: &'a [(String, Sums)]) -> Result<BTreeMap<&'a str, i128>> {
    let (mut balances, mut sum) = (BTreeMap::new(), 0i128);
    for (id, sums) in accounts {
        let balance = sums.credits_posted.checked_signed_diff(sums.debits_posted);
        let balance = balance.ok_or_else(|| {
            Failure::refused(format!("the balance of {id} is too large for a journal"))
        })?;
        sum = sum.wrapping_add(balance);
        if balance != 0 {
            balances.insert(id.as_str(), balance);
        }
    }
    if sum != 0 {
        let why = format!(
            "the opening balances of {ledger} do not add up to zero: use a token that may read all its accounts"
        );
        return Err(Failure::refused(why));
    }
    Ok(balances)
}
