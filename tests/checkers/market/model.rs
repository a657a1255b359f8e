//! The rules of `docs/payments.md` and `docs/bookkeeping.md`, with small signed numbers. A
//! transaction is tried on a copy of the sums, and reports add up all postings.

use std::collections::BTreeMap;

use super::{
    ACCOUNTS, Deal, Kind, Order, Posting, Receipt, Role, Side, Subject, Transaction, posting_id,
};

/// The debits and the credits of each account that has any.
pub type Sums = BTreeMap<String, [i64; 2]>;

const SIDES: [Side; 2] = [Side::Debits, Side::Credits];
/// The refusal for the limit of each side. Only these two use up an id.
const EXCEEDS: [&str; 2] = ["exceeds_credits", "exceeds_debits"];

/// The state of the marketplace.
#[derive(Clone, Debug, Default)]
pub struct Market {
    used_ids: BTreeMap<String, Used>,
    /// How much of each posting was captured, voided or refunded.
    taken: BTreeMap<String, i64>,
    /// How far each account is beyond its limit, with its holds. Below zero, it has room.
    excess: BTreeMap<String, i64>,
    frozen: BTreeMap<String, Vec<Side>>,
    first_open_date: String,
}

#[derive(Clone, Debug)]
struct Used {
    request: Transaction,
    receipt: Receipt,
    /// The date after all changes.
    date: String,
}

/// A posting that is not accepted yet.
#[derive(Clone)]
struct Draft {
    posting: Posting,
    earlier: Option<Posting>,
    /// For a part, the accounts of its payment, unless that has nothing to move.
    payment: Option<[String; 2]>,
}

impl Market {
    /// Executes `deal`.
    pub fn apply(&mut self, deal: &Deal) -> Receipt {
        match deal {
            Deal::Post(request) => return self.post_once(request),
            Deal::Freeze(account, sides) => {
                drop(self.frozen.insert(account.clone(), sides.clone()))
            }
            Deal::Close(date) => self.first_open_date = date.max(&self.first_open_date).clone(),
            Deal::Redate { id, date } => {
                let used = self.used_ids.get_mut(id).ok_or("transfer_not_found")?;
                if *date != used.date && *date.min(&used.date) < self.first_open_date {
                    return Err("date_closed".to_owned());
                }
                used.date.clone_from(date);
            }
        }
        Ok(Vec::new())
    }

    /// Returns the request that has used up `id`.
    pub fn request(&self, id: &str) -> Option<&Transaction> {
        self.used_ids.get(id).map(|used| &used.request)
    }

    /// Returns the first date that is not closed. It is empty before the first close.
    pub fn first_open_date(&self) -> &str {
        &self.first_open_date
    }

    /// Adds up the postings whose date `counts`.
    pub fn sums(&self, counts: impl Fn(&str) -> bool) -> Sums {
        let mut sums = BTreeMap::<&str, [i64; 2]>::new();
        let counted = self.used_ids.values().filter(|used| counts(&used.date));
        for posting in counted
            .flat_map(|used| used.receipt.iter().flatten())
            .filter(|posting| posting.kind.moves())
        {
            for (side, account) in posting.accounts.iter().enumerate() {
                sums.entry(account).or_default()[side] += posting.amount;
            }
        }
        sums.into_iter()
            .map(|(account, sums)| (account.to_owned(), sums))
            .collect()
    }

    /// Returns the payments that `order` is about, each followed by the parts that it has so far.
    pub fn payments(&self, order: &Order) -> Vec<Vec<Posting>> {
        let (id, name) = match &order.subject {
            Subject::New(name, accounts) => {
                return vec![vec![Posting {
                    name: Some(name.clone()),
                    accounts: accounts.clone(),
                    ..Posting::default()
                }]];
            }
            Subject::Earlier(id, name) => (id, name),
        };
        let all = self
            .used_ids
            .get(id)
            .into_iter()
            .flat_map(|used| used.receipt.iter().flatten());
        let all = Vec::from_iter(
            all.filter(|posting| !order.keep_fee || posting.role != Some(Role::Fee))
                .cloned(),
        );
        if let Some(fee) = all
            .iter()
            .find(|posting| posting.role == Some(Role::Fee) && posting.name == *name)
        {
            return vec![vec![fee.clone()]];
        }
        let payments = all.chunk_by(|_, next| next.role.is_some());
        payments
            .filter(|payment| name.is_none() || payment[0].name == *name)
            .map(<[_]>::to_vec)
            .collect()
    }

