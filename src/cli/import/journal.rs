//! The command `quorate journal import`, which posts the transactions of a journal.
//!
//! The id of a transaction is a hash of its content, so the command finds the transactions that it posted earlier. If the user edits a
//! transaction, it gets another id, and the old one stays in the ledger. The command therefore compares the new transactions with the
//! posted ones that the file lacks.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;

use clap::{Args, ValueEnum};
use quorate_client::accounts::{AccountState, AccountTerms, NormalSide};
use quorate_client::ledgers::{Account, Balance, Ledger, Limits, NewLedger, NewTransfer, Sums};
use quorate_client::transactions::{NewPosting, TransactionTerms};
use quorate_client::{Amount, Ask, Client, Repeat};
use quorate_interchange::Dropped;
use quorate_interchange::Transfer;
use quorate_interchange::journal::{
    self, CONVERSION, DATE, DESCRIPTION, ID, Journal, NAME, OPENING, Unit, changes, field,
    full_name, short_id,
};
use quorate_machine::{BATCH_LEN_MAX, decimal, id};

use super::accounts::Accounts;
use super::edits::{Edits, Versions};
use super::file::{File, LISTED_MAX, SourceFile, message, sent};
use super::known::Known;
use super::post::{self, Results, RowResult, create_account};
use super::preview;
use super::selection::Selection;
use super::transactions::{REVERSED, Sources, Transactions};
use super::units::Units;
use super::whole::{each, find, list};
use crate::cli::Global;
use crate::cli::format::{Column, Csv, optional, tabulate};
use crate::cli::output::{Exit, Failure, Result, note, print};
use crate::cli::past::ZoneOption;

/// Post the transactions of a journal.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  hledger -f 2026.journal print -x --auto -O csv | quorate journal import - --dry-run
  ledger -f 2026.ledger csv | quorate journal import - --commodity '$=USD'
  bean-query -f csv 2026.beancount 'select id, date, description, tags, links, account,
    str(number) as amount, currency, entry.meta as meta' | quorate journal import -

Read each journal with its own program: hledger leaves out automatic postings without --auto, and some of ledger even with it. Use
hledger 1.25 or later. With beancount 2, leave out the column meta.

Each commodity becomes a ledger, such as eur, and the account assets:bank becomes assets:bank@EUR. A positive amount credits the account,
so that balances keep their signs. Missing ledgers and accounts are created. If a transaction exchanges commodities,
equity:conversion@EUR takes the difference. Prices, balance assertions, status marks, second dates and comments of postings are not kept.
A posting with a date of its own in hledger counts on the date of its transaction, which can be in another month.

The command can be repeated after each change of the journal, and posts only new transactions. Nothing is sent if a row cannot be read,
or if a transaction looks like an edited version of a posted one: then choose with --edited. --from and --to also set the period in which
the command looks for such versions. A transaction that was removed from the journal stays in the ledger.")]
pub struct ImportJournal {
    #[command(flatten)]
    source: SourceFile,
    #[command(flatten)]
    units: Units,
    #[command(flatten)]
    selection: Selection,
    /// What to do with posted transactions that were edited in the journal.
    #[arg(long, value_enum)]
    edited: Option<Edited>,
    /// Show how many transactions are new, and the sums of each account and ledger, and post nothing.
    #[arg(long)]
    dry_run: bool,
}

/// A decision about edited transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Edited {
    /// Reverse the posted version, and post the new one.
    Replace,
    /// Post the new version too, because it is another transaction.
    Add,
}

/// Returns the failure for a file that cannot be posted.
fn unusable(why: &str) -> Failure {
    Failure::usage(format!("nothing was sent\n{why}"))
}

