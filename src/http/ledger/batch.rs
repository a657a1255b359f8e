//! Batches of transfers, in JSON, CSV or JSON Lines. The state machine applies the transfers of a batch in order, as a single command. Each
//! transfer is independent, unless it is linked with others into a chain. A batch of transactions is such a command too, with one chain
//! and one result for each transaction.

mod file;

use std::ops::Range;
use std::time::Instant;

use crate::ledger::posting::permission::write_postings;
use crate::ledger::posting::results::{drop_skipped, skipped_in};
use crate::ledger::posting::{Chains, Prepared, Sent, prepare, reasons};
use axum::http::{HeaderValue, StatusCode};
use quorate_client::api::batch::{BatchFate, BatchResult, BatchResults, SkippedPosting, Summary};
use quorate_client::api::schema;
use quorate_machine::{Refusal, Reply, TransferResult, reply};
use quorate_raft::Written;
use serde_json::json;
use utoipa::openapi::schema::{AdditionalProperties, ArrayBuilder, Object, ObjectBuilder};

use self::file::{MEDIA, file_options, read_file};
use crate::access::{Access, Need, Scope};
use crate::app::Shared;
use crate::core::{
    ApiError, BodyLimit, ClientRequest, Code, Cost, Limits, Place, Problem, Problems, Repeat,
    Response, Result, Rules, too_many,
};
use crate::idempotency::{WRITE_PARAMS, WriteTerms};
use crate::input::fields::{self, Fields};
use crate::input::json::read_list;
use crate::input::value::{Pairs, Value};
use crate::ledger::refusals::{FirstRefusal, REFUSED_EARLIER, TAKEN, find_first_refusals};
use crate::ledger::spreadsheet::CSV;
use crate::ledger::transactions::{self, OTHER_POSTINGS};
use crate::ledger::transfer_stream::NDJSON;
use crate::ledger::transfers::example;
use crate::openapi::Operation;
use crate::routes::Routes;

const TRANSFERS: &str = "POST /v1/transfers/batch";
const TRANSACTIONS: &str = "POST /v1/transactions/batch";
const LIST: &str = "transfers";

/// How a batch reports that the ledger has refused a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OnRefusal {
    /// Only in the results, with a status that HTTP libraries take for a success.
    Result,
    Error,
}

/// The names of the variants of [`OnRefusal`].
const ON_REFUSAL: &[&str; 2] = &["result", "error"];

pub fn routes(limits: &Limits) -> Routes {
    let about = format!(
        "The transfers are posted in order, separately or in linked chains. Each transfer has its own result. If one is refused, \
         the others are still posted, and the response is a problem with all results. The maximum size of the body is {}. The body can also be a file: CSV with the fields as \
         columns, or JSON Lines with one object per line. If a row cannot be read, the whole file is refused.",
        schema::size(limits.batch_body_bytes_max)
    );
    let mut linked = example("t2");
    linked["linked"] = true.into();
    let example = json!({ LIST: [linked, example("t3")] });
    let of_transfers = Operation::new("createTransfers", "transfers", "Post many transfers", about)
        .writes()
        .takes(body(limits.batch_transfers_max), example)
        .takes_also(&[CSV, NDJSON], &schema::text());
    let max = limits.batch_transfers_max;
    let about = format!(
        "The transactions are posted in order, each with all of its postings or none. Each transaction has its own result. If one is \
         refused, the others are still posted, and the response is a problem with all results. The batch can have {max} postings in all."
    );
    let example =
        json!({ "transactions": [transactions::example("o78"), transactions::example("o79")] });
    let of_transactions = Operation::new(
        "createTransactions",
        "transfers",
        "Post many transactions",
        about,
    )
    .writes()
    .takes(
        fields::describe(|fields| describe_transactions(fields, max)),
        example,
    );
    let rules = || Rules::write(Need::Post, Repeat::ById).large(BodyLimit::Batch, 3);
    Routes::default()
        .route(TRANSFERS, rules(), create, with_results(of_transfers))
        .route(
            TRANSACTIONS,
            rules(),
            create_transactions,
            with_results(of_transactions),
        )
}

fn with_results(operation: Operation) -> Operation {
    operation
        .query(
            "on_refusal",
            "The answer if the ledger refuses a row. `error`, the default: status 422 with `summary` and `results`, and with the \
             code `batch_refused`, or `nothing_posted` if it refuses all. `result`: status 207 with the results.",
            schema::one_of(ON_REFUSAL),
        )
        .sends(&["Quorate-Refused-Earlier"])
        .answers::<Results<'_>>(200, "Everything was posted, now or earlier.")
        .answers::<Results<'_>>(207, "With `on_refusal=result`: some or all of the batch was refused.")
}

