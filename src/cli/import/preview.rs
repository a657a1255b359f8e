//! The option `--dry-run`: computes the effects that the file would have on the current state of the cluster, without
//! posting anything.

use std::collections::BTreeMap;

use quorate_client::Time;
use quorate_client::api::batch::{BatchFate, BatchResult};
use quorate_client::api::ledgers::AccountState;
use quorate_client::api::text;
use quorate_client::ledgers::{Account, NewTransfer};
use quorate_client::request::new_key;
use quorate_client::transactions::TransferState;
use quorate_interchange::journal::DATE;
use quorate_interchange::metadata_json;
use quorate_machine::closes::{Boundary, CloseCommand};
use quorate_machine::day::Day;
use quorate_machine::id::{self, AccountNumber};
use quorate_machine::{
    AccountRecord, AccountRef, Balance, Change, ChangeOf, Command, Fault, Freeze, FreezeCommand,
    LedgerRecord, Limits, Memory, Record, Refusal, Reply, Step, Store as _, TransferRecord,
    TransferResult, entry, refusal,
};
use serde::Serialize;
use serde_json::{Value, json};

use super::accounts::Accounts;
use super::file::File;
use super::post::{RowResult, lines, refusals};
use crate::cli::Global;
use crate::cli::format::{Column, Csv, Format, fields, tabulate};
use crate::cli::output::{Exit, Failure, Result, note, print};
use crate::cli::unit::Unit;

/// Posts `transfers` to an in-memory copy of the accounts, and prints the effects. `ends` contains the end of each
/// batch, as an index into `transfers`. `known` contains those of them that already exist, by their ids.
/// `exist` is the number of rows that `transfers` lacks, because they are known to exist.
pub async fn run(
    file: &File<quorate_interchange::Transfer>,
    transfers: &[NewTransfer],
    ends: &[usize],
    accounts: &Accounts,
    known: &BTreeMap<String, TransferState>,
    exist: usize,
    global: &Global,
) -> Result {
    let impossible = |fault: Fault| Failure::refused(format!("no dry run is possible: {fault}"));
    let mut books = Books::new(accounts, known.values()).map_err(impossible)?;
    // Only a date in the metadata can be closed.
    if transfers
        .iter()
        .any(|transfer| transfer.metadata.contains_key(DATE))
    {
        for (ledger, before) in accounts.first_open_days(global).await? {
            books.close(ledger, before).map_err(impossible)?;
        }
    }
    let mut results: Vec<LineResult> = Vec::with_capacity(transfers.len());
    // For each debited account, the number of new transfers and the sum of their amounts.
    let mut moved: BTreeMap<&str, (u64, u128)> = BTreeMap::new();
    let mut start = 0;
    for &end in ends {
        let batch = &transfers[start..end];
        let posted = books.post(batch).map_err(impossible)?;
        for ((transfer, result), row) in batch.iter().zip(posted).zip(&file.rows[start..end]) {
            // A transaction has one result, with the reason why one of its postings is refused.
            let is_posting = id::is_posting(&transfer.id);
            let mut told = BatchResult::new(transfer.id.clone(), BatchFate::Created);
            match result {
                TransferResult::Created(_) => {
                    let (count, amount) = moved.entry(&transfer.debit_account).or_default();
                    *count += 1;
                    *amount = amount.saturating_add(transfer.amount);
                }
                TransferResult::Skipped => unreachable!("the rows of a file have no terms"),
                TransferResult::Exists(_) => told.result = BatchFate::Exists,
                TransferResult::Refused(rejection) => {
                    let known = known.get(&transfer.id);
                    told.code = Some(rejection.code().into());
                    told.detail = Some(detail(transfer, &rejection, known, accounts));
                    told.result = BatchFate::Refused;
                }
            }
            match results.last_mut() {
                Some(first) if is_posting => {
                    let is_cause = |code| code != Refusal::ChainFailed.code();
                    if told.code.as_deref().is_some_and(is_cause) {
                        (first.row.code, first.row.detail) = (told.code, told.detail);
                    }
                }
                _ => results.push(LineResult {
                    row: told,
                    line: row.line,
                }),
            }
        }
        start = end;
    }
    let results: Vec<_> = results.into_iter().map(LineResult::with_json).collect();
    let count = |wanted| {
        results
            .iter()
            .filter(|row| row.value.result == wanted)
            .count()
    };
    let refused = count(BatchFate::Refused);
    let exist = exist + count(BatchFate::Exists);
    let summary =
        json!({ "created": count(BatchFate::Created), "exists": exist, "refused": refused });
    print_effects(
        global.output,
        &results,
        &summary,
        accounts,
        &mut books,
        &moved,
    );
    note("this is a dry run: nothing was posted");
    match refused {
        0 => Ok(()),
        _ => Err(Failure::new(
            Exit::Refused,
            format!("{refused} of {} would be refused", results.len()),
        )),
    }
}

