//! The command `quorate journal import`, which posts the transactions of a journal.
//!
//! The id of a transaction is a hash of its content, so the command finds the transactions that it posted earlier. If the user edits a
//! transaction, it gets another id, and the old one stays in the ledger. The command therefore compares the new transactions with the
//! posted ones that the file lacks.

mod accounts;
mod edits;
mod known;
mod units;

use std::collections::{BTreeMap, BTreeSet};

use clap::{Args, ValueEnum};
use quorate_client::ledgers::{Ledger, NewLedger};
use quorate_client::transactions::{NewPosting, TransactionTerms};
use quorate_client::{Amount, Ask, Repeat};
use quorate_interchange::journal::{
    self, CONVERSION, Converter, DATE, DESCRIPTION, ID, OPENING, PostingReader, Transaction, Unit,
    changes, field,
};
use quorate_interchange::{NamedUnit, Problem, Transfer, Unreadable};
use quorate_machine::day::Day;
use quorate_machine::decimal;

pub use self::accounts::name_of;
use self::accounts::{AccountsOfJournal, Scales, amounts};
use self::edits::{Edits, Extent, Versions};
use self::known::Known;
use self::units::Units;
use super::cluster::whole_list;
use super::input::{SourceFile, message, send_nothing_if_any, unusable};
use super::meter::Meter;
use super::posted::{REVERSED, Transactions};
use super::preview::{self, Existing};
use super::scratch::{DiskMap, Stored, Tape, groups};
use super::selection::Selection;
use super::send::{CREATED_AT_ONCE, Results};
use crate::cli::Global;
use crate::cli::format::{Column, optional, tabulate};
use crate::cli::output::{Exit, Failure, Result, note};
use crate::cli::past::ClosedDays;

/// Maximum number of edited transactions that a message lists.
const LISTED_MAX: usize = 20;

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

/// A journal that was read whole.
struct JournalFile {
    name: String,
    /// The ledgers of the cluster, and those of the commodities.
    ledgers: Vec<Ledger>,
    units: BTreeMap<String, Unit>,
    accounts: AccountsOfJournal,
    known: Known,
}

/// The transactions of a journal, with their sums.
#[derive(Default)]
struct Contents {
    transactions: Tape<Transaction>,
    extent: Extent,
    selected: u64,
    /// Set if one has the tag of an export.
    has_ids: bool,
    has_openings: bool,
    is_unsorted: bool,
}

/// The difference between a journal and the ledger.
struct Delta {
    /// The transactions to post, by date.
    new: Tape<Transaction>,
    /// Number of transactions that were posted earlier.
    exist: u64,
    /// Transactions that come from an export, and name the id of a posted one.
    exported: Tape<Versions>,
    /// New transactions that look like edited versions of posted ones.
    edited: Tape<Versions>,
}