fn body(transfers_max: usize) -> Object {
    let list = schema::list(fields::describe(Sent::read_in_batch), 1, transfers_max);
    let list = schema::described(
        list.into(),
        "The transfers, in the order in which they are posted.",
    );
    ObjectBuilder::new()
        .property(LIST, list)
        .required(LIST)
        .additional_properties(Some(AdditionalProperties::FreeForm(false)))
        .build()
}

/// Reads the parameters of a request to `endpoint`.
fn read_terms<'c>(
    call: &'c ClientRequest,
    endpoint: &'static str,
) -> Result<(WriteTerms<'c>, OnRefusal)> {
    let mut params = call.params(&[WRITE_PARAMS, &["on_refusal"]].concat());
    let terms = call.terms_with(endpoint, &mut params);
    let choices = [OnRefusal::Result, OnRefusal::Error];
    let on_refusal = params.choice("on_refusal", Code::InvalidValue, ON_REFUSAL, choices);
    params.problems.finish()?;
    Ok((terms, on_refusal.unwrap_or(OnRefusal::Error)))
}

async fn create(app: &Shared, call: &ClientRequest) -> Result {
    let (terms, on_refusal) = read_terms(call, TRANSFERS)?;
    let mut sent = read_body(app, call, terms.deadline).await?;
    let pointer = |place| format!("/transfers/{place}");
    let sent = (&mut sent[..], Chains::OfTransfers);
    let postings = prepare(app, call, sent, pointer, terms.deadline).await?;

    let pending = write_postings(app, call, &terms, &postings);
    let written = pending.await?;
    let Reply::Transfers(results) = &written.reply else {
        return Err(ApiError::refused(&written));
    };
    let moved = swept_amounts(app, &postings, results).await?;
    let skipped = find_skipped(
        &postings,
        results,
        (0..postings.len()).map(|place| place..place + 1),
    );
    let mut results = explain(
        app,
        call,
        written.index,
        Chains::OfTransfers,
        &postings,
        results,
    )
    .await?;
    for (place, postings) in skipped {
        results.results[place].skipped = postings;
    }
    for (place, amount) in moved {
        results.results[place].amount = Some(amount);
    }
    conclude(&results, on_refusal, &written)
}

