//! A model of the ledger that is independent of the state machine.
//!
//! A transfer gets the first refusal of these that holds: `chain_open`, `chain_failed`, `amount_must_not_be_zero`, what its id
//! stands for already, `accounts_must_differ`, `debit_account_not_found`, `credit_account_not_found`, `ledger_mismatch`,
//! `wrong_kind`, `hold_ended`, `exceeds_remaining`, `amount_overflow`, `exceeds_credits`, `exceeds_debits`. A refusal that the state
//! caused and can take back stays with the id for ever; the others leave the id free. A hold can grow, so that includes
//! `exceeds_remaining` of a capture. A chain is posted whole or not at all. A
//! transaction is a chain that belongs together for ever: once its first id stands for something, nothing more of it is posted.
//!
//! The model also applies retries, because the rules themselves must leave them without effect.

mod steps;

use std::collections::{BTreeMap, BTreeSet};

use self::steps::{Effect, Remainder};
use crate::history::books::{
    AccountRow, Accounts, CHANGED, CREATED, CREDITS_LIMITED, CreditLimit, DEBITS_LIMITED, EXISTS,
    Fate, Item, Kind, LedgerRow, Look, NewAccount, NewLedger, Seen, Sums, TransferRow, Transfers,
    What, Write, is_transaction,
};

/// The refusal of the others of a chain.
const CHAIN_FAILED: &str = "chain_failed";
/// Refusals that stay with a transfer's id.
const REMEMBERED: [&str; 6] = [
    "debit_account_not_found",
    "credit_account_not_found",
    "amount_overflow",
    "exceeds_credits",
    "exceeds_debits",
    // Only of the first posting of a transaction.
    CHAIN_FAILED,
];

/// Ledgers, accounts, transfers and idempotency keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct Books {
    ledgers: BTreeMap<String, Ledger>,
    accounts: BTreeMap<String, Account>,
    transfers: BTreeMap<String, Posted>,
    /// By idempotency key, the first request, its results and its log index.
    keys: BTreeMap<String, (What, Vec<Fate>, u64)>,
    /// The log time of the last entry.
    time_ns: u64,
    /// Log times at which holds end by themselves.
    ends: BTreeSet<(u64, String)>,
}

#[derive(Clone, Debug)]
struct Ledger {
    new: NewLedger,
    totals: Sums,
    created: u64,
}

#[derive(Clone, Debug)]
struct Account {
    new: NewAccount,
    /// The present credit limit.
    credit_limit: Option<CreditLimit>,
    sums: Sums,
    /// Sums that the open holds of the account reserve.
    pending: Sums,
    created: u64,
    /// Transfers that moved it, the oldest first.
    moved: Vec<String>,
}

/// A transfer that has its id, posted or refused.
#[derive(Clone, Debug, Default)]
struct Posted {
    item: Item,
    refusal: Option<String>,
    /// The remainder that its refusal has named.
    details: Vec<String>,
    ledger: Option<String>,
    debit: Sums,
    credit: Sums,
    created: u64,
    effect: Effect,
    /// The part of this transfer that later steps can still capture or refund.
    rest: Remainder,
    /// What was left of the earlier transfer before this one.
    was: Remainder,
}

impl Books {
    /// Applies a write at log index `index`. Returns the result of each part.
    pub(crate) fn apply(&mut self, write: &Write, index: u64) -> Vec<Fate> {
        let known = write.under.as_ref().and_then(|key| self.keys.get(key));
        match known {
            Some((what, fates, _)) if *what == write.what => return fates.clone(),
            Some(_) => return vec![Fate::of("idempotency_key_reused"); write.parts()],
            None => {}
        }
        let fates = match &write.what {
            What::Ledger(new) => vec![self.open_ledger(new, index)],
            What::Account(new) => vec![self.open_account(new, index)],
            What::Credit { id, credit_limit } => vec![self.set_credit(id, *credit_limit)],
            What::Transfers(items) => self.post_all(items, index),
        };
        if let Some(key) = &write.under {
            let first = (write.what.clone(), fates.clone(), index);
            self.keys.insert(key.clone(), first);
        }
        fates
    }

