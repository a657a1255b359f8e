//! Turns the rows of the file of transfers into transactions. This checks what a row means, and the rehearsal whether its money fits.

use quorate_interchange::books::{DisputeState, Metadata, PostingRow, check_metadata};
use quorate_interchange::journal::{DATE, rename_other_dates};
use quorate_interchange::{Amount, Dated, Problem};
use quorate_machine::day::Day;
use quorate_machine::id::{POSTINGS_MAX, is_posting, posting};
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::notes::{Intent, Label, Role};
use quorate_machine::{Adjustment, Fault, Position};

use super::chart::{Chart, ChartLedger, keep_as_metadata};
use super::folder::{self, Folder, LEDGERS, TRANSFERS};
use super::request;
use super::transaction::{BookPosting, BookTransaction, CREDIT, DEBIT, PostingRef, Stated};
use crate::cli::import::input::Input;
use crate::cli::import::posted::set_date;
use crate::cli::import::scratch::{DiskMap, Stored, Tape};
use crate::cli::output::{Failure, Result};

/// The file of transfers.
pub struct Transfers {
    pub name: String,
    /// The ids of its transactions, in their order.
    pub ids: Tape<String>,
    pub by_id: DiskMap<BookTransaction>,
    /// Set if `quorate books export` has written all rows.
    pub are_exported: bool,
}

impl Transfers {
    pub fn read(folder: &Folder, chart: &mut Chart) -> Result<Transfers> {
        let mut file = folder.open(TRANSFERS)?;
        let transfers = Transfers {
            name: file.name.clone(),
            ids: Tape::default(),
            by_id: DiskMap::default(),
            are_exported: true,
        };
        let (mut resolver, mut open) = (
            Resolver {
                folder,
                chart,
                transfers,
            },
            Vec::<PostingRow>::new(),
        );
        while let Some(rows) = file.next_rows::<PostingRow>()? {
            for row in rows {
                let (id, line) = (&row.id, row.line);
                match open.first() {
                    _ if !is_posting(id) => resolver.add(std::mem::take(&mut open), &mut file)?,
                    Some(first) if *id == posting(&first.id, open.len() + 1) => {
                        if !row.belongs_to(first) {
                            let first = &first.id;
                            let why = format!(
                                "the id {id} would make this row a posting of the transaction {first}. If it is one, write {first} in a column transaction. Otherwise replace the slash, for example by a hyphen"
                            );
                            file.refuse(line, why);
                        }
                    }
                    _ => {
                        file.refuse(
                            line,
                            format!("{id} must follow the posting before it in its transaction"),
                        );
                        continue;
                    }
                }
                open.push(row);
            }
        }
        resolver.add(open, &mut file)?;
        let transfers = resolver.transfers;
        folder::finish(file, chart.has_all_balances)?;
        chart.check_rows(&transfers.name, "transfer_rows", |ledger| {
            [ledger.transfer_rows, ledger.row.transfer_rows]
        })?;
        // A close would refuse the real transfers for ever.
        let closes = |ledger: &&ChartLedger| ledger.row.closed_before > ledger.first_open;
        if let (0, Some(ledger)) = (transfers.ids.len(), chart.ledgers.iter().find(closes)) {
            return Err(Failure::usage(format!(
                "{} has no transfers, so the ledger {} is not closed: export them again, or remove its closed_before",
                transfers.name, ledger.row.id
            )));
        }
        Ok(transfers)
    }

    /// Returns the posting that an earlier check has found.
    pub fn posting(&self, of: &PostingRef) -> Stored<BookPosting> {
        let copy = |transaction: &BookTransaction| transaction.postings[of.place()].clone();
        let posting = self.by_id.inspect(&of.transaction, copy)?;
        Ok(posting.expect("references are checked"))
    }
}

/// The reason why a row gives no posting.
enum RowError {
    Wrong(String),
    Failed(Fault),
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

impl From<Fault> for RowError {
    fn from(fault: Fault) -> RowError {
        RowError::Failed(fault)
    }
}

struct Resolver<'a> {
    folder: &'a Folder,
    chart: &'a mut Chart,
    transfers: Transfers,
}

