//! Random deals. Amounts are small, so that parts round to zero. Steps refer to the newest
//! transactions, so that several of them use up the same one.

use std::collections::VecDeque;

use super::{
    ACCOUNTS, Adjustment, Deal, Intent, Kind, Order, Part, Posting, Role, Rules, Side, Source,
    Subject, Sweep, Transaction,
};

/// Returns a random number below its argument.
pub type Dice<'a> = dyn FnMut(u64) -> u64 + 'a;

/// Number of transactions that steps can refer to.
const RECENT_MAX: usize = 6;
/// The last day that is closed. A day must have begun for that.
const DAY_MAX: u64 = 50 * 12 * 28;

/// Draws the deals of one marketplace.
#[derive(Debug, Default)]
pub struct Dealer {
    rules: Rules,
    recent: VecDeque<Vec<Posting>>,
    /// Refunds and reversals are kept apart, so that they do not displace their payments.
    refunds: VecDeque<Vec<Posting>>,
    /// The account that the last [`Deal::SetClosed`] has closed.
    closed: Option<String>,
    /// The day of the last close that was drawn. No two closes have the same day.
    pub day: u64,
}

/// Returns the date of the day with this number.
pub fn date(day: u64) -> String {
    format!(
        "{}-{:02}-{:02}",
        1971 + day / (12 * 28),
        day / 28 % 12 + 1,
        day % 28 + 1
    )
}

impl Dealer {
    /// Returns a dealer that draws only what these `rules` know.
    pub fn new(rules: Rules) -> Dealer {
        Dealer {
            rules,
            ..Dealer::default()
        }
    }

    /// Lets later deals refer to the accepted `postings` of a transaction.
    pub fn learn(&mut self, postings: &[Posting]) {
        let known = match postings.first().map(|first| first.kind) {
            None | Some(Kind::Void | Kind::Adjust) => return,
            Some(Kind::Refund) => &mut self.refunds,
            Some(_) => &mut self.recent,
        };
        known.push_front(postings.to_vec());
        known.truncate(RECENT_MAX);
    }

    /// Draws a deal. If it is a transaction, it has this `id`.
    pub fn draw(&mut self, id: &str, dice: &mut Dice<'_>) -> Deal {
        let drawn_date = date((self.day + dice(16)).saturating_sub(2));
        let earlier = (!self.recent.is_empty()).then(|| pick(&self.recent, dice));
        let is_newest = self.rules == Rules::Newest;
        let holds = self.recent.iter().find(|known| known[0].kind == Kind::Hold);
        let orders = match (dice(if is_newest { 165 } else { 140 }), earlier) {
            (0..3, _) if self.day < DAY_MAX => {
                self.day += 1 + dice(3);
                return Deal::Close(date(self.day));
            }
            (3..13, _) => {
                let sides = [Side::Debits, Side::Credits]
                    .into_iter()
                    .filter(|_| dice(7) == 0)
                    .collect();
                return Deal::Freeze(account(&[], dice), sides);
            }
            (13..18, Some(earlier)) => {
                return Deal::Redate {
                    id: earlier[0].id.clone(),
                    date: drawn_date,
                };
            }
            (18..68, Some(earlier)) => vec![self.with_statement(step(earlier, dice), dice)],
            (68..80, _) => cart(Kind::Hold, dice),
            (80..85, _) => return self.set_closed(dice),
            (85..97, _) => self.sweeps(dice),
            (97..120, _) if !self.refunds.is_empty() => {
                // A few reversals name a posting that is no refund.
                let known = if dice(12) == 0 {
                    &self.recent
                } else {
                    &self.refunds
                };
                let earlier: &Vec<Posting> = pick(known, dice);
                let mut order = step(earlier, dice);
                let is_plain = self.rules == Rules::Version5
                    || dice(if earlier[0].reversal { 2 } else { 6 }) == 0;
                order.reversal = order.kind == Kind::Refund && !is_plain;
                order.force |= order.reversal && dice(2) == 0;
                let is_forced_refund =
                    |posting: &Posting| posting.kind == Kind::Refund && posting.forced;
                if self.rules == Rules::Newest && earlier.iter().any(is_forced_refund) {
                    // It may be a chargeback, which a node lets only a win or a withdrawal take back.
                    let said = pick([Intent::Win, Intent::NoChargeback], dice);
                    order.force |= said == Intent::Win;
                    (order.reversal, order.statement) = (true, Some(said));
                    vec![order]
                } else {
                    vec![self.with_statement(order, dice)]
                }
            }
            (120..124, _) if self.rules != Rules::Version5 && !self.refunds.is_empty() => {
                let forced = self.refunds.iter().find(|known| known[0].forced);
                return Deal::Lose(forced.unwrap_or(&self.refunds[0])[0].id.clone());
            }
            (140.., _) => match holds {
                Some(holds) if dice(3) == 0 => vec![excess(pick(holds, dice), holds, dice)],
                Some(holds) => vec![adjustment(pick(holds, dice), holds, dice)],
                None => cart(Kind::Hold, dice),
            },
            _ => cart(Kind::Transfer, dice),
        };
        Deal::Post(Transaction {
            id: id.to_owned(),
            date: drawn_date,
            orders,
        })
    }