    /// Returns the posted sums of an account.
    pub(crate) fn sums_of(&self, id: &str) -> Option<Sums> {
        Some(self.accounts.get(id)?.sums)
    }

    fn open_ledger(&mut self, new: &NewLedger, index: u64) -> Fate {
        if let Some(old) = self.ledgers.get(&new.id) {
            let odd = [
                ("asset", old.new.asset != new.asset),
                ("scale", old.new.scale != new.scale),
            ];
            return existing(&odd, vec![old.totals], old.created);
        }
        let opened = Ledger {
            new: new.clone(),
            totals: Sums::default(),
            created: index,
        };
        self.ledgers.insert(new.id.clone(), opened);
        created(vec![Sums::default()], index)
    }

    fn open_account(&mut self, new: &NewAccount, index: u64) -> Fate {
        if let Some(old) = self.accounts.get(&new.id) {
            let odd = [
                ("ledger", old.new.ledger != new.ledger),
                ("code", old.new.code != new.code),
                (
                    "limits",
                    old.new.limits != new.limits || old.new.credit_limit != new.credit_limit,
                ),
            ];
            return existing(&odd, vec![old.sums], old.created);
        }
        if !self.ledgers.contains_key(&new.ledger) {
            return Fate::of("ledger_not_found");
        }
        let opened = Account {
            credit_limit: new.credit_limit,
            new: new.clone(),
            sums: Sums::default(),
            pending: Sums::default(),
            created: index,
            moved: Vec::new(),
        };
        self.accounts.insert(new.id.clone(), opened);
        created(vec![Sums::default()], index)
    }

    fn set_credit(&mut self, id: &str, credit_limit: CreditLimit) -> Fate {
        let Some(account) = self.accounts.get_mut(id) else {
            return Fate::of("account_not_found");
        };
        account.credit_limit = Some(credit_limit);
        Fate::of(CHANGED)
    }

    /// Transfers in order, each by itself or with its chain.
    fn post_all(&mut self, items: &[Item], index: u64) -> Vec<Fate> {
        let mut fates = Vec::with_capacity(items.len());
        let mut rest = items;
        while !rest.is_empty() {
            let Some(last) = rest.iter().position(|item| !item.linked) else {
                // The batch ends inside the chain.
                fates.extend(vec![Fate::of(CHAIN_FAILED); rest.len() - 1]);
                fates.push(Fate::of("chain_open"));
                break;
            };
            let (chain, after) = rest.split_at(last + 1);
            fates.extend(self.post_chain(chain, index));
            rest = after;
        }
        fates
    }

    /// A chain, which may be a single transfer.
    fn post_chain(&mut self, chain: &[Item], index: u64) -> Vec<Fate> {
        let is_transaction = is_transaction(chain);
        if is_transaction && self.transfers.contains_key(&chain[0].id) {
            return self.repeat(chain);
        }
        let mut fates: Vec<Fate> = Vec::with_capacity(chain.len());
        for (at, item) in chain.iter().enumerate() {
            let fate = self.post(item, index);
            if fate.is_done() {
                fates.push(fate);
                continue;
            }
            // The transfers of a failed chain are removed, the newest first. Earlier ones stay.
            for (done, told) in chain[..at].iter().zip(&mut fates).rev() {
                if told.result == CREATED {
                    self.take_back(&done.id);
                    *told = Fate::of(CHAIN_FAILED);
                }
            }
            for (done, told) in chain[..at].iter().zip(&mut fates) {
                if told.is_done() && !self.transfers.contains_key(&done.id) {
                    *told = Fate::of(CHAIN_FAILED);
                }
            }
            let is_final = self.remember(item, &fate, index);
            if is_final && is_transaction && at > 0 {
                self.remember(&chain[0], &Fate::of(CHAIN_FAILED), index);
            }
            fates.push(fate);
            fates.resize(chain.len(), Fate::of(CHAIN_FAILED));
            break;
        }
        fates
    }

