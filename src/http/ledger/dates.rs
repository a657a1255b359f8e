//! The parameters that bound a report or a list by days or by times: see [`quorate_machine::bound`].

use quorate_client::api::schema;
use quorate_machine::bound;
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;
use utoipa::openapi::Object;

use crate::core::{Code, Params, TIME_ZONE};
use crate::input::fields::Fields;
use crate::openapi::Operation;

/// Name of the parameter that makes transfers count by their dates.
pub const BY: &str = "by";
/// Valid values of that parameter.
const CHOICES: &[&str; 1] = &["date"];

/// What the bounds of a report mean.
pub const IN_REPORT: &str = "A day such as `2026-02-01` is compared with the date of each transfer, which is its metadata `date`, or else \
    its day of posting. A time in the format of RFC 3339 is compared with `created_at`.";
/// What the bounds of a list mean.
pub const IN_LIST: &str = "A time in the format of RFC 3339 is compared with `created_at`. A day such as `2026-02-01` needs `by=date`.";

/// Describes the parameters [`BY`] and [`TIME_ZONE`] of a report.
pub fn describe(operation: Operation) -> Operation {
    let by = "With `date`, the transfers count by their dates, and all bounds must be days. A day as a bound implies it.";
    describe_with(operation, by)
}

/// Does the same for a list.
pub fn describe_list(operation: Operation) -> Operation {
    let by = "With `date`, `from` and `to` are days, and are compared with the date of each transfer: its metadata `date`, or else \
        its day of posting.";
    describe_with(operation, by)
}

fn describe_with(operation: Operation, by: &str) -> Operation {
    let zone = "The time zone of the days of posting, such as `Europe/Berlin`. The default is that of each ledger.";
    operation
        .query(TIME_ZONE, zone, schema::text())
        .query(BY, by, schema::one_of(CHOICES))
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

/// The values of some parameters that bound a period.
#[derive(Clone, Copy, Debug)]
pub enum Bounds<const N: usize> {
    /// Dates of transfers.
    Days([Option<Day>; N]),
    /// Log times in nanoseconds since 1970.
    Times([Option<u64>; N]),
}

impl<const N: usize> Bounds<N> {
    /// Reads the parameters `names` of a report, and [`BY`].
    pub fn of_report(params: &mut Params<'_>, names: [&str; N]) -> Bounds<N> {
        let given = names.map(|name| params.get(name));
        let has_day = bound::is_by_date(given.iter().flatten().map(|text| &**text));
        if is_asked(params) || has_day {
            Bounds::Days(names.map(|name| day(params, name)))
        } else {
            Bounds::Times(names.map(|name| time(params, name)))
        }
    }
}

impl Bounds<2> {
    /// Reads the parameters `from`, `to` and [`BY`] of a report.
    pub fn of_period(params: &mut Params<'_>) -> Bounds<2> {
        let bounds = Bounds::of_report(params, ["from", "to"]);
        let is_reversed = match bounds {
            Bounds::Days([from, to]) => to.is_some() && from > to,
            Bounds::Times([from, to]) => to.is_some() && from > to,
        };
        if is_reversed {
            params.wrong("to", "\"to\" is earlier than \"from\"");
        }
        bounds
    }

    /// Does the same for a list, whose request has the time zone `zone`.
    pub fn of_list(params: &mut Params<'_>, zone: Option<Zone>) -> Bounds<2> {
        if is_asked(params) {
            return Bounds::Days(["from", "to"].map(|name| day(params, name)));
        }
        Bounds::Times(["from", "to"].map(|name| {
            let checked = bound::check_in_list(&params.get(name)?, zone, "by=date");
            checked.map_err(|why| params.wrong(name, why)).ok()?;
            time(params, name)
        }))
    }
}

fn is_asked(params: &mut Params<'_>) -> bool {
    let choice = params.choice(BY, Code::InvalidValue, CHOICES, [()]);
    choice.is_some()
}

fn day(params: &mut Params<'_>, name: &str) -> Option<Day> {
    let text = params.get(name)?;
    let day = Day::parse(&text);
    if day.is_none() {
        let detail = format!(
            "{text:?} is not a day such as 2026-01-31: write all bounds as days, or all as times and without by=date"
        );
        params.wrong(name, detail);
    }
    day
}

fn time(params: &mut Params<'_>, name: &str) -> Option<u64> {
    let text = params.get(name)?;
    let time_ns = bound::parse_moment(&text).ok();
    if time_ns.is_none() {
        let detail = if bound::parse_moment(&text.replace(' ', "+")).is_ok() {
            format!(
                "{text:?} has a space, because a + in a query means a space: write %2B instead of +"
            )
        } else {
            format!("{text:?} is neither a time such as 2026-01-31T09:08:07Z nor a date")
        };
        params.wrong(name, detail);
    }
    time_ns
}
