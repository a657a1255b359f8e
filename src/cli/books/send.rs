//! Sends what an import has planned. Each request can be repeated, and what cannot be undone comes last.

use std::cell::Cell;
use std::collections::HashSet;
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::accounts::{AccountTerms, Freeze, freeze_ask};
use quorate_client::api::batch::{BatchFate, BatchResults};
use quorate_client::api::transfers::TransferBody;
use quorate_client::books::time_zone_ask;
use quorate_client::ledgers::{Change, Limits, NewLedger, path};
use quorate_client::transactions::{TransactionTerms, lose_ask};
use quorate_client::{Amount, Answer, Ask, Level, Repeat};
use quorate_interchange::books::Metadata;
use quorate_interchange::{Problem, Unreadable, metadata_json};
use quorate_machine::decimal;
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::zone::Zone;
use serde::Serialize;

use super::booking::Booking;
use super::chart::{Chart, ChartAccount};
use super::files::{Meter, fail_if_any, now_ns};
use super::held;
use super::plan::{Agenda, Amendment, Dispatch};
use super::request;
use crate::cli::Global;
use crate::cli::format::decode;
use crate::cli::import::{AT_ONCE, create_account, find_accounts};
use crate::cli::output::{Exit, Failure, Result};

/// Maximum size of a batch. Proxies refuse bodies above 1 MiB by default.
const BATCH_BYTES_MAX: usize = 900 << 10;
/// The most that a posting adds to a request, without its ids and its metadata.
const POSTING_BYTES: usize = 250;
/// Number of balances that are compared together.
const BALANCES_AT_ONCE: usize = 1000;
/// Time between two reads of a hold that is about to expire.
const POLL: Duration = Duration::from_millis(20);

/// Transactions that wait for their request.
#[derive(Default)]
struct Batch {
    bookings: Vec<Booking>,
    ids: HashSet<String>,
    accounts: HashSet<String>,
    weight: Weight,
}

/// What the limits of a request count.
#[derive(Clone, Copy, Default)]
struct Weight {
    /// A node also reads the transactions that the steps refer to, and may expand a step to all their postings.
    postings: usize,
    bytes: usize,
}

impl Weight {
    fn plus(mut self, booking: &Booking) -> Weight {
        let metadata = metadata_json(&booking.legs[0].metadata).len();
        for leg in &booking.legs {
            let ids = leg
                .of
                .as_ref()
                .map_or(leg.accounts[0].len() + leg.accounts[1].len(), |link| {
                    link.id.len()
                });
            self.postings += leg.of.as_ref().map_or(1, |link| link.leg_count);
            self.bytes += POSTING_BYTES + booking.id.len() + ids + metadata;
        }
        self
    }
}

impl Batch {
    fn add(&mut self, booking: Booking) {
        self.weight = self.weight.plus(&booking);
        self.ids.insert(booking.id.clone());
        self.accounts
            .extend(booking.legs.iter().flat_map(|leg| leg.accounts.clone()));
        self.bookings.push(booking);
    }

    fn has_room(&self, booking: &Booking, postings_max: usize) -> bool {
        let weight = self.weight.plus(booking);
        weight.postings <= postings_max && weight.bytes <= BATCH_BYTES_MAX
    }
}

/// The end of a run that has had no failure.
pub enum Sent {
    All,
    /// The cluster has refused a transaction for this reason, so it has changed since the plan was made.
    Outdated(String),
}

pub struct Sender<'a> {
    global: &'a Global,
    postings_max: usize,
    /// Set once a request has changed something.
    pub has_written: Cell<bool>,
}