impl Resolver<'_> {
    /// Adds the transaction with these `rows`, or its problem to `file`.
    fn add(&mut self, rows: Vec<PostingRow>, file: &mut Input) -> Stored {
        let Some(first) = rows.first() else {
            return Ok(());
        };
        if let Some(earlier) = self.transfers.by_id.get(&first.id)? {
            let line = earlier.postings[0].line;
            file.refuse(
                first.line,
                format!("the id {} stands in line {line} too", first.id),
            );
            return Ok(());
        }
        let mut transaction = BookTransaction {
            id: first.id.clone(),
            number: self.transfers.ids.len() + 1,
            postings: Vec::with_capacity(rows.len()),
            waits_for: None,
        };
        let is_alone = rows.len() == 1;
        for row in rows {
            let line = row.line;
            match self.add_row(row, is_alone, &mut transaction) {
                Ok(()) => {}
                Err(RowError::Wrong(why)) => {
                    file.refuse(line, why);
                    return Ok(());
                }
                Err(RowError::Failed(fault)) => return Err(fault),
            }
        }
        if let Err(Problem { line, detail, .. }) = request::arrange(&mut transaction.postings) {
            file.refuse(line, detail);
        }
        self.transfers.ids.push(transaction.id.clone())?;
        self.transfers
            .by_id
            .put(transaction.id.clone(), transaction)
    }

    /// Adds the posting of `row` to `transaction`, and the one that its column `fee` stands for.
    fn add_row(
        &mut self,
        mut row: PostingRow,
        is_alone: bool,
        transaction: &mut BookTransaction,
    ) -> Result<(), RowError> {
        let (fee, fee_account) = (row.fee.take(), row.fee_account.take());
        self.transfers.are_exported &= row.is_exported();
        self.add_posting(row, transaction)?;
        let payment = transaction
            .postings
            .last()
            .expect("the row has given a posting");
        self.chart.ledgers[payment.ledger].transfer_rows += 1;
        if fee.as_ref().is_none_or(Amount::is_zero) {
            return Ok(());
        }
        if !is_alone {
            return Err("in a transaction with several rows, a fee needs a row of its own, with the role fee".into());
        }
        if !payment.moves() {
            return Err(
                "a hold, an adjustment or a void has no fee: put it into the row of the capture"
                    .into(),
            );
        }
        let mut part = PostingRow {
            line: payment.line,
            amount: fee,
            part_of: Some(transaction.id.clone()),
            is_reversal: Some(payment.label.is_reversal),
            ..PostingRow::default()
        };
        if let (Kind::Refund, Some(of)) = (payment.kind, &payment.of) {
            let earlier = self
                .transfers
                .by_id
                .get(&of.transaction)?
                .expect("references are checked");
            let is_fee = |next: &BookPosting| {
                next.label.role == Some(Role::Fee)
                    && (next.part_of.is_some() || next.kind == Kind::Refund)
            };
            if !earlier.postings.get(of.place() + 1).is_some_and(is_fee) {
                return Err(format!("{} has no fee to return", of.id()).into());
            }
            (part.kind, part.of) = (
                Some(Kind::Refund),
                Some(earlier.reference(of.place() + 1).id()),
            );
        } else {
            part.debit_account = Some(payment.accounts[CREDIT].clone());
            (part.credit_account, part.role) =
                (Some(fee_account.ok_or("no fee_account")?), Some(Role::Fee));
        }
        self.add_posting(part, transaction)
            .map_err(|error| match error {
                RowError::Wrong(why) => RowError::Wrong(format!("the fee: {why}")),
                failed @ RowError::Failed(_) => failed,
            })
    }

    fn add_posting(
        &mut self,
        mut row: PostingRow,
        transaction: &mut BookTransaction,
    ) -> Result<(), RowError> {
        let (kind, place) = (
            row.kind.unwrap_or(Kind::Transfer),
            transaction.postings.len(),
        );
        check_columns(&row, kind)?;
        if place == POSTINGS_MAX {
            return Err(format!("a transaction has at most {POSTINGS_MAX} postings").into());
        }
        let referred = row
            .of
            .as_deref()
            .map(|of| self.refer_to(of, &row, transaction.position(place)));
        let (of, earlier) = referred.transpose()?.unzip();
        check_intent(&row, kind, earlier.as_ref())?;
        let accounts = accounts_of(&row, kind, earlier.as_ref())?;
        let handle = |id: &String| -> Result<_, RowError> {
            let handle = self.chart.rehearsal.handles.get(id)?;
            Ok(handle.ok_or_else(|| format!("the account {id} is not in {}", self.chart.name))?)
        };
        let (debit, credit) = (handle(&accounts[DEBIT])?, handle(&accounts[CREDIT])?);
        let ledger = &self.chart.ledgers[debit.ledger].row;
        if row.ledger.as_ref().is_some_and(|named| *named != ledger.id) {
            return Err("the accounts belong to another ledger".into());
        }
        let minor =
            |name, amount: &Option<Amount>| self.folder.minor(name, amount.as_ref(), ledger.scale);
        let amount = minor("amount", &row.amount)?.filter(|_| kind != Kind::Void);
        if let Some((amount, decimal)) = amount.zip(row.decimal_amount.as_ref())
            && decimal.minor(ledger.scale) != Ok(amount)
        {
            return Err(
                "amount and decimal_amount differ: a list of transfers needs --minor-units".into(),
            );
        }
        let (amount, adjustment) = if kind == Kind::Adjust {
            let (amount, how) = adjustment_of(&row, amount, minor("change", &row.change)?)?;
            (amount, Some(how))
        } else if amount == Some(0) {
            return Err("the amount is 0: remove the row".into());
        } else {
            (amount.unwrap_or_default(), None)
        };
        let held = [
            minor("held_before", &row.held_before)?,
            minor("held_after", &row.held_after)?,
        ];
        let stated = Stated {
            status: row.status,
            dispute: row.dispute,
            refunded: minor("refunded", &row.refunded)?,
            remaining: minor("remaining", &row.remaining)?,
        };
        let (date, metadata) =
            self.date_and_metadata(&mut row, debit.ledger, transaction.postings.first())?;
        let part_of = row.part_of.as_ref().map(|id| {
            let payment = (0..place)
                .rev()
                .find(|place| transaction.reference(*place).id() == *id);
            payment.ok_or_else(|| format!("part_of {id} is no earlier posting of this transaction"))
        });
        let mut posting = BookPosting {
            line: row.line,
            kind,
            accounts,
            numbers: [debit.number, credit.number],
            ledger: debit.ledger,
            amount,
            adjustment,
            code: row
                .code
                .or(earlier.as_ref().map(|earlier| earlier.code))
                .unwrap_or_default(),
            of,
            date,
            metadata,
            label: Label {
                name: row.name.clone(),
                role: row.role,
                is_forced: row.is_forced && kind != Kind::Void || is_chargeback(&row),
                is_reversal: row.is_reversal == Some(true),
                intent: is_chargeback(&row).then_some(Intent::Chargeback),
                ..Label::default()
            },
            own_name: row.name,
            keep: row.keep,
            excess: row.excess,
            expires_ns: row.expires_ns,
            awaits_steps: false,
            held,
            has_late_step: earlier.as_ref().is_some_and(|hold| hold.has_late_step),
            has_adjustment_or_excess: false,
            is_overtaken: false,
            part_of: part_of.transpose()?,
            is_added: false,
            with_parts: None,
            last_step: None,
            stated,
            in_cluster: None,
        };
        if let (Some(earlier), Some(of)) = (earlier, &row.of) {
            inherit(&mut posting, earlier, of)?;
        }
        transaction.postings.push(posting);
        Ok(())
    }

    /// Returns the posting `id`, and notes that the `step` at `at` refers to it.
    fn refer_to(
        &mut self,
        id: &str,
        step: &PostingRow,
        at: Position,
    ) -> Result<(PostingRef, BookPosting), RowError> {
        let (transaction, number) = id.split_once('/').unwrap_or((id, "1"));
        let found = self.transfers.by_id.update(transaction, |transaction| {
            let place = number.parse::<usize>().ok()?.checked_sub(1)?;
            note_step(transaction.postings.get_mut(place)?, step, at);
            Some((
                transaction.reference(place),
                transaction.postings[place].clone(),
            ))
        })?;
        found.flatten().ok_or_else(|| {
            format!("of {id} is no earlier transaction of this file: the rows must be complete, and the oldest must come first").into()
        })
    }

    /// Returns the date of `row`, and its metadata with that date. `first` is the first posting of its transaction, unless it is that one.
    fn date_and_metadata(
        &mut self,
        row: &mut PostingRow,
        ledger: usize,
        first: Option<&BookPosting>,
    ) -> Result<(Day, Metadata), String> {
        let is_exported = row.is_exported();
        let mut metadata = std::mem::take(&mut row.metadata);
        let (created, created_text) = row.created_at.take().unzip();
        let ledger = &self.chart.ledgers[ledger];
        let day = |moment: Dated| moment.day(ledger.zone().unwrap_or_default());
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
        let moment = own.map(Dated::Day).or(row.date).or(created);
        if matches!(moment, Some(Dated::Moment(_))) && ledger.zone().is_none() && !is_exported {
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
}

/// Notes in the `earlier` posting what the `step` at `at` means for its end.
fn note_step(earlier: &mut BookPosting, step: &PostingRow, at: Position) {
    if earlier.kind == Kind::Hold {
        earlier.has_adjustment_or_excess |= step.excess || step.kind == Some(Kind::Adjust);
        // In time, such a capture would have ended the hold, which then could not expire.
        let follows_expiry =
            earlier.stated.status == Some(Status::Expired) && step.excess && !step.keep;
        earlier.has_late_step |=
            follows_expiry || step.held_before.as_ref().is_some_and(Amount::is_zero);
        if earlier.has_late_step {
            return;
        }
        earlier.expires_ns = step.expires_ns.or(earlier.expires_ns);
    }
    earlier.last_step = Some(at);
}

/// Returns the amount of an adjustment, and its meaning. `amount` and `change` are those of `row` in minor units.
fn adjustment_of(
    row: &PostingRow,
    amount: Option<u128>,
    change: Option<u128>,
) -> Result<(u128, Adjustment), &'static str> {
    match (amount, change) {
        // Exports and lists have the size of the change as the amount.
        (Some(amount), Some(size)) if amount != size => {
            Err("an adjustment has either a change, or the new amount of its hold")
        }
        (_, Some(size @ 1..)) if row.is_negative => Ok((size, Adjustment::Lower)),
        (_, Some(size)) => Ok((size, Adjustment::Raise)),
        (Some(amount), None) => Ok((amount, Adjustment::To)),
        (None, None) if row.expires_ns.is_some() => Ok((0, Adjustment::Raise)),
        (None, None) => Err("an adjustment needs change, amount or expires_at"),
    }
}

