//! The endpoints with which a test reads the clock of a local cluster, and moves it forward. Only nodes of `quorate dev` have them.

use std::time::Duration;

use parking_lot::Mutex;
use quorate_client::api::schema;
use quorate_machine::calendar::{parse_time, rfc3339};
use quorate_raft::ReadLevel;
use quorate_storage::clock_offset::ClockOffset;
use quorate_storage::{nanos, now_ns};
use serde::Serialize;
use serde_json::json;
use utoipa::ToSchema;

use crate::access::{ADMIN, READ_CLUSTER};
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, Place, Repeat, Response, Result, Rules, blocking,
};
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::openapi::Operation;
use crate::routes::Routes;

/// The clock stays before this day. Many programs count nanoseconds in 63 bits, which end in 2262.
const END: &str = "2200-01-01";

/// The clock of a local cluster.
#[derive(Serialize, ToSchema)]
struct Clock {
    /// The present time of the cluster, in UTC.
    #[schema(format = DateTime)]
    now: String,
}

/// The distance that the clock must move.
#[derive(Clone, Copy)]
enum Step {
    By(Duration),
    /// Up to this time, in nanoseconds since 1970.
    To(u64),
}

pub fn routes() -> Routes {
    let about = |id, summary, description| {
        Operation::new(id, "clock", summary, description).answers::<Clock>(200, "The clock.")
    };
    Routes::default()
        .route(
            "GET /v1/clock",
            Rules::read(READ_CLUSTER),
            show,
            about(
                "getClock",
                "Show the time of this local cluster",
                "Only nodes of `quorate dev` have this endpoint.",
            ),
        )
        .route(
            "POST /v1/clock/advance",
            Rules::write(ADMIN, Repeat::Never),
            advance,
            about(
                "advanceClock",
                "Move the clock of this local cluster forward",
                "The clock then runs on from there. The response comes once all holds and idempotency keys that were due have \
                 expired. Leases do not count the skipped time. Only nodes of `quorate dev` have this endpoint.",
            )
            .waits()
            .takes(describe(read_step), json!({ "by": "7d" })),
        )
}

fn read_step(fields: &mut Fields<'_, '_>) -> Step {
    const WANTED: &str = "a time such as \"2040-02-01T00:00:00-05:00\", or a date";
    let by = fields
        .about("The time to skip, such as `7d`. Required unless there is a `to`.")
        .duration("by");
    let to = fields
        .about("The new time, which must be in the future. A date stands for its midnight in UTC.")
        .parsed("to", schema::moment, WANTED, parse_time);
    match (by, to) {
        (Some(by), None) => Step::By(by),
        (None, Some(to_ns)) => Step::To(to_ns),
        _ => {
            fields.wrong("by", "give either by or to");
            Step::By(Duration::ZERO)
        }
    }
}

async fn show(_: &Shared, call: &ClientRequest) -> Result {
    call.no_params()?;
    Ok(clock())
}

async fn advance(app: &Shared, call: &ClientRequest) -> Result {
    let deadline = call.body_deadline()?;
    let step = read_object(&call.body, read_step)?;
    // Only the leader moves the clock, because only it can end what becomes due.
    app.raft.read(ReadLevel::Leader, deadline).await?;
    let target_ns = blocking(move || move_clock(step)).await?;
    let Some(index) = app.raft.end_all_due(target_ns, deadline).await else {
        let detail = "the clock has moved, but not all that is due has ended yet. To wait for that, advance it by 1ms";
        return Err(ApiError::new(Code::CommitTimeout, detail));
    };
    Ok(clock().index(index))
}

/// Moves the clock of all nodes, and returns its new time.
fn move_clock(step: Step) -> Result<u64> {
    static MOVING: Mutex<()> = Mutex::new(());
    let _turn = MOVING.lock();
    let from_ns = now_ns();
    let (field, target_ns) = match step {
        Step::By(by) => ("/by", from_ns.saturating_add(nanos(by))),
        Step::To(to_ns) => ("/to", to_ns),
    };
    let invalid = |detail: String| ApiError::invalid(Place::Pointer(field.to_owned()), detail);
    if target_ns < from_ns {
        let now = rfc3339(from_ns);
        return Err(invalid(format!("the clock cannot go back from {now}")));
    }
    if Some(target_ns) >= parse_time(END) {
        return Err(invalid(format!("the clock must stay before {END}")));
    }
    let failed =
        |why: String| ApiError::new(Code::NotReady, format!("the clock has not moved: {why}"));
    let offset = ClockOffset::of_process();
    let offset =
        offset.ok_or_else(|| failed("`quorate dev` has not started this node".to_owned()))?;
    let added = offset.add(target_ns - from_ns);
    added.map_err(|error| failed(error.to_string()))?;
    Ok(target_ns)
}

fn clock() -> Response {
    let now = rfc3339(now_ns());
    Response::json(&Clock { now })
}