    fn post_once(&mut self, request: &Transaction) -> Receipt {
        match self.used_ids.get(&request.id) {
            Some(used) if used.request == *request => return used.receipt.clone(),
            Some(_) => return Err("exists_with_different_fields".to_owned()),
            None => {}
        }
        let receipt = self.post(request);
        if receipt
            .as_ref()
            .err()
            .is_none_or(|code| EXCEEDS.contains(&code.as_str()))
        {
            let used = Used {
                request: request.clone(),
                receipt: receipt.clone(),
                date: request.date.clone(),
            };
            self.used_ids.insert(request.id.clone(), used);
        }
        receipt
    }

    /// No two orders of `request` may refer to the same posting.
    fn post(&mut self, request: &Transaction) -> Receipt {
        let (mut excess, mut accepted) = (self.excess.clone(), Vec::new());
        for order in &request.orders {
            let mut group = Vec::new();
            for payment in self.payments(order) {
                group.extend(self.drafts(order, &payment)?);
            }
            if order.kind.moves() && request.date < self.first_open_date {
                return Err("date_closed".to_owned());
            }
            let left = group.first().map_or(Some(0), |first| {
                first.earlier.as_ref().map(|earlier| self.left(earlier))
            });
            match left {
                Some(0) if order.kind != Kind::Refund => return Err("hold_ended".to_owned()),
                Some(left) if left < order.amount.unwrap_or(1) => {
                    return Err("exceeds_remaining".to_owned());
                }
                _ => {}
            }
            if !order.force && order.kind != Kind::Void {
                self.check_accounts(&group, &excess)?;
            }
            for (account, limit) in ACCOUNTS {
                *excess.entry(account.to_owned()).or_default() += limit.map_or(0, |side| {
                    burden(&group, account, side) - relief(&group, account, side)
                });
            }
            accepted.extend(group);
        }
        self.excess = excess;
        let accept = |(place, draft): (usize, Draft)| {
            if let Some(earlier) = draft.earlier {
                *self.taken.entry(earlier.id).or_default() += draft.posting.amount;
            }
            Posting {
                id: posting_id(&request.id, place),
                ..draft.posting
            }
        };
        Ok(accepted.into_iter().enumerate().map(accept).collect())
    }

    fn left(&self, posting: &Posting) -> i64 {
        posting.amount - self.taken.get(&posting.id).unwrap_or(&0)
    }

