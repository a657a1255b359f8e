//! The budget from which all requests of a node draw: memory, and turns for heavy work.
//!
//! A request counts what it holds in a [`Share`] of `bodies_bytes_max`. Work that can take long runs in a [`Turn`], outside the async
//! threads. There are only a few turns, so they also bound the memory that such work needs before its result can be counted.
//!
//! No request waits for memory while it has a turn or a part of its response, so requests cannot deadlock. A read whose response does not fit
//! gives everything back, waits in order of arrival ([`Budget::reserve`]), and starts again. Only a download has memory while it waits
//! for its next part: [`Kept`], which never stops a large share that is alone.

use std::future::poll_fn;
use std::num::NonZero;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// Maximum size of a small share, in bytes. Large shares cannot take the last eighth of the memory from small ones.
pub const SMALL_BYTES_MAX: usize = 64 << 10;
/// Minimum length of a large body, in bytes. It is parsed in a turn, and only if the queue of writes has room. On the async threads, a
/// heartbeat can wait behind the bodies of all connections, so a thousand shorter ones must take much less than a lease.
pub const LARGE_BODY_LEN_MIN: usize = 16 << 10;
/// Maximum size of a read that may pass the reads that wait for memory, in bytes.
const PASSING_BYTES_MAX: usize = 1 << 20;

/// The memory and the turns of a node.
#[derive(Debug)]
pub struct Budget {
    max: usize,
    taken: Mutex<Taken>,
    /// Held by the first of the reads that wait for memory.
    queue: tokio::sync::Mutex<()>,
    freed: Notify,
    read_turns: Arc<Semaphore>,
    /// Large bodies have their own turns, so that long reads do not delay writes.
    parse_turns: Arc<Semaphore>,
}

/// The bytes of all small shares, of all large ones, and of all that downloads keep.
#[derive(Debug, Default)]
struct Taken {
    small: usize,
    large: usize,
    kept: usize,
    /// The part of `large` that reads and streams have.
    of_readers: usize,
}

impl Taken {
    fn add(&mut self, share: &Share) {
        self.change(share, |total| total + share.bytes);
    }

    fn remove(&mut self, share: &Share) {
        self.change(share, |total| total - share.bytes);
    }

    /// Changes the totals that include `share`.
    fn change(&mut self, share: &Share, change: impl Fn(usize) -> usize) {
        if share.bytes <= SMALL_BYTES_MAX {
            self.small = change(self.small);
            return;
        }
        self.large = change(self.large);
        if share.is_of_reader {
            self.of_readers = change(self.of_readers);
        }
    }
}

/// The use of memory. Each purpose leaves room for the later ones, whose refusal costs more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The rows and the response of a read.
    Read,
    /// A piece of a watch or a feed.
    Stream,
    /// A request, and what is parsed from it.
    Request,
    /// The result of work that is done, such as the response to a write. It may overdraw the budget, which stops other large requests.
    Finished,
}

impl Purpose {
    /// Returns the total of all large shares up to which a share for this purpose can grow, in a budget of `max` bytes.
    fn ceiling(self, max: usize) -> usize {
        match self {
            Purpose::Read => max / 8 * 5,
            Purpose::Stream => max / 8 * 6,
            Purpose::Request => max / 8 * 7,
            Purpose::Finished => max.saturating_mul(2),
        }
    }
}

impl Budget {
    /// Creates a budget with `max` bytes of memory.
    pub fn new(max: usize) -> Arc<Budget> {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Arc::new(Budget {
            max,
            taken: Mutex::default(),
            queue: tokio::sync::Mutex::default(),
            freed: Notify::new(),
            // Reads also wait for the disk.
            read_turns: Arc::new(Semaphore::new(cores.clamp(4, 8))),
            parse_turns: Arc::new(Semaphore::new(cores.clamp(2, 8))),
        })
    }

    /// Returns the size of the memory, in bytes.
    pub fn bytes_max(&self) -> usize {
        self.max
    }

