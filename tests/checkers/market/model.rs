//! The rules of `docs/payments.md` and `docs/bookkeeping.md`, with small signed numbers. A
//! transaction is tried on a copy of the sums, and reports add up all postings.

use std::collections::{BTreeMap, BTreeSet};

use super::disputes::{Dispute, Disputes};
use super::{
    ACCOUNTS, Adjustment, Deal, Intent, Kind, Order, Part, Posting, Receipt, Role, Rules, Side,
    Source, Subject, Sweep, Transaction, credit_limit, posting_id,
};

/// The debits and the credits of each account that has any.
pub type Sums = BTreeMap<String, [i64; 2]>;

const SIDES: [Side; 2] = [Side::Debits, Side::Credits];
/// The refusal for the limit of each side.
const EXCEEDS: [&str; 2] = ["exceeds_credits", "exceeds_debits"];
/// The refusals that use up the id of any request.
const REMEMBERED: [&str; 3] = [EXCEEDS[0], EXCEEDS[1], "account_closed"];

/// The reason why a transaction is not posted.
struct Refusal {
    code: &'static str,
    /// Whether the ledger stores the refusal under the id of the transfer, so that a repetition is refused too.
    is_remembered: bool,
}

impl From<&'static str> for Refusal {
    fn from(code: &'static str) -> Refusal {
        let is_remembered = REMEMBERED.contains(&code);
        Refusal {
            code,
            is_remembered,
        }
    }
}

/// For each account, how far each side with its holds exceeds the other one. Below zero, it has room.
type Excess = BTreeMap<String, [i64; 2]>;

/// The state of the marketplace.
#[derive(Clone, Debug, Default)]
pub struct Market {
    rules: Rules,
    used_ids: BTreeMap<String, Used>,
    /// How much of each posting was captured, voided, lowered or refunded, less the reversals and the raises.
    taken: BTreeMap<String, i64>,
    /// The id of the earlier posting of each step.
    origins: BTreeMap<String, String>,
    /// How many reversals have restored each posting.
    reversals: BTreeMap<String, usize>,
    /// The parts that were posted together with their payment.
    attached: BTreeSet<String>,
    disputes: Disputes,
    excess: Excess,
    closed: BTreeSet<String>,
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
    /// How much it takes from the remainder of `earlier`. A raise takes less than nothing.
    taken: i64,
    /// For a part, the accounts of its payment, unless that has nothing to move.
    payment: Option<[String; 2]>,
    statement: Option<Intent>,
}

impl Draft {
    /// Returns what it adds to one side of each of its accounts. Held money counts from its hold on.
    fn burden(&self) -> i64 {
        match self.posting.kind {
            Kind::Transfer | Kind::Hold | Kind::Refund => self.posting.amount,
            Kind::Capture => self.posting.amount - self.taken,
            Kind::Void | Kind::Adjust => -self.taken,
        }
    }
}

impl Market {
    /// Returns an empty marketplace with these `rules`.
    pub fn new(rules: Rules) -> Market {
        Market {
            rules,
            ..Market::default()
        }
    }

