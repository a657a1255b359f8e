//! Translates operations of the history to HTTP requests, and responses to outcomes.
//!
//! | operation | request |
//! |---|---|
//! | read, write, cas of register `r7` | `GET`, `PUT /v1/kv/r7`, with `If-Match` or `If-None-Match` |
//! | add to, read of set `s1` | `PUT /v1/kv/s1%2F12`, `GET /v1/kv?prefix=s1%2F` |
//! | transfer, read of the bank | `POST /v1/transfers`, `GET /v1/accounts?ledger=bank` |
//! | writes and reads of the ledger | see [`ledger_write`] and [`path`] |
//! | deals and reports of the marketplace | see [`market`] |

mod market;

use std::collections::{BTreeMap, BTreeSet};

use quorate_checkers::history::books::{
    AccountRow, CHANGED, CREDITS_LIMITED, DEBITS_LIMITED, EXISTS, Fate, Item, Kind, LedgerRow,
    Look, NewAccount, NewLedger, Seen, Sums, TransferRow, What, Write, is_transaction,
};
use quorate_checkers::history::export::is_set;
use quorate_checkers::history::{Answer, Call, Level};
use quorate_checkers::market::{Deal, LEDGER};
use quorate_test_support::http::{Request, Response};
use serde::Deserialize as _;
use serde_json::{Value, json};

/// The timeout that each request gives the node.
const TIMEOUT: &str = "timeout=3s";
/// The ledger of the bank.
pub(crate) const BANK: &str = "bank";

/// A request, with everything that is necessary to send it.
#[derive(Clone, Debug, PartialEq)]
pub struct Asked {
    /// The operation.
    pub call: Call,
    /// The register or set, or `None` for the bank.
    pub key: Option<String>,
    /// The level of a read.
    pub level: Option<Level>,
    /// Writes: the idempotency key or transfer id.
    pub op: Option<String>,
    /// The entity tag that a conditional write expects, or the cursor of a further page.
    pub tag: Option<String>,
    /// Reads: the index that must be seen.
    pub min_index: Option<u64>,
    /// Reads: the token of the client's session. It demands `min_index` at least.
    pub session: Option<String>,
    /// Reads: the accepted age, in nanoseconds.
    pub max_staleness: Option<u64>,
}

/// The meaning of an answer.
#[derive(Clone, Debug, PartialEq)]
pub enum Said {
    /// The operation took effect, with this result.
    Done(Told),
    /// It certainly did not happen and will not.
    NotApplied(String),
    /// Unknown.
    Unknown(String),
    /// No correct node sends this response.
    Absurd(String),
}

/// An answer with its metadata.
#[derive(Clone, Debug, PartialEq)]
pub struct Told {
    /// The answer.
    pub answer: Answer,
    /// Where it was applied, or the index that was read.
    pub index: Option<u64>,
    /// Reads: the level reached.
    pub reached: Option<Level>,
    /// Reads: the proven bound on the age, in nanoseconds.
    pub staleness: Option<u64>,
    /// The token of the session.
    pub session: Option<String>,
    /// The register's tag, or the cursor of a list's next page.
    pub tag: Option<String>,
    /// Answers about the books: the log times in them, by log index.
    pub times: BTreeSet<(u64, String)>,
}

