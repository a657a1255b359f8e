//! The closed loop: every client sends a request, waits for its answer and sends the next.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use crate::bare::Bare;
use crate::disk::Disk;
use crate::etcd::Etcd;
use crate::link::{Link, Stream};
use crate::options::Options;
use crate::postgres::Postgres;
use crate::protocol::{Event, Protocol};
use crate::quorate::Quorate;
use crate::side::{Side, System};
use crate::zookeeper::Zookeeper;

/// Pause of a connection after a failed request, so that refusals do not become the load.
const PAUSE: Duration = Duration::from_millis(20);
/// Time after which a turn counts as stuck, beyond its planned length.
const PATIENCE: Duration = Duration::from_secs(300);
/// The error that a turn counts if it ends early.
const CLOSED: &str = "the server closed a connection";

/// When the clients stop sending. A turn ends with the last answer.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Limit {
    Requests(u64),
    Time(Duration),
}

/// The outcome of one or more turns.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) elapsed: Duration,
    /// The latency of each request that succeeded.
    pub(crate) latencies: Vec<Duration>,
    /// The number of failed requests for each reason.
    pub(crate) errors: BTreeMap<String, u64>,
}

impl Tally {
    /// Returns the successful requests per second.
    pub(crate) fn rate(&self) -> f64 {
        self.latencies.len() as f64 / self.elapsed.as_secs_f64()
    }
}

/// The state that the clients share during a turn.
struct Turn<'a> {
    limit: Limit,
    begun: Instant,
    first: u64,
    sent: Cell<u64>,
    tally: RefCell<&'a mut Tally>,
}

impl Turn<'_> {
    /// Returns the number of the next request, if there is to be one.
    fn next(&self) -> Option<u64> {
        let goes_on = match self.limit {
            Limit::Requests(count) => self.sent.get() < count,
            Limit::Time(length) => self.begun.elapsed() < length,
        };
        goes_on.then(|| self.first + self.sent.replace(self.sent.get() + 1))
    }

    fn count(&self, latency: Duration, error: Option<String>) {
        let mut tally = self.tally.borrow_mut();
        match error {
            Some(error) => *tally.errors.entry(error).or_default() += 1,
            None => tally.latencies.push(latency),
        }
    }
}

enum Target {
    Servers(Vec<Connection>),
    Disk(Disk),
}

/// The clients of one side. Their connections stay open between turns.
pub(crate) struct Clients<'a> {
    pub(crate) side: &'a Side,
    pub(crate) options: Options,
    target: Target,
    sent: u64,
}

impl<'a> Clients<'a> {
    pub(crate) async fn connect(side: &'a Side, options: &Options) -> Result<Clients<'a>> {
        Ok(Clients {
            side,
            options: options.clone(),
            target: open(side, options).await?,
            sent: 0,
        })
    }

    /// Replaces all connections, because servers drop those that were silent for long.
    pub(crate) async fn reconnect(&mut self) -> Result<()> {
        self.target = open(self.side, &self.options).await?;
        Ok(())
    }

    /// Runs a turn, and adds its outcome to `tally`. The turn ends early if a server closes a
    /// connection.
    pub(crate) async fn turn(&mut self, limit: Limit, tally: &mut Tally) -> Result<()> {
        let turn = Turn {
            limit,
            begun: Instant::now(),
            first: self.sent,
            sent: Cell::new(0),
            tally: RefCell::new(tally),
        };
        let patience = match limit {
            Limit::Requests(_) => PATIENCE,
            Limit::Time(length) => PATIENCE + length,
        };
        let name = &self.side.name;
        let outcome = timeout(patience, self.target.run(&turn))
            .await
            .with_context(|| format!("{name} does not answer"))?;
        self.sent += turn.sent.get();
        let tally = turn.tally.into_inner();
        tally.elapsed += turn.begun.elapsed();
        match outcome {
            // A real client would connect again, so one closed connection does not end a long
            // comparison. A server that has ended refuses the new connection, which fails the run.
            Err(error) if is_closed(&error) => {
                *tally.errors.entry(CLOSED.to_owned()).or_default() += 1;
                self.reconnect().await
            }
            other => other.with_context(|| format!("asking {name}")),
        }
    }
}

fn is_closed(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof)
}

async fn open(side: &Side, options: &Options) -> Result<Target> {
    let count = match side.system {
        System::Etcd => options.clients.div_ceil(options.sharing),
        _ => options.clients,
    };
    let (link, token) = match side.system {
        System::QuorateTls => (
            options.credentials.link()?,
            Some(options.credentials.token()?),
        ),
        _ => (Link::Plain, None),
    };
    let mut connections = Vec::new();
    for (number, endpoint) in (0..count).zip(side.endpoints.iter().cycle()) {
        let context = || format!("opening {endpoint} of {}", side.name);
        let protocol: Box<dyn Protocol> = match side.system {
            System::Disk => {
                let disk = Disk::create(endpoint, options.value_bytes);
                return disk.map(Target::Disk).with_context(context);
            }
            System::Quorate | System::QuorateTls => {
                Box::new(Quorate::new(options, endpoint, number, token.as_deref()))
            }
            System::Bare => Box::new(Bare::default()),
            System::Etcd => Box::new(Etcd::new(options, endpoint, number)),
            System::Zookeeper => Box::new(Zookeeper::new(options, number)),
            System::Postgres => Box::new(Postgres::new(options, number)),
        };
        let slots = options.clients / count + usize::from(number < options.clients % count);
        let opened = timeout(PATIENCE, Connection::open(&link, endpoint, protocol, slots)).await;
        connections.push(opened.with_context(context)?.with_context(context)?);
    }
    Ok(Target::Servers(connections))
}

