//! The endpoint that shows a transfer, the fields of transfers in requests and answers, and the errors for refusals.

mod reasons;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::slice;

use axum::http::{HeaderName, HeaderValue};
use serde_json::{Value, json};

pub use self::reasons::find_units;
use quorate_client::api::schema;
use quorate_client::api::transfers::{ArchivedIn, BalancesAfter, KINDS, TransferBody};
use quorate_machine::{
    AccountRef, Command, Ending, Left, NewTransfer, Position, Rejection, Reply, Step,
    TransferResult, id, refusal, reply,
};
use quorate_raft::Written;
use quorate_storage::nanos;
use quorate_storage::state::{At, TransferRow};

use self::reasons::{Referred, Unit};
use crate::access::{Access, Caller, READ_LEDGER, Scope};
use crate::app::{Shared, blocking};
use crate::core::{
    Answer, ApiError, ClientRequest, Code, Problem, Result, Rules, created_status, location,
    rfc3339,
};
use crate::idempotency::{Terms, write};
use crate::input::fields::Fields;
use crate::ledger::describe_differences;
use crate::ledger::metadata::{metadata_pairs, original_metadata, read_metadata, shown};
use crate::openapi::Operation;
use crate::routes::Routes;

pub const TRANSFERS: &str = "/v1/transfers/";

pub fn routes() -> Routes {
    Routes::default().route(
        "GET /v1/transfers/{id}",
        Rules::read(READ_LEDGER),
        show,
        Operation::new(
            "getTransfer",
            "transfers",
            "Get a transfer",
            "Returns a transfer that was posted or permanently refused.",
        )
        .reads()
        .path("id", "The transfer.", schema::transfer_id())
        .answers::<TransferBody>(200, "The transfer."),
    )
}

/// Returns an example of a valid transfer.
pub fn example(id: &str) -> Value {
    json!({
        "id": id, "debit_account": "bank", "credit_account": "users:alice", "amount": "1250", "code": 1,
        "metadata": { "order": "77" },
    })
}

/// The transfer that a request body describes. Its strings borrow from the body, unless they contain escape sequences.
#[derive(Clone, Debug)]
pub struct Draft<'a> {
    pub id: Cow<'a, str>,
    debit: Cow<'a, str>,
    credit: Cow<'a, str>,
    amount: u128,
    code: u32,
    pub linked: bool,
    pub metadata: Cow<'a, str>,
    /// Effect of the transfer. The position of an earlier transfer is known only after [`Draft::refer_to`].
    step: Step,
    /// The earlier transfer that the step refers to: see [`id::names_transfer`].
    pub of: Option<Cow<'a, str>>,
    /// Unit of the amounts in a refusal, see [`find_units`].
    unit: Option<Unit>,
    /// The transfer that `of` names, after [`Draft::refer_to`].
    referred: Option<Box<Referred>>,
}

/// Position of an earlier transfer that was not looked up yet.
const UNKNOWN: Position = Position {
    index: 0,
    record: 0,
};