impl ImportJournal {
    /// Reads the journal, posts its new transactions, and prints the results.
    pub async fn run(self, global: &Global) -> Result {
        let (mut file, contents) = self.read(global).await?;
        let delta = self.compare(global, &mut file, contents).await?;
        let reversals = self.decide(&file, &delta)?;
        // An old version is reversed first. The accounts may have too little money for both versions.
        let chains = || {
            reversals
                .iter()
                .chain(delta.new.iter().map(|new| Ok(new?.chain)))
        };
        let (mut remarks, mut wrong) = (Remarks::default(), Unreadable::default());
        for chain in reversals.iter() {
            file.accounts.need(&chain?, &mut wrong);
        }
        for transaction in delta.new.iter() {
            let transaction = transaction?;
            remarks.add(&transaction);
            file.accounts.need(&transaction.chain, &mut wrong);
        }
        remarks.tell();
        file.accounts.check_names()?;
        send_nothing_if_any(&file.name, wrong, Exit::Usage)?;
        let units = BTreeMap::from_iter(file.units.values().map(|unit| (&*unit.ledger, unit)));
        let mut new_ledgers = file.accounts.ledgers();
        new_ledgers.retain(|id| file.ledgers.iter().all(|ledger| ledger.id != *id));
        for Unit {
            ledger,
            asset,
            scale,
        } in new_ledgers.iter().map(|id| units[id])
        {
            let minor = decimal::format(1, *scale);
            note(&format!(
                "new ledger {ledger} with scale {scale}: its minor unit is {minor} {asset} (see --scale)"
            ));
        }
        if self.dry_run {
            return preview::run(
                global,
                file.accounts.copy(&units)?,
                chains(),
                Existing::LeftOut(delta.exist),
            )
            .await;
        }
        // An old version must not be reversed if the new one can never be posted.
        if reversals.len() > 0 {
            check_dates(global, &file, chains()).await?;
        }
        for Unit {
            ledger,
            asset,
            scale,
        } in new_ledgers.iter().map(|id| units[id].clone())
        {
            global
                .ask(
                    &NewLedger {
                        id: ledger,
                        asset,
                        scale,
                    }
                    .ask(),
                )
                .await?;
        }
        let (asks, mut created) = (file.accounts.creations(), Results::new(global.output, 0));
        let meter = Meter::new("accounts", asks.len() as u64);
        let sent = created
            .create_all(
                global,
                meter,
                CREATED_AT_ONCE,
                asks.into_iter().map(Ok),
                |_| (),
            )
            .await;
        if sent.is_err() || created.summary.refused > 0 {
            return created.end(sent, "accounts", "");
        }
        // A payment must not arrive before the deposit that it needs: it would stay refused.
        let at_once = if file.accounts.have_limits() {
            1
        } else {
            CREATED_AT_ONCE
        };
        let mut results = Results::new(global.output, delta.exist);
        let (meter, asks) = (
            Meter::new("posting", reversals.len()),
            reversals.iter().map(|chain| Ok(ask_for(&chain?))),
        );
        let mut sent = results
            .create_all(global, meter, at_once, asks, Results::print_lines)
            .await;
        if sent.is_ok() && results.summary.refused == 0 {
            let (meter, asks) = (
                Meter::new("posting", delta.new.len()),
                delta.new.iter().map(|new| Ok(ask_for(&new?.chain))),
            );
            sent = results
                .create_all(global, meter, at_once, asks, Results::print_lines)
                .await;
        }
        results.end(sent, "transactions", "")
    }

    async fn read(&self, global: &Global) -> Result<(JournalFile, Contents)> {
        let mut input = self.source.open(NamedUnit::Major)?;
        let (mut reader, mut postings) = (PostingReader::new(&input.reader), Tape::default());
        let (mut numbers, mut last, mut is_unsorted) =
            (DiskMap::<Option<u64>>::default(), 0, false);
        while let Some(piece) = input.next_with(|rows| reader.next_postings(rows))? {
            for mut posting in piece {
                if let Some(hash) = posting.hash.take() {
                    posting.transaction =
                        numbers.upsert(hash, |number| *number.get_or_insert(postings.len()))?;
                }
                is_unsorted |=
                    posting.transaction < std::mem::replace(&mut last, posting.transaction);
                postings.push(posting)?;
            }
        }
        let name = input.finish()?;
        // The file can join several journals, or a spreadsheet can have sorted it by account.
        if is_unsorted {
            postings = postings.sorted_by(|posting| posting.transaction.to_be_bytes().to_vec())?;
        }
        let (ledgers, _) = whole_list::<Ledger>(global, "/v1/ledgers").await?;
        let units = self
            .units
            .choose(&name, &reader.commodities, &ledgers)
            .map_err(|why| unusable(&why))?;
        let (mut converter, mut contents, mut known) = (
            Converter::new(&reader, &units),
            Contents::default(),
            Known::default(),
        );
        for postings in groups(postings.iter(), |same, next| {
            next.transaction == same[0].transaction
        }) {
            for transaction in converter.add(&postings?) {
                let chain = &transaction.chain;
                contents.is_unsorted |= contents.extent.add(chain);
                contents.selected += u64::from(self.selection.has(chain));
                contents.has_ids |= known.expect(chain)?;
                contents.has_openings |= !field(chain, OPENING).is_empty();
                contents.transactions.push(transaction)?;
            }
        }
        let rounded = converter.rounded;
        let accounts = converter
            .finish()
            .map_err(|wrong| unusable(&message(&name, wrong)))?;
        if let Some((count, line)) = rounded {
            note(&format!(
                "{count} amounts are rounded to the scale of their ledger, the first in line {line}"
            ));
        }
        let accounts = AccountsOfJournal::new(accounts);
        let file = JournalFile {
            name,
            ledgers,
            units,
            accounts,
            known,
        };
        let scales = file.scales();
        self.selection.check(|id| scales.contains_key(id))?;
        Ok((file, contents))
    }

