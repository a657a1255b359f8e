//! The rate and the counts of each tenth of a scaled run. They go to standard error, so that `--json` stays valid.

use std::collections::BTreeMap;
use std::time::Instant;

use quorate_storage::state::{State, scaled};

/// The bounds of a run to a billion transfers.
pub struct Bounds {
    /// Lowest rate of a tenth, relative to the one before it. The second tenth is exempt, because a new state postpones work.
    step: f64,
    /// Lowest rate of the last tenth, relative to the first.
    kept: f64,
    /// Most block reads for an id, in any tenth.
    reads: f64,
    /// Most rewrites of an id.
    rewrites: f64,
}

impl Bounds {
    /// The worst step is a tenth in which RocksDB merges all ids.
    pub const RANDOM: Bounds = Bounds {
        step: 0.45,
        kept: 0.22,
        reads: 0.7,
        rewrites: 3.5,
    };
    pub const ORDERED: Bounds = Bounds {
        step: 0.8,
        kept: 0.8,
        reads: 0.01,
        rewrites: 0.1,
    };
}

/// All files that a table has had.
struct Written {
    table: &'static str,
    files: BTreeMap<String, usize>,
}

impl Written {
    /// Lists the files. Returns how often compactions have written each row of the table so far.
    fn rewrites(&mut self, state: &State) -> f64 {
        let present = scaled::files(state, self.table).unwrap();
        let bytes: usize = present.values().sum();
        self.files.extend(present);
        (self.files.values().sum::<usize>() - bytes) as f64 / bytes.max(1) as f64
    }
}

/// The counters at one moment.
struct Moment {
    time: Instant,
    made: u64,
    passed: u64,
    /// RocksDB reads a block with one system call, on the thread that applies the entry.
    reads: u64,
}

impl Moment {
    fn now(state: &State, made: u64) -> Moment {
        let io = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        let reads = io.lines().find_map(|line| line.strip_prefix("syscr: "));
        Moment {
            time: Instant::now(),
            made,
            passed: scaled::passed_ids(state),
            reads: reads.unwrap().parse().unwrap(),
        }
    }
}

pub struct Tenths {
    transfers: u64,
    tables: [Written; 2],
    index_flushes: u64,
    began: Moment,
    rates: Vec<f64>,
    most_reads: f64,
    rewrites: f64,
}

impl Tenths {
    pub fn new(state: &State, transfers: u64) -> Tenths {
        eprintln!("tenth  per second  passes  block reads  rewrites of ids  of lists");
        let written = |table| Written {
            table,
            files: BTreeMap::new(),
        };
        Tenths {
            transfers,
            tables: ["ids", "history"].map(written),
            index_flushes: 0,
            began: Moment::now(state, 0),
            rates: Vec::new(),
            most_reads: 0.0,
            rewrites: 0.0,
        }
    }

    /// Records that the state has applied `made` transfers.
    pub fn note(&mut self, state: &State, made: u64) {
        let (tenth, index_flushes) = (made * 10 / self.transfers, state.stats().index_flushes);
        let has_ended = tenth > self.began.made * 10 / self.transfers;
        // A list of all files is too slow for each entry, and hardly a file comes and goes between two index flushes.
        if std::mem::replace(&mut self.index_flushes, index_flushes) == index_flushes && !has_ended
        {
            return;
        }
        let listed = Instant::now();
        let [ids, lists] = self.tables.each_mut().map(|table| table.rewrites(state));
        self.began.time += listed.elapsed();
        if !has_ended {
            return;
        }
        let (began, end) = (&self.began, Moment::now(state, made));
        let count = (made - began.made) as f64;
        let rate = count / (end.time - began.time).as_secs_f64();
        let [passes, reads] =
            [end.passed - began.passed, end.reads - began.reads].map(|sum| sum as f64 / count);
        eprintln!("{tenth:5} {rate:11.0} {passes:7.3} {reads:12.3} {ids:16.2} {lists:9.2}");
        self.rates.push(rate);
        (self.most_reads, self.rewrites) = (self.most_reads.max(reads), ids);
        self.began = end;
    }

    /// Prints the figures that have bounds, and returns whether they keep them.
    pub fn judge(&self, bounds: &Bounds) -> bool {
        let steps = self.rates.windows(2).skip(1).map(|two| two[1] / two[0]);
        let step = steps.fold(f64::INFINITY, f64::min);
        let kept = self.rates[self.rates.len() - 1] / self.rates[0];
        let figures = [
            ("worst step", step, bounds.step..f64::INFINITY),
            ("last tenth to first", kept, bounds.kept..f64::INFINITY),
            ("block reads", self.most_reads, 0.0..bounds.reads),
            ("rewrites", self.rewrites, 0.0..bounds.rewrites),
        ];
        for (name, figure, allowed) in &figures {
            eprintln!("{name}: {figure:.2}, allowed is {allowed:?}");
        }
        figures
            .iter()
            .all(|(_, figure, allowed)| allowed.contains(figure))
    }
}
