//! A naive model of the ledger and the key-value store, written from the rules and not from the machine.
//!
//! It keeps *lists of what happened* and computes everything from them each time it is asked: a balance is a sum over the
//! accepted transfers, a key is its last write. Accounts are texts, never numbers. A chain is tried on a copy of the model
//! that is thrown away if it fails; nothing is ever undone.

use std::collections::BTreeMap;

use quorate_machine::reply::{Existence, fields};
use quorate_machine::{
    Adjustment, Balance, Ending, Expect, KvMeta, Limits, ModIndex, Position, Refusal, Replayed,
    Reply, TransferResult, refusal,
};
use serde::de::DeserializeOwned;

use crate::known::{again, existing, number, too_much};

/// A command with owned texts; accounts by id. Equal ones are the same request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ask {
    Put {
        key: String,
        value: Vec<u8>,
        expect: Expect,
    },
    Delete {
        key: String,
        expect: Expect,
    },
    Ledger {
        id: String,
        asset: String,
        scale: u8,
    },
    Account {
        id: String,
        ledger: String,
        code: u32,
        limits: Limits,
        metadata: String,
    },
    Transfers(Vec<Transfer>),
    /// Sets the pairs in `set`, a JSON object. Null removes a pair.
    Change {
        of: Object,
        set: String,
        closed: Option<bool>,
    },
    /// The creation or a change of an account, with a credit limit.
    WithCredit {
        ask: Box<Ask>,
        credit_limit: u128,
    },
    /// A change of the limits of an account, perhaps with a credit limit.
    Limits {
        id: String,
        set: String,
        limits: Limits,
        credit_limit: Option<u128>,
    },
    /// Under an idempotency key.
    KeyedCommand {
        key: String,
        ask: Box<Ask>,
    },
}

/// An object with metadata, by its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Object {
    Account(String),
    Transfer(String),
}

pub(crate) type Pairs = BTreeMap<String, String>;

/// Reads a JSON object, or an empty text.
fn pairs<V: DeserializeOwned>(text: &str) -> BTreeMap<String, V> {
    let text = if text.is_empty() { "{}" } else { text };
    serde_json::from_str(text).expect("the values drawn are texts or null")
}

/// An idempotency key in use.
#[derive(Clone, Debug)]
pub(crate) struct Used {
    pub(crate) key: String,
    ask: Ask,
    reply: Reply,
    pub(crate) at: Position,
    pub(crate) time_ns: u64,
}

const DAY_NS: u64 = 86_400_000_000_000;

/// The reply to a transfer whose id belongs to a transaction with other postings.
const OTHER_CHAIN: TransferResult = TransferResult::Refused(Refusal::ExistsWithDifferentFields {
    fields: fields::LINKED,
});

/// A transfer as asked for. Equal ones are the same transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Transfer {
    pub(crate) id: String,
    pub(crate) debit: String,
    pub(crate) credit: String,
    pub(crate) amount: u128,
    pub(crate) code: u32,
    pub(crate) linked: bool,
    pub(crate) metadata: String,
    pub(crate) does: Does,
    /// It takes all that is available, and `amount` is the maximum.
    pub(crate) is_sweep: bool,
}

/// Effect of a transfer. A step names the earlier transfer by its id. Amount 0 stands for the whole remainder of that transfer,
/// except in an adjustment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Does {
    Move,
    Hold {
        lasts_ns: u64,
    },
    Adjust {
        of: String,
        how: Adjustment,
        lasts_ns: u64,
    },
    Capture {
        of: String,
        keep: bool,
        excess: bool,
    },
    Void {
        of: String,
    },
    Refund {
        of: String,
    },
}

impl Does {
    pub(crate) fn of(&self) -> Option<&str> {
        match self {
            Does::Move | Does::Hold { .. } => None,
            Does::Adjust { of, .. }
            | Does::Capture { of, .. }
            | Does::Void { of }
            | Does::Refund { of } => Some(of),
        }
    }

