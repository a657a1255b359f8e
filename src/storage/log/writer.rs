//! The writer of the log. It takes all queued operations, writes and syncs them, and notifies the waiting callers.
//!
//! In a node, one thread runs the writer, and another thread runs the background work on the directory of the log ([`Chores`]). A
//! simulation has no such threads and calls [`LogWriter::step`] itself.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use std::{io, thread};

use quorate_machine::mutants::{self, Mutant};

use super::disk::Disk;
use super::shape::Op;
use super::shared::{QueuedWork, Shared, Wake};
use super::wal::{Chores, Next, Wal, WrittenGroup};
use crate::clock::now;
use crate::crash;

/// The writer of one log.
pub struct LogWriter<D: Disk> {
    wal: Wal<D>,
    shared: Arc<Shared>,
    chores: Option<ChoreThread<D>>,
    /// Operations that were taken from the queue but are not written yet.
    begun: Option<QueuedWork>,
    mark_synced: Instant,
    mark_sync: Duration,
}

impl<D: Disk> LogWriter<D> {
    pub(super) fn new(wal: Wal<D>, shared: Arc<Shared>) -> LogWriter<D> {
        LogWriter {
            mark_sync: wal.options.mark_sync,
            wal,
            shared,
            chores: None,
            begun: None,
            mark_synced: now(),
        }
    }

    /// Writes all queued operations and notifies the waiting callers. Afterwards, starts the background work that is due, or runs
    /// it if there is no thread for it.
    ///
    /// # Errors
    /// If the log fails now or has failed before. All waiting callers get the error, and nothing more is written.
    pub fn step(&mut self) -> io::Result<()> {
        self.begin();
        // These pauses simulate a slow disk, so that a power cut loses more than one write. A lost
        // entry needs the longer one, which must outlast the cuts of several disks.
        if mutants::on(Mutant::AckBeforeSync) {
            thread::sleep(Duration::from_millis(200));
        } else if mutants::on(Mutant::VoteNotSynced) {
            thread::sleep(Duration::from_millis(20));
        }
        self.end()
    }

    /// Takes all queued operations. This is the first half of [`LogWriter::step`], for simulations where a write takes time.
    pub fn begin(&mut self) {
        assert!(
            self.begun.is_none(),
            "the operations that were taken are written before further ones are taken"
        );
        self.begun = Some(self.take());
    }

    /// Writes the operations that [`LogWriter::begin`] took, and notifies the waiting callers. This is the second half of
    /// [`LogWriter::step`].
    ///
    /// # Errors
    /// The same as for [`LogWriter::step`].
    pub fn end(&mut self) -> io::Result<()> {
        if let Some(batch) = self.begun.take() {
            let result = self.write(&batch);
            self.finish(batch, result)?;
        }
        self.do_chores()
    }

    /// Simulates that the process is killed during a write. Writes the operations that [`LogWriter::begin`] took, as far as the
    /// disk accepts them, and notifies no caller. Returns whether a write had begun.
    pub fn tear(&mut self) -> bool {
        let torn = self.begun.take().map(|batch| self.write(&batch));
        torn.is_some()
    }

    /// Returns whether [`LogWriter::step`] has something to write now. This is the case if an operation must be written
    /// immediately, or if an operation without a waiting caller has been queued long enough.
    pub fn is_due(&self) -> bool {
        self.shared.is_due(self.mark_sync)
    }

    /// Returns whether [`LogWriter::sync_mark`] is due.
    pub fn is_mark_due(&self) -> bool {
        self.wal.mark.is_dirty() && now() - self.mark_synced >= self.mark_sync
    }

    /// Syncs the sync mark. The interval between two syncs is
    /// [`mark_sync`](super::shape::LogOptions::mark_sync).
    ///
    /// # Errors
    /// If the log has failed.
    pub fn sync_mark(&mut self) -> io::Result<()> {
        self.mark_synced = now();
        let result = self.wal.persist_mark();
        self.shared.note_sync();
        self.checked(result)
    }

    /// Takes all queued operations and the callers that wait for them. This is the first part of [`LogWriter::step`]. Because
    /// both are taken together, a caller is never notified before its own operation is synced.
    pub(super) fn take(&mut self) -> QueuedWork {
        self.shared.take()
    }

    /// Writes the operations of `batch`. This is the second part of [`LogWriter::step`].
    pub(super) fn write(&mut self, batch: &QueuedWork) -> io::Result<WrittenGroup> {
        if batch.ops.iter().any(|op| matches!(op, Op::Vote(_))) {
            crash::at("vote:asked");
        }
        if batch.is_probe && batch.ops.is_empty() {
            self.wal.renew_mark()?;
        }
        if batch.begins_segment {
            self.wal.begin_segment()?;
        }
        let began = now();
        let written = self.wal.write_group(&batch.ops);
        if !batch.ops.is_empty() {
            self.shared.writes.record(now() - began);
        }
        written
    }

