//! Sends minor units to a node of 0.1.7, which has no `amount_minor` and reads bare digits as minor units.
//!
//! Such a node first refuses the name, so nothing has happened. Both forms give the same command, so they share an idempotency key.

use serde_json::Value;

use super::amount::MINOR;
use super::attempt::{Attempt, NotNow};
use super::request::Ask;

/// Returns `ask` with bare digits, if `attempt` shows that the node knows no field for minor units.
pub(super) fn instead(ask: &Ask, attempt: &Attempt) -> Option<Ask> {
    has_error(attempt, |error| {
        error["code"] == "unknown_field"
            && error["pointer"]
                .as_str()
                .is_some_and(|at| at.ends_with(MINOR))
    })
    .then(|| ask.edited(rename))?
}

/// Turns a refusal of bare digits into a failure of this endpoint, and returns true if there was one. A follower reads a request before
/// it forwards it, so during an upgrade one node can refuse the name, and the other the digits. The leader alone takes one of them.
pub(super) fn excuse_refusal(attempt: &mut Attempt) -> bool {
    let is_refused = has_error(attempt, |error| {
        let why = error["detail"].as_str().unwrap_or_default();
        why.ends_with("_minor takes minor units")
    });
    if is_refused {
        *attempt = Attempt::NotNow(NotNow {
            why: "a node and its leader have different versions, and share no spelling of minor units: list all nodes as endpoints".to_owned(),
            problem: None,
            rest: None,
        });
    }
    is_refused
}

fn has_error(attempt: &Attempt, is_wanted: impl Fn(&Value) -> bool) -> bool {
    matches!(attempt, Attempt::Refused(problem) if problem.errors.iter().any(is_wanted))
}

/// Removes the end from each name for minor units in `value`. Returns true if there was one.
fn rename(value: &mut Value) -> bool {
    let mut has_renamed = false;
    match value {
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| has_renamed |= rename(item)),
        Value::Object(fields) => {
            for name in ["amount", "max_amount", "credit_limit"] {
                if !fields.contains_key(name)
                    && let Some(digits) = fields.remove(&format!("{name}{MINOR}"))
                {
                    fields.insert(name.to_owned(), digits);
                    has_renamed = true;
                }
            }
            // The names in metadata are the user's.
            let inner = fields.iter_mut().filter(|(name, _)| *name != "metadata");
            inner.for_each(|(_, value)| has_renamed |= rename(value));
        }
        _ => {}
    }
    has_renamed
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn all_amounts_are_renamed_and_no_metadata() {
        let body = |name: &str| json!({ "postings": [{ name: "5", "fee": { name: "1" } }], "metadata": { "amount_minor": "x" } });
        let mut sent = body("amount_minor");
        assert!(rename(&mut sent));
        assert_eq!(sent, body("amount"));
    }
}