/// Returns the HTTP request for an operation.
pub(crate) fn request(asked: &Asked) -> Request {
    let key = asked.key.as_deref();
    match &asked.call {
        Call::Read => Request {
            method: "GET",
            path: read_path(key, asked.level.unwrap_or(Level::Leader)) + &terms(asked),
            headers: session(asked),
            ..Request::default()
        },
        Call::Transfer(transfer) => Request {
            method: "POST",
            path: format!("/v1/transfers?{TIMEOUT}"),
            body: json!({
                "id": asked.op, "debit_account": transfer.from, "credit_account": transfer.to,
                "amount_minor": transfer.amount.to_string(), "code": 1,
            })
            .to_string(),
            ..Request::default()
        },
        Call::Write(value) => put(asked, key.unwrap_or_default(), *value),
        Call::Add(element) => {
            let path = format!("{}%2F{element}", key.unwrap_or_default());
            put(asked, &path, *element)
        }
        Call::Cas(old, new) => {
            let mut request = put(asked, key.unwrap_or_default(), *new);
            request.headers.push(match (old, &asked.tag) {
                (Some(_), Some(tag)) => ("if-match", tag.clone()),
                _ => ("if-none-match", "*".to_owned()),
            });
            request
        }
        Call::Book(write) => ledger_write(write),
        Call::Deal(deal) => market::write(deal, asked.op.as_deref().unwrap_or_default()),
        Call::Report(report) => market::read(report, asked.level.unwrap_or(Level::Leader)),
        Call::Look(look) => Request {
            method: "GET",
            path: path(
                look,
                asked.level.unwrap_or(Level::Leader),
                asked.tag.as_deref(),
            ),
            ..Request::default()
        },
    }
}

fn put(asked: &Asked, key: &str, value: i64) -> Request {
    Request {
        method: "PUT",
        path: format!("/v1/kv/{key}?{TIMEOUT}"),
        headers: vec![("idempotency-key", asked.op.clone().unwrap_or_default())],
        body: value.to_string(),
    }
}

fn read_path(key: Option<&str>, level: Level) -> String {
    let what = match key {
        None => format!("/v1/accounts?ledger={BANK}&limit=100&"),
        Some(key) if is_set(key) => format!("/v1/kv?prefix={key}%2F&limit=1000&"),
        Some(key) => format!("/v1/kv/{key}?"),
    };
    format!("{what}consistency={level}&{TIMEOUT}")
}

/// Returns the query parameters of a read that set the log index and the age of the data it accepts.
fn terms(asked: &Asked) -> String {
    let index = asked.min_index.filter(|_| asked.session.is_none());
    let index = index.map(|index| format!("&min_index={index}"));
    let age = asked.max_staleness.map(|age| age / 1_000_000);
    let age = age.map(|age| format!("&max_staleness={age}ms"));
    // The history names the node that was asked. If it forwarded the read, the answer would be that of another node.
    let is_local = asked.min_index.is_some() || asked.max_staleness.is_some();
    let route = is_local.then(|| "&route=local".to_owned());
    [index, age, route].into_iter().flatten().collect()
}

/// Returns the header with the token of the client's session, if the read sends one.
fn session(asked: &Asked) -> Vec<(&'static str, String)> {
    let token = asked.session.clone();
    token
        .map(|token| ("quorate-session", token))
        .into_iter()
        .collect()
}

