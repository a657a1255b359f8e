//! Turns the rows of the file of transfers into transactions. Each step is checked against what the earlier rows have left of its
//! hold or payment, as a node will check it.

use quorate_interchange::books::{DisputeState, Metadata, Moment, PostingRow, check_metadata};
use quorate_interchange::journal::{DATE, rename_other_dates};
use quorate_interchange::{Amount, Problem};
use quorate_machine::day::Day;
use quorate_machine::decimal;
use quorate_machine::id::{POSTINGS_MAX, is_posting, posting};
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::notes::Role;

use super::booking::{Booking, DisputeStep, InCluster, Leg, LegTerms, Link, Rest, Stated};
use super::chart::{CREDIT, Chart, ChartLedger, DEBIT, keep_as_metadata};
use super::files::{BookFile, Folder, LEDGERS, TRANSFERS};
use super::request::{self, RefundedPayment};
use super::scratch::{DiskMap, Tape};
use crate::cli::import::set_date;
use crate::cli::output::{Failure, Result};

/// All transactions of the books.
pub struct Bookings {
    /// The name of their file.
    pub name: String,
    /// Their ids, in the order of the file.
    pub ids: Tape<String>,
    pub by_id: DiskMap<Booking>,
    /// Set if `quorate books export` has written all rows.
    pub are_exported: bool,
}

impl Bookings {
    pub fn read(folder: &Folder, chart: &mut Chart) -> Result<Bookings> {
        let mut file = folder.open::<PostingRow>(TRANSFERS)?;
        file.may_be_blank = chart.has_all_balances;
        let mut bookings = Bookings {
            name: file.name.clone(),
            ids: Tape::new()?,
            by_id: DiskMap::new()?,
            are_exported: true,
        };
        let mut reader = Resolver {
            folder,
            chart,
            bookings: &mut bookings,
        };
        let mut transaction: Vec<PostingRow> = Vec::new();
        while let Some(rows) = file.next_rows()? {
            for row in rows {
                if !is_posting(&row.id) {
                    reader.add(std::mem::take(&mut transaction), &mut file)?;
                } else if transaction
                    .first()
                    .is_none_or(|first| row.id != posting(&first.id, transaction.len() + 1))
                {
                    file.refuse(
                        row.line,
                        format!(
                            "{} must follow the posting before it in its transaction",
                            row.id
                        ),
                    );
                    continue;
                } else if !row.belongs_to(&transaction[0]) {
                    let (id, first) = (&row.id, &transaction[0].id);
                    file.refuse(
                        row.line,
                        format!(
                            "the id {id} would make this row a posting of the transaction {first}. If it is one, write {first} in a column transaction. Otherwise replace the slash, for example by a hyphen"
                        ),
                    );
                }
                transaction.push(row);
            }
        }
        reader.add(transaction, &mut file)?;
        file.finish()?;
        chart.check_rows(&bookings.name, "transfer_rows", |ledger| {
            [ledger.transfer_rows, ledger.row.transfer_rows]
        })?;
        // A close would refuse the real transfers for ever.
        let closes = |ledger: &&ChartLedger| ledger.row.closed_before > ledger.first_open;
        if let (0, Some(ledger)) = (bookings.ids.len(), chart.ledgers.iter().find(closes)) {
            return Err(Failure::usage(format!(
                "{} has no transfers, so the ledger {} is not closed: export them again, or remove its closed_before",
                bookings.name, ledger.row.id
            )));
        }
        Ok(bookings)
    }

    /// Returns the posting that an earlier check has found.
    pub fn leg(&mut self, link: &Link) -> Result<&Leg> {
        Ok(&self.by_id.get(&link.id)?.expect("links are checked").legs[link.place])
    }

    fn leg_mut(&mut self, link: &Link) -> Result<&mut Leg> {
        Ok(&mut self
            .by_id
            .get_mut(&link.id)?
            .expect("links are checked")
            .legs[link.place])
    }
}

/// The reason why a row gives no posting.
enum RowError {
    Wrong(String),
    Failed(Failure),
}

impl From<&str> for RowError {
    fn from(why: &str) -> RowError {
        why.to_owned().into()
    }
}

impl From<String> for RowError {
    fn from(why: String) -> RowError {
        RowError::Wrong(why)
    }
}

impl From<Failure> for RowError {
    fn from(failure: Failure) -> RowError {
        RowError::Failed(failure)
    }
}

fn is_zero(amount: &Amount) -> bool {
    amount.minor(amount.places()) == Ok(0)
}

