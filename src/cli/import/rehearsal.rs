//! A copy of the accounts of an import, on which the state machine of the nodes shows what a transaction would do. An import thus
//! has no rules of money of its own.
//!
//! The copy is a [`Store`] with only ledgers, accounts and auxiliary rows. Each command runs as a [`Trial`], whose changes count only
//! after [`Rehearsal::commit`]. A refusal therefore uses up no id here, and the caller can try another form.

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_client::api::ledgers::AccountState;
use quorate_machine::closes::{Boundary, CloseCommand};
use quorate_machine::day::Day;
use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::notes::ByPosition;
use quorate_machine::store::{self, CLOSED, FROZEN, HAS_CREDIT_LIMIT, HELD, KeyVisitor};
use quorate_machine::timers::Upcoming;
use quorate_machine::{
    Account, AuxiliaryRow, Balance, Command, DecodedEntry, Fault, Freeze, KeyRange, KvMeta, Ledger,
    Limits, OldReply, Position, Record, Reply, Store, StoredReply, TransferRecord, TransferResult,
    entry, parse_hold_key,
};
use serde::{Deserialize, Serialize};

use super::scratch::{DiskMap, Stored};
use crate::cli::unit::Unit;

/// The place of the commands whose records nothing refers to. The index 0 belongs to the transfers that the cluster has.
pub const UNREFERRED: Position = Position {
    index: 1 << 62,
    record: 0,
};

/// A ledger of the copy.
pub struct LedgerCopy {
    pub id: String,
    pub unit: Unit,
    /// The sum of all its debits, as far as it is known.
    total: u128,
    /// The sums of the accounts that came from the cluster.
    present: Balance,
}

/// The way to an account of the copy.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct AccountHandle {
    pub number: AccountNumber,
    /// The place of its ledger in [`Rehearsal::ledgers`].
    pub ledger: usize,
}

/// The fields of an [`Account`].
#[derive(Clone, Copy, Serialize, Deserialize)]
struct AccountCopy {
    ledger: LedgerNumber,
    limit_bits: u8,
    marks: u8,
    balance: Balance,
}

/// Whether a command changes the sums of its accounts.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Effect {
    #[default]
    New,
    /// The sums from the cluster contain it already, so it changes only what is left of earlier transfers. It runs on blank accounts,
    /// which have just the money `held` that it releases.
    Counted { held: u128 },
}

/// The results and the changes of one command.
#[derive(Default)]
pub struct Trial {
    pub results: Vec<TransferResult>,
    /// The amounts of the transfers that it has recorded, in their order.
    pub amounts: Vec<u128>,
    effect: Effect,
    first: Option<Position>,
    records: Vec<Vec<u8>>,
    ids: BTreeMap<String, Position>,
    accounts: RefCell<BTreeMap<AccountNumber, Account>>,
    ledgers: BTreeMap<LedgerNumber, Ledger>,
    rows: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

impl Trial {
    fn first(&self) -> Position {
        self.first.unwrap_or(UNREFERRED)
    }

    /// Returns true if the row `key` describes a record of this command.
    fn owns(&self, key: &[u8]) -> bool {
        ByPosition::position(key)
            .is_some_and(|at| at.index == self.first().index && at >= self.first())
    }
}

/// Returns the key under which the record at `at` lies among the rows. No auxiliary row begins with 0.
fn record_key(at: Position) -> [u8; 13] {
    let mut key = ByPosition::Notes.key(at);
    key[0] = 0;
    key
}

#[derive(Default)]
pub struct Rehearsal {
    pub ledgers: Vec<LedgerCopy>,
    ledger_places: BTreeMap<String, usize>,
    pub handles: DiskMap<AccountHandle>,
    accounts: DiskMap<AccountCopy>,
    account_count: AccountNumber,
    rows: DiskMap<Option<Bytes>>,
    /// The transfers of the cluster whose ids the next commands may have.
    known: BTreeMap<String, Position>,
    upcoming: Upcoming,
    open: Trial,
}

impl Rehearsal {
    /// Creates an empty copy with the rules of the newest cluster version.
    pub fn new() -> Stored<Rehearsal> {
        let mut rehearsal = Rehearsal::default();
        let bytes = entry::switch(entry::CLUSTER_VERSION);
        let switch = rehearsal.run(&DecodedEntry::new(&bytes, UNREFERRED.index)?)?;
        rehearsal.commit(switch, false)?;
        Ok(rehearsal)
    }