    /// Executes `deal`.
    pub fn apply(&mut self, deal: &Deal) -> Receipt {
        match deal {
            Deal::Post(request) => return self.post_once(request),
            Deal::Freeze(account, sides) => {
                drop(self.frozen.insert(account.clone(), sides.clone()))
            }
            Deal::SetClosed(account, true) => self.closed.extend([account.clone()]),
            Deal::SetClosed(account, false) => self.closed.retain(|other| other != account),
            Deal::Close(date) => self.first_open_date = date.max(&self.first_open_date).clone(),
            Deal::Lose(id) => {
                let used = self.used_ids.get(id).ok_or("transfer_not_found")?;
                self.disputes
                    .lose(used.receipt.as_deref().unwrap_or_default())?;
            }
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

    /// Returns what the open holds reserve on both sides of `account`.
    pub fn pending(&self, account: &str) -> [i64; 2] {
        SIDES.map(|side| {
            let postings = self
                .used_ids
                .values()
                .flat_map(|used| used.receipt.iter().flatten());
            postings
                .filter(|hold| hold.kind == Kind::Hold && hold.accounts[side as usize] == account)
                .map(|hold| self.left(hold))
                .sum()
        })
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
        let payments = all.chunk_by(|_, next| self.attached.contains(&next.id));
        let named = payments.filter(|payment| name.is_none() || payment[0].name == *name);
        let mut payments = Vec::from_iter(named.map(<[_]>::to_vec));
        let is_chargeback = |payment: &Vec<Posting>| self.disputes.state(&payment[0].id).is_some();
        if order.statement == Some(Intent::Win) && payments.iter().any(is_chargeback) {
            payments.retain(is_chargeback);
        }
        payments
    }

    fn post_once(&mut self, request: &Transaction) -> Receipt {
        match self.used_ids.get(&request.id) {
            Some(used) if used.request == *request => return used.receipt.clone(),
            Some(_) => return Err("exists_with_different_fields".to_owned()),
            None => {}
        }
        let outcome = self.post(request);
        let uses_id = outcome.as_ref().err().is_none_or(|why| why.is_remembered);
        let receipt = outcome.map_err(|why| why.code.to_owned());
        if uses_id {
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
    fn post(&mut self, request: &Transaction) -> Result<Vec<Posting>, Refusal> {
        let (mut excess, mut accepted) = (self.excess.clone(), Vec::new());
        for order in &request.orders {
            if order.sweep == Some(Sweep::Optional) && matches!(swept(order, &excess), Some(Err(_)))
            {
                continue;
            }
            let group = self.group(order, &request.date, &excess)?;
            for (account, _) in ACCOUNTS {
                for side in SIDES {
                    excess.entry(account.to_owned()).or_default()[side as usize] +=
                        burden(&group, account, side) - relief(&group, account, side);
                }
            }
            accepted.extend(group);
        }
        if accepted.is_empty() {
            // The first order is refused as if it were not optional.
            self.group(&request.orders[0], &request.date, &excess)?;
        }
        self.excess = excess;
        let accept = |(place, draft)| self.accept(posting_id(&request.id, place), draft);
        Ok(accepted.into_iter().enumerate().map(accept).collect())
    }

    /// Returns all that `order` posts, or its refusal.
    fn group(&self, order: &Order, date: &str, excess: &Excess) -> Result<Vec<Draft>, Refusal> {
        let (payments, mut group) = (self.payments(order), Vec::new());
        if order.kind == Kind::Adjust {
            return self.adjustment(order, &payments[0][0], excess);
        }
        payments
            .iter()
            .try_for_each(|payment| self.check_kind(order, &payment[0]))?;
        let is_open = |payment: &&Vec<Posting>| self.left(&payment[0]) > 0;
        if self.rules == Rules::Newest
            && payments.iter().filter(is_open).count() > 1
            && order.parts.iter().any(|part| part.fixed > 0)
        {
            return Err("invalid_value".into());
        }
        let (mut is_withheld, mut pays_payer) = (false, false);
        for payment in &payments {
            if self.rules == Rules::Newest
                && !is_open(&payment)
                && payment.iter().any(|part| self.left(part) > 0)
            {
                is_withheld = true;
                continue;
            }
            let drafts = self.drafts(order, payment)?;
            let moves_payment = order.amount.unwrap_or_else(|| self.left(&payment[0])) > 0;
            pays_payer |= moves_payment;
            if moves_payment || self.may_move_alone(order, &payment[0], &drafts) {
                group.extend(drafts);
            } else {
                is_withheld = true;
            }
        }
        if is_withheld && !pays_payer {
            return Err("exceeds_remaining".into());
        }
        if order.kind.moves() && date < self.first_open_date() {
            return Err("date_closed".into());
        }
        let left = group.first().map_or(Some(0), |first| {
            first.earlier.as_ref().map(|earlier| self.left(earlier))
        });
        match left {
            _ if order.excess => {}
            Some(0) if order.kind != Kind::Refund => return Err("hold_ended".into()),
            Some(left) if left < order.amount.unwrap_or(1) => {
                return Err(self.refusal_of(order.kind, "exceeds_remaining"));
            }
            _ => {}
        }
        let swept = swept(order, excess);
        if let Some(amount) = swept {
            group[0].posting.amount = amount.unwrap_or(0);
        }
        if !order.force && order.kind != Kind::Void {
            self.check_accounts(&group, excess)?;
        }
        swept.transpose()?;
        Ok(group)
    }

    /// Returns the adjustment that `order` makes of `hold`, or its refusal. No hold of the marketplace expires, so one has ended exactly
    /// if nothing is left of it.
    fn adjustment(
        &self,
        order: &Order,
        hold: &Posting,
        excess: &Excess,
    ) -> Result<Vec<Draft>, Refusal> {
        let (amount, before) = (order.amount.expect("it has an amount"), self.left(hold));
        let after = match order.adjustment {
            Adjustment::Raise => before + amount,
            Adjustment::Lower => (before - amount).max(0),
            Adjustment::To => amount,
        };
        if before == 0 && (after > 0 || order.adjustment == Adjustment::Raise) {
            return Err("hold_ended".into());
        }
        let group = vec![Draft {
            taken: before - after,
            ..self.step(order, hold, amount)
        }];
        if after > before && !order.force {
            self.check_accounts(&group, excess)?;
        }
        Ok(group)
    }

    /// Returns a refusal that uses up the id only if the posting of this `kind` is a hold or one of its steps.
    fn refusal_of(&self, kind: Kind, code: &'static str) -> Refusal {
        let is_of_hold = matches!(kind, Kind::Hold | Kind::Adjust | Kind::Capture);
        Refusal {
            code,
            is_remembered: is_of_hold && self.rules == Rules::Newest,
        }
    }

    /// Refuses an `order` whose reversal or statement does not fit the posting `earlier`.
    fn check_kind(&self, order: &Order, earlier: &Posting) -> Result<(), &'static str> {
        let is_refund = earlier.kind == Kind::Refund;
        match (order.statement, self.disputes.state(&earlier.id)) {
            (Some(Intent::Chargeback), _) if is_refund || earlier.role.is_some() => {
                Err("wrong_kind")
            }
            (Some(Intent::Win), None | Some(Dispute::Withdrawn)) => Err("wrong_kind"),
            (Some(Intent::Win), Some(Dispute::Lost)) => Err("dispute_ended"),
            _ if order.reversal && !is_refund => Err("wrong_kind"),
            _ => Ok(()),
        }
    }

    /// Returns whether `order` may post these `parts`, although nothing is left of their `payment`.
    fn may_move_alone(&self, order: &Order, payment: &Posting, parts: &[Draft]) -> bool {
        let is_kept_fee = parts
            .iter()
            .all(|part| part.posting.role == Some(Role::Fee))
            && matches!(order.statement, None | Some(Intent::NoChargeback))
            && !self
                .disputes
                .is_claimed(&payment.id, |claim| self.left(claim));
        self.rules == Rules::Version5 || parts.is_empty() || is_kept_fee
    }

    /// Follows the accepted `refund` of `earlier` in the disputes. The remainders show it already.
    fn follow_refund(&mut self, refund: &Posting, earlier: &Posting, statement: Option<Intent>) {
        let is_denied = statement == Some(Intent::NoChargeback);
        if earlier.kind != Kind::Refund {
            if refund.forced && !is_denied {
                self.disputes.add_chargeback(&earlier.id, refund);
            }
            return;
        }
        if self.left(earlier) == 0 {
            let end = if refund.reversal && is_denied {
                Dispute::Withdrawn
            } else {
                Dispute::Won
            };
            self.disputes.change(&earlier.id, |_| end);
        }
        let payment = &self.origins[&earlier.id];
        if refund.reversal {
            self.disputes.change(payment, |state| {
                if state == Dispute::Lost {
                    state
                } else {
                    Dispute::Open
                }
            });
        } else {
            self.disputes.add_claim(payment, refund);
        }
    }

    fn accept(&mut self, id: String, draft: Draft) -> Posting {
        let amount = draft.posting.amount;
        if let Some(earlier) = &draft.earlier {
            if draft.posting.reversal {
                let payment = &self.origins[&earlier.id];
                *self.taken.entry(payment.clone()).or_default() -= amount;
                *self.reversals.entry(payment.clone()).or_default() += 1;
                self.taken.insert(id.clone(), amount);
            }
            self.origins.insert(id.clone(), earlier.id.clone());
            *self.taken.entry(earlier.id.clone()).or_default() += draft.taken;
        }
        if draft.payment.is_some() {
            self.attached.insert(id.clone());
        }
        let posting = Posting {
            id,
            ..draft.posting
        };
        if let (Kind::Refund, None, Some(earlier)) = (posting.kind, posting.role, &draft.earlier) {
            self.follow_refund(&posting, earlier, draft.statement);
        }
        posting
    }

    /// Returns how much of `posting` can still be captured or refunded.
    pub fn left(&self, posting: &Posting) -> i64 {
        posting.amount - self.taken.get(&posting.id).unwrap_or(&0)
    }

    /// Returns the posting of `amount` that `order` makes of one posting of [`Market::payments`].
    fn step(&self, order: &Order, earlier: &Posting, amount: i64) -> Draft {
        let mut posting = Posting {
            kind: order.kind,
            amount,
            forced: order.force,
            reversal: order.reversal,
            code: order.code.unwrap_or(earlier.code),
            ..earlier.clone()
        };
        if order.kind == Kind::Refund {
            posting.accounts.reverse();
        }
        let taken = if order.excess {
            amount.min(self.left(earlier))
        } else {
            amount
        };
        let earlier = matches!(order.subject, Subject::Earlier(..)).then(|| earlier.clone());
        Draft {
            posting,
            earlier,
            taken,
            payment: None,
            statement: order.statement,
        }
    }

    /// Returns what `order` posts for one result of [`Market::payments`].
    fn drafts(&self, order: &Order, earlier: &[Posting]) -> Result<Vec<Draft>, &'static str> {
        let (whole, left) = (earlier[0].amount, self.left(&earlier[0]));
        let amount = order.amount.unwrap_or(left);
        let mut drafts = vec![self.step(order, &earlier[0], amount)];
        let payment = (amount > 0).then(|| drafts[0].posting.accounts.clone());
        // The last refund also takes a rest that the rounding of reversals can explain.
        let reversals = self.reversals.get(&earlier[0].id).unwrap_or(&0);
        let slack = if amount == left {
            2 * reversals * (earlier.len() - 1)
        } else {
            0
        };
        for (place, part) in earlier.iter().enumerate().skip(1) {
            let returned = |refunded| returned(&earlier[place..], refunded, whole);
            let due = if order.amount.is_none() && self.rules != Rules::Newest {
                part.amount
            } else {
                returned(whole - left + amount) - returned(whole - left)
            };
            let takes_all = self.left(part) - due <= slack as i64;
            drafts.push(Draft {
                payment: payment.clone(),
                ..self.step(order, part, if takes_all { self.left(part) } else { due })
            });
        }
        let parts = if amount > 0 {
            order.parts.as_slice()
        } else {
            &[]
        };
        for (part, amount) in parts.iter().zip(divide(amount, parts, self.rules)?) {
            let posting = Posting {
                accounts: [earlier[0].accounts[1].clone(), part.account.clone()],
                amount,
                code: part.code,
                name: part.name(&earlier[0]),
                role: Some(part.role),
                forced: order.force,
                ..Posting::default()
            };
            drafts.push(Draft {
                posting,
                earlier: None,
                taken: 0,
                statement: None,
                payment: payment.clone(),
            });
        }
        drafts.retain(|draft| draft.posting.amount > 0);
        Ok(drafts)
    }

    /// Returns the refusal of the first posting in `group` that meets a closed account, a freeze or a limit.
    fn check_accounts(&self, group: &[Draft], excess: &Excess) -> Result<(), Refusal> {
        let is_burdened =
            |account: &str, side| burden(group, account, side) > relief(group, account, side);
        for (place, draft) in group.iter().enumerate() {
            let sides = || draft.posting.accounts.iter().zip(SIDES);
            let is_held = draft.posting.kind == Kind::Capture && draft.burden() == 0;
            let passes_through = |account: &str, side| {
                let shared = draft
                    .payment
                    .as_ref()
                    .map(|payment| payment[1 - side as usize].as_str());
                shared == Some(account) && !is_burdened(account, side)
            };
            for (account, side) in sides() {
                let is_exempt =
                    is_held || (self.rules != Rules::Version5 && passes_through(account, side));
                if self.closed.contains(account) && !is_exempt {
                    return Err("account_closed".into());
                }
            }
            for (account, side) in sides() {
                let is_frozen = self
                    .frozen
                    .get(account)
                    .is_some_and(|frozen| frozen.contains(&side));
                if is_frozen && !passes_through(account, side) {
                    return Err(self.refusal_of(draft.posting.kind, "account_frozen"));
                }
            }
            for (account, side) in sides() {
                let room = relief(group, account, side) + credit_limit(account).unwrap_or(0)
                    - excess.get(account).unwrap_or(&[0; 2])[side as usize];
                if !is_held
                    && ACCOUNTS.contains(&(account.as_str(), Some(side)))
                    && is_burdened(account, side)
                    && burden(&group[..=place], account, side) > room
                {
                    return Err(EXCEEDS[side as usize].into());
                }
            }
        }
        Ok(())
    }
}

/// Returns what `order` takes if it is a sweep, or its refusal if it finds nothing.
fn swept(order: &Order, excess: &Excess) -> Option<Result<i64, &'static str>> {
    let (Some(_), Subject::New(_, accounts)) = (order.sweep, &order.subject) else {
        return None;
    };
    // The debt of the payee is the amount by which its credits can grow until they equal its debits.
    let sides: &[Side] = match order.source {
        Source::Available | Source::Spendable => &[Side::Debits],
        Source::Owed => &[Side::Credits],
        Source::Both | Source::SpendableAndOwed => &[Side::Credits, Side::Debits],
    };
    let uses_credit = matches!(order.source, Source::Spendable | Source::SpendableAndOwed);
    let credit = [
        credit_limit(&accounts[0])
            .filter(|_| uses_credit)
            .unwrap_or(0),
        0,
    ];
    let bound = |amount: i64, side: &Side| {
        let side = *side as usize;
        let room = credit[side] - excess.get(&accounts[side]).unwrap_or(&[0; 2])[side];
        (room > 0).then_some(amount.min(room)).ok_or(EXCEEDS[side])
    };
    Some(
        sides
            .iter()
            .try_fold(order.amount.unwrap_or(i64::MAX), bound),
    )
}

/// Returns the amounts of the `parts` of a payment.
fn divide(paid: i64, parts: &[Part], rules: Rules) -> Result<Vec<i64>, &'static str> {
    // The amount that the earlier shares are still owed, in hundredths of a minor unit.
    let (mut owed, mut amounts) = (0, Vec::new());
    for part in parts {
        owed += paid * part.percent;
        let borrows = part.rounds_up && rules == Rules::Version5;
        let units = (owed + if borrows { 99 } else { 0 }) / 100;
        owed -= units * 100;
        amounts.push(units + part.fixed);
    }
    let rest = paid - amounts.iter().sum::<i64>();
    if rest < 0 {
        return Err("parts_exceed_payment");
    }
    let surplus =
        |place: usize| (amounts[place] - parts[place].fixed) * 100 - paid * parts[place].percent;
    if parts.first().is_some_and(|fee| fee.rounds_up) && surplus(0) < 0 {
        if rest > 0 {
            amounts[0] += 1;
        } else if let Some(giver) = (1..parts.len()).rfind(|place| surplus(*place) > 0) {
            amounts[giver] -= 1;
            amounts[0] += 1;
        }
    }
    Ok(amounts)
}

/// Returns what `drafts` add to one side of an account.
fn burden(drafts: &[Draft], account: &str, side: Side) -> i64 {
    let own = drafts
        .iter()
        .filter(|draft| draft.posting.accounts[side as usize] == account);
    own.map(Draft::burden).sum()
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