impl<'a> Draft<'a> {
    /// Reads the fields of a transfer. The ledger decides later whether it accepts the transfer.
    pub fn read(fields: &mut Fields<'_, 'a>) -> Draft<'a> {
        Draft::read_fields(fields, true)
    }

    /// Reads a posting of a transaction. It has the fields of a transfer without `id`, `linked` and `metadata`.
    pub fn read_posting(fields: &mut Fields<'_, 'a>) -> Draft<'a> {
        Draft::read_fields(fields, false)
    }

    #[inline]
    fn read_fields(fields: &mut Fields<'_, 'a>, is_transfer: bool) -> Draft<'a> {
        let id = match is_transfer {
            true => fields
                .about("The id, chosen by the client. One id stands for one transfer forever.")
                .id("id"),
            false => Cow::default(),
        };
        let debit = fields
            .about("The account that the amount leaves. Required unless there is an `of`.")
            .optional_id("debit_account");
        let credit = fields
            .about("The account that the amount reaches. Required unless there is an `of`.")
            .optional_id("credit_account");
        let amount = fields
            .about(
                "The amount in minor units of the ledger's asset, at least 1: with scale 2, `1250` stands for 12.50. An \
                 integer may be at most 2^53 - 1. Required unless there is an `of`: without it, a capture or a refund takes \
                 all that is left.",
            )
            .amount("amount");
        let mut draft = Draft {
            id,
            debit: debit.unwrap_or_default(),
            credit: credit.unwrap_or_default(),
            amount: amount.unwrap_or_default(),
            code: fields.about("A number of your choice. The default is 0.").optional_integer("code", u32::MAX),
            linked: is_transfer
                && fields
                    .about(
                        "Links the transfer to the next one of the batch. Linked transfers are posted together or not at all.",
                    )
                    .flag("linked"),
            metadata: match is_transfer {
                true => read_metadata(fields),
                false => Cow::default(),
            },
            step: Step::Transfer,
            of: None,
            unit: None,
            referred: None,
        };
        draft.read_step(fields, amount);
        draft
    }

    /// Reads the fields that make the transfer a hold, or a step of an earlier transfer, and checks which fields belong together.
    fn read_step(&mut self, fields: &mut Fields<'_, 'a>, amount: Option<u128>) {
        let given = [
            !self.debit.is_empty(),
            !self.credit.is_empty(),
            amount.is_some(),
        ];
        // A batch has thousands of ordinary transfers.
        if given == [true; 3] && fields.is_finished() {
            return;
        }
        let kind = fields
            .about(
                "`hold` reserves the amount. `capture` moves held money, `void` releases it, and `refund` moves money back. Without \
                 this field, the amount moves at once.",
            )
            .choice("kind", KINDS, |name| KINDS.iter().copied().find(|kind| *kind == name));
        self.of = fields
            .about(
                "The earlier transfer that is captured, voided or refunded. Its accounts apply. A transaction stands for all of its \
                 postings, and `o77/1` only for the first one.",
            )
            .optional_transfer("of");
        let keep = fields
            .about("Keep holding the rest after a capture. Otherwise, the rest is released.")
            .flag("keep");
        let lasts = fields
            .about("The time after which a hold ends by itself. Without it, the hold lasts until it is captured or voided.")
            .duration("expires_in");
        let of = UNKNOWN;
        self.step = match kind {
            None => Step::Transfer,
            Some("hold") => Step::Hold {
                lasts_ns: lasts.map_or(0, nanos),
            },
            Some("capture") => Step::Capture { of, keep },
            Some("void") => Step::Void { of },
            Some(_) => Step::Refund { of },
        };
        let refers = self.step.of().is_some();
        for (name, is_given) in ["debit_account", "credit_account", "amount"]
            .into_iter()
            .zip(given)
        {
            if !refers && !is_given {
                fields.missing(name);
            }
        }
        if refers && self.of.is_none() {
            fields.missing("of");
        }
        let is_void = matches!(self.step, Step::Void { .. });
        let extra = [
            (
                "debit_account",
                refers && given[0],
                "is the one of the earlier transfer: leave it out",
            ),
            (
                "credit_account",
                refers && given[1],
                "is the one of the earlier transfer: leave it out",
            ),
            (
                "amount",
                refers && amount == Some(0),
                "must be at least 1: leave it out for all that is left",
            ),
            (
                "amount",
                is_void && amount.is_some(),
                "must be left out, because a void releases everything",
            ),
            (
                "of",
                !refers && self.of.is_some(),
                "needs the kind capture, void or refund",
            ),
            (
                "keep",
                keep && !matches!(kind, Some("capture")),
                "needs the kind capture",
            ),
            (
                "expires_in",
                lasts.is_some() && !matches!(kind, Some("hold")),
                "needs the kind hold",
            ),
        ];
        for (name, is_wrong, why) in extra {
            if is_wrong {
                fields.wrong(name, format!("{name:?} {why}"));
            }
        }
    }

    /// Describes the differences between this transfer and an existing one. They are in `fields`, as bits of [`reply::fields`].
    fn differences(&self, row: &TransferRow, fields: u16) -> String {
        let step = row.step.as_ref();
        let metadata = match row.lacks_metadata {
            true => "in an archived file",
            false => &row.metadata,
        };
        let exists = step.map_or_else(
            || describe_step(Step::Transfer, None),
            |step| describe_step(step.step, step.of.as_deref().map(id::named_transfer)),
        );
        let sent = describe_step(self.step, self.of.as_deref().map(id::named_transfer));
        let all = step.is_some_and(|step| step.all);
        let amount = |amount: u128, all: bool| match all {
            true => "all that is left".to_owned(),
            false => amount.to_string(),
        };
        describe_differences(
            "Transfer",
            &row.id,
            &[
                ("debit_account", &row.debit_account, &self.debit),
                ("credit_account", &row.credit_account, &self.credit),
                (
                    "amount",
                    &amount(row.amount, all),
                    &amount(self.amount, self.amount == 0),
                ),
                ("code", &row.code, &self.code),
                ("linked", &row.linked, &self.linked),
                (
                    "metadata",
                    &original_metadata(metadata, &self.metadata, fields),
                    &shown(&self.metadata),
                ),
                ("kind", &exists, &sent),
            ],
        )
    }

    /// Returns the transfer as a command for the state machine.
    pub fn command(&self) -> NewTransfer<'_> {
        NewTransfer {
            id: &self.id,
            debit: AccountRef::Id(&self.debit),
            credit: AccountRef::Id(&self.credit),
            amount: self.amount,
            code: self.code,
            linked: self.linked,
            metadata: &self.metadata,
            step: self.step,
        }
    }
}