impl ImportJournal {
    /// Reads the journal, posts its new transactions, and prints the results.
    pub async fn run(self, global: &Global) -> Result {
        let mut file = self.source.read(true, |bytes, options, _| {
            quorate_interchange::read_postings(bytes, options)
        })?;
        let client = global.client()?;
        let (ledgers, _) = list::<Ledger>(global, &client, "/v1/ledgers").await?;
        let units = self
            .units
            .apply(&file.name, &mut file.rows, &ledgers)
            .map_err(|why| unusable(&why))?;
        let journal = Journal::new(&file.rows, &units);
        let Journal {
            transactions,
            names,
            debit_sides,
        } = journal.map_err(|why| unusable(&message(&file.name, &why)))?;
        let scales = ledgers.iter().map(|ledger| (&*ledger.id, ledger.scale));
        let of_units = units.values().map(|unit| (&*unit.ledger, unit.scale));
        let scales: Scales<'_> = scales.chain(of_units).collect();
        self.selection.check(|id| scales.contains_key(id))?;
        let (plan, known) = self.plan(global, &client, transactions, &names).await?;
        let changed = plan.exported.iter().filter(|Versions { new, old }| {
            !is_export(
                &amounts(new, &scales),
                &amounts(old, &scales),
                &names,
                &known,
            )
        });
        let changed = File {
            dropped: Dropped::default(),
            name: file.name.clone(),
            rows: changed.map(|versions| versions.new[0].clone()).collect(),
        };
        let refuse = |transfer: &Transfer| {
            let id = &transfer.metadata[ID];
            Err(format!(
                "{id} was posted with other amounts or accounts: restore them, or remove the tag {ID} to post this transaction too"
            ))
        };
        changed.check(refuse).map_err(|why| unusable(&why))?;
        if !plan.edited.is_empty() && self.edited != Some(Edited::Add) {
            let edits = plan.describe_edits(&scales);
            if self.edited.is_none() {
                let message = format!(
                    "nothing was sent: {edits}--edited replace reverses the old versions, and --edited add keeps them too"
                );
                return Err(Failure::new(Exit::Conflict, message));
            }
            note(&format!(
                "{edits}--edited replace reverses the old versions"
            ));
        }
        plan.explain(&file.rows);
        let edited = plan.edited.iter();
        let old = edited.map(|Versions { new, old }| reversal(old, new[0].line));
        let reversed: Vec<_> = old
            .filter(|_| self.edited == Some(Edited::Replace))
            .collect();
        let file = File {
            dropped: Dropped::default(),
            name: file.name,
            rows: [&reversed[..], &plan.new].concat().concat(),
        };
        check_names(&known, &names)?;
        let closed = known.values().filter(|known| known.closed);
        let closed: BTreeSet<String> = closed.map(|known| known.account.id.clone()).collect();
        let (accounts, new) = with_missing(known, &file.rows, &units, &names, &debit_sides);
        file.check(|transfer| {
            let sides = [&transfer.debit_account, &transfer.credit_account];
            match sides.into_iter().find(|id| closed.contains(*id)) {
                None => accounts.check_ledger(transfer),
                Some(id) => Err(format!(
                    "the account {id} is closed. Open it again: quorate account reopen {id}"
                )),
            }
        })
        .map_err(|why| unusable(&why))?;
        let is_new = |unit: &&Unit| {
            let is_used = accounts.all().any(|account| account.ledger == unit.ledger);
            is_used && ledgers.iter().all(|ledger| ledger.id != unit.ledger)
        };
        let new_ledgers = units
            .values()
            .filter(is_new)
            .map(|unit| (&unit.ledger, unit));
        let new_ledgers: BTreeMap<_, _> = new_ledgers.collect();
        for Unit {
            ledger,
            asset,
            scale,
        } in new_ledgers.values()
        {
            let minor = decimal::format(1, *scale);
            note(&format!(
                "new ledger {ledger} with scale {scale}: its minor unit is {minor} {asset} (see --scale)"
            ));
        }
        if self.dry_run {
            let minor = |transfer: &Transfer| transfer.amount.minor(0).unwrap_or_default();
            let transfers = file
                .rows
                .iter()
                .map(|transfer| sent(transfer, minor(transfer)));
            let transfers: Vec<NewTransfer> = transfers.collect();
            let ends = post::ends(&transfers, BATCH_LEN_MAX).map_err(Failure::usage)?;
            // Only a dry run needs the holds and the credit limits of the existing accounts.
            let existing = Accounts::of(&file.rows, global, &client).await?;
            let accounts = Accounts(accounts.0.into_iter().chain(existing.0).collect());
            let (known, exist) = (BTreeMap::new(), plan.exist);
            return preview::run(&file, &transfers, &ends, &accounts, &known, exist, global).await;
        }
        // An old version must not be reversed if the new one can never be posted.
        if !reversed.is_empty() {
            accounts.check_dates(&file, global).await?;
        }
        for unit in new_ledgers.values() {
            let ledger = NewLedger {
                id: unit.ledger.clone(),
                asset: unit.asset.clone(),
                scale: unit.scale,
            };
            global.ask_of(&client, &ledger.ask()).await?;
        }
        let mut created = Results::default();
        let asks = new
            .iter()
            .map(|(id, terms)| (id.clone(), create_account(terms)));
        created
            .collect(&client, "accounts", post::AT_ONCE, asks, |_, _| ())
            .await;
        if !created.is_good() {
            return created.end(global, &client, "accounts");
        }
        // A payment must not arrive before the deposit that it needs: it would stay refused.
        let mut limits = accounts.all().map(|account| account.limits);
        let at_once = match limits.any(|limits| limits != Limits::default()) {
            true => 1,
            false => post::AT_ONCE,
        };
        let mut results = Results::after(plan.exist);
        // An old version is reversed first. The accounts may have too little money for both versions.
        for chains in [&reversed, &plan.new] {
            if results.is_good() {
                let asks = chains.iter().map(|chain| ask_for(chain));
                let tell = |row: &RowResult, csv: &mut Csv| {
                    print(&post::lines(global.output, csv, slice::from_ref(row)));
                };
                results
                    .collect(&client, "posting", at_once, asks, tell)
                    .await;
            }
        }
        results.end(global, &client, "transactions")
    }

