//! Plays the transactions that the cluster lacks through, beginning with the present sums of their accounts. This shows which
//! ones a limit would refuse, so that they are forced before a refusal uses up their ids, and what the balances will be.

use quorate_interchange::books::{DisputeState, Metadata};
use quorate_interchange::journal::DATE;
use quorate_interchange::{Problem, Unreadable};
use quorate_machine::kinds::{Dispute, Kind, Status};
use quorate_machine::{decimal, id};
use serde::{Deserialize, Serialize};

use super::booking::{Booking, InCluster, Leg, LegTerms, Link, Rest, Stated};
use super::bookings::Bookings;
use super::chart::{CREDIT, Chart, DEBIT, Funds};
use super::files::{Meter, fail_if_any, now_ns};
use super::held::{self, PENDING};
use super::scratch::Tape;
use crate::cli::output::{Exit, Result};

/// A transaction to send.
#[derive(Serialize, Deserialize)]
pub struct Dispatch {
    pub booking: Booking,
    /// The accounts whose limits can refuse it.
    pub limited: Vec<String>,
}

/// A change that follows the transactions. Each names a posting.
#[derive(Serialize, Deserialize)]
pub enum Amendment {
    Lose(String),
    /// Sets these pairs, and removes those names.
    Metadata(String, Metadata, Vec<String>),
}

/// The numbers that an import reports.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Tally {
    pub accounts: u64,
    pub transactions: u64,
    /// Transactions that an earlier run has posted.
    pub exists: u64,
    /// Transactions that only the import forces, and the id of the first one.
    pub forced: u64,
    pub first_forced: Option<String>,
    /// Accounts whose rows prove their balance and the money that they have on hold.
    pub balances_compared: u64,
}

/// All that an import will send for the file of transfers.
pub struct Agenda {
    pub dispatches: Tape<Dispatch>,
    pub amendments: Tape<Amendment>,
    /// The last of the holds that expire as soon as they are posted.
    pub last_lapsed: Option<String>,
    pub tally: Tally,
}

impl Agenda {
    /// Fails if the books contradict themselves, or if the cluster would refuse a part of them.
    pub fn plan(chart: &mut Chart, bookings: &mut Bookings) -> Result<Agenda> {
        let ids = bookings.ids.read()?;
        let mut meter = Meter::new("checking", bookings.ids.len());
        let agenda = Agenda {
            dispatches: Tape::new()?,
            amendments: Tape::new()?,
            last_lapsed: None,
            tally: Tally {
                accounts: chart.accounts.len(),
                transactions: bookings.ids.len(),
                ..Tally::default()
            },
        };
        let mut player = Player {
            chart,
            bookings,
            agenda,
            problems: Unreadable::default(),
            now_ns: now_ns(),
        };
        let mut lapsed = Tape::new()?;
        for (done, id) in (0..).zip(ids) {
            meter.at(done);
            let booking = player
                .bookings
                .by_id
                .get(&id?)?
                .expect("each id has its booking")
                .clone();
            player.check_and_amend(&booking)?;
            let is_untouched =
                |leg: &Leg| leg.has_lapsed(player.now_ns) && leg.rest.last_step.is_none();
            if !booking.is_posted && booking.legs.iter().all(is_untouched) {
                lapsed.push(&booking)?;
            } else {
                player.play_with_voids(booking)?;
            }
        }
        // A hold counts for the limits until a later log entry ends it. As the last ones, these holds get in the way of no payment.
        for booking in lapsed.read()? {
            let mut booking = booking?;
            booking
                .legs
                .iter_mut()
                .for_each(|leg| leg.terms.expires_ns = Some(0));
            player.agenda.last_lapsed = Some(booking.id.clone());
            player.play(booking)?;
        }
        for booking in lapsed.read()? {
            for leg in booking?.legs {
                for side in [DEBIT, CREDIT] {
                    let pending = &mut player.funds(&leg.accounts[side])?.pending[side];
                    *pending = pending.saturating_sub(leg.amount);
                }
            }
        }
        let Player {
            mut agenda,
            problems,
            now_ns,
            ..
        } = player;
        fail_if_any(&bookings.name, problems, Exit::Refused)?;
        agenda.tally.balances_compared = check_balances(chart, bookings.are_exported, now_ns)?;
        Ok(agenda)
    }
}