    /// The id of the earlier transfer, to change it.
    pub(crate) fn aim(&mut self) -> Option<&mut String> {
        match self {
            Does::Move | Does::Hold { .. } => None,
            Does::Adjust { of, .. }
            | Does::Capture { of, .. }
            | Does::Void { of }
            | Does::Refund { of } => Some(of),
        }
    }

    pub(crate) fn moves(&self) -> bool {
        !matches!(
            self,
            Does::Hold { .. } | Does::Adjust { .. } | Does::Void { .. }
        )
    }
}

/// A transfer whose id is taken.
#[derive(Clone, Debug)]
pub(crate) struct Taken {
    pub(crate) transfer: Transfer,
    /// Why it was refused for ever; `None` if it was accepted.
    pub(crate) refused: Option<u16>,
    /// For a capture that was refused for exceeding its hold: the amount that the hold had then, because a repetition reports it again.
    pub(crate) remaining: u128,
    /// Balances at the time, of accounts that existed: as they stood *before* it if it was refused, after it otherwise.
    pub(crate) balances: [Balance; 2],
    /// Sums that the open holds of both accounts reserved after the transfer.
    pub(crate) pending: [Balance; 2],
    /// Amount that the transfer moved, held or released. An adjustment has the requested amount.
    pub(crate) amount: u128,
    pub(crate) time_ns: u64,
    pub(crate) at: Position,
}

/// What the steps of a transfer have left of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rest {
    pub(crate) amount: u128,
    /// The way in which a hold has ended.
    pub(crate) ended: Option<Ending>,
    /// When a hold ends by itself, or 0.
    pub(crate) ends_ns: u64,
}

/// Returns what a hold of `held` reserves after an adjustment. `None` if that is too large.
fn adjusted(held: u128, how: Adjustment, amount: u128) -> Option<u128> {
    match how {
        Adjustment::Raise => held.checked_add(amount),
        Adjustment::Lower => Some(held.saturating_sub(amount)),
        Adjustment::To => Some(amount),
    }
}

#[derive(Clone, Debug)]
struct Write {
    key: String,
    /// `None`: deleted.
    value: Option<Vec<u8>>,
    at: ModIndex,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
    pub(crate) ledgers: Vec<(String, String, u8)>,
    pub(crate) accounts: Vec<(String, String, u32, Limits, String)>,
    /// Every change, also those without an effect.
    changes: Vec<(Object, String, Option<bool>)>,
    /// The credit limits with which accounts were created.
    first_credit_limits: BTreeMap<String, u128>,
    /// The last change of the credit limit of each account.
    changed_credit_limits: BTreeMap<String, u128>,
    /// The bits of the two limits after their last change.
    changed_limits: BTreeMap<String, u8>,
    pub(crate) taken: Vec<Taken>,
    writes: Vec<Write>,
    /// Oldest first.
    pub(crate) used: Vec<Used>,
    /// Ids of the holds that were open when their time came, and the log time at which they were ended.
    expired: BTreeMap<String, u64>,
    /// The cluster version. The model knows 7, 8, and the one of a new state, for which it has 0.
    pub(crate) version: u8,
    time_ns: u64,
    /// The entry and how many records it has left so far.
    next: (u64, u32),
}

impl Model {
    pub(crate) fn entry(&mut self, index: u64, stamp_ns: u64, asks: &[Ask]) -> Vec<Reply> {
        self.next = (index, 0);
        self.time_ns = stamp_ns.max(self.time_ns + 1);
        for _ in 0..1024 + asks.len() {
            if self
                .used
                .first()
                .is_some_and(|oldest| oldest.time_ns + DAY_NS <= self.time_ns)
            {
                self.used.remove(0);
                self.position();
            }
        }
        let holds: Vec<String> = self
            .open_holds()
            .map(|hold| hold.transfer.id.clone())
            .collect();
        for id in holds {
            if (1..=self.time_ns).contains(&self.rest(&id).ends_ns) {
                self.expired.insert(id, self.time_ns);
                self.indexed_record();
            }
        }
        let positions = 0..;
        asks.iter()
            .zip(positions)
            .map(|(ask, command)| self.ask(ask, ModIndex { index, command }))
            .collect()
    }