/// Returns the place among `spans` of each transaction whose steps have left out postings, and these postings.
fn find_skipped(
    postings: &[Prepared<'_>],
    results: &[TransferResult],
    spans: impl Iterator<Item = Range<usize>>,
) -> Vec<(usize, Vec<SkippedPosting>)> {
    let of_spans = spans.map(|span| skipped_in(&postings[span.clone()], &results[span]));
    of_spans
        .enumerate()
        .filter(|(_, skipped)| !skipped.is_empty())
        .collect()
}

/// Returns the place and the amount of each transfer in `postings` that took what was available or owed.
async fn swept_amounts(
    app: &Shared,
    postings: &[Prepared<'_>],
    results: &[TransferResult],
) -> Result<Vec<(usize, u128)>> {
    let wanted: Vec<_> = postings
        .iter()
        .enumerate()
        .filter(|(_, posting)| posting.resolved.step.is_sweep())
        .filter_map(|(place, posting)| {
            Some((place, results[place].position()?, posting.id.to_string()))
        })
        .collect();
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    let (reader, cost) = (app.state.reader(), Cost::of_objects(wanted.len()));
    reader
        .ledger(cost, move |reading| {
            let amount = |(place, at, id): &(_, _, String)| {
                Ok((*place, reading.transfer_at(*at, id)?.amount))
            };
            wanted.iter().map(amount).collect()
        })
        .await
}

/// Returns the places of the postings of each transaction. `links` says for each posting whether it is linked.
fn spans_of(links: impl Iterator<Item = bool>) -> Vec<Range<usize>> {
    let ends = (1..).zip(links).filter(|(_, is_linked)| !is_linked);
    let span = |start: &mut usize, (end, _)| Some(std::mem::replace(start, end)..end);
    ends.scan(0, span).collect()
}

/// Describes the body that [`read_transactions`] reads.
fn describe_transactions(fields: &mut Fields<'_, '_>, max: usize) {
    fields
        .about("The transactions, in the order in which they are posted.")
        .objects("transactions", true, Some(&(1..=max)), transactions::read);
}

/// Reads transactions with at most `max` postings in all, one chain of transfers after the other.
pub fn read_transactions(body: &[u8], max: usize) -> Result<Vec<Sent<'_>>> {
    const NAME: &str = "transactions";
    let mut problems = Problems::default();
    let (mut sent, mut count) = (Vec::new(), 0);
    let mut pairs = read_list(body, NAME, |element| {
        match element {
            // Elements beyond a limit are only counted, because the batch will be refused.
            _ if count >= max || sent.len() > max => {}
            Value::Object(pairs) => {
                let fields = Fields::new("/transactions", Some(count), pairs, &mut problems);
                sent.extend(fields.read(transactions::read));
            }
            other => {
                let pointer = Place::Pointer(format!("/{NAME}/{count}"));
                let detail = format!("must be an object, not {}", other.kind());
                problems.add(pointer, Code::InvalidValue, detail);
            }
        }
        count += 1;
    })?;
    if has_list(NAME, &mut pairs, &mut problems) && count == 0 {
        let detail = fields::wrong_length(NAME, &(1..=max), count);
        return Err(ApiError::invalid(
            Place::Pointer(format!("/{NAME}")),
            detail,
        ));
    }
    if count > max {
        return Err(too_many(NAME, count, max, "batch_transfers_max"));
    }
    if sent.len() > max {
        return Err(too_many(
            "or more postings",
            sent.len(),
            max,
            "batch_transfers_max",
        ));
    }
    problems.finish()?;
    Ok(sent)
}

/// Checks the fields that [`read_list`] has returned. Returns whether the array `name` is among them.
fn has_list(name: &str, pairs: &mut Pairs<'_>, problems: &mut Problems) -> bool {
    Fields::new("", None, pairs, problems).read(|fields| {
        // The elements were already read, so the array in `pairs` has none.
        let read = |_: &mut Problems, _, _| Ok(());
        let list = fields.list(name, true, ArrayBuilder::new, "an array", None, read);
        list.is_some()
    })
}

async fn create_transactions(app: &Shared, call: &ClientRequest) -> Result {
    let (terms, on_refusal) = read_terms(call, TRANSACTIONS)?;
    call.expect_json()?;
    let max = app.limits.batch_transfers_max;
    let mut sent = read_transactions(&call.body, max)?;
    let sent_spans = spans_of(sent.iter().map(|posting| posting.linked));
    let pointer = |place| {
        let which = sent_spans.partition_point(|span| span.end <= place);
        format!(
            "/transactions/{which}/postings/{}",
            place - sent_spans[which].start
        )
    };
    let sent = (&mut sent[..], Chains::Transactions);
    let mut postings = prepare(app, call, sent, pointer, terms.deadline).await?;
    if postings.len() > max {
        return Err(too_many(
            "postings and fees",
            postings.len(),
            max,
            "batch_transfers_max",
        ));
    }

    transactions::count_copies(call, &postings)?;
    let turn = transactions::turn_for_added(app, &postings, terms.deadline).await?;
    let pending = write_postings(app, call, &terms, &postings);
    let written = pending.await?;
    let Reply::Transfers(results) = &written.reply else {
        return Err(ApiError::refused(&written));
    };
    drop(turn);
    let skipped = find_skipped(
        &postings,
        results,
        spans_of(postings.iter().map(|it| it.linked)).into_iter(),
    );
    let results = &drop_skipped(&mut postings, results);
    // The node has added postings, and the state machine has skipped some.
    let spans = spans_of(postings.iter().map(|it| it.linked));
    let moved = swept_amounts(app, &postings, results).await?;
    // A transaction has the result of the posting that caused its refusal, or else that of its first posting.
    let is_cause = |place: &usize| matches!(results[*place], TransferResult::Refused(why) if why != Refusal::ChainFailed);
    let places = spans
        .iter()
        .map(|span| span.clone().find(is_cause).unwrap_or(span.start));
    let places: Vec<usize> = places.collect();
    let results = Vec::from_iter(places.iter().map(|place| results[*place]));
    let ids = Vec::from_iter(spans.iter().map(|span| postings[span.start].id.clone()));
    // The places ascend, so no swap moves a later one of these postings.
    for (which, place) in places.iter().enumerate() {
        postings.swap(which, *place);
    }
    let causes = &postings[..places.len()];
    let mut explained = explain(
        app,
        call,
        written.index,
        Chains::Transactions,
        causes,
        &results,
    )
    .await?;
    for (which, (fate, id)) in explained.results.iter_mut().zip(ids).enumerate() {
        fate.id = id;
        match results[which] {
            // Only the last posting of a transaction is not linked.
            TransferResult::Refused(Refusal::ExistsWithDifferentFields { fields })
                if fields & reply::fields::LINKED != 0 =>
            {
                fate.detail = Some(OTHER_POSTINGS.to_owned());
            }
            TransferResult::Refused(_) => {
                fate.posting =
                    Some(causes[which].resolved.requested.place - sent_spans[which].start)
            }
            TransferResult::Created(_) | TransferResult::Exists(_) | TransferResult::Skipped => {}
        }
    }
    for (place, amount) in moved {
        let which = spans.partition_point(|span| span.end <= place);
        explained.results[which].amount.get_or_insert(amount);
    }
    for (which, postings) in skipped {
        explained.results[which].skipped = postings;
    }
    conclude(&explained, on_refusal, &written)
}

/// Describes the `results` that `postings` got in the log entry at `index`, with the units and the earlier refusals from the state.
async fn explain<'d>(
    app: &Shared,
    call: &ClientRequest,
    index: u64,
    chains: Chains,
    postings: &'d [Prepared<'_>],
    results: &[TransferResult],
) -> Result<Results<'d>> {
    let refused = postings
        .iter()
        .zip(results)
        .filter_map(|(posting, result)| match result {
            TransferResult::Refused(refusal) => Some((posting, *refusal)),
            TransferResult::Created(_) | TransferResult::Exists(_) | TransferResult::Skipped => {
                None
            }
        });
    let refused = Vec::from_iter(refused);
    let reasons = reasons::describe(app, &refused).await?;
    let ids = Vec::from_iter(refused.iter().map(|(it, why)| (it.id.to_string(), *why)));
    let firsts = find_first_refusals(app, ids, index).await?;
    let refusals = reasons.into_iter().zip(firsts);
    let sees_all = call.check_access(Scope::Ledger, Access::Read, "").is_ok();
    let mut described = describe(index, postings, results, refusals, sees_all);
    if described.summary.refused > 0 {
        mark_final(
            &mut described.results,
            postings,
            results,
            chains,
            call.is_keyed(),
        );
    }
    Ok(described)
}