    /// Returns the results of a transaction whose id was already posted or refused.
    fn repeat(&self, chain: &[Item]) -> Vec<Fate> {
        let known = |item: &Item| match self.transfers.get(&item.id) {
            Some(old) => known(old, item),
            None => Fate::of(CHAIN_FAILED),
        };
        let fates: Vec<Fate> = chain.iter().map(known).collect();
        if fates.iter().all(Fate::is_done) {
            return fates;
        }
        let is_cause = |fate: &Fate| !fate.is_done() && fate.result != CHAIN_FAILED;
        let other = || Fate {
            fields: vec!["linked".to_owned()],
            ..Fate::of("exists_with_different_fields")
        };
        let cause = fates.iter().position(is_cause);
        let (place, fate) = cause.map_or_else(|| (0, other()), |at| (at, fates[at].clone()));
        let mut told = vec![Fate::of(CHAIN_FAILED); chain.len()];
        told[place] = fate;
        told
    }

    fn post(&mut self, item: &Item, index: u64) -> Fate {
        if item.amount == 0 && item.of.is_none() && !item.sweep {
            return Fate::of("amount_must_not_be_zero");
        }
        if let Some(old) = self.transfers.get(&item.id) {
            return known(old, item);
        }
        let (ledger, effect, debit, credit) = match self.allows(item) {
            Ok(allowed) => allowed,
            Err(fate) => return fate,
        };
        let totals = &mut self.ledgers.get_mut(&ledger).expect("of an account").totals;
        *totals = Sums(totals.0 + effect.moved, totals.1 + effect.moved);
        for (id, sums) in [(&item.from, debit), (&item.to, credit)] {
            let account = self.accounts.get_mut(id).expect("looked at before");
            account.sums = sums;
            account.moved.extend(item.moves().then(|| item.id.clone()));
        }
        self.reserve(item, effect.held, effect.released);
        let earlier = item.of.as_ref().and_then(|of| self.transfers.get_mut(of));
        let was = earlier.map_or_else(Default::default, |earlier| {
            std::mem::replace(&mut earlier.rest, effect.rest)
        });
        let end_ns = item.lasts_ns().map(|lasts| self.time_ns + lasts);
        let hold = item.of.as_ref().unwrap_or(&item.id);
        self.ends
            .extend(end_ns.map(|ends_ns| (ends_ns, hold.clone())));
        let posted = Posted {
            item: item.clone(),
            refusal: None,
            details: Vec::new(),
            ledger: Some(ledger),
            debit,
            credit,
            created: index,
            effect,
            rest: Remainder {
                left: effect.amount,
                ended: None,
                ends_ns: end_ns.unwrap_or(0),
            },
            was,
        };
        self.transfers.insert(item.id.clone(), posted);
        created(vec![debit, credit], index)
    }