    fn ask(&mut self, ask: &Ask, at: ModIndex) -> Reply {
        match ask {
            Ask::Put { key, value, expect } => {
                if let Some(reply) = self.precondition(key, *expect) {
                    return reply;
                }
                self.writes.push(Write {
                    key: key.clone(),
                    value: Some(value.clone()),
                    at,
                });
                self.position();
                let (meta, _) = self.key(key).expect("it was written just now");
                Reply::KvPut(meta)
            }
            Ask::Delete { key, expect } => {
                if let Some(reply) = self.precondition(key, *expect) {
                    return reply;
                }
                let Some((meta, _)) = self.key(key) else {
                    return Reply::Refused(Refusal::KeyNotFound);
                };
                self.writes.push(Write {
                    key: key.clone(),
                    value: None,
                    at,
                });
                self.position();
                Reply::KvDeleted { was: meta.modified }
            }
            Ask::Ledger { id, asset, scale } => self.create_ledger(id, asset, *scale),
            Ask::Account { .. } => self.create_account(ask, None),
            Ask::WithCredit { ask, credit_limit } => match &**ask {
                Ask::Change {
                    of: Object::Account(id),
                    set,
                    closed,
                } => self.change_limits(id, (set, *closed), None, Some(*credit_limit)),
                new => self.create_account(new, Some(*credit_limit)),
            },
            Ask::Limits {
                id,
                set,
                limits,
                credit_limit,
            } => self.change_limits(id, (set, None), Some(limits.to_bits()), *credit_limit),
            Ask::Change { of, set, closed } => self.change(of, set, *closed),
            Ask::Transfers(batch) => Reply::Transfers(self.transfers(batch)),
            Ask::KeyedCommand { key, ask } => self.once(key, ask, at),
        }
    }

    fn once(&mut self, key: &str, ask: &Ask, at: ModIndex) -> Reply {
        if let Some(used) = self.used.iter().find(|used| used.key == key) {
            let index = used.at.index;
            return match used.ask == *ask {
                true => Reply::Replayed(Replayed {
                    index,
                    reply: Box::new(used.reply.clone()),
                }),
                false => Reply::Refused(Refusal::IdempotencyKeyReused {
                    index,
                    time_ns: used.time_ns,
                }),
            };
        }
        let reply = self.ask(ask, at);
        let used = Used {
            key: key.to_owned(),
            ask: ask.clone(),
            reply: reply.clone(),
            at: self.position(),
            time_ns: self.time_ns,
        };
        self.used.push(used);
        reply
    }

    /// A key as its writes make it.
    pub(crate) fn key(&self, key: &str) -> Option<(KvMeta, Vec<u8>)> {
        let writes: Vec<&Write> = self
            .writes
            .iter()
            .filter(|write| write.key == key)
            .collect();
        let life: Vec<&Write> = writes
            .iter()
            .rev()
            .take_while(|write| write.value.is_some())
            .copied()
            .collect();
        let (last, first) = (life.first()?, life.last()?);
        let meta = KvMeta {
            created: first.at,
            modified: last.at,
            version: life.len() as u64,
            revisions: Default::default(),
        };
        Some((meta, last.value.clone()?))
    }

    fn precondition(&self, key: &str, expect: Expect) -> Option<Reply> {
        let current = self.key(key).map(|(meta, _)| meta.modified);
        let ok = match (expect, current) {
            (Expect::Any, _) | (Expect::Absent, None) | (Expect::Present, Some(_)) => true,
            (Expect::At(wanted), Some(current)) => wanted == current,
            _ => false,
        };
        (!ok).then_some(Reply::Refused(Refusal::PreconditionFailed { current }))
    }