    /// Compares the `transactions` of a journal with the posted ones. `names` has the accounts of the journal. Also returns the existing
    /// accounts that the plan refers to.
    async fn plan(
        &self,
        global: &Global,
        client: &Client,
        transactions: Vec<Vec<Transfer>>,
        names: &BTreeMap<String, String>,
    ) -> Result<(Plan, Existing)> {
        let has_ids = transactions
            .iter()
            .any(|chain| !field(chain, ID).is_empty());
        let (mut existing, mut sources, mut used) =
            (Existing::new(), Sources::default(), BTreeSet::new());
        let look = |state: AccountState| {
            let account = &state.account;
            let (asset, sums) = (&account.balance.asset, account.balance.sums);
            let short = short_id(&account.id, asset);
            // An edit can change all accounts of a transaction, so those of the file are not enough.
            if sums.debits_posted > 0 && (has_ids || short != account.id) {
                sources.add(account);
            }
            let in_journal = format!("{short}@{asset}");
            if sums != Default::default() && names.contains_key(&in_journal) {
                used.insert(in_journal);
            }
            if names.contains_key(&account.id) {
                existing.insert(account.id.clone(), state);
            }
        };
        let index = each(global, client, "/v1/accounts", look).await?;
        let mut known = Known::read(global, client, &sources, index, &transactions).await?;
        let mut edits = Edits::new(&transactions, &self.selection);
        let selected = transactions
            .iter()
            .filter(|chain| self.selection.has(chain))
            .count();
        let (mut new, exported) = known.divide(transactions);
        new = without_known_openings(new, &used)?;
        new.sort_by(|a, b| field(a, DATE).cmp(field(b, DATE)));
        let mut edited = Vec::new();
        if known.has_others() {
            edits.look_for(&new);
            let mut lists =
                Transactions::open(global, client, &sources, ZoneOption::default()).await?;
            while let Some(posted) = lists.next().await? {
                if posted.index() <= index && known.is_other(&posted) {
                    edits.compare(posted.chain());
                }
            }
            if self.edited != Some(Edited::Add) {
                edits.remove_regrouped(&mut new);
            }
            // A transaction that is not imported must not take the old version of one that is.
            new.retain(|chain| self.selection.has(chain));
            if let Some(day) = edits
                .later_opening(&new)
                .filter(|_| self.edited != Some(Edited::Add))
            {
                return Err(Failure::new(
                    Exit::Conflict,
                    format!(
                        "nothing was sent: opening balances of {day} are posted, so the earlier transactions of this file would count twice. Leave them out with --from {day}, or post them with --edited add"
                    ),
                ));
            }
            edited = edits.finish(&new);
        }
        new.retain(|chain| self.selection.has(chain));
        if let Some(gap) = known.gap.filter(|_| !new.is_empty()) {
            note(&format!(
                "warning: {gap}. An edited version of such a transaction counts as a new one"
            ));
        }
        let old = edited
            .iter()
            .chain(&exported)
            .flat_map(|versions| &versions.old);
        let ids = old.flat_map(|transfer| [&*transfer.debit_account, &*transfer.credit_account]);
        let others: Existing = find(
            global,
            client,
            "accounts",
            ids.filter(|id| !existing.contains_key(*id)),
        )
        .await?;
        existing.extend(others);
        let exist = selected - new.len();
        Ok((
            Plan {
                new,
                exist,
                exported,
                edited,
            },
            existing,
        ))
    }
}

