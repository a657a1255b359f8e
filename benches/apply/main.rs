//! What one node pays to apply transfers: the machine and its state on RocksDB, without consensus and HTTP.
//!
//! `cargo bench --bench apply -- [--transfers N] [--accounts N] [--ids random|ordered|prefixed] [--metadata N] [--level N] [--keys N]
//! [--scale N] [--rate N] [--snapshots N] [--dir PATH] [--json]`
//!
//! Entries of 8,190 transfers between uniformly drawn accounts, each with an id of 26 characters,
//! one in 8,190 a retry of an old transfer. `random` ids are random, `ordered` ones begin with
//! their time, as ULIDs do, and `prefixed` ones have 20 more characters before it.
//! With `--metadata` each has a pair with one of so many values. The state
//! has `--level`, and indexes these pairs from cluster version 3 on. With `--keys` there are as
//! many writes of 100 bytes to so many keys in their place, and each counts as a transfer. With
//! `--rate` entries are handed over at that many transfers a second, otherwise as fast as they are
//! taken. With `--snapshots` one is made beside, as a node does, whenever so many entries were
//! applied.
//!
//! `--scale` divides the transfers, the accounts, the batches and all sizes of the state, so that a short run behaves like a long one.
//! Such a run prints each tenth of its way, and fails beyond the bounds in `tenths.rs`.
//!
//! CPU is that of the whole process, RocksDB's threads, index flushes and compaction included, up
//! to when nothing is left to compact, less what the main thread used while it generated entries
//! (read from /proc/thread-self/schedstat around the generator).

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::unwrap_used,
    missing_docs,
    reason = "a program for a terminal"
)]

mod puts;
mod snapshots;
mod tenths;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use quorate_machine::since;
use quorate_machine::{
    AccountRef, Command, Limits, NewAccount, NewLedger, NewTransfer, Step, entry,
};
use quorate_storage::state::{State, Stats, scaled};
use quorate_storage::{Kind, LogEntry, LogId};

use snapshots::Snapshots;
use tenths::{Bounds, Tenths};

const BATCH: u64 = 8190;

/// The form of the ids.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ids {
    Random,
    Ordered,
    Prefixed,
}

struct Args {
    scale: u64,
    transfers: u64,
    accounts: u64,
    ids: Ids,
    metadata: u64,
    cluster_version: u8,
    keys: u64,
    rate: Option<u64>,
    snapshots: Option<u64>,
    dir: Option<PathBuf>,
    json: bool,
}

fn args() -> Args {
    let mut args = Args {
        transfers: 20_000_000,
        accounts: 10_000,
        ids: Ids::Random,
        scale: 1,
        metadata: 0,
        cluster_version: since::FIRST,
        keys: 0,
        rate: None,
        snapshots: None,
        dir: None,
        json: false,
    };
    let mut words = std::env::args().skip(1);
    while let Some(word) = words.next() {
        let mut value = || {
            words
                .next()
                .unwrap_or_else(|| panic!("{word} wants a value"))
        };
        let number = |text: String| text.replace('_', "").parse::<u64>().expect("a number");
        match word.as_str() {
            "--transfers" => args.transfers = number(value()),
            "--accounts" => args.accounts = number(value()),
            "--ids" => {
                args.ids = match value().as_str() {
                    "random" => Ids::Random,
                    "ordered" => Ids::Ordered,
                    "prefixed" => Ids::Prefixed,
                    other => panic!("unknown form of ids {other}"),
                }
            }
            "--scale" => args.scale = number(value()),
            "--metadata" => args.metadata = number(value()),
            "--level" => args.cluster_version = value().parse().expect("a number"),
            "--keys" => args.keys = number(value()),
            "--rate" => args.rate = Some(number(value())),
            "--snapshots" => args.snapshots = Some(number(value())),
            "--dir" => args.dir = Some(value().into()),
            "--json" => args.json = true,
            // What cargo itself passes.
            "--bench" => {}
            other => panic!("unknown argument {other}; see the head of benches/apply/main.rs"),
        }
    }
    assert!((1..=256).contains(&args.scale), "--scale is from 1 to 256");
    args.transfers /= args.scale;
    args.accounts = (args.accounts / args.scale).max(2);
    args.metadata = args.metadata.div_ceil(args.scale);
    args
}

/// Makes entries.
struct Generator {
    random: u64,
    accounts: u64,
    ids: Ids,
    /// If not 0, each transfer has one of so many pairs of metadata.
    metadata: u64,
    /// If not 0, so many keys are written to instead.
    keys: u64,
    made: u64,
    /// A transfer of a while ago, to be retried: as (id, debit, credit, amount).
    old: VecDeque<(String, u64, u64, u128)>,
}

