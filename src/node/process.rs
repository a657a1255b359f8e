//! Prepares the process of a node: the memory allocator and the signals.
//!
//! The first SIGTERM or SIGINT makes the node stop, and the second one ends the process at once. A separate thread waits for the
//! signals. While a node starts or stops, a disk that does not respond can block all other threads, and the second signal must end
//! the process even then.

use std::ffi::{OsStr, OsString};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::OnceLock;
use std::thread::{self, available_parallelism};

use anyhow::Context;
use futures_util::StreamExt as _;
use futures_util::stream::{SelectAll, poll_fn};
use rustix::process::{Signal, getpid, kill_process};
use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// Receives the signals that arrive after [`Signals::listen`] was called.
#[derive(Clone, Debug)]
pub(super) struct Signals {
    /// The name of the first signal that stops the node.
    first: watch::Receiver<Option<&'static str>>,
    hang_ups: watch::Receiver<()>,
}

/// The shared receiver. Each successful call of [`Signals::listen`] returns a clone of it.
static LISTENING: OnceLock<Signals> = OnceLock::new();

/// Starts to listen for SIGTERM, SIGINT and SIGHUP. Before this call, such a signal kills the process, and its exit status
/// reports a failure. A node therefore calls this function before it reads its settings.
///
/// # Errors
/// If the thread or the signal handlers cannot be created.
pub fn listen_for_signals() -> anyhow::Result<()> {
    Signals::listen().map(drop)
}

impl Signals {
    /// Listens for SIGTERM, SIGINT and SIGHUP. The second signal that stops the node ends the process.
    ///
    /// # Errors
    /// If the thread or the signal handlers cannot be created.
    pub(super) fn listen() -> anyhow::Result<Signals> {
        if let Some(signals) = LISTENING.get() {
            return Ok(signals.clone());
        }
        let signals = Signals::start()?;
        Ok(LISTENING.get_or_init(|| signals).clone())
    }

    fn start() -> anyhow::Result<Signals> {
        let (told, first) = watch::channel(None);
        let (hung_up, hang_ups) = watch::channel(());
        let kinds = [
            SignalKind::terminate(),
            SignalKind::interrupt(),
            SignalKind::hangup(),
        ];
        catch(&kinds, move |signal| {
            if signal == SignalKind::hangup() {
                return hung_up.send_replace(());
            }
            let name = match signal == SignalKind::terminate() {
                true => "SIGTERM",
                false => "SIGINT",
            };
            if told.borrow().is_some() {
                end(name);
            }
            told.send_replace(Some(name));
        })?;
        Ok(Signals { first, hang_ups })
    }

