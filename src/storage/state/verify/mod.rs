//! Verifies the state of a stopped node: checks the journal against its checksums and digest, and all other data against the
//! journal.
//!
//! The journal is the source of truth, and the period files for its archived part. The verification
//! reads both from their beginning, and derives the state again in memory with the same code that
//! applies entries. The result must equal the state in memory that a node loads when it opens the
//! database. All other tables must contain exactly the rows that follow from the journal. Nothing
//! on the disk is changed.
//!
//! | rows | comparison |
//! |---|---|
//! | ledgers, accounts and their ids, ids of transfers | these rows never change, so the checksum of all expected rows is enough |
//! | keys, idempotency keys and auxiliary rows | with a short hash of each expected row |
//! | pages of holds | as the auxiliary rows that they stand for; their timers and lists with the checksums that follow from the pages |
//! | anchors of keys | with the checksum of all expected rows, for the entries that have anchors |
//! | transfer lists of accounts | with a hash over the expected content in its order |
//! | transfer lists of metadata and steps | with the checksum of all expected positions, because there can be a transfer list for each transfer |
//!
//! Rows that follow from records which are gone are covered only by the table checksums. These are
//! keys that were last written before the floor, and the ids and auxiliary rows of a period whose
//! file is missing. The balances of such a period follow from its stub rows.
//!
//! | file | content |
//! |---|---|
//! | `mod.rs` | the verification of a stopped node |
//! | `scrub.rs` | the checks of a running node |
//! | `filter.rs` | the file with the filter of ids |
//! | `holds.rs` | the auxiliary rows that the pages of holds stand for |
//! | `dump.rs` | the whole state as text, for comparisons in tests |
//! | `journal_reader.rs` | the journal and its summary, for exports and backups |
//! | `scratch.rs` | a temporary state for tools |

pub mod dump;
mod filter;
mod holds;
pub mod journal_reader;
pub mod scratch;
pub mod scrub;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use quorate_machine::personal::VALUE_ROWS;
use quorate_machine::record::erasable_hash;
use quorate_machine::{
    Account, AccountRecord, Fault, LedgerRecord, OldReply, Position, Record, TransferRecord,
    TransferStub, metadata,
};

use self::holds::{LastSteps, OpenHolds, each_hold, each_keyed_row};
use super::archive::periods::{Folders, Period};
use super::archive::rows::{StubRows, after, kept_reply};
use super::core::Loaded;
use super::db::journal::{Chunk, Trail};
use super::db::layout::{
    AccountFixed, FIRST, LedgerFixed, as_index, auxiliary_row_key, is_pair_list, journal_key,
    parse_list, parse_list_key, parse_old_reply, parse_position, position, reply_order_key,
};
use super::db::meta::Floor;
use super::db::old_data::id_keys::IdKeyRule;
use super::db::table_checksum::{Seed, TableChecksum};
use super::db::{Db, Range, Table, anchors, hold_rows, table_check};
use super::handle::State;
use super::load::{Stamps, load};
use super::memory::accounts::slot;
use super::memory::derive::Reach;
use super::memory::live::{LedgerState, Live};
use super::memory::overlay::Overlay;
use super::options::{StateOptions, Tuning};
use super::verify::journal_reader::{LedgerSummary, Summary};
use crate::{LogId, OpenError};

/// Maximum number of problems that the report describes. Further problems are only counted.
const PROBLEMS_MAX: usize = 100;

/// Stands for the hash of a row that must not exist.
const REMOVED: [u8; 6] = [0; 6];

/// Result of [`State::verify`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// Id of the last applied entry.
    pub applied: Option<LogId>,
    /// Chain digest after the last entry, computed from the journal.
    pub digest: [u8; 32],
    /// Number of entries in the journal and in the period files.
    pub entries: u64,
    /// Number of records in the journal and in the period files.
    pub records: u64,
    /// Number of transfers, posted or refused.
    pub transfers: u64,
    /// Number of permanently refused transfers.
    pub refused: u64,
    /// Number of accounts.
    pub accounts: u64,
    /// Number of ledgers.
    pub ledgers: u64,
    /// Trial balance of each ledger: the number of its accounts, and the sums of their debits and credits.
    pub trial: Vec<LedgerSummary>,
    /// Number of keys in the key-value store.
    pub keys: u64,
    /// Number of idempotency keys with a stored reply.
    pub idempotency_keys: u64,
    /// Number of finished index flushes. If the state came from another node as a snapshot, this
    /// includes the index flushes before the snapshot.
    pub index_flushes: u64,
    /// Log index of the last archived entry, or 0.
    pub floor: u64,
    /// Number of periods with a file.
    pub periods: u64,
    /// Names of the period files that were not checked, because they were not found.
    pub missing: Vec<String>,
    /// Descriptions of the problems, at most a hundred; empty if there are none.
    pub problems: Vec<String>,
    /// Number of all problems, including those without a description.
    pub problem_count: u64,
}

