//! Reads the [file of a close](quorate_machine::close_file) part by part.
//!
//! All that the file has is fixed: the set of its transfers and their metadata by the close, and the sums by its completion. Each
//! part can therefore come from a later state, and no write disturbs a reader, however slow it is.

use std::sync::Arc;

use quorate_machine::calendar::rfc3339;
use quorate_machine::close_file::{
    AccountLine, AsText, FileDigest, FileHasher, FileHead, TransferLine,
};
use quorate_machine::closes::{Close, CloseDigest, Opening, digest_key, opening_key};
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::LedgerNumber;
use quorate_machine::kinds::Kind;
use quorate_machine::position::end_of;
use quorate_machine::store::parse_row;
use quorate_machine::{Fault, Position, Record, Step, metadata_key, parse_metadata};

use crate::state::archive::rows::Found;
use crate::state::db::Table;
use crate::state::memory::closes::Closes;
use crate::state::read::View;
use crate::state::read::indexes::account_ids::IdRange;
use crate::state::read::journal::provenance::Known;
use crate::state::read::lists::plan::ListPlan;
use crate::state::read::lists::query::{Dates, TransferQuery};
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

/// Number of positions that are looked up together. Each search opens the lists of all days again.
const CANDIDATES_AT_ONCE: usize = if cfg!(test) { 7 } else { 8192 };
/// Maximum number of lines in one part. With the largest metadata, they have 8 MiB.
const LINES_AT_ONCE: usize = if cfg!(test) { 3 } else { 512 };

/// The file of a close, and the place in it.
#[derive(Clone)]
pub struct CloseFile {
    content: Arc<Content>,
    next: Section,
    hasher: FileHasher,
}

/// The ledger and the days whose transfers belong in the file of a close.
struct Content {
    ledger: LedgerNumber,
    days: Arc<Dating>,
    from: Option<Day>,
    before: Day,
    previous: Option<[u8; 32]>,
    head: Vec<u8>,
    query: TransferQuery,
    plan: ListPlan,
}

#[derive(Clone)]
enum Section {
    Head,
    /// The next search begins after this position.
    Search(Option<Position>),
    Transfers {
        candidates: Arc<[Position]>,
        /// Number of the candidates that are read.
        done: usize,
        /// The position after which more can follow.
        more: Option<Position>,
    },
    /// The accounts after this id.
    Accounts(Option<String>),
    End,
}

impl View {
    /// Returns the digest of the close with the first open day `before`, if it had one in the state of `closes`.
    pub fn close_digest(&self, closes: &Closes, before: Day) -> Result<Option<FileDigest>, Fault> {
        let key = digest_key(closes.ledger, before);
        let row = self.core.auxiliary_row(&*self.core.read()?, &key)?;
        let stored: Option<CloseDigest> = row.as_deref().map(parse_row).transpose()?;
        Ok(stored.and_then(|stored| (stored.index <= closes.index).then_some(stored.file)))
    }
}

impl Reading<'_> {
    /// Does the same as [`View::close_digest`].
    pub fn close_digest(&self, closes: &Closes, before: Day) -> Result<Option<FileDigest>, Fault> {
        self.view.close_digest(closes, before)
    }

    /// Begins the file of `close`, a complete one of `closes`. Fails if the file needs a period file that is missing.
    pub fn close_file(&self, closes: &Closes, close: &Close) -> Result<CloseFile, ReadFault> {
        let ledger = {
            let live = self.core.read()?;
            let found = live.ledger(closes.ledger).map(|found| found.fixed.clone());
            self.core.db.intact(Table::Ledgers, "of a close", found)?
        };
        let before = close.before;
        let earlier = closes.all.iter().rfind(|other| other.before < before);
        let from = earlier.map(|earlier| earlier.before);
        let previous = from.map(|from| self.close_digest(closes, from));
        let previous = previous.transpose()?.flatten().map(|file| file.sha256);
        let mut head = Vec::new();
        FileHead {
            ledger: &ledger.id,
            asset: &ledger.asset,
            scale: ledger.scale,
            time_zone: &close.time_zone,
            from: from.map(AsText),
            before: AsText(before),
            previous: previous.map(hex::encode).as_deref(),
        }
        .write(&mut head);
        let query = TransferQuery {
            ledger: Some(ledger.id),
            dates: Some(Dates {
                from,
                to: Some(before),
            }),
            ..TransferQuery::default()
        };
        let first = earlier.and_then(|earlier| earlier.open_from);
        let entries = first.unwrap_or(ledger.created).index..=close.index;
        let content = Content {
            plan: ListPlan::new(self, &query, Some(&closes.days), entries)?,
            ledger: closes.ledger,
            days: Arc::clone(&closes.days),
            from,
            before,
            previous,
            head,
            query,
        };
        content.check_files(self)?;
        Ok(CloseFile {
            content: Arc::new(content),
            next: Section::Head,
            hasher: FileHasher::default(),
        })
    }
}

impl CloseFile {
    /// The memory that a file keeps between its parts, in bytes.
    pub const KEPT_BYTES: usize = CANDIDATES_AT_ONCE * size_of::<Position>();

    /// Returns the digest of the previous close, as the first line has it.
    pub fn previous(&self) -> Option<[u8; 32]> {
        self.content.previous
    }

    /// Returns the digest of the file, once all of it is read.
    pub fn digest(&self) -> Option<FileDigest> {
        matches!(self.next, Section::End).then(|| self.hasher.digest())
    }

