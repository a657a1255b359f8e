//! Random deals. Amounts are small, so that parts round to zero. Steps refer to the newest
//! transactions, so that several of them use up the same one.

use std::collections::VecDeque;

use super::{ACCOUNTS, Deal, Kind, Order, Part, Posting, Role, Side, Subject, Transaction};

/// Returns a random number below its argument.
pub type Dice<'a> = dyn FnMut(u64) -> u64 + 'a;

/// Number of transactions that steps can refer to.
const RECENT_MAX: usize = 6;
/// The last day that is closed. A day must have begun for that.
const DAY_MAX: u64 = 50 * 12 * 28;

/// Draws the deals of one marketplace.
#[derive(Debug, Default)]
pub struct Dealer {
    recent: VecDeque<Vec<Posting>>,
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
    /// Lets later deals refer to the accepted `postings` of a transaction.
    pub fn learn(&mut self, postings: &[Posting]) {
        if postings
            .first()
            .is_some_and(|first| !matches!(first.kind, Kind::Void | Kind::Refund))
        {
            self.recent.push_front(postings.to_vec());
            self.recent.truncate(RECENT_MAX);
        }
    }

    /// Draws a deal. If it is a transaction, it has this `id`.
    pub fn draw(&mut self, id: &str, dice: &mut Dice<'_>) -> Deal {
        let drawn_date = date((self.day + dice(16)).saturating_sub(2));
        let earlier = (!self.recent.is_empty()).then(|| pick(&self.recent, dice));
        let orders = match (dice(100), earlier) {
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
            (18..68, Some(earlier)) => vec![step(earlier, dice)],
            (68..80, _) => cart(Kind::Hold, dice),
            _ => cart(Kind::Transfer, dice),
        };
        Deal::Post(Transaction {
            id: id.to_owned(),
            date: drawn_date,
            orders,
        })
    }
}

fn pick<T>(from: impl IntoIterator<Item = T>, dice: &mut Dice<'_>) -> T {
    let mut all = Vec::from_iter(from);
    all.swap_remove(usize::try_from(dice(all.len() as u64)).expect("it is below a length"))
}

fn up_to(most: i64, dice: &mut Dice<'_>) -> i64 {
    1 + dice(most.unsigned_abs()).cast_signed()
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
            kind,
            amount,
            parts: if kind.moves() {
                parts(amount, &[&payee], dice)
            } else {
                Vec::new()
            },
            subject: Subject::New((*name).to_owned(), [payer, payee]),
            force: kind.moves() && dice(8) == 0,
            keep_fee: false,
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
    let one = pick(
        earlier
            .iter()
            .filter(|posting| posting.role.is_none() || posting.role == role),
        dice,
    );
    let name = if dice(5) > 0 { one.name.clone() } else { None };
    let amount =
        (name.is_some() && kind.moves() && dice(5) > 0).then(|| up_to(one.amount / 2 + 1, dice));
    let payees = Vec::from_iter(earlier.iter().map(|posting| posting.accounts[1].as_str()));
    Order {
        kind,
        subject: Subject::Earlier(earlier[0].id.clone(), name),
        amount,
        parts: if kind == Kind::Capture {
            parts(amount, &payees, dice)
        } else {
            Vec::new()
        },
        force: kind.moves() && dice(6) == 0,
        keep_fee: kind == Kind::Refund && one.role.is_none() && dice(6) == 0,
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
            });
        }
    }
    let room = amount.unwrap_or(0) * rest / 100;
    if room > 0 && !parts.is_empty() && dice(2) == 0 {
        pick(&mut parts, dice).fixed = up_to(room, dice);
    }
    parts
}
