//! The commands `quorate lock` and `quorate elect`, which run a program on one machine at a time.

use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt as _;
use std::time::Duration;

use clap::Args;
use quorate_client::Error;
use quorate_client::lock::blocked_by;
use quorate_machine::units::parse_duration;
use rustix::process::Signal;
use tokio::time::timeout;

use super::Global;
use super::output::{Exit, Failure, Result, note, print, print_bytes};
use super::program::{Occurrence, Supervisor, cannot_start};

/// Maximum time for which the processes that a program has left behind may go on, before SIGTERM and again before SIGKILL.
const LINGER_MAX: Duration = Duration::from_secs(2);

/// Run a program while this machine holds a lock.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate lock nightly -- ./backup.sh
  quorate lock nightly --wait 0s -- ./backup.sh     do nothing if another machine holds the lock

The program gets QUORATE_LOCK_KEY and QUORATE_LOCK_REVISION, a number that is higher for each later holder. If no renewal succeeds,
it gets SIGTERM after two thirds of the time to live, and SIGKILL at its end. The exit code is that of the program, 75 if the lock
was not acquired, or 76 if it was lost.

The signals TERM, INT, HUP, QUIT, USR1, USR2 and ALRM are passed on to the program. Processes that it leaves behind are ended before
the lock is released, unless they have a session of their own (setsid).")]
pub struct Lock {
    /// The name of the lock.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: String,
    #[command(flatten)]
    times: Times,
    /// The program with its arguments.
    #[arg(last = true, required = true)]
    program: Vec<OsString>,
}

/// Stand for election, or show the elected value.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate elect scheduler host-1 -- ./scheduler     run the program once elected
  quorate elect scheduler host-1                    print the key once elected, and stay until a signal
  quorate elect scheduler                           print the value of the elected candidate

An election is a lock with a value. `quorate help lock` describes the signals and the exit codes.")]
pub struct Elect {
    /// The name of the election.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: String,
    /// The value of this candidate, such as its address.
    value: Option<String>,
    #[command(flatten)]
    times: Times,
    /// The program with its arguments.
    #[arg(last = true, requires = "value")]
    program: Vec<OsString>,
}

/// The times of a lock.
#[derive(Debug, Args)]
struct Times {
    /// Time for which the lock stays without a renewal, in whole seconds.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = duration)]
    ttl: Duration,
    /// Give up after this time [default: never].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    wait: Option<Duration>,
}

fn duration(text: &str) -> Result<Duration, String> {
    parse_duration(text).map_err(|_| format!("{text:?} is not a duration such as 15s or 2m"))
}

impl Lock {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        hold(
            global,
            &self.name,
            String::new(),
            &self.times,
            &self.program,
        )
        .await
    }
}

impl Elect {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        if let Some(value) = self.value {
            return hold(global, &self.name, value, &self.times, &self.program).await;
        }
        let client = global.client()?;
        let holder = client
            .holder(&self.name)
            .await
            .map_err(|error| Failure::of(error, &client))?;
        let absent = || Failure::new(Exit::NotFound, format!("{:?} has no candidate", self.name));
        let holder = holder.ok_or_else(absent)?;
        if !holder.has_lease() {
            return Err(Failure::new(
                Exit::NotFound,
                format!("no candidate is elected: {}", blocked_by(&holder)),
            ));
        }
        print_bytes(&holder.bytes().unwrap_or_default());
        print("\n");
        Ok(())
    }
}

fn lost() -> Failure {
    Failure::new(
        Exit::Lost,
        "the lock is lost, or could not be renewed in time",
    )
}

async fn hold(
    global: &Global,
    name: &str,
    value: String,
    times: &Times,
    program: &[OsString],
) -> Result {
    let mut supervisor = Supervisor::new()?;
    let client = global.client()?;
    let lock = client.campaign(name, value.into(), times.ttl).await;
    let mut lock = lock.map_err(|error| Failure::of(error, &client))?;
    let ended = async {
        tokio::select! {
            acquired = acquire(&client, name, &mut lock, times.wait) => acquired?,
            _ = supervisor.signal() => return Err(Failure::new(Exit::NotAcquired, "a signal has ended the wait for the lock")),
        }
        run(&lock, times.ttl, program, &mut supervisor).await
    };
    let ended = ended.await;
    // After the time to live, the lock is free anyway.
    let released = timeout(times.ttl / 3, lock.release()).await;
    let code = ended?;
    match released {
        Ok(Ok(())) => {}
        Ok(Err(Error::Invalid(_))) => return Err(lost()),
        Ok(Err(error)) if error.code() == Some("lease_not_found") => return Err(lost()),
        _ => note("the lock could not be released, so it stays for its time to live"),
    }
    match code {
        0 => Ok(()),
        code => {
            global.save_session();
            std::process::exit(code)
        }
    }
}

async fn acquire(
    client: &quorate_client::Client,
    name: &str,
    lock: &mut quorate_client::lock::Lock,
    wait: Option<Duration>,
) -> Result {
    let refused = |error| match error {
        Error::Invalid(why) => Failure::new(Exit::NotAcquired, why),
        other => Failure::of(other, client),
    };
    if let Ok(acquired) = timeout(wait.unwrap_or(Duration::MAX), lock.acquire()).await {
        return acquired.map_err(refused);
    }
    // A short wait can end before the first look at the queue.
    match client.holder(name).await.map_err(refused)? {
        Some(holder) if holder.key == lock.key() => lock.acquire().await.map_err(refused),
        Some(holder) if !holder.has_lease() => {
            Err(Failure::new(Exit::NotAcquired, blocked_by(&holder)))
        }
        _ => Err(Failure::new(
            Exit::NotAcquired,
            format!("another candidate holds {name:?}"),
        )),
    }
}

/// Runs `program` while `lock` is held, and returns its exit code. Without a program, waits for a signal.
async fn run(
    lock: &quorate_client::lock::Lock,
    ttl: Duration,
    program: &[OsString],
    supervisor: &mut Supervisor,
) -> Result<i32> {
    let margin = ttl / 3;
    let Some((program, arguments)) = program.split_first() else {
        print(&format!("{}\n", lock.key()));
        return tokio::select! {
            _ = supervisor.signal() => Ok(0),
            () = lock.lost(margin) => Err(lost()),
        };
    };
    let started = supervisor.start(program, |command| {
        command.args(arguments).env("QUORATE_LOCK_KEY", lock.key());
        command.env("QUORATE_LOCK_REVISION", lock.revision().to_string());
    });
    started.map_err(|error| cannot_start(program, &error))?;
    let status = loop {
        tokio::select! {
            occurrence = supervisor.next() => match occurrence {
                Occurrence::Ended(status) => break status,
                Occurrence::Signal(signal) => supervisor.pass(signal),
            },
            () = lock.lost(margin) => {
                supervisor.end(Signal::TERM, margin).await;
                return Err(lost());
            }
        }
    };
    // A process such as `tee` ends by itself. The lock is safe for the margin, so both waits must fit into it.
    let linger = LINGER_MAX.min(margin / 2);
    if !supervisor.settle(linger).await {
        note("ending the processes that the program has left behind");
        supervisor.end(Signal::TERM, linger).await;
    }
    Ok(status
        .code()
        .unwrap_or_else(|| 128 + status.signal().unwrap_or(0)))
}
