//! The command `quorate journal export`.

use std::collections::BTreeMap;

use clap::Args;
use quorate_client::accounts::AccountState;
use quorate_client::ledgers::{Ledger, Sums};
use quorate_interchange::journal::{DATE, changes};

use super::spool::Spool;
use super::writer::{Form, Writer, author_line};
use crate::cli::Global;
use crate::cli::import::{Gap, Posted, Selection, Sources, Transactions, each, whole_list};
use crate::cli::output::{Failure, Result, at, hint, note, print};
use crate::cli::past::{ClosedDays, ZoneOption};
use crate::cli::unit::Unit;

/// The first day that ledger accepts.
const FIRST_DAY: &str = "1400-01-01";

/// Print transactions as a journal.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate journal export >books.journal
  quorate journal export --beancount >books.beancount
  quorate journal export --ledger usd --from 2026-01-01 --to 2026-02-01 --debits-positive

hledger and ledger read the journal. A credit is positive, as in `quorate journal import`, so an account whose balance is debits minus
credits has the opposite sign. --debits-positive gives the signs that accountants expect for books that were not imported.

The date of a transaction is its metadata `date`, or else the day of posting. Transactions before --from, and those in missing period
files, become opening balances. Accounts such as assets:bank@EUR and assets:bank@USD become one account again. Prices and balance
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
        let (client, selection) = (global.client()?, &self.selection);
        let (ledgers, _) = whole_list::<Ledger>(global, &client, "/v1/ledgers").await?;
        let scales = ledgers.iter().map(|ledger| (&*ledger.id, ledger.scale));
        let scales: BTreeMap<_, _> = scales.collect();
        selection.check(|id| scales.contains_key(id))?;
        if !self.form.debits_positive {
            hint(
                "credits are positive: for books that were not imported, --debits-positive gives the usual signs",
            );
        }
        let mut closes = BTreeMap::new();
        for &id in scales.keys().filter(|id| selection.has_ledger(id)) {
            closes.extend(
                ClosedDays::read(global, id)
                    .await?
                    .map(|closed| (id, closed)),
            );
        }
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
        let index = each(global, &client, "/v1/accounts", add).await?;
        writer.name_accounts();
        let (mut spool, temporary) = (Spool::default(), std::env::temp_dir());
        let mut transactions = Transactions::open(global, &client, &sources).await?;
        while let Some(mut posted) = transactions.next().await? {
            let author = posted.transfers[0].author.take();
            if posted.is_cancelled || self.author.is_some() && author != self.author {
                continue;
            }
            let closed = posted
                .transfers
                .iter()
                .find_map(|transfer| closes.get(transfer.ledger.as_deref()?).copied());
            let has_valid_date = posted.settle_date(FIRST_DAY, self.zone.of_dates(closed));
            let date = posted.transfers[0].metadata[DATE].clone();
            let is_newer = posted.index() > index;
            if is_newer || !selection.is_early(&date) {
                openings.subtract(&posted);
            }
            let chain = posted.chain();
            let changes = changes(&chain);
            if is_newer || !selection.has(&chain) || changes.is_empty() {
                continue;
            }
            if !has_valid_date {
                writer.remark("have a date that is not a day such as 2026-01-31: they get the day of posting, and the tag original-date", &chain[0].id);
            }
            let entry = writer.entry(&chain[0].id, &chain[0].metadata, &changes)?;
            let entry = author.as_deref().map(author_line).unwrap_or_default() + &entry;
            spool.add(&date, &entry).map_err(at(&temporary))?;
        }
        if let Some(date) = self.opening_date(transactions.gap.as_ref(), &spool)? {
            for (ledger, accounts) in openings.0.iter().rev() {
                let balances = balances(ledger, accounts)?;
                if !balances.is_empty() {
                    let entry = writer.opening(ledger, &date, &balances)?;
                    spool.add(&date, &entry).map_err(at(&temporary))?;
                }
            }
        }
        print("; Exported from Quorate. Prices and balance assertions are not kept.\n");
        if let Some(gap) = &transactions.gap {
            let effect = match self.author {
                None => "The opening balances include these transfers, whatever their dates are",
                Some(_) => "The journal lacks them",
            };
            let warning = format!("warning: {gap}. {effect}");
            print(&format!("; {warning}\n"));
            note(&warning);
        }
        if let Some(date) = spool.first_date() {
            print(&writer.declarations(date));
        }
        spool
            .print()
            .map_err(|error| at(&temporary)(error).after_a_part())?;
        writer.explain();
        Ok(())
    }

    /// Returns the date of the opening balances, if the journal needs them.
    fn opening_date(&self, gap: Option<&Gap>, spool: &Spool) -> Result<Option<String>> {
        if self.author.is_some() {
            return Ok(None);
        }
        if let Some(gap) = gap.filter(|gap| self.selection.is_late(&gap.to)) {
            return Err(Failure::refused(format!(
                "{gap}, so the balances before --to are unknown: choose a later date, or restore the files (see `quorate period list`)"
            )));
        }
        let first_missing = gap.and_then(|gap| gap.from.get(..FIRST_DAY.len()));
        let first = first_missing.map(|day| spool.first_date().unwrap_or(day).min(day));
        let date = self.selection.from.as_deref().or(first);
        Ok(date.map(|date| date.max(FIRST_DAY).to_owned()))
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
    /// Takes a transaction out of the balances. Sums only grow, so they show whether the list of accounts included a transfer.
    fn subtract(&mut self, posted: &Posted) {
        for transfer in &posted.transfers {
            let Some(accounts) = transfer.ledger.as_ref().and_then(|id| self.0.get_mut(id)) else {
                continue;
            };
            // An archived transfer has no sums, and is older than the list.
            let after = transfer.balances_after.as_ref();
            if let Some(Opening { listed, rest }) = accounts.get_mut(&transfer.debit_account)
                && after.is_none_or(|after| after.debit.debits_posted <= listed.debits_posted)
            {
                rest.debits_posted = rest.debits_posted.saturating_sub(transfer.minor_units);
            }
            if let Some(Opening { listed, rest }) = accounts.get_mut(&transfer.credit_account)
                && after.is_none_or(|after| after.credit.credits_posted <= listed.credits_posted)
            {
                rest.credits_posted = rest.credits_posted.saturating_sub(transfer.minor_units);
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
