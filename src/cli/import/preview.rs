//! The option `--dry-run`: computes the effects that the file would have on the current state of the cluster, without
//! posting anything.

use std::collections::BTreeMap;

use quorate_client::ledgers::{Account, NewTransfer, Transfer};
use quorate_interchange::metadata_json;
use quorate_machine::id::{self, AccountNumber};
use quorate_machine::{
    AccountRecord, AccountRef, Balance, Command, Fault, LedgerRecord, Limits, Memory, Record,
    Rejection, Reply, Step, Store as _, TransferRecord, TransferResult, entry, refusal,
};
use serde_json::{Value, json};

use super::post::{lines, refusals};
use super::{Accounts, File};
use crate::cli::format::{Csv, Format, Unit, fields, table_of};
use crate::cli::output::{Exit, Failure, Result, note, print};

/// Posts `transfers` to an in-memory copy of the accounts, and prints the effects. `ends` contains the end of each
/// batch, as an index into `transfers`. `known` contains those of them that already exist, by their ids.
/// `exist` is the number of rows that `transfers` lacks, because they are known to exist.
pub fn run(
    file: &File<quorate_interchange::Transfer>,
    transfers: &[NewTransfer],
    ends: &[usize],
    accounts: &Accounts,
    known: &BTreeMap<String, Transfer>,
    exist: usize,
    format: Format,
) -> Result {
    let impossible = |fault: Fault| Failure::refused(format!("no dry run is possible: {fault}"));
    let mut books = Books::new(accounts, known.values()).map_err(impossible)?;
    let mut results: Vec<Value> = Vec::with_capacity(transfers.len());
    // For each debited account, the number of new transfers and the sum of their amounts.
    let mut moved: BTreeMap<&str, (u64, u128)> = BTreeMap::new();
    let mut start = 0;
    for &end in ends {
        let batch = &transfers[start..end];
        let posted = books.post(batch).map_err(impossible)?;
        for ((transfer, result), row) in batch.iter().zip(posted).zip(&file.rows[start..end]) {
            // A transaction has one result, with the reason why one of its postings is refused.
            let is_posting = id::is_posting(&transfer.id);
            let mut told = json!({ "id": transfer.id, "line": row.line });
            told["result"] = match result {
                TransferResult::Created(_) => {
                    let (count, amount) = moved.entry(&transfer.debit_account).or_default();
                    *count += 1;
                    *amount = amount.saturating_add(transfer.amount);
                    "created".into()
                }
                TransferResult::Exists(_) => "exists".into(),
                TransferResult::Refused(rejection) => {
                    let known = known.get(&transfer.id);
                    told["code"] = rejection.code().into();
                    told["detail"] = detail(transfer, &rejection, known, accounts).into();
                    "refused".into()
                }
            };
            match results.last_mut() {
                Some(first) if is_posting => {
                    if told["code"]
                        .as_str()
                        .is_some_and(|code| code != "chain_failed")
                    {
                        (first["code"], first["detail"]) =
                            (told["code"].take(), told["detail"].take());
                    }
                }
                _ => results.push(told),
            }
        }
        start = end;
    }
    let count = |wanted: &str| results.iter().filter(|row| row["result"] == wanted).count();
    let refused = count("refused");
    let exist = exist + count("exists");
    let summary = json!({ "created": count("created"), "exists": exist, "refused": refused });
    print_effects(format, &results, &summary, accounts, &mut books, &moved);
    note("this is a dry run: nothing was posted");
    match refused {
        0 => Ok(()),
        _ => Err(Failure::new(
            Exit::Refused,
            format!("{refused} of {} would be refused", results.len()),
        )),
    }
}

fn print_effects(
    format: Format,
    results: &[Value],
    summary: &Value,
    accounts: &Accounts,
    books: &mut Books,
    moved: &BTreeMap<&str, (u64, u128)>,
) {
    if matches!(format, Format::Jsonl | Format::Csv) {
        return print(&lines(format, &mut Csv::default(), results));
    }
    let refused = || results.iter().filter(|row| row["result"] == "refused");
    let mut touched: Vec<Value> = accounts.all().map(|a| account(a, books)).collect();
    let mut ledgers = ledgers(accounts, moved);
    if format == Format::Json {
        let refused: Vec<&Value> = refused().collect();
        let effects = json!({ "dry_run": true, "summary": summary, "refused": refused,
                              "accounts": touched, "ledgers": ledgers });
        return print(&format!("{effects}\n"));
    }
    let units = accounts
        .all()
        .filter_map(|a| Some((&*a.ledger, accounts.unit(&a.id)?)));
    let units: BTreeMap<&str, Unit> = units.collect();
    for row in touched.iter_mut().chain(&mut ledgers) {
        if let Some(unit) = row["ledger"].as_str().and_then(|id| units.get(id)) {
            unit.convert(row);
        }
    }
    let mut parts = vec![
        refusals(refused().cloned()),
        table_of(ACCOUNT_COLUMNS, &touched),
        table_of(LEDGER_COLUMNS, &ledgers),
        fields(summary),
    ];
    parts.retain(|part| !part.is_empty());
    print(&parts.join("\n"));
}

