//! The endpoint that raises the revision of the keys, for a cluster that takes over the clients of
//! another store.

use quorate_client::api::revision::RevisionBody;
use quorate_client::api::schema;
use quorate_machine::id::is_digits;
use quorate_machine::{Command, KeyCommand, revision_of_time};
use quorate_storage::now_ns;
use serde_json::json;

use crate::access::CHANGE_CLUSTER;
use crate::app::Shared;
use crate::core::{ClientRequest, Repeat, Response, Result, Rules};
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::kv::txn::results;
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    Routes::default().route(
        "PUT /v1/kv-revision",
        Rules::write(CHANGE_CLUSTER, Repeat::ByState).audited(),
        raise,
        Operation::new(
            "raiseRevision",
            "kv",
            "Raise the revision of the keys",
            "Raises the revision to `at_least` if it is lower, and compacts all revisions before \
             `at_least`. Clients of etcd that ask for one of them must read their keys again. No key \
             changes. This cannot be undone.",
        )
        .waits()
        .takes(describe(read), json!({ "at_least": "1000000" }))
        .answers::<RevisionBody>(200, "The revision is at least the given one."),
    )
}

fn read(fields: &mut Fields<'_, '_>) -> u64 {
    // A restore continues at the revision of its time, which must be above all earlier ones.
    let allowed = 1..=revision_of_time(now_ns());
    let text = fields
        .about(
            "The lowest revision to continue with. It cannot exceed the microseconds since 1970.",
        )
        .text(
            "at_least",
            "a revision from 1 to the number of microseconds since 1970",
            schema::digits,
            |text| is_digits(text) && text.parse().is_ok_and(|to: u64| allowed.contains(&to)),
        );
    text.parse().unwrap_or_default()
}

async fn raise(app: &Shared, call: &ClientRequest) -> Result {
    let deadline = call.body_deadline()?;
    let command = Command::Keys(KeyCommand::RaiseRevision(read_object(&call.body, read)?));
    let mut written = app.raft.write(&command, deadline).await?;
    let (revision, _) = results(&mut written)?;
    Ok(Response::json(&RevisionBody {
        revision,
        index: written.index,
    }))
}
