//! Sends minor units to a node of 0.1.7, which has no `amount_minor` and reads bare digits as minor units.
//!
//! Such a node first refuses the name, so nothing has happened. Both forms give the same command, so they share an idempotency key.

use serde_json::Value;

use super::amount::MINOR;
use super::attempt::Attempt;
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

/// Returns true if a node has refused bare digits. During an upgrade, the leader can change between two attempts.
pub(super) fn are_refused(attempt: &Attempt) -> bool {
    has_error(attempt, |error| {
        error["detail"]
            .as_str()
            .is_some_and(|why| why.ends_with("_minor takes minor units"))
    })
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