impl Generator {
    fn next(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.random;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    fn account(&mut self) -> u64 {
        1 + self.next() % self.accounts
    }

    fn id(&mut self) -> String {
        const DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
        // About 250,000 ids a second: the first ten characters are milliseconds.
        let time = match self.ids {
            Ids::Random => self.next(),
            Ids::Ordered | Ids::Prefixed => 1_700_000_000_000 + self.made / 250,
        };
        let (a, b) = (self.next(), self.next());
        let digit = |bits: u64| char::from(DIGITS[usize::try_from(bits & 31).unwrap()]);
        let part = |bits: u64, count: u32| {
            (0..count)
                .rev()
                .map(move |place| digit(bits >> (5 * place)))
        };
        let prefix = if self.ids == Ids::Prefixed {
            "marketplace-payment-"
        } else {
            ""
        };
        prefix
            .chars()
            .chain(part(time, 10))
            .chain(part(a, 8))
            .chain(part(b, 8))
            .collect()
    }

    fn entry(&mut self, count: u64) -> Vec<u8> {
        if self.keys > 0 {
            return self.puts(count);
        }
        let mut rows: Vec<(String, u64, u64, u128)> = (0..count)
            .map(|_| {
                let (debit, mut credit) = (self.account(), self.account());
                if credit == debit {
                    credit = credit % self.accounts + 1;
                }
                self.made += 1;
                (
                    self.id(),
                    debit,
                    credit,
                    u128::from(1 + self.next() % 100_000),
                )
            })
            .collect();
        self.old.push_back(rows[0].clone());
        // Smaller batches keep the share of retries.
        if self.old.len() > 400
            && let Some(old) = self.old.pop_front()
            && self.made % BATCH < count
        {
            *rows.last_mut().unwrap() = old;
        }
        let metadata: Vec<String> = rows
            .iter()
            .map(|_| match self.metadata {
                0 => String::new(),
                values => format!("{{\"order\":\"{:010}\"}}", self.next() % values),
            })
            .collect();
        let transfers = rows
            .iter()
            .zip(&metadata)
            .map(|((id, debit, credit, amount), metadata)| NewTransfer {
                id,
                debit: AccountRef::Number(*debit),
                credit: AccountRef::Number(*credit),
                amount: *amount,
                code: 1,
                linked: false,
                metadata,
                step: Step::Transfer,
            })
            .collect();
        entry::assemble(
            &[Command::Transfers(transfers)],
            1_700_000_000_000_000_000 + self.made,
        )
    }
}

fn log_entry(index: u64, body: Vec<u8>) -> LogEntry {
    LogEntry {
        id: LogId {
            term: 1,
            node: 1,
            index,
        },
        kind: Kind::Commands,
        body: body.into(),
    }
}

/// Raises the cluster version, and creates the ledger and the accounts; returns the last index
/// used.
fn set_up(state: &State, cluster_version: u8, accounts: u64) -> u64 {
    let ledger = entry::assemble(
        &[Command::CreateLedger(NewLedger {
            id: "main",
            asset: "USD",
            scale: 2,
        })],
        1,
    );
    let first = [
        log_entry(1, entry::switch(cluster_version)),
        log_entry(2, ledger),
    ];
    state.apply(&first).unwrap();
    let (mut index, mut made) = (2, 0);
    while made < accounts {
        let ids: Vec<String> = (made..accounts.min(made + 10_000))
            .map(|n| format!("account:{n:010}"))
            .collect();
        made += ids.len() as u64;
        let commands: Vec<Command<'_>> = ids
            .iter()
            .map(|id| {
                Command::CreateAccount(NewAccount {
                    id,
                    ledger: "main",
                    code: 1,
                    limits: Limits::default(),
                    metadata: "",
                })
            })
            .collect();
        index += 1;
        state
            .apply(&[log_entry(index, entry::assemble(&commands, 1))])
            .unwrap();
    }
    index
}

/// CPU of the whole process: user and system ticks of 10 ms.
fn process_cpu() -> Duration {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    let fields: Vec<&str> = stat
        .rsplit_once(')')
        .unwrap()
        .1
        .split_whitespace()
        .collect();
    let ticks: u64 = fields[11].parse::<u64>().unwrap() + fields[12].parse::<u64>().unwrap();
    Duration::from_millis(ticks * 10)
}

fn schedstat(path: &Path) -> Duration {
    let text = std::fs::read_to_string(path.join("schedstat")).unwrap_or_default();
    Duration::from_nanos(
        text.split_whitespace()
            .next()
            .and_then(|ns| ns.parse().ok())
            .unwrap_or(0),
    )
}

/// CPU of this thread.
fn thread_cpu() -> Duration {
    schedstat(Path::new("/proc/thread-self"))
}

/// CPU of RocksDB's threads.
fn rocksdb_cpu() -> Duration {
    let tasks = std::fs::read_dir("/proc/self/task")
        .unwrap()
        .filter_map(Result::ok);
    tasks
        .filter(|task| {
            std::fs::read_to_string(task.path().join("comm"))
                .is_ok_and(|name| name.starts_with("rocksdb"))
        })
        .map(|task| schedstat(&task.path()))
        .sum()
}

fn memory_mb(field: &str) -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with(field)).unwrap();
    line.split_whitespace()
        .nth(1)
        .unwrap()
        .parse::<u64>()
        .unwrap()
        / 1024
}