    /// Compares the transactions of a journal with the posted ones.
    async fn compare(
        &self,
        global: &Global,
        file: &mut JournalFile,
        contents: Contents,
    ) -> Result<Delta> {
        let JournalFile {
            accounts, known, ..
        } = file;
        let (sources, index) = accounts.read(global, contents.has_ids).await?;
        known
            .read(global, &sources, index, &contents.transactions)
            .await?;
        let (mut new, exported) = known.divide(&contents.transactions)?;
        if contents.has_openings {
            new = without_known_openings(&new, &accounts.used)?;
        }
        if contents.is_unsorted {
            new = new.sorted_by(|new| field(&new.chain, DATE).into())?;
        }
        let selected = |new: Tape<Transaction>| {
            if self.selection.has_all() {
                Ok(new)
            } else {
                new.only(|new| Ok(self.selection.has(&new.chain)))
            }
        };
        let mut edited = Tape::default();
        if known.has_others() {
            let mut edits = Edits::new(
                new,
                contents.transactions.len(),
                contents.extent,
                &self.selection,
            )?;
            let mut lists = Transactions::open(global, &sources).await?;
            while let Some(posted) = lists.next().await? {
                if posted.index() <= index && known.is_other(&posted)? {
                    edits.compare(posted.chain())?;
                }
            }
            let adds_all = self.edited == Some(Edited::Add);
            if !adds_all {
                edits.remove_regrouped()?;
            }
            // A transaction that is not imported must not take the old version of one that is.
            edits.new = selected(edits.new)?;
            if let (false, Some(day)) = (adds_all, edits.later_opening()?) {
                let why = format!(
                    "nothing was sent: opening balances of {day} are posted, so the earlier transactions of this file would count twice. Leave them out with --from {day}, or post them with --edited add"
                );
                return Err(Failure::new(Exit::Conflict, why));
            }
            (edited, new) = (edits.finish()?, edits.new);
        } else {
            new = selected(new)?;
        }
        if let Some(gap) = known.gap.as_ref().filter(|_| new.len() > 0) {
            note(&format!(
                "warning: {gap}. An edited version of such a transaction counts as a new one"
            ));
        }
        let old = edited
            .iter()
            .chain(exported.iter())
            .map(|versions| Ok(versions?.old));
        accounts.read_others(global, old).await?;
        let exist = contents.selected - new.len();
        Ok(Delta {
            new,
            exist,
            exported,
            edited,
        })
    }

    /// Fails if a posted transaction has changed, unless `--edited` says what to do. Returns the reversals that it asks for.
    fn decide(&self, file: &JournalFile, delta: &Delta) -> Result<Tape<Vec<Transfer>>> {
        let (scales, mut changed) = (file.scales(), Unreadable::default());
        for versions in delta.exported.iter() {
            let Versions { new, old } = versions?;
            if !file
                .accounts
                .is_export(&amounts(&new, &scales), &amounts(&old, &scales))
            {
                let id = field(&new, ID);
                let why = format!(
                    "{id} was posted with other amounts or accounts: restore them, or remove the tag {ID} to post this transaction too"
                );
                changed.add(Problem::new(new[0].line, why));
            }
        }
        send_nothing_if_any(&file.name, changed, Exit::Usage)?;
        if delta.edited.len() == 0 || self.edited == Some(Edited::Add) {
            return Ok(Tape::default());
        }
        let edits = describe_edits(&delta.edited, &scales)?;
        if self.edited.is_none() {
            let why = format!(
                "nothing was sent: {edits}--edited replace reverses the old versions, and --edited add keeps them too"
            );
            return Err(Failure::new(Exit::Conflict, why));
        }
        note(&format!(
            "{edits}--edited replace reverses the old versions"
        ));
        let reverse = |Versions { new, old }| reversal(&old, new[0].line);
        Ok(Tape::of(
            delta.edited.iter().map(|versions| versions.map(reverse)),
        )?)
    }
}

impl JournalFile {
    fn scales(&self) -> Scales<'_> {
        let of_units = self.units.values().map(|unit| (&*unit.ledger, unit.scale));
        self.ledgers
            .iter()
            .map(|ledger| (&*ledger.id, ledger.scale))
            .chain(of_units)
            .collect()
    }
}

