//! Holds, refunds and transactions, from the answers alone: what clients asked for, what they were told, and the transfers that the
//! accounts list in the end. [`super::log_oracle`] checks the same against the log.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::books::{
    Fate, Item, Kind, Look, Seen, TransferRow, What, Write, is_transaction,
};
use crate::history::{Answer, Call, Operation};
use crate::run::Evidence;

use super::{Checker, Fact, Limits, Verdict};

/// Captures and refunds never exceed their payment.
pub(crate) const CHECKER: Checker = Checker {
    name: "shop",
    says: "no step exceeds its payment, nothing held is spent, no credit limit is passed, no hold ends early, and no transaction is half done or half refunded",
    check,
};

/// The most by which a hold can end early, in nanoseconds. A leader's clock counts if it differs from the others by no more than 5 s
/// (`clock_tolerance`), so it can be behind by that when the hold begins, and ahead when it ends.
const CLOCKS_DIFFER_NS: u64 = 10_000_000_000;

/// A transfer that was asked for.
struct Asked<'a> {
    by: &'a Operation,
    item: &'a Item,
    /// True if an answer says that the transfer was posted.
    is_done: bool,
}

fn check(evidence: &Evidence, _: &Limits) -> Verdict {
    let operations = &evidence.history.operations;
    let start = evidence.history.final_phase().unwrap_or(u64::MAX);
    // A follower may still be behind. Its list then lacks the newest transfers.
    let newest = operations.iter().filter_map(|by| by.log_index).max();
    let mut asked: BTreeMap<&str, Asked<'_>> = BTreeMap::new();
    for by in operations {
        for (item, fate) in parts(by) {
            let is_done = fate.is_some_and(Fate::is_done);
            let known = asked.entry(&item.id).or_insert(Asked { by, item, is_done });
            known.is_done |= is_done;
        }
    }
    let credit = highest_credit_limits(operations);
    let mut facts: Vec<Fact> = operations
        .iter()
        .flat_map(|read| overspent(read, &credit))
        .collect();
    facts.extend(operations.iter().flat_map(overswept));
    facts.extend(operations.iter().flat_map(|by| ended_early(by, &asked)));
    let lists = operations.iter().filter_map(|read| match read.answer()? {
        Answer::Seen(seen) if read.invoked.index > start && read.applied >= newest => {
            match (&read.call, seen.as_ref()) {
                (
                    Call::Look(Look::ListTransfers(list)),
                    Seen::Transfers {
                        rows, more: false, ..
                    },
                ) => Some((read, list.account.as_str(), rows)),
                _ => None,
            }
        }
        _ => None,
    });
    let mut rows: BTreeMap<&str, &TransferRow> = BTreeMap::new();
    let mut listed: BTreeSet<&str> = BTreeSet::new();
    let mut last = None;
    for (read, account, list) in lists {
        let mut seen = BTreeSet::new();
        let twice = list.iter().find(|row| !seen.insert(&row.item.id));
        facts.extend(twice.map(|row| {
            Fact::new(format!("{}: {} is there twice", read.told(), row.item.id)).about([read])
        }));
        rows.extend(list.iter().map(|row| (row.item.id.as_str(), row)));
        listed.insert(account);
        last = Some(read);
    }
    if let Some(last) = last {
        let list = Listed {
            asked: &asked,
            rows,
            accounts: listed,
            last,
        };
        facts.extend(list.lost());
        facts.extend(list.exceeded());
        let refunds = list.sums(Kind::Refund);
        facts.extend(operations.iter().filter_map(|by| list.half(by, &refunds)));
    }
    let is_step = |asked: &&Asked<'_>| asked.is_done && asked.item.kind.is_some();
    Verdict::of(asked.values().filter(is_step).count(), facts)
}

/// The transfers of a write.
fn items(operation: &Operation) -> &[Item] {
    match &operation.call {
        Call::Book(Write {
            what: What::Transfers(items),
            ..
        }) => items,
        _ => &[],
    }
}

/// The transfers of a write, each with its answer.
fn parts(operation: &Operation) -> impl Iterator<Item = (&Item, Option<&Fate>)> {
    let fates = match operation.answer() {
        Some(Answer::Fates(fates)) => fates.as_slice(),
        _ => &[],
    };
    let fates = fates.iter().map(Some).chain(std::iter::repeat(None));
    items(operation).iter().zip(fates)
}