    fn create_ledger(&mut self, id: &str, asset: &str, scale: u8) -> Reply {
        match self.ledgers.iter().find(|ledger| ledger.0 == id) {
            None => {
                self.ledgers.push((id.to_owned(), asset.to_owned(), scale));
                self.position();
                Reply::Ledger {
                    existence: Existence::Created,
                    totals: Balance::default(),
                }
            }
            Some(held) => {
                let bits = [
                    (held.1 != asset, fields::ASSET),
                    (held.2 != scale, fields::SCALE),
                ];
                let turnover = self.turnover(id);
                let existed = Reply::Ledger {
                    existence: Existence::Existed,
                    totals: Balance {
                        debits: turnover,
                        credits: turnover,
                    },
                };
                existing(&bits).map_or(existed, Reply::Refused)
            }
        }
    }

    fn create_account(&mut self, new: &Ask, credit_limit: Option<u128>) -> Reply {
        let Ask::Account {
            ref id,
            ref ledger,
            code,
            limits,
            ref metadata,
        } = *new
        else {
            panic!("{new:?} creates no account");
        };
        let first = self.first_credit_limits.get(id).copied();
        if let Some(held) = self.account(id) {
            let bits = [
                (held.1 != *ledger, fields::LEDGER),
                (held.2 != code, fields::CODE),
                (held.3 != limits || first != credit_limit, fields::LIMITS),
                (held.4 != *metadata, fields::METADATA),
            ];
            let existed = Reply::Account {
                existence: Existence::Existed,
                balance: self.balance(id),
            };
            return existing(&bits).map_or(existed, Reply::Refused);
        }
        if !self.ledgers.iter().any(|held| held.0 == *ledger) {
            return Reply::Refused(Refusal::LedgerNotFound);
        }
        if let Some(credit_limit) = credit_limit {
            if ![1, 2].contains(&limits.to_bits()) {
                return Reply::Refused(Refusal::WrongKind);
            }
            self.first_credit_limits.insert(id.clone(), credit_limit);
            self.position();
        }
        let (name, metadata) = (id.clone(), metadata.clone());
        if !metadata.is_empty() {
            // The pairs have a record of their own.
            self.position();
        }
        self.accounts
            .push((name, ledger.clone(), code, limits, metadata));
        self.position();
        Reply::Account {
            existence: Existence::Created,
            balance: Balance::default(),
        }
    }

    fn change(&mut self, of: &Object, set: &str, closed: Option<bool>) -> Reply {
        let refusal = match of {
            Object::Account(id) if self.account(id).is_none() => Some(Refusal::AccountNotFound),
            Object::Transfer(id) => match self.taken_as(id) {
                None => Some(Refusal::TransferNotFound),
                Some(taken) => taken.refused.map(|_| Refusal::WrongKind),
            },
            Object::Account(_) => None,
        };
        if let Some(rejection) = refusal {
            return Reply::Refused(rejection);
        }
        let before = (self.metadata(of), self.is_closed(of));
        self.changes.push((of.clone(), set.to_owned(), closed));
        if before != (self.metadata(of), self.is_closed(of)) {
            self.indexed_record();
        }
        Reply::Changed
    }

    fn change_limits(
        &mut self,
        id: &str,
        (set, closed): (&str, Option<bool>),
        bits: Option<u8>,
        credit_limit: Option<u128>,
    ) -> Reply {
        let Some(first) = self.account(id).map(|account| account.3.to_bits()) else {
            return Reply::Refused(Refusal::AccountNotFound);
        };
        let before = self.limit_bits(id);
        let after = bits.unwrap_or(before);
        // Only the limit that keeps the balance from going below zero can be widened.
        let widened = if [2, 8, 9, 11].contains(&first) { 2 } else { 1 };
        if before & !after != 0
            || credit_limit.or(self.credit_limit(id)).is_some() && after != widened
        {
            return Reply::Refused(Refusal::WrongKind);
        }
        let reply = self.change(&Object::Account(id.to_owned()), set, closed);
        if reply != Reply::Changed {
            return reply;
        }
        if after != before {
            self.changed_limits.insert(id.to_owned(), after);
            self.indexed_record();
        }
        if let Some(new) = credit_limit.filter(|new| self.credit_limit(id) != Some(*new)) {
            self.changed_credit_limits.insert(id.to_owned(), new);
            self.indexed_record();
        }
        reply
    }

