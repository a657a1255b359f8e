//! The parts of the storage layer that only a simulation uses: watch channels that wake their receivers in a fixed order, and the
//! export of a simulated log.

use std::sync::Arc;

use quorate_machine::Memory;
use tokio::sync::Notify;
use tokio::sync::watch::{self, Ref, error::RecvError};

use super::export::line;
use super::{Kind, LogEntry};

/// The only file in the snapshot of a simulated node. It is no database.
pub const STATE_FILE: &str = "simulated";

/// The sending half of a watch channel.
#[derive(Debug)]
pub struct Sender<T> {
    /// The tokio sender. It is `None` only while this value is being dropped.
    inner: Option<watch::Sender<T>>,
    changed: Arc<Notify>,
}

/// The receiving half of a watch channel.
#[derive(Debug)]
pub struct Receiver<T> {
    inner: watch::Receiver<T>,
    changed: Arc<Notify>,
}

/// Creates a channel with an initial value.
pub fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender::new(value);
    let receiver = sender.subscribe();
    (sender, receiver)
}

impl<T> Sender<T> {
    /// Creates the sender of a channel that has no receivers yet.
    pub fn new(value: T) -> Sender<T> {
        Sender {
            inner: Some(watch::Sender::new(value)),
            changed: Arc::default(),
        }
    }

    fn inner(&self) -> &watch::Sender<T> {
        self.inner.as_ref().expect("it is not dropped")
    }

    /// Creates a receiver that has seen the current value.
    pub fn subscribe(&self) -> Receiver<T> {
        Receiver {
            inner: self.inner().subscribe(),
            changed: self.changed.clone(),
        }
    }

    /// Borrows the current value.
    pub fn borrow(&self) -> Ref<'_, T> {
        self.inner().borrow()
    }

    /// Lets `modify` change the value in place, and notifies the receivers if `modify` returns true. Returns the result of
    /// `modify`.
    pub fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let is_modified = self.inner().send_if_modified(modify);
        if is_modified {
            self.changed.notify_waiters();
        }
        is_modified
    }

    /// Replaces the value, notifies the receivers and returns the old value.
    pub fn send_replace(&self, value: T) -> T {
        let before = self.inner().send_replace(value);
        self.changed.notify_waiters();
        before
    }

    /// Sends a value. If there are no receivers, returns the value as the error. Unlike this method, the `send` method of
    /// tokio returns the value inside an error type.
    pub fn send(&self, value: T) -> Result<(), T> {
        let sent = self.inner().send(value).map_err(|error| error.0);
        self.changed.notify_waiters();
        sent
    }

    /// Waits until all receivers are dropped.
    pub async fn closed(&self) {
        self.inner().closed().await;
    }
}

impl<T: Default> Default for Sender<T> {
    fn default() -> Sender<T> {
        Sender::new(T::default())
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Sender<T> {
        Sender {
            inner: self.inner.clone(),
            changed: self.changed.clone(),
        }
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        self.inner = None;
        self.changed.notify_waiters();
    }
}

impl<T> Receiver<T> {
    /// Borrows the current value without marking it as seen.
    pub fn borrow(&self) -> Ref<'_, T> {
        self.inner.borrow()
    }

    /// Borrows the current value and marks it as seen.
    pub fn borrow_and_update(&mut self) -> Ref<'_, T> {
        self.inner.borrow_and_update()
    }

    /// Waits for a value that this receiver has not seen yet, and marks the value as seen. Fails if the sender is dropped.
    pub async fn changed(&mut self) -> Result<(), RecvError> {
        loop {
            let changed = self.changed.notified();
            if self.inner.borrow().has_changed() {
                self.inner.mark_unchanged();
                return Ok(());
            }
            if self.inner.has_changed().is_err() {
                // Only tokio can create a `RecvError`, so its own method returns the error.
                return self.inner.changed().await;
            }
            changed.await;
        }
    }

    /// Waits until the value satisfies `holds`. Fails if the sender is dropped.
    pub async fn wait_for(
        &mut self,
        mut holds: impl FnMut(&T) -> bool,
    ) -> Result<Ref<'_, T>, RecvError> {
        loop {
            if holds(&self.inner.borrow_and_update()) {
                return Ok(self.inner.borrow());
            }
            self.changed().await?;
        }
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Receiver<T> {
        Receiver {
            inner: self.inner.clone(),
            changed: self.changed.clone(),
        }
    }
}

/// Exports the log of a simulated node as text. `entries` are all entries that the node has applied, and `digest` is the digest
/// of its state.
///
/// # Errors
/// If the entries have other results than those of the node.
pub fn export(entries: &[LogEntry], digest: [u8; 32]) -> Result<String, String> {
    let (mut state, mut text) = (Memory::new(), String::new());
    for entry in entries.iter().filter(|entry| entry.kind == Kind::Commands) {
        for line in line::apply(&mut state, entry).map_err(|fault| fault.to_string())? {
            text += &serde_json::to_string(&line).map_err(|error| error.to_string())?;
            text.push('\n');
        }
    }
    match state.digest() == digest {
        true => Ok(text),
        false => Err("the commands have other results than those of the node".to_owned()),
    }
}