/// The result that the row in this line of the file would get.
#[derive(Serialize)]
struct LineResult {
    #[serde(flatten)]
    row: BatchResult<'static>,
    line: usize,
}

impl LineResult {
    fn with_json(self) -> RowResult {
        RowResult {
            json: json!(self),
            value: self.row,
        }
    }
}

fn print_effects(
    format: Format,
    results: &[RowResult],
    summary: &Value,
    accounts: &Accounts,
    books: &mut Books,
    moved: &BTreeMap<&str, (u64, u128)>,
) {
    if matches!(format, Format::Jsonl | Format::Csv) {
        return print(&lines(format, &mut Csv::default(), results));
    }
    let is_refused = |row: &&RowResult| row.value.result == BatchFate::Refused;
    let refused: Vec<_> = results.iter().filter(is_refused).collect();
    let touched: Vec<_> = accounts.all().map(|a| account(a, books)).collect();
    let ledgers = ledgers(accounts, moved);
    if format == Format::Json {
        let refused: Vec<_> = refused.iter().map(|row| &row.json).collect();
        let effects = json!({ "dry_run": true, "summary": summary, "refused": refused,
                              "accounts": touched, "ledgers": ledgers });
        return print(&format!("{effects}\n"));
    }
    let mut parts = vec![
        refusals(&refused),
        tabulate(ACCOUNT_COLUMNS, &touched),
        tabulate(LEDGER_COLUMNS, &ledgers),
        fields(summary),
    ];
    parts.retain(|part| !part.is_empty());
    print(&parts.join("\n"));
}

/// The sums that an account would have after the file is posted, and the part that the file adds.
#[derive(Serialize)]
struct AccountEffect {
    id: String,
    ledger: String,
    #[serde(with = "text")]
    new_debits: u128,
    #[serde(with = "text")]
    new_credits: u128,
    #[serde(with = "text")]
    debits_posted: u128,
    #[serde(with = "text")]
    credits_posted: u128,
    #[serde(skip)]
    unit: Unit,
}

const ACCOUNT_COLUMNS: &[Column<AccountEffect>] = &[
    ("ACCOUNT", |row| row.id.clone()),
    ("LEDGER", |row| row.ledger.clone()),
    ("NEW DEBITS", |row| row.unit.number(row.new_debits)),
    ("NEW CREDITS", |row| row.unit.number(row.new_credits)),
    ("DEBITS", |row| row.unit.number(row.debits_posted)),
    ("CREDITS", |row| row.unit.number(row.credits_posted)),
];

fn account(account: &Account, books: &mut Books) -> AccountEffect {
    let (before, after) = (account.balance.sums, books.balance(&account.id));
    AccountEffect {
        id: account.id.clone(),
        ledger: account.ledger.clone(),
        new_debits: after.debits.saturating_sub(before.debits_posted),
        new_credits: after.credits.saturating_sub(before.credits_posted),
        debits_posted: after.debits,
        credits_posted: after.credits,
        unit: Unit::of_account(account),
    }
}