    fn limit_bits(&self, id: &str) -> u8 {
        let first = self
            .account(id)
            .map_or(0, |account| account.3.to_bits() & 3);
        self.changed_limits.get(id).copied().unwrap_or(first)
    }

    pub(crate) fn credit_limit(&self, id: &str) -> Option<u128> {
        let changed = self.changed_credit_limits.get(id);
        changed.or(self.first_credit_limits.get(id)).copied()
    }

    fn changes_of(&self, of: &Object) -> impl Iterator<Item = &(Object, String, Option<bool>)> {
        self.changes.iter().filter(move |change| change.0 == *of)
    }

    pub(crate) fn metadata(&self, of: &Object) -> Pairs {
        let original = match of {
            Object::Account(id) => self.account(id).map(|account| &account.4),
            Object::Transfer(id) => self.taken_as(id).map(|taken| &taken.transfer.metadata),
        };
        let mut all: Pairs = pairs(original.expect("only known objects are asked for"));
        for (_, set, _) in self.changes_of(of) {
            for (name, value) in pairs::<Option<String>>(set) {
                match value {
                    Some(value) => drop(all.insert(name, value)),
                    None => drop(all.remove(&name)),
                }
            }
        }
        all
    }

    pub(crate) fn is_closed(&self, of: &Object) -> bool {
        let told = self.changes_of(of).filter_map(|change| change.2);
        told.last().unwrap_or(false)
    }

    fn account(&self, id: &str) -> Option<&(String, String, u32, Limits, String)> {
        self.accounts.iter().find(|account| account.0 == id)
    }

    fn accepted(&self) -> impl Iterator<Item = &Taken> {
        self.taken.iter().filter(|taken| taken.refused.is_none())
    }

    /// The transfers that moved money.
    fn moved(&self) -> impl Iterator<Item = &Taken> {
        self.accepted().filter(|taken| taken.transfer.does.moves())
    }

    fn find(&self, id: &str) -> &Taken {
        let found = self.taken.iter().find(|taken| taken.transfer.id == id);
        found.expect("only known transfers are asked for")
    }

    /// The accepted steps of a transfer.
    fn steps_of(&self, id: &str) -> impl Iterator<Item = &Taken> {
        self.accepted()
            .filter(move |taken| taken.transfer.does.of() == Some(id))
    }

    /// Follows a transfer through its steps. Those that come after the end of a hold change nothing.
    pub(crate) fn rest(&self, id: &str) -> Rest {
        let end = |taken: &Taken| match taken.transfer.does {
            Does::Hold { lasts_ns } | Does::Adjust { lasts_ns, .. } if lasts_ns > 0 => {
                Some(taken.time_ns + lasts_ns)
            }
            _ => None,
        };
        let (first, expired_ns) = (self.find(id), self.expired.get(id));
        let (mut amount, mut ends_ns) = (first.amount, end(first).unwrap_or(0));
        let in_time =
            |step: &&Taken| expired_ns.is_none_or(|expired_ns| step.time_ns < *expired_ns);
        for step in self.steps_of(id).filter(in_time) {
            let ending;
            (amount, ending) = match step.transfer.does {
                Does::Adjust { how, .. } => (
                    adjusted(amount, how, step.amount).expect("it was accepted"),
                    Some(Ending::Voided),
                ),
                Does::Capture { keep: true, .. } => {
                    (amount.saturating_sub(step.amount), Some(Ending::Captured))
                }
                Does::Capture { .. } => (0, Some(Ending::Captured)),
                Does::Void { .. } => (0, Some(Ending::Voided)),
                _ => (amount - step.amount, None),
            };
            if amount == 0 && ending.is_some() {
                return Rest {
                    amount,
                    ended: ending,
                    ends_ns,
                };
            }
            ends_ns = end(step).unwrap_or(ends_ns);
        }
        Rest {
            amount: if expired_ns.is_some() { 0 } else { amount },
            ended: expired_ns.map(|_| Ending::Expired),
            ends_ns,
        }
    }

