//! Sends the request that creates an object, and explains why its id is taken.

use quorate_client::transactions::TransferKind;
use quorate_client::{Answer, Ask, Error, Level, Problem};
use quorate_machine::decimal;
use quorate_machine::reply::fields;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::cli::Global;
use crate::cli::format::decode;
use crate::cli::output::{Failure, Result};
use crate::cli::unit::{Unit, UnitCache};

/// Error code of the API for an id that already belongs to an object with other values.
const TAKEN: &str = "exists_with_different_fields";

/// Creates a ledger, an account or a transfer. `kind` is its kind, such as `account`.
pub async fn create(
    global: &Global,
    (kind, id): (&str, &str),
    fields: &impl Serialize,
    ask: &Ask,
) -> Result<Answer> {
    let sent = global.try_ask(&global.client()?, ask).await;
    explained(global, (kind, id), fields, sent).await
}

/// Does what [`create`] does with the result of its request.
pub async fn explained(
    global: &Global,
    (kind, id): (&str, &str),
    fields: &impl Serialize,
    sent: Result<Answer, Error>,
) -> Result<Answer> {
    let client = global.client()?;
    let mut error = match sent {
        Ok(answer) => return Ok(answer),
        Err(error) => error,
    };
    let differences = match &error {
        Error::Rejection(rejection) if rejection.problem.code == TAKEN => {
            let existing = client
                .ask(&Ask::read(format!("/v1/{kind}s/{id}"), Level::Leader))
                .await;
            let unit = match existing.as_ref().map(decode) {
                Ok(Ok(transfer)) => UnitCache::default().of(global, &transfer).await,
                _ => None,
            };
            let existing = existing.map(|answer| answer.json()).unwrap_or_default();
            differences(&rejection.problem, &json!(fields), &existing, unit.as_ref())
        }
        _ => String::new(),
    };
    let repeat =
        format!("to learn the result, repeat the command with the id {id}: it is executed once");
    let mut remedy = None;
    if let Error::Unknown(unknown) = &mut error {
        // The message must not name the idempotency key, because these commands have no option for it. To repeat
        // the command, the user needs only the id.
        unknown.idempotency_key = None;
        remedy = Some(&*repeat);
    }
    let failure = Failure::of(error, &client);
    Err(if differences.is_empty() {
        failure.within(&format!("{kind} {id}")).with_remedy(remedy)
    } else {
        failure.saying(format!(
            "{kind} {id} already exists with different values: {differences}"
        ))
    })
}

/// The further member of a problem with the code [`TAKEN`].
#[derive(Default, Deserialize)]
struct Differing {
    fields: Vec<String>,
}

/// Returns whether a read of this object shows other values than its request had: those of an adjustment, the amount that a word
/// such as `available` has given, or a credit limit that can have changed.
fn has_derived_values(object: &Value) -> bool {
    #[derive(Deserialize)]
    struct Terms {
        kind: Option<TransferKind>,
        amount: Option<String>,
        credit_limit: Option<IgnoredAny>,
        credit_limit_minor: Option<IgnoredAny>,
    }
    Terms::deserialize(object).is_ok_and(|terms| {
        terms.kind == Some(TransferKind::Adjust)
            || terms
                .amount
                .is_some_and(|text| decimal::split(&text).is_err())
            || terms.credit_limit.or(terms.credit_limit_minor).is_some()
    })
}

/// Describes the fields that differ according to `problem`, each with its existing value and the
/// value that was sent. The node chooses the names, so both objects are JSON values.
fn differences(problem: &Problem, sent: &Value, existing: &Value, unit: Option<&Unit>) -> String {
    // A request with a fee has no fields to compare.
    if sent.is_null() || [sent, existing].into_iter().any(has_derived_values) {
        return String::new();
    }
    let names = Differing::deserialize(&problem.extra)
        .unwrap_or_default()
        .fields;
    // This name stands for other postings or another force, which only the node can describe. The
    // same holds for the first limits of an account with its side, and for the code that a step takes over.
    let inherits_code = sent["code"].is_null() && !sent["of"].is_null();
    if names.iter().any(|name| {
        name == "linked"
            || name == "limits"
            || name == "time_zone"
            || (name == "code" && inherits_code)
    }) {
        return String::new();
    }
    let differing = names.iter().filter(|name| !existing[name].is_null());
    let pairs = differing.filter_map(|name| {
        let is_amount = fields::names(fields::AMOUNT).any(|amount| amount == name);
        let sent = sent.get(format!("{name}_minor")).unwrap_or(&sent[name]);
        let [is, not] = [&existing[name], sent].map(|value| match value {
            Value::String(text) if is_amount => {
                let minor =
                    |unit: &Unit| text.parse().or_else(|_| decimal::parse(text, unit.scale));
                unit.and_then(|unit| Some(unit.number(minor(unit).ok()?)))
                    .unwrap_or_else(|| text.clone())
            }
            Value::String(text) => text.clone(),
            Value::Null if name == "code" => "0".to_owned(),
            Value::Null => "empty".to_owned(),
            other => other.to_string(),
        });
        // A transfer of all that was available differs from a fixed amount of the same size.
        if is == not {
            return None;
        }
        Some(format!("{name} is {is}, not {not}"))
    });
    pairs.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_values_of_each_different_field_are_named() {
        let problem = |fields: Value| Problem {
            extra: json!({ "fields": fields }).as_object().unwrap().clone(),
            ..Problem::default()
        };
        let (sent, existing) = (
            json!({ "amount": "5", "code": 0, "debit_account": "a" }),
            json!({ "amount": "2500", "code": 7, "debit_account": "a" }),
        );
        let both = problem(json!(["amount", "code"]));
        assert_eq!(
            differences(&both, &sent, &existing, None),
            "amount is 2500, not 5; code is 7, not 0"
        );
        assert_eq!(differences(&both, &sent, &sent, None), "");
        // The existing object could not be read.
        assert_eq!(differences(&both, &sent, &Value::Null, None), "");
    }
}