/// The number of new transfers in a ledger, and the sum of their amounts.
#[derive(Serialize)]
struct LedgerEffect {
    ledger: String,
    asset: String,
    transfers: u64,
    #[serde(with = "text")]
    amount: u128,
    #[serde(skip)]
    unit: Unit,
}

const LEDGER_COLUMNS: &[Column<LedgerEffect>] = &[
    ("LEDGER", |row| row.ledger.clone()),
    ("ASSET", |row| row.asset.clone()),
    ("TRANSFERS", |row| row.transfers.to_string()),
    ("AMOUNT", |row| row.unit.number(row.amount)),
];

fn ledgers(accounts: &Accounts, moved: &BTreeMap<&str, (u64, u128)>) -> Vec<LedgerEffect> {
    let mut effects = BTreeMap::new();
    for account in accounts.all() {
        let (count, amount) = moved.get(&*account.id).copied().unwrap_or_default();
        let effect = effects
            .entry(&account.ledger)
            .or_insert_with(|| LedgerEffect {
                ledger: account.ledger.clone(),
                asset: account.balance.asset.clone(),
                transfers: 0,
                amount: 0,
                unit: Unit::of_account(account),
            });
        effect.transfers += count;
        effect.amount = effect.amount.saturating_add(amount);
    }
    effects.into_values().collect()
}

fn detail(
    transfer: &NewTransfer,
    rejection: &Refusal,
    known: Option<&TransferState>,
    accounts: &Accounts,
) -> String {
    let earlier = known.filter(|known| known.refusal.as_deref() == Some(rejection.code()));
    if let Some(known) = earlier {
        let time = Time::from(known.created_at);
        return format!("refused on {time}, and the id stays refused");
    }
    let (debit, credit) = (&transfer.debit_account, &transfer.credit_account);
    let unit = accounts.unit(debit);
    let shown = |minor: u128| match &unit {
        Some(unit) => unit.text(minor),
        None => minor.to_string(),
    };
    let too_little = |account: &str, balance: &Balance| {
        let (debits, credits) = (shown(balance.debits), shown(balance.credits));
        let amount = shown(transfer.amount);
        format!(
            "{account} has debits of {debits} and credits of {credits}, which is too little for {amount}"
        )
    };
    match rejection {
        Refusal::DebitAccountNotFound => format!("the account {debit} does not exist"),
        Refusal::CreditAccountNotFound => format!("the account {credit} does not exist"),
        Refusal::ExceedsCredits { balance } => too_little(debit, balance),
        Refusal::ExceedsDebits { balance } => too_little(credit, balance),
        Refusal::AccountFrozen { is_debit: true } => format!("{debit} is frozen for debits"),
        Refusal::AccountFrozen { is_debit: false } => format!("{credit} is frozen for credits"),
        Refusal::DateClosed { before } => format!("the days before {before} are closed"),
        _ => rejection.code().replace('_', " "),
    }
}

/// An in-memory copy of the accounts that a file uses, and of the existing transfers whose ids also occur in the file. A dry run
/// posts the transfers to this copy, under the same rules as in the cluster.
struct Books(Memory);