/// The meaning of the answer.
pub fn said(asked: &Asked, response: &Response) -> Said {
    let code = response.field("code");
    let answer = match (&asked.call, response.status) {
        (Call::Read, 200) => read(asked, response),
        (Call::Read, 404) if code == "key_not_found" => Some(Answer::Register(None)),
        (Call::Read, 404) if asked.key.is_none() && code == "ledger_not_found" => {
            Some(Answer::Balances(BTreeMap::new()))
        }
        (Call::Write(_) | Call::Add(_), 200 | 201) => Some(Answer::Done),
        (Call::Cas(..) | Call::Transfer(_), 200 | 201) => Some(Answer::Applied(true)),
        (Call::Cas(..), 412) if code == "precondition_failed" => Some(Answer::Applied(false)),
        (Call::Transfer(_), 422) if code == "exceeds_credits" => Some(Answer::Applied(false)),
        (Call::Book(write), 200..=299 | 409 | 422) => written(write, response),
        (Call::Look(look), 200 | 404) => seen(look, response),
        (Call::Deal(deal), 200..=202 | 409 | 422) => {
            market::receipt(deal, response).map(Answer::Receipt)
        }
        (Call::Report(_), 200) => market::figures(response).map(Answer::Figures),
        (_, 200..=299) => None,
        // A node may not have applied the index of a further page, or of a read that demands it. It then says so.
        (Call::Look(_) | Call::Read, 412) if code == "index_not_reached" => {
            return Said::NotApplied(code);
        }
        (Call::Read, 412) if code == "staleness_bound_exceeded" => return Said::NotApplied(code),
        (_, 429 | 408 | 500..=599) => {
            let what = format!("{} {code}", response.status);
            return match response.field("outcome").as_str() {
                "not_applied" => Said::NotApplied(what),
                _ => Said::Unknown(what),
            };
        }
        _ => None,
    };
    let Some(answer) = answer else {
        return Said::Absurd(format!(
            "{asked:?} was answered {} {}",
            response.status,
            response.text()
        ));
    };
    // An answer about the past has the index of that moment, and a close has many entries.
    let has_other_index = matches!(
        asked.call,
        Call::Look(Look::ShowPast(_)) | Call::Deal(Deal::Close(_))
    ) || matches!(&answer, Answer::Figures(figures) if figures.final_at.is_some());
    Said::Done(Told {
        answer,
        // A problem has it in its body.
        index: response
            .number("quorate-index")
            .or_else(|| response.field("index").parse().ok())
            .filter(|_| !has_other_index),
        reached: response.header("consistency-effective").and_then(level),
        staleness: response.header("quorate-staleness").and_then(nanos),
        session: response.header("quorate-session").map(str::to_owned),
        tag: tag(response),
        times: match asked.call {
            Call::Book(_) | Call::Look(_) => times(&response.json()),
            _ => BTreeSet::new(),
        },
    })
}

fn tag(response: &Response) -> Option<String> {
    let tag = response.header("etag").map(str::to_owned);
    tag.or_else(|| Some(response.field("next_cursor")).filter(|cursor| !cursor.is_empty()))
}

fn read(asked: &Asked, response: &Response) -> Option<Answer> {
    let Some(key) = asked.key.as_deref() else {
        return balances(&response.json()).map(Answer::Balances);
    };
    if !is_set(key) {
        let text = std::str::from_utf8(&response.body).ok()?;
        return Some(Answer::Register(Some(text.parse().ok()?)));
    }
    let page = response.json();
    // A set that fills more than a page would not be read at one index.
    if page["has_more"] != json!(false) {
        return None;
    }
    let elements = page["data"].as_array()?.iter();
    let element = |row: &Value| row["value"].as_str()?.parse().ok();
    elements
        .map(element)
        .collect::<Option<_>>()
        .map(Answer::Elements)
}

fn balances(page: &Value) -> Option<BTreeMap<String, i64>> {
    let account = |row: &Value| {
        let balance = row["balance"]["balance"].as_str()?.parse().ok()?;
        Some((row["id"].as_str()?.to_owned(), balance))
    };
    page["data"].as_array()?.iter().map(account).collect()
}

fn level(name: &str) -> Option<Level> {
    Level::ALL.into_iter().find(|level| level.name() == name)
}

fn nanos(text: &str) -> Option<u64> {
    let millis: u64 = text.strip_suffix("ms")?.parse().ok()?;
    Some(millis * 1_000_000)
}

// Requests to the ledger, and their answers.
//
// | operation | request |
// |---|---|
// | opening of a ledger, of an account | `POST /v1/ledgers`, `POST /v1/accounts` |
// | new credit limit | `PATCH /v1/accounts/{id}` |
// | one transfer, several, the postings of a transaction | `POST /v1/transfers`, `/v1/transfers/batch`, `/v1/transactions` |
// | one ledger, account, transfer | `GET /v1/ledgers/{id}` and so on; for the past with `at_index=` |
// | what a key stands for | `GET /v1/idempotency/{key}` |
// | trial balance | `GET /v1/ledgers/{id}/trial-balance` |
// | ledgers | `GET /v1/ledgers` |
// | accounts of a ledger | `GET /v1/accounts?ledger=`, a page |
// | transfers of an account | `GET /v1/accounts/{id}/transfers` or `GET /v1/transfers?account=`, several pages of one moment |
//
// A response that lacks a required field counts as incorrect.

