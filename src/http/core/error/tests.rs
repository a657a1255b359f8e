use axum::http::Method;

use super::*;
use crate::core::request::tests::call;

#[test]
fn the_code_of_a_refusal_is_the_name_the_machine_gives_it() {
    for refusal in [
        Refusal::KeyNotFound,
        Refusal::PreconditionFailed { current: None },
        Refusal::LedgerNotFound,
        Refusal::ExistsWithDifferentFields { fields: 1 },
        Refusal::AmountMustNotBeZero,
        Refusal::AccountsMustDiffer,
        Refusal::DebitAccountNotFound,
        Refusal::CreditAccountNotFound,
        Refusal::LedgerMismatch,
        Refusal::AmountOverflow,
        Refusal::ExceedsCredits {
            balance: Default::default(),
        },
        Refusal::ExceedsDebits {
            balance: Default::default(),
        },
        Refusal::ChainOpen,
        Refusal::ChainFailed,
        Refusal::IdempotencyKeyReused {
            index: 7,
            time_ns: 1,
        },
        Refusal::IdempotencyKeysFull,
    ] {
        let code = Code::of_refusal(&refusal);
        assert_eq!(code.name(), refusal.code());
        assert!(!describe_refusal(&refusal).is_empty());
    }
}

#[test]
fn a_refusal_and_a_missing_path_of_one_name_have_different_statuses() {
    let refused = Code::of_refusal(&Refusal::LedgerNotFound);
    assert_eq!(refused.status().as_u16(), 422);
    assert_eq!(Code::LedgerNotFound.status().as_u16(), 404);
    assert_eq!(refused.name(), Code::LedgerNotFound.name());
}

#[test]
fn only_what_was_proposed_or_failed_has_an_unknown_outcome() {
    for code in Code::ALL {
        let unknown = matches!(
            code,
            Code::Internal | Code::CommitTimeout | Code::HistoryUnavailable
        );
        assert_eq!(code.outcome() == Outcome::Unknown, unknown, "{code:?}");
    }
}

#[test]
fn a_refusal_to_wait_says_when_to_come_back() {
    let call = call(Method::PUT, "/v1/kv/a", &[], "");
    for code in Code::ALL {
        let response = Problem::new(*code, "x").render(&call, &Value::Null);
        let waits = matches!(code.status().as_u16(), 429 | 503 | 507);
        assert_eq!(
            response.headers().contains_key("retry-after"),
            waits,
            "{code:?}"
        );
    }
}

#[test]
fn all_problems_are_listed_and_counted() {
    let mut problems = Problems::default();
    problems.add(
        Place::Pointer("/a".into()),
        Code::UnknownField,
        "no field \"a\"",
    );
    problems.add(
        Place::Parameter("b".into()),
        Code::InvalidValue,
        "b is wrong",
    );
    let Err(ApiError::Problem(problem)) = problems.finish() else {
        panic!("no problem")
    };
    assert_eq!(problem.code, Code::UnknownField);
    assert_eq!(problem.errors.len(), 2);
    assert_eq!(problem.errors[1].json()["parameter"], "b");
    assert!(problem.detail.contains("2 problems"));
}

#[test]
fn a_flood_of_problems_is_cut() {
    let mut problems = Problems::default();
    for _ in 0..1000 {
        problems.add(Place::Header("a"), Code::InvalidValue, "x");
    }
    let Err(ApiError::Problem(problem)) = problems.finish() else {
        panic!("no problem")
    };
    assert_eq!(problem.errors.len(), LISTED_MAX);
    assert!(problem.detail.contains("1000"));
}