impl Books {
    /// Creates the copy from `accounts` and `known`, the accounts and transfers that were read from the cluster.
    fn new<'a>(
        accounts: &Accounts,
        known: impl Iterator<Item = &'a TransferState>,
    ) -> Result<Books, Fault> {
        let mut books = Books(Memory::new());
        books.0.begin(1);
        for account in accounts.all() {
            let limits = Limits::from(account.limits);
            books.account(&account.id, &account.ledger, limits)?;
        }
        for transfer in known {
            books.know(transfer)?;
        }
        for Account {
            id,
            ledger,
            balance,
            ..
        } in accounts.all()
        {
            // The existing transfers make up a part of each balance. An artificial account takes the other side of the rest.
            // Account ids in the cluster contain no spaces, so its id cannot belong to one of those accounts.
            let held = books.balance(id);
            let number = books.account(id, ledger, Limits::default())?;
            let rest = format!("rest of {ledger}");
            let rest = books.account(&rest, ledger, Limits::default())?;
            let debits = balance.sums.debits_posted.saturating_sub(held.debits);
            let credits = balance.sums.credits_posted.saturating_sub(held.credits);
            for (debit, credit, amount) in [(number, rest, debits), (rest, number, credits)] {
                if amount > 0 {
                    let id = format!("from {debit} to {credit}");
                    books.add(record(&id, debit, credit, amount))?;
                }
            }
        }
        books.0.finish(1);
        for account in accounts.0.values() {
            books.restrict(account)?;
        }
        Ok(books)
    }

    /// Gives an account its held money and its credit limit, and freezes or closes it.
    fn restrict(&mut self, account: &AccountState) -> Result<(), Fault> {
        let id = account.id.as_str();
        let rest = format!("rest of {}", account.ledger);
        let [own, rest] = [id, &rest].map(|id| self.0.find_account(id));
        let [own, rest] = [own?, rest?].map(|number| AccountRef::Number(number.expect("created")));
        let limit = |credit_limit| {
            Command::Change(Change {
                of: ChangeOf::CreditLimit {
                    id,
                    closed: None,
                    credit_limit,
                },
                metadata: "",
            })
        };
        // The holds can be older than a lower credit limit, which would refuse them.
        if account.credit_limit.is_some() {
            self.apply(limit(u128::MAX))?;
        }
        for (debit, credit, pending) in [
            (own, rest, account.debits_pending),
            (rest, own, account.credits_pending),
        ] {
            if let Some(amount @ 1..) = pending {
                self.apply(Command::Transfers(vec![quorate_machine::NewTransfer {
                    id: &new_key(),
                    debit,
                    credit,
                    amount,
                    code: 0,
                    linked: false,
                    metadata: "",
                    step: Step::Hold { lasts_ns: 0 },
                }]))?;
            }
        }
        if let Some(credit_limit) = account.credit_limit {
            self.apply(limit(credit_limit))?;
        }
        if let Some(sides) = account.frozen {
            let freeze = [Freeze::Debits, Freeze::Credits, Freeze::Both]
                .into_iter()
                .find(|freeze| sides == (*freeze).into());
            let account = id.to_owned();
            self.apply(Command::Freeze(FreezeCommand { account, freeze }))?;
        }
        if account.closed {
            let of = ChangeOf::Account {
                id,
                closed: Some(true),
            };
            self.apply(Command::Change(Change { of, metadata: "" }))?;
        }
        Ok(())
    }

    /// Closes the days of `ledger` that are `before` a day.
    fn close(&mut self, ledger: &str, before: Day) -> Result<(), Fault> {
        let begin = CloseCommand::Begin {
            ledger: self.0.find_ledger(ledger).expect("it has an account"),
            boundary: Boundary {
                before,
                last_entry: 0,
            },
            time_zone: "UTC".to_owned(),
        };
        self.apply(Command::Close(begin)).map(drop)
    }

    fn apply(&mut self, command: Command<'_>) -> Result<Option<Reply>, Fault> {
        let index = self.0.applied() + 1;
        let outcome = self.0.apply(index, &entry::assemble(&[command], 0))?;
        Ok(outcome.replies.into_iter().next())
    }

    /// Posts a batch to the copy, as the cluster would do. Returns the result of each transfer.
    fn post(&mut self, batch: &[NewTransfer]) -> Result<Vec<TransferResult>, Fault> {
        let metadata: Vec<String> = batch.iter().map(|t| metadata_json(&t.metadata)).collect();
        let transfers = batch.iter().zip(&metadata);
        let transfers = transfers.map(|(transfer, metadata)| quorate_machine::NewTransfer {
            id: &transfer.id,
            debit: AccountRef::Id(&transfer.debit_account),
            credit: AccountRef::Id(&transfer.credit_account),
            amount: transfer.amount,
            code: transfer.code,
            linked: transfer.linked,
            metadata,
            step: Step::Transfer,
        });
        let command = Command::Transfers(transfers.collect());
        match self.apply(command)? {
            Some(Reply::Transfers(results)) => Ok(results),
            other => Err(Fault::new(format!("a batch was answered with {other:?}"))),
        }
    }

    /// Returns the current debits and credits of an account. They are zero if the account does not exist.
    fn balance(&mut self, id: &str) -> Balance {
        let number = self.0.find_account(id).ok().flatten();
        self.balance_of(number.unwrap_or(0))
    }

    fn balance_of(&self, number: AccountNumber) -> Balance {
        let account = self.0.account(number);
        account.map(|account| account.balance).unwrap_or_default()
    }

    /// Returns the number of the account `id`. Creates the account and its ledger if they do not exist.
    fn account(&mut self, id: &str, ledger: &str, limits: Limits) -> Result<AccountNumber, Fault> {
        if let Some(number) = self.0.find_account(id)? {
            return Ok(number);
        }
        if self.0.find_ledger(ledger).is_none() {
            self.0.append(&Record::LedgerCreated(LedgerRecord {
                number: self.0.ledger_count() + 1,
                id: ledger,
                asset: "",
                scale: 0,
            }))?;
        }
        let number = self.0.account_count() + 1;
        self.0.append(&Record::AccountCreated(AccountRecord {
            number,
            id,
            ledger: self.0.find_ledger(ledger).expect("created above"),
            code: 0,
            limits,
        }))?;
        Ok(number)
    }

    /// Adds a transfer that already exists in the cluster, whether it was posted or refused.
    fn know(&mut self, known: &TransferState) -> Result<(), Fault> {
        let (debit, credit) = (&*known.debit_account, &*known.credit_account);
        let mut record = TransferRecord {
            code: known.code,
            linked: known.linked,
            metadata: &metadata_json(&known.metadata),
            ..record(&known.id, 0, 0, known.minor_units)
        };
        if let (Some(ledger), None) = (&known.ledger, &known.refusal) {
            record.debit = self.account(debit, ledger, Limits::default())?;
            record.credit = self.account(credit, ledger, Limits::default())?;
            return self.add(record);
        }
        let name = known.refusal.as_deref().unwrap_or_default();
        let refusal = refusal::number(name);
        record.refusal = refusal.ok_or_else(|| Fault::new(format!("unknown refusal {name}")))?;
        (record.debit_id, record.credit_id) = (debit, credit);
        self.0.append(&Record::Transfer(record)).map(drop)
    }

    /// Adds a posted transfer.
    fn add(&mut self, mut record: TransferRecord<'_>) -> Result<(), Fault> {
        record.debit_after = self.balance_of(record.debit);
        record.credit_after = self.balance_of(record.credit);
        for sum in [
            &mut record.debit_after.debits,
            &mut record.credit_after.credits,
        ] {
            let added = sum.checked_add(record.amount);
            *sum = added.ok_or_else(|| Fault::new("the balances are too large for a dry run"))?;
        }
        self.0.append(&Record::Transfer(record)).map(drop)
    }
}

/// Returns the record of a transfer without code, metadata and balances.
fn record(
    id: &str,
    debit: AccountNumber,
    credit: AccountNumber,
    amount: u128,
) -> TransferRecord<'_> {
    TransferRecord {
        id,
        debit,
        credit,
        debit_id: "",
        credit_id: "",
        amount,
        code: 0,
        linked: false,
        metadata: "",
        refusal: 0,
        debit_after: Balance::default(),
        credit_after: Balance::default(),
    }
}