/// Fails unless the accounts will have the balances and the pending sums that their rows state. Returns the number of rows that prove both.
fn check_balances(chart: &mut Chart, are_exported: bool, now_ns: u64) -> Result<u64> {
    let (mut problems, mut count) = (Unreadable::default(), 0);
    for account in chart.accounts.read()? {
        let account = account?;
        let scale = chart.ledgers[account.ledger].row.scale;
        let funds = chart
            .funds
            .get(&account.id)?
            .expect("each account has funds");
        if let Some(why) = held::difference(
            &account.id,
            account.pending,
            funds.held,
            funds.pending,
            (scale, now_ns),
        ) {
            problems.add(Problem::new(account.line, why));
        }
        let Some(expected) = account.balance else {
            continue;
        };
        // The sum of the payer shows each missing hold, so the payee needs none.
        if funds.held[DEBIT].sum == 0 || account.pending[DEBIT].is_some() {
            count += 1;
        } else if !are_exported {
            let detail = format!(
                "{} has open holds, so its balance cannot show that one is missing: state their sum in {}",
                account.id, PENDING[DEBIT]
            );
            problems.add(Problem::new(account.line, detail));
        }
        let balance = funds.balance(scale);
        if balance != expected {
            let others = if account.is_new {
                ""
            } else {
                " together with those in the cluster"
            };
            let detail = format!(
                "{} should have {expected}, but its transfers{others} give {balance}",
                account.id
            );
            problems.add(Problem::new(account.line, detail));
        }
    }
    fail_if_any(&chart.name, problems, Exit::Refused)?;
    Ok(count)
}

struct Player<'a> {
    chart: &'a mut Chart,
    bookings: &'a mut Bookings,
    agenda: Agenda,
    problems: Unreadable,
    now_ns: u64,
}