    fn open_holds(&self) -> impl Iterator<Item = &Taken> {
        let holds = self.accepted();
        let holds = holds.filter(|taken| matches!(taken.transfer.does, Does::Hold { .. }));
        holds.filter(|hold| self.rest(&hold.transfer.id).ended.is_none())
    }

    /// Returns the sums that the open holds of an account reserve.
    pub(crate) fn pending(&self, account: &str) -> Balance {
        let sum = |side: fn(&Transfer) -> &str| {
            let holds = self.open_holds().map(|hold| &hold.transfer);
            let holds = holds.filter(|hold| side(hold) == account);
            holds.map(|hold| self.rest(&hold.id).amount).sum()
        };
        Balance {
            debits: sum(|transfer| &transfer.debit),
            credits: sum(|transfer| &transfer.credit),
        }
    }

    pub(crate) fn balance(&self, account: &str) -> Balance {
        let sum = |side: fn(&Transfer) -> &str| {
            self.moved()
                .filter(|taken| side(&taken.transfer) == account)
                .map(|taken| taken.amount)
                .sum()
        };
        Balance {
            debits: sum(|transfer| &transfer.debit),
            credits: sum(|transfer| &transfer.credit),
        }
    }

    /// Everything ever moved in a ledger: its debits, and its credits.
    pub(crate) fn turnover(&self, ledger: &str) -> u128 {
        let inside = |taken: &&Taken| {
            self.account(&taken.transfer.debit)
                .is_some_and(|account| account.1 == ledger)
        };
        self.moved().filter(inside).map(|taken| taken.amount).sum()
    }

    fn position(&mut self) -> Position {
        let (index, record) = self.next;
        self.next.1 += 1;
        Position { index, record }
    }

    /// Counts a record that gets a second one for an index in the newer cluster versions.
    fn indexed_record(&mut self) {
        self.next.1 += if self.version >= 7 { 2 } else { 1 };
    }

    fn transfers(&mut self, batch: &[Transfer]) -> Vec<TransferResult> {
        // Every chain ends at the first that is not linked; a rest without one is open.
        let mut results = Vec::new();
        for group in batch.split_inclusive(|transfer| !transfer.linked) {
            let open = group.iter().all(|transfer| transfer.linked);
            if open {
                let last = group.len() - 1;
                results.extend((0..group.len()).map(|member| {
                    TransferResult::Refused(if member == last {
                        Refusal::ChainOpen
                    } else {
                        Refusal::ChainFailed
                    })
                }));
            } else {
                results.extend(self.group(group));
            }
        }
        // After the batch, each refund of a refund gets a record that lists it with its payment.
        let is_refund = |transfer: &Transfer| matches!(transfer.does, Does::Refund { .. });
        for (transfer, result) in batch.iter().zip(&results) {
            let of = transfer.does.of().filter(|_| is_refund(transfer));
            let repays = of.is_some_and(|of| is_refund(&self.find(of).transfer));
            if self.version >= 7 && repays && matches!(result, TransferResult::Created(_)) {
                self.position();
            }
        }
        results
    }

    /// A chain, or a single transfer, which is a chain of one.
    fn group(&mut self, group: &[Transfer]) -> Vec<TransferResult> {
        let is_transaction = group.iter().any(|transfer| transfer.id.contains('/'));
        if is_transaction && self.taken_as(&group[0].id).is_some() {
            return self.transaction_again(group);
        }
        let mut trial = self.clone();
        let mut results = Vec::new();
        for transfer in group {
            match trial.one(transfer) {
                (result @ TransferResult::Refused(rejection), fresh) => {
                    // On the model as it was before the chain.
                    if let (Some(number), true) = (number(&rejection), fresh) {
                        self.take(transfer, transfer.amount, Some(number));
                        if let Refusal::ExceedsHold { remaining } = rejection {
                            self.taken.last_mut().expect("it was taken").remaining = remaining;
                        }
                        if is_transaction && !results.is_empty() {
                            let first = &group[0];
                            self.take(first, first.amount, Some(refusal::CHAIN_FAILED));
                        }
                    }
                    return (0..group.len())
                        .map(|member| {
                            let before = self
                                .taken
                                .iter()
                                .find(|taken| taken.transfer == group[member]);
                            match before {
                                _ if member == results.len() => result,
                                Some(taken)
                                    if member < results.len() && taken.refused.is_none() =>
                                {
                                    TransferResult::Exists(taken.at)
                                }
                                _ => TransferResult::Refused(Refusal::ChainFailed),
                            }
                        })
                        .collect();
                }
                (result, _) => results.push(result),
            }
        }
        *self = trial;
        results
    }