/// Accounts of the cluster, by their ids.
type Existing = BTreeMap<String, AccountState>;

/// Removes the opening balances of an export from `new` if the cluster has the earlier transfers that they sum up. `used` contains the
/// accounts of the journal that have transfers.
fn without_known_openings(
    new: Vec<Vec<Transfer>>,
    used: &BTreeSet<String>,
) -> Result<Vec<Vec<Transfer>>> {
    let mut kept = Vec::new();
    for chain in new {
        let (line, changes) = (chain[0].line, changes(&chain));
        let count = changes.keys().filter(|id| used.contains(**id)).count();
        if field(&chain, OPENING).is_empty() || count == 0 {
            kept.push(chain);
        } else if count == changes.len() {
            note(&format!(
                "the opening balances in line {line} are left out, because all their accounts have transfers. To post them, remove the tag {OPENING}"
            ));
        } else {
            return Err(unusable(&format!(
                "some accounts of the opening balances in line {line} have transfers: remove the transaction, or its tag {OPENING} to post it"
            )));
        }
    }
    Ok(kept)
}

/// Fails if an existing account has another full name than in the journal. Its id then belongs to two accounts.
fn check_names(known: &Existing, names: &BTreeMap<String, String>) -> Result {
    for state in known.values() {
        let account = &state.account;
        let old = full_name(&account.id, &account.balance.asset, &state.metadata);
        if let (Some(old), Some(new)) = (old, names.get(&account.id))
            && old != new
            && name_of(state) != *new
        {
            let id = &account.id;
            return Err(unusable(&format!(
                "the account {id} has the name {old:?}, and not {new:?}: rename the one in the journal, for example with the option --alias of hledger"
            )));
        }
    }
    Ok(())
}

/// Returns the name of an account in a journal, in a form that hledger and ledger read as nothing but a name.
pub fn name_of(state: &AccountState) -> String {
    let (id, asset) = (&state.id, &state.balance.asset);
    let is_plain = |name: &&str| {
        let is_virtual = name.starts_with(['(', '[', '<']) && name.ends_with([')', ']', '>']);
        let is_word = |word: &str| {
            !word.is_empty() && !word.contains(|c: char| c.is_whitespace() || c.is_control())
        };
        !is_virtual && !name.starts_with(['*', '!', ';', ':']) && name.split(' ').all(is_word)
    };
    let name = full_name(id, asset, &state.metadata).filter(is_plain);
    let mut name = name.unwrap_or_else(|| short_id(id, asset)).to_owned();
    // ledger drops empty parts of a name, and reads these first words as directives.
    while name.contains("::") {
        name = name.replace("::", ":_:");
    }
    if matches!(name.split(' ').next(), Some("assert" | "check" | "expr")) {
        name.insert_str(0, "x-");
    }
    name
}

/// The number of decimal places of each ledger.
type Scales<'a> = BTreeMap<&'a str, u8>;

/// Returns the amounts by which a transaction changes the balances of its accounts, as decimal numbers.
fn amounts<'a>(chain: &'a [Transfer], scales: &Scales<'_>) -> BTreeMap<&'a str, String> {
    let mut of_accounts: BTreeMap<&str, u8> = BTreeMap::new();
    for transfer in chain {
        let ledger = transfer.ledger.as_deref().unwrap_or_default();
        let scale = scales.get(ledger).copied().unwrap_or_default();
        of_accounts.insert(&transfer.debit_account, scale);
        of_accounts.insert(&transfer.credit_account, scale);
    }
    let changes = changes(chain).into_iter();
    changes
        .map(|(id, change)| (id, decimal::format_signed(change, of_accounts[id])))
        .collect()
}

