//! Transactions: several postings under one id, which are posted together or not at all. In the log, a transaction is a linked chain
//! of transfers. The first one has the id of the transaction, such as `o77`, and the others are `o77/2`, `o77/3` and so on. A plain
//! transfer is therefore the same as a transaction with one posting.
//!
//! A step that is taken for several postings is a transaction too.

use std::borrow::Cow;
use std::time::Instant;

use crate::ledger::posting::permission::write_postings;
use crate::ledger::posting::prepared::added;
use crate::ledger::posting::results::{drop_skipped, show_as_made, skipped_in};
use crate::ledger::posting::sent::{link, repeated};
use crate::ledger::posting::{Chains, Prepared, Sent, prepare};
use quorate_client::api::schema;
use quorate_client::api::transfers::{SkippedPosting, TransactionBody, TransferBody};
use quorate_machine::entry::ENTRY_LEN_MAX;
use quorate_machine::id::{POSTINGS_MAX, is_posting};
use quorate_machine::{Refusal, Reply, TransferResult, reply};
use quorate_raft::Written;
use quorate_storage::state::At;
use serde_json::{Value, json};
use tokio::sync::MutexGuard;

use crate::access::{Need, READ_LEDGER};
use crate::app::Shared;
use crate::core::{
    ApiError, BodyLimit, ClientRequest, Code, Cost, Place, Repeat, Response, Result, Rules,
    ValidationErrors, created_status, location,
};
use crate::idempotency::WriteTerms;
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::ledger::metadata::read_metadata;
use crate::ledger::references::postings;
use crate::ledger::refusals::refused;
use crate::ledger::transfer_row::{Details, check_seen, transfer_body};
use crate::openapi::Operation;
use crate::routes::Routes;

pub const TRANSACTIONS: &str = "/v1/transactions/";
/// Maximum number of postings for which a step does not count as a large write.
const QUICK_STEPS_MAX: usize = 256;
/// Description of the refusal of a transaction whose id stands for more or fewer postings.
pub const OTHER_POSTINGS: &str =
    "the id belongs to a transaction or a transfer with other postings";

pub fn routes() -> Routes {
    Routes::default()
        .route(
            "POST /v1/transactions",
            Rules::write(Need::Post, Repeat::ById).large(BodyLimit::Batch, 3),
            create,
            Operation::new(
                "createTransaction",
                "transfers",
                "Post a transaction",
                "Posts several postings in order, all or none. They can belong to several ledgers, and each sees the money that the \
                 earlier ones moved. Each gets a copy of the metadata. If one is refused, `errors` names it, and nothing is posted. \
                 A repeated request has no second effect.",
            )
            .writes()
            .takes(describe(read), example("o77"))
            .answers::<TransactionBody>(201, "The transaction was posted.")
            .answers::<TransactionBody>(200, "The transaction was posted earlier, with the same fields.")
            .sends(&["Location"]),
        )
        .route(
            "GET /v1/transactions/{id}",
            Rules::read(READ_LEDGER),
            show,
            Operation::new(
                "getTransaction",
                "transfers",
                "Get a transaction",
                "Returns a transaction with its postings. A transfer is shown as a transaction with one posting.",
            )
            .reads()
            .path("id", "The transaction.", schema::id())
            .answers::<TransactionBody>(200, "The transaction."),
        )
}

/// Returns an example of a valid transaction.
pub fn example(id: &str) -> Value {
    json!({
        "id": id,
        "metadata": { "order": "77" },
        "postings": [
            { "debit_account": "bank", "credit_account": "users:alice", "amount": "12.50" },
            { "debit_account": "users:alice", "credit_account": "bank", "amount": "0.30", "code": 2 },
        ],
    })
}