    /// A transaction whose id is taken: all of it exists, or one posting says why it does not.
    fn transaction_again(&self, group: &[Transfer]) -> Vec<TransferResult> {
        let replies = group
            .iter()
            .map(|posting| Some(again(self.taken_as(&posting.id)?, posting)));
        let replies: Vec<Option<TransferResult>> = replies.collect();
        let exist = replies
            .iter()
            .map(|reply| reply.filter(|reply| matches!(reply, TransferResult::Exists(_))));
        if let Some(all) = exist.collect() {
            return all;
        }
        let failed = TransferResult::Refused(Refusal::ChainFailed);
        let reason = replies.iter().position(|reply| {
            matches!(reply, Some(TransferResult::Refused(_))) && *reply != Some(failed)
        });
        let mut results = vec![failed; group.len()];
        results[reason.unwrap_or(0)] = match reason {
            Some(place) => replies[place].expect("it has a reason"),
            None => OTHER_CHAIN,
        };
        results
    }

    fn taken_as(&self, id: &str) -> Option<&Taken> {
        self.taken.iter().find(|taken| taken.transfer.id == id)
    }

    /// The result, and whether it is a new decision.
    fn one(&mut self, transfer: &Transfer) -> (TransferResult, bool) {
        if transfer.amount == 0 && transfer.does.of().is_none() {
            return (TransferResult::Refused(Refusal::AmountMustNotBeZero), true);
        }
        if let Some(taken) = self.taken_as(&transfer.id) {
            let result = again(taken, transfer);
            let is_transaction = self.taken_as(&format!("{}/2", transfer.id)).is_some();
            let is_mixed = transfer.linked && is_transaction;
            return match result {
                TransferResult::Exists(_) if is_mixed => (OTHER_CHAIN, false),
                TransferResult::Refused(Refusal::ChainFailed) => (OTHER_CHAIN, false),
                result => (result, false),
            };
        }
        match self.decide(transfer) {
            Err(rejection) => (TransferResult::Refused(rejection), true),
            Ok(amount) => {
                let at = self.take(transfer, amount, None);
                (TransferResult::Created(at), true)
            }
        }
    }