const ACCOUNT_COLUMNS: &[(&str, &str)] = &[
    ("ACCOUNT", "/id"),
    ("LEDGER", "/ledger"),
    ("NEW DEBITS", "/new_debits"),
    ("NEW CREDITS", "/new_credits"),
    ("DEBITS", "/debits_posted"),
    ("CREDITS", "/credits_posted"),
];

const LEDGER_COLUMNS: &[(&str, &str)] = &[
    ("LEDGER", "/ledger"),
    ("ASSET", "/asset"),
    ("TRANSFERS", "/transfers"),
    ("AMOUNT", "/amount"),
];

/// Returns the debits and credits that an account would have after the file is posted, and the part that the file would
/// add.
fn account(account: &Account, books: &mut Books) -> Value {
    let (before, after) = (account.balance.sums, books.balance(&account.id));
    json!({
        "id": account.id, "ledger": account.ledger,
        "new_debits": after.debits.saturating_sub(before.debits_posted).to_string(),
        "new_credits": after.credits.saturating_sub(before.credits_posted).to_string(),
        "debits_posted": after.debits.to_string(), "credits_posted": after.credits.to_string(),
    })
}

/// Returns the number of new transfers and the sum of their amounts for each ledger.
fn ledgers(accounts: &Accounts, moved: &BTreeMap<&str, (u64, u128)>) -> Vec<Value> {
    let mut sums: BTreeMap<&str, (&str, u64, u128)> = BTreeMap::new();
    for account in accounts.all() {
        let (count, amount) = moved.get(&*account.id).copied().unwrap_or_default();
        let asset = account.balance.asset.as_str();
        let sum = sums.entry(&account.ledger).or_insert((asset, 0, 0));
        *sum = (asset, sum.1 + count, sum.2.saturating_add(amount));
    }
    let row = |(ledger, (asset, count, amount)): (&str, (&str, u64, u128))| json!({ "ledger": ledger, "asset": asset, "transfers": count, "amount": amount.to_string() });
    sums.into_iter().map(row).collect()
}

fn detail(
    transfer: &NewTransfer,
    rejection: &Rejection,
    known: Option<&Transfer>,
    accounts: &Accounts,
) -> String {
    let earlier = known.filter(|known| known.refusal.as_deref() == Some(rejection.code()));
    if let Some(known) = earlier {
        return format!("refused on {}, and the id stays refused", known.created_at);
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
        Rejection::DebitAccountNotFound => format!("the account {debit} does not exist"),
        Rejection::CreditAccountNotFound => format!("the account {credit} does not exist"),
        Rejection::ExceedsCredits { balance } => too_little(debit, balance),
        Rejection::ExceedsDebits { balance } => too_little(credit, balance),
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
        known: impl Iterator<Item = &'a Transfer>,
    ) -> Result<Books, Fault> {
        let mut books = Books(Memory::new());
        books.0.begin(1);
        for account in accounts.all() {
            let limits = Limits {
                debits_must_not_exceed_credits: account.limits.debits_must_not_exceed_credits,
                credits_must_not_exceed_debits: account.limits.credits_must_not_exceed_debits,
            };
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
        Ok(books)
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
        let index = self.0.applied() + 1;
        let outcome = self.0.apply(index, &entry::assemble(&[command], 0))?;
        match outcome.replies.into_iter().next() {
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
    fn know(&mut self, known: &Transfer) -> Result<(), Fault> {
        let (debit, credit) = (&*known.debit_account, &*known.credit_account);
        let mut record = TransferRecord {
            code: known.code,
            linked: known.linked,
            metadata: &metadata_json(&known.metadata),
            ..record(&known.id, 0, 0, known.amount)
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
