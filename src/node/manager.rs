//! Tells systemd when the start is over, what the node does, and that it is not frozen. Without a service manager, nothing is sent.
//!
//! A manager that does not read its socket blocks the sender, so a separate thread sends all messages.

use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Duration;

use anyhow::Context;
use sd_notify::NotifyState;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

/// Time after which a start counts as over, whatever it waits for. The boot of the host waits for the start, and a restart would
/// only wait for the same disk or snapshot again. A start that fails at once still fails `systemctl start`.
const START_MAX: Duration = Duration::from_secs(3);

/// Number of signs of life within the time of the watchdog. With the usual two, a node would only have half of that time.
const SIGNS_OF_LIFE: u32 = 20;

/// The service manager of this process. Clones share the thread, which ends with the last one.
#[derive(Clone)]
pub(super) struct Manager(Sender<String>);

impl Manager {
    /// Starts the thread.
    pub(super) fn connect() -> anyhow::Result<Manager> {
        let (sender, messages) = channel::<String>();
        let send_all = move || {
            let mut has_failed = false;
            for message in messages {
                let sent = sd_notify::notify(&[NotifyState::Custom(&message)]);
                if let (Err(error), false) = (&sent, has_failed) {
                    tracing::warn!(%error, "cannot notify the service manager");
                }
                has_failed = sent.is_err();
            }
        };
        let thread = thread::Builder::new().name("quorate-notify".to_owned());
        thread.spawn(send_all).context("cannot start threads")?;
        Ok(Manager(sender))
    }

    pub(super) fn tell(&self, state: &NotifyState<'_>) {
        // A second line would be read as another message. The thread runs as long as this sender exists.
        let _ = self.0.send(state.to_string().replace('\n', " "));
    }

    /// Shows each stage of the start, until the sender of `stages` is dropped. [`START_MAX`] counts from the first change, because
    /// the waits before it are short, and their failures are the most frequent mistakes.
    pub(super) async fn follow_start(self, mut stages: watch::Receiver<&'static str>) {
        let (mut deadline, mut is_over) = (None, false);
        loop {
            let late = sleep_until(deadline.unwrap_or_else(Instant::now));
            tokio::select! {
                changed = stages.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    deadline.get_or_insert(Instant::now() + START_MAX);
                    self.tell(&NotifyState::Status(&format!("starts: {}", *stages.borrow())));
                }
                () = late, if deadline.is_some() && !is_over => {
                    is_over = true;
                    self.tell(&NotifyState::Ready);
                }
            }
            if is_over {
                tracing::info!("this node still starts: {}", *stages.borrow());
            }
        }
    }

    /// Shows `summary` in `systemctl status`.
    pub(super) async fn follow_summary(self, mut summary: watch::Receiver<String>) {
        while summary.changed().await.is_ok() {
            self.tell(&NotifyState::Status(&summary.borrow()));
        }
    }

    /// Sends signs of life if the manager has a watchdog. They prove only that the threads for requests still get to new work. This
    /// task takes no lock of the node, because a disk or a snapshot can hold one for long, and a restart would not help then.
    pub(super) async fn feed_watchdog(self) {
        let Some(limit) = sd_notify::watchdog_enabled() else {
            return;
        };
        loop {
            self.tell(&NotifyState::Watchdog);
            sleep(limit / SIGNS_OF_LIFE).await;
        }
    }
}
