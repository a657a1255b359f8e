//! A folder to which the operator has moved period files. It may be on a server that hangs.
//!
//! A thread cannot leave a system call that hangs. Readers have only a few threads, which all other
//! reads need too. Each folder therefore has threads of its own, and a reader waits for them only
//! briefly. While an access is overdue, further ones fail at once.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

/// Number of accesses to one folder at a time.
const THREADS: usize = 4;
/// Maximum time for which a reader waits. The access goes on, so a retry may find the data in a cache.
const WAIT_MAX: Duration = Duration::from_secs(2);

type Job = Box<dyn FnOnce() + Send>;

#[derive(Debug)]
pub struct OtherFolder {
    pub path: PathBuf,
    jobs: Sender<Job>,
    wait_max: Duration,
    /// A token of each access whose reader has given up. It is alive until the access ends.
    overdue: Mutex<Vec<Weak<()>>>,
}

impl OtherFolder {
    /// Starts the threads for the folder at `path`. They end after this value is dropped.
    pub fn new(path: PathBuf) -> OtherFolder {
        let (jobs, queued) = mpsc::channel();
        let queued = Arc::new(Mutex::new(queued));
        for _ in 0..THREADS {
            let (thread, queued) = (thread::Builder::new(), queued.clone());
            let thread = thread.name("quorate-periods".to_owned());
            if let Err(error) = thread.spawn(move || work(&queued)) {
                tracing::warn!("cannot start a thread for {}: {error}", path.display());
            }
        }
        OtherFolder {
            path,
            jobs,
            wait_max: WAIT_MAX,
            overdue: Mutex::default(),
        }
    }

    /// Runs `access` with the path of the folder.
    ///
    /// # Errors
    /// If `access` fails, or the folder does not respond in time.
    pub fn access<T: Send + 'static>(
        &self,
        access: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let hangs = || {
            let what = format!("the folder {} does not respond", self.path.display());
            io::Error::new(io::ErrorKind::TimedOut, what)
        };
        let mut overdue = self.overdue.lock();
        overdue.retain(|token| token.strong_count() > 0);
        if !overdue.is_empty() {
            return Err(hangs());
        }
        drop(overdue);
        let (path, token, (result, finished)) = (self.path.clone(), Arc::new(()), mpsc::channel());
        let running = Arc::downgrade(&token);
        let job = move || {
            // An error means that the reader has given up.
            let _ = result.send(access(&path));
            drop(token);
        };
        self.jobs.send(Box::new(job)).map_err(|_| hangs())?;
        finished.recv_timeout(self.wait_max).unwrap_or_else(|_| {
            self.overdue.lock().push(running);
            Err(hangs())
        })
    }
}

fn work(queued: &Mutex<Receiver<Job>>) {
    loop {
        // The lock is released before the job runs.
        let Ok(job) = queued.lock().recv() else {
            return;
        };
        job();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_that_hangs_fails_its_readers_until_it_responds_again() {
        let mut folder = OtherFolder::new("archive".into());
        folder.wait_max = Duration::from_millis(10);
        let (release, released) = mpsc::channel::<()>();
        let hung = folder.access(move |_| Ok(released.recv().is_ok()));
        assert_eq!(hung.unwrap_err().kind(), io::ErrorKind::TimedOut);
        // Free threads could serve this access, but they would soon hang as well.
        folder.wait_max = Duration::from_secs(100);
        let refused = folder.access(|_| Ok(())).unwrap_err();
        assert_eq!(refused.to_string(), "the folder archive does not respond");
        drop(release);
        while folder.access(|_| Ok(())).is_err() {
            thread::yield_now();
        }
    }
}