/// Reads a transaction, and returns it as a linked chain of transfers. The first one has the metadata.
pub fn read<'a>(fields: &mut Fields<'_, 'a>) -> Vec<Sent<'a>> {
    let id = fields
        .about("The id, chosen by the client. No other transaction or transfer can have it.")
        .id("id");
    let metadata = read_metadata(fields);
    let mut chain = fields
        .about("The postings, in the order in which they are posted. Each has the fields of a transfer.")
        .objects("postings", true, Some(&(1..=POSTINGS_MAX)), Sent::read_posting);
    if let Some(name) = repeated(
        chain
            .iter()
            .filter_map(|sent| sent.options().label.name.as_deref()),
    ) {
        fields.wrong("postings", format!("two postings have the name {name}"));
    }
    link(&mut chain, id, metadata);
    chain
}

/// Counts the copies of the metadata that the later `postings` of transactions get in the command. They can be much larger than the body.
pub fn count_copies(call: &ClientRequest, postings: &[Prepared<'_>]) -> Result<()> {
    let later = postings.iter().filter(|posting| is_posting(&posting.id));
    let bytes = later
        .map(|posting| posting.resolved.requested.metadata.len())
        .sum();
    if bytes > ENTRY_LEN_MAX {
        let detail = format!(
            "each posting gets the metadata of its transaction, and together they can have at most {}",
            schema::size(ENTRY_LEN_MAX)
        );
        return Err(ApiError::new(Code::BodyTooLarge, detail));
    }
    call.draw(bytes)
}

/// Creates the response for the transaction with these postings, of which there must be at least one.
pub fn transaction_body(postings: Vec<TransferBody>, index: u64) -> TransactionBody {
    let is_refused = postings[0].refusal.is_some();
    let first = &postings[0];
    TransactionBody {
        id: first.id.clone(),
        result: None,
        status: Cow::from(if is_refused { "refused" } else { "posted" }),
        metadata: first.metadata.clone(),
        created_at: first.created_at.clone(),
        created_index: first.created_index,
        postings,
        skipped: Vec::new(),
        steps: Vec::new(),
        index,
    }
}

async fn create(app: &Shared, call: &ClientRequest) -> Result {
    call.expect_json()?;
    let terms = call.terms("POST /v1/transactions")?;
    let mut sent = read_object(&call.body, read)?;
    let pointer = |place| format!("/postings/{place}");
    let sent = (&mut sent[..], Chains::Transactions);
    let chain = prepare(app, call, sent, pointer, terms.deadline).await?;
    post(app, call, &terms, chain, "postings").await
}

/// Posts the transaction that consists of `chain`. `field` is the part of the request that describes the postings.
pub async fn post(
    app: &Shared,
    call: &ClientRequest,
    terms: &WriteTerms<'_>,
    mut chain: Vec<Prepared<'_>>,
    field: &str,
) -> Result {
    count_copies(call, &chain)?;
    let url = format!("{TRANSACTIONS}{}", chain[0].id);
    let turn = turn_for_added(app, &chain, terms.deadline).await?;
    let pending = write_postings(app, call, terms, &chain);
    let written = pending.await.map_err(|error| error.check(|| url.clone()))?;
    let Reply::Transfers(results) = &written.reply else {
        return Err(ApiError::refused(&written));
    };
    drop(turn);
    let skipped = skipped_in(&chain, results);
    let results = &drop_skipped(&mut chain, results);
    for (posting, result) in chain.iter().zip(results) {
        if let TransferResult::Refused(refusal) = *result
            && refusal != Refusal::ChainFailed
        {
            let error = refused(app, call, posting, refusal, &written).await?;
            return Err(in_posting(
                field,
                posting.resolved.requested.place,
                posting.resolved.reference(),
                error,
            ));
        }
    }
    let response = posted(app, &chain, results, skipped, &written);
    let is_heavy = Cost::of_objects(chain.len()) == Cost::Long;
    Ok(location(app.budget.run_if(is_heavy, response).await?, &url))
}

/// Waits for the turn of a large write if the node has added many of `postings`, because admission control
/// has judged the request by its short body.
pub async fn turn_for_added<'a>(
    app: &'a Shared,
    postings: &[Prepared<'_>],
    deadline: Instant,
) -> Result<Option<MutexGuard<'a, ()>>> {
    let steps = added(postings).filter(|it| it.resolved.earlier.is_some());
    if steps.count() < QUICK_STEPS_MAX {
        return Ok(None);
    }
    app.turn_for_large_write(deadline).await.map(Some)
}