/// Refusals of the ledger, each a fact of its log.
const REFUSALS: [(u16, &str); 16] = [
    (409, "exists_with_different_fields"),
    (422, "ledger_not_found"),
    (422, "amount_must_not_be_zero"),
    (422, "accounts_must_differ"),
    (422, "debit_account_not_found"),
    (422, "credit_account_not_found"),
    (422, "ledger_mismatch"),
    (422, "amount_overflow"),
    (422, "exceeds_credits"),
    (422, "exceeds_debits"),
    (422, "wrong_kind"),
    (422, "hold_ended"),
    (422, "exceeds_remaining"),
    (422, "chain_open"),
    (422, "chain_failed"),
    (422, "idempotency_key_reused"),
];

/// The request of a write.
pub(super) fn ledger_write(write: &Write) -> Request {
    let mut method = "POST";
    let (path, body) = match &write.what {
        What::Ledger(new) => {
            let body = json!({"id": new.id, "asset": new.asset, "scale": new.scale});
            ("ledgers".to_owned(), body)
        }
        What::Account(new) => {
            let limits = json!({
                "debits_must_not_exceed_credits": new.limits & DEBITS_LIMITED != 0,
                "credits_must_not_exceed_debits": new.limits & CREDITS_LIMITED != 0,
            });
            let mut body =
                json!({"id": new.id, "ledger": new.ledger, "code": new.code, "limits": limits});
            if let Some(credit_limit) = new.credit_limit {
                body["credit_limit_minor"] = json!(credit_limit);
            }
            ("accounts".to_owned(), body)
        }
        What::Credit { id, credit_limit } => {
            method = "PATCH";
            (
                format!("accounts/{id}"),
                json!({"credit_limit_minor": credit_limit}),
            )
        }
        What::Transfers(items) if is_transaction(items) => {
            let mut postings: Vec<Value> = items.iter().map(item).collect();
            for posting in postings.iter_mut().filter_map(Value::as_object_mut) {
                posting.retain(|name, _| name != "id" && name != "linked");
            }
            let body = json!({"id": items[0].id, "postings": postings});
            ("transactions".to_owned(), body)
        }
        What::Transfers(items) => match items.as_slice() {
            [one] => ("transfers".to_owned(), item(one)),
            all => {
                let all: Vec<Value> = all.iter().map(item).collect();
                ("transfers/batch".to_owned(), json!({"transfers": all}))
            }
        },
    };
    let key = write
        .under
        .iter()
        .map(|key| ("idempotency-key", key.clone()));
    Request {
        method,
        path: if path == "transfers/batch" {
            format!("/v1/{path}?{TIMEOUT}&on_refusal=result")
        } else {
            format!("/v1/{path}?{TIMEOUT}")
        },
        headers: key.collect(),
        body: body.to_string(),
    }
}

fn item(item: &Item) -> Value {
    let mut value = json!({
        "id": item.id, "debit_account": item.from, "credit_account": item.to,
        "amount_minor": item.amount.to_string(), "code": item.code,
    });
    let fields = value.as_object_mut().expect("it is one");
    if item.of.is_some() {
        // The accounts are those of the earlier transfer.
        fields.retain(|name, _| !name.ends_with("_account"));
    }
    let takes_rest = item.of.is_some() && item.amount == 0 && item.kind != Some(Kind::Adjust);
    if item.sweep || takes_rest || item.change.is_some() {
        fields.remove("amount_minor");
    }
    // The id of a transaction stands for all postings. Its first posting has a name of its own.
    let of = item.of.as_deref().map(|of| match of.contains('/') {
        true => of.to_owned(),
        false => format!("{of}/1"),
    });
    let more = json!({
        "linked": Some(true).filter(|_| item.linked), "kind": item.kind, "of": of,
        "keep": Some(true).filter(|_| item.keep), "expires_in": item.expires_in,
        "excess": item.excess.then_some(true),
        // An extension alone needs no change.
        "change_minor": item.change.filter(|change| change.0 != 0 || item.expires_in.is_none()),
        "reversal": (item.kind == Some(Kind::Refund)).then_some(false),
    });
    let more = more.as_object().cloned().unwrap_or_default();
    fields.extend(more.into_iter().filter(|(_, value)| !value.is_null()));
    if item.sweep {
        value["amount"] = json!(if item.spendable {
            "spendable"
        } else {
            "available"
        });
        if item.amount > 0 {
            value["max_amount_minor"] = json!(item.amount.to_string());
        }
    }
    if !item.metadata.is_empty() {
        value["metadata"] = json!(item.metadata);
    }
    value
}