struct Resolver<'a> {
    folder: &'a Folder,
    chart: &'a mut Chart,
    bookings: &'a mut Bookings,
}

impl Resolver<'_> {
    /// Adds the transaction with these `rows`, or its problem to `file`.
    fn add(&mut self, rows: Vec<PostingRow>, file: &mut BookFile<'_, PostingRow>) -> Result {
        let Some(first) = rows.first() else {
            return Ok(());
        };
        let mut booking = Booking {
            id: first.id.clone(),
            legs: Vec::new(),
            is_posted: false,
        };
        if let Some(earlier) = self.bookings.by_id.get(&booking.id)? {
            let line = earlier.legs[0].line;
            file.refuse(
                first.line,
                format!("the id {} stands in line {line} too", booking.id),
            );
            return Ok(());
        }
        let (is_alone, mut refunded) = (rows.len() == 1, Vec::new());
        for row in rows {
            let line = row.line;
            match self.add_row(row, is_alone, &mut booking, &mut refunded) {
                Ok(()) => {}
                Err(RowError::Wrong(why)) => {
                    file.refuse(line, why);
                    return Ok(());
                }
                Err(RowError::Failed(failure)) => return Err(failure),
            }
        }
        if let Err(Problem { line, detail, .. }) = request::arrange(&mut booking.legs, &refunded) {
            file.refuse(line, detail);
        }
        self.bookings.ids.push(&booking.id)?;
        self.bookings.by_id.insert(booking.id.clone(), booking)
    }

    /// Adds the posting of `row` to `booking`, and the one that its column `fee` stands for.
    fn add_row(
        &mut self,
        mut row: PostingRow,
        is_alone: bool,
        booking: &mut Booking,
        refunded: &mut Vec<Option<RefundedPayment>>,
    ) -> Result<(), RowError> {
        let (fee, fee_account) = (
            row.fee.take().filter(|fee| !is_zero(fee)),
            row.fee_account.take(),
        );
        self.bookings.are_exported &= row.is_exported();
        self.add_leg(row, booking, refunded)?;
        let added = booking.legs.last().expect("the row has given a posting");
        self.chart.ledgers[added.ledger].transfer_rows += 1;
        if fee.is_none() {
            return Ok(());
        }
        let payment = &booking.legs[0];
        let is_refund = payment.kind == Kind::Refund;
        if !is_alone {
            return Err("in a transaction with several rows, a fee needs a row of its own, with the role fee".into());
        }
        if !payment.moves() {
            return Err("a hold or a void has no fee: put it into the row of the capture".into());
        }
        if !is_refund && fee_account.is_none() {
            return Err("no fee_account".into());
        }
        let mut part = PostingRow {
            line: payment.line,
            amount: fee,
            part_of: Some(booking.id.clone()),
            is_reversal: Some(payment.terms.is_reversal),
            ..PostingRow::default()
        };
        if let (true, Some(of)) = (is_refund, &payment.of) {
            let next = Link {
                place: of.place + 1,
                ..of.clone()
            };
            let is_fee = |leg: &Leg| {
                leg.terms.role == Some(Role::Fee)
                    && (leg.part_of.is_some() || leg.kind == Kind::Refund)
            };
            if next.place == next.leg_count || !is_fee(self.bookings.leg(&next)?) {
                return Err(format!("{} has no fee to return", of.posting_id()).into());
            }
            (part.kind, part.of) = (Some(Kind::Refund), Some(next.posting_id()));
        } else {
            (part.debit_account, part.credit_account) =
                (Some(payment.accounts[CREDIT].clone()), fee_account);
            part.role = Some(Role::Fee);
        }
        self.add_leg(part, booking, refunded)
            .map_err(|error| match error {
                RowError::Wrong(why) => RowError::Wrong(format!("the fee: {why}")),
                failed @ RowError::Failed(_) => failed,
            })
    }

    /// Adds the posting of `row` to `booking`. For a refund, `refunded` gets the state of its payment before it.
    fn add_leg(
        &mut self,
        mut row: PostingRow,
        booking: &mut Booking,
        refunded: &mut Vec<Option<RefundedPayment>>,
    ) -> Result<(), RowError> {
        let kind = row.kind.unwrap_or(Kind::Transfer);
        check_columns(&row, kind)?;
        if booking.legs.len() == POSTINGS_MAX {
            return Err(format!("a transaction has at most {POSTINGS_MAX} postings").into());
        }
        let (of, payment) = match &row.of {
            Some(of) => {
                let (earlier, place) = self.find(of)?;
                let payment = (kind == Kind::Refund).then(|| RefundedPayment::of(earlier, place));
                (
                    Some((earlier.link(place), earlier.legs[place].clone())),
                    payment,
                )
            }
            None => (None, None),
        };
        let (of, earlier) = of.unzip();
        check_intent(&row, kind, earlier.as_ref())?;
        let accounts = accounts_of(&row, kind, earlier.as_ref())?;
        let ledger = self.ledger_of(&accounts, row.ledger.as_deref())?;
        let scale = self.chart.ledgers[ledger].row.scale;
        let minor = |name, amount: &Option<Amount>| self.folder.minor(name, amount.as_ref(), scale);
        let amount = minor("amount", &row.amount)?.filter(|_| kind != Kind::Void);
        if let Some((amount, decimal)) = amount.zip(row.decimal_amount.as_ref())
            && decimal.minor(scale) != Ok(amount)
        {
            return Err(
                "amount and decimal_amount differ: a list of transfers needs --minor-units".into(),
            );
        }
        if amount == Some(0) {
            return Err("the amount is 0: remove the row".into());
        }
        let stated = Stated {
            status: row.status,
            dispute: row.dispute,
            refunded: minor("refunded", &row.refunded)?,
            remaining: minor("remaining", &row.remaining)?,
        };
        let (date, metadata) = self.date_and_metadata(&mut row, ledger, booking.legs.first())?;
        let mut leg = Leg {
            line: row.line,
            kind,
            accounts,
            ledger,
            amount: amount
                .or(earlier.as_ref().map(|earlier| earlier.rest.left))
                .unwrap_or_default(),
            code: row
                .code
                .or(earlier.as_ref().map(|earlier| earlier.code))
                .unwrap_or_default(),
            of,
            date,
            metadata,
            terms: LegTerms {
                name: row.name.take(),
                role: row.role,
                keep: row.keep,
                is_forced: row.is_forced && kind != Kind::Void,
                is_reversal: row.is_reversal == Some(true),
                expires_ns: row.expires_ns,
                ..LegTerms::default()
            },
            part_of: None,
            is_added: false,
            stated,
            rest: Rest::default(),
            in_cluster: InCluster::default(),
        };
        if let Some(id) = &row.part_of {
            let mut places = (0..booking.legs.len()).rev();
            let place = places.find(|place| booking.link(*place).posting_id() == *id);
            leg.part_of = Some(place.ok_or_else(|| {
                format!("part_of {id} is no earlier posting of this transaction")
            })?);
        }
        if is_chargeback(&row) {
            (leg.terms.dispute_step, leg.terms.is_forced) = (DisputeStep::Chargeback, true);
        }
        leg.terms.own_name.clone_from(&leg.terms.name);
        if let Some(earlier) = earlier {
            self.take_step(&mut leg, &earlier, scale)?;
        }
        if !leg.terms.is_reversal && kind != Kind::Void {
            leg.rest.left = leg.amount;
        }
        booking.legs.push(leg);
        refunded.push(payment);
        Ok(())
    }

    /// Returns the transaction and the place of the posting `id`.
    fn find(&mut self, id: &str) -> Result<(&Booking, usize), RowError> {
        let (transaction, number) = id.split_once('/').unwrap_or((id, "1"));
        let place = number
            .parse::<usize>()
            .ok()
            .and_then(|number| number.checked_sub(1));
        let found = self.bookings.by_id.get(transaction)?.zip(place);
        found.filter(|(booking, place)| *place < booking.legs.len()).ok_or_else(|| {
            format!("of {id} is no earlier transaction of this file: the rows must be complete, and the oldest must come first").into()
        })
    }

    /// Returns the place of the ledger of both `accounts`. `named` is the ledger in their row.
    fn ledger_of(
        &mut self,
        accounts: &[String; 2],
        named: Option<&str>,
    ) -> Result<usize, RowError> {
        let mut ledgers = [0; 2];
        for (ledger, id) in ledgers.iter_mut().zip(accounts) {
            let funds = self.chart.funds.get(id)?;
            *ledger = funds
                .ok_or_else(|| format!("the account {id} is not in {}", self.chart.name))?
                .ledger;
        }
        let id = &self.chart.ledgers[ledgers[DEBIT]].row.id;
        if accounts[DEBIT] == accounts[CREDIT] {
            return Err("the two accounts are the same".into());
        }
        if ledgers[DEBIT] != ledgers[CREDIT] {
            return Err("the two accounts belong to different ledgers".into());
        }
        if named.is_some_and(|named| named != id) {
            return Err("the accounts belong to another ledger".into());
        }
        Ok(ledgers[DEBIT])
    }

    /// Returns the date of `row`, and its metadata with that date. `first` is the first posting of its transaction, unless it is that one.
    fn date_and_metadata(
        &mut self,
        row: &mut PostingRow,
        ledger: usize,
        first: Option<&Leg>,
    ) -> Result<(Day, Metadata), String> {
        let is_exported = row.is_exported();
        let mut metadata = std::mem::take(&mut row.metadata);
        let (created, created_text) = row.created_at.take().unzip();
        let ledger = &self.chart.ledgers[ledger];
        let day = |moment: Moment| moment.day(ledger.zone().unwrap_or_default());
        let own = metadata.get(DATE).and_then(|text| Day::parse(text));
        if own
            .zip(row.date)
            .is_some_and(|(own, date)| own != day(date))
        {
            return Err("date and metadata.date differ".to_owned());
        }
        let is_unreadable = own.is_none() && metadata.contains_key(DATE);
        if (rename_other_dates(&mut metadata) || is_unreadable)
            && own.is_none()
            && row.date.is_none()
            && !is_exported
        {
            return Err("the metadata has a date that is not metadata.date with a day such as 2026-01-31: add a column date".to_owned());
        }
        let moment = own.map(Moment::Day).or(row.date).or(created);
        if matches!(moment, Some(Moment::Instant(_))) && ledger.zone().is_none() && !is_exported {
            return Err(format!(
                "the day of this time depends on the time zone of the ledger {}: name it in time_zone of {LEDGERS}.csv, such as Europe/Berlin or UTC",
                ledger.row.id
            ));
        }
        let date = match (moment, first) {
            (Some(moment), _) => day(moment),
            (None, Some(first)) if metadata.is_empty() => {
                return Ok((first.date, first.metadata.clone()));
            }
            (None, Some(first)) => first.date,
            (None, None) => return Err("no date, and no created_at".to_owned()),
        };
        set_date(&mut metadata, &date.to_string());
        check_metadata(&metadata).map_err(|why| format!("with its date, the row has {why}"))?;
        for (name, value) in [("created_at", created_text), ("author", row.author.take())] {
            if let Some(value) = value {
                self.chart.unkept += u64::from(!keep_as_metadata(&mut metadata, name, value));
            }
        }
        Ok((date, metadata))
    }

    /// Checks the step `leg`, and takes its amount off the `earlier` posting that it refers to.
    fn take_step(&mut self, leg: &mut Leg, earlier: &Leg, scale: u8) -> Result<(), RowError> {
        let link = leg.of.clone().expect("a step refers to a posting");
        let (of, terms, left) = (link.posting_id(), &mut leg.terms, earlier.rest.left);
        let is_refund = leg.kind == Kind::Refund;
        let is_payment = earlier.kind != Kind::Refund && earlier.terms.role.is_none();
        if is_refund && !earlier.moves() {
            return Err(format!(
                "{of} has moved no money: a refund of a hold must name its capture"
            )
            .into());
        }
        if !is_refund && earlier.kind != Kind::Hold {
            return Err(format!("{of} is no hold").into());
        }
        if !is_refund && left == 0 {
            return Err(
                format!("{of} has ended: a capture that leaves the rest held needs keep").into(),
            );
        }
        if terms.is_reversal && earlier.kind != Kind::Refund {
            return Err(format!("{of} is no refund, so it cannot be reversed").into());
        }
        if terms.dispute_step == DisputeStep::Chargeback && !is_payment {
            return Err(format!("{of} is no payment, so it has no chargeback").into());
        }
        let rest = left.checked_sub(leg.amount).filter(|_| leg.amount > 0);
        let rest =
            rest.ok_or_else(|| format!("only {} is left of {of}", decimal::format(left, scale)))?;
        terms.role = earlier.terms.role;
        terms
            .own_name
            .take_if(|own| earlier.terms.name.as_ref() == Some(&*own));
        terms.name = terms.name.take().or_else(|| earlier.terms.name.clone());
        if earlier.terms.dispute_step == DisputeStep::Chargeback {
            terms.dispute_step = match earlier.stated.dispute {
                _ if !terms.is_reversal => {
                    return Err(format!("{of} is a chargeback, which only a reversal takes back: set reversal, or make this row an ordinary transfer").into());
                }
                None => {
                    return Err(format!("this row wins the chargeback {of} or withdraws it: say which in the column dispute of {of}").into());
                }
                Some(DisputeState::Withdrawn) => DisputeStep::Withdrawal,
                Some(DisputeState::Known(_)) => DisputeStep::Win,
            };
            terms.is_forced |= terms.dispute_step == DisputeStep::Win;
        }
        let stored = &mut self.bookings.leg_mut(&link)?.rest;
        stored.left = if is_refund || terms.keep { rest } else { 0 };
        if !is_refund {
            (terms.released, stored.last_step) = (left - stored.left, Some(leg.line));
        }
        if let (true, Some(payment)) = (terms.is_reversal, &earlier.of) {
            let restored = &mut self.bookings.leg_mut(payment)?.rest;
            restored.left += leg.amount;
            restored.reversals += 1;
        }
        Ok(())
    }
}