/// The highest credit limit that was requested for each account. Only the log shows which one was
/// valid for a transfer.
fn highest_credit_limits(operations: &[Operation]) -> BTreeMap<&str, u128> {
    let mut highest = BTreeMap::new();
    for operation in operations {
        let Call::Book(write) = &operation.call else {
            continue;
        };
        let (id, limit) = match &write.what {
            What::Account(new) => (&new.id, new.credit_limit.unwrap_or_default()),
            What::Credit { id, credit_limit } => (id, *credit_limit),
            What::Ledger(_) | What::Transfers(_) => continue,
        };
        let known = highest.entry(id.as_str()).or_default();
        *known = limit.0.max(*known);
    }
    highest
}

/// Sweeps that have left their debit account below zero, although they may not use its credit limit.
fn overswept(by: &Operation) -> impl Iterator<Item = Fact> {
    parts(by).filter_map(move |(item, fate)| {
        let after = fate
            .filter(|fate| item.sweep && !item.spendable && fate.is_done())?
            .sums
            .first()?;
        let what = || format!("{}: {} took more than was there", by.told(), item.id);
        (after.0 > after.1).then(|| Fact::new(what()).about([by]))
    })
}

/// Accounts with a limit that have spent or held more than they had, together with their `credit`.
fn overspent(read: &Operation, credit: &BTreeMap<&str, u128>) -> Vec<Fact> {
    let rows = match read.answer() {
        Some(Answer::Seen(seen)) => match seen.as_ref() {
            Seen::Account(row) => std::slice::from_ref(row),
            Seen::Accounts { rows, .. } => rows.as_slice(),
            _ => &[],
        },
        _ => &[],
    };
    let free = |row: &crate::history::books::AccountRow| {
        row.available.clone().unwrap_or_else(|| row.balance.clone())
    };
    let odd = rows.iter().filter(|row| {
        let debt = free(row)
            .strip_prefix('-')
            .map_or(0, |debt| debt.parse().unwrap_or(u128::MAX));
        row.new.limits != 0 && debt > credit.get(row.new.id.as_str()).copied().unwrap_or(0)
    });
    let fact = odd.map(|row| {
        let what = format!(
            "{}: {} has {} available",
            read.told(),
            row.new.id,
            free(row)
        );
        Fact::new(what).about([read])
    });
    fact.collect()
}

/// The requested adjustments of a hold, whatever their outcome.
fn adjustments<'a>(
    hold: &str,
    asked: &BTreeMap<&str, Asked<'a>>,
) -> impl Iterator<Item = &'a Item> {
    let items = asked.values().map(|asked| asked.item);
    items.filter(move |item| item.kind == Some(Kind::Adjust) && item.of.as_deref() == Some(hold))
}

/// Holds that an answer calls expired before their time.
fn ended_early(read: &Operation, asked: &BTreeMap<&str, Asked<'_>>) -> Vec<Fact> {
    let mut ended: Vec<&str> = Vec::new();
    for (item, fate) in parts(read) {
        let has_expired = fate.is_some_and(|fate| fate.fields == ["expired"]);
        ended.extend(item.of.as_deref().filter(|_| has_expired));
    }
    if let Some(Answer::Seen(seen)) = read.answer()
        && let Seen::Transfer(row) = seen.as_ref()
        && row
            .held
            .as_ref()
            .is_some_and(|held| held.starts_with("expired"))
    {
        ended.push(&row.item.id);
    }
    let early = ended.into_iter().filter_map(|id| {
        let hold = asked.get(id)?;
        let lasted = read.ended?.time.checked_sub(hold.by.invoked.time)?;
        // An adjustment comes after its hold, so the hold lasts at least as long as that says.
        let lasts = adjustments(id, asked)
            .chain([hold.item])
            .filter_map(Item::lasts_ns);
        let due = lasts.min().unwrap_or(u64::MAX);
        let is_early = lasted.saturating_add(CLOCKS_DIFFER_NS) < due;
        let what = || {
            format!(
                "{}: {id} ended after {} ms",
                read.told(),
                lasted / 1_000_000
            )
        };
        is_early.then(|| Fact::new(what()).about([read, hold.by]))
    });
    early.collect()
}

