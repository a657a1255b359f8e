//! Keeps the connections of a listener from crowding out the other tasks of the node.
//!
//! The runtime runs its tasks in the order in which they were woken. In a flood, thousands of connections are ready at any time, and each
//! step of a heartbeat would wait for all of them. The followers would then elect another leader, which would fare no better.
//!
//! A [`RunQueue`] therefore lets only a few of its futures be ready at once. The others wait in their order, without costing the runtime
//! anything. No future is polled more often than without the queue.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use futures_util::task::AtomicWaker;
use parking_lot::Mutex;

/// Maximum number of futures of a queue that wait for a thread, for each processor. So many keep the threads busy, and delay another task
/// by a few milliseconds.
const READY_PER_PROCESSOR: usize = 8;

/// Futures that take turns. Clones are the same queue.
#[derive(Clone)]
pub struct RunQueue(Arc<Mutex<Line>>);

struct Line {
    /// Number of further members that may be ready.
    places: usize,
    waiting: VecDeque<Arc<Member>>,
}

impl Default for RunQueue {
    fn default() -> RunQueue {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        RunQueue(Arc::new(Mutex::new(Line {
            places: READY_PER_PROCESSOR * processors,
            waiting: VecDeque::new(),
        })))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Asleep,
    /// It was woken, and is in [`Line::waiting`].
    Waiting,
    /// The runtime will poll it. It has one of the [`Line::places`].
    Ready,
    Ended,
}

/// The waker of a future in the queue.
struct Member {
    queue: RunQueue,
    /// It changes only while the queue is locked.
    stage: Mutex<Stage>,
    /// Wakes the task of the runtime.
    task: AtomicWaker,
}

/// The result of [`RunQueue::run`].
pub struct Queued<F> {
    future: Pin<Box<F>>,
    member: Arc<Member>,
    waker: Waker,
}

impl RunQueue {
    /// Returns `future` as a member of this queue.
    pub fn run<F: Future>(&self, future: F) -> Queued<F> {
        let member = Arc::new(Member {
            queue: self.clone(),
            stage: Mutex::new(Stage::Asleep),
            task: AtomicWaker::new(),
        });
        // The first poll waits too, or a flood of new connections would pass the queue.
        member.wake_by_ref();
        Queued {
            future: Box::pin(future),
            waker: Waker::from(Arc::clone(&member)),
            member,
        }
    }
}

impl Wake for Member {
    fn wake(self: Arc<Member>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Member>) {
        let (mut line, mut stage) = (self.queue.0.lock(), self.stage.lock());
        if *stage != Stage::Asleep {
            return;
        }
        if line.places == 0 {
            *stage = Stage::Waiting;
            line.waiting.push_back(Arc::clone(self));
            return;
        }
        (*stage, line.places) = (Stage::Ready, line.places - 1);
        drop((line, stage));
        self.task.wake();
    }
}

impl Member {
    /// If this member is ready, it goes on to `next_stage`, and the first one that waits takes its place. Returns whether it was ready.
    fn pass_on(&self, next_stage: Stage) -> bool {
        let (mut line, mut stage) = (self.queue.0.lock(), self.stage.lock());
        let is_ready = *stage == Stage::Ready;
        if is_ready || next_stage == Stage::Ended {
            *stage = next_stage;
        }
        drop(stage);
        if !is_ready {
            return false;
        }
        // A member that has ended while it waited is still in the line.
        while let Some(next) = line.waiting.pop_front() {
            if *next.stage.lock() == Stage::Waiting {
                *next.stage.lock() = Stage::Ready;
                drop(line);
                next.task.wake();
                return true;
            }
        }
        line.places += 1;
        true
    }
}

impl<F: Future> Future for Queued<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.get_mut();
        this.member.task.register(context.waker());
        // The place is passed on before the work, so that a long request holds up no others.
        if !this.member.pass_on(Stage::Asleep) {
            return Poll::Pending;
        }
        let context = &mut Context::from_waker(&this.waker);
        this.future.as_mut().poll(context)
    }
}

impl<F> Drop for Queued<F> {
    fn drop(&mut self) {
        self.member.pass_on(Stage::Ended);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures_util::FutureExt;
    use futures_util::future::join_all;
    use tokio::sync::{oneshot, watch};

    use super::*;

    #[tokio::test]
    async fn another_task_waits_only_for_a_few_of_thousands_of_woken_members() {
        const MEMBERS: usize = 4000;
        let (queue, start) = (RunQueue::default(), watch::Sender::new(false));
        let places = queue.0.lock().places;
        let (asleep, done) = (watch::Sender::new(0), Arc::new(AtomicUsize::new(0)));
        let member = |_| {
            let (mut start, asleep, done) = (start.subscribe(), asleep.clone(), done.clone());
            tokio::spawn(queue.run(async move {
                asleep.send_modify(|count| *count += 1);
                start.changed().await.unwrap();
                done.fetch_add(1, Ordering::Relaxed);
            }))
        };
        let members = Vec::from_iter((0..MEMBERS).map(member));
        let mut counted = asleep.subscribe();
        counted.wait_for(|count| *count == MEMBERS).await.unwrap();

        start.send_replace(true);
        let seen = done.clone();
        let heartbeat = tokio::spawn(async move { seen.load(Ordering::Relaxed) });
        assert!(heartbeat.await.unwrap() <= places);
        join_all(members).await;
        assert_eq!(done.load(Ordering::Relaxed), MEMBERS);
    }

    #[test]
    fn a_member_that_is_dropped_at_any_stage_keeps_no_place() {
        let queue = RunQueue::default();
        let places = queue.0.lock().places;
        let (wake, woken) = oneshot::channel::<()>();
        let mut asleep = queue.run(woken);
        assert!((&mut asleep).now_or_never().is_none());
        let mut ready = Vec::from_iter((0..places).map(|_| queue.run(async {})));
        let (waiting, mut last) = (queue.run(async {}), queue.run(async {}));
        assert!((&mut last).now_or_never().is_none(), "no place is free");

        drop((waiting, ready.pop()));
        assert!((&mut last).now_or_never().is_some());
        let late = asleep.waker.clone();
        drop((asleep, wake, ready));
        late.wake();
        let line = queue.0.lock();
        assert_eq!((line.places, line.waiting.len()), (places, 0));
    }
}
