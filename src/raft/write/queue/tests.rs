use crate::write::queue::*;

fn queue(commands: usize, bytes: usize) -> Arc<Queue> {
    Queue::new(Limits {
        commands,
        bytes,
        wait: Duration::from_secs(1),
        wait_commands: 0,
        wait_bytes: bytes / 2,
    })
}

fn later() -> Instant {
    Instant::now() + Duration::from_secs(60)
}

fn overloaded(result: Result<Ticket, WriteError>) -> String {
    match result {
        Err(WriteError::Overloaded { limit }) => limit,
        Err(other) => panic!("expected overloaded, got {other:?}"),
        Ok(_) => panic!("expected overloaded, was taken in"),
    }
}

#[test]
fn commands_are_accepted_up_to_the_limits_of_the_queue() {
    let queue = queue(3, 1000);
    let tickets: Vec<_> = (0..3)
        .map(|_| queue.enter(vec![], 1, later()).unwrap())
        .collect();
    let limit = overloaded(queue.enter(vec![], 1, later()));
    assert!(limit.contains("queue_commands_max is 3"), "{limit}");
    let limit = overloaded(self::queue(3, 10).enter(vec![], 11, later()));
    assert!(limit.contains("queue_bytes_max is 10"), "{limit}");
    drop(tickets);
    assert_eq!(queue.pending(), 0);
    queue.enter(vec![], 1, later()).unwrap();
}

#[test]
fn a_command_that_was_handed_over_counts_until_it_has_its_answer() {
    let queue = queue(1, 10);
    let ticket = queue.enter(vec![], 1, later()).unwrap();
    let mut taken = queue.take(10, 10);
    drop(ticket);
    overloaded(queue.enter(vec![], 1, later()));
    queue.finish(taken.remove(0), Err(WriteError::Expired));
    queue.enter(vec![], 1, later()).unwrap();
}

#[test]
fn a_command_that_was_handed_over_is_awaited_while_a_caller_waits() {
    let queue = queue(10, 10);
    assert!(!queue.is_awaited());
    let [answered, given_up] = [(); 2].map(|()| queue.enter(vec![], 1, later()).unwrap());
    let mut taken = queue.take(10, 10);
    assert!(queue.is_awaited());
    queue.finish(taken.remove(0), Err(WriteError::Expired));
    drop(answered);
    assert!(queue.is_awaited(), "the other caller waits");
    drop(given_up);
    assert!(!queue.is_awaited());
    assert_eq!(queue.pending(), 1, "its fate is as open as before");
}

#[test]
fn a_command_is_withdrawn_or_handed_over_but_never_both() {
    let queue = queue(10, 100);
    let (first, second) = (
        queue.enter(vec![1], 1, later()).unwrap(),
        queue.enter(vec![2], 1, later()).unwrap(),
    );
    assert!(first.withdraw());
    assert!(!first.withdraw());
    let taken = queue.take(10, 10);
    assert_eq!(taken.len(), 1);
    assert_eq!(taken[0].bytes, [2]);
    assert!(!second.withdraw());
}

#[test]
fn a_batch_holds_what_fits_and_at_least_one_command() {
    let queue = queue(10, 100);
    let _tickets: Vec<_> = [20, 4, 4, 4]
        .map(|weight| queue.enter(vec![], weight, later()).unwrap())
        .into();
    assert_eq!(
        queue.take(10, 8).len(),
        1,
        "one command may exceed the bound"
    );
    assert_eq!(queue.take(10, 8).len(), 2);
    assert_eq!(
        queue.backlog(),
        Backlog {
            commands: 1,
            bytes: 4
        }
    );
    assert_eq!(queue.take(10, 8).len(), 1);
    assert_eq!(queue.take(10, 8).len(), 0);
    let _tickets: Vec<_> = [4, 4, 4]
        .map(|weight| queue.enter(vec![], weight, later()).unwrap())
        .into();
    assert_eq!(queue.take(2, 100).len(), 2);
}