impl VerifyReport {
    /// Returns true if no problems were found.
    pub fn is_ok(&self) -> bool {
        self.problem_count == 0
    }

    /// Returns the counts and sums in the same form as in a backup.
    pub fn summary(&self) -> Summary {
        Summary {
            accounts: self.accounts,
            transfers: self.transfers - self.refused,
            refused: self.refused,
            keys: self.keys,
            idempotency_keys: self.idempotency_keys,
            ledgers: self.trial.clone(),
        }
    }

    fn problem(&mut self, what: impl Into<String>) {
        self.problem_count += 1;
        if self.problems.len() < PROBLEMS_MAX {
            self.problems.push(what.into());
        }
    }

    /// Records a problem unless `found` equals `wanted`.
    #[expect(
        clippy::needless_pass_by_value,
        reason = "callers pass temporary values"
    )]
    fn compare<T: PartialEq + Debug>(&mut self, what: impl Display, found: T, wanted: T) {
        if found != wanted {
            self.problem(format!(
                "{what}: {found:?}, but the journal gives {wanted:?}"
            ));
        }
    }
}

impl State {
    /// Checks the state in `dir`, which no process may have open. This call blocks the thread while it reads all data.
    ///
    /// # Errors
    /// If there is no state, or its database cannot be opened. Problems in the data are listed in the report.
    pub fn verify(dir: &Path) -> Result<VerifyReport, OpenError> {
        State::verify_with(dir, &[])
    }

    /// Checks the state as [`State::verify`] does, and looks for period files in the folders `others`, too.
    ///
    /// # Errors
    /// The same as for [`State::verify`].
    pub fn verify_with(dir: &Path, others: &[PathBuf]) -> Result<VerifyReport, OpenError> {
        let db = Db::of_stopped(dir)?;
        // The files of a backup stay beside the database until a node starts.
        let others = [others, &[db.path().to_owned()]].concat();
        Ok(verify(&db, &Folders::beside(dir, others))?)
    }
}

fn verify(db: &Db, folders: &Folders) -> Result<VerifyReport, Fault> {
    let stamps = Stamps::read(db)?;
    // This is the state in memory that a node would use after a start.
    let loaded = load(db, &Tuning::new(StateOptions::default()));
    let mut rebuilt = Rebuilt::new(db, &stamps, loaded.as_ref().ok(), IdKeyRule::read(db)?);
    if let Err(fault) = &loaded {
        let what = format!("the state cannot be opened: {fault}");
        rebuilt.report.problem(what);
    }
    rebuilt.follow(folders)?;
    let found = rebuilt.report.problem_count;
    rebuilt.compare_sums()?;
    let is_sum_wrong = rebuilt.report.problem_count > found;
    rebuilt.report.keys = rebuilt.compare_rows(Table::Kv, |each| each_row(db, Table::Kv, each))?;
    match rebuilt.compare_auxiliary_rows() {
        Err(Fault::Corrupt(what)) => rebuilt.report.problem(what),
        compared => compared?,
    }
    if let Some(problem) = filter::check(db, &stamps)? {
        rebuilt.report.problem(problem);
    }
    rebuilt.compare_anchors()?;
    rebuilt.compare_kept_replies()?;
    rebuilt.compare_transfer_lists()?;
    // Wrong rows were already reported above. This check, which a scrub makes too, also finds a stored table checksum that is
    // wrong.
    match table_check::check_all(db) {
        Err(Fault::Corrupt(what)) => rebuilt.report.problem(what),
        counted => counted?,
    }
    rebuilt.compare_memory();
    let mut report = rebuilt.report;
    if is_sum_wrong {
        // The wrong rows are found by looking up each of them. Random reads are slow in a large table, so this is done only if a
        // checksum is wrong.
        let mut again = Rebuilt::new(db, &stamps, None, IdKeyRule::read(db)?);
        again.expected.look_up = true;
        again.follow(folders)?;
        for problem in again.report.problems {
            if !report.problems.contains(&problem) {
                report.problem(problem);
            }
        }
    }
    Ok(report)
}

/// Receives the key and the value of a row.
type EachRow<'a> = dyn FnMut(&[u8], &[u8]) + 'a;