    /// Waits for the next SIGHUP.
    pub(super) async fn hang_up(&mut self) {
        if self.hang_ups.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Waits for the first signal that stops the node, and returns its name.
    pub(super) async fn first(&mut self) -> &'static str {
        match self.first.wait_for(Option::is_some).await.map(|name| *name) {
            Ok(Some(name)) => name,
            // The thread that sends the name runs until the process ends.
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }
}

/// Calls `react` for each SIGTERM and SIGINT, on a separate thread. The signals have no other effect from then on.
///
/// # Errors
/// If the thread or the signal handlers cannot be created.
pub fn on_signals(react: impl Fn(SignalKind) + Send + 'static) -> anyhow::Result<()> {
    catch(&[SignalKind::terminate(), SignalKind::interrupt()], react)
}

/// Does the same as [`on_signals`] for the signals `kinds`.
fn catch(kinds: &[SignalKind], react: impl Fn(SignalKind) + Send + 'static) -> anyhow::Result<()> {
    let runtime = Builder::new_current_thread().enable_io().build();
    let runtime = runtime.context("cannot watch for signals")?;
    // The signals are caught from here on, even before the thread runs.
    let inside = runtime.enter();
    let mut caught = SelectAll::new();
    for &kind in kinds {
        let mut arrivals = signal(kind).context("cannot watch for signals")?;
        caught.push(poll_fn(move |task| arrivals.poll_recv(task)).map(move |()| kind));
    }
    drop(inside);
    let follow = async move {
        while let Some(kind) = caught.next().await {
            react(kind);
        }
    };
    thread::Builder::new()
        .name("quorate-signals".to_owned())
        .spawn(move || runtime.block_on(follow))
        .context("cannot watch for signals")?;
    Ok(())
}

/// Kills this process at once, so that no blocked disk access can delay its end.
fn end(name: &str) -> ! {
    tracing::warn!("{name}: second signal received, this process ends at once");
    quorate_raft::LogOutput::drain();
    if let Err(error) = kill_process(getpid(), Signal::KILL) {
        tracing::error!(%error, "cannot kill this process");
    }
    std::process::abort();
}

// Configures the memory allocator of glibc: huge pages, few arenas, larger caches for small blocks, and no large ones in arenas.
//
// The in-memory tables of ids and accounts take hundreds of megabytes and are read in random order. With 4 KiB pages,
// nearly every such read must also wait for a lookup in the page tables. With 2 MiB pages, hardly any read must. In a
// test with a million accounts, applying log entries with transfers took 15 % less time with huge pages.
//
// Threads allocate memory from arenas, and freed memory is reused only within its arena. By default, there are eight
// arenas per core. Large values pass through many threads, so each arena keeps as much memory as it needed at its
// peak. In a test, a node that had caught up after a snapshot used 515 MiB with the default number of arenas. With one
// arena per core, the same node used 335 MiB and was just as fast.
//
// Each thread caches free blocks of up to 1 KiB, by default 7 of each size. The commands of one log entry allocate more blocks
// than that before they free the first one, so most blocks would take the slow way through an arena.
//
// Each index flush allocates and frees blocks of several megabytes. By default, glibc takes blocks of up to 32 MiB from an arena. An arena
// keeps the memory of freed blocks.

/// Environment variable with the settings of the allocator. The allocator reads the variable once, before `main`
/// starts.
const VARIABLE: &str = "GLIBC_TUNABLES";
/// Setting that makes the allocator ask for huge pages. Some systems provide huge pages only on request.
const HUGE_PAGES: &str = "glibc.malloc.hugetlb";
/// Setting that limits the number of arenas.
const ARENAS: &str = "glibc.malloc.arena_max";
/// Setting with the number of free blocks of one size that a thread caches.
const CACHED_BLOCKS: &str = "glibc.malloc.tcache_count";
/// Value of [`CACHED_BLOCKS`]. A thread then caches at most 17 MB, and usually far less.
const CACHED_BLOCKS_MAX: usize = 500;
/// Setting with the size from which a block is mapped by itself, and so returns to the system when it is freed.
const MAPPED_BYTES: &str = "glibc.malloc.mmap_threshold";
/// Value of [`MAPPED_BYTES`]. Log entries and the blocks of memtables are smaller, so their memory is reused without page faults.
const MAPPED_BYTES_MIN: usize = 8 << 20;
/// Setting with the size of the free end of an arena from which it returns to the system. With [`MAPPED_BYTES`], its default is tiny.
const TRIMMED_BYTES: &str = "glibc.malloc.trim_threshold";
/// Value of [`TRIMMED_BYTES`].
const TRIMMED_BYTES_MIN: usize = 32 << 20;
/// Minimum number of arenas. With a single arena, threads would wait for each other.
const ARENAS_MIN: usize = 2;

/// Gives the allocator the settings above. To do so, the function sets `GLIBC_TUNABLES` and executes this program again in the same
/// process. The caller must call this function before the program starts threads or opens files. Values that are already in the
/// environment take precedence: `GLIBC_TUNABLES=glibc.malloc.hugetlb=0` disables huge pages. Other C libraries ignore the variable.
pub fn tune_allocator() {
    let cores = available_parallelism().map_or(ARENAS_MIN, |cores| cores.get().max(ARENAS_MIN));
    let before = std::env::var_os(VARIABLE);
    let Some(tunables) = tuned(before.as_deref(), cores) else {
        return;
    };
    let Ok(program) = std::env::current_exe() else {
        return;
    };
    let mut arguments = std::env::args_os();
    let mut command = Command::new(program);
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    // `exec` returns only if it fails. The program then continues with the default settings of the allocator.
    let _failed = command.args(arguments).env(VARIABLE, tunables).exec();
}

/// Returns the value that [`VARIABLE`] needs for this number of arenas. `before` is its current value. Returns `None`
/// if the current value already contains all settings.
fn tuned(before: Option<&OsStr>, arenas: usize) -> Option<OsString> {
    let before = before.unwrap_or_default();
    let said = before.to_string_lossy();
    let mut tunables = before.to_owned();
    let settings = [
        (HUGE_PAGES, 1),
        (ARENAS, arenas),
        (CACHED_BLOCKS, CACHED_BLOCKS_MAX),
        (MAPPED_BYTES, MAPPED_BYTES_MIN),
        (TRIMMED_BYTES, TRIMMED_BYTES_MIN),
    ];
    for (setting, value) in settings {
        if said.contains(setting) {
            continue;
        }
        if !tunables.is_empty() {
            tunables.push(":");
        }
        tunables.push(format!("{setting}={value}"));
    }
    (tunables != before).then_some(tunables)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_allocator_is_told_once_and_not_against_the_environments_will() {
        let told = |before: &str| tuned(Some(before.as_ref()), 8);
        let with_sizes = |rest: &str| {
            let sizes = "glibc.malloc.mmap_threshold=8388608:glibc.malloc.trim_threshold=33554432";
            OsString::from(format!("{rest}:{sizes}"))
        };
        let first = tuned(None, 8).unwrap();
        assert_eq!(
            first,
            with_sizes(
                "glibc.malloc.hugetlb=1:glibc.malloc.arena_max=8:glibc.malloc.tcache_count=500"
            )
        );
        assert_eq!(tuned(Some(&first), 8), None, "it would go on for ever");
        assert_eq!(
            told("glibc.malloc.hugetlb=0").unwrap(),
            with_sizes(
                "glibc.malloc.hugetlb=0:glibc.malloc.arena_max=8:glibc.malloc.tcache_count=500"
            )
        );
        assert_eq!(
            told("glibc.malloc.tcache_count=9:glibc.malloc.arena_max=2").unwrap(),
            with_sizes(
                "glibc.malloc.tcache_count=9:glibc.malloc.arena_max=2:glibc.malloc.hugetlb=1"
            )
        );
    }
}