fn disk_bytes(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).unwrap().filter_map(Result::ok);
    entries
        .map(|entry| match entry.metadata() {
            Ok(meta) if meta.is_dir() => disk_bytes(&entry.path()),
            Ok(meta) => meta.len(),
            Err(_) => 0,
        })
        .sum()
}

struct Run {
    tenths: Option<Tenths>,
    transfers: u64,
    snapshots: u32,
    snapshots_took: Duration,
    /// Per entry, in the order applied.
    took: Vec<Duration>,
    wall: Duration,
    /// Without the generator.
    cpu: Duration,
    cpu_settled: Duration,
    apply_thread: Duration,
    rocksdb: Duration,
    stats: Stats,
    rss_mb: u64,
    rss_peak_mb: u64,
    disk: u64,
}

fn run(args: &Args, dir: &Path) -> Run {
    std::fs::create_dir_all(dir).unwrap();
    let state = scaled::open(&dir.join("state"), args.scale.try_into().unwrap()).unwrap();
    let mut snapshots = Snapshots::new(state.clone(), dir);
    let mut index = set_up(&state, args.cluster_version, args.accounts);
    let mut generator = Generator {
        random: 42,
        accounts: args.accounts,
        ids: args.ids,
        metadata: args.metadata,
        keys: args.keys,
        made: 0,
        old: VecDeque::new(),
    };
    let before = state.stats();
    let (cpu, thread, rocksdb, start) =
        (process_cpu(), thread_cpu(), rocksdb_cpu(), Instant::now());
    let (mut generating, mut took) = (Duration::ZERO, Vec::new());
    let mut rss_peak_mb = 0;
    let mut tenths = (args.scale > 1).then(|| Tenths::new(&state, args.transfers));
    while generator.made < args.transfers {
        // At any scale, a round has about as many transfers as a full batch, so that reading the clocks costs the same for each.
        let (begun, mut entries) = (thread_cpu(), Vec::new());
        while generator.made < args.transfers && (entries.len() as u64) < args.scale {
            let count = (BATCH / args.scale).min(args.transfers - generator.made);
            index += 1;
            entries.push(log_entry(index, generator.entry(count)));
        }
        generating += thread_cpu() - begun;
        if let Some(rate) = args.rate {
            let due = start + Duration::from_secs_f64(generator.made as f64 / rate as f64);
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
        }
        let begun = Instant::now();
        for entry in entries {
            state.apply(&[entry]).unwrap();
        }
        took.push(begun.elapsed());
        if let Some(tenths) = &mut tenths {
            tenths.note(&state, generator.made);
        }
        let every = args.snapshots.unwrap_or(u64::MAX);
        if (took.len() as u64).is_multiple_of(every) {
            snapshots.begin();
        }
        if took.len() % 64 == 0 {
            rss_peak_mb = rss_peak_mb.max(memory_mb("VmRSS"));
        }
    }
    let wall = start.elapsed();
    snapshots.end();
    let (apply_thread, cpu_applied) = (
        thread_cpu() - thread - generating,
        process_cpu() - cpu - generating,
    );
    let rss_mb = memory_mb("VmRSS");
    state.close().unwrap();
    state.settle().unwrap();
    let stats = subtract(&state.stats(), &before);
    Run {
        tenths,
        transfers: generator.made,
        snapshots: snapshots.made,
        snapshots_took: snapshots.took,
        took,
        wall,
        cpu: cpu_applied,
        cpu_settled: process_cpu() - cpu - generating,
        apply_thread,
        rocksdb: rocksdb_cpu() - rocksdb,
        stats,
        rss_mb,
        rss_peak_mb,
        disk: disk_bytes(&dir.join("state")),
    }
}