/// Says in each refusal among `rows` whether another copy of the request can still post its transfer.
fn mark_final(
    rows: &mut [BatchResult<'_>],
    postings: &[Prepared<'_>],
    results: &[TransferResult],
    chains: Chains,
    is_keyed: bool,
) {
    // A transaction has one row, so only transfers fail because of other rows.
    let lies_in_chain = |posting: &Prepared<'_>| chains == Chains::OfTransfers && posting.linked;
    let mut start = 0;
    for chain in postings.split_inclusive(|posting| !lies_in_chain(posting)) {
        let span = start..start + chain.len();
        start = span.end;
        let has_lasting_cause = chain.iter().zip(&results[span.clone()]).any(|pair| {
            matches!(pair, (posting, TransferResult::Refused(why)) if posting.is_refused_for_ever(why))
        });
        let refused = rows[span]
            .iter_mut()
            .filter(|row| row.result == BatchFate::Refused);
        refused.for_each(|row| row.is_final = Some(is_keyed || has_lasting_cause));
    }
}

/// Reads the transfers of a body, in the format that its `Content-Type` declares.
async fn read_body<'c>(
    app: &Shared,
    call: &'c ClientRequest,
    deadline: Instant,
) -> Result<Vec<Sent<'c>>> {
    match file_options(&call.headers) {
        Some(options) => read_file(app, call, &options, deadline).await,
        None => {
            call.expect_json().map_err(|refusal| {
                let files = MEDIA.map(|(media, _)| media);
                refusal.hint(&format!("A file can be {}", files.join(", ")))
            })?;
            read(&call.body, app.limits.batch_transfers_max)
        }
    }
}

/// Reads the transfers of a JSON body. A batch may have at most `max` transfers.
pub fn read(body: &[u8], max: usize) -> Result<Vec<Sent<'_>>> {
    let mut problems = Problems::default();
    let (mut sent, mut count) = (Vec::new(), 0);
    let mut pairs = read_list(body, LIST, |element| {
        match element {
            // Elements beyond the limit are only counted, because the batch will be refused.
            _ if count >= max => {}
            Value::Object(pairs) => {
                let fields = Fields::new("/transfers", Some(count), pairs, &mut problems);
                sent.push(fields.read(Sent::read_in_batch));
            }
            other => {
                let pointer = Place::Pointer(format!("/transfers/{count}"));
                let detail = format!("a transfer must be an object, not {}", other.kind());
                problems.add(pointer, Code::InvalidValue, detail);
            }
        }
        count += 1;
    })?;
    if has_list(LIST, &mut pairs, &mut problems) && count == 0 {
        let pointer = Place::Pointer(format!("/{LIST}"));
        problems.add(pointer, Code::InvalidValue, "\"transfers\" is empty");
    }
    if count > max {
        return Err(too_many("transfers", count, max, "batch_transfers_max"));
    }
    problems.finish()?;
    Ok(sent)
}