/// The path of a read, from `cursor` on if there is one.
pub(super) fn path(look: &Look, level: Level, cursor: Option<&str>) -> String {
    let what = match look {
        Look::ShowLedger(id) => format!("ledgers/{id}?"),
        Look::ShowAccount(id) => format!("accounts/{id}?"),
        Look::ShowPast(past) => format!("accounts/{}?at_index={}&", past.account, past.index),
        Look::ShowTransfer(id) => format!("transfers/{}?", id.replace('/', "%2F")),
        Look::ShowKey(key) => format!("idempotency/{key}?"),
        Look::Trial(id) => format!("ledgers/{id}/trial-balance?"),
        Look::ListLedgers => "ledgers?".to_owned(),
        Look::ListAccounts(list) => {
            let code = list.code.map(|code| format!("code={code}&"));
            let code = code.unwrap_or_default();
            format!(
                "accounts?ledger={}&limit={}&{code}",
                list.ledger, list.limit
            )
        }
        Look::ListTransfers(list) => {
            let code = list.code.map(|code| format!("code={code}&"));
            let code = code.unwrap_or_default();
            let sort = if list.newest_first { "-" } else { "" };
            // The same list has two paths.
            let of = match list.limit % 2 {
                0 => format!("accounts/{}/transfers?", list.account),
                _ => format!("transfers?account={}&", list.account),
            };
            format!(
                "{of}side={}&sort={sort}created_at&limit={}&{code}",
                list.side, list.limit
            )
        }
    };
    let cursor = cursor.map(|cursor| format!("cursor={cursor}&"));
    let cursor = cursor.unwrap_or_default();
    format!("/v1/{what}{cursor}consistency={level}&{TIMEOUT}")
}

/// The meaning of the answer to a write. `None` if no correct node answers so.
pub(super) fn written(write: &Write, response: &Response) -> Option<Answer> {
    let body = response.json();
    let fates = match (&write.what, response.status) {
        (What::Ledger(new), 200 | 201) => {
            let row = ledger(&body).filter(|row| row.new == *new)?;
            vec![made(response, row.created, vec![row.totals])?]
        }
        (What::Account(new), 200 | 201) => {
            let mut row = account(&body)?;
            // Another client may have changed the credit limit since.
            row.new.credit_limit = row.new.credit_limit.and(new.credit_limit);
            let mut fate =
                made(response, row.created, vec![row.sums]).filter(|_| row.new == *new)?;
            if response.status == 200 && response.header("idempotency-replayed").is_some() {
                let written = response.number("quorate-index")?;
                fate.shown_at = number(&body["index"]).filter(|shown| *shown > written);
            }
            vec![fate]
        }
        (What::Credit { id, .. }, 200) if body["id"] == id.as_str() => vec![Fate::of(CHANGED)],
        (What::Transfers(items), 200 | 201) if items.len() == 1 => {
            let row = transfer(&body).filter(|row| is_asked(row, &items[0]))?;
            vec![made(response, row.created, vec![row.debit, row.credit])?]
        }
        (What::Transfers(items), 200 | 201) if is_transaction(items) => {
            let rows = body["postings"].as_array()?.iter().map(transfer);
            let rows: Vec<TransferRow> = rows.collect::<Option<_>>()?;
            let are_asked = rows.len() == items.len()
                && rows
                    .iter()
                    .zip(items)
                    .all(|(row, item)| is_asked(row, item));
            let made = |row: &TransferRow| made(response, row.created, vec![row.debit, row.credit]);
            let fates = rows.iter().map(made).collect::<Option<_>>();
            fates.filter(|_| are_asked)?
        }
        (What::Transfers(items), status) if is_transaction(items) && body["errors"].is_array() => {
            // The other postings fail with this one. An error about all postings names none.
            let pointer = body["errors"][0]["pointer"].as_str()?;
            let place: Option<usize> = pointer
                .strip_prefix("/postings/")
                .map_or(Some(0), |at| at.parse().ok());
            let mut fates = vec![Fate::of("chain_failed"); items.len()];
            *fates.get_mut(place?)? = refused(status, &response.field("code"), &body)?;
            fates
        }
        (What::Transfers(items), 200 | 207) if items.len() > 1 => batch(items, response, &body)?,
        (_, status) => vec![refused(status, &response.field("code"), &body)?; write.parts()],
    };
    Some(Answer::Fates(fates))
}

