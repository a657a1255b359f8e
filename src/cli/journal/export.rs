//! The command `quorate journal export`.

use std::collections::BTreeMap;

use clap::Args;
use quorate_client::accounts::AccountState;
use quorate_client::api::sums::PrefixSums;
use quorate_client::api::transfers::TransferBody;
use quorate_client::ledgers::{Ledger, Sums, path};
use quorate_client::{AsOf, Client};
use quorate_interchange::journal::{DATE, changes, field, is_day};
use quorate_machine::day::Day;

use super::reversals::{Decided, Reversals};
use super::writer::{Form, Writer, author_line};
use crate::cli::Global;
use crate::cli::format::decode;
use crate::cli::import::{
    DiskMap, Gap, Posted, Selection, Sources, Transactions, each, set_date, whole_list,
};
use crate::cli::output::{Failure, Result, is_lost, make_output_private, print, print_bytes};
use crate::cli::past::{Calendars, ZoneOption};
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
        let (client, selection) = (global.client()?, &self.selection);
        let (ledgers, _) = whole_list::<Ledger>(global, "/v1/ledgers").await?;
        let scales = ledgers.iter().map(|ledger| (&*ledger.id, ledger.scale));
        let scales: BTreeMap<_, _> = scales.collect();
        selection.check(|id| scales.contains_key(id))?;
        let selected = Vec::from_iter(scales.keys().copied().filter(|id| selection.has_ledger(id)));
        let calendars = Calendars::read(global, self.zone, &selected).await?;
        let mut writer = Writer::new(self.form);
        let (mut sources, mut openings) = (Sources::default(), Openings::default());
        let add = |state: AccountState| {
            let account = &state.account;
            if !selection.has_ledger(&account.ledger) {
                return;
            }
            sources.add(account);
            let scale = scales.get(&*account.ledger).copied();
            // The ledger can be newer than the list of ledgers.
            let scale = scale.unwrap_or_else(|| Unit::of_account(account).scale);
            writer.add(&state, scale);
            let sums = account.balance.sums;
            if sums != Sums::default() {
                let of_ledger = openings.0.entry(account.ledger.clone()).or_default();
                of_ledger.insert(
                    account.id.clone(),
                    Opening {
                        listed: sums,
                        rest: sums,
                    },
                );
            }
        };
        let index = each(global, "/v1/accounts", add).await?;
        writer.name_accounts();
        let mut spool = Spool::default();
        let mut transactions = Transactions::open(global, &sources, self.zone).await?;
        let mut entries = Entries {
            export: &self,
            calendars: &calendars,
            writer: &mut writer,
            openings: &mut openings,
            spool: &mut spool,
        };
        entries.read(&mut transactions, index).await?;
        if let Some(gap) = &transactions.gap {
            self.check_gap(global, &client, gap, &openings).await?;
        }
        if let Some(date) = selection.from.as_deref().filter(|_| self.author.is_none()) {
            let date = date.max(FIRST_DAY);
            for (ledger, accounts) in openings.0.iter().rev() {
                let balances = balances(ledger, accounts)?;
                if !balances.is_empty() {
                    let entry = writer.opening(ledger, date, &balances)?;
                    spool.add(date, entry)?;
                }
            }
        }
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

    /// Fails unless all transfers in the missing files have dates before the period. The sums of the node show that.
    async fn check_gap(
        &self,
        global: &Global,
        client: &Client,
        gap: &Gap,
        openings: &Openings,
    ) -> Result {
        let from = self.selection.from.clone();
        let as_of = AsOf::DatedBefore(from.unwrap_or_else(|| Day::FIRST.to_string()));
        for (ledger, accounts) in &openings.0 {
            let ask = as_of.of(global.read(&path("ledgers", ledger, "/sums")));
            let before = match global.try_ask(client, &self.zone.of(ask)).await {
                Ok(answer) => Some(decode::<PrefixSums>(&answer)?.total.debits_posted),
                Err(error) if error.code() == Some("history_archived") => None,
                Err(error) => return Err(Failure::of(error, client)),
            };
            let debits = accounts.values().map(|opening| opening.rest.debits_posted);
            if before != Some(debits.fold(0, u128::saturating_add)) {
                return Err(Failure::refused(format!(
                    "{gap}, so the journal would differ from the books of {ledger}: let --from begin after their dates, or restore the files (see `quorate period list`)"
                )));
            }
        }
        Ok(())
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

/// Divides the posted transactions into the entries of the journal and its opening balances.
struct Entries<'a> {
    export: &'a Export,
    calendars: &'a Calendars,
    writer: &'a mut Writer,
    openings: &'a mut Openings,
    spool: &'a mut Spool,
}