/// The transfers that moved accounts, as these list them in the end.
struct Listed<'a> {
    asked: &'a BTreeMap<&'a str, Asked<'a>>,
    rows: BTreeMap<&'a str, &'a TransferRow>,
    /// Accounts whose whole list was read.
    accounts: BTreeSet<&'a str>,
    last: &'a Operation,
}

impl Listed<'_> {
    /// Returns true if one of the lists must contain `item` after it was posted.
    fn shows(&self, item: &Item) -> bool {
        item.moves()
            && [&item.from, &item.to]
                .iter()
                .any(|id| self.accounts.contains(id.as_str()))
    }

    /// Returns the acknowledged transfers that no list contains.
    fn lost(&self) -> Vec<Fact> {
        let done = self
            .asked
            .values()
            .filter(|one| one.is_done && self.shows(one.item));
        let lost = done.filter(|one| !self.rows.contains_key(one.item.id.as_str()));
        let fact = |one: &Asked<'_>| {
            let what = format!("{}: no account lists {}", one.by.told(), one.item.id);
            Fact::new(what).about([one.by, self.last])
        };
        lost.map(fact).collect()
    }

    /// The sums of all steps of a kind that name the same transfer. Captures with excess have no bound, and are left out.
    fn sums(&self, kind: Kind) -> BTreeMap<&str, u128> {
        let mut sums = BTreeMap::new();
        for row in self
            .rows
            .values()
            .filter(|row| row.item.kind == Some(kind) && !row.item.excess)
        {
            let of = row.item.of.as_deref().unwrap_or_default();
            *sums.entry(of).or_default() += row.item.amount;
        }
        sums
    }

    /// Holds of which more was captured, and payments of which more was refunded.
    fn exceeded(&self) -> Vec<Fact> {
        let holds = self
            .sums(Kind::Capture)
            .into_iter()
            .filter_map(|(id, sum)| {
                // The request for a sweep without a maximum has no amount.
                let hold = self.asked.get(id).filter(|hold| hold.item.amount > 0)?;
                // Only the log shows what each adjustment has added. It is no more than its amount.
                let raises = adjustments(id, self.asked)
                    .filter(|item| item.change.is_none_or(|change| change.0 > 0));
                Some((
                    id,
                    sum,
                    hold.item.amount + raises.map(|item| item.amount).sum::<u128>(),
                ))
            });
        let payments = self.sums(Kind::Refund).into_iter().filter_map(|(id, sum)| {
            let paid = self.rows.get(id)?;
            Some((id, sum, paid.item.amount))
        });
        let odd = holds.chain(payments).filter(|(_, sum, due)| sum > due);
        let fact = odd.map(|(id, sum, due)| {
            let what = format!("steps of {id} moved {sum}, but it is of {due}");
            Fact::new(what).about(self.asked.get(id).map(|asked| asked.by))
        });
        fact.collect()
    }

    /// Returns a fact if the transaction `by` is not complete: a posting is missing, or the refund of a whole payment left something of it.
    fn half(&self, by: &Operation, refunds: &BTreeMap<&str, u128>) -> Option<Fact> {
        let items = items(by);
        if !is_transaction(items) {
            return None;
        }
        let is_there = |item: &&Item| self.rows.contains_key(item.id.as_str());
        let moved: Vec<&Item> = items.iter().filter(|item| self.shows(item)).collect();
        let there = moved.iter().copied().filter(|item| is_there(item)).count();
        if there != 0 && there != moved.len() {
            let what = format!("{}: {there} of {} postings", by.told(), moved.len());
            return Some(Fact::new(what).about([by]));
        }
        let all = moved.iter().filter(|item| there > 0 && item.amount == 0);
        let mut left = all
            .filter(|item| item.kind == Some(Kind::Refund))
            .filter(|item| {
                let of = item.of.as_deref().unwrap_or_default();
                let paid = self.rows.get(of).map(|paid| paid.item.amount);
                paid != refunds.get(of).copied()
            });
        let item = left.next()?;
        let what = format!("{}: {} leaves something of its payment", by.told(), item.id);
        Some(Fact::new(what).about([by]))
    }
}
