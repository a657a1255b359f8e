//! The date of a transfer: its metadata `date`, or else the day of its log time in UTC. A day is a
//! text such as `2026-01-31`, which sorts as days do. Old books have days before 1970.

use std::borrow::Cow;

use quorate_client::api::schema;
use quorate_interchange::journal::is_day;
use quorate_machine::calendar::rfc3339;
use quorate_machine::metadata::pairs;

use crate::core::{Code, Params};
use crate::openapi::Operation;

/// Name of the parameter that makes transfers count by their dates.
pub const BY: &str = "by";
/// Valid values of that parameter.
const CHOICES: &[&str; 1] = &["date"];

/// Describes the parameter [`BY`]. `limits` names the parameters that it applies to.
pub fn describe(operation: Operation, limits: &str) -> Operation {
    let about = format!(
        "With `date`, each transfer counts on the day in its metadata `date`, or else on the day of \
         `created_at`. Give {limits} in the form `2026-02-01` then."
    );
    operation.query(BY, &about, schema::one_of(CHOICES))
}

/// Reads the parameter [`BY`].
pub fn is_asked(params: &mut Params<'_>) -> bool {
    let choice = params.choice(BY, Code::InvalidValue, CHOICES, [()]);
    choice.is_some()
}

/// Returns the value of the parameter `name`, if given. It must be a day.
pub fn day(params: &mut Params<'_>, name: &str) -> Option<String> {
    let text = params.get(name)?;
    if !is_day(&text) {
        let detail = format!("{text:?} is not a day such as 2026-01-31, which by=date needs");
        params.wrong(name, detail);
    }
    Some(text.into_owned())
}

/// Returns the date of a transfer with this canonical `metadata` and this log time.
pub fn date_of(metadata: &str, time_ns: u64) -> Cow<'_, str> {
    let given = pairs(metadata).find_map(|pair| pair.strip_prefix("\"date\":\""));
    match given.and_then(|rest| rest.strip_suffix('"')) {
        Some(date) if is_day(date) => date.into(),
        _ => {
            let mut time = rfc3339(time_ns);
            time.truncate("2026-01-31".len());
            time.into()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_valid_day_replaces_the_day_of_posting() {
        assert_eq!(date_of(r#"{"a":"1","date":"1931-05-11"}"#, 0), "1931-05-11");
        for other in [
            "",
            r#"{"date":"2026-02-30"}"#,
            r#"{"date":"2026/02/03"}"#,
            r#"{"update":"2026-02-03"}"#,
            r#"{"a":"\"date\":\"2026-02-03"}"#,
        ] {
            assert_eq!(date_of(other, 0), "1970-01-01", "{other}");
        }
    }
}