    /// Returns the place of the ledger `id`, and adds it if it is new. `total` is the sum of its debits.
    pub fn add_ledger(&mut self, id: &str, unit: impl FnOnce() -> Unit, total: u128) -> usize {
        *self.ledger_places.entry(id.to_owned()).or_insert_with(|| {
            self.ledgers.push(LedgerCopy {
                id: id.to_owned(),
                unit: unit(),
                total,
                present: Balance::default(),
            });
            self.ledgers.len() - 1
        })
    }

    pub fn ledger_place(&self, id: &str) -> Option<usize> {
        self.ledger_places.get(id).copied()
    }

    /// Adds an account without transfers to the ledger at this place.
    pub fn add_account(
        &mut self,
        id: &str,
        ledger: usize,
        limits: Limits,
        credit_limit: Option<u128>,
    ) -> Stored<AccountNumber> {
        let number = self.account_count + 1;
        self.account_count = number;
        self.handles.put(id, AccountHandle { number, ledger })?;
        let copy = AccountCopy {
            ledger: ledger_number(ledger),
            limit_bits: limits.to_bits(),
            marks: 0,
            balance: Balance::default(),
        };
        self.accounts.put(number.to_be_bytes(), copy)?;
        self.set_mark(
            number,
            HAS_CREDIT_LIMIT,
            credit_limit.map(|limit| limit.to_le_bytes().to_vec()),
        )?;
        Ok(number)
    }

    /// Adds an account as the cluster has it. All accounts come before the first transfer.
    pub fn add_present(&mut self, state: &AccountState) -> Stored<AccountNumber> {
        let place = self.add_ledger(&state.ledger, || Unit::of_account(state), 0);
        let number = self.add_account(&state.id, place, state.limits.into(), state.credit_limit)?;
        let (debits, credits) = (
            state.balance.sums.debits_posted,
            state.balance.sums.credits_posted,
        );
        self.accounts.update(number.to_be_bytes(), |copy| {
            copy.balance = Balance { debits, credits }
        })?;
        // The machine demands that a total contains its accounts, but a token may not be allowed to read the ledger.
        let LedgerCopy { total, present, .. } = &mut self.ledgers[place];
        present.debits = present.debits.saturating_add(debits);
        present.credits = present.credits.saturating_add(credits);
        *total = (*total).max(present.debits).max(present.credits);
        let pending = [state.debits_pending, state.credits_pending].map(Option::unwrap_or_default);
        self.set_mark(
            number,
            HELD,
            (pending != [0; 2]).then(|| pending.map(u128::to_le_bytes).concat()),
        )?;
        // A freeze that only a newer node knows counts for both sides.
        let freeze = state.frozen.map(|sides| {
            let is_meant = |one: &Freeze| sides == (*one).into();
            [Freeze::Debits, Freeze::Credits]
                .into_iter()
                .find(is_meant)
                .unwrap_or(Freeze::Both)
        });
        let encode = |freeze| postcard::to_stdvec(&freeze).expect("a freeze is plain data");
        self.set_mark(number, FROZEN, freeze.map(encode))?;
        self.set_mark(number, CLOSED, state.closed.then(Vec::new))?;
        Ok(number)
    }

    /// Gives an account a `mark`, if there is a `row` for it. No command could, because the state of an account can break its limits.
    fn set_mark(&mut self, number: AccountNumber, mark: u8, row: Option<Vec<u8>>) -> Stored {
        let Some(row) = row else { return Ok(()) };
        self.accounts
            .update(number.to_be_bytes(), |copy| copy.marks |= mark)?;
        self.rows
            .put(store::mark_key(mark, number), Some(row.into()))
    }

    /// Closes the days `before` a day in the ledger at this place.
    pub fn close(&mut self, ledger: usize, before: Day) -> Stored {
        let begin = CloseCommand::Begin {
            ledger: ledger_number(ledger),
            boundary: Boundary {
                before,
                last_entry: 0,
            },
            time_zone: "UTC".to_owned(),
        };
        let trial = self.attempt(Command::Close(begin), UNREFERRED, Effect::New)?;
        self.commit(trial, false)
    }

    /// Replaces the transfers of the cluster with which the next commands are compared.
    pub fn know<'a>(&mut self, transfers: impl Iterator<Item = TransferRecord<'a>>) -> Stored {
        self.known.clear();
        for (record, transfer) in (0..).zip(transfers) {
            let (at, mut bytes) = (Position { index: 0, record }, Vec::new());
            Record::Transfer(transfer).encode(&mut bytes);
            self.known.insert(transfer.id.to_owned(), at);
            self.rows.put(record_key(at), Some(bytes.into()))?;
        }
        Ok(())
    }