    /// Returns the amount that the transfer moves, holds or releases, or the reason for its refusal.
    fn decide(&self, transfer: &Transfer) -> Result<u128, Refusal> {
        if transfer.debit == transfer.credit {
            return Err(Refusal::AccountsMustDiffer);
        }
        let debit = self.account(&transfer.debit);
        let debit = debit.ok_or(Refusal::DebitAccountNotFound)?;
        let credit = self.account(&transfer.credit);
        let credit = credit.ok_or(Refusal::CreditAccountNotFound)?;
        if debit.1 != credit.1 {
            return Err(Refusal::LedgerMismatch);
        }
        let (mut amount, mut added) = match transfer.does.of() {
            Some(of) => self.usable(of, transfer)?,
            None => (transfer.amount, Some(transfer.amount)),
        };
        if added != Some(0) {
            for (account, is_debit) in [(&transfer.debit, true), (&transfer.credit, false)] {
                if self.is_closed(&Object::Account(account.clone())) {
                    return Err(Refusal::AccountClosed { is_debit });
                }
            }
        }
        let (balance, pending) = (self.balance(&transfer.debit), self.pending(&transfer.debit));
        if transfer.is_sweep {
            let used = balance.debits + pending.debits;
            if used >= balance.credits {
                return Err(too_much(true, balance, pending));
            }
            amount = amount.min(balance.credits - used);
            added = Some(amount);
        }
        // No account can hold more than moved in its ledger.
        if transfer.does.moves() && u128::MAX - self.turnover(&debit.1) < amount {
            return Err(Refusal::AmountOverflow);
        }
        let added = added.ok_or(Refusal::AmountOverflow)?;
        if added == 0 {
            return Ok(amount);
        }
        let other = self.balance(&transfer.credit);
        let awaited = self.pending(&transfer.credit);
        let debits = (balance.debits + pending.debits).checked_add(added);
        let credits = (other.credits + awaited.credits).checked_add(added);
        let (Some(debits), Some(credits)) = (debits, credits) else {
            return Err(Refusal::AmountOverflow);
        };
        let may_owe = |id| self.credit_limit(id).unwrap_or(0);
        if self.limit_bits(&debit.0) & 1 != 0
            && debits.saturating_sub(balance.credits) > may_owe(&transfer.debit)
        {
            return Err(too_much(true, balance, pending));
        }
        if self.limit_bits(&credit.0) & 2 != 0
            && credits.saturating_sub(other.debits) > may_owe(&transfer.credit)
        {
            return Err(too_much(false, other, awaited));
        }
        Ok(amount)
    }

    /// Returns the amount of a step of the transfer `of`, and how much of it the limits have not counted since a hold. The latter is
    /// `None` if the hold would be too large.
    fn usable(&self, of: &str, step: &Transfer) -> Result<(u128, Option<u128>), Refusal> {
        let earlier = self.find(of);
        let is_hold = matches!(earlier.transfer.does, Does::Hold { .. });
        let fits = match step.does {
            Does::Refund { .. } => earlier.transfer.does.moves(),
            _ => is_hold,
        };
        if earlier.refused.is_some() || !fits {
            return Err(Refusal::WrongKind);
        }
        let Rest {
            amount: remaining,
            ended,
            ..
        } = self.rest(of);
        let may_be_late = match step.does {
            Does::Adjust {
                how: Adjustment::Lower,
                ..
            }
            | Does::Capture { excess: true, .. } => true,
            Does::Adjust {
                how: Adjustment::To,
                ..
            } => step.amount == 0,
            _ => false,
        };
        if let (Some(how), false) = (ended, may_be_late) {
            return Err(Refusal::HoldEnded { how });
        }
        let amount = if step.amount == 0 {
            remaining
        } else {
            step.amount
        };
        match step.does {
            Does::Adjust { how, .. } => {
                let after = adjusted(remaining, how, step.amount);
                Ok((
                    step.amount,
                    after.map(|after| after.saturating_sub(remaining)),
                ))
            }
            Does::Capture { excess: true, .. } => {
                Ok((amount, Some(amount.saturating_sub(remaining))))
            }
            Does::Capture { .. } if amount > remaining && self.version >= 8 => {
                Err(Refusal::ExceedsHold { remaining })
            }
            _ if amount == 0 || amount > remaining => Err(Refusal::ExceedsRemaining { remaining }),
            Does::Refund { .. } => Ok((amount, Some(amount))),
            _ => Ok((amount, Some(0))),
        }
    }

    fn take(&mut self, transfer: &Transfer, amount: u128, refused: Option<u16>) -> Position {
        let at = self.position();
        let has_amount = !transfer.is_sweep || refused.is_none();
        self.taken.push(Taken {
            transfer: transfer.clone(),
            refused,
            remaining: 0,
            balances: [Balance::default(); 2],
            pending: [Balance::default(); 2],
            amount: if has_amount { amount } else { 0 },
            time_ns: self.time_ns,
            at,
        });
        let balances = [
            self.balance(&transfer.debit),
            self.balance(&transfer.credit),
        ];
        let pending = [
            self.pending(&transfer.debit),
            self.pending(&transfer.credit),
        ];
        let taken = self.taken.last_mut().expect("pushed just now");
        (taken.balances, taken.pending) = (balances, pending);
        at
    }
}