    /// Creates a share of 0 bytes.
    pub fn share(self: &Arc<Budget>) -> Share {
        Share {
            of: self.clone(),
            bytes: 0,
            is_of_reader: false,
            wanted: None,
        }
    }

    /// Counts `bytes` until the last reference to them is dropped. Returns `None` if they do not fit. Small pieces are not counted,
    /// because they fit into the buffer of a connection.
    pub fn hold(self: &Arc<Budget>, bytes: Bytes, purpose: Purpose) -> Option<Bytes> {
        if bytes.len() <= SMALL_BYTES_MAX {
            return Some(bytes);
        }
        let mut share = self.share();
        share.cover(bytes.len(), purpose).then(|| share.hold(bytes))
    }

    /// Counts `bytes` that a download keeps between its parts. Returns `None` if the downloads would have more than a quarter of the
    /// memory, unless this one is the first. It cannot wait, because the others end only when their clients read.
    pub fn keep(self: &Arc<Budget>, bytes: usize) -> Option<Kept> {
        let mut taken = self.taken.lock();
        if taken.kept > 0 && taken.kept.saturating_add(bytes) > self.max / 4 {
            return None;
        }
        taken.kept += bytes;
        let of = self.clone();
        Some(Kept { of, bytes })
    }

    /// Waits in order of arrival until there are `bytes` for a read. The caller must not have a turn.
    pub async fn reserve(self: &Arc<Budget>, bytes: usize) -> Share {
        let mut share = self.share();
        let _first = self.queue.lock().await;
        while !share.resize(bytes, Purpose::Read) {
            self.freed.notified().await;
        }
        share
    }

    /// Waits in order of arrival for a turn to read. Work that already runs in a turn continues in it.
    pub async fn turn(&self) -> Turn {
        match Turn::current() {
            Some(turn) => turn,
            None => Turn::wait(&self.read_turns).await,
        }
    }

    /// Runs `work`, in a turn if it `is_heavy`. The wait has no deadline, because it serves writes that can no longer be refused.
    pub async fn run_if<T>(&self, is_heavy: bool, work: impl Future<Output = T>) -> T {
        if is_heavy {
            Box::pin(self.turn().await.run(work)).await
        } else {
            work.await
        }
    }

    /// Waits in order of arrival for a turn to parse a large body.
    pub async fn parse_turn(&self) -> Turn {
        Turn::wait(&self.parse_turns).await
    }
}

/// A number of bytes that a [`Budget`] counts until the share is dropped.
#[derive(Debug)]
pub struct Share {
    of: Arc<Budget>,
    bytes: usize,
    /// Set once the share has grown for a read or a stream. Its client decides how long it lasts.
    is_of_reader: bool,
    wanted: Option<usize>,
}

impl Share {
    /// Returns the budget that counts this share.
    pub fn budget(&self) -> &Budget {
        &self.of
    }

    /// Adds `bytes` of a request. If they do not fit, returns `false` and adds nothing.
    pub fn grow(&mut self, bytes: usize) -> bool {
        self.resize(self.bytes.saturating_add(bytes), Purpose::Request)
    }

    /// Makes the share at least `bytes` large. If they do not fit, gives up ([`Share::give_up`]) and returns `false`.
    pub fn cover(&mut self, bytes: usize, purpose: Purpose) -> bool {
        let fits = match purpose {
            _ if bytes <= self.bytes => true,
            Purpose::Read if bytes <= PASSING_BYTES_MAX => self.resize(bytes, Purpose::Stream),
            // Later reads would otherwise starve a large one that waits.
            Purpose::Read if self.of.queue.try_lock().is_err() => false,
            _ => self.resize(bytes, purpose),
        };
        if !fits {
            self.give_up(bytes);
        }
        fits
    }

    /// Frees the share, and records that its work would need `wanted` bytes.
    pub fn give_up(&mut self, wanted: usize) {
        self.shrink_to(0);
        self.wanted = Some(wanted);
    }

    /// Returns the size that did not fit, if the work was given up.
    pub fn wanted(&self) -> Option<usize> {
        self.wanted
    }

