//! Condenses the events of a simulation into one hash. Two runs of a seed are the same if their hashes are.

use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

/// Records every event in order. Clones share the record.
#[derive(Clone, Debug, Default)]
pub(crate) struct Trace(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    hasher: blake3::Hasher,
    events: u64,
    /// File to which each event is written as a line for people.
    lines: Option<std::io::BufWriter<std::fs::File>>,
}

impl Trace {
    /// Creates a trace. Events are also written to the file `path`, if there is one.
    pub(crate) fn new(path: Option<&Path>) -> std::io::Result<Trace> {
        let file = path.map(std::fs::File::create).transpose()?;
        let inner = Inner {
            lines: file.map(std::io::BufWriter::new),
            ..Inner::default()
        };
        Ok(Trace(Arc::new(Mutex::new(inner))))
    }

    /// Records the event `what`. The `numbers` tell it apart from others of its kind.
    pub(crate) fn note(&self, what: &str, numbers: &[u64]) {
        let mut inner = self.lock();
        inner.events += 1;
        inner.hasher.update(what.as_bytes());
        for number in numbers {
            inner.hasher.update(&number.to_le_bytes());
        }
        if let Some(lines) = &mut inner.lines {
            writeln!(lines, "{what} {numbers:?}").expect("the trace can be written");
        }
    }

    /// Returns the number of events and the hash of all of them.
    pub(crate) fn told(&self) -> (u64, String) {
        let inner = self.lock();
        (inner.events, inner.hasher.finalize().to_hex().to_string())
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("nobody panics holding it")
    }
}