    /// Tries a `command` with at most one chain. Its records get the positions from `first` on.
    pub fn attempt(
        &mut self,
        command: Command<'_>,
        first: Position,
        effect: Effect,
    ) -> Stored<Trial> {
        (self.open.first, self.open.effect) = (Some(first), effect);
        let header = entry::assemble(&[], 0);
        let mut entry = DecodedEntry::new(&header, first.index)?;
        entry.push(command);
        self.run(&entry)
    }

    fn run(&mut self, entry: &DecodedEntry<'_>) -> Stored<Trial> {
        // Time stands still, so no hold expires.
        let outcome = quorate_machine::apply(entry, 1, 0, self)?;
        let mut trial = std::mem::take(&mut self.open);
        if let Some(Reply::Transfers(results)) = outcome.replies.into_iter().next() {
            trial.results = results;
        }
        Ok(trial)
    }

    /// Keeps the changes of the last `trial`. Its transfers are forgotten unless a later step refers to one.
    pub fn commit(&mut self, mut trial: Trial, is_referred: bool) -> Stored {
        let is_new = trial.effect == Effect::New;
        if is_new {
            for (number, account) in trial.accounts.take() {
                self.accounts.update(number.to_be_bytes(), |copy| {
                    (copy.marks, copy.balance) = (account.marks, account.balance)
                })?;
            }
            for (number, ledger) in &trial.ledgers {
                self.ledgers[*number as usize - 1].total = ledger.debits;
            }
        }
        for (key, value) in std::mem::take(&mut trial.rows) {
            // Only readers list the holds of an account.
            let is_needless = parse_hold_key(&key).is_some()
                || !is_new && store::parse_mark(&key).is_some()
                || !is_referred && trial.owns(&key);
            if !is_needless {
                self.rows.put(key, value.map(Bytes::from))?;
            }
        }
        let first = trial.first();
        // The records of the transfers come first.
        let transfers =
            trial
                .records
                .into_iter()
                .take(if is_referred { trial.amounts.len() } else { 0 });
        for (record, bytes) in (first.record..).zip(transfers) {
            self.rows
                .put(record_key(Position { record, ..first }), Some(bytes.into()))?;
        }
        Ok(())
    }

    /// Returns the account with this `number`.
    pub fn account(&self, number: AccountNumber) -> Stored<Account> {
        let copy = self.accounts.get(number.to_be_bytes())?;
        let AccountCopy {
            ledger,
            limit_bits,
            marks,
            balance,
        } = copy.expect("each number has its account");
        Ok(Account {
            ledger,
            code: 0,
            limits: Limits::from_bits(limit_bits).map_err(Fault::new)?,
            balance,
            marks,
        })
    }

    /// Returns what can still be captured or refunded of the transfer at `at`, or `None` if it was not kept.
    pub fn left(&mut self, at: Position) -> Stored<Option<u128>> {
        if self.rows.inspect(record_key(at), |_| ())?.is_none() {
            return Ok(None);
        }
        Ok(Some(self.referred(at)?.left.amount))
    }

    /// Lets `change` work on the open copy of the account with this `number`, and on its ledger.
    fn change(
        &mut self,
        number: AccountNumber,
        change: impl FnOnce(&mut Account, &mut Ledger),
    ) -> Stored {
        let mut account = self
            .load_account(number)?
            .expect("the machine names accounts that exist");
        let mut ledger = self
            .ledger(account.ledger)
            .expect("each account has its ledger");
        change(&mut account, &mut ledger);
        self.open.accounts.get_mut().insert(number, account);
        self.open.ledgers.insert(account.ledger, ledger);
        Ok(())
    }
}

fn ledger_number(place: usize) -> LedgerNumber {
    LedgerNumber::try_from(place + 1).expect("ledgers are numbered in a u32")
}

impl Store for Rehearsal {
    fn ledger(&self, number: LedgerNumber) -> Option<Ledger> {
        let copy = self.ledgers.get(number.checked_sub(1)? as usize)?;
        let total = if self.open.effect == Effect::New {
            copy.total
        } else {
            0
        };
        let committed = Ledger {
            scale: copy.unit.scale,
            debits: total,
            credits: total,
        };
        Some(self.open.ledgers.get(&number).copied().unwrap_or(committed))
    }

    fn account_count(&self) -> AccountNumber {
        self.account_count
    }

    fn load_account(&self, number: AccountNumber) -> Stored<Option<Account>> {
        if let Some(account) = self.open.accounts.borrow().get(&number) {
            return Ok(Some(*account));
        }
        if !(1..=self.account_count).contains(&number) {
            return Ok(None);
        }
        let mut account = self.account(number)?;
        if self.open.effect != Effect::New {
            (account.limits, account.balance, account.marks) =
                (Limits::default(), Balance::default(), HELD);
        }
        self.open.accounts.borrow_mut().insert(number, account);
        Ok(Some(account))
    }