/// Returns true if a posted transfer has the fields of the requested one.
fn is_asked(row: &TransferRow, item: &Item) -> bool {
    let amount = match item.amount {
        0 if item.kind != Some(Kind::Adjust) => row.item.amount,
        maximum if item.sweep => row.item.amount.min(maximum),
        amount => amount,
    };
    let shown = Item {
        amount,
        ..item.shown()
    };
    row.item == shown
}

/// Parses the response for one object that was created or already existed. The status must agree.
fn made(response: &Response, created: u64, sums: Vec<Sums>) -> Option<Fate> {
    let result = response.field("result");
    let is_said = match result.as_str() {
        "created" => response.status == 201,
        "exists" => response.status == 200,
        _ => false,
    };
    is_said.then(|| Fate {
        sums,
        made_at: Some(created),
        ..Fate::of(&result)
    })
}

/// Parses a refusal with its required details.
fn refused(status: u16, code: &str, body: &Value) -> Option<Fate> {
    REFUSALS.iter().find(|known| **known == (status, code))?;
    let mut fate = Fate::of(code);
    match code {
        "exists_with_different_fields" => {
            fate.fields = texts(&body["fields"]).filter(|fields| !fields.is_empty())?;
        }
        "exceeds_credits" | "exceeds_debits" => fate.sums = vec![sums(body)?],
        "hold_ended" => fate.fields = vec![body["ended"].as_str()?.to_owned()],
        "exceeds_remaining" => fate.fields = vec![body["remaining"].as_str()?.to_owned()],
        _ => {}
    }
    Some(fate)
}

/// Parses the results of a batch. Ids and order must match the request, and the status must show
/// whether any transfer was refused.
fn batch(items: &[Item], response: &Response, body: &Value) -> Option<Vec<Fate>> {
    let results = body["results"].as_array()?;
    let fates = results.iter().zip(items).map(|(told, item)| {
        let result = told["result"].as_str()?;
        if told["id"].as_str()? != item.id {
            return None;
        }
        match result {
            "refused" => Some(Fate::of(told["code"].as_str()?)),
            EXISTS => Some(Fate {
                made_at: Some(number(&told["created_index"])?),
                ..Fate::of(result)
            }),
            "created" => Some(Fate::of(result)),
            _ => None,
        }
    });
    let fates: Vec<Fate> = fates.collect::<Option<_>>()?;
    let refused = fates.iter().filter(|fate| !fate.is_done()).count() as u64;
    let is_whole = results.len() == items.len()
        && (response.status == 207) == (refused > 0)
        && body["summary"]["refused"].as_u64()? == refused;
    is_whole.then_some(fates)
}