    /// Frees all but `bytes`.
    pub fn shrink_to(&mut self, bytes: usize) {
        if bytes >= self.bytes {
            return;
        }
        let mut taken = self.of.taken.lock();
        taken.remove(self);
        self.bytes = bytes;
        taken.add(self);
        drop(taken);
        self.of.freed.notify_one();
    }

    fn resize(&mut self, bytes: usize, purpose: Purpose) -> bool {
        let max = self.of.max;
        let mut taken = self.of.taken.lock();
        taken.remove(self);
        self.is_of_reader |= matches!(purpose, Purpose::Read | Purpose::Stream);
        let (of_readers, of_writers) = (
            taken.of_readers + taken.kept,
            taken.large - taken.of_readers,
        );
        // A read that is alone can exceed its share, and its client can be slow. Writes must not wait for that.
        let (others, is_alone) = match self.is_of_reader {
            true => (of_readers + of_writers, taken.large == 0),
            false => (
                of_readers.min(Purpose::Stream.ceiling(max)) + of_writers,
                of_writers == 0,
            ),
        };
        let fits = if bytes <= SMALL_BYTES_MAX {
            taken.small + bytes + others.min(Purpose::Request.ceiling(max)) <= max
        } else {
            // A request within its own limits must be possible even with a small budget.
            let small_excess = taken.small.saturating_sub(max / 8);
            is_alone || bytes.saturating_add(others + small_excess) <= purpose.ceiling(max)
        };
        if fits {
            self.bytes = bytes;
        }
        taken.add(self);
        fits
    }