fn each_row(db: &Db, table: Table, each: &mut EachRow<'_>) -> Result<(), Fault> {
    let mut rows = db.all(table);
    while let Some((key, value)) = rows.next()? {
        each(key, value);
    }
    Ok(())
}

/// Rows that follow from the journal.
struct Expected<'a> {
    db: &'a Db,
    seed: Seed,
    /// For each table whose rows never change, the checksum of its rows.
    sums: BTreeMap<Table, TableChecksum>,
    /// For each other table, a hash of the key and a hash of the value of each row. The hashes are short, because the verification
    /// keeps them in memory.
    rows: BTreeMap<Table, BTreeMap<[u8; 10], [u8; 6]>>,
    /// Set if these tables can have other rows, because the records of these rows are gone. A removed row then has the hash [`REMOVED`].
    is_partial: bool,
    /// Set if each row that never changes is compared with the database.
    look_up: bool,
}

impl Expected<'_> {
    /// Notes a new row, the new value of a row, or the removal of a row if `value` is `None`.
    fn set(&mut self, table: Table, key: &[u8], value: Option<&[u8]>, report: &mut VerifyReport) {
        if matches!(table, Table::Kv | Table::KeyedCommand) {
            let rows = self.rows.entry(table).or_default();
            match value {
                Some(value) => rows.insert(short_hash(key), short_hash(value)),
                None if self.is_partial => rows.insert(short_hash(key), REMOVED),
                None => rows.remove(&short_hash(key)),
            };
            return;
        }
        let hash = self.seed.row(key, value.expect("the row is never removed"));
        self.sums.entry(table).or_default().add(hash);
        if self.look_up {
            let row = format_args!("row {} of table {}", key.escape_ascii(), table.name());
            match self.db.get(table, key) {
                Ok(found) => report.compare(row, found.as_deref(), value),
                Err(fault) => report.problem(fault.to_string()),
            }
        }
    }
}

/// Returns the first `N` bytes of the hash of `bytes`.
fn short_hash<const N: usize>(bytes: &[u8]) -> [u8; N] {
    let hash = blake3::hash(bytes);
    *hash.as_bytes().first_chunk().expect("a hash has 32 bytes")
}

/// Number of elements in a sequence, and a combined hash of these elements in their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sequence {
    count: u64,
    hash: u64,
}

impl Sequence {
    fn push(&mut self, seed: Seed, element: &[u8]) {
        self.count += 1;
        self.hash = seed.row(&self.hash.to_le_bytes(), element);
    }
}

/// State derived from the journal, and the results of comparing it with the database.
struct Rebuilt<'a> {
    db: &'a Db,
    stamps: &'a Stamps,
    loaded: Option<&'a Loaded>,
    report: VerifyReport,
    live: Live,
    expected: Expected<'a>,
    /// Journal positions in the transfer list of each account. The account with number `n` is at
    /// index `n - 1`.
    list: Vec<Sequence>,
    /// Checksum of the journal positions in the transfer lists of metadata and steps.
    pairs: TableChecksum,
    last_steps: LastSteps,
    /// Position of the newest transfer so far.
    newest: Position,
    /// Checksum of the anchors of keys.
    anchors: TableChecksum,
    id_keys: IdKeyRule,
    /// Periods whose file is missing or wrong.
    gaps: Vec<Period>,
}