/// The meaning of the answer to a read. `None` if no correct node answers so.
pub(super) fn seen(look: &Look, response: &Response) -> Option<Answer> {
    let body = response.json();
    let absent = match look {
        Look::ShowLedger(_) | Look::Trial(_) => "ledger_not_found",
        Look::ShowAccount(_) | Look::ShowPast(_) | Look::ListTransfers(_) => "account_not_found",
        Look::ShowTransfer(_) => "transfer_not_found",
        Look::ShowKey(_) => "idempotency_key_not_found",
        Look::ListLedgers | Look::ListAccounts(_) => "",
    };
    let seen = match (look, response.status) {
        (_, 404) if !absent.is_empty() && response.field("code") == absent => Seen::Absent,
        (Look::ShowLedger(id), 200) => {
            let row = ledger(&body).filter(|row| row.new.id == *id)?;
            Seen::Ledger {
                asset: row.new.asset,
                scale: row.new.scale,
                totals: row.totals,
                created: row.created,
            }
        }
        (Look::ShowAccount(_), 200) => Seen::Account(account(&body)?),
        (Look::ShowPast(_), 200) => {
            let mut row = account(&body)?;
            // Nodes keep no history of credit limits.
            row.new.credit_limit = None;
            Seen::Account(row)
        }
        (Look::ShowTransfer(_), 200) => Seen::Transfer(transfer(&body)?),
        (Look::ShowKey(key), 200) if body["key"] == key.as_str() => Seen::Key {
            written: number(&body["written_index"])?,
            fates: held(&body["result"])?,
        },
        (Look::ListLedgers, 200) if body["has_more"] == false => {
            let mut rows = rows(&body, ledger)?;
            // They are no part of the books.
            rows.retain(|row| ![BANK, LEDGER].contains(&row.new.id.as_str()));
            Seen::Ledgers(rows)
        }
        (Look::Trial(id), 200) if body["ledger"] == id.as_str() => Seen::Trial {
            accounts: number(&body["accounts"])?,
            totals: sums(&body["totals"])?,
            summed: sums(&body["summed"])?,
            balanced: body["balanced"].as_bool()?,
        },
        // Nodes of earlier releases answer with an empty page instead.
        (Look::ListAccounts(_), 404) if response.field("code") == "ledger_not_found" => {
            Seen::Accounts {
                rows: Vec::new(),
                more: false,
            }
        }
        (Look::ListAccounts(_), 200) => Seen::Accounts {
            rows: rows(&body, account)?,
            more: body["has_more"].as_bool()?,
        },
        (Look::ListTransfers(_), 200) => Seen::Transfers {
            rows: rows(&body, transfer)?,
            more: body["has_more"].as_bool()?,
            indexes: vec![number(&body["index"])?],
        },
        _ => return None,
    };
    Some(Answer::Seen(Box::new(seen)))
}

fn rows<T>(page: &Value, row: impl Fn(&Value) -> Option<T>) -> Option<Vec<T>> {
    page["data"].as_array()?.iter().map(row).collect()
}

/// Every log time in an answer, wherever it stands, by the log index beside it.
pub(super) fn times(answer: &Value) -> BTreeSet<(u64, String)> {
    let mut times = BTreeSet::new();
    match answer {
        Value::Array(rows) => times.extend(rows.iter().flat_map(self::times)),
        Value::Object(fields) => {
            for name in ["created", "written", "first_used"] {
                let (index, at) = (
                    &answer[format!("{name}_index")],
                    &answer[format!("{name}_at")],
                );
                times.extend(number(index).zip(at.as_str().map(str::to_owned)));
            }
            times.extend(fields.values().flat_map(self::times));
        }
        _ => {}
    }
    times
}

/// The results of a write, one for each transfer.
fn held(result: &Value) -> Option<Vec<Fate>> {
    let fate = |told: &Value| {
        let fate = match told["result"].as_str()? {
            "refused" => Fate::of(told["code"].as_str()?),
            made => Fate::of(made),
        };
        let made_at = number(&told["created_index"]);
        Some(Fate { made_at, ..fate })
    };
    match result["result"] == "transfers" {
        true => result["transfers"].as_array()?.iter().map(fate).collect(),
        false => Some(vec![fate(result)?]),
    }
}