/// Gives `step` what follows from the `earlier` posting, which has the id `of`: its name, its role, and the end of its dispute.
fn inherit(step: &mut BookPosting, earlier: BookPosting, of: &str) -> Result<(), String> {
    let label = &mut step.label;
    step.own_name
        .take_if(|own| earlier.label.name.as_ref() == Some(&*own));
    (label.role, label.name) = (earlier.label.role, label.name.take().or(earlier.label.name));
    // The rehearsal refuses another step of a chargeback, and a chargeback of one.
    if earlier.label.intent != Some(Intent::Chargeback)
        || step.kind != Kind::Refund
        || label.intent.is_some()
    {
        return Ok(());
    }
    if !label.is_reversal {
        return Err(format!(
            "{of} is a chargeback, which only a reversal takes back: set reversal, or make this row an ordinary transfer"
        ));
    }
    match earlier.stated.dispute {
        None => {
            return Err(format!(
                "this row wins the chargeback {of} or withdraws it: say which in the column dispute of {of}"
            ));
        }
        Some(DisputeState::Withdrawn) => label.intent = Some(Intent::NoChargeback),
        Some(DisputeState::Known(_)) => (label.intent, label.is_forced) = (Some(Intent::Win), true),
    }
    Ok(())
}

fn is_chargeback(row: &PostingRow) -> bool {
    row.is_chargeback == Some(true) || row.dispute.is_some()
}