impl<'a> Rebuilt<'a> {
    fn new(
        db: &'a Db,
        stamps: &'a Stamps,
        loaded: Option<&'a Loaded>,
        id_keys: IdKeyRule,
    ) -> Rebuilt<'a> {
        let seed = stamps.origin.seed;
        Rebuilt {
            db,
            stamps,
            loaded,
            report: VerifyReport {
                applied: stamps.applied.log_id,
                index_flushes: stamps.indexed.index_flushes,
                floor: stamps.floor.index,
                ..VerifyReport::default()
            },
            live: Live::new(seed, u64::MAX),
            expected: Expected {
                db,
                seed,
                sums: BTreeMap::new(),
                rows: BTreeMap::new(),
                is_partial: stamps.floor.index > 0,
                look_up: false,
            },
            list: Vec::new(),
            pairs: TableChecksum::default(),
            last_steps: LastSteps::default(),
            anchors: TableChecksum::default(),
            id_keys,
            gaps: Vec::new(),
            newest: FIRST,
        }
    }

    /// Derives the whole state from the period files and the journal. Stops at the first invalid record.
    fn follow(&mut self, folders: &Folders) -> Result<(), Fault> {
        let periods = Period::all(self.db)?;
        self.report.periods = periods.len() as u64;
        let mut previous = None;
        for period in &periods {
            let file = self.open(period, previous.replace(period), folders);
            if let Err(Fault::Fatal(what) | Fault::Corrupt(what)) =
                self.follow_period(period, file.as_ref())
            {
                let name = period.name();
                let what = format!("period {name}: {what}; the rest was not checked");
                self.report.problem(what);
                return Ok(());
            }
        }
        self.follow_journal();
        Ok(())
    }

    /// Opens the file of `period`, and checks its hash and its link to the `previous` period.
    fn open(
        &mut self,
        period: &Period,
        previous: Option<&Period>,
        folders: &Folders,
    ) -> Option<File> {
        let (mut found, mut is_there) = (None, false);
        for path in folders.places(period) {
            is_there = true;
            let wanted = period.header(previous);
            let opened = period.check(&path, &mut |_| true).and_then(|_| {
                let (mut file, mut header) = (File::open(&path)?, vec![0; wanted.len()]);
                file.read_exact(&mut header)?;
                let what = || {
                    io::Error::other(format!(
                        "{} does not follow the file before it",
                        path.display()
                    ))
                };
                (header == wanted).then_some(file).ok_or_else(what)
            });
            match opened {
                Ok(file) => found = Some(file),
                Err(error) => self
                    .report
                    .problem(format!("period {}: {error}", period.name())),
            }
        }
        if !is_there {
            self.report.missing.push(period.name());
        }
        found
    }

    /// Derives the changes of a period from its `file`, or from its stub rows if there is none.
    fn follow_period(&mut self, period: &Period, file: Option<&File>) -> Result<(), Fault> {
        if file.is_none() {
            self.bridge(period)?;
        }
        let (db, transfers) = (self.db, self.report.transfers);
        let range = [period.after, period.last].map(after);
        let mut rows = StubRows::new(db, range, |from| Range::whole(from));
        let mut entry = None;
        while let Some(row) = rows.next()? {
            let block = file.map(|file| row.place.read(file)).transpose();
            let block = block.map_err(|error| Fault::new(error.to_string()))?;
            let stored = block
                .as_ref()
                .map(|block| row.records(db, block))
                .transpose()?;
            for (place, (at, time_ns, stub)) in row.items.iter().enumerate() {
                if let Some(ended) = entry
                    .replace((at.index, *time_ns))
                    .filter(|(index, _)| *index != at.index)
                {
                    self.end_entry(ended);
                }
                let followed = match stored.as_ref().map(|stored| stored[place]) {
                    Some((same, same_ns, stored)) => stored
                        .record()
                        .filter(|record| (same, same_ns) == (*at, *time_ns) && stub.fits(record))
                        .ok_or_else(|| format!("record {at} differs from its short row"))
                        .and_then(|record| self.record(&record, *at)),
                    None => stub
                        .unpack()
                        .map_or(Ok(()), |unpacked| self.stub(&unpacked, *at)),
                };
                followed.map_err(Fault::new)?;
            }
        }
        entry.into_iter().for_each(|ended| self.end_entry(ended));
        let found = self.report.transfers - transfers;
        let what = format_args!("transfers of period {}", period.name());
        self.report.compare(what, period.transfers, found);
        Ok(())
    }

    /// Takes the ledgers and accounts of a period without a file from their tables.
    fn bridge(&mut self, period: &Period) -> Result<(), Fault> {
        self.gaps.push(*period);
        // The records of this period may have changed any auxiliary row.
        self.expected.rows.clear();
        let db = self.db;
        for number in self.live.ledger_count() + 1..=period.ledgers {
            let row = db.get(Table::Ledgers, &number.to_be_bytes())?;
            let fixed = row.and_then(|row| LedgerFixed::decode(&row));
            let fixed = db.intact(Table::Ledgers, number, fixed)?;
            let (id, asset, scale) = (&fixed.id[..], &fixed.asset[..], fixed.scale);
            let record = Record::LedgerCreated(LedgerRecord {
                number,
                id,
                asset,
                scale,
            });
            self.record(&record, fixed.created).map_err(Fault::new)?;
            self.note_rows((fixed.created.index, fixed.created_ns));
        }
        for number in self.live.account_count() + 1..=period.accounts {
            let fixed = AccountFixed::read(db, number)?;
            let record = Record::AccountCreated(AccountRecord {
                number,
                id: &fixed.id,
                ledger: fixed.ledger,
                code: fixed.code,
                limits: fixed.limits,
            });
            self.record(&record, fixed.created).map_err(Fault::new)?;
            self.note_rows((fixed.created.index, fixed.created_ns));
        }
        Ok(())
    }

    /// Derives the changes of balances from a stub row.
    fn stub(&mut self, stub: &TransferStub, at: Position) -> Result<(), String> {
        let record = stub.as_record();
        let mut transfer = *record.transfer().expect("it is a transfer");
        if !stub.is_posted() {
            self.transfer(&transfer, false, at);
            return Ok(());
        }
        let balance = |number| {
            self.live
                .accounts
                .cached(number)
                .map(|state| state.account.balance)
        };
        let [mut debit, mut credit] = stub
            .accounts
            .map(|number| balance(number).unwrap_or_default());
        // The check of the record finds an overflow.
        debit.debits = debit.debits.wrapping_add(stub.amount);
        credit.credits = credit.credits.wrapping_add(stub.amount);
        (transfer.debit_after, transfer.credit_after) = (debit, credit);
        self.record(&Record::Transfer(transfer), at)
    }

    /// Returns whether the file with the record at `at` is missing or wrong.
    fn is_in_gap(&self, at: Position) -> bool {
        let next = self.gaps.partition_point(|gap| gap.last < at.index);
        self.gaps.get(next).is_some_and(|gap| gap.after < at.index)
    }

    fn follow_journal(&mut self) {
        let Floor {
            index,
            progress,
            replies,
        } = self.stamps.floor;
        let found = self.live.progress(progress.time_ns, progress.digest);
        self.report.compare("last closed entry", progress, found);
        self.live.replies.row = replies;
        let mut trail = Trail::after(progress.time_ns, progress.digest);
        let from = journal_key(index + 1, 0);
        let mut rows = self.db.rows(Table::Journal, Range::whole(&from), None);
        loop {
            let followed = match rows.next() {
                Ok(Some((key, value))) => Chunk::parse(key, value).and_then(|chunk| {
                    trail.follow(&chunk)?;
                    self.chunk(&chunk)
                }),
                Ok(None) => break,
                Err(fault) => Err(fault.to_string()),
            };
            if let Err(what) = followed {
                self.report.problem(format!(
                    "journal: {what}; the rest of the journal was not checked"
                ));
                break;
            }
        }
        if let Err(what) = trail.end() {
            self.report.problem(format!("journal: {what}"));
        }
        let progress = self.live.progress(trail.time_ns, trail.digest);
        let report = &mut self.report;
        report.compare("last entry", self.stamps.applied.progress, progress);
        report.compare("answers", self.stamps.replies, self.live.replies.row);
        report.digest = trail.digest;
        report.accounts = progress.accounts;
        report.ledgers = progress.ledgers.into();
        report.idempotency_keys = self.live.replies.row.count;
    }

    fn chunk(&mut self, chunk: &Chunk<'_>) -> Result<(), String> {
        for (at, bytes) in chunk.records() {
            let record = Record::decode(bytes).map_err(|what| format!("record {at}: {what}"))?;
            self.record(&record, at)?;
        }
        if chunk.last {
            self.end_entry((chunk.index, chunk.time_ns));
        }
        Ok(())
    }

    fn record(&mut self, record: &Record<'_>, at: Position) -> Result<(), String> {
        let wrong = |what: String| format!("record {at}: {what}");
        check(&self.live, record).map_err(wrong)?;
        let reach = Reach {
            transfer_index: false,
            ..Reach::ALL
        };
        let derived = self.live.derive(self.db, record, at, reach);
        derived.map_err(|fault| wrong(fault.to_string()))?;
        self.report.records += 1;
        if let Some(transfer) = record.transfer() {
            self.transfer(transfer, record.sides().is_some(), at);
            self.newest = at;
        }
        if let Some(lists) = self.stamps.class_lists
            && self.newest.index == at.index
            && at.index <= self.stamps.indexed.transfers.index
        {
            let seed = self.live.seed;
            lists.each_of(record, at, |class| {
                self.pairs
                    .add(seed.row(&class.list(seed).to_be_bytes(), &position(self.newest)));
            });
        }
        let paged = self.stamps.paged_holds;
        let is_in_page = paged.is_some_and(|paged| paged.has_step(record, at));
        if is_in_page && let Some(change) = record.hold_change(at) {
            self.last_steps.add(&change.hold, self.live.seed);
        }
        if let Record::Step(step) = record
            && let Some(lists) = self.stamps.step_lists
            && at.index <= self.stamps.indexed.transfers.index
        {
            let seed = self.live.seed;
            lists.each_of(seed, step, at, is_in_page, |list| {
                self.pairs.add(seed.row(&list.to_be_bytes(), &position(at)));
            });
        }
        Ok(())
    }

    fn end_entry(&mut self, entry: (u64, u64)) {
        self.report.entries += 1;
        self.note_rows(entry);
    }

    /// Notes the rows that the records so far have changed. They belong to the entry with this log index and log time.
    fn note_rows(&mut self, (index, time_ns): (u64, u64)) {
        self.live.end_entry(index, time_ns);
        let (expected, report) = (&mut self.expected, &mut self.report);
        let mut set = |table, key: &[u8], value: Option<&[u8]>| {
            expected.set(table, key, value, report);
        };
        self.live.changed_rows(&mut set);
        for (key, row) in &self.live.overlay.rows {
            let (key, value) = (auxiliary_row_key(key), row.value.as_deref());
            set(Table::KeyedCommand, &key, value);
        }
        if index > self.stamps.anchored_after {
            for (key, value) in self.live.overlay.anchor_rows() {
                self.anchors.add(self.live.seed.row(&key, &value));
            }
        }
        self.live.overlay = Overlay::default();
    }

    fn compare_anchors(&mut self) -> Result<(), Fault> {
        let after = self.stamps.anchored_after.max(self.stamps.floor.index);
        let found = anchors::checksum(self.db, self.live.seed, after)?;
        self.report.compare("anchors of keys", found, self.anchors);
        Ok(())
    }

    /// Notes the expected rows of a transfer in the tables, or looks for it in memory if it is not in the tables yet.
    /// `is_posted` is set if it has changed balances.
    fn transfer(&mut self, transfer: &TransferRecord<'_>, is_posted: bool, at: Position) {
        let (seed, id) = (self.live.seed, transfer.id);
        let hash = seed.hash(id.as_bytes());
        self.report.transfers += 1;
        self.report.refused += u64::from(transfer.refusal != 0);
        if at.index > self.stamps.indexed.transfers.index {
            if let Some(loaded) = self.loaded {
                let found = loaded.live.find_recent(hash, id);
                let what = format_args!("recent transfer {id:?}");
                self.report.compare(what, found, Some(at));
            }
            return;
        }
        let (key, value) = (self.id_keys.key(id.as_bytes(), || at), position(at));
        let (key, value) = (key.as_bytes(), Some(&value[..]));
        if !self.is_in_gap(at) {
            self.expected.set(Table::Ids, key, value, &mut self.report);
        }
        if is_posted {
            let accounts = as_index(self.live.account_count());
            self.list.resize(accounts, Sequence::default());
            for account in [transfer.debit, transfer.credit] {
                self.list[slot(account)].push(seed, &position(at));
            }
            let searchable = self.stamps.searchable;
            if searchable.is_some_and(|searchable| searchable.covers(at)) {
                let pairs = metadata::pairs(transfer.metadata);
                let lists: BTreeSet<u64> = pairs.map(|pair| seed.list(pair)).collect();
                for list in lists {
                    self.pairs.add(seed.row(&list.to_be_bytes(), &position(at)));
                }
            }
        }
    }

    /// Returns whether an unfinished index flush may have left a row for the entry at `index`.
    fn may_be(&self, index: u64) -> bool {
        let indexing = self.stamps.indexing;
        indexing.is_some_and(|indexing| index <= indexing.to)
    }

    /// Checks that the tables whose rows never change contain exactly the expected rows. Index
    /// flushes write the ids of transfers in the background. A row for an entry after the last
    /// finished index flush may exist only if an unfinished index flush wrote it.
    fn compare_sums(&mut self) -> Result<(), Fault> {
        let indexed = self.stamps.indexed.transfers.index;
        for table in [
            Table::Ledgers,
            Table::Accounts,
            Table::AccountIds,
            Table::Ids,
        ] {
            let (mut found, mut beyond, mut in_gaps) = (TableChecksum::default(), 0u64, 0u64);
            let mut rows = self.db.all(table);
            while let Some((key, value)) = rows.next()? {
                let at = parse_position(value).filter(|_| table == Table::Ids);
                match at {
                    Some(at) if at.index > indexed => beyond += u64::from(!self.may_be(at.index)),
                    Some(at) if self.is_in_gap(at) => in_gaps += 1,
                    _ => found.add(self.live.seed.row(key, value)),
                }
            }
            let wanted = self.expected.sums.get(&table).copied().unwrap_or_default();
            let what = format_args!("rows of table {}", table.name());
            self.report.compare(what, found, wanted);
            if table == Table::Ids {
                let wanted = self.gaps.iter().map(|gap| gap.transfers).sum();
                self.report
                    .compare(format_args!("{what} without a file"), in_gaps, wanted);
            }
            let what = format_args!("{what} after the last seal");
            self.report.compare(what, beyond, 0);
        }
        Ok(())
    }

    /// Checks the idempotency keys, the auxiliary rows, and the holds that are in pages instead.
    fn compare_auxiliary_rows(&mut self) -> Result<(), Fault> {
        let (db, seed, loaded) = (self.db, self.live.seed, self.loaded);
        let erasable = auxiliary_row_key(VALUE_ROWS);
        self.compare_rows(Table::KeyedCommand, |each| {
            let mut as_journaled = |key: &[u8], value: &[u8]| {
                if key.starts_with(&erasable) {
                    each(key, &erasable_hash(value));
                } else {
                    each(key, value);
                }
            };
            match loaded {
                Some(loaded) => each_keyed_row(db, &loaded.live, as_journaled),
                None => each_row(db, Table::KeyedCommand, &mut as_journaled),
            }
        })?;
        let (found, wanted) = (OpenHolds::stored(db, seed)?, OpenHolds::of_pages(db, seed)?);
        self.report
            .compare("timers and lists of holds", found, wanted);
        if let Some(loaded) = loaded {
            let mut found = LastSteps::default();
            each_hold(db, &loaded.live, |hold| {
                if hold.last_step().is_some_and(|at| !self.is_in_gap(at)) {
                    found.add(hold, seed);
                }
            })?;
            self.report
                .compare("last steps of holds", found, self.last_steps);
        }
        Ok(())
    }

    /// Checks that `table` contains the expected rows, and no others unless their records are gone.
    /// `read` passes the rows on. Returns their number.
    fn compare_rows(
        &mut self,
        table: Table,
        read: impl FnOnce(&mut EachRow<'_>) -> Result<(), Fault>,
    ) -> Result<u64, Fault> {
        let wanted = self.expected.rows.remove(&table).unwrap_or_default();
        let count = wanted.values().filter(|hash| **hash != REMOVED).count() as u64;
        let (mut right, mut older) = (0, 0);
        read(&mut |key, value| match wanted.get(&short_hash(key)) {
            Some(hash) if *hash == short_hash(value) => right += 1,
            None if self.expected.is_partial => older += 1,
            _ => {
                let (key, table) = (key.escape_ascii(), table.name());
                let what = format!("row {key} of table {table} does not match the journal");
                self.report.problem(what);
            }
        })?;
        let what = format_args!("correct rows of table {}", table.name());
        self.report.compare(what, right, count);
        Ok(count + older)
    }

    /// Checks that each idempotency key whose reply is archived still has this reply.
    fn compare_kept_replies(&mut self) -> Result<(), Fault> {
        let [from, to] = [FIRST, after(self.stamps.floor.index)].map(reply_order_key);
        let mut rows = self
            .db
            .rows(Table::KeyedCommand, Range::whole(&from).to(&to), None);
        while let Some((key, value)) = rows.next()? {
            let Some(OldReply { at, key, .. }) = parse_old_reply(key, value) else {
                // The table checksum reports this row.
                continue;
            };
            let kept = kept_reply(self.db, at).ok().flatten().unwrap_or_default();
            if !matches!(Record::decode(&kept), Ok(Record::ReplyStored(kept)) if kept.key == key) {
                self.report
                    .problem(format!("the answer for key {key:?} is lost"));
            }
        }
        Ok(())
    }

    fn compare_transfer_lists(&mut self) -> Result<(), Fault> {
        let (live, accounts) = (&self.live, as_index(self.live.account_count()));
        let mut found = vec![Sequence::default(); accounts];
        let mut found_pairs = TableChecksum::default();
        let mut last = None;
        let end = hold_rows::PAGES;
        let mut rows = self
            .db
            .rows(Table::History, Range::whole(&[]).to(&end), None);
        while let Some((key, value)) = rows.next()? {
            let parsed = parse_list_key(key)
                .filter(|(list, _)| is_pair_list(*list) || live.accounts.cached(*list).is_some())
                .and_then(|(list, first)| Some((list, parse_list(first, value)?)));
            let Some((list, positions)) = parsed else {
                let what = format!("row of history {} is damaged", key.escape_ascii());
                self.report.problem(what);
                continue;
            };
            for at in positions {
                // If two rows contain the same position, it counts only once, as it does when a
                // node reads the transfer list.
                if last.is_some_and(|last| (list, at) <= last) {
                    continue;
                }
                if at.index <= self.stamps.indexed.transfers.index {
                    last = Some((list, at));
                    match is_pair_list(list) {
                        true if self.is_in_gap(at) => {}
                        true => found_pairs.add(live.seed.row(&list.to_be_bytes(), &position(at))),
                        false => found[slot(list)].push(live.seed, &position(at)),
                    }
                } else if !self.may_be(at.index) {
                    self.report.problem(format!(
                        "history {list} contains {at:?}, which is after the last seal"
                    ));
                }
            }
        }
        self.list.resize(accounts, Sequence::default());
        for (number, (found, wanted)) in (1..).zip(found.into_iter().zip(&self.list)) {
            let what = format_args!("history of account {number}");
            self.report.compare(what, found, *wanted);
        }
        let what = "transfers in the histories of metadata";
        self.report.compare(what, found_pairs, self.pairs);
        Ok(())
    }

    /// Compares the state in memory that was loaded from the database with the derived state. Adds up the trial balance of each
    /// ledger from the derived balances of its accounts.
    fn compare_memory(&mut self) {
        let (report, wanted) = (&mut self.report, &self.live);
        for LedgerState { fixed, ledger } in &wanted.ledgers {
            let summary = LedgerSummary::new(&fixed.id, &fixed.asset, fixed.scale);
            report.trial.push(summary);
            if ledger.debits != ledger.credits {
                let (id, debits, credits) = (&fixed.id, ledger.debits, ledger.credits);
                report.problem(format!(
                    "ledger {id:?} has debits {debits} and credits {credits}"
                ));
            }
        }
        for (_, account) in wanted.accounts.all_cached() {
            // The ledger exists, because the journal creates a ledger before its accounts.
            let ledger = &mut report.trial[slot(account.ledger.into())];
            ledger.accounts += 1;
            // The sums cannot overflow, because the total of the ledger did not overflow.
            ledger.debits_posted += account.balance.debits;
            ledger.credits_posted += account.balance.credits;
        }
        let Some(opened) = self.loaded.map(|loaded| &loaded.live) else {
            return;
        };
        let counts = |live: &Live| (live.account_count(), live.ledgers.len());
        report.compare(
            "accounts and ledgers in memory",
            counts(opened),
            counts(wanted),
        );
        let accounts = opened
            .accounts
            .all_cached()
            .zip(wanted.accounts.all_cached());
        for ((number, opened), (_, wanted)) in accounts {
            // Marks follow from auxiliary rows, which a missing file may have changed.
            let marks = if self.gaps.is_empty() {
                wanted.marks
            } else {
                opened.marks
            };
            report.compare(
                format_args!("account {number}"),
                *opened,
                Account { marks, ..*wanted },
            );
        }
        for (opened, wanted) in opened.ledgers.iter().zip(&wanted.ledgers) {
            let what = format_args!("ledger {:?}", wanted.fixed.id);
            let both = |state: &LedgerState| (state.fixed.clone(), state.ledger);
            report.compare(what, both(opened), both(wanted));
        }
    }
}

