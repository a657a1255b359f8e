//! The parameters with which transfers count by their dates: see [`quorate_machine::dating`].

use quorate_client::api::schema;
use quorate_machine::day::{Day, date_text};
use quorate_machine::id::is_posting;
use quorate_machine::zone::Zone;
use utoipa::openapi::Object;

use crate::core::{Code, Params, TIME_ZONE};
use crate::input::fields::Fields;
use crate::openapi::Operation;

/// Name of the parameter that makes transfers count by their dates.
pub const BY: &str = "by";
/// Valid values of that parameter.
const CHOICES: &[&str; 1] = &["date"];

/// Describes the parameters [`BY`] and [`TIME_ZONE`]. `limits` names those that they apply to.
pub fn describe(operation: Operation, limits: &str) -> Operation {
    let about = format!(
        "With `date`, each transfer counts on the day in its metadata `date`, or else on the day of \
         `created_at`. Give {limits} in the form `2026-02-01` then."
    );
    describe_zone(operation).query(BY, &about, schema::one_of(CHOICES))
}

/// Describes the parameter [`TIME_ZONE`].
pub fn describe_zone(operation: Operation) -> Operation {
    let about = "The time zone in which days begin, such as `Europe/Berlin`. The default is UTC, but the \
        dates of transfers are by default in the time zone of their ledger.";
    operation.query(TIME_ZONE, about, schema::text())
}

/// Description of a valid time zone in a body.
pub const ZONE_WANTED: &str = "a time zone such as \"Europe/Berlin\"";

/// Reads the optional field [`TIME_ZONE`] of a body.
pub fn read_zone(fields: &mut Fields<'_, '_>) -> Option<Zone> {
    fields.parsed(TIME_ZONE, schema::text, ZONE_WANTED, Zone::parse)
}

/// Returns the schema of a day.
pub fn day_schema() -> Object {
    schema::pattern("^[0-9]{4}-[0-9]{2}-[0-9]{2}$")
}

/// Reads the parameter [`BY`].
pub fn is_asked(params: &mut Params<'_>) -> bool {
    let choice = params.choice(BY, Code::InvalidValue, CHOICES, [()]);
    choice.is_some()
}

/// Returns the value of the parameter `name`, if given. It must be a day.
pub fn day(params: &mut Params<'_>, name: &str) -> Option<Day> {
    let text = params.get(name)?;
    let day = Day::parse(&text);
    if day.is_none() {
        let detail = format!("{text:?} is not a day such as 2026-01-31, which by=date needs");
        params.wrong(name, detail);
    }
    day
}

/// Returns a warning if one of `transfers`, each with its id and its metadata, has a `date` that is no day.
pub fn warning<'t>(transfers: impl IntoIterator<Item = (&'t str, &'t str)>) -> Option<String> {
    let is_unreadable = |metadata: &str| {
        !metadata.is_empty() && date_text(metadata).is_some_and(|text| Day::parse(text).is_none())
    };
    let mut wrong = transfers
        .into_iter()
        .filter(|(_, metadata)| is_unreadable(metadata));
    let (id, _) = wrong.next()?;
    // All postings of a transaction have its metadata.
    let others = match wrong.filter(|(id, _)| !is_posting(id)).count() {
        0 => String::new(),
        count => format!(" and of {count} more"),
    };
    Some(format!(
        "the metadata date of {id}{others} is not a day such as 2026-01-31, so reports use the day of posting"
    ))
}
