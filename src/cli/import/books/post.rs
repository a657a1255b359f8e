//! Sends what an import has planned. Each request can be repeated, and what cannot be undone comes last.

use std::cell::Cell;
use std::time::Duration;

use hashbrown::HashSet;
use quorate_client::accounts::{AccountTerms, Freeze, freeze_ask};
use quorate_client::api::batch::{BatchFate, BatchResults};
use quorate_client::api::transfers::TransferBody;
use quorate_client::books::time_zone_ask;
use quorate_client::ledgers::{Change, Limits, NewLedger, path};
use quorate_client::transactions::{TransactionTerms, lose_ask};
use quorate_client::{Amount, Answer, Ask, Level, Repeat};
use quorate_interchange::books::Metadata;
use quorate_interchange::{Problem, Unreadable, metadata_len};
use quorate_machine::decimal;
use quorate_machine::id::AccountNumber;
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::zone::Zone;
use quorate_storage::clock::now_ns;
use serde::Serialize;

use super::chart::{Chart, ChartAccount};
use super::plan::{Amendment, BooksPlan};
use super::transaction::{BookTransaction, CREDIT, DEBIT, LAPSED};
use super::{held, request};
use crate::cli::Global;
use crate::cli::format::decode;
use crate::cli::import::cluster::{GROUP_LEN_MAX, find_accounts};
use crate::cli::import::input::fail_if_any;
use crate::cli::import::meter::Meter;
use crate::cli::import::rehearsal::Rehearsal;
use crate::cli::import::scratch::{Storable, Stored, Tape, chunks};
use crate::cli::import::send::{AT_ONCE, concurrently, create_account};
use crate::cli::output::{Exit, Failure, Result};

/// Maximum size of a batch. Proxies refuse bodies above 1 MiB by default.
const BATCH_BYTES_MAX: usize = 900 << 10;
/// The most that a posting adds to a request, without its ids and its metadata.
const POSTING_BYTES: usize = 250;
/// Time between two reads of a hold that is about to expire.
const POLL: Duration = Duration::from_millis(20);

/// Transactions that wait for their request.
#[derive(Default)]
struct Batch {
    transactions: Vec<BookTransaction>,
    /// The numbers that they and their accounts have in the rehearsal.
    numbers: HashSet<u64>,
    accounts: HashSet<AccountNumber>,
    weight: Weight,
}

/// The sizes that the limits of a request count.
#[derive(Clone, Copy, Default)]
struct Weight {
    /// A node also reads the transactions that the steps refer to, and may expand a step to all their postings.
    postings: usize,
    bytes: usize,
}

impl Weight {
    fn of(transaction: &BookTransaction) -> Weight {
        let shared =
            POSTING_BYTES + transaction.id.len() + metadata_len(&transaction.postings[0].metadata);
        let mut weight = Weight::default();
        for posting in &transaction.postings {
            let (count, ids) = match &posting.of {
                Some(of) => (of.posting_count, of.transaction.len()),
                None => (
                    1,
                    posting.accounts[DEBIT].len() + posting.accounts[CREDIT].len(),
                ),
            };
            weight.postings += count;
            weight.bytes += shared + ids;
        }
        weight
    }
}

impl Batch {
    fn add(&mut self, transaction: BookTransaction, weight: Weight) {
        self.weight.postings += weight.postings;
        self.weight.bytes += weight.bytes;
        self.numbers.insert(transaction.number);
        self.accounts.extend(
            transaction
                .postings
                .iter()
                .flat_map(|posting| posting.numbers),
        );
        self.transactions.push(transaction);
    }

    fn has_room(&self, weight: Weight, postings_max: usize) -> bool {
        self.weight.postings + weight.postings <= postings_max
            && self.weight.bytes + weight.bytes <= BATCH_BYTES_MAX
    }