/// Checks that a record is consistent with the state before it. [`Live::derive`] relies on this check.
fn check(live: &Live, record: &Record<'_>) -> Result<(), String> {
    match record {
        Record::Transfer(transfer) => {
            transfer.check(|number| live.accounts.cached(number).map(|state| state.account))
        }
        Record::Step(step) => {
            step.check(|number| live.accounts.cached(number).map(|state| state.account))
        }
        Record::ReplyForgotten(old) => {
            (live.replies.row.count > 0).then_some(()).ok_or_else(|| {
                format!(
                    "deletes the answer for {:?}, but no answer is stored",
                    old.key
                )
            })
        }
        Record::LedgerCreated(LedgerRecord { number, id, .. }) => {
            let fits = *number == live.ledger_count() + 1 && !live.ledger_numbers.contains_key(*id);
            fits.then_some(())
                .ok_or_else(|| format!("creates ledger {number} {id:?} out of order or twice"))
        }
        Record::AccountCreated(AccountRecord {
            number, id, ledger, ..
        }) => {
            let fits = *number == live.account_count() + 1 && live.ledger(*ledger).is_some();
            let again = live.overlay.accounts.contains_key(*id);
            (fits && !again)
                .then_some(())
                .ok_or_else(|| format!("creates account {number} {id:?} out of order"))
        }
        _ => Ok(()),
    }
}
