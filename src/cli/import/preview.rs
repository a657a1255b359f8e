//! The option `--dry-run` of batches and journals: shows the effects that a file would have on the present state of the cluster.

use std::collections::BTreeMap;

use quorate_client::Time;
use quorate_client::api::batch::{BatchFate, BatchResult};
use quorate_client::api::text;
use quorate_client::transactions::TransferState;
use quorate_interchange::journal::DATE;
use quorate_interchange::{Transfer, metadata_json};
use quorate_machine::id::{self, AccountNumber};
use quorate_machine::personal;
use quorate_machine::{
    AccountRef, Balance, Command, Fault, NewTransfer, Refusal, Step, Store as _, TransferRecord,
    TransferResult, refusal,
};
use serde::Serialize;
use serde_json::json;

use super::cluster::{GROUP_LEN_MAX, find};
use super::rehearsal::{Effect, Rehearsal, UNREFERRED};
use super::scratch::{Stored, Tape, chunks};
use super::send::{Results, RowResult};
use crate::cli::Global;
use crate::cli::format::{Column, Format, fields, tabulate};
use crate::cli::output::{Exit, Failure, Result, note, print};
use crate::cli::past::ClosedDays;
use crate::cli::unit::Unit;

/// The knowledge about the rows that the cluster has already.
#[derive(Clone, Copy)]
pub enum Existing {
    /// They are among the chains, and must be found by their ids.
    Among,
    /// This many were left out of the chains.
    LeftOut(u64),
}

/// Posts `chains` to the copy of their accounts, and prints the effects.
pub async fn run(
    global: &Global,
    rehearsal: Rehearsal,
    chains: impl Iterator<Item = Stored<Vec<Transfer>>>,
    existing: Existing,
) -> Result {
    let format = match global.output {
        Format::Spreadsheet => Format::Table,
        format => format,
    };
    let sums = rehearsal
        .handles
        .iter()
        .map(|pair| Ok(rehearsal.account(pair?.1.number)?.balance));
    let mut preview = Preview {
        before: Tape::of(sums)?,
        moved: vec![(0, 0); rehearsal.ledgers.len()],
        known: BTreeMap::new(),
        results: Results::new(
            format,
            if let Existing::LeftOut(count) = existing {
                count
            } else {
                0
            },
        ),
        rehearsal,
    };
    let (left_out, mut has_closes) = (preview.results.count(), false);
    for chains in chunks(chains, GROUP_LEN_MAX) {
        let chains = chains?;
        let rows = || chains.iter().flatten();
        // Only a date in the metadata can be closed.
        if !has_closes && rows().any(|row| row.metadata.contains_key(DATE)) {
            has_closes = true;
            for place in 0..preview.rehearsal.ledgers.len() {
                if let Some(closed) =
                    ClosedDays::read(global, &preview.rehearsal.ledgers[place].id).await?
                {
                    preview.rehearsal.close(place, closed.before)?;
                }
            }
        }
        if let Existing::Among = existing {
            let known = find(global, "transfers", rows().map(|row| &*row.id)).await;
            preview.know(known.map_err(|failure| failure.within("nothing was sent"))?)?;
        }
        chains.iter().try_for_each(|chain| preview.post(chain))?;
        preview.results.print_lines();
    }
    preview.print_effects()?;
    note("this is a dry run: nothing was posted");
    let count = preview.results.count() - left_out;
    match preview.results.summary.refused {
        0 => Ok(()),
        refused => Err(Failure::new(
            Exit::Refused,
            format!("{refused} of {count} would be refused"),
        )),
    }
}

/// Returns `metadata` without its personal pairs. The cluster does not compare their values, and does not show the erased ones.
fn compared(metadata: &BTreeMap<String, String>) -> String {
    let mut pairs = metadata.clone();
    pairs.retain(|name, _| !personal::is_name(name));
    metadata_json(&pairs)
}

struct Preview {
    rehearsal: Rehearsal,
    /// The sums of the accounts in the cluster, in the order of their ids.
    before: Tape<Balance>,
    /// For each ledger, the number of new transfers and the sum of their amounts.
    moved: Vec<(u64, u128)>,
    /// The transfers of the cluster that have ids of the present rows.
    known: BTreeMap<String, TransferState>,
    results: Results,
}