fn is_chargeback(row: &PostingRow) -> bool {
    row.is_chargeback == Some(true) || row.dispute.is_some()
}

/// Checks that a refund of the `earlier` posting says what it is, as a request must.
fn check_intent(row: &PostingRow, kind: Kind, earlier: Option<&Leg>) -> Result<(), &'static str> {
    if row.is_chargeback == Some(false) && row.dispute.is_some() {
        return Err("a refund with a dispute is a chargeback, but chargeback is false");
    }
    if kind != Kind::Refund || row.is_exported() || row.created_index.is_some() {
        return Ok(());
    }
    if row.is_reversal.is_none() && earlier.is_some_and(|leg| leg.kind == Kind::Refund) {
        return Err(
            "a refund of a refund needs reversal: true takes that refund back, and false is a new payment",
        );
    }
    let is_stated = row.is_chargeback.is_some() || row.dispute.is_some();
    if row.is_forced && !is_stated && row.is_reversal != Some(true) && row.part_of.is_none() {
        return Err("a forced refund needs chargeback, true or false");
    }
    Ok(())
}

/// Checks that the columns of `row` fit its `kind`.
fn check_columns(row: &PostingRow, kind: Kind) -> Result<(), String> {
    let is_step = !matches!(kind, Kind::Transfer | Kind::Hold);
    let fits_status = row.status.is_none_or(|status| match kind {
        Kind::Hold => !matches!(status, Status::Posted | Status::Refused),
        Kind::Void => matches!(status, Status::Posted | Status::Voided),
        Kind::Capture => matches!(status, Status::Posted | Status::Captured),
        Kind::Transfer | Kind::Refund => status == Status::Posted,
    });
    if !fits_status {
        return Err(
            "the status does not fit the kind: remove the rows of what has not happened".to_owned(),
        );
    }
    if is_step && row.of.is_none() {
        return Err("no of, which a capture, a void or a refund needs".to_owned());
    }
    if !is_step && row.of.is_some() {
        return Err("of needs the kind capture, void or refund".to_owned());
    }
    if row.keep && kind != Kind::Capture {
        return Err("keep needs the kind capture".to_owned());
    }
    if row.expires_ns.is_some() && kind != Kind::Hold {
        return Err("expires_at needs the kind hold".to_owned());
    }
    if row.is_reversal == Some(true) && kind != Kind::Refund {
        return Err("reversal needs the kind refund".to_owned());
    }
    if is_chargeback(row) && kind != Kind::Refund {
        return Err("a chargeback with its dispute needs a row of the kind refund".to_owned());
    }
    Ok(())
}

/// Returns the accounts of `row`. Those of a step follow from the `earlier` posting.
fn accounts_of(row: &PostingRow, kind: Kind, earlier: Option<&Leg>) -> Result<[String; 2], String> {
    let given = [&row.debit_account, &row.credit_account];
    let Some(earlier) = earlier else {
        return match given {
            [Some(debit), Some(credit)] => Ok([debit.clone(), credit.clone()]),
            [None, _] => Err("no debit_account".to_owned()),
            [_, None] => Err("no credit_account".to_owned()),
        };
    };
    let mut accounts = earlier.accounts.clone();
    if kind == Kind::Refund {
        accounts.reverse();
    }
    let mut sides = given.into_iter().zip(&accounts);
    if sides.any(|(given, own)| given.as_ref().is_some_and(|given| given != own)) {
        let [debit, credit] = &accounts;
        return Err(format!(
            "this {} must debit {debit} and credit {credit}",
            kind.name()
        ));
    }
    Ok(accounts)
}
