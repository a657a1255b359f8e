//! The command `quorate bench`, which generates load and measures throughput and latency percentiles.
//!
//! By default, a client waits for the response to a request before it sends the next one. A slow server therefore receives fewer
//! requests. The percentiles are valid for this number of clients, not for a fixed request rate. The option `--rate` sets a
//! fixed rate.

mod data;
mod ids;
mod requests;
mod wire;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use hdrhistogram::Histogram;
use quorate_client::ledgers::NewLedger;
use quorate_client::request::new_key;
use quorate_client::{Ask, Client, Error, authority};
use quorate_machine::units::{nanos, parse_duration};
use serde::Serialize;
use serde_json::json;
use tokio::task::JoinSet;

use super::Global;
use super::format::{Format, show};
use super::global::asking;
use super::output::{Failure, Progress, Result};
use super::status::wait_leader;
use data::{check_no_other_data, create_fee_account, fill, place_holds};
use requests::{LEDGER, Maker, Shape, Workload};
use wire::{Endpoint, PAUSE, execute};

/// Interval between updates of the progress bar.
const WATCH: Duration = Duration::from_millis(20);

/// Measure throughput and latency.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate bench transfer --clients 64 --seconds 10
  quorate bench kv-get -c lease --clients 64
  quorate bench transfer-batch --clients 4 --ops 100 --json
  quorate bench transfer-batch --clients 4 --ops 100 --capture
  quorate bench payment --clients 64 --random-ids
  quorate bench transfer-batch --clients 4 --ops 100 --run monday --hold
  quorate bench transfer-batch --clients 4 --ops 100 --run monday --capture --scattered

The command creates a ledger, accounts and keys first, which is not measured. The clients use all endpoints.
Ledgers, accounts and transfers stay for ever, so the command refuses a cluster with other data than its own.
A request counts as an error if one of its transfers is refused or exists already.")]
pub struct Bench {
    /// Number of concurrent clients, each with its own connection.
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u64).range(1..=99_999))]
    clients: u64,
    /// Seconds to measure.
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// Seconds to run before the measurement.
    #[arg(long, default_value_t = 1)]
    warmup_seconds: u64,
    /// Number of requests to measure, instead of a duration. The two requests of a payment count as
    /// one, also for --rate.
    #[arg(long, conflicts_with_all = ["seconds", "warmup_seconds"])]
    ops: Option<u64>,
    /// Requests per second of all clients together. A client that still waits for an answer skips its next request. Latencies
    /// count from the time when a request was due.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    rate: Option<u64>,
    #[command(flatten)]
    shape: Shape,
    /// Derive the ids from this name instead of a random one. With --capture, take the holds that
    /// an earlier call with --hold has placed under this name, with the same --ops, --batch and
    /// --random-ids.
    #[arg(long, value_name = "NAME", value_parser = run_name)]
    run: Option<String>,
    /// Number of threads of this command.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=64))]
    threads: u8,
    /// Wait until all voters have each write on disk, not only a majority.
    #[arg(long)]
    ack_all: bool,
    /// Read only data that is at most this old, such as 100ms.
    #[arg(long, value_name = "AGE", value_parser = age)]
    max_staleness: Option<Duration>,
    /// Send all requests to the leader.
    #[arg(long)]
    leader_only: bool,
    /// Run although the cluster has other data, and do not look for any.
    #[arg(long)]
    force: bool,
    /// Print JSON, like -o json.
    #[arg(long)]
    json: bool,
}

fn age(text: &str) -> Result<Duration, String> {
    parse_duration(text).map_err(|_| format!("{text:?} is not a duration such as 100ms or 1s"))
}

fn run_name(text: &str) -> Result<String, String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    if (1..=32).contains(&text.len()) && text.bytes().all(is_allowed) {
        Ok(text.to_owned())
    } else {
        Err("a name has 1 to 32 letters, digits or hyphens".to_owned())
    }
}