    /// Returns the ledger, the effect and the new sums of both accounts, or the refusal.
    fn allows(&self, item: &Item) -> Result<(String, Effect, Sums, Sums), Fate> {
        if item.from == item.to {
            return Err(Fate::of("accounts_must_differ"));
        }
        let from = self.accounts.get(&item.from);
        let from = from.ok_or_else(|| Fate::of("debit_account_not_found"))?;
        let to = self.accounts.get(&item.to);
        let to = to.ok_or_else(|| Fate::of("credit_account_not_found"))?;
        if from.new.ledger != to.new.ledger {
            return Err(Fate::of("ledger_mismatch"));
        }
        let mut amount = item.amount;
        if item.sweep {
            let credit = from
                .credit_limit
                .filter(|_| item.spendable)
                .unwrap_or_default();
            let available = (from.sums.1 + credit.0).saturating_sub(from.sums.0 + from.pending.0);
            if available == 0 {
                return Err(refusal("exceeds_credits", from.sums, to.sums));
            }
            if amount == 0 || amount > available {
                amount = available;
            }
        }
        let effect = self.effect(item, amount)?;
        let totals = self.ledgers[&from.new.ledger].totals;
        let overflow = || Fate::of("amount_overflow");
        let plus = |sum: u128| sum.checked_add(effect.moved).ok_or_else(overflow);
        let debit = Sums(plus(from.sums.0)?, from.sums.1);
        let credit = Sums(to.sums.0, plus(to.sums.1)?);
        plus(totals.0)?;
        // Held money counts as if it had moved.
        let counted = |sum: u128, held: u128| {
            let held = (held + effect.held).checked_sub(effect.released);
            held.and_then(|held| sum.checked_add(held))
                .ok_or_else(overflow)
        };
        let debits = counted(debit.0, from.pending.0)?;
        let credits = counted(credit.1, to.pending.1)?;
        // A hold was within the limits when it began, so a lowered credit limit stops only the steps that go beyond it.
        let is_too_much = |debt: u128, account: &Account| {
            effect.moved + effect.held > effect.released
                && debt > account.credit_limit.unwrap_or_default().0
        };
        if from.new.limits & DEBITS_LIMITED != 0
            && is_too_much(debits.saturating_sub(debit.1), from)
        {
            return Err(refusal("exceeds_credits", from.sums, to.sums));
        }
        if to.new.limits & CREDITS_LIMITED != 0 && is_too_much(credits.saturating_sub(credit.0), to)
        {
            return Err(refusal("exceeds_debits", from.sums, to.sums));
        }
        Ok((from.new.ledger.clone(), effect, debit, credit))
    }

    fn take_back(&mut self, id: &str) {
        let Some(posted) = self.transfers.remove(id) else {
            return;
        };
        let Effect {
            moved: amount,
            held,
            released,
            ..
        } = posted.effect;
        self.reserve(&posted.item, released, held);
        let earlier = posted.item.of.as_ref();
        if let Some(earlier) = earlier.and_then(|of| self.transfers.get_mut(of)) {
            earlier.rest = posted.was;
        }
        if let Some(ledger) = posted.ledger.and_then(|id| self.ledgers.get_mut(&id)) {
            ledger.totals = Sums(ledger.totals.0 - amount, ledger.totals.1 - amount);
        }
        for (account, sums) in [
            (&posted.item.from, Sums(amount, 0)),
            (&posted.item.to, Sums(0, amount)),
        ] {
            let account = self.accounts.get_mut(account).expect("it moved it");
            account.sums = Sums(account.sums.0 - sums.0, account.sums.1 - sums.1);
            if posted.item.moves() {
                account.moved.pop();
            }
        }
    }

    /// Stores a refusal under the id if the state caused it. Returns true in that case.
    fn remember(&mut self, item: &Item, why: &Fate, index: u64) -> bool {
        let exceeds_hold = item.kind == Some(Kind::Capture) && why.result == "exceeds_remaining";
        let is_remembered = exceeds_hold || REMEMBERED.contains(&why.result.as_str());
        if !is_remembered || self.transfers.contains_key(&item.id) {
            return false;
        }
        let of = |id: &str| self.accounts.get(id);
        let (from, to) = (of(&item.from), of(&item.to));
        let sums = |account: Option<&Account>| account.map(|a| a.sums).unwrap_or_default();
        let refused = Posted {
            item: item.clone(),
            refusal: Some(why.result.clone()),
            details: why.fields.clone(),
            ledger: from.and(to).map(|account| account.new.ledger.clone()),
            debit: sums(from),
            credit: sums(to),
            created: index,
            effect: Effect {
                amount: if item.sweep { 0 } else { item.amount },
                ..Effect::default()
            },
            ..Posted::default()
        };
        self.transfers.insert(item.id.clone(), refused);
        true
    }
}

fn created(sums: Vec<Sums>, index: u64) -> Fate {
    Fate {
        sums,
        made_at: Some(index),
        ..Fate::of(CREATED)
    }
}

/// A refusal for a limit names the sums of that account, including earlier transfers of the chain.
fn refusal(code: &str, debit: Sums, credit: Sums) -> Fate {
    let sums = match code {
        "exceeds_credits" => vec![debit],
        "exceeds_debits" => vec![credit],
        _ => Vec::new(),
    };
    Fate {
        sums,
        ..Fate::of(code)
    }
}