/// Returns true if the amounts `new` in a journal are an export of the posted amounts `old`. An export calls the account `bank` by its id,
/// but the account `bank` of a journal has the id `bank@USD`. The accounts are therefore compared by their names.
fn is_export(
    new: &BTreeMap<&str, String>,
    old: &BTreeMap<&str, String>,
    names: &BTreeMap<String, String>,
    known: &Existing,
) -> bool {
    // Ledgers with the same asset can have different scales.
    let short = |amount: &str| match amount.contains('.') {
        true => amount
            .trim_end_matches('0')
            .trim_end_matches('.')
            .to_owned(),
        false => amount.to_owned(),
    };
    let is_in_new = |(id, amount): (&&str, &String)| {
        let Some(known) = known.get(*id) else {
            return false;
        };
        let name = name_of(known);
        let end = format!("@{}", known.account.balance.asset);
        new.iter().any(|(new_id, new_amount)| {
            // If several accounts have the same name, an export adds numbers to it.
            let number = names[*new_id].strip_prefix(&name);
            let is_number = |text: &str| text.strip_prefix('-').is_some_and(id::is_digits);
            number.is_some_and(|number| number.is_empty() || is_number(number))
                && new_id.ends_with(&end)
                && short(new_amount) == short(amount)
        })
    };
    new.len() == old.len() && old.iter().all(is_in_new)
}

/// Returns the accounts of `rows`, and the terms of those that must be created, by id. `known` contains the existing accounts.
fn with_missing(
    mut known: Existing,
    rows: &[Transfer],
    units: &BTreeMap<String, Unit>,
    names: &BTreeMap<String, String>,
    debit_sides: &BTreeSet<String>,
) -> (Accounts, Vec<(String, AccountTerms)>) {
    let (mut accounts, mut new) = (Accounts(BTreeMap::new()), Vec::new());
    for transfer in rows {
        for id in [&transfer.debit_account, &transfer.credit_account] {
            if accounts.0.contains_key(id) {
                continue;
            }
            let account = known.remove(id).map(|state| state.account);
            let account = account.unwrap_or_else(|| {
                let ledger = transfer.ledger.clone().unwrap_or_default();
                let unit = units.values().find(|unit| unit.ledger == ledger);
                let unit = unit.expect("the ledger belongs to a commodity of the file");
                let limits = Limits::default();
                let side = debit_sides.contains(id).then_some(NormalSide::Debit);
                let empty = Account {
                    id: id.clone(),
                    ledger: ledger.clone(),
                    code: 0,
                    normal_side: side.unwrap_or(NormalSide::Credit).name().to_owned(),
                    limits,
                    balance: Balance {
                        sums: Sums::default(),
                        balance: "0".to_owned(),
                        display: decimal::format(0, unit.scale),
                        asset: unit.asset.clone(),
                    },
                    created_at: String::new(),
                    created_index: 0,
                };
                let mut terms = AccountTerms::new(id, &ledger);
                if let Some(side) = side {
                    terms = terms.normal_side(side);
                }
                if let Some(name) = names.get(id) {
                    terms = terms.metadata(NAME, name);
                }
                new.push((id.clone(), terms));
                empty
            });
            let body = AccountState {
                account,
                metadata: BTreeMap::new(),
                closed: false,
                frozen: None,
                debits_pending: None,
                credits_pending: None,
                available: None,
                credit_limit: None,
                spendable: None,
                is_final: None,
            };
            accounts.0.insert(id.clone(), body);
        }
    }
    (accounts, new)
}

/// Builds the request to post a chain as a transaction. Returns it with the id of the transaction.
fn ask_for(chain: &[Transfer]) -> (String, Ask) {
    let posting = |transfer: &Transfer| {
        let amount = Amount::minor_units(transfer.amount.minor(0).unwrap_or_default());
        NewPosting::transfer(&transfer.debit_account, &transfer.credit_account, amount)
            .code(transfer.code)
    };
    let first = &chain[0];
    let mut terms = TransactionTerms::new(&first.id, posting(first));
    for transfer in &chain[1..] {
        terms = terms.and(posting(transfer));
    }
    for (name, value) in &first.metadata {
        terms = terms.metadata(name, value);
    }
    // All results must have one form, also that of a single posting.
    (
        first.id.clone(),
        Ask::post("/v1/transactions", &terms, Repeat::ById),
    )
}