fn ledger(row: &Value) -> Option<LedgerRow> {
    Some(LedgerRow {
        new: NewLedger {
            id: row["id"].as_str()?.to_owned(),
            asset: row["asset"].as_str()?.to_owned(),
            scale: u8::try_from(row["scale"].as_u64()?).ok()?,
        },
        totals: sums(&row["totals"])?,
        created: number(&row["created_index"])?,
    })
}

fn account(row: &Value) -> Option<AccountRow> {
    let limited = |name: &str, bit: u8| Some(u8::from(row["limits"][name].as_bool()?) * bit);
    let balance = row["balance"]["balance"].as_str()?.to_owned();
    // Answers about the past do not tell what was held.
    let pending = |name: &str| row[name].as_str().map_or(Some(0), |sum| sum.parse().ok());
    let available = row["available"].as_str().map(str::to_owned);
    Some(AccountRow {
        new: NewAccount {
            id: row["id"].as_str()?.to_owned(),
            ledger: row["ledger"].as_str()?.to_owned(),
            code: u32::try_from(row["code"].as_u64()?).ok()?,
            limits: limited("debits_must_not_exceed_credits", DEBITS_LIMITED)?
                + limited("credits_must_not_exceed_debits", CREDITS_LIMITED)?,
            credit_limit: Option::deserialize(&row["credit_limit"]).ok()?,
        },
        sums: sums(&row["balance"])?,
        pending: Sums(pending("debits_pending")?, pending("credits_pending")?),
        available: available.filter(|available| *available != balance),
        balance,
        created: number(&row["created_index"])?,
    })
}

fn transfer(row: &Value) -> Option<TransferRow> {
    let text = |name: &str| row[name].as_str().map(str::to_owned);
    let metadata = row["metadata"].as_object()?.iter();
    let metadata = metadata.map(|(name, text)| Some((name.clone(), text.as_str()?.to_owned())));
    let refusal = text("refusal");
    let kind = Option::<Kind>::deserialize(&row["kind"]).ok()?;
    let status = row["status"].as_str()?;
    let is_posted = refusal.is_none() && (status == "posted") == kind.is_none_or(Kind::moves);
    (is_posted || refusal.is_some() && status == "refused").then_some(())?;
    let left = match text("held_before").zip(text("held_after")) {
        Some((before, after)) => format!("{before} {after}"),
        None => text("remaining").unwrap_or_default(),
    };
    Some(TransferRow {
        item: Item {
            id: text("id")?,
            from: text("debit_account")?,
            to: text("credit_account")?,
            amount: row["amount"].as_str()?.parse().ok()?,
            code: u32::try_from(row["code"].as_u64()?).ok()?,
            linked: row["linked"].as_bool()?,
            metadata: metadata.collect::<Option<BTreeMap<String, String>>>()?,
            change: Option::deserialize(&row["change"]).ok()?,
            excess: row["excess"] == true,
            kind,
            of: text("of").map(|of| of.strip_suffix("/1").unwrap_or(&of).to_owned()),
            ..Item::default()
        },
        held: (refusal.is_none() && status != "posted").then(|| format!("{status} {left}")),
        refusal,
        ledger: text("ledger"),
        debit: sums(&row["balances_after"]["debit"])?,
        credit: sums(&row["balances_after"]["credit"])?,
        created: number(&row["created_index"])?,
    })
}

fn sums(row: &Value) -> Option<Sums> {
    let sum = |name: &str| row[name].as_str()?.parse().ok();
    Some(Sums(sum("debits_posted")?, sum("credits_posted")?))
}

fn number(value: &Value) -> Option<u64> {
    value.as_str()?.parse().ok()
}

fn texts(list: &Value) -> Option<Vec<String>> {
    let list = list.as_array()?.iter();
    list.map(|text| text.as_str().map(str::to_owned)).collect()
}