    fn pending(&mut self, account: AccountNumber) -> Stored<Balance> {
        if let Effect::Counted { held } = self.open.effect {
            return Ok(Balance {
                debits: held,
                credits: held,
            });
        }
        Ok(quorate_machine::parse_pending(
            self.row(&store::mark_key(HELD, account))?.as_deref(),
        ))
    }

    fn find_account(&mut self, id: &str) -> Stored<Option<AccountNumber>> {
        Ok(self.handles.get(id)?.map(|handle| handle.number))
    }

    fn find_transfer(&mut self, id: &str) -> Stored<Option<Position>> {
        Ok(self.open.ids.get(id).or(self.known.get(id)).copied())
    }

    fn record(&mut self, at: Position) -> Stored<Vec<u8>> {
        let key = record_key(at);
        let bytes = if self.open.owns(&key) {
            self.open
                .records
                .get((at.record - self.open.first().record) as usize)
                .cloned()
        } else {
            self.row(&key)?
        };
        bytes.ok_or_else(|| Fault::new(format!("record {at} was not kept")))
    }

    fn row(&mut self, key: &[u8]) -> Stored<Option<Vec<u8>>> {
        match self.open.rows.get(key) {
            Some(value) => Ok(value.clone()),
            None if self.open.owns(key) => Ok(None),
            None => Ok(self.rows.get(key)?.flatten().map(Vec::from)),
        }
    }

    fn upcoming(&mut self) -> &mut Upcoming {
        &mut self.upcoming
    }

    fn append(&mut self, record: &Record<'_>) -> Stored<Position> {
        let at = Position {
            record: self.mark(),
            ..self.open.first()
        };
        for side in record.sides().iter().flatten() {
            self.change(side.account, |account, ledger| {
                store::post(side, &mut account.balance, ledger)
            })?;
        }
        for (key, value) in record.rows(at) {
            if let Some((number, mark)) = store::parse_mark(&key) {
                self.change(number, |account, _| account.set_mark(mark, value.is_some()))?;
            }
            self.open.rows.insert(key, value);
        }
        let mut bytes = Vec::new();
        // Commands read only the records of transfers again.
        if let Some(transfer) = record.transfer() {
            record.encode(&mut bytes);
            self.open.ids.insert(transfer.id.to_owned(), at);
            self.open.amounts.push(transfer.amount);
        }
        self.open.records.push(bytes);
        Ok(at)
    }

    fn mark(&self) -> u32 {
        self.open.first().record + u32::try_from(self.open.records.len()).expect("a chain is short")
    }

    fn undo_to(&mut self, mark: u32) -> Stored {
        assert_eq!(
            mark,
            self.open.first().record,
            "a trial has one chain, which is undone whole"
        );
        let (first, effect) = (self.open.first, self.open.effect);
        self.open = Trial {
            first,
            effect,
            ..Trial::default()
        };
        Ok(())
    }

    // No command here creates a ledger, uses keys or stores its reply. Transfers list rows only to find the timers, of which there
    // are none.

    fn rows(&mut self, _: &[u8], _: &[u8], _: usize) -> Stored<Vec<AuxiliaryRow>> {
        Ok(Vec::new())
    }

    fn ledger_count(&self) -> LedgerNumber {
        ledger_number(self.ledgers.len()) - 1
    }

    fn ledger_asset(&self, number: LedgerNumber) -> Option<&str> {
        Some(
            &self
                .ledgers
                .get(number.checked_sub(1)? as usize)?
                .unit
                .asset,
        )
    }

    fn find_ledger(&self, id: &str) -> Option<LedgerNumber> {
        self.ledger_place(id).map(ledger_number)
    }

    fn account_id(&mut self, number: AccountNumber) -> Stored<String> {
        Err(Fault::new(format!(
            "the copy finds account number {number} only by its id"
        )))
    }

    fn kv(&mut self, _: &str) -> Stored<Option<KvMeta>> {
        Ok(None)
    }

    fn key_value(&mut self, _: &[u8], _: usize) -> Stored<Option<Bytes>> {
        Ok(None)
    }

    fn scan_keys(&mut self, _: &KeyRange, _: &mut KeyVisitor<'_>) -> Stored {
        Ok(())
    }

    fn find_reply(&mut self, _: &str) -> Stored<Option<StoredReply>> {
        Ok(None)
    }

    fn reply_count(&self) -> u64 {
        0
    }

    fn oldest_reply_ns(&mut self) -> Stored<Option<u64>> {
        Ok(None)
    }

    fn oldest_replies(&mut self, _: u64, _: u32) -> Stored<Vec<OldReply>> {
        Ok(Vec::new())
    }
}