impl Player<'_> {
    /// Compares what the rows of `booking` state with what the later rows have left of them, and plans its amendments.
    fn check_and_amend(&mut self, booking: &Booking) -> Result {
        let first = &booking.legs[0].metadata;
        for (place, leg) in booking.legs.iter().enumerate() {
            if let Some(why) = contradiction(leg, self.chart.ledgers[leg.ledger].row.scale) {
                self.problems.add(Problem::new(leg.line, why));
            }
            if leg.is_open(self.now_ns) {
                for side in [DEBIT, CREDIT] {
                    self.funds(&leg.accounts[side])?.held[side]
                        .add(leg.rest.left, leg.terms.expires_ns);
                }
            }
            if leg.stated.dispute == Some(DisputeState::Known(Dispute::Lost)) {
                self.agenda
                    .amendments
                    .push(&Amendment::Lose(booking.link(place).numbered()))?;
            }
            // A node gives each posting the metadata of the first one.
            let differs = if booking.is_posted {
                leg.in_cluster.has_other_metadata
            } else {
                leg.metadata != *first
            };
            if differs {
                let removed = first
                    .keys()
                    .filter(|name| !leg.metadata.contains_key(*name));
                let id = booking.link(place).numbered();
                self.agenda.amendments.push(&Amendment::Metadata(
                    id,
                    leg.metadata.clone(),
                    removed.cloned().collect(),
                ))?;
            }
        }
        Ok(())
    }

    /// Plays `booking` unless it is posted. A hold that has expired cannot be given a time that lets its captures and the other
    /// postings of its transaction come first, so a void after the last of them ends it.
    fn play_with_voids(&mut self, mut booking: Booking) -> Result {
        let (mut voids, mut needless) = (Vec::new(), 0);
        for place in 0..booking.legs.len() {
            let leg = &booking.legs[place];
            let (link, hold) = match (&leg.of, leg.kind) {
                (Some(link), Kind::Capture | Kind::Void) => {
                    (link.clone(), self.bookings.leg(link)?)
                }
                _ => (booking.link(place), leg),
            };
            let (has_lapsed, has_ended) = (hold.has_lapsed(self.now_ns), hold.in_cluster.has_ended);
            if has_lapsed && !has_ended && hold.rest.last_step.unwrap_or(hold.line) == leg.line {
                voids.push(void_of(hold, link.clone()));
            }
            if has_ended && !booking.is_posted {
                needless += usize::from(leg.kind == Kind::Void);
                if leg.kind == Kind::Capture || booking.legs.len() > 1 {
                    let detail = format!(
                        "the hold {} has ended in the cluster: make this row an ordinary transfer",
                        link.posting_id()
                    );
                    self.problems.add(Problem::new(leg.line, detail));
                }
            }
            if has_lapsed {
                booking.legs[place].terms.expires_ns = None;
            }
        }
        if booking.is_posted || needless == booking.legs.len() {
            self.agenda.tally.exists += 1;
        } else {
            self.play(booking)?;
        }
        for void in voids {
            if !id::is_valid(&void.id) || self.bookings.by_id.get(&void.id)?.is_some() {
                let detail = format!(
                    "the void that ends this expired hold cannot have the id {}: add a row for it",
                    void.id
                );
                self.problems.add(Problem::new(void.legs[0].line, detail));
            }
            self.play(void)?;
        }
        Ok(())
    }

    /// Applies `booking` to the funds of its accounts, and adds it to the agenda.
    fn play(&mut self, mut booking: Booking) -> Result {
        let (first_date, mut limited, mut is_forced) = (booking.legs[0].date, Vec::new(), false);
        for group in booking.legs.chunk_by_mut(|_, next| next.is_added) {
            for leg in &*group {
                let (ledger, date) = (&self.chart.ledgers[leg.ledger], leg.date.min(first_date));
                if leg.moves() && ledger.first_open.is_some_and(|open| date < open) {
                    let detail =
                        format!("the date {date} is closed in the ledger {}", ledger.row.id);
                    self.problems.add(Problem::new(leg.line, detail));
                }
                if self.apply(leg)?.is_none() {
                    self.problems.add(Problem::new(
                        leg.line,
                        "the sums of the ledger would exceed 2^128 - 1",
                    ));
                }
            }
            if self.needs_force(group, &mut limited)? && !group[0].terms.is_forced {
                (group[0].terms.is_forced, is_forced) = (true, true);
            }
        }
        if is_forced {
            self.agenda.tally.forced += 1;
            self.agenda
                .tally
                .first_forced
                .get_or_insert_with(|| booking.id.clone());
        }
        self.agenda.dispatches.push(&Dispatch { booking, limited })
    }

    fn funds(&mut self, account: &str) -> Result<&mut Funds> {
        Ok(self
            .chart
            .funds
            .get_mut(account)?
            .expect("the accounts of a posting are checked"))
    }

    /// Returns `None` if a sum overflows.
    fn apply(&mut self, leg: &Leg) -> Result<Option<()>> {
        let moved = if leg.moves() { leg.amount } else { 0 };
        let held = if leg.kind == Kind::Hold {
            leg.amount
        } else {
            0
        };
        let total = &mut self.chart.ledgers[leg.ledger].total;
        let mut fits = total.checked_add(moved).map(|sum| *total = sum);
        for side in [DEBIT, CREDIT] {
            let funds = self.funds(&leg.accounts[side])?;
            let pending = funds.pending[side].saturating_sub(leg.terms.released);
            let sums = funds.posted[side]
                .checked_add(moved)
                .zip(pending.checked_add(held));
            match sums.filter(|(posted, pending)| posted.checked_add(*pending).is_some()) {
                Some(sums) => (funds.posted[side], funds.pending[side]) = sums,
                None => fits = None,
            }
        }
        Ok(fits)
    }

    /// Returns true if a node could refuse `group`, which was just applied. Adds the accounts whose limits decide that to `limited`.
    ///
    /// As in a node, the limits apply to the effect of a payment together with its parts, and a hold has passed them for its capture.
    /// A part passes through the account that it shares with its payment, also if that is closed or frozen.
    fn needs_force(&mut self, group: &[Leg], limited: &mut Vec<String>) -> Result<bool> {
        let counts = |leg: &&Leg| !matches!(leg.kind, Kind::Capture | Kind::Void);
        let mut is_needed = false;
        for (leg, side) in group.iter().flat_map(|leg| [(leg, DEBIT), (leg, CREDIT)]) {
            let account = &leg.accounts[side];
            let funds = self.funds(account)?;
            let sum = |sum: u128, leg: &Leg| sum.saturating_add(leg.amount);
            let is_covered = || {
                let taken = group
                    .iter()
                    .filter(counts)
                    .filter(|leg| leg.accounts[side] == *account);
                let given = group
                    .iter()
                    .filter(|leg| leg.moves() && leg.accounts[1 - side] == *account);
                taken.fold(0, sum) <= given.fold(0, sum)
            };
            let is_blocked =
                funds.is_frozen[side] && leg.kind != Kind::Void || funds.is_closed && counts(&leg);
            let is_shared = leg.part_of.is_some() && group[0].accounts[1 - side] == *account;
            is_needed |= is_blocked && !(is_shared && is_covered());
            if funds.is_limited[side] && counts(&leg) {
                limited.push(account.clone());
                is_needed |= funds.exceeds(side) && !is_covered();
            }
        }
        Ok(is_needed)
    }
}