impl Entries<'_> {
    /// Reads all `transactions`. The journal shows the state at the log index `index`.
    async fn read(&mut self, transactions: &mut Transactions<'_>, index: u64) -> Result {
        let mut reversals = Reversals::default();
        while let Some(posted) = transactions.next().await? {
            if posted.index() > index {
                self.openings.subtract(&posted, |_| true);
            } else {
                self.add(reversals.add(posted, self.calendars))?;
            }
        }
        self.add(reversals.finish())
    }

    fn add(&mut self, decided: Decided) -> Result {
        let (selection, calendars) = (&self.export.selection, self.calendars);
        let is_early = |date: Day| selection.is_early(&date.to_string());
        match decided {
            Decided::Shown(transactions) => {
                for posted in &transactions {
                    self.openings
                        .subtract(posted, |transfer| !is_early(calendars.date_of(transfer)));
                    self.write(posted)?;
                }
            }
            Decided::Cancelled(pair) => {
                for posted in &pair {
                    self.openings
                        .subtract(posted, |transfer| !is_early(calendars.date_of(transfer)));
                }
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
        for chain in posted.chains_by_date(self.calendars) {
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

/// The opening balances, by ledger and account. They are the present balances without the later transfers, because the earlier transfers
/// may be in missing files.
#[derive(Default)]
struct Openings(BTreeMap<String, BTreeMap<String, Opening>>);

struct Opening {
    /// The sums in the list of accounts.
    listed: Sums,
    /// What is left of them.
    rest: Sums,
}

impl Openings {
    /// Takes the postings that `is_later` selects out of the balances. Sums only grow, so they show whether the list of accounts
    /// included a transfer.
    fn subtract(&mut self, posted: &Posted, is_later: impl Fn(&TransferBody) -> bool) {
        for transfer in posted
            .transfers
            .iter()
            .filter(|transfer| is_later(transfer))
        {
            let Some(accounts) = transfer.ledger.as_ref().and_then(|id| self.0.get_mut(id)) else {
                continue;
            };
            // An archived transfer has no sums, and is older than the list.
            let after = transfer.balances_after.unwrap_or_default();
            if let Some(Opening { listed, rest }) = accounts.get_mut(&transfer.debit_account)
                && after
                    .debit
                    .is_none_or(|sums| sums.debits_posted <= listed.debits_posted)
            {
                rest.debits_posted = rest.debits_posted.saturating_sub(transfer.amount);
            }
            if let Some(Opening { listed, rest }) = accounts.get_mut(&transfer.credit_account)
                && after
                    .credit
                    .is_none_or(|sums| sums.credits_posted <= listed.credits_posted)
            {
                rest.credits_posted = rest.credits_posted.saturating_sub(transfer.amount);
            }
        }
    }
}

/// Returns the opening balances of a ledger that are not zero.
fn balances<'a>(
    ledger: &str,
    accounts: &'a BTreeMap<String, Opening>,
) -> Result<BTreeMap<&'a str, i128>> {
    let (mut balances, mut sum) = (BTreeMap::new(), 0i128);
    for (id, Opening { rest, .. }) in accounts {
        let balance = rest.credits_posted.checked_signed_diff(rest.debits_posted);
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
            "the accounts of the ledger {ledger} changed while they were read: run the command again"
        );
        return Err(Failure::refused(why));
    }
    Ok(balances)
}