    /// Attaches this share to `bytes`, and frees what exceeds their length. The rest is freed when the last reference to the bytes is
    /// dropped. For a response, this happens once it has been sent.
    pub fn hold(mut self, bytes: Bytes) -> Bytes {
        self.shrink_to(bytes.len());
        Bytes::from_owner(Held {
            bytes,
            _share: self,
        })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

/// The bytes that a download keeps between its parts. A [`Budget`] counts them until this is dropped.
#[derive(Debug)]
pub struct Kept {
    of: Arc<Budget>,
    bytes: usize,
}

impl Drop for Kept {
    fn drop(&mut self) {
        self.of.taken.lock().kept -= self.bytes;
        self.of.freed.notify_one();
    }
}

struct Held {
    bytes: Bytes,
    _share: Share,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The permission to do heavy work. It ends when its last clone is dropped.
#[derive(Clone, Debug)]
pub struct Turn {
    _permit: Arc<OwnedSemaphorePermit>,
}

tokio::task_local! {
    static CURRENT: Option<Turn>;
}

impl Turn {
    async fn wait(turns: &Arc<Semaphore>) -> Turn {
        let permit = turns.clone().acquire_owned().await;
        Turn {
            _permit: Arc::new(permit.expect("the semaphore is never closed")),
        }
    }

    /// Returns the turn in which the caller runs, if any.
    pub fn current() -> Option<Turn> {
        CURRENT.try_with(Option::clone).ok().flatten()
    }

    /// Runs `work` without passing the turn of the caller on. Concurrent parts of `work` would all continue in that one turn, so the
    /// turns would no longer bound their threads and their memory.
    pub fn withhold<F: Future>(work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(None, work)
    }

    /// Runs `work`, while the other tasks of this thread continue on another one.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(Some(self.clone()), || block(work))
    }

    /// Runs `work` as [`Turn::enter`] does. It must not wait for a client or for memory.
    pub async fn run<T>(self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        poll_fn(|context| self.enter(|| work.as_mut().poll(context))).await
    }
}

fn block<T>(work: impl FnOnce() -> T) -> T {
    let (mut work, mut result) = (Some(work), None);
    block_dyn(&mut || result = work.take().map(|work| work()));
    result.expect("the work has run once")
}

/// The closure has no type of its own, so that the compiler generates tokio's part once and not for each handler.
fn block_dyn(work: &mut dyn FnMut()) {
    match Handle::current().runtime_flavor() {
        RuntimeFlavor::MultiThread => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Runs `work`, which converts a piece of a stream with this many `bytes`, without delaying other tasks. It needs no turn, because the
/// piece was made in one.
pub fn convert<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    if bytes > SMALL_BYTES_MAX {
        block(work)
    } else {
        work()
    }
}

/// What one request has drawn from the budget.
#[derive(Debug, Default)]
pub struct Drawn {
    /// The body, and what was parsed from it.
    pub request: Option<Share>,
    /// The rows of a read, and then its response.
    pub answer: Option<Share>,
    /// The turn in which the rest of the handler runs.
    pub turn: Option<Turn>,
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    const MIB: usize = 1 << 20;

    fn covered(budget: &Arc<Budget>, bytes: usize, purpose: Purpose) -> Option<Share> {
        let mut share = budget.share();
        share.cover(bytes, purpose).then_some(share)
    }

    #[test]
    fn memory_is_shared_up_to_its_bound_and_given_back() {
        let budget = Budget::new(10);
        let (mut one, mut other) = (budget.share(), budget.share());
        assert!(one.grow(9));
        assert!(!other.grow(2));
        assert!(other.grow(1));
        assert!(!other.grow(1));
        drop(one);
        assert!(other.grow(9));
        drop(other);
        assert!(budget.share().grow(10));
    }

    #[test]
    fn an_answer_keeps_its_share_until_its_last_piece_is_gone() {
        let budget = Budget::new(10);
        let mut share = budget.share();
        assert!(share.grow(4));
        let mut bytes = share.hold(Bytes::from_static(b"abcd"));
        let piece = bytes.split_to(1);
        assert_eq!(piece, "a");
        drop(bytes);
        assert!(!budget.share().grow(7));
        drop(piece);
        assert!(budget.share().grow(10));
    }

    #[test]
    fn each_purpose_leaves_room_for_the_next_and_all_for_small_requests() {
        let budget = Budget::new(80 * MIB);
        let mut held = Vec::new();
        for (purpose, room) in [
            (Purpose::Read, 50),
            (Purpose::Stream, 10),
            (Purpose::Request, 10),
            (Purpose::Finished, 90),
        ] {
            held.push(covered(&budget, room * MIB, purpose).unwrap());
            assert!(covered(&budget, 2 * MIB, purpose).is_none(), "{purpose:?}");
            assert!(budget.share().grow(SMALL_BYTES_MAX), "{purpose:?}");
        }
    }

    #[test]
    fn downloads_keep_a_quarter_and_can_always_read_their_next_part() {
        let budget = Budget::new(80 * MIB);
        let kept = [budget.keep(15 * MIB), budget.keep(5 * MIB)].map(Option::unwrap);
        assert!(budget.keep(1).is_none());
        let read = covered(&budget, 30 * MIB, Purpose::Read).unwrap();
        assert!(covered(&budget, 2 * MIB, Purpose::Read).is_none());
        drop((kept, read));

        let _alone = budget.keep(100 * MIB).unwrap();
        assert!(budget.reserve(2 * MIB).now_or_never().is_some());
    }

    #[test]
    fn a_read_that_exceeds_its_share_leaves_that_of_the_writers() {
        let budget = Budget::new(80 * MIB);
        let _slow = covered(&budget, 79 * MIB, Purpose::Read).unwrap();
        let several = [(); 2].map(|()| covered(&budget, 5 * MIB, Purpose::Request).unwrap());
        assert!(covered(&budget, MIB, Purpose::Request).is_none());
        drop(several);
        assert!(covered(&budget, 30 * MIB, Purpose::Request).is_some());
    }

    #[test]
    fn a_large_read_that_waits_is_not_starved() {
        let budget = Budget::new(80 * MIB);
        let first = covered(&budget, 10 * MIB, Purpose::Read).unwrap();
        let mut waiting = Box::pin(budget.reserve(100 * MIB));
        assert!((&mut waiting).now_or_never().is_none());
        assert!(covered(&budget, 10 * MIB, Purpose::Read).is_none());
        assert!(covered(&budget, MIB, Purpose::Read).is_some());
        drop(first);
        assert!(waiting.now_or_never().is_some());
    }
}