/// Converts a transfer from a file. The amount in the file must be in minor units.
impl From<quorate_interchange::Transfer> for Draft<'static> {
    fn from(row: quorate_interchange::Transfer) -> Draft<'static> {
        let amount = row.amount.minor(0).expect("read as minor units");
        Draft {
            metadata: quorate_interchange::metadata_json(&row.metadata).into(),
            id: row.id.into(),
            debit: row.debit_account.into(),
            credit: row.credit_account.into(),
            amount,
            code: row.code,
            linked: row.linked,
            step: Step::Transfer,
            of: None,
            unit: None,
            referred: None,
        }
    }
}

/// Describes for an error message what a transfer does. `of` is the earlier transfer.
fn describe_step(step: Step, of: Option<&str>) -> String {
    let kind = step.name().unwrap_or("transfer");
    let of = of.map(|of| format!(" of {of}")).unwrap_or_default();
    let more = match step {
        Step::Hold { lasts_ns } if lasts_ns != 0 => {
            format!(" that expires in {} ms", lasts_ns / 1_000_000)
        }
        Step::Capture { keep: true, .. } => " that keeps the rest".to_owned(),
        _ => String::new(),
    };
    format!("{kind}{of}{more}")
}

/// Returns a transfer as responses show it.
pub fn transfer_body(row: TransferRow) -> TransferBody {
    let step = row.step.as_ref();
    let left = step.and_then(|step| step.left);
    let expires = step.filter(|step| left.is_some() && step.ends_ns != 0);
    let status = match (row.refusal, left, step) {
        (1.., ..) => "refused",
        (_, Some(left), _) => left.ended.map_or("held", Ending::name),
        (_, _, Some(step)) if !step.step.moves() => Ending::Voided.name(),
        _ => "posted",
    };
    TransferBody {
        id: row.id,
        result: None,
        status: status.into(),
        kind: step.and_then(|step| step.step.name()).map(Cow::from),
        remaining: left.map(|left| left.amount),
        expires_at: expires.map(|step| rfc3339(step.ends_ns)),
        of: row.step.and_then(|step| step.of),
        refusal: refusal_name(row.refusal).map(Cow::from),
        ledger: row.ledger,
        debit_account: row.debit_account,
        credit_account: row.credit_account,
        amount: row.amount,
        code: row.code,
        linked: row.linked,
        metadata: (!row.lacks_metadata).then(|| metadata_pairs(&row.metadata)),
        balances_after: row.archived.is_none().then(|| BalancesAfter {
            debit: row.debit_after.into(),
            credit: row.credit_after.into(),
        }),
        archived: row.archived.map(|archived| ArchivedIn {
            file: archived.file,
            hash: hex::encode(archived.hash),
        }),
        created_at: rfc3339(row.time_ns),
        created_index: row.position.index,
        seq: row.position.record,
        index: None,
    }
}