impl Bench {
    /// Creates the test data, runs the measurement and prints the report.
    pub fn run(self, global: &Global) -> Result {
        if self.shape.workload.is_payment() && (self.shape.hold || self.shape.capture) {
            return Err(Failure::usage(
                "a payment has both steps, so it takes neither --hold nor --capture",
            ));
        }
        let random_name = || new_key()[..8].to_owned();
        let shape = Shape {
            query: self.query(global),
            ack: if self.ack_all { "?ack=all" } else { "" },
            run: self.run.clone().unwrap_or_else(random_name),
            captures: self.ops.unwrap_or(0).saturating_mul(self.shape.items()),
            ..self.shape.clone()
        };
        let endpoints = self.set_up(global, &shape)?;
        let report = self.measure(&endpoints, &shape)?;
        let format = match self.json {
            true => Format::Json,
            false => global.output,
        };
        show(format, &json!(report.figures()));
        match report.tally.failure() {
            Some(error) => Err(Failure::from(error).within("no request succeeded")),
            None => Ok(()),
        }
    }

    /// Returns the query of each read.
    fn query(&self, global: &Global) -> String {
        let level = global.level().name();
        let Some(age) = self.max_staleness else {
            return format!("?consistency={level}");
        };
        let age = format!("?max_staleness={}ms", age.as_millis());
        // Without a level, every node may answer. A level that the user has chosen counts.
        match global.consistency {
            Some(_) => format!("{age}&consistency={level}"),
            None => age,
        }
    }

    /// Returns the time between two requests of the same client, if `--rate` is given.
    fn interval(&self) -> Option<Duration> {
        let rate = self.rate? as f64;
        Some(Duration::from_secs_f64(self.clients as f64 / rate))
    }

    /// Creates the data for the workload and returns the addresses of the nodes to measure.
    fn set_up(&self, global: &Global, shape: &Shape) -> Result<Vec<Endpoint>> {
        let mut endpoints = Vec::new();
        asking(async {
            let client = global.client()?;
            // The responses to an ordinary request say why no node can be reached.
            global.ask_of(&client, &Ask::get("/livez")).await?;
            if !self.force {
                check_no_other_data(global, &client).await?;
            }
            let addresses = match self.leader_only {
                true => vec![leader(global, &client).await?],
                false => client.endpoints().to_vec(),
            };
            let token = global.token()?;
            // The connections of a benchmark bypass the client, and the cluster has named the address of its leader.
            if token.is_some() {
                for address in &addresses {
                    let permitted = client.plain_token().check(address);
                    permitted.map_err(Failure::usage)?;
                }
            }
            let endpoint = |address| {
                Endpoint::new(
                    address,
                    client.connector().cloned(),
                    token.as_deref().map(str::trim),
                )
            };
            endpoints = addresses.into_iter().map(endpoint).collect();
            match shape.workload {
                Workload::KvPut => Ok(()),
                Workload::KvGet => fill(&endpoints, shape, shape.keys).await,
                Workload::Transfer
                | Workload::TransferBatch
                | Workload::Payment
                | Workload::PaymentBatch => {
                    let ledger = NewLedger {
                        id: LEDGER.to_owned(),
                        asset: "BENCH".to_owned(),
                        scale: 2,
                    };
                    client.create_ledger(&ledger).await?;
                    fill(&endpoints, shape, shape.accounts).await?;
                    if shape.workload.is_payment() {
                        create_fee_account(&endpoints, shape).await?;
                    }
                    if shape.capture && self.run.is_none() {
                        place_holds(&endpoints, shape).await?;
                    }
                    Ok(())
                }
            }
        })?;
        Ok(endpoints)
    }

