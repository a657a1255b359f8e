//! Joins the calls that arrive while a request is on its way, so that they share the next one.
//!
//! Only the first attempt of a call is shared. If that does not settle the call, it goes on alone, so the rules for repetitions and
//! outcomes need not know of joining.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde_json::value::RawValue;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::timeout_at;

use super::attempt::RawAttempt;

/// Longest time for which a request holds up later calls. A distant or frozen node therefore has several requests at once.
pub(super) const WAIT_MAX: Duration = Duration::from_millis(10);
/// Time for which nothing is joined after a node or a proxy has refused that.
const PAUSE: Duration = Duration::from_secs(60);

/// Forms groups of calls. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(super) struct Joiner(Arc<Mutex<Traffic>>);

#[derive(Debug, Default)]
struct Traffic {
    /// Number of the newest request.
    newest: u64,
    /// Later calls wait for that request until then, unless it has ended.
    busy_until: Option<Instant>,
    /// The group that waits for it.
    open: Option<(mpsc::UnboundedSender<WaitingCall>, Arc<Notify>)>,
    paused_until: Option<Instant>,
}

/// A call in a group.
#[derive(Debug)]
pub(super) struct WaitingCall {
    pub(super) request: Box<RawValue>,
    pub(super) deadline: Instant,
    /// Takes the attempt, or `None` if the call must be sent alone. The next group waits until the last call has dropped the flight,
    /// so the calls that follow these can join it.
    pub(super) answer: oneshot::Sender<(Option<RawAttempt>, Arc<Flight>)>,
}

/// The part that a call has in joining.
pub(super) enum CallPart {
    /// It is sent at once.
    Alone(Option<Flight>),
    /// It has entered a group.
    Follows,
    /// It has opened this group, whose sender it must start.
    Opens(CallGroup),
}

/// A request that holds up later calls until it is dropped.
#[derive(Debug)]
pub(super) struct Flight {
    joiner: Joiner,
    number: u64,
}

/// The calls that wait for a request.
pub(super) struct CallGroup {
    joiner: Joiner,
    calls: mpsc::UnboundedReceiver<WaitingCall>,
    due: Instant,
    ended: Arc<Notify>,
}

impl Joiner {
    /// Decides the way of a call. `call` is not called if it is sent alone.
    pub(super) fn enter(&self, call: impl FnOnce() -> WaitingCall) -> CallPart {
        let (now, mut traffic) = (Instant::now(), self.0.lock());
        if traffic.paused_until.is_some_and(|until| now < until) {
            return CallPart::Alone(None);
        }
        let Some(due) = traffic.busy_until.filter(|until| now < *until) else {
            return CallPart::Alone(Some(self.begin(&mut traffic)));
        };
        let mut call = call();
        if let Some((open, _)) = &traffic.open {
            match open.send(call) {
                Ok(()) => return CallPart::Follows,
                // The runtime of its sender has ended.
                Err(returned) => call = returned.0,
            }
        }
        let ((open, calls), ended) = (mpsc::unbounded_channel(), Arc::<Notify>::default());
        open.send(call).expect("the receiver is here");
        traffic.open = Some((open, ended.clone()));
        CallPart::Opens(CallGroup {
            joiner: self.clone(),
            calls,
            due,
            ended,
        })
    }

    /// Lets all calls go alone for a while.
    pub(super) fn pause(&self) {
        self.0.lock().paused_until = Some(Instant::now() + PAUSE);
    }

    fn begin(&self, traffic: &mut Traffic) -> Flight {
        traffic.newest += 1;
        (traffic.busy_until, traffic.open) = (Some(Instant::now() + WAIT_MAX), None);
        Flight {
            joiner: self.clone(),
            number: traffic.newest,
        }
    }
}

impl CallGroup {
    /// Waits for the earlier request. Returns the calls that were not cancelled meanwhile, and the flight that they share.
    pub(super) async fn close(mut self) -> (Vec<WaitingCall>, Flight) {
        let _ = timeout_at(self.due.into(), self.ended.notified()).await;
        let flight = self.joiner.begin(&mut self.joiner.0.lock());
        let calls = std::iter::from_fn(|| self.calls.try_recv().ok());
        let calls = calls.filter(|call| !call.answer.is_closed());
        (calls.collect(), flight)
    }
}

impl Flight {
    /// Notes that the request has ended. However long it has taken, the calls that follow its own must find each other.
    pub(super) fn land(&self) {
        let mut traffic = self.joiner.0.lock();
        if traffic.newest == self.number {
            traffic.busy_until = Some(Instant::now() + WAIT_MAX);
        }
    }
}

impl Drop for Flight {
    fn drop(&mut self) {
        let mut traffic = self.joiner.0.lock();
        match &traffic.open {
            _ if traffic.newest != self.number => {}
            // The group stays open until its sender runs, so the call that follows this one can still join it.
            Some((_, ended)) => ended.notify_one(),
            None => traffic.busy_until = None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_group_waits_for_the_earlier_request_and_leaves_out_a_cancelled_call() {
        let joiner = Joiner::default();
        let CallPart::Alone(Some(earlier)) = joiner.enter(|| unreachable!()) else {
            panic!("a lone call must go at once");
        };
        // Only the end of the earlier request can then close the group.
        let deadline = Instant::now() + Duration::from_secs(3600);
        joiner.0.lock().busy_until = Some(deadline);
        let enter = |text: &str| {
            let (answer, answered) = oneshot::channel();
            let request = RawValue::from_string(text.to_owned()).unwrap();
            let call = || WaitingCall {
                request,
                deadline,
                answer,
            };
            (joiner.enter(call), answered)
        };
        let (CallPart::Opens(group), cancelled) = enter("1") else {
            panic!("the second call must open a group");
        };
        let _others = [enter("2"), enter("3")];
        drop((cancelled, earlier));
        let (calls, _) = group.close().await;
        let texts = Vec::from_iter(calls.iter().map(|call| call.request.get()));
        assert_eq!(texts, ["2", "3"]);
    }
}