/// Returns the result for an id that exists with the same fields or with different ones.
fn existing(odd: &[(&str, bool)], sums: Vec<Sums>, made_at: u64) -> Fate {
    let fields = odd.iter().filter(|(_, is_odd)| *is_odd);
    let fields: Vec<String> = fields.map(|(name, _)| (*name).to_owned()).collect();
    match fields.is_empty() {
        true => Fate {
            sums,
            made_at: Some(made_at),
            ..Fate::of(EXISTS)
        },
        false => Fate {
            fields,
            ..Fate::of("exists_with_different_fields")
        },
    }
}

/// The answer to a transfer whose id is taken.
fn known(old: &Posted, new: &Item) -> Fate {
    let Item {
        from,
        to,
        amount,
        code,
        linked,
        metadata,
        ..
    } = &old.item;
    let odd = [
        ("code", *code != new.code),
        ("debit_account", *from != new.from),
        ("credit_account", *to != new.to),
        (
            "amount",
            (*amount, old.item.sweep, old.item.change) != (new.amount, new.sweep, new.change),
        ),
        ("metadata", *metadata != new.metadata),
        ("linked", *linked != new.linked),
        ("kind", old.item.kind != new.kind),
        ("of", old.item.of != new.of),
        ("keep", old.item.keep != new.keep),
        ("expires_in", old.item.expires_in != new.expires_in),
    ];
    let fate = existing(&odd, vec![old.debit, old.credit], old.created);
    match &old.refusal {
        Some(code) if fate.is_done() => Fate {
            fields: old.details.clone(),
            ..refusal(code, old.debit, old.credit)
        },
        _ => fate,
    }
}

/// Returns true if the result and the details that the response gives match `fate`, apart from the sums.
pub(crate) fn tells(answered: &Fate, fate: &Fate) -> bool {
    answered.result == fate.result
        && (answered.fields.is_empty() || answered.fields == fate.fields)
        && (answered.made_at.is_none() || answered.made_at == fate.made_at)
}

// The expected answers to reads of the ledger.

impl Books {
    /// The answer at log index `index`.
    pub(crate) fn look(&self, look: &Look, index: u64) -> Seen {
        let seen = match look {
            Look::ShowLedger(id) => self.ledgers.get(id).map(|ledger| Seen::Ledger {
                asset: ledger.new.asset.clone(),
                scale: ledger.new.scale,
                totals: ledger.totals,
                created: ledger.created,
            }),
            Look::ShowAccount(id) => self.accounts.get(id).map(|a| Seen::Account(row(a))),
            Look::ShowPast(past) => self.accounts.get(&past.account).map(|account| {
                Seen::Account(AccountRow {
                    new: NewAccount {
                        credit_limit: None,
                        ..account.new.clone()
                    },
                    pending: Sums::default(),
                    available: None,
                    ..row(account)
                })
            }),
            Look::ShowTransfer(id) => {
                let posted = self.transfers.get(id);
                posted.map(|posted| Seen::Transfer(transfer(posted)))
            }
            Look::ShowKey(key) => self.held(key),
            Look::Trial(id) => self.trial(id),
            Look::ListLedgers => Some(Seen::Ledgers(self.ledgers.values().map(ledger).collect())),
            Look::ListAccounts(list) => Some(self.accounts_of(list)),
            Look::ListTransfers(list) => self.transfers_of(list, index),
        };
        seen.unwrap_or(Seen::Absent)
    }

    /// The kept result of a write: its outcomes, and the places of its transfers.
    fn held(&self, key: &str) -> Option<Seen> {
        let (what, fates, written) = self.keys.get(key)?;
        let has_places = matches!(what, What::Transfers(_));
        let fates = fates.iter().map(|fate| Fate {
            made_at: fate.made_at.filter(|_| has_places),
            ..Fate::of(&fate.result)
        });
        Some(Seen::Key {
            written: *written,
            fates: fates.collect(),
        })
    }