    fn measure(&self, endpoints: &[Endpoint], shape: &Shape) -> Result<Report> {
        let warmup = if self.ops.is_some() {
            0
        } else {
            self.warmup_seconds
        };
        let from = Instant::now() + Duration::from_secs(warmup);
        let plan = Arc::new(Measurement {
            shape: shape.clone(),
            from,
            until: self
                .ops
                .is_none()
                .then(|| from + Duration::from_secs(self.seconds)),
            ops: self.ops.unwrap_or(u64::MAX),
            started: AtomicU64::new(0),
            interval: self.interval(),
            shares_ids: shape.capture || self.run.is_some(),
        });
        let threads: Vec<_> = (0..self.threads)
            .map(|thread| {
                let (plan, endpoints) = (plan.clone(), endpoints.to_vec());
                let clients = (u64::from(thread)..self.clients)
                    .step_by(usize::from(self.threads))
                    .collect();
                std::thread::spawn(move || run_clients(&plan, &endpoints, clients))
            })
            .collect();
        self.watch(&plan, &threads);
        let mut tally = Tally::new();
        for thread in threads {
            tally.add(&thread.join().expect("a client does not panic")?);
        }
        let elapsed = match plan.until {
            Some(until) => until - from,
            None => from.elapsed(),
        };
        Ok(Report {
            workload: shape.workload,
            clients: self.clients,
            items: shape.items(),
            rate: self.rate,
            elapsed,
            tally,
        })
    }

    /// Shows a progress bar until all client threads have finished. Without a terminal, returns at once.
    fn watch(&self, plan: &Measurement, threads: &[std::thread::JoinHandle<Result<Tally>>]) {
        let total = self.ops.unwrap_or(self.seconds);
        let mut progress = Progress::new("measuring", total);
        while progress.is_shown() && threads.iter().any(|thread| !thread.is_finished()) {
            std::thread::sleep(WATCH);
            progress.at(match self.ops {
                Some(ops) => ops.min(plan.started.load(Ordering::Relaxed)),
                None => plan.from.elapsed().as_secs(),
            });
        }
    }
}

/// The plan of the measurement, which all clients share.
#[derive(Debug)]
struct Measurement {
    shape: Shape,
    /// Start of the measurement. Requests that are answered earlier are not counted. Those that are
    /// under way count, and make up for those at the end. Otherwise slow requests would get too low
    /// a rate.
    from: Instant,
    /// End of the measurement. Requests that are answered later are not counted. Absent if the number of requests is
    /// limited instead.
    until: Option<Instant>,
    /// Maximum number of requests.
    ops: u64,
    /// Number of the next request. Relaxed ordering is enough, because no other data depends on
    /// this counter.
    started: AtomicU64,
    /// Time between two requests of the same client. Absent if `--rate` is not given.
    interval: Option<Duration>,
    /// Whether the ids follow from the number of the request, whichever client sends it.
    shares_ids: bool,
}

impl Measurement {
    /// Returns the number of the next request, or `None` if the measurement is over.
    fn start(&self) -> Option<u64> {
        let number = self.started.fetch_add(1, Ordering::Relaxed);
        let has_time = self.until.is_none_or(|until| Instant::now() < until);
        (has_time && number < self.ops).then_some(number)
    }
}

/// Returns `host:port` of the leader's client listener.
async fn leader(global: &Global, client: &Client) -> Result<String> {
    let view = wait_leader(global, client).await?;
    authority(view.leader_url().unwrap_or_default()).map_err(Failure::refused)
}

fn run_clients(
    plan: &Arc<Measurement>,
    endpoints: &[Endpoint],
    clients: Vec<u64>,
) -> Result<Tally> {
    let mut all = Tally::new();
    asking(async {
        let mut running = JoinSet::new();
        for client in clients {
            let place = usize::try_from(client).expect("few clients") % endpoints.len();
            running.spawn(run_client(plan.clone(), endpoints[place].clone(), client));
        }
        while let Some(tally) = running.join_next().await {
            all.add(&tally.expect("a client does not panic"));
        }
        Ok(())
    })?;
    Ok(all)
}