/// Description of a refusal if the client may not see the existing transfer.
pub const TAKEN: &str = "the id belongs to another transfer";

fn refusal_name(number: u16) -> Option<&'static str> {
    (number != 0).then(|| refusal::name(number).unwrap_or("unknown"))
}

/// Posts a single transfer.
pub async fn post(
    app: &Shared,
    call: &ClientRequest,
    terms: &Terms<'_>,
    mut draft: Draft<'_>,
) -> Result {
    let command = Command::Transfers(vec![draft.command()]);
    let pending = write(app, call, terms, command);
    let written = pending
        .await
        .map_err(|error| error.check(|| format!("{TRANSFERS}{}", draft.id)))?;
    let result = match &written.reply {
        Reply::Transfers(results) if results.len() == 1 => results[0],
        _ => return Err(ApiError::refused(&written)),
    };
    let (existence, row) = match result {
        // The transfer was just applied, so it is still in memory, and reading it does not block.
        TransferResult::Created(at) if !written.replayed => (
            reply::Existence::Created,
            app.raft.view().transfer_at(at, &draft.id)?,
        ),
        TransferResult::Created(at) => (reply::Existence::Created, old(app, at, &draft.id).await?),
        TransferResult::Exists(at) => (reply::Existence::Existed, old(app, at, &draft.id).await?),
        TransferResult::Refused(rejection) => {
            return Err(refused(app, call, &mut draft, rejection, &written).await?);
        }
    };
    let mut row = row.value;
    if existence == reply::Existence::Created {
        show_as_made(slice::from_mut(&mut row), slice::from_ref(&draft));
    }
    let mut transfer = transfer_body(row);
    let (status, result) = created_status(existence);
    transfer.result = Some(result);
    transfer.index = Some(written.index);
    let answer = Answer::json(&transfer).status(status).written(&written);
    Ok(location(answer, &format!("{TRANSFERS}{}", draft.id)))
}

/// Prepares `rows` for the answer to the request that created them from `drafts`. Holds and metadata may have changed since, but a request
/// that is repeated with its idempotency key must get the first answer. If a transfer existed before the request, the answer shows its
/// present state: the stored reply does not contain the state at that time.
pub fn show_as_made(rows: &mut [TransferRow], drafts: &[Draft<'_>]) {
    for (row, draft) in rows.iter_mut().zip(drafts) {
        (row.metadata, row.lacks_metadata) = (draft.metadata.to_string(), false);
        if let Some(left) = row.step.as_mut().and_then(|step| step.left.as_mut()) {
            *left = Left::of(None, row.amount);
        }
    }
}

/// Creates the error for a transfer that the ledger refused.
pub async fn refused(
    app: &Shared,
    call: &ClientRequest,
    draft: &mut Draft<'_>,
    rejection: Rejection,
    written: &Written,
) -> Result<ApiError> {
    let result = TransferResult::Refused(rejection);
    find_units(app, slice::from_mut(draft), &[result]).await?;
    let detail = match rejection {
        Rejection::ExistsWithDifferentFields { fields } => {
            differences(app, call, draft, fields).await?
        }
        _ => Some(draft.refusal(&rejection)),
    };
    let error = ApiError::from(Problem::from(rejection).written(written));
    let error = match detail {
        Some(detail) => error.explained(detail),
        None => without_fields(error),
    };
    let refused = vec![(draft.id.to_string(), rejection)];
    let earlier = find_earlier(app, refused, written.index).await?.remove(0);
    Ok(match earlier {
        Some(earlier) => earlier.added_to(error),
        None => error,
    })
}

impl Draft<'_> {
    /// Returns true if the step can be taken for several transfers at once, because it takes all that is left of each.
    pub fn takes_all(&self) -> bool {
        self.amount == 0 && !matches!(self.step, Step::Capture { keep: true, .. })
    }

    /// Gives the step the position and the accounts of the `earlier` transfer, which is the one that `of` names.
    pub fn refer_to(&mut self, call: &ClientRequest, earlier: Option<TransferRow>) -> Result<()> {
        let id = self.of.as_deref().unwrap_or_default();
        let earlier = earlier.ok_or_else(|| {
            let detail = format!("Transfer {id}, which \"of\" names, does not exist: an earlier request must have posted it");
            ApiError::new(Code::TransferNotFound, detail)
        })?;
        check_writable(call, &earlier)?;
        self.referred = Some(Box::new(Referred::new(&earlier)));
        let (debit, credit) = (earlier.debit_account, earlier.credit_account);
        let at = earlier.position;
        (self.debit, self.credit) = (debit.into(), credit.into());
        match &mut self.step {
            Step::Capture { of, .. } | Step::Void { of } => *of = at,
            Step::Refund { of } => {
                *of = at;
                std::mem::swap(&mut self.debit, &mut self.credit);
            }
            Step::Transfer | Step::Hold { .. } => {}
        }
        Ok(())
    }
}

