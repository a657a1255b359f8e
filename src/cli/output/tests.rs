use quorate_client::{Rejection, Unavailable, Unknown};

use super::*;

#[test]
fn the_exit_code_says_what_may_be_assumed() {
    let rejected = |status| {
        let problem = Problem {
            status,
            ..Problem::default()
        };
        let rejection = Rejection {
            problem,
            attempts: 1,
        };
        Failure::from(Error::Rejection(Box::new(rejection))).exit()
    };
    let statuses = [400, 403, 404, 409, 412, 413, 422, 418];
    assert_eq!(
        statuses.map(|status| rejected(status) as u8),
        [2, 8, 3, 4, 4, 2, 5, 1]
    );
    let unavailable = Unavailable {
        why: String::new(),
        problem: None,
        attempts: 1,
    };
    let unavailable = Failure::from(Error::Unavailable(Box::new(unavailable)));
    assert_eq!(unavailable.exit() as u8, 6);
    let unknown = Failure::from(Error::Unknown(Box::new(Unknown {
        why: "cut".to_owned(),
        idempotency_key: Some("k1".to_owned()),
        check: Some("/v1/kv/a".to_owned()),
        attempts: 2,
    })));
    assert_eq!(unknown.exit() as u8, 7);
    assert!(unknown.message.contains("k1") && unknown.message.contains("/v1/kv/a"));
}

#[test]
fn the_help_lists_every_exit_code() {
    for code in 0..=10 {
        assert!(EXIT_CODES.contains(&format!("\n  {code:<2} ")), "{code}");
    }
}
/// A writer that always fails with this error.
struct Full(ErrorKind);

impl Write for Full {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        Err(self.0.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_result_that_could_not_be_printed_is_no_success() {
    let after = |kind, result| {
        let lost = OnceLock::new();
        put(&mut Full(kind), b"x", &lost);
        let mut out = Vec::new();
        put(&mut out, b"y", &lost);
        assert!(out.is_empty(), "printed after a gap");
        told(result, lost.get().expect("an error is remembered"))
    };
    let failed = || Err(Failure::new(Exit::Refused, "no"));
    assert_eq!(after(ErrorKind::BrokenPipe, Ok(())), Ok(()));
    assert_eq!(after(ErrorKind::BrokenPipe, failed()), failed());
    let full = after(ErrorKind::StorageFull, Ok(())).unwrap_err();
    assert_eq!(full.exit(), Exit::Incomplete);
    assert!(full.message.starts_with("done, but "), "{full:?}");
    let both = after(ErrorKind::StorageFull, failed()).unwrap_err();
    assert_eq!(both.exit(), Exit::Refused);
    assert!(both.message.starts_with("no\n"), "{both:?}");
    let lost = OnceLock::new();
    put(&mut Vec::new(), b"x", &lost);
    assert_eq!((lost.get(), told(Ok(()), "")), (None, Ok(())));
}

#[test]
fn after_a_part_nothing_is_certainly_not_applied() {
    let after = |exit| Failure::new(exit, "x").after_a_part().exit();
    for exit in [
        Exit::Failed,
        Exit::Conflict,
        Exit::Refused,
        Exit::Unavailable,
    ] {
        assert_eq!(after(exit), Exit::Incomplete);
    }
    assert_eq!(after(Exit::Unknown), Exit::Unknown);
}

#[test]
fn a_bar_of_bytes_names_its_unit() {
    let bar = |counted| line("a", counted, 3_000_000, 12_000_000, Duration::from_secs(2));
    assert!(bar(Counted::Bytes).ends_with(" 25 %  3.0 MB of 12.0 MB, 1.5 MB/s "));
    assert!(bar(Counted::Steps).ends_with(" 25 %  3000000 of 12000000, 1500000/s "));
}
