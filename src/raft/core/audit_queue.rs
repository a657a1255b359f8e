//! The lines that wait for the audit file.
//!
//! An operator needs audited requests to get rid of a node whose disk hangs. Such a request therefore waits for its line only
//! briefly, and all waiting lines together block one thread.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, Semaphore};
use tokio::time::timeout;

use crate::core::blocking;

/// Maximum number of lines that wait.
const WAITING_MAX: usize = 4096;

pub struct AuditQueue {
    places: Arc<Semaphore>,
    /// Held while a line is written.
    file: Arc<Mutex<()>>,
}

impl Default for AuditQueue {
    fn default() -> AuditQueue {
        AuditQueue {
            places: Arc::new(Semaphore::new(WAITING_MAX)),
            file: Arc::default(),
        }
    }
}

impl AuditQueue {
    /// Lets `write` add a line to the file, and waits for that up to `limit`.
    ///
    /// # Errors
    /// If the line is not in the file yet. After a timeout, it is still written once the disk responds.
    pub async fn add(
        &self,
        limit: Duration,
        write: impl FnOnce() -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let place = self.places.clone().try_acquire_owned();
        let place = place.map_err(|_| io::Error::other("too many lines wait for the disk"))?;
        let file = self.file.clone();
        let writing = tokio::spawn(async move {
            let _held = (place, file.lock().await);
            blocking::io(write).await
        });
        timeout(limit, writing).await??
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::mpsc;

    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn a_file_that_hangs_holds_no_caller_and_gets_the_waiting_lines_later() {
        let (queue, written) = (AuditQueue::default(), Arc::new(AtomicUsize::new(0)));
        let limit = Duration::from_millis(10);
        let (release, released) = mpsc::channel();
        let hung = queue.add(limit, move || {
            released
                .recv_timeout(Duration::from_secs(100))
                .map_err(io::Error::other)
        });
        assert_eq!(hung.await.unwrap_err().kind(), io::ErrorKind::TimedOut);
        let lines = (0..WAITING_MAX).map(|_| {
            let written = written.clone();
            queue.add(limit, move || {
                written.fetch_add(1, Ordering::SeqCst);
                Ok(())
            })
        });
        assert!(join_all(lines).await.iter().all(Result::is_err));
        assert_eq!(written.load(Ordering::SeqCst), 0);

        release.send(()).unwrap();
        let all = u32::try_from(WAITING_MAX).unwrap();
        drop(queue.places.acquire_many(all).await.unwrap());
        assert_eq!(written.load(Ordering::SeqCst), WAITING_MAX - 1);
    }
}