fn subtract(after: &Stats, before: &Stats) -> Stats {
    Stats {
        entries: after.entries - before.entries,
        transfers: after.transfers - before.transfers,
        refused: after.refused - before.refused,
        decide: after.decide - before.decide,
        id_check: after.id_check - before.id_check,
        digest: after.digest - before.digest,
        encode: after.encode - before.encode,
        write: after.write - before.write,
        stall: after.stall - before.stall,
        index_flushes: after.index_flushes - before.index_flushes,
        index_flush: after.index_flush - before.index_flush,
        journal_bytes: after.journal_bytes - before.journal_bytes,
        rolled_bytes: after.rolled_bytes,
    }
}

fn report(args: &Args, run: &Run) -> Vec<(&'static str, f64)> {
    let mut sorted = run.took.clone();
    sorted.sort_unstable();
    let ms = |part: f64| {
        #[expect(
            clippy::cast_possible_truncation,
            reason = "a part of a length is a length"
        )]
        let at = (sorted.len() as f64 * part) as usize;
        sorted[at.min(sorted.len() - 1)].as_secs_f64() * 1e3
    };
    let each = |time: Duration| time.as_secs_f64() * 1e6 / run.transfers as f64;
    let other = run
        .cpu_settled
        .saturating_sub(run.apply_thread)
        .saturating_sub(run.rocksdb);
    vec![
        ("accounts", args.accounts as f64),
        ("transfers", run.transfers as f64),
        (
            "transfers_per_s",
            run.transfers as f64 / run.wall.as_secs_f64(),
        ),
        ("cpu_us_per_transfer", each(run.cpu)),
        ("cpu_us_per_transfer_settled", each(run.cpu_settled)),
        ("entry_ms_median", ms(0.5)),
        ("entry_ms_p99", ms(0.99)),
        ("entry_ms_max", ms(1.0)),
        ("apply_thread_cpu_us", each(run.apply_thread)),
        ("rocksdb_threads_cpu_us", each(run.rocksdb)),
        ("seal_thread_cpu_us", each(other)),
        ("wall_us_decide", each(run.stats.decide)),
        ("wall_us_of_it_id_check", each(run.stats.id_check)),
        ("wall_us_digest", each(run.stats.digest)),
        ("wall_us_encode_crc", each(run.stats.encode)),
        ("wall_us_write", each(run.stats.write)),
        ("wall_us_waiting_for_seals", each(run.stats.stall)),
        ("wall_us_seals_in_background", each(run.stats.index_flush)),
        ("seals", run.stats.index_flushes as f64),
        ("snapshots", f64::from(run.snapshots)),
        (
            "snapshot_ms_mean",
            run.snapshots_took.as_secs_f64() * 1e3 / f64::from(run.snapshots.max(1)),
        ),
        ("rss_mb", run.rss_mb as f64),
        ("rss_mb_peak", run.rss_peak_mb as f64),
        (
            "journal_bytes_per_transfer",
            run.stats.journal_bytes as f64 / run.transfers as f64,
        ),
        (
            "disk_bytes_per_transfer",
            run.disk as f64 / run.transfers as f64,
        ),
    ]
}

fn main() -> ExitCode {
    // As a node does.
    quorate::program::tune_allocator();
    let args = args();
    let temporary =
        std::env::temp_dir().join(format!("quorate-bench-apply-{}", std::process::id()));
    let dir = args.dir.clone().unwrap_or_else(|| temporary.clone());
    let run = run(&args, &dir);
    let figures = report(&args, &run);
    if args.json {
        let fields: Vec<String> = figures
            .iter()
            .map(|(name, value)| format!("\"{name}\":{value:.3}"))
            .collect();
        println!("{{{}}}", fields.join(","));
    } else {
        figures
            .iter()
            .for_each(|(name, value)| println!("{name:30} {value:14.3}"));
    }
    if args.dir.is_none() {
        std::fs::remove_dir_all(&temporary).unwrap();
    }
    let bounds = match args.ids {
        Ids::Random => Bounds::RANDOM,
        Ids::Ordered | Ids::Prefixed => Bounds::ORDERED,
    };
    // Metadata has no bounds, because its cost depends on the number of values.
    if run
        .tenths
        .is_none_or(|tenths| args.metadata > 0 || tenths.judge(&bounds))
    {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