    /// Notifies the waiting callers of the result. This is the third part of [`LogWriter::step`].
    pub(super) fn finish(
        &mut self,
        batch: QueuedWork,
        result: io::Result<WrittenGroup>,
    ) -> io::Result<()> {
        match result {
            Ok(written) => {
                // This comes first, so that a caller that is notified finds its entries in `Log::flushed`.
                self.shared.complete(&batch, written);
                for done in batch.waiting {
                    done(Ok(()));
                }
                Ok(())
            }
            Err(error) => {
                self.shared.fail(&error, batch.waiting);
                Err(error)
            }
        }
    }

    /// If `result` is an error, marks the log as failed and notifies the waiting callers.
    fn checked<T>(&mut self, result: io::Result<T>) -> io::Result<T> {
        if let Err(error) = &result {
            self.shared.fail(error, Vec::new());
        }
        result
    }

    fn do_chores(&mut self) -> io::Result<()> {
        let result = match &self.chores {
            Some(thread) => {
                let mut finished = thread.finished.try_iter();
                let result = finished.try_for_each(|result| self.wal.chores_done(result));
                if let (Some(chores), Some(todo)) = (self.wal.take_chores(), &thread.todo) {
                    // If the other thread has ended, no segments are prepared in advance, and the writer creates each segment
                    // itself.
                    let _ = todo.send(chores);
                }
                result
            }
            None => match self.wal.take_chores() {
                Some(chores) => self.wal.chores_done(chores.run()),
                None => Ok(()),
            },
        };
        self.checked(result)
    }

    /// Runs the writer on a thread of its own until the log is closed or fails.
    pub(super) fn spawn(mut self) -> io::Result<JoinHandle<()>> {
        self.chores = Some(ChoreThread::spawn()?);
        let shared = self.shared.clone();
        let main = move || {
            let ended = catch_unwind(AssertUnwindSafe(|| self.run()));
            if ended.is_err() {
                // The waiting callers get an error. Otherwise they would wait forever for a writer that has ended.
                let error = io::Error::other("the log's writer panicked");
                shared.fail(&error, Vec::new());
            }
        };
        thread::Builder::new()
            .name("quorate-log".to_owned())
            .spawn(main)
    }

    fn run(mut self) {
        let result = self.run_until_closed();
        self.chores = None;
        match result {
            Ok(()) => {
                let result = self.wal.close();
                if let Err(error) = result {
                    tracing::warn!(%error, "cannot close the log cleanly");
                }
            }
            // A failed log must not be marked as clean. Its tail may exist only in the page cache, so the next start must
            // rewrite it.
            Err(error) => tracing::error!(%error, "the log failed"),
        }
    }

    fn run_until_closed(&mut self) -> io::Result<()> {
        loop {
            let dirty = self.wal.mark.is_dirty();
            let mark_due = dirty.then(|| self.mark_synced + self.mark_sync);
            match self.shared.wait(mark_due, self.mark_sync) {
                Wake::Work => self.step()?,
                Wake::Idle => {
                    self.step()?;
                    self.sync_mark()?;
                }
                Wake::Stop => return self.step(),
            }
            // Under constant load, the writer never wakes as idle, and the sync mark on the disk would fall behind without
            // limit.
            if self.is_mark_due() {
                self.sync_mark()?;
            }
        }
    }
}

/// The thread that runs the background work on the directory, so that the writer need not wait for it.
struct ChoreThread<D: Disk> {
    todo: Option<mpsc::Sender<Chores<D>>>,
    finished: mpsc::Receiver<io::Result<Option<Next>>>,
    thread: Option<JoinHandle<()>>,
}

impl<D: Disk> ChoreThread<D> {
    fn spawn() -> io::Result<ChoreThread<D>> {
        let (todo, inbox) = mpsc::channel::<Chores<D>>();
        let (outbox, finished) = mpsc::channel();
        let main = move || {
            for chores in inbox {
                if outbox.send(chores.run()).is_err() {
                    return;
                }
            }
        };
        let thread = thread::Builder::new()
            .name("quorate-log-aux".to_owned())
            .spawn(main)?;
        Ok(ChoreThread {
            todo: Some(todo),
            finished,
            thread: Some(thread),
        })
    }
}

impl<D: Disk> Drop for ChoreThread<D> {
    /// Waits until the thread has ended. Otherwise, the thread could still change the directory after the log has been opened
    /// again.
    fn drop(&mut self) {
        self.todo = None;
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread that prepares the log's segments panicked");
        }
    }
}