/// Checks that a refund of the `earlier` posting says what it is, as a request must.
fn check_intent(
    row: &PostingRow,
    kind: Kind,
    earlier: Option<&BookPosting>,
) -> Result<(), &'static str> {
    if row.is_chargeback == Some(false) && row.dispute.is_some() {
        return Err("a refund with a dispute is a chargeback, but chargeback is false");
    }
    if kind != Kind::Refund || row.is_exported() || row.created_index.is_some() {
        return Ok(());
    }
    if row.is_reversal.is_none() && earlier.is_some_and(|earlier| earlier.kind == Kind::Refund) {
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
        Kind::Hold => !matches!(status, Status::Posted | Status::Adjusted | Status::Refused),
        Kind::Adjust => matches!(status, Status::Posted | Status::Adjusted),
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
        return Err("no of, which an adjustment, a capture, a void or a refund needs".to_owned());
    }
    if !is_step && row.of.is_some() {
        return Err("of needs the kind adjust, capture, void or refund".to_owned());
    }
    if row.keep && kind != Kind::Capture {
        return Err("keep needs the kind capture".to_owned());
    }
    if row.excess && (kind != Kind::Capture || row.amount.is_none()) {
        return Err("excess needs the kind capture, and an amount".to_owned());
    }
    if row.change.is_some() && kind != Kind::Adjust {
        return Err("change needs the kind adjust".to_owned());
    }
    let states_held = row.held_before.is_some() || row.held_after.is_some();
    if states_held && !matches!(kind, Kind::Adjust | Kind::Capture) {
        return Err("held_before and held_after need the kind adjust or capture".to_owned());
    }
    if row.expires_ns.is_some() && !matches!(kind, Kind::Hold | Kind::Adjust) {
        return Err("expires_at needs the kind hold or adjust".to_owned());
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
fn accounts_of(
    row: &PostingRow,
    kind: Kind,
    earlier: Option<&BookPosting>,
) -> Result<[String; 2], String> {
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