/// Says how the end of the books differs from what the row of `leg` states.
fn contradiction(leg: &Leg, scale: u8) -> Option<String> {
    let (
        Stated {
            status,
            dispute,
            refunded,
            remaining,
        },
        left,
    ) = (&leg.stated, leg.rest.left);
    let says = |column, stated: u128, found: u128| {
        let [stated, found] = [stated, found].map(|amount| decimal::format(amount, scale));
        (stated != found).then(|| format!("{column} is {stated}, but the later rows give {found}"))
    };
    let wrong = match (leg.kind, status, dispute) {
        (Kind::Hold, Some(Status::Expired), _) => return None,
        (Kind::Hold, Some(Status::Held), _) if left == 0 => {
            "the hold is held, but a later row ends it"
        }
        (Kind::Hold, Some(Status::Captured | Status::Voided), _) if left > 0 => {
            "the hold has ended, but no capture or void ends it"
        }
        (_, _, Some(DisputeState::Known(Dispute::Open | Dispute::Lost))) if left == 0 => {
            "the dispute is not won, but later rows reverse the chargeback"
        }
        (_, _, Some(DisputeState::Known(Dispute::Won) | DisputeState::Withdrawn)) if left > 0 => {
            "no later row brings the money of this chargeback back: add a refund of it with reversal"
        }
        _ => {
            let found = if leg.terms.is_reversal || !leg.moves() {
                0
            } else {
                leg.amount - left
            };
            let of_refunds = refunded.and_then(|stated| says("refunded", stated, found));
            return of_refunds
                .or(remaining.and_then(|stated| says("the remaining amount", stated, left)));
        }
    };
    Some(wrong.to_owned())
}

/// Returns the void that ends the expired `hold` at `link`.
fn void_of(hold: &Leg, link: Link) -> Booking {
    Booking {
        id: format!("{}.expired", link.posting_id().replace('/', ".")),
        legs: vec![Leg {
            kind: Kind::Void,
            amount: hold.rest.left,
            of: Some(link),
            metadata: [(DATE.to_owned(), hold.date.to_string())].into(),
            terms: LegTerms {
                released: hold.rest.left,
                ..LegTerms::default()
            },
            stated: Stated::default(),
            rest: Rest::default(),
            in_cluster: InCluster::default(),
            ..hold.clone()
        }],
        is_posted: false,
    }
}