impl<'a> Sender<'a> {
    pub fn new(global: &'a Global, postings_max: usize) -> Sender<'a> {
        Sender {
            global,
            postings_max,
            has_written: Cell::new(false),
        }
    }

    pub async fn send(&self, chart: &mut Chart, agenda: &mut Agenda) -> Result<Sent> {
        self.create_ledgers(chart).await?;
        let count = chart.accounts.len();
        let accounts = chart
            .accounts
            .read()?
            .map(|account| Ok(Vec::from_iter(creation(account?, chart))));
        self.write_all("creating accounts", count, accounts).await?;
        if let Some(refusal) = self.post(agenda).await? {
            return Ok(Sent::Outdated(refusal));
        }
        let amendments = agenda
            .amendments
            .read()?
            .map(|amendment| Ok(vec![amend(amendment?)]));
        self.write_all("amending transfers", agenda.amendments.len(), amendments)
            .await?;
        if let Some(id) = &agenda.last_lapsed {
            self.wait_for_expiry(id).await?;
        }
        let states = chart
            .accounts
            .read()?
            .map(|account| Ok(last_changes(account?, chart)));
        self.write_all("changing accounts", count, states).await?;
        self.compare(chart).await?;
        self.close_ledgers(chart).await?;
        Ok(Sent::All)
    }

    async fn write(&self, ask: &Ask) -> Result<Answer> {
        let answer = self.global.ask(ask).await?;
        self.has_written.set(true);
        Ok(answer)
    }

    /// Sends the requests for `count` objects, several at once.
    async fn write_all(
        &self,
        label: &'static str,
        count: u64,
        asks: impl Iterator<Item = Result<Vec<Ask>>>,
    ) -> Result {
        let write = |asks: Result<Vec<Ask>>| async move {
            for ask in asks? {
                self.write(&ask).await?;
            }
            Ok::<_, Failure>(())
        };
        let mut results = stream::iter(asks).map(write).buffer_unordered(AT_ONCE);
        let (mut meter, mut done) = (Meter::new(label, count), 0);
        while results.try_next().await?.is_some() {
            done += 1;
            meter.at(done);
        }
        Ok(())
    }

    async fn create_ledgers(&self, chart: &Chart) -> Result {
        for ledger in &chart.ledgers {
            let (row, zone) = (&ledger.row, ledger.row.time_zone.map(Zone::name));
            if !ledger.exists {
                let new = NewLedger {
                    id: row.id.clone(),
                    asset: row.asset.clone(),
                    scale: row.scale,
                };
                self.write(&new.ask_in(zone)).await?;
            } else if let (Some(zone), None) = (zone, ledger.present_zone) {
                self.write(&time_zone_ask(&row.id, zone)).await?;
            }
        }
        Ok(())
    }

    /// Posts the transactions in their order. Returns the first refusal.
    ///
    /// A step needs a later request than the transfer that it refers to, and most captures follow their holds closely. A hold moves
    /// no money, so it goes ahead of its batch unless that batch could change what its limits allow.
    async fn post(&self, agenda: &mut Agenda) -> Result<Option<String>> {
        let mut meter = Meter::new("posting", agenda.dispatches.len());
        let mut batches: [Batch; 2] = Default::default();
        for (done, dispatch) in (0..).zip(agenda.dispatches.read()?) {
            let Dispatch { booking, limited } = dispatch?;
            let mut links = booking.legs.iter().filter_map(|leg| leg.of.as_ref());
            if links.any(|link| batches[1].ids.contains(&link.id))
                || !batches
                    .iter()
                    .all(|batch| batch.has_room(&booking, self.postings_max))
            {
                if let refusal @ Some(_) = self.post_batches(std::mem::take(&mut batches)).await? {
                    return Ok(refusal);
                }
                meter.at(done);
            }
            let [ahead, rest] = &mut batches;
            let only_holds = booking.legs.iter().all(|leg| leg.kind == Kind::Hold);
            if only_holds
                && !limited
                    .iter()
                    .any(|account| rest.accounts.contains(account))
            {
                ahead.add(booking);
            } else {
                rest.add(booking);
            }
        }
        self.post_batches(batches).await
    }

    async fn post_batches(&self, batches: [Batch; 2]) -> Result<Option<String>> {
        #[derive(Serialize)]
        struct Body {
            transactions: Vec<TransactionTerms>,
        }
        for batch in batches.iter().filter(|batch| !batch.bookings.is_empty()) {
            let now_ns = now_ns();
            let transactions = batch
                .bookings
                .iter()
                .map(|booking| request::terms(booking, now_ns))
                .collect();
            let answer = self
                .write(&Ask::batch(
                    "transactions",
                    &Body { transactions },
                    Repeat::ById,
                ))
                .await?;
            let results = decode::<BatchResults>(&answer)?.results;
            if let Some(refused) = results
                .into_iter()
                .find(|row| row.result == BatchFate::Refused)
            {
                return Ok(Some(format!(
                    "{} was refused: {}",
                    refused.id,
                    refused.detail.unwrap_or_default()
                )));
            }
        }
        Ok(None)
    }

    async fn wait_for_expiry(&self, id: &str) -> Result {
        let ask = Ask::read(path("transfers", id, ""), Level::Leader);
        while decode::<TransferBody>(&self.global.ask(&ask).await?)?.status == Status::Held.name() {
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Fails unless the cluster has the balances and the pending sums that the file of accounts states.
    async fn compare(&self, chart: &mut Chart) -> Result {
        let (mut accounts, mut problems) = (chart.accounts.read()?, Unreadable::default());
        let (mut meter, mut done) = (Meter::new("comparing balances", chart.accounts.len()), 0);
        while done < chart.accounts.len() {
            let mut some = accounts
                .by_ref()
                .take(BALANCES_AT_ONCE)
                .collect::<Result<Vec<_>>>()?;
            done += some.len() as u64;
            some.retain(|account| account.balance.is_some() || account.pending != [None; 2]);
            let found = find_accounts(
                self.global,
                &Vec::from_iter(some.iter().map(|account| &*account.id)),
            )
            .await?;
            for ChartAccount {
                line,
                id,
                ledger,
                balance,
                pending,
                ..
            } in some
            {
                let held = chart.funds.get(&id)?.expect("each account has funds").held;
                let sums = found
                    .get(&id)
                    .map(|body| [body.debits_pending, body.credits_pending]);
                let sums = sums.unwrap_or_default().map(Option::unwrap_or_default);
                let scale = chart.ledgers[ledger].row.scale;
                if let Some(why) = held::difference(&id, pending, held, sums, (scale, now_ns())) {
                    problems.add(Problem::new(line, why));
                }
                let present = found
                    .get(&id)
                    .map_or("no balance", |body| &body.account.balance.display);
                if let Some(expected) = balance.filter(|expected| expected != present) {
                    problems.add(Problem::new(
                        line,
                        format!("{id} should have {expected}, but has {present} in the cluster"),
                    ));
                }
            }
            meter.at(done);
        }
        fail_if_any(&chart.name, problems, Exit::Refused)
    }

    async fn close_ledgers(&self, chart: &Chart) -> Result {
        let client = self.global.client()?;
        for ledger in &chart.ledgers {
            // The repetition of a close completes it.
            if let Some(before) = ledger
                .row
                .closed_before
                .filter(|before| Some(*before) >= ledger.first_open)
            {
                let closed = client
                    .close_ledger(
                        &ledger.row.id,
                        &before.to_string(),
                        ledger.zone().map(Zone::name),
                    )
                    .await;
                closed.map_err(|error| Failure::of(error, &client))?;
            }
        }
        Ok(())
    }
}

/// Returns the request that creates `account`, if it is new.
fn creation(account: ChartAccount, chart: &Chart) -> Option<Ask> {
    let mut terms = AccountTerms::new(&account.id, &chart.ledgers[account.ledger].row.id)
        .code(account.code)
        .limits(account.limits);
    if let Some(side) = account.named_side {
        terms = terms.normal_side(side);
    }
    if let Some(limit) = account.credit_limit {
        terms = terms.credit_limit(Amount::minor_units(limit));
    }
    let pairs = account.metadata.into_iter();
    let terms = pairs.fold(terms, |terms, (name, value)| terms.metadata(&name, &value));
    account.is_new.then(|| create_account(&terms))
}

/// The changes have no idempotency keys, for which the cluster has limited room. They set fixed values, so a repetition does no harm.
fn amend(amendment: Amendment) -> Ask {
    match amendment {
        Amendment::Lose(id) => lose_ask(&id),
        Amendment::Metadata(id, pairs, removed) => {
            let pairs = pairs.into_iter().map(|(name, value)| (name, Some(value)));
            let metadata = pairs
                .chain(removed.into_iter().map(|name| (name, None)))
                .collect();
            Ask::patch(
                path("transfers", &id, ""),
                &Change {
                    metadata,
                    closed: None,
                },
                Repeat::ById,
            )
        }
    }
}

/// Returns the requests that give `account` the state in its row. A closed or frozen account would have refused its own history.
fn last_changes(account: ChartAccount, chart: &Chart) -> Vec<Ask> {
    #[derive(Default, PartialEq, Serialize)]
    struct Body {
        #[serde(skip_serializing_if = "Metadata::is_empty")]
        metadata: Metadata,
        #[serde(skip_serializing_if = "Option::is_none")]
        limits: Option<Limits>,
        #[serde(skip_serializing_if = "Option::is_none")]
        credit_limit: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        closed: Option<bool>,
    }
    let mut body = Body {
        closed: account.closes.then_some(true),
        limits: account.adds_limits.then_some(account.limits),
        ..Body::default()
    };
    if !account.is_new {
        let scale = chart.ledgers[account.ledger].row.scale;
        (body.metadata, body.credit_limit) = (
            account.metadata,
            account
                .credit_limit
                .map(|limit| decimal::format(limit, scale)),
        );
    }
    let change = (body != Body::default())
        .then(|| Ask::patch(path("accounts", &account.id, ""), &body, Repeat::ById));
    let sides = account.freeze.map(|sides| match sides {
        quorate_machine::Freeze::Debits => Freeze::Debits,
        quorate_machine::Freeze::Credits => Freeze::Credits,
        quorate_machine::Freeze::Both => Freeze::Both,
    });
    change
        .into_iter()
        .chain(sides.map(|sides| freeze_ask(&account.id, Some(sides))))
        .collect()
}