#[test]
fn a_batch_is_never_more_than_an_entry_may_have() {
    let commands = 9;
    let queue = queue(commands, usize::MAX);
    let _tickets: Vec<_> = (0..commands)
        .map(|_| queue.enter(vec![], 1 << 20, later()).unwrap())
        .collect();
    let options = Options {
        batch_bytes_max: 8 << 20,
        ..Options::default()
    };
    let taken = queue.take(commands, full_bytes(&options));
    let bytes: usize = taken.iter().map(|waiting| waiting.weight).sum();
    assert!(entry::HEADER_LEN + bytes <= entry::ENTRY_LEN_MAX, "{bytes}");
    assert_eq!(taken.len(), 3, "and no less than fits");
}

#[test]
fn waiting_and_new_commands_are_refused_separately() {
    let queue = queue(10, 100);
    let mut ticket = queue.enter(vec![], 1, later()).unwrap();
    queue.refuse_waiting("the disk hangs");
    let not_ready = |refused: WriteError| matches!(refused, WriteError::NotReady(_));
    assert!(ticket.answer.try_recv().unwrap().is_err_and(not_ready));
    assert_eq!(queue.pending(), 0);
    let _waiting = queue.enter(vec![], 1, later()).unwrap();
    queue.close("this node stops");
    assert_eq!(queue.pending(), 1);
    assert!(queue.enter(vec![], 1, later()).is_err_and(not_ready));
}

#[test]
fn a_command_that_would_wait_beyond_its_deadline_is_refused_at_once() {
    let queue = queue(10, 100);
    // The queue is empty, so a write is accepted however little time it has left.
    let first = queue.enter(vec![], 1, Instant::now()).unwrap();
    // The first write has waited for a second. A new one must have more than that left.
    let (second, now) = (
        Duration::from_secs(1),
        Instant::now() + Duration::from_secs(1),
    );
    let check = |left| queue.inner.lock().check(queue.limits, 1, now + left, now);
    let refused = check(second).unwrap_err().to_string();
    assert!(refused.contains("before they are proposed"), "{refused}");
    assert!(check(second * 60).is_ok());
    let _second = queue.enter(vec![], 1, later()).unwrap();
    drop(first);
    assert!(queue.check(1000, later()).is_err());
    assert!(self::queue(10, 100).check(1000, Instant::now()).is_ok());
}
#[test]
fn while_much_waits_long_for_its_answer_nothing_more_is_taken_in() {
    let queue = queue(10, 100);
    let (begun, later_by) = (Instant::now(), Duration::from_secs(60));
    let at = |ms| {
        let now = begun + Duration::from_millis(ms);
        let check = queue
            .inner
            .lock()
            .check(queue.limits, 1, now + later_by, now);
        check.map_err(|error| error.to_string())
    };
    let _first = queue.enter(vec![], 50, later()).unwrap();
    let mut taken = queue.take(1, 100);
    assert!(at(5000).is_ok(), "it is not much");
    let _second = queue.enter(vec![], 1, later()).unwrap();
    assert!(at(500).is_ok(), "it is not long");
    let refused = at(5000).unwrap_err();
    assert!(refused.contains("queue_wait_max is 1000 ms"), "{refused}");
    queue.finish(taken.remove(0), Err(WriteError::Expired));
    assert!(at(5000).is_ok(), "it has its answer");
    let _third = queue.enter(vec![], 50, later()).unwrap();
    assert!(
        at(5000).is_err(),
        "not yet handed over, it waits all the same"
    );
}

#[tokio::test]
async fn large_commands_take_turns_while_the_queue_is_long() {
    use futures_util::FutureExt;
    let queue = queue(10, 1600);
    let turn = || Box::pin(queue.wait_for_turn(200, later()));
    assert!(matches!(turn().now_or_never(), Some(Ok(()))));
    let _answered = queue.enter(vec![], 101, later()).unwrap();
    let (mut first, mut second) = (turn(), turn());
    assert!((&mut first).now_or_never().is_none());
    assert!((&mut second).now_or_never().is_none());
    queue.finish(queue.take(1, 1).remove(0), Err(WriteError::Expired));
    assert!((&mut second).now_or_never().is_none(), "it came later");
    assert!(matches!(first.now_or_never(), Some(Ok(()))));
    let withdrawn = queue.enter(vec![], 200, later()).unwrap();
    assert!((&mut second).now_or_never().is_none());
    drop(withdrawn);
    assert!(matches!(second.now_or_never(), Some(Ok(()))));
}