/// Returns the response for the transaction `chain`, which was posted with these `results`.
async fn posted(
    app: &Shared,
    chain: &[Prepared<'_>],
    results: &[TransferResult],
    skipped: Vec<SkippedPosting>,
    written: &Written,
) -> Result {
    let existence = match results[0] {
        TransferResult::Created(_) => reply::Existence::Created,
        _ => reply::Existence::Existed,
    };
    let positions: Vec<_> = results
        .iter()
        .filter_map(TransferResult::position)
        .collect();
    let cost = Cost::of_objects(positions.len());
    let reader = app.state.reader();
    let read = reader.ledger_after(written, cost, move |reading| {
        let mut rows = reading.transfers_at(&positions)?;
        reading.fill_transfers(&mut rows)?;
        Ok((reading.notes(&rows)?, rows))
    });
    let At {
        mut index,
        value: (notes, mut postings),
    } = read.await?;
    for (row, posting) in postings.iter_mut().zip(chain) {
        if row.archived.is_some() {
            row.id = posting.id.to_string();
        }
    }
    if existence == reply::Existence::Created {
        show_as_made(&mut postings, chain);
        index = written.index;
    }
    let postings = postings
        .into_iter()
        .zip(notes)
        .map(|(row, note)| transfer_body(row, note));
    let mut transaction = transaction_body(postings.collect(), index);
    let (status, result) = created_status(existence);
    (transaction.result, transaction.skipped) = (Some(result), skipped);
    Ok(Response::json(&transaction).status(status).written(written))
}

/// Adds to the error for a transaction which posting was refused. `field` is the part of the request that describes the postings, and
/// `of` is the earlier posting that this one refers to.
fn in_posting(field: &str, place: usize, of: Option<&str>, error: ApiError) -> ApiError {
    let ApiError::Problem(mut problem) = error else {
        return error;
    };
    // A single transfer that has only become a transaction by its fee has no `of`.
    let (is_single, field) = match (field, of) {
        ("of", None) => (true, "id"),
        _ => (field == "of", field),
    };
    let whole = format!("/{field}");
    let mut pointer = match (field, of) {
        ("of", Some(of)) => {
            if !problem.detail.contains(of) {
                problem.detail = format!("{of}: {}", problem.detail);
            }
            whole.clone()
        }
        _ if is_single => String::new(),
        _ => format!("{whole}/{place}"),
    };
    // Only the last transfer of a chain is not linked.
    if let Some(Value::Array(fields)) = problem.extra.get_mut("fields")
        && fields.contains(&json!("linked"))
    {
        *fields = vec![json!(field)];
        pointer = whole;
        OTHER_POSTINGS.clone_into(&mut problem.detail);
    } else if is_single
        && let Some(name) = problem
            .extra
            .get("fields")
            .and_then(|fields| fields[0].as_str())
    {
        pointer = format!("/{name}");
    }
    problem.errors = vec![ValidationErrors {
        place: Place::Pointer(pointer),
        code: problem.code,
        detail: problem.detail.clone(),
        allowed: &[],
    }];
    ApiError::Problem(problem)
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(TRANSACTIONS)?.into_owned();
    let permit = app.permit(call, call.only_read_terms()?).await?;
    let caller = call.caller.clone();
    let read = permit.ledger(Cost::Long, move |reading, shown| {
        let rows = postings(reading, &id)?;
        let absent = || ApiError::absent(Code::TransferNotFound, &id, shown);
        let first = rows.first().ok_or_else(absent)?;
        rows.iter().try_for_each(|row| check_seen(&caller, row))?;
        if first.linked && first.refusal == 0 && rows.len() == 1 {
            let detail = format!(
                "{id} is not a transaction, but a transfer of a batch: read /v1/transfers/{id}"
            );
            return Err(absent().explained(detail));
        }
        Ok(Details::for_reader(&caller).bodies(reading, rows)?)
    });
    let (bodies, shown) = read.await?;
    Ok(Response::json(&transaction_body(bodies, shown.index())).read(&shown))
}