/// Returns the transaction that reverses `chain`, whose new version is on `line`.
fn reversal(chain: &[Transfer], line: usize) -> Vec<Transfer> {
    let reversed = chain.iter().rev().map(|transfer| Transfer {
        line,
        debit_account: transfer.credit_account.clone(),
        credit_account: transfer.debit_account.clone(),
        metadata: BTreeMap::new(),
        ..transfer.clone()
    });
    let mut reversed: Vec<_> = reversed.collect();
    reversed[0].metadata = chain[0].metadata.clone();
    journal::rename_other_dates(&mut reversed[0].metadata);
    journal::name(&mut reversed, &format!("{}{REVERSED}", chain[0].id));
    reversed
}

/// Both versions of an edited transaction, and the first account whose amount differs.
struct EditRow<'a> {
    new: &'a [Transfer],
    old: &'a [Transfer],
    account: Option<&'a str>,
    amount: Option<String>,
    old_amount: Option<String>,
}

/// The difference between a journal and the ledger.
struct Plan {
    /// The transactions to post, by date.
    new: Vec<Vec<Transfer>>,
    /// Number of transactions that were posted earlier.
    exist: usize,
    /// Transactions that come from an export, and name the id of a posted one.
    exported: Vec<Versions>,
    /// New transactions that look like edited versions of posted ones.
    edited: Vec<Versions>,
}

impl Plan {
    /// Returns a sentence and a table about the edited transactions.
    fn describe_edits(&self, scales: &Scales<'_>) -> String {
        let rows = self.edited.iter().map(|Versions { new, old }| {
            let (now, before) = (amounts(new, scales), amounts(old, scales));
            let mut accounts = now.keys().chain(before.keys()).copied();
            let account = accounts.find(|id| now.get(*id) != before.get(*id));
            let [amount, old_amount] =
                [&now, &before].map(|amounts| amounts.get(account?).cloned());
            EditRow {
                new,
                old,
                account,
                amount,
                old_amount,
            }
        });
        let rows: Vec<_> = rows.take(LISTED_MAX).collect();
        let columns: &[Column<EditRow<'_>>] = &[
            ("LINE", |row| row.new[0].line.to_string()),
            ("DATE", |row| field(row.new, DATE).to_owned()),
            ("DESCRIPTION", |row| field(row.new, DESCRIPTION).to_owned()),
            ("OLD DATE", |row| field(row.old, DATE).to_owned()),
            ("OLD DESCRIPTION", |row| {
                field(row.old, DESCRIPTION).to_owned()
            }),
            ("ACCOUNT", |row| optional(row.account)),
            ("AMOUNT", |row| optional(row.amount.as_ref())),
            ("OLD AMOUNT", |row| optional(row.old_amount.as_ref())),
            ("OLD ID", |row| row.old[0].id.clone()),
        ];
        let (count, table) = (self.edited.len(), tabulate(columns, &rows));
        format!("{count} transactions look like edited versions of posted ones\n{table}")
    }

    /// Tells the user what the ledger does not show of the new transactions among `postings`.
    fn explain(&self, postings: &[journal::Posting]) {
        let lines: BTreeSet<usize> = self.new.iter().map(|chain| chain[0].line).collect();
        let mut new = journal::by_transaction(postings);
        new.retain(|postings| lines.contains(&postings[0].line));
        let mut dated = new.iter().flatten().filter(|posting| posting.has_date);
        if let Some(first) = dated.next() {
            let (line, count) = (first.line, 1 + dated.count());
            note(&format!(
                "{count} postings have a date of their own, the first in line {line}: they count on the date of their transaction"
            ));
        }
        let mut long = new.iter().filter(|postings| postings[0].has_long_comment());
        if let Some(first) = long.next() {
            let (line, count) = (first[0].line, 1 + long.count());
            note(&format!(
                "{count} comments are too long for one value of metadata, the first in line {line}: they are divided into tags and other text"
            ));
        }
        let is_exchange = |chain: &&Vec<Transfer>| {
            let changes = changes(chain);
            changes.keys().any(|id| journal::is_conversion(id))
        };
        let exchanges = self.new.iter().filter(is_exchange).count();
        if exchanges > 0 {
            note(&format!(
                "{exchanges} transactions do not balance in each commodity: {CONVERSION} takes the difference, and prices are not kept"
            ));
        }
    }
}