#[tokio::test]
async fn a_queue_of_few_bytes_is_long_if_the_state_needs_long_for_them() {
    use futures_util::FutureExt;
    const BATCH: usize = 1 << 20;
    let queue = queue(100, 100 * BATCH);
    let turn = || Box::pin(queue.wait_for_turn(BATCH, later()));
    // The estimate is from the future, so that it cannot expire on a slow machine.
    let start = later();
    queue.note_applied(BATCH, start..start + Duration::from_millis(200));
    let _first = queue.enter(vec![], BATCH, later()).unwrap();
    assert!(matches!(turn().now_or_never(), Some(Ok(()))));
    let second = queue.enter(vec![], BATCH, later()).unwrap();
    let mut third = turn();
    assert!((&mut third).now_or_never().is_none());
    let why = queue.inner.lock().why_long(queue.limits, start).unwrap();
    assert!(why.contains("about 400 ms"), "{why}");
    assert!(why.contains("queue_wait_max is 1000 ms"), "{why}");
    assert!(queue.enter(vec![], 1, later()).is_ok(), "it needs no turn");
    drop(second);
    assert!(matches!(third.now_or_never(), Some(Ok(()))));
}

#[tokio::test]
async fn a_large_command_whose_turn_does_not_come_is_refused() {
    let queue = queue(10, 1600);
    let taken = queue.enter(vec![], 101, later()).unwrap();
    let _unanswered = queue.take(1, 1);
    let soon = Instant::now() + Duration::from_millis(20);
    let refused = queue.wait_for_turn(200, soon).await;
    let limit = overloaded(refused.map(|()| taken));
    assert!(limit.contains("queue_bytes_max is 1600"), "{limit}");
}

#[tokio::test]
async fn callers_that_wait_for_a_turn_are_limited_like_the_queue() {
    use futures_util::FutureExt;
    for (weight, fit) in [(1, 10), (400, 4)] {
        let queue = queue(10, 1600);
        let _long = queue.enter(vec![], 101, later()).unwrap();
        let turn = || Box::pin(queue.wait_for_turn(weight, later()));
        let mut waiting: Vec<_> = (0..fit).map(|_| turn()).collect();
        assert!(waiting.iter_mut().all(|turn| turn.now_or_never().is_none()));
        let refused = turn().now_or_never();
        assert!(matches!(refused, Some(Err(WriteError::Overloaded { .. }))));
        waiting.pop();
        assert!(turn().now_or_never().is_none());
    }
}

#[test]
fn four_large_commands_may_wait_for_any_time() {
    let queue = Queue::new(Limits::from(&Options::default()));
    let check = || {
        let now = Instant::now() + Duration::from_secs(5);
        queue.inner.lock().check(queue.limits, 1, later(), now)
    };
    let mut tickets = Vec::new();
    for _ in 0..4 {
        check().unwrap();
        tickets.push(queue.enter(vec![], 1 << 20, later()).unwrap());
    }
    let refused = check().unwrap_err().to_string();
    assert!(refused.contains("queue_wait_max"), "{refused}");
}

#[test]
fn a_slow_state_gets_only_the_commands_that_it_can_apply_in_time() {
    const BATCH: usize = 1 << 20;
    let (queue, start) = (queue(100, 100 * BATCH), Instant::now());
    let accepted = || {
        let tickets = (0..20).map_while(|_| queue.enter(vec![], BATCH, later()).ok());
        Vec::from_iter(tickets).len()
    };
    // All entries are committed at the start, and then applied one after the other.
    let mut end = start;
    let mut apply = |seconds| {
        end += Duration::from_secs(seconds);
        queue.note_applied(BATCH, start..end);
    };
    assert_eq!(accepted(), 20);
    apply(8);
    assert_eq!(accepted(), 3, "half of the 60 s suffices for three");
    apply(0);
    assert_eq!(accepted(), 7, "the estimate falls slowly");
    apply(100);
    let _first = queue.enter(vec![], BATCH, later()).unwrap();
    let limit = overloaded(queue.enter(vec![], 1, later()));
    assert!(limit.contains("needs about 100000 ms"), "{limit}");
}