    fn trial(&self, id: &str) -> Option<Seen> {
        let totals = self.ledgers.get(id)?.totals;
        let of = self.accounts.values().filter(|a| a.new.ledger == id);
        let (mut accounts, mut summed) = (0, Sums::default());
        for account in of {
            accounts += 1;
            summed = Sums(summed.0 + account.sums.0, summed.1 + account.sums.1);
        }
        Some(Seen::Trial {
            accounts,
            totals,
            summed,
            // The rules keep every ledger balanced.
            balanced: true,
        })
    }

    fn accounts_of(&self, list: &Accounts) -> Seen {
        let after = list.after.as_deref().unwrap_or_default();
        let all = self.accounts.values().filter(|account| {
            account.new.ledger == list.ledger
                && account.new.id.as_str() > after
                && list.code.is_none_or(|code| code == account.new.code)
        });
        let mut rows: Vec<AccountRow> = all.take(list.limit + 1).map(row).collect();
        let more = rows.len() > list.limit;
        rows.truncate(list.limit);
        Seen::Accounts { rows, more }
    }

    fn transfers_of(&self, list: &Transfers, index: u64) -> Option<Seen> {
        let moved = &self.accounts.get(&list.account)?.moved;
        let wanted = |id: &&String| {
            let item = &self.transfers[*id].item;
            let side = match list.side.as_str() {
                "debit" => item.from == list.account,
                "credit" => item.to == list.account,
                _ => true,
            };
            side && list.code.is_none_or(|code| code == item.code)
        };
        let room = list.limit * list.pages;
        let show = |id: &String| transfer(&self.transfers[id]);
        let mut wanted: Vec<&String> = moved.iter().filter(wanted).collect();
        if list.newest_first {
            wanted.reverse();
        }
        let shown = wanted.into_iter().take(room + 1).map(show);
        let mut rows: Vec<TransferRow> = shown.collect();
        let more = rows.len() > room;
        rows.truncate(room);
        let pages = rows.len().div_ceil(list.limit).max(1);
        Some(Seen::Transfers {
            rows,
            more,
            indexes: vec![index; pages],
        })
    }
}

fn ledger(ledger: &Ledger) -> LedgerRow {
    LedgerRow {
        new: ledger.new.clone(),
        totals: ledger.totals,
        created: ledger.created,
    }
}

fn row(account: &Account) -> AccountRow {
    let Sums(debits, credits) = account.sums;
    // A loan or a cash box grows by debits, everything else by credits.
    let grows_by_debits =
        account.new.limits & (CREDITS_LIMITED | DEBITS_LIMITED) == CREDITS_LIMITED;
    let (plus, minus) = match grows_by_debits {
        true => (debits, credits),
        false => (credits, debits),
    };
    let sign = if plus < minus { "-" } else { "" };
    AccountRow {
        new: NewAccount {
            credit_limit: account.credit_limit,
            ..account.new.clone()
        },
        sums: account.sums,
        balance: format!("{sign}{}", plus.abs_diff(minus)),
        pending: account.pending,
        available: steps::available(account.sums, account.pending, grows_by_debits),
        created: account.created,
    }
}

fn transfer(posted: &Posted) -> TransferRow {
    TransferRow {
        item: Item {
            amount: posted.effect.amount,
            ..posted.item.shown()
        },
        held: match (&posted.refusal, posted.item.kind) {
            (None, Some(Kind::Hold)) => Some(format!(
                "{} {}",
                posted.rest.ended.unwrap_or("held"),
                posted.rest.left
            )),
            (None, Some(Kind::Adjust)) => Some(format!(
                "adjusted {} {}",
                posted.was.left, posted.effect.rest.left
            )),
            (None, Some(Kind::Void)) => Some("voided ".to_owned()),
            _ => None,
        },
        refusal: posted.refusal.clone(),
        ledger: posted.ledger.clone(),
        debit: posted.debit,
        credit: posted.credit,
        created: posted.created,
    }
}
