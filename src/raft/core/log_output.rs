//! The standard error of a node, written by a thread of its own.
//!
//! A file on a disk that hangs, or a pipe that nobody reads, blocks every thread that writes to it.
//! Such a thread may be the one that must hand over the leadership or end the process. All threads
//! therefore only queue their lines, and lines that the queue or the output refuses are counted and lost.

use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

/// Maximum number of lines that wait for the output.
const QUEUED_MAX: usize = 4096;
/// Maximum time for which the end of the process waits for its last lines.
const FLUSH_MAX: Duration = Duration::from_secs(1);

static OUTPUT: OnceLock<Output> = OnceLock::new();

/// Writes to standard error. Once [`LogOutput::detach`] was called, a write never blocks. Each
/// write must be a whole line.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct LogOutput;

impl LogOutput {
    /// Starts the thread that writes all later lines of this process.
    ///
    /// # Errors
    /// If the thread cannot be created.
    pub fn detach() -> io::Result<()> {
        let output = Output::start(io::stderr())?;
        OUTPUT.get_or_init(|| output);
        Ok(())
    }

    /// Returns the number of lines that were lost.
    pub fn lost_lines() -> u64 {
        OUTPUT.get().map_or(0, Output::lost_lines)
    }

    /// Waits until all queued lines are written, but not long. Returns whether they are.
    pub fn drain() -> bool {
        OUTPUT.get().is_none_or(|output| output.drain(FLUSH_MAX))
    }
}

impl Write for LogOutput {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match OUTPUT.get() {
            Some(output) => output.queue(line),
            None => io::stderr().write_all(line)?,
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

enum Message {
    Line(Vec<u8>),
    /// Is answered once all earlier lines are written.
    Mark(SyncSender<()>),
}

struct Output {
    messages: SyncSender<Message>,
    lost: Arc<AtomicU64>,
}

impl Output {
    fn start(target: impl Write + Send + 'static) -> io::Result<Output> {
        let (messages, queued) = sync_channel(QUEUED_MAX);
        let thread = thread::Builder::new().name("quorate-stderr".to_owned());
        let lost = Arc::new(AtomicU64::new(0));
        let refused = lost.clone();
        thread.spawn(move || write_all(queued, target, &refused))?;
        Ok(Output { messages, lost })
    }

    fn queue(&self, line: &[u8]) {
        let message = Message::Line(line.to_vec());
        if self.messages.try_send(message).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn lost_lines(&self) -> u64 {
        self.lost.load(Ordering::Relaxed)
    }

    fn drain(&self, limit: Duration) -> bool {
        let (mark, reached) = sync_channel(1);
        self.messages.try_send(Message::Mark(mark)).is_ok() && reached.recv_timeout(limit).is_ok()
    }
}

fn write_all(messages: Receiver<Message>, mut target: impl Write, lost: &AtomicU64) {
    for message in messages {
        match message {
            Message::Line(line) => {
                if target.write_all(&line).is_err() {
                    lost.fetch_add(1, Ordering::Relaxed);
                }
            }
            // An error means that the caller no longer waits.
            Message::Mark(reached) => drop(reached.send(())),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, pipe};

    use super::*;

    #[test]
    fn an_output_that_hangs_blocks_no_caller_and_each_line_is_written_or_counted() {
        let (reader, writer) = pipe().unwrap();
        let output = Output::start(writer).unwrap();
        let (line, count) = (format!("{:1023}\n", ""), 2 * QUEUED_MAX);
        for _ in 0..count {
            output.queue(line.as_bytes());
        }
        assert!(!output.drain(Duration::from_millis(10)));
        let lost = usize::try_from(output.lost_lines()).unwrap();
        assert!(lost > 0);
        drop(output);
        assert_eq!(BufReader::new(reader).lines().count(), count - lost);
    }

    #[test]
    fn a_line_that_the_output_refuses_is_counted() {
        let room_for_one_line = io::Cursor::new([0; 5]);
        let output = Output::start(room_for_one_line).unwrap();
        for _ in 0..3 {
            output.queue(b"line\n");
        }
        assert!(output.drain(Duration::from_secs(100)));
        assert_eq!(output.lost_lines(), 2);
    }
}