type Results<'a> = BatchResults<BatchResult<'a>>;

/// Returns whether an earlier request had already received one of the refusals.
fn is_repeated(results: &Results<'_>) -> bool {
    results.results.iter().any(|fate| fate.refused_at.is_some())
}

/// Describes the results of a batch. `refusals` has the reason for each refused transfer, and its first refusal if an earlier
/// request had already received that. Unless `sees_all` is set, the response does not describe existing transfers.
fn describe<'d>(
    index: u64,
    postings: &'d [Prepared<'_>],
    results: &[TransferResult],
    mut refusals: impl Iterator<Item = (String, Option<FirstRefusal>)>,
    sees_all: bool,
) -> Results<'d> {
    assert_eq!(
        postings.len(),
        results.len(),
        "the machine answers every transfer"
    );
    let mut summary = Summary::default();
    let results = postings.iter().zip(results).map(|(posting, result)| {
        let mut fate = BatchResult::new(&*posting.id, BatchFate::Created);
        match result {
            TransferResult::Created(at) => {
                summary.created += 1;
                fate.seq = Some(at.record);
            }
            TransferResult::Exists(at) => {
                summary.exists += 1;
                fate.result = BatchFate::Exists;
                fate.created_index = Some(at.index);
                fate.seq = Some(at.record);
            }
            TransferResult::Skipped => {
                unreachable!("a transfer or a transaction is never skipped as a whole")
            }
            TransferResult::Refused(refusal) => {
                summary.refused += 1;
                fate.result = BatchFate::Refused;
                fate.code = Some(refusal.code().into());
                let is_taken = matches!(refusal, Refusal::ExistsWithDifferentFields { .. });
                let (reason, first) = refusals.next().expect("each refusal has a reason");
                let reason = if is_taken && !sees_all {
                    TAKEN.to_owned()
                } else {
                    reason
                };
                fate.detail = Some(match first {
                    None => reason,
                    Some(first) => {
                        let detail = first.describe(&reason);
                        fate.refused_index = Some(first.index);
                        fate.refused_at = Some(first.at);
                        detail
                    }
                });
            }
        }
        fate
    });
    let results = results.collect();
    Results {
        index,
        summary,
        results,
    }
}

/// Creates the response to a batch, or its error.
fn conclude(results: &Results<'_>, on_refusal: OnRefusal, written: &Written) -> Result {
    if on_refusal == OnRefusal::Error && results.summary.refused > 0 {
        return Err(refusal(results).written(written).into());
    }
    Ok(answer(results).written(written))
}

/// Creates the response to a batch, without its log index.
fn answer(results: &Results<'_>) -> Response {
    let status = match results.summary.refused {
        0 => StatusCode::OK,
        _ => StatusCode::MULTI_STATUS,
    };
    let response = Response::json(results).status(status);
    if is_repeated(results) {
        response.header(REFUSED_EARLIER, HeaderValue::from_static("true"))
    } else {
        response
    }
}

/// Creates the error for a batch with refused rows. It names the first refusal that is not the consequence of another one.
fn refusal(results: &Results<'_>) -> Problem {
    let mut refusals = results
        .results
        .iter()
        .filter(|fate| fate.result == BatchFate::Refused);
    let cause = refusals.find(|fate| fate.code.as_deref() != Some(Code::ChainFailed.name()));
    let cause = cause.and_then(|fate| Some(format!(". {}: {}", fate.id, fate.detail.as_ref()?)));
    let Summary {
        created,
        exists,
        refused,
    } = results.summary;
    let (code, counts) = match created + exists {
        0 => (Code::NothingPosted, "no transfer was posted".to_owned()),
        posted => (
            Code::BatchRefused,
            format!("the ledger has posted {posted} of the batch, and refused {refused}"),
        ),
    };
    let is_final = results
        .results
        .iter()
        .all(|row| row.is_final != Some(false));
    let problem = Problem::new(code, counts + &cause.unwrap_or_default())
        .final_if(is_final)
        .with("summary", json!(results.summary))
        .with("results", json!(results.results));
    if is_repeated(results) {
        problem.header(REFUSED_EARLIER, HeaderValue::from_static("true"))
    } else {
        problem
    }
}

#[cfg(test)]
mod tests;
