//! The commands `quorate lock` and `quorate elect`, which run a program on one machine at a time.

use std::ffi::OsString;
use std::io::IsTerminal as _;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use clap::Args;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::signal::unix::{self, SignalKind, signal};
use tokio::time::timeout;

use super::Global;
use super::output::{Exit, Failure, Result, note, print, print_bytes};
use crate::client::{self, Error};
use crate::http::parse_duration;

/// Run a program while this machine holds a lock.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate lock nightly -- ./backup.sh
  quorate lock nightly --wait 0s -- ./backup.sh     do nothing if another machine holds the lock

The program gets QUORATE_LOCK_KEY and QUORATE_LOCK_REVISION, a number that is higher for each later holder. If no renewal succeeds,
it gets SIGTERM after two thirds of the time to live, and SIGKILL at its end. The exit code is that of the program, 75 if the lock
was not acquired, or 76 if it was lost.")]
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
    parse_duration(text).ok_or_else(|| format!("{text:?} is not a duration such as 15s or 2m"))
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
        print_bytes(&holder.ok_or_else(absent)?.bytes().unwrap_or_default());
        print("\n");
        Ok(())
    }
}

/// The signals that ask this process to end.
struct Signals([unix::Signal; 2]);

impl Signals {
    async fn next(&mut self) -> Signal {
        let [term, interrupt] = &mut self.0;
        tokio::select! {
            _ = term.recv() => Signal::TERM,
            _ = interrupt.recv() => Signal::INT,
        }
    }
}

fn failed(what: &str) -> impl Fn(std::io::Error) -> Failure {
    move |error| Failure::refused(format!("cannot {what}: {error}"))
}

async fn hold(
    global: &Global,
    name: &str,
    value: String,
    times: &Times,
    program: &[OsString],
) -> Result {
    let listen = |kind| signal(kind).map_err(failed("listen for signals"));
    let mut signals = Signals([
        listen(SignalKind::terminate())?,
        listen(SignalKind::interrupt())?,
    ]);
    let client = global.client()?;
    let lock = client.campaign(name, value.into(), times.ttl).await;
    let mut lock = lock.map_err(|error| Failure::of(error, &client))?;
    let ended = async {
        tokio::select! {
            acquired = acquire(&client, name, &mut lock, times.wait) => acquired?,
            _ = signals.next() => return Err(Failure::new(Exit::NotAcquired, "a signal has ended the wait for the lock")),
        }
        run(&lock, times.ttl, program, &mut signals).await
    };
    let ended = ended.await;
    // After the time to live, the lock is free anyway.
    if !matches!(timeout(times.ttl / 3, lock.release()).await, Ok(Ok(()))) && ended.is_ok() {
        note("the lock could not be released, so it stays for its time to live");
    }
    match ended? {
        0 => Ok(()),
        code => {
            global.save_session();
            std::process::exit(code)
        }
    }
}

async fn acquire(
    client: &client::Client,
    name: &str,
    lock: &mut client::lock::Lock,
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
        _ => Err(Failure::new(
            Exit::NotAcquired,
            format!("another candidate holds {name:?}"),
        )),
    }
}

/// Runs `program` while `lock` is held, and returns its exit code. Without a program, waits for a signal.
async fn run(
    lock: &client::lock::Lock,
    ttl: Duration,
    program: &[OsString],
    signals: &mut Signals,
) -> Result<i32> {
    let lost = || {
        Failure::new(
            Exit::Lost,
            "the lock is lost, or could not be renewed in time",
        )
    };
    let Some((program, arguments)) = program.split_first() else {
        print(&format!("{}\n", lock.key()));
        return tokio::select! {
            _ = signals.next() => Ok(0),
            () = lock.lost(ttl / 3) => Err(lost()),
        };
    };
    // A group lets signals reach the children of the program. But only the group in the foreground can read a terminal.
    let has_group = !std::io::stdin().is_terminal();
    let mut command = Command::new(program);
    command.args(arguments).env("QUORATE_LOCK_KEY", lock.key());
    command.env("QUORATE_LOCK_REVISION", lock.revision().to_string());
    if has_group {
        command.process_group(0);
    }
    // If this process is killed, the pipe closes and the guard ends the program. The guard starts first, so that a missing shell is
    // noticed in time.
    let mut guard = Command::new("/bin/sh");
    guard.args([
        "-c",
        "read -r target && ! read -r _ && kill -s KILL -- \"$target\"",
    ]);
    guard
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let mut guard = guard.spawn().map_err(failed("start /bin/sh"))?;
    let mut pipe = guard.stdin.take().expect("it is piped");
    let mut child = command
        .spawn()
        .map_err(failed(&format!("start {}", program.display())))?;
    let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed()));
    let pid = pid.expect("nothing has waited for the program");
    let target = format!(
        "{}{}\n",
        if has_group { "-" } else { "" },
        pid.as_raw_nonzero()
    );
    // A signal fails only if the program has ended, and a write only if the guard was killed.
    let _ = pipe.write_all(target.as_bytes()).await;
    let send = |signal| {
        let _ = if has_group {
            kill_process_group(pid, signal)
        } else {
            kill_process(pid, signal)
        };
    };
    let mut warned = None;
    let status = loop {
        tokio::select! {
            status = child.wait() => break status,
            signal = signals.next() => send(signal),
            () = lock.lost(ttl / 3), if warned.is_none() => {
                send(Signal::TERM);
                warned = Some(tokio::time::Instant::now());
            }
            () = tokio::time::sleep_until(warned.unwrap_or_else(tokio::time::Instant::now) + ttl / 3), if warned.is_some() => {
                send(Signal::KILL);
                break child.wait().await;
            }
        }
    };
    if warned.is_some() && has_group {
        send(Signal::KILL);
    }
    let _ = pipe.write_all(b"\n").await;
    let _ = guard.wait().await;
    let code = |status: ExitStatus| {
        status
            .code()
            .unwrap_or_else(|| 128 + status.signal().unwrap_or(0))
    };
    match warned {
        Some(_) => Err(lost()),
        None => status.map(code).map_err(failed("wait for the program")),
    }
}