async fn run_client(plan: Arc<Measurement>, endpoint: Endpoint, client: u64) -> Tally {
    let mut tally = Tally::new();
    let mut maker = Maker::new(&plan.shape, &endpoint.headers, client);
    let mut request = Vec::new();
    let mut wire = None;
    let mut pace = plan.interval.map(|interval| Pace::new(interval, client));
    while let Some(number) = plan.start() {
        let due = match &mut pace {
            Some(pace) => pace.wait().await,
            None => Instant::now(),
        };
        if plan.shares_ids {
            maker.seek(number);
        }
        maker.next(&mut request);
        let mut answered = execute(&mut wire, &endpoint, &request).await;
        if answered.is_ok() && plan.shape.workload.is_payment() {
            maker.complete_payments(&mut request);
            answered = execute(&mut wire, &endpoint, &request).await;
        }
        let ended = Instant::now();
        let counts = ended >= plan.from && plan.until.is_none_or(|until| ended <= until);
        match answered {
            Ok(()) if counts => record(&mut tally.latencies, ended - due),
            Ok(()) => {}
            Err(error) => {
                if counts {
                    tally.error(error, ended - due);
                }
                // At a fixed rate, a client pauses only if it has no connection.
                if pace.is_none() || wire.is_none() {
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }
    tally.skipped = pace.map_or(0, |pace| pace.skipped);
    tally
}

/// The schedule of one client's requests.
#[derive(Debug)]
struct Pace {
    interval: Duration,
    next: Instant,
    skipped: u64,
}

impl Pace {
    /// Creates the schedule of client number `client`. The first requests of the clients are spread over the interval,
    /// so that the clients do not all send at the same time.
    fn new(interval: Duration, client: u64) -> Pace {
        // The fractional parts of the multiples of the golden ratio are evenly spread for any number of clients.
        let phase = (client as f64 * 0.618_033_988_749_895).fract();
        Pace {
            interval,
            next: Instant::now() + interval.mul_f64(phase),
            skipped: 0,
        }
    }

    /// Waits until the next request is due, and returns the time when it was due. If several requests became due
    /// while the client waited for a response, only the last of them is sent.
    async fn wait(&mut self) -> Instant {
        let now = Instant::now();
        while self.next + self.interval <= now {
            self.next += self.interval;
            self.skipped += 1;
        }
        let due = self.next;
        self.next += self.interval;
        tokio::time::sleep_until(due.into()).await;
        due
    }
}

/// Latencies of successful and of failed requests in nanoseconds, and the number of errors of each kind.
#[derive(Clone, Debug)]
struct Tally {
    latencies: Histogram<u64>,
    failures: Histogram<u64>,
    errors: BTreeMap<String, u64>,
    last_error: Option<Error>,
    /// Number of requests that were due but not sent, because their client was still waiting for a response.
    skipped: u64,
}

impl Tally {
    /// Creates an empty tally.
    fn new() -> Tally {
        let empty = || Histogram::new(3).expect("three significant digits are allowed");
        Tally {
            latencies: empty(),
            failures: empty(),
            errors: BTreeMap::new(),
            last_error: None,
            skipped: 0,
        }
    }

    /// Adds a failed request. `latency` is the time until it failed.
    fn error(&mut self, error: Error, latency: Duration) {
        record(&mut self.failures, latency);
        *self.errors.entry(kind(&error)).or_default() += 1;
        self.last_error = Some(error);
    }

    /// Returns the last error if no request succeeded.
    fn failure(&self) -> Option<Error> {
        self.last_error
            .clone()
            .filter(|_| self.latencies.is_empty())
    }

    /// Adds the measurements of other clients.
    fn add(&mut self, other: &Tally) {
        self.latencies
            .add(&other.latencies)
            .expect("the histogram grows");
        self.failures
            .add(&other.failures)
            .expect("the histogram grows");
        self.skipped += other.skipped;
        self.last_error = self.last_error.take().or_else(|| other.last_error.clone());
        for (kind, count) in &other.errors {
            *self.errors.entry(kind.clone()).or_default() += count;
        }
    }
}

fn record(latencies: &mut Histogram<u64>, latency: Duration) {
    let recorded = latencies.record(nanos(latency));
    recorded.expect("the histogram grows");
}

/// Returns the name under which the report counts `error`.
fn kind(error: &Error) -> String {
    if let Error::Unknown(unknown) = error {
        return unknown.why.clone();
    }
    match error.problem() {
        Some(problem) => format!("{} {}", problem.status, problem.code),
        None => error.to_string(),
    }
}

/// The result of a finished benchmark.
#[derive(Debug)]
struct Report {
    /// The measured workload.
    workload: Workload,
    /// Number of concurrent clients.
    clients: u64,
    /// Number of items per request: the transfers or payments in a batch, or 1 for all other requests.
    items: u64,
    /// Number of requests per second that the user asked for with `--rate`.
    rate: Option<u64>,
    /// Duration of the measurement.
    elapsed: Duration,
    /// The latencies and errors of all clients.
    tally: Tally,
}

impl Report {
    fn per_second(&self) -> f64 {
        // The conversion to floating point is exact for any count that a run can reach.
        self.tally.latencies.len() as f64 / self.elapsed.as_secs_f64()
    }

    fn figures(&self) -> Figures<'_> {
        let (latencies, failures) = (&self.tally.latencies, &self.tally.failures);
        Figures {
            workload: self.workload,
            clients: self.clients,
            seconds: self.elapsed.as_secs_f64(),
            ops: latencies.len(),
            ops_per_s: self.per_second(),
            item: self.workload.item(),
            items_per_s: self.per_second() * self.items as f64,
            latency_us: Latencies {
                mean: latencies.mean() / 1000.0,
                p50: micros(latencies, 0.5),
                p90: micros(latencies, 0.9),
                p99: micros(latencies, 0.99),
                p99_9: micros(latencies, 0.999),
                max: latencies.max() as f64 / 1000.0,
            },
            rate: self.rate,
            skipped: self.tally.skipped,
            errors: &self.tally.errors,
            refused_latency_us: RefusedLatencies {
                p50: micros(failures, 0.5),
                p99: micros(failures, 0.99),
            },
        }
    }
}

fn micros(latencies: &Histogram<u64>, quantile: f64) -> f64 {
    latencies.value_at_quantile(quantile) as f64 / 1000.0
}

/// The output of the command.
#[derive(Serialize)]
struct Figures<'a> {
    workload: Workload,
    clients: u64,
    seconds: f64,
    ops: u64,
    ops_per_s: f64,
    /// Name of the unit of `items_per_s`.
    item: &'static str,
    items_per_s: f64,
    latency_us: Latencies,
    rate: Option<u64>,
    skipped: u64,
    errors: &'a BTreeMap<String, u64>,
    refused_latency_us: RefusedLatencies,
}

#[derive(Serialize)]
struct Latencies {
    mean: f64,
    p50: f64,
    p90: f64,
    p99: f64,
    #[serde(rename = "p99.9")]
    p99_9: f64,
    max: f64,
}

#[derive(Serialize)]
struct RefusedLatencies {
    p50: f64,
    p99: f64,
}

#[cfg(test)]
mod tests {
    use quorate_client::{Problem, Rejection};

    use super::*;

    #[test]
    fn the_name_of_a_run_must_fit_into_an_id() {
        assert!(run_name("monday-2").is_ok());
        for name in ["", "a\"b", "a/2", &"a".repeat(33)] {
            assert!(run_name(name).is_err(), "{name}");
        }
    }

    #[test]
    fn clients_are_added_up() {
        let (mut all, mut one) = (Tally::new(), Tally::new());
        for micros in 1..=100 {
            record(&mut one.latencies, Duration::from_micros(micros));
        }
        let problem = Problem {
            status: 503,
            code: "no_leader".to_owned(),
            ..Problem::default()
        };
        let refused = Rejection {
            problem,
            attempts: 1,
        };
        let mut failed = Tally::new();
        for tally in [&mut one, &mut failed] {
            let error = Error::Rejection(Box::new(refused.clone()));
            tally.error(error, Duration::from_millis(1));
        }
        assert!(one.failure().is_none() && failed.failure().is_some());
        one.skipped = 3;
        all.add(&one);
        all.add(&one);
        let elapsed = Duration::from_secs(2);
        let report = Report {
            workload: Workload::TransferBatch,
            clients: 2,
            items: 10,
            rate: Some(1000),
            elapsed,
            tally: all,
        };
        let json = json!(report.figures());
        assert_eq!(json["ops"], 200);
        assert_eq!(json["items_per_s"], 1000.0);
        assert_eq!(json["item"], "transfer");
        assert_eq!(json["errors"]["503 no_leader"], 2);
        let p99 = json["latency_us"]["p99"].as_f64().unwrap();
        assert!((98.0..101.0).contains(&p99), "{p99}");
        assert_eq!(json["skipped"], 6);
    }
}
