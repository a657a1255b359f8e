//! Shares the async threads fairly: runs blocking work, such as disk access, on separate threads, and lets other tasks run first
//! where that saves work.

use std::any::Any;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use quorate_storage::now;

/// A result of any type.
type Boxed = Box<dyn Any + Send>;

/// Runs `work` on a thread that may block.
///
/// # Errors
/// If `work` panicked.
pub async fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    // In a simulation, `work` runs directly, because there is only one thread and the simulated storage never blocks.
    #[cfg(feature = "simulation")]
    if crate::sim::dice::is_simulated() {
        crate::sim::disk::hesitate().await;
        return Ok(work());
    }
    let done = run_boxed(Box::new(|| Box::new(work()))).await?;
    Ok(*done.downcast().expect("the result has the type of `work`"))
}

/// Hides the types of [`run`]. Otherwise, the program would contain the code of a task once for each of the many callers.
async fn run_boxed(work: Box<dyn FnOnce() -> Boxed + Send>) -> io::Result<Boxed> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| io::Error::other(format!("a storage task failed: {error}")))
}

/// Runs `work` as [`run`] does. If `work` fails, returns its error.
///
/// # Errors
/// If `work` failed or panicked.
pub async fn io<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    run(work).await?
}

/// Runs `work` again and again, with `pause` in between, until this future is dropped. A round that
/// panics does not end the others.
///
/// All rounds use one thread that may block. With [`run`], an idle node would start a thread for
/// each round, and wake an async thread before and after it.
pub async fn repeat(pause: Duration, mut work: impl FnMut() + Send + 'static) {
    #[cfg(feature = "simulation")]
    if crate::sim::dice::is_simulated() {
        loop {
            crate::sim::disk::hesitate().await;
            work();
            tokio::time::sleep(pause).await;
        }
    }
    let (_wanted, dropped) = mpsc::channel::<()>();
    let rounds = move || {
        loop {
            let _ = catch_unwind(AssertUnwindSafe(&mut work));
            if dropped.recv_timeout(pause) != Err(RecvTimeoutError::Timeout) {
                return;
            }
        }
    };
    // This ends only if the runtime is shutting down, which must not look like a failed task.
    let _ = run(rounds).await;
    std::future::pending().await
}

/// Runs `work`, which is quick, on this thread. Its errors are those of [`io()`].
///
/// # Errors
/// If `work` failed or panicked.
pub fn here<T>(work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let done = catch_unwind(AssertUnwindSafe(work));
    done.unwrap_or_else(|_| Err(io::Error::other("a storage task panicked")))
}

/// Lets the other tasks that are ready run first, and those that become ready meanwhile. On a busy node, these are the tasks that read
/// requests from their connections and put them into a queue. On an idle node, no task is ready, and the call
/// returns soon.
pub async fn let_others_run() {
    /// Number of times that the caller steps back.
    const ROUNDS: usize = 3;
    /// A thread with much other work may return to this task late.
    const TIME_MAX: Duration = Duration::from_micros(200);
    let began = now();
    for _ in 0..ROUNDS {
        tokio::task::yield_now().await;
        if now() - began > TIME_MAX {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_is_repeated_on_one_thread_until_its_task_ends() {
        let (done, mut rounds) = tokio::sync::mpsc::unbounded_channel();
        let task = tokio::spawn(repeat(Duration::from_millis(1), move || {
            done.send(std::thread::current().id()).unwrap();
        }));
        let first = rounds.recv().await.unwrap();
        assert_ne!(first, std::thread::current().id());
        assert_eq!(rounds.recv().await, Some(first));
        task.abort();
        let dropped = async { while rounds.recv().await.is_some() {} };
        let ended = tokio::time::timeout(Duration::from_secs(60), dropped).await;
        assert!(ended.is_ok(), "the work goes on");
    }
}