/// Marks each step in `drafts` that follows another step for the same transfer in its chain, so that a refusal can mention this.
pub fn mark_shared(drafts: &mut [Draft<'_>]) {
    for chain in drafts.split_inclusive_mut(|draft| !draft.linked) {
        let mut seen = BTreeSet::new();
        for draft in chain {
            if let Some(referred) = &mut draft.referred {
                referred.is_shared = !seen.insert(draft.step.of());
            }
        }
    }
}

/// Checks that the client may write to both accounts of an existing transfer.
pub fn check_writable(call: &ClientRequest, row: &TransferRow) -> Result<()> {
    let check = |account: &str| call.check_access(Scope::Ledger, Access::Write, account);
    let checked = check(&row.debit_account).and_then(|()| check(&row.credit_account));
    // The error must not name an account of a hidden transfer.
    checked.map_err(|_| {
        let id = &row.id;
        let detail = format!("the token does not permit writes to both accounts of {id}");
        ApiError::new(Code::Forbidden, detail)
    })
}

/// Describes the differences between `draft` and the existing transfer with the same id. Returns `None` if the client may not see
/// that transfer.
async fn differences(
    app: &Shared,
    call: &ClientRequest,
    draft: &Draft<'_>,
    fields: u16,
) -> Result<Option<String>> {
    let (view, id) = (app.raft.view(), draft.id.clone().into_owned());
    let found = blocking(move || view.transfer(&id)).await?;
    let seen = found.value.filter(|row| check_seen(call, row).is_ok());
    Ok(seen.map(|row| draft.differences(&row, fields)))
}

/// Checks that the client may see the transfer in `row`. Access to one of its accounts is enough.
pub fn check_seen(call: &ClientRequest, row: &TransferRow) -> Result<()> {
    // The error must not name an account of a hidden transfer.
    let hidden = || ApiError::new(Code::Forbidden, "the token permits neither account");
    is_seen(&call.caller, row).then_some(()).ok_or_else(hidden)
}

/// Returns whether `caller` may see the transfer in `row`.
pub fn is_seen(caller: &Caller, row: &TransferRow) -> bool {
    let mut accounts = [&row.debit_account, &row.credit_account].into_iter();
    accounts.any(|account| {
        caller
            .check_start(Scope::Ledger, Access::Read, account)
            .is_ok()
    })
}

/// Removes everything about an existing transfer from the error for a request with the same id, because the client may not see the
/// transfer.
fn without_fields(error: ApiError) -> ApiError {
    match error {
        ApiError::Problem(mut problem) => {
            problem.extra.remove("fields");
            problem.detail = TAKEN.to_owned();
            ApiError::Problem(problem)
        }
        error @ ApiError::NotLeader { .. } => error,
    }
}

/// Reads a transfer on a thread for blocking work, because the transfer may no longer be in memory.
async fn old(app: &Shared, at: Position, id: &str) -> Result<At<TransferRow>> {
    let (view, id) = (app.raft.view(), id.to_owned());
    blocking(move || view.transfer_at(at, &id)).await
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id_if(TRANSFERS, id::names_transfer)?.into_owned();
    let permit = app.permit(call.only_read_terms()?).await?;
    let (view, wanted) = (app.raft.view(), id.clone());
    let row = blocking(move || view.transfer(id::named_transfer(&wanted))).await?;
    let found = row
        .value
        .ok_or_else(|| ApiError::absent(Code::TransferNotFound, &id, row.index, &permit))?;
    check_seen(call, &found)?;
    let mut transfer = transfer_body(found);
    transfer.index = Some(row.index);
    Ok(Answer::json(&transfer).read(row.index, &permit))
}

/// Formats the position of a transfer for a cursor.
pub fn position_text(position: Position) -> String {
    format!("{}.{}", position.index, position.record)
}

/// Parses the output of [`position_text`].
pub fn position(text: &str) -> Option<Position> {
    let (index, record) = text.split_once('.')?;
    Some(Position {
        index: index.parse().ok()?,
        record: record.parse().ok()?,
    })
}

/// Header with the value `true` on an answer that contains a refusal which an earlier request had already received.
pub const REFUSED_EARLIER: HeaderName = HeaderName::from_static("quorate-refused-earlier");

/// The first refusal of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Earlier {
    /// Log time when the transfer was first refused.
    pub at: String,
    /// Log index of the first refusal.
    pub index: u64,
}