    /// Returns the next lines. There can be none although more follow.
    pub fn next(&mut self, reading: &Reading<'_>) -> Result<Vec<u8>, ReadFault> {
        let (content, mut lines) = (&*self.content, Vec::new());
        self.next = match &self.next {
            Section::Head => {
                lines.extend_from_slice(&content.head);
                Section::Search(None)
            }
            &Section::Search(after) => {
                let plan = &content.plan;
                let found = plan.positions(reading, &content.query, after, CANDIDATES_AT_ONCE)?;
                Section::Transfers {
                    candidates: found.rows.into(),
                    done: 0,
                    more: found.more,
                }
            }
            &Section::Transfers {
                ref candidates,
                done,
                more,
            } => {
                let end = candidates.len().min(done + LINES_AT_ONCE);
                content.write_transfers(reading, &candidates[done..end], &mut lines)?;
                match more {
                    _ if end < candidates.len() => Section::Transfers {
                        candidates: Arc::clone(candidates),
                        done: end,
                        more,
                    },
                    Some(_) => Section::Search(more),
                    None => Section::Accounts(None),
                }
            }
            Section::Accounts(after) => {
                let more = content.write_accounts(reading, after.as_deref(), &mut lines)?;
                more.map_or(Section::End, |after| Section::Accounts(Some(after)))
            }
            Section::End => Section::End,
        };
        self.hasher.add(&lines);
        Ok(lines)
    }
}

impl Content {
    /// Fails if a missing period file may have one of the transfers. A download could not report that once it has begun.
    fn check_files(&self, reading: &Reading<'_>) -> Result<(), ReadFault> {
        let entries = &self.plan.entries;
        for period in reading.view.periods() {
            let is_within = period.last >= *entries.start() && period.after < *entries.end();
            if !is_within || reading.view.find_period(&period)?.is_some() {
                continue;
            }
            let mut after = Some(end_of(period.after));
            while after.is_some_and(|after| after < end_of(period.last)) {
                reading.check_deadline()?;
                let mut found = self
                    .plan
                    .positions(reading, &self.query, after, LINES_AT_ONCE)?;
                found.rows.retain(|at| at.index <= period.last);
                self.write_transfers(reading, &found.rows, &mut Vec::new())?;
                after = found.more;
            }
        }
        Ok(())
    }

    /// Appends the lines of those `candidates` that belong to the file.
    fn write_transfers(
        &self,
        reading: &Reading<'_>,
        candidates: &[Position],
        out: &mut Vec<u8>,
    ) -> Result<(), ReadFault> {
        let core = reading.core;
        // A closed date cannot change, and an open one stays open. So the present metadata serves for both.
        let changes = core.rows_at(candidates, metadata_key)?;
        let mut details = changes
            .into_iter()
            .zip(reading.lasting_authors(candidates)?);
        // The rules of a time zone are slow, and all transfers of an entry have one time.
        let mut entry: Option<(u64, Day, String)> = None;
        core.records(candidates, &mut |at, time_ns, found| {
            let (change, author) = details.next().expect("each position has one record");
            let (record, change) = (found.record(), parse_metadata(change)?);
            let transfer = core.db.intact(Table::Journal, at, record.transfer())?;
            let step = match &record {
                Record::Step(own) => own.step,
                _ => Step::Transfer,
            };
            if transfer.refusal != 0 || !step.moves() {
                return Ok(());
            }
            let debit = core.fixed(transfer.debit)?;
            if debit.ledger != self.ledger {
                return Ok(());
            }
            entry.take_if(|(known_ns, ..)| *known_ns != time_ns);
            let (_, posted_on, time) = entry
                .get_or_insert_with(|| (time_ns, self.days.date(None, time_ns), rfc3339(time_ns)));
            let metadata = change.as_deref().unwrap_or(transfer.metadata);
            let date = Day::in_metadata(metadata).unwrap_or(*posted_on);
            let is_inside = self.from <= Some(date) && date < self.before;
            if let Found::Archived(stub, period) = &found
                && (is_inside || (stub.metadata.is_some() && change.is_none()))
            {
                return Err(period.archived().into());
            }
            if !is_inside {
                return Ok(());
            }
            let line = TransferLine {
                transfer: transfer.id,
                position: AsText(at),
                date: AsText(date),
                time,
                author: match &author {
                    Known::Is(author) => author.as_deref(),
                    Known::Unknown => None,
                },
                kind: Kind::of(&step).name(),
                of: step.of().map(AsText),
                debit: &debit.id,
                credit: &core.fixed(transfer.credit)?.id,
                amount: AsText(transfer.amount),
                code: transfer.code,
            };
            Ok(line.write(metadata, out)?)
        })
    }

    /// Appends the lines of the next accounts after the id `after`. Returns the last id that it has looked at, if more may follow.
    fn write_accounts(
        &self,
        reading: &Reading<'_>,
        after: Option<&str>,
        out: &mut Vec<u8>,
    ) -> Result<Option<String>, Fault> {
        let core = reading.core;
        let mut listed = core.listed_accounts(IdRange {
            ledger: Some(self.ledger),
            after,
            limit: LINES_AT_ONCE,
            ..IdRange::default()
        })?;
        for &(ref id, number) in &listed {
            // A close stores an opening only for the accounts of its transfers.
            let key = opening_key(number, self.before);
            let Some(row) = core.auxiliary_row(&*core.read()?, &key)? else {
                continue;
            };
            let earlier = self.from.map(|from| core.opening(number, from));
            let earlier = earlier.transpose()?.flatten();
            let line = AccountLine {
                account: id,
                opening: earlier.map(|earlier| earlier.balance).unwrap_or_default(),
                closing: parse_row::<Opening>(&row)?.balance,
            };
            line.write(out);
        }
        let is_full = listed.len() == LINES_AT_ONCE;
        Ok(listed.pop().and_then(|(id, _)| is_full.then_some(id)))
    }
}