impl Preview {
    /// Gives the copy the transfers that the cluster has, whether they were posted or refused.
    fn know(&mut self, known: BTreeMap<String, TransferState>) -> Stored {
        let metadata = Vec::from_iter(known.values().map(|known| compared(&known.metadata)));
        let mut records = Vec::new();
        for (known, metadata) in known.values().zip(&metadata) {
            // An account that the file lacks must differ from all that it has.
            let mut number = |id| {
                Ok::<_, Fault>(
                    self.rehearsal
                        .find_account(id)?
                        .unwrap_or(AccountNumber::MAX),
                )
            };
            let (debits, credits) = (known.minor_units, known.minor_units);
            let mut record = TransferRecord {
                id: &known.id,
                debit: number(&known.debit_account)?,
                credit: number(&known.credit_account)?,
                debit_id: "",
                credit_id: "",
                amount: known.minor_units,
                code: known.code,
                linked: known.linked,
                metadata,
                refusal: 0,
                debit_after: Balance { debits, credits },
                credit_after: Balance { debits, credits },
            };
            if let Some(name) = &known.refusal {
                let unknown =
                    || Fault::new(format!("no dry run is possible: unknown refusal {name}"));
                record.refusal = refusal::number(name).ok_or_else(unknown)?;
                (record.debit, record.debit_id) = (0, &known.debit_account);
                (record.credit, record.credit_id) = (0, &known.credit_account);
            }
            records.push(record);
        }
        self.rehearsal.know(records.into_iter())?;
        self.known = known;
        Ok(())
    }

    fn post(&mut self, chain: &[Transfer]) -> Stored {
        let metadata = Vec::from_iter(chain.iter().map(|row| compared(&row.metadata)));
        let transfers = chain
            .iter()
            .zip(&metadata)
            .map(|(row, metadata)| NewTransfer {
                id: &row.id,
                debit: AccountRef::Id(&row.debit_account),
                credit: AccountRef::Id(&row.credit_account),
                amount: row.minor_units(),
                code: row.code,
                linked: row.linked,
                metadata,
                step: Step::Transfer,
            });
        let command = Command::Transfers(transfers.collect());
        let mut trial = self.rehearsal.attempt(command, UNREFERRED, Effect::New)?;
        let results = std::mem::take(&mut trial.results);
        self.rehearsal.commit(trial, false)?;
        let mut told: Vec<(BatchResult<'static>, usize)> = Vec::new();
        for (row, result) in chain.iter().zip(results) {
            let handle = self.rehearsal.handles.get(&row.debit_account)?;
            let mut own = BatchResult::new(row.id.clone(), BatchFate::Created);
            match result {
                TransferResult::Created(_) => {
                    let (count, amount) = &mut self.moved[handle.expect("it was debited").ledger];
                    (*count, *amount) = (*count + 1, amount.saturating_add(row.minor_units()));
                }
                TransferResult::Skipped => unreachable!("the rows of a file have no terms"),
                TransferResult::Exists(_) => own.result = BatchFate::Exists,
                TransferResult::Refused(refusal) => {
                    let unit = handle.map(|handle| &self.rehearsal.ledgers[handle.ledger].unit);
                    own.detail = Some(detail(row, &refusal, self.known.get(&row.id), unit));
                    (own.result, own.code) = (BatchFate::Refused, Some(refusal.code().into()));
                }
            }
            // A transaction has one result, with the reason why one of its postings is refused.
            let is_cause = own
                .code
                .as_deref()
                .is_some_and(|code| code != Refusal::ChainFailed.code());
            match told.last_mut().filter(|_| id::is_posting(&row.id)) {
                Some((first, _)) if is_cause => (first.code, first.detail) = (own.code, own.detail),
                Some(_) => {}
                None => told.push((own, row.line)),
            }
        }
        for (row, line) in told {
            self.results.add(self.results.count(), row.result, || {
                let mut shown = RowResult::from(row);
                shown.json["line"] = json!(line);
                shown
            });
        }
        Ok(())
    }

    fn print_effects(&self) -> Stored {
        let Preview {
            rehearsal, results, ..
        } = self;
        if !matches!(results.format, Format::Table | Format::Json) {
            return Ok(());
        }
        let mut accounts = Vec::new();
        for (pair, before) in rehearsal.handles.iter().zip(self.before.iter()) {
            let ((id, handle), before) = (pair?, before?);
            let (after, ledger) = (
                rehearsal.account(handle.number)?.balance,
                &rehearsal.ledgers[handle.ledger],
            );
            accounts.push(AccountEffect {
                id: String::from_utf8_lossy(&id).into_owned(),
                ledger: &ledger.id,
                new_debits: after.debits - before.debits,
                new_credits: after.credits - before.credits,
                debits_posted: after.debits,
                credits_posted: after.credits,
                unit: &ledger.unit,
            });
        }
        let ledgers = rehearsal.ledgers.iter().zip(&self.moved);
        let mut ledgers =
            Vec::from_iter(ledgers.map(|(ledger, &(transfers, amount))| LedgerEffect {
                ledger: &ledger.id,
                asset: &ledger.unit.asset,
                transfers,
                amount,
                unit: &ledger.unit,
            }));
        ledgers.sort_by_key(|effect| effect.ledger);
        if results.format == Format::Json {
            let effects = json!({ "dry_run": true, "summary": results.summary, "refused": results.refusals(),
                                  "accounts": accounts, "ledgers": ledgers });
            print(&format!("{effects}\n"));
            return Ok(());
        }
        let account_columns: &[Column<AccountEffect<'_>>] = &[
            ("ACCOUNT", |row| row.id.clone()),
            ("LEDGER", |row| row.ledger.to_owned()),
            ("NEW DEBITS", |row| row.unit.number(row.new_debits)),
            ("NEW CREDITS", |row| row.unit.number(row.new_credits)),
            ("DEBITS", |row| row.unit.number(row.debits_posted)),
            ("CREDITS", |row| row.unit.number(row.credits_posted)),
        ];
        let ledger_columns: &[Column<LedgerEffect<'_>>] = &[
            ("LEDGER", |row| row.ledger.to_owned()),
            ("ASSET", |row| row.asset.to_owned()),
            ("TRANSFERS", |row| row.transfers.to_string()),
            ("AMOUNT", |row| row.unit.number(row.amount)),
        ];
        let mut parts = vec![
            results.table_of_refusals(),
            tabulate(account_columns, &accounts),
            tabulate(ledger_columns, &ledgers),
            fields(&json!(results.summary)),
        ];
        parts.retain(|part| !part.is_empty());
        print(&parts.join("\n"));
        Ok(())
    }
}

/// The sums that an account would have after the file is posted, and the part that the file adds.
#[derive(Serialize)]
struct AccountEffect<'a> {
    id: String,
    ledger: &'a str,
    #[serde(with = "text")]
    new_debits: u128,
    #[serde(with = "text")]
    new_credits: u128,
    #[serde(with = "text")]
    debits_posted: u128,
    #[serde(with = "text")]
    credits_posted: u128,
    #[serde(skip)]
    unit: &'a Unit,
}