    /// Lets some refunds say that they are chargebacks, wins or neither.
    fn with_statement(&self, mut order: Order, dice: &mut Dice<'_>) -> Order {
        if self.rules == Rules::Version5 || order.kind != Kind::Refund {
            return order;
        }
        order.statement = match (dice(8), order.reversal) {
            (0, false) => Some(Intent::Chargeback),
            (0 | 1, true) => Some(Intent::Win),
            (2, _) if order.force || order.reversal => Some(Intent::NoChargeback),
            // A node demands that a forced refund says whether it is a chargeback.
            (_, false) if order.force && self.rules == Rules::Newest => {
                Some(pick([Intent::Chargeback, Intent::NoChargeback], dice))
            }
            _ => None,
        };
        order.force |= matches!(order.statement, Some(Intent::Chargeback | Intent::Win));
        order
    }

    /// Opens the closed account, or else closes a recent payee, whose holds may still be open.
    fn set_closed(&mut self, dice: &mut Dice<'_>) -> Deal {
        if let Some(account) = self.closed.take() {
            return Deal::SetClosed(account, false);
        }
        match self.recent.iter().find(|known| known[0].kind == Kind::Hold) {
            Some(holds) if dice(2) == 0 => {
                let payee = self.closed.insert(holds[0].accounts[1].clone());
                Deal::SetClosed(payee.clone(), true)
            }
            // An earlier request to open an account may have been lost.
            _ => Deal::SetClosed(account(&[], dice), false),
        }
    }

    /// Draws a cart in which most orders take what is available or owed.
    fn sweeps(&self, dice: &mut Dice<'_>) -> Vec<Order> {
        let mut orders = cart(
            pick([Kind::Transfer, Kind::Transfer, Kind::Hold], dice),
            dice,
        );
        for order in &mut orders {
            if dice(3) > 0 {
                let is_optional = self.rules != Rules::Version5 && dice(5) > 0;
                order.sweep = Some(if is_optional {
                    Sweep::Optional
                } else {
                    Sweep::Required
                });
                order.parts.clear();
                if self.rules != Rules::Version5 {
                    order.source = pick(
                        [
                            Source::Available,
                            Source::Available,
                            Source::Owed,
                            Source::Both,
                        ],
                        dice,
                    );
                }
                if self.rules == Rules::Newest && dice(2) == 0 {
                    order.source = match order.source {
                        Source::Available => Source::Spendable,
                        Source::Both => Source::SpendableAndOwed,
                        other => other,
                    };
                }
                if matches!(order.source, Source::Both | Source::SpendableAndOwed) {
                    order.amount = Some(i64::MAX);
                }
            }
        }
        orders
    }
}

/// Returns one of the items.
pub fn pick<T>(from: impl IntoIterator<Item = T>, dice: &mut Dice<'_>) -> T {
    let mut all = Vec::from_iter(from);
    all.swap_remove(usize::try_from(dice(all.len() as u64)).expect("it is below a length"))
}

/// Returns a number from 1 to `most`.
pub fn up_to(most: i64, dice: &mut Dice<'_>) -> i64 {
    1 + dice(most.unsigned_abs()).cast_signed()
}

fn code(dice: &mut Dice<'_>) -> u32 {
    pick([0, 7, 20, 21, u32::MAX], dice)
}

fn account(except: &[&str], dice: &mut Dice<'_>) -> String {
    pick(ACCOUNTS.iter().filter(|(id, _)| !except.contains(id)), dice)
        .0
        .to_owned()
}