/// Removes the opening balances of an export from `new` if the cluster has the earlier transfers that they sum up. `used` contains the
/// accounts of the journal that have transfers.
fn without_known_openings(
    new: &Tape<Transaction>,
    used: &BTreeSet<String>,
) -> Result<Tape<Transaction>> {
    let mut kept = Tape::default();
    for transaction in new.iter() {
        let transaction = transaction?;
        let (line, changes) = (transaction.chain[0].line, changes(&transaction.chain));
        let count = changes.keys().filter(|id| used.contains(**id)).count();
        if field(&transaction.chain, OPENING).is_empty() || count == 0 {
            kept.push(transaction)?;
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

/// Fails if one of the `chains` has a closed date.
async fn check_dates(
    global: &Global,
    file: &JournalFile,
    chains: impl Iterator<Item = Stored<Vec<Transfer>>>,
) -> Result {
    let (mut first_open, mut closed) = (BTreeMap::new(), Unreadable::default());
    for ledger in file.accounts.ledgers() {
        first_open.insert(
            ledger,
            ClosedDays::read(global, ledger)
                .await?
                .map(|closed| closed.before),
        );
    }
    for chain in chains {
        let chain = chain?;
        let Some(date) = Day::parse(field(&chain, DATE)) else {
            continue;
        };
        for transfer in &chain {
            if first_open.get(transfer.ledger.as_deref().unwrap_or_default()) > Some(&Some(date)) {
                closed.add(Problem::new(
                    transfer.line,
                    format!("the date {date} is closed"),
                ));
            }
        }
    }
    send_nothing_if_any(&file.name, closed, Exit::Refused)
}

/// Builds the request to post a chain as a transaction. Returns it with the id of the transaction.
fn ask_for(chain: &[Transfer]) -> (String, Ask) {
    let posting = |transfer: &Transfer| {
        let amount = Amount::minor_units(transfer.minor_units());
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

/// Returns a sentence and a table about the `edited` transactions.
fn describe_edits(edited: &Tape<Versions>, scales: &Scales<'_>) -> Stored<String> {
    let listed = edited.iter().take(LISTED_MAX).collect::<Stored<Vec<_>>>()?;
    let rows = listed.iter().map(|Versions { new, old }| {
        let (now, before) = (amounts(new, scales), amounts(old, scales));
        let mut accounts = now.keys().chain(before.keys()).copied();
        let account = accounts.find(|id| now.get(*id) != before.get(*id));
        let [amount, old_amount] = [&now, &before].map(|amounts| amounts.get(account?).cloned());
        EditRow {
            new,
            old,
            account,
            amount,
            old_amount,
        }
    });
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
    let (count, table) = (edited.len(), tabulate(columns, &Vec::from_iter(rows)));
    Ok(format!(
        "{count} transactions look like edited versions of posted ones\n{table}"
    ))
}

/// The parts of new transactions that the ledger does not show. The first two have their number and their first line.
#[derive(Default)]
struct Remarks {
    own_dates: Option<(usize, usize)>,
    long_comments: Option<(usize, usize)>,
    exchanges: usize,
}

impl Remarks {
    fn add(
        &mut self,
        Transaction {
            chain,
            dated_lines,
            has_long_comment,
        }: &Transaction,
    ) {
        let count = |lines: &mut Option<(usize, usize)>, line: usize| {
            let (count, first) = lines.unwrap_or((0, line));
            *lines = Some((count + 1, first.min(line)));
        };
        dated_lines
            .iter()
            .for_each(|line| count(&mut self.own_dates, *line));
        if *has_long_comment {
            count(&mut self.long_comments, chain[0].line);
        }
        self.exchanges += usize::from(changes(chain).keys().any(|id| journal::is_conversion(id)));
    }

    fn tell(&self) {
        if let Some((count, line)) = self.own_dates {
            note(&format!(
                "{count} postings have a date of their own, the first in line {line}: they count on the date of their transaction"
            ));
        }
        if let Some((count, line)) = self.long_comments {
            note(&format!(
                "{count} comments are too long for one value of metadata, the first in line {line}: they are divided into tags and other text"
            ));
        }
        if let count @ 1.. = self.exchanges {
            note(&format!(
                "{count} transactions do not balance in each commodity: {CONVERSION} takes the difference, and prices are not kept"
            ));
        }
    }
}
