//! Reports faults that force a node to stop, and supervises the tasks of the node.

use std::io::Write as _;
use std::sync::{Arc, OnceLock};

use quorate_storage::watch;

use crate::core::log_output::LogOutput;

/// Action to take when a fault forces this node to stop. The argument describes the fault.
pub type FaultAction = Arc<dyn Fn(&str) + Send + Sync>;

/// Holds the first fault of a node, if there is one, and the action that this fault triggers. Clones share both.
#[derive(Clone)]
pub struct Faults {
    inner: Arc<Inner>,
}

impl Faults {
    pub fn new(action: FaultAction) -> Faults {
        Faults {
            inner: Arc::new(Inner {
                fault: OnceLock::new(),
                action,
                stopping: watch::Sender::new(false),
            }),
        }
    }

    /// Records `what` as the fault of this node and runs the fault action. Later faults are ignored.
    pub fn report(&self, what: &str) {
        if self.inner.fault.set(what.to_owned()).is_ok() {
            (self.inner.action)(what);
        }
    }

    /// Returns the fault that forces this node to stop, if there is one.
    #[inline]
    pub fn get(&self) -> Option<String> {
        self.inner.fault.get().cloned()
    }

    /// Records that the node is now being stopped on purpose.
    pub fn stop(&self) {
        self.inner.stopping.send_replace(true);
    }

    /// Returns whether the node is being stopped on purpose.
    #[inline]
    pub fn is_stopping(&self) -> bool {
        *self.inner.stopping.borrow()
    }

    /// Waits until the node is being stopped on purpose.
    async fn stopping(&self) {
        let mut stopping = self.inner.stopping.subscribe();
        // This cannot fail, because `self` holds the sender.
        let _ = stopping.wait_for(|stopping| *stopping).await;
    }

    /// Runs `task` until the node is stopped on purpose. If the task ends or panics before that, this counts as a fault of the
    /// node, so that no task stops unnoticed.
    pub fn supervise(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let faults = self.clone();
        tokio::spawn(async move {
            let mut task = tokio::spawn(task);
            tokio::select! {
                biased;
                () = faults.stopping() => task.abort(),
                result = &mut task => {
                    if result.as_ref().is_err_and(tokio::task::JoinError::is_cancelled) {
                        return; // The runtime itself is shutting down.
                    }
                    let how = result.map_or_else(|error| error.to_string(), |()| "it ended".to_owned());
                    faults.report(&format!("the {name} task failed: {how}"));
                }
            }
        });
    }
}

struct Inner {
    fault: OnceLock<String>,
    action: FaultAction,
    /// Set when the node is stopped on purpose. From then on, the end of the consensus core or of a task is not a fault.
    stopping: watch::Sender<bool>,
}

/// Returns an action that aborts the process without running destructors. After a fault, data in memory cannot be trusted, and a
/// destructor might wait for a disk that hangs.
pub fn abort() -> FaultAction {
    Arc::new(|what| {
        tracing::error!("this node cannot go on: {what}");
        // The message is also written directly, so that no log filter hides it.
        let line = format!("quorate: this node cannot go on: {what}\n");
        let _ = LogOutput.write_all(line.as_bytes());
        LogOutput::drain();
        std::process::abort();
    })
}

/// Returns the final log message of a node that stops because its state is damaged. `what` describes the damage.
pub fn stops_for(what: &str) -> String {
    format!("{what}; the next start sets this state aside and restores it")
}