fn cart(kind: Kind, dice: &mut Dice<'_>) -> Vec<Order> {
    let count = pick([1, 1, 2, 2, 3], dice);
    let order = |name: &&str| {
        let payer = account(&[], dice);
        let payee = account(&[&payer], dice);
        // Some payments empty an account, however long the run is.
        let most = if kind.moves() {
            pick([10, 100, 100, 1000], dice)
        } else {
            30
        };
        let amount = Some(up_to(most, dice));
        Order {
            parts: if kind.moves() {
                parts(amount, &[&payee], dice)
            } else {
                Vec::new()
            },
            force: kind.moves() && dice(8) == 0,
            code: (dice(4) > 0).then(|| code(dice)),
            ..Order::plain(
                kind,
                Subject::New((*name).to_owned(), [payer, payee]),
                amount,
            )
        }
    };
    ["bell", "lamp", "map"][..count].iter().map(order).collect()
}

fn step(earlier: &[Posting], dice: &mut Dice<'_>) -> Order {
    let kind = match earlier[0].kind {
        Kind::Hold if dice(6) == 0 => Kind::Void,
        Kind::Hold => Kind::Capture,
        _ => Kind::Refund,
    };
    let role = (dice(6) == 0).then_some(Role::Fee);
    // A refund can consist of parts alone.
    let one = pick(
        earlier.iter().filter(|posting| {
            posting.role.is_none() || posting.role == role || **posting == earlier[0]
        }),
        dice,
    );
    let name = if dice(5) > 0 { one.name.clone() } else { None };
    let amount =
        (name.is_some() && kind.moves() && dice(5) > 0).then(|| up_to(one.amount / 2 + 1, dice));
    let payees = Vec::from_iter(earlier.iter().map(|posting| posting.accounts[1].as_str()));
    Order {
        parts: if kind == Kind::Capture {
            parts(amount, &payees, dice)
        } else {
            Vec::new()
        },
        force: kind.moves() && dice(6) == 0,
        keep_fee: kind == Kind::Refund && one.role.is_none() && dice(6) == 0,
        code: (dice(4) == 0).then(|| code(dice)),
        ..Order::plain(kind, Subject::Earlier(earlier[0].id.clone(), name), amount)
    }
}

/// Draws a step for `hold`, which is one of the `holds` of a transaction.
fn step_of_one(
    kind: Kind,
    hold: &Posting,
    holds: &[Posting],
    amount: i64,
    dice: &mut Dice<'_>,
) -> Order {
    let subject = Subject::Earlier(holds[0].id.clone(), hold.name.clone());
    Order {
        force: dice(6) == 0,
        code: (dice(4) == 0).then(|| code(dice)),
        ..Order::plain(kind, subject, Some(amount))
    }
}

fn adjustment(hold: &Posting, holds: &[Posting], dice: &mut Dice<'_>) -> Order {
    let adjustment = pick([Adjustment::Raise, Adjustment::Lower, Adjustment::To], dice);
    let amount = if adjustment != Adjustment::Lower && dice(8) == 0 {
        0
    } else {
        up_to(pick([5, 30, 300], dice), dice)
    };
    Order {
        adjustment,
        ..step_of_one(Kind::Adjust, hold, holds, amount, dice)
    }
}

/// Draws a capture that may exceed its hold.
fn excess(hold: &Posting, holds: &[Posting], dice: &mut Dice<'_>) -> Order {
    let amount = up_to(pick([30, 30, 300], dice), dice);
    Order {
        parts: parts(Some(amount), &[&hold.accounts[1]], dice),
        excess: true,
        ..step_of_one(Kind::Capture, hold, holds, amount, dice)
    }
}

/// Draws parts that do not exceed a payment of `amount`.
fn parts(amount: Option<i64>, payees: &[&str], dice: &mut Dice<'_>) -> Vec<Part> {
    let (mut parts, mut rest) = (Vec::new(), 100);
    for role in [Role::Fee, Role::Split, Role::Split] {
        if rest > 0 && dice(3) > 0 {
            let percent = up_to(if role == Role::Fee { 10 } else { 80 }, dice).min(rest);
            rest -= percent;
            let rounds_up = role == Role::Fee && dice(3) == 0;
            parts.push(Part {
                role,
                account: account(payees, dice),
                fixed: 0,
                percent,
                rounds_up,
                code: code(dice),
            });
        }
    }
    let room = amount.unwrap_or(0) * rest / 100;
    if room > 0 && !parts.is_empty() && dice(2) == 0 {
        pick(&mut parts, dice).fixed = up_to(room, dice);
    }
    parts
}