/// The number of new transfers in a ledger, and the sum of their amounts.
#[derive(Serialize)]
struct LedgerEffect<'a> {
    ledger: &'a str,
    asset: &'a str,
    transfers: u64,
    #[serde(with = "text")]
    amount: u128,
    #[serde(skip)]
    unit: &'a Unit,
}

/// Explains the `refusal` of `transfer`. `known` is the transfer with its id in the cluster.
fn detail(
    transfer: &Transfer,
    refusal: &Refusal,
    known: Option<&TransferState>,
    unit: Option<&Unit>,
) -> String {
    if let Some(known) = known.filter(|known| known.refusal.as_deref() == Some(refusal.code())) {
        let time = Time::from(known.created_at);
        return format!("refused on {time}, and the id stays refused");
    }
    let [debit, credit] = transfer.accounts();
    let shown = |minor: u128| unit.map_or_else(|| minor.to_string(), |unit| unit.text(minor));
    let too_little = |account: &str, balance: &Balance| {
        let [debits, credits, amount] =
            [balance.debits, balance.credits, transfer.minor_units()].map(shown);
        format!(
            "{account} has debits of {debits} and credits of {credits}, which is too little for {amount}"
        )
    };
    match refusal {
        Refusal::DebitAccountNotFound => format!("the account {debit} does not exist"),
        Refusal::CreditAccountNotFound => format!("the account {credit} does not exist"),
        Refusal::ExceedsCredits { balance } => too_little(debit, balance),
        Refusal::ExceedsDebits { balance } => too_little(credit, balance),
        Refusal::AccountFrozen { is_debit: true } => format!("{debit} is frozen for debits"),
        Refusal::AccountFrozen { is_debit: false } => format!("{credit} is frozen for credits"),
        Refusal::DateClosed { before } => format!("the days before {before} are closed"),
        _ => refusal.code().replace('_', " "),
    }
}