    /// Returns true if `transaction` has only holds, and this batch cannot change what the limits of their accounts allow.
    fn can_be_passed(&self, transaction: &BookTransaction, rehearsal: &Rehearsal) -> Stored<bool> {
        for hold in &transaction.postings {
            let limits = |side: usize| {
                rehearsal
                    .account(hold.numbers[side])
                    .map(|account| account.limits)
            };
            let is_changed = |side: usize| self.accounts.contains(&hold.numbers[side]);
            // Only in their order does the expiry of one hold show that the earlier ones have expired.
            if hold.kind != Kind::Hold
                || hold.expires_ns == LAPSED
                || is_changed(DEBIT) && limits(DEBIT)?.debits_must_not_exceed_credits
                || is_changed(CREDIT) && limits(CREDIT)?.credits_must_not_exceed_debits
            {
                return Ok(false);
            }
        }
        Ok(true)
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

    pub async fn send(&self, chart: &mut Chart, plan: &BooksPlan) -> Result<Sent> {
        self.create_ledgers(chart).await?;
        self.write_all("creating accounts", &chart.accounts, |account| {
            creation(account, chart)
        })
        .await?;
        if let Some(refusal) = self.post(plan, &mut chart.rehearsal).await? {
            return Ok(Sent::Outdated(refusal));
        }
        self.write_all("amending transfers", &plan.amendments, |amendment| {
            [amend(amendment)]
        })
        .await?;
        if let Some(id) = &plan.last_lapsed {
            self.wait_for_expiry(id).await?;
        }
        self.write_all("changing accounts", &chart.accounts, |account| {
            last_changes(account, chart)
        })
        .await?;
        self.compare(chart).await?;
        self.close_ledgers(chart).await?;
        Ok(Sent::All)
    }

    async fn write(&self, ask: &Ask) -> Result<Answer> {
        let answer = self.global.ask(ask).await?;
        self.has_written.set(true);
        Ok(answer)
    }

    /// Sends the requests that `asks` returns for each of the `objects`, for several objects at once.
    async fn write_all<T: Storable, A: IntoIterator<Item = Ask>>(
        &self,
        label: &'static str,
        objects: &Tape<T>,
        asks: impl Fn(T) -> A,
    ) -> Result {
        let write = async |object| {
            for ask in asks(object) {
                self.write(&ask).await?;
            }
            Ok(())
        };
        concurrently(
            Meter::new(label, objects.len()),
            AT_ONCE,
            objects.iter(),
            write,
            drop,
        )
        .await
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
    async fn post(&self, plan: &BooksPlan, rehearsal: &mut Rehearsal) -> Result<Option<String>> {
        let (mut meter, mut batches) = (
            Meter::new("posting", plan.transactions.len()),
            <[Batch; 2]>::default(),
        );
        for (done, transaction) in (0..).zip(plan.transactions.iter()) {
            let mut transaction = transaction?;
            for place in 0..transaction.postings.len() {
                // A hold that a row ends must wait for that row, however long the import takes.
                let (at, posting) = (
                    transaction.position(place),
                    &mut transaction.postings[place],
                );
                let hold = posting.of.as_ref().map_or(at, |of| of.at);
                if posting.expires_ns.is_some()
                    && posting.awaits_steps
                    && rehearsal.left(hold)? == Some(0)
                {
                    posting.expires_ns = None;
                }
            }
            let weight = Weight::of(&transaction);
            let mut referred = transaction
                .postings
                .iter()
                .filter_map(|posting| posting.of.as_ref());
            if transaction.waits_for.is_some()
                || referred.any(|of| batches[1].numbers.contains(&of.at.index))
                || !batches
                    .iter()
                    .all(|batch| batch.has_room(weight, self.postings_max))
            {
                if let refusal @ Some(_) = self.post_batches(std::mem::take(&mut batches)).await? {
                    return Ok(refusal);
                }
                meter.at(done);
            }
            if let Some(hold) = &transaction.waits_for {
                self.wait_for_expiry(hold).await?;
            }
            let [ahead, rest] = &mut batches;
            let batch = if rest.can_be_passed(&transaction, rehearsal)? {
                ahead
            } else {
                rest
            };
            batch.add(transaction, weight);
        }
        self.post_batches(batches).await
    }

    async fn post_batches(&self, batches: [Batch; 2]) -> Result<Option<String>> {
        #[derive(Serialize)]
        struct Body {
            transactions: Vec<TransactionTerms>,
        }
        for batch in batches
            .iter()
            .filter(|batch| !batch.transactions.is_empty())
        {
            let now_ns = now_ns();
            let transactions = batch
                .transactions
                .iter()
                .map(|transaction| request::terms(transaction, now_ns))
                .collect();
            let ask = Ask::batch("transactions", &Body { transactions }, Repeat::ById);
            let results = decode::<BatchResults>(&self.write(&ask).await?)?.results;
            if let Some(refused) = results
                .into_iter()
                .find(|row| row.result == BatchFate::Refused)
            {
                let detail = refused.detail.unwrap_or_default();
                return Ok(Some(format!("{} was refused: {detail}", refused.id)));
            }
        }
        Ok(None)
    }

    pub async fn wait_for_expiry(&self, id: &str) -> Result {
        let ask = Ask::read(path("transfers", id, ""), Level::Leader);
        while decode::<TransferBody>(&self.global.ask(&ask).await?)?.status == Status::Held.name() {
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Fails unless the cluster has the balances and the pending sums that the file of accounts states.
    async fn compare(&self, chart: &Chart) -> Result {
        let (mut meter, mut problems) = (
            Meter::new("comparing balances", chart.accounts.len()),
            Unreadable::default(),
        );
        for some in chunks(chart.accounts.iter(), GROUP_LEN_MAX) {
            let mut some = some?;
            meter.add(some.len());
            some.retain(|account| account.balance.is_some() || account.pending != [None; 2]);
            let ids = Vec::from_iter(some.iter().map(|account| &*account.id));
            let found = find_accounts(self.global, &ids).await?;
            for account in &some {
                let (id, scale) = (&account.id, chart.ledgers[account.ledger].row.scale);
                let (held, state) = (chart.held.get(id)?.unwrap_or_default(), found.get(id));
                let pending = state.map(|state| [state.debits_pending, state.credits_pending]);
                let pending = pending.unwrap_or_default().map(Option::unwrap_or_default);
                if let Some(why) =
                    held::difference(id, account.pending, held, pending, (scale, now_ns()))
                {
                    problems.add(Problem::new(account.line, why));
                }
                let present = state.map_or("no balance", |state| &state.balance.display);
                if let Some(expected) = account
                    .balance
                    .as_ref()
                    .filter(|expected| *expected != present)
                {
                    let why =
                        format!("{id} should have {expected}, but has {present} in the cluster");
                    problems.add(Problem::new(account.line, why));
                }
            }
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
    // A node of 0.1.7 knows only the side that the limits imply.
    if account.normal_side != quorate_machine::Limits::from(account.limits).normal_side() {
        terms = terms.normal_side(account.normal_side);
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