    /// Returns what `order` posts for one result of [`Market::payments`].
    fn drafts(&self, order: &Order, earlier: &[Posting]) -> Result<Vec<Draft>, &'static str> {
        let step = |earlier: &Posting, amount| {
            let mut posting = Posting {
                kind: order.kind,
                amount,
                forced: order.force,
                ..earlier.clone()
            };
            if order.kind == Kind::Refund {
                posting.accounts.reverse();
            }
            let earlier = matches!(order.subject, Subject::Earlier(..)).then(|| earlier.clone());
            Draft {
                posting,
                earlier,
                payment: None,
            }
        };
        let (whole, left) = (earlier[0].amount, self.left(&earlier[0]));
        let amount = order.amount.unwrap_or(left);
        let mut drafts = vec![step(&earlier[0], amount)];
        let payment = (amount > 0).then(|| drafts[0].posting.accounts.clone());
        for (place, part) in earlier.iter().enumerate().skip(1) {
            let returned = |refunded| returned(&earlier[place..], refunded, whole);
            let due = order.amount.map_or(part.amount, |amount| {
                returned(whole - left + amount) - returned(whole - left)
            });
            drafts.push(Draft {
                payment: payment.clone(),
                ..step(part, due.min(self.left(part)))
            });
        }
        // What the shares so far still have to get, in hundredths of a minor unit.
        let (mut owed, mut rest) = (0, amount);
        for part in if amount > 0 {
            order.parts.as_slice()
        } else {
            &[]
        } {
            owed += amount * part.percent;
            let units = (owed + if part.rounds_up { 99 } else { 0 }) / 100;
            owed -= units * 100;
            rest -= units + part.fixed;
            let posting = Posting {
                accounts: [earlier[0].accounts[1].clone(), part.account.clone()],
                amount: units + part.fixed,
                name: part.name(&earlier[0]),
                role: Some(part.role),
                forced: order.force,
                ..Posting::default()
            };
            drafts.push(Draft {
                posting,
                earlier: None,
                payment: payment.clone(),
            });
        }
        drafts.retain(|draft| draft.posting.amount > 0);
        if rest < 0 {
            Err("parts_exceed_payment")
        } else {
            Ok(drafts)
        }
    }

    /// Returns the refusal of the first posting in `group` that meets a freeze or a limit.
    fn check_accounts(
        &self,
        group: &[Draft],
        excess: &BTreeMap<String, i64>,
    ) -> Result<(), &'static str> {
        let is_burdened =
            |account: &str, side| burden(group, account, side) > relief(group, account, side);
        for (place, draft) in group.iter().enumerate() {
            let sides = || draft.posting.accounts.iter().zip(SIDES);
            for (account, side) in sides() {
                let is_shared = draft
                    .payment
                    .as_ref()
                    .is_some_and(|payment| payment[1 - side as usize] == *account);
                let passes_through = is_shared && !is_burdened(account, side);
                if !passes_through
                    && self
                        .frozen
                        .get(account)
                        .is_some_and(|frozen| frozen.contains(&side))
                {
                    return Err("account_frozen");
                }
            }
            for (account, side) in sides() {
                let room = relief(group, account, side) - excess.get(account).unwrap_or(&0);
                if draft.posting.kind != Kind::Capture
                    && ACCOUNTS.contains(&(account.as_str(), Some(side)))
                    && is_burdened(account, side)
                    && burden(&group[..=place], account, side) > room
                {
                    return Err(EXCEEDS[side as usize]);
                }
            }
        }
        Ok(())
    }
}

/// Returns what `drafts` add to one side of an account. Held money counts from its hold on.
fn burden(drafts: &[Draft], account: &str, side: Side) -> i64 {
    let postings = drafts.iter().map(|draft| &draft.posting);
    let own = postings.filter(|posting| posting.accounts[side as usize] == account);
    own.map(|posting| match posting.kind {
        Kind::Transfer | Kind::Hold | Kind::Refund => posting.amount,
        Kind::Capture => 0,
        Kind::Void => -posting.amount,
    })
    .sum()
}

/// Returns what `drafts` move on the side opposite to `side`.
fn relief(drafts: &[Draft], account: &str, side: Side) -> i64 {
    let postings = drafts.iter().map(|draft| &draft.posting);
    let own = postings
        .filter(|posting| posting.kind.moves() && posting.accounts[1 - side as usize] == account);
    own.map(|posting| posting.amount).sum()
}

/// Returns how many of the first `refunded` units of a payment of `whole` come from `parts[0]`.
///
/// The units are offered one by one, first to the last part. A part takes a unit whenever it has
/// earned a whole one. A part for which the later ones leave too little just gets its fraction.
fn returned(parts: &[Posting], refunded: i64, whole: i64) -> i64 {
    let room = parts[1..].iter().rev().fold(whole, |room, part| {
        if part.amount <= room {
            room - part.amount
        } else {
            room
        }
    });
    if parts[0].amount > room {
        return parts[0].amount * refunded.min(whole) / whole;
    }
    let (mut earned, mut count) = (vec![0; parts.len()], 0);
    for _ in 0..refunded.min(whole) {
        let mut pool = whole;
        for (place, part) in parts.iter().enumerate().rev() {
            if part.amount > pool {
                continue;
            }
            earned[place] += part.amount;
            if earned[place] >= pool {
                earned[place] -= pool;
                count += i64::from(place == 0);
                break;
            }
            pool -= part.amount;
        }
    }
    count
}