impl Target {
    async fn run(&mut self, turn: &Turn<'_>) -> io::Result<()> {
        match self {
            Target::Servers(connections) => {
                try_join_all(connections.iter_mut().map(|each| each.run(turn))).await?;
            }
            Target::Disk(disk) => {
                while let Some(number) = turn.next() {
                    let begun = Instant::now();
                    disk.write(number)?;
                    turn.count(begun.elapsed(), None);
                }
            }
        }
        Ok(())
    }
}

struct Connection {
    stream: Box<dyn Stream>,
    link: Link,
    endpoint: String,
    protocol: Box<dyn Protocol>,
    /// For each slot, when its request was made.
    begun: Vec<Instant>,
    input: Vec<u8>,
    out: Vec<u8>,
    events: Vec<Event>,
}

impl Connection {
    async fn open(
        link: &Link,
        endpoint: &str,
        protocol: Box<dyn Protocol>,
        slots: usize,
    ) -> io::Result<Connection> {
        let mut connection = Connection {
            stream: link.connect(endpoint).await?,
            link: link.clone(),
            endpoint: endpoint.to_owned(),
            protocol,
            begun: vec![Instant::now(); slots],
            input: Vec::with_capacity(64 << 10),
            out: Vec::new(),
            events: Vec::new(),
        };
        connection.protocol.open(&mut connection.out);
        // A protocol without a greeting is ready at once.
        if !connection.out.is_empty() {
            while !connection.events.contains(&Event::Ready) {
                connection.exchange().await?;
            }
            connection.events.clear();
        }
        Ok(connection)
    }

    /// Sends what is waiting, and reads once.
    async fn exchange(&mut self) -> io::Result<()> {
        self.stream.write_all(&self.out).await?;
        self.stream.flush().await?;
        self.out.clear();
        if self.stream.read_buf(&mut self.input).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let taken = self
            .protocol
            .take(&self.input, &mut self.out, &mut self.events)?;
        self.input.drain(..taken);
        Ok(())
    }

    async fn run(&mut self, turn: &Turn<'_>) -> io::Result<()> {
        let mut free: Vec<usize> = (0..self.begun.len()).collect();
        loop {
            while let Some(&slot) = free.last()
                && let Some(number) = turn.next()
            {
                free.pop();
                self.begun[slot] = Instant::now();
                self.protocol.request(slot, number, &mut self.out)?;
            }
            if free.len() == self.begun.len() {
                return Ok(());
            }
            self.exchange().await?;
            let now = Instant::now();
            for event in self.events.drain(..) {
                match event {
                    Event::Answer(slot, error) => {
                        if error.is_some() {
                            sleep(PAUSE).await;
                        }
                        turn.count(now - self.begun[slot], error);
                        free.push(slot);
                    }
                    Event::Closed => self.stream = self.link.connect(&self.endpoint).await?,
                    Event::Ready => {}
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use futures_util::future::try_join;
    use tokio::net::TcpListener;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    /// Accepts a connection, and closes it after this many answers.
    async fn answer(listener: &TcpListener, count: usize) -> Result<()> {
        let (mut stream, _) = listener.accept().await?;
        let answer = format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(256));
        for _ in 0..count {
            stream.read_buf(&mut Vec::with_capacity(1024)).await?;
            stream.write_all(answer.as_bytes()).await?;
        }
        Ok(())
    }

    #[test]
    fn a_closed_connection_is_an_error_of_its_turn_and_an_ended_server_fails_the_run() -> Result<()>
    {
        let options = Line::parse_from(["peers", "get-follower", "--clients", "1"]).options;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        runtime.block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            let side: Side = format!("bare;bare;;0;{}", listener.local_addr()?).parse()?;
            // The first answer of a connection is its greeting.
            let server = async move {
                answer(&listener, 1 + 2).await?;
                answer(&listener, 1 + 5).await
            };
            let load = async {
                let mut clients = Clients::connect(&side, &options).await?;
                let mut tally = Tally::default();
                clients.turn(Limit::Requests(5), &mut tally).await?;
                clients.turn(Limit::Requests(5), &mut tally).await?;
                assert_eq!(tally.latencies.len(), 2 + 5);
                assert_eq!(tally.errors, [(CLOSED.to_owned(), 1)].into());
                assert!(clients.turn(Limit::Requests(5), &mut tally).await.is_err());
                anyhow::Ok(())
            };
            try_join(server, load).await.map(drop)
        })
    }
}