impl Earlier {
    /// Describes the first refusal with its time and its `reason`, and advises the client to use a new id.
    pub fn describe(&self, reason: &str) -> String {
        format!(
            "refused earlier, on {} at log index {}, for this reason: {reason}. The id stays refused: to try again, use a new id",
            self.at, self.index
        )
    }

    /// Adds the time and the log index of the first refusal to the error response for a single transfer.
    pub fn added_to(self, error: ApiError) -> ApiError {
        let ApiError::Problem(mut problem) = error else {
            return error;
        };
        problem.detail = self.describe(&problem.detail);
        problem
            .with("refused_at", self.at)
            .with("refused_index", self.index.to_string())
            .header(REFUSED_EARLIER, HeaderValue::from_static("true"))
            .into()
    }
}

/// Returns the first refusal of each transfer in `refused`, or `None` if the transfer had not been refused before this request.
/// `refused` contains the ids of the transfers, and the reasons why they were refused at log index `index`.
pub async fn find_earlier(
    app: &Shared,
    refused: Vec<(String, Rejection)>,
    index: u64,
) -> Result<Vec<Option<Earlier>>> {
    // The replicated state does not store refusals of these kinds, so there is no first refusal to find.
    if refused
        .iter()
        .all(|(_, rejection)| rejection.remembered_as().is_none())
    {
        return Ok(vec![None; refused.len()]);
    }
    let view = app.raft.view();
    blocking(move || {
        let first = |(id, rejection): (String, Rejection)| {
            let Some(remembered) = rejection.remembered_as() else {
                return Ok(None);
            };
            let row = view.transfer(&id)?.value;
            let row = row.filter(|row| row.refusal == remembered && row.position.index < index);
            Ok(row.map(|row| Earlier {
                at: rfc3339(row.time_ns),
                index: row.position.index,
            }))
        };
        refused.into_iter().map(first).collect()
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::json::read_object;

    #[test]
    fn a_transfer_is_read_from_its_fields() {
        let body = br#"{"id":"t\u0031","debit_account":"a","credit_account":"b","amount":"12",
            "code":7,"linked":true,"metadata":{"k":"v"}}"#;
        let draft = read_object(body, Draft::read).unwrap();
        let expected = NewTransfer {
            id: "t1",
            debit: AccountRef::Id("a"),
            credit: AccountRef::Id("b"),
            amount: 12,
            code: 7,
            linked: true,
            metadata: r#"{"k":"v"}"#,
            step: Step::Transfer,
        };
        assert_eq!(draft.command(), expected);
    }

    #[test]
    fn every_remembered_refusal_has_the_name_of_its_rejection() {
        for number in 1..=refusal::LAST {
            assert_ne!(refusal_name(number), Some("unknown"), "{number}");
        }
        assert_eq!(refusal_name(0), None);
    }

    #[test]
    fn a_position_survives_a_cursor() {
        let at = Position {
            index: u64::MAX,
            record: 7,
        };
        assert_eq!(position(&position_text(at)), Some(at));
        assert_eq!(position("7"), None);
        assert_eq!(position("a.b"), None);
    }
}
