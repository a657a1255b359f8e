//! The readers of requests, for the fuzzer.

use crate::ledger::posting::{Chains, Sent, prepare_without_state, prepared};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Uri, Version};
use quorate_etcd::shape::Shape;
use quorate_etcd::{Message, TxnRequest};
use quorate_machine::calendar::{parse_time, rfc3339};
use quorate_machine::entry::{Entry, assemble};
use quorate_machine::fuzzing::FuzzTarget;
use quorate_machine::{
    BATCH_LEN_MAX, Change, ChangeOf, Command, KEY_LEN_MAX, KeyCommand, KvPut, ModIndex, NewAccount,
    Op, metadata,
};
use quorate_net::tls::names::Owner;
use quorate_raft::Lineage;
use quorate_storage::state::Listed;

use crate::access::{AccessList, Grant, Tokens};
use crate::admin::cluster::{read_addition, read_replacement};
use crate::admin::{cluster, faults, tokens};
use crate::core::{
    BYTES, ClientRequest, JSON, LIMIT_MAX, Positions, READ_PARAMS, Range, Response, choose_media,
    list_params, parse_duration, session_index_of,
};
use crate::input::check_content;
use crate::input::json::read_object;
use crate::kv::form::KeyForm;
use crate::kv::keys::{etag, read_condition, write_condition};
use crate::kv::txn;
use crate::ledger::ledgers::new_account;
use crate::ledger::{batch, changes, ledgers, transactions, transfer_list, transfer_query};
use crate::service::request_log::request_id;
use crate::service::site::check_host;
use crate::{Limits, etcd};

/// The fuzz targets of this crate.
pub const READERS: &[FuzzTarget] = &[
    FuzzTarget::new("access", access),
    FuzzTarget::new("batch", batch),
    FuzzTarget::new("cursor", cursor),
    FuzzTarget::new("json", json),
    FuzzTarget::new("request", request),
    FuzzTarget::new("time", moment),
];

/// Reads a scope, and the access list.
fn access(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        let _ = Grant::parse(text);
    }
    if let Some(list) = AccessList::read(bytes) {
        Tokens::new(&list);
        let written = serde_json::to_vec(&list).expect("the list is JSON");
        assert_eq!(AccessList::read(&written), Some(list));
    }
}

/// Reads the body of a batch of transfers.
fn batch(bytes: &[u8]) {
    if let Ok(sent) = batch::read(bytes, BATCH_LEN_MAX) {
        check_transfers(&sent, Chains::OfTransfers);
    }
}

/// Checks the command for the `sent` transfers, if it needs nothing from the state.
fn check_transfers(sent: &[Sent<'_>], chains: Chains) {
    if let Some(postings) = prepare_without_state(sent, chains) {
        check_command(prepared::command(&postings));
    }
}

/// Checks a transaction of keys that an endpoint has read.
fn check_txn(ops: Option<Vec<Op>>) {
    if let Some(command) = ops
        .map(KeyCommand::Txn)
        .filter(|command| command.check().is_ok())
    {
        check_command(Command::Keys(command));
    }
}

/// Reads a body with a single object. The first byte selects the endpoint.
fn json(bytes: &[u8]) {
    let Some((&endpoint, body)) = bytes.split_first() else {
        return;
    };
    match endpoint {
        b'K' => {
            for form in [KeyForm::Text, KeyForm::Escaped] {
                check_txn(read_object(body, |fields| txn::read_txn(fields, form)).ok());
            }
        }
        b'E' => check_txn(
            serde_json::from_slice(body)
                .ok()
                .and_then(|txn| etcd::txn::ops(&txn)),
        ),
        b'G' => check_txn(
            Shape::Txn
                .fields(body)
                .and_then(|_| TxnRequest::decode(body).ok())
                .and_then(|txn| etcd::txn::ops(&txn)),
        ),
        b'0' => {
            if let Ok(sent) = read_object(body, Sent::read_in_batch) {
                check_transfers(&[sent], Chains::OfTransfers);
            }
        }
        b'1' => {
            if let Ok(draft) = read_object(body, new_account) {
                check_command(Command::CreateAccount(NewAccount {
                    id: &draft.id,
                    ledger: &draft.ledger,
                    code: draft.code,
                    limits: draft.limits,
                    metadata: &draft.metadata,
                }));
            }
        }
        b'2' => {
            if let Ok(draft) = read_object(body, ledgers::new_ledger) {
                check_command(draft.command());
            }
        }
        b'3' => drop(cluster::members(body)),
        b'4' => drop(read_object(body, read_addition)),
        b'5' => {
            if let Ok(chain) = read_object(body, transactions::read) {
                check_transfers(&chain, Chains::Transactions);
            }
            drop(batch::read_transactions(body, 8));
        }
        b'6' => drop(read_object(body, tokens::new_token)),
        b'7' => drop(read_object(body, tokens::rotation)),
        b'8' => drop(read_object(body, faults::read_plan)),
        b'9' => {
            if let Ok(changes::AccountChange {
                metadata, closed, ..
            }) = read_object(body, changes::of_account)
            {
                check_command(Command::Change(Change {
                    of: ChangeOf::Account { id: "a", closed },
                    metadata: &metadata,
                }));
            }
        }
        _ => drop(read_object(body, |fields| read_replacement(1, fields))),
    }
}

/// Checks that the command of an accepted request can be written to the log.
fn check_command(command: Command<'_>) {
    let commands = [command];
    let entry = assemble(&commands, 0);
    let entry = Entry::parse(&entry).expect("the header is valid");
    let decoded: Result<Vec<_>, _> = entry.commands().collect();
    assert_eq!(decoded.as_deref(), Ok(&commands[..]));
}

/// Reads a time and a duration. A time that is written again is the same time.
fn moment(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    parse_duration(text);
    if let Some(time_ns) = parse_time(text) {
        assert_eq!(parse_time(&rfc3339(time_ns)), Some(time_ns));
    }
}

/// Continues a list after the position in `bytes`. The cursor for this position must be accepted for the same list, and contain the
/// same position.
fn cursor(bytes: &[u8]) {
    let Ok(end) = std::str::from_utf8(bytes) else {
        return;
    };
    // The longest position is a key.
    if end.len() > KEY_LEN_MAX {
        return;
    }
    transfer_list::parse_cursor(end);
    let first = list("limit=1");
    let page = first.page(1, vec![(), ()], |()| end.to_owned(), |()| ());
    let cursor = page.next_cursor.expect("the list continues");
    let next = list(&format!("cursor={cursor}"));
    assert_eq!(next.after.as_deref(), Some(end));
}

fn list(query: &str) -> Range {
    let call = request_of(
        Method::GET,
        format!("/?{query}").as_bytes(),
        HeaderMap::new(),
    );
    let call = call.expect("the target is valid");
    let mut params = call.params(&["limit", "cursor"]);
    let range = Range::read(Positions::default(), &mut params, "fuzzing", &[])
        .expect("the cursor names no epoch");
    params.problems.finish().expect("the parameters are valid");
    range
}

/// Reads the target and the headers of a request. Each line of `bytes` contains a header, after the first line with the target.
fn request(bytes: &[u8]) {
    let mut lines = bytes.split(|byte| *byte == b'\n');
    let target = lines.next().unwrap_or_default();
    let mut headers = HeaderMap::new();
    for line in lines {
        let colon = line.iter().position(|byte| *byte == b':');
        let (name, value) = line.split_at(colon.unwrap_or(line.len()));
        let name = HeaderName::from_bytes(name);
        let value = HeaderValue::from_bytes(value.strip_prefix(b":").unwrap_or_default());
        if let (Ok(name), Ok(value)) = (name, value) {
            headers.append(name, value);
        }
    }
    let Some(call) = request_of(Method::PUT, target, headers) else {
        return;
    };
    checks(&call);
    read(&call);
    write(&call);
}

fn request_of(method: Method, target: &[u8], headers: HeaderMap) -> Option<ClientRequest> {
    let uri = Uri::try_from(target).ok()?;
    let request_id = request_id(&headers);
    HeaderValue::from_str(&request_id).expect("an answer contains the id");
    Some(ClientRequest {
        certificate: Some(Owner::Node(1)),
        ..ClientRequest::new(method, uri, headers, request_id, &Limits::default())
    })
}

/// Reads the headers that every endpoint checks.
fn checks(call: &ClientRequest) {
    let _ = check_host(Version::HTTP_11, &call.headers);
    let _ = check_content(&call.headers);
    call.pass_credential(&mut HeaderMap::new());
    let _ = choose_media(&call.headers, &[JSON, BYTES]);
    let _ = call.expect_json();
    let _ = session_index_of(call, || {
        Some(Lineage {
            cluster: 1,
            epoch: 1,
        })
    });
}

/// Reads the request as the list of transfers and the value of a key do.
fn read(call: &ClientRequest) {
    let mut params =
        call.params(&[&list_params(&transfer_query::FILTERS)[..], &["account"]].concat());
    let terms = call.read_terms(&mut params);
    terms.of_raft();
    if let Some(target) = call.uri.path_and_query() {
        let forwarded = terms.forwarded(target);
        Uri::try_from(&forwarded).expect("a forwarded target is valid");
    }
    let query = transfer_query::read(&mut params, Listed::Transfers, None, JSON);
    let wanted = params.metadata();
    assert!(metadata::pairs(&wanted).count() <= wanted.len());
    let filters = transfer_query::fingerprint(&query);
    let Ok(range) = Range::read(Positions::default(), &mut params, "transfers", &[&filters]) else {
        // The cursor names an epoch, which a node without a cluster cannot judge.
        return;
    };
    assert!((1..=LIMIT_MAX).contains(&range.limit));
    let page = range.page_to(1, vec![1], Some("1".to_owned()));
    Response::page(call, &page);
    let at = ModIndex {
        index: 1,
        command: 0,
    };
    read_condition(&call.headers, at, &etag(at, false));
    let _ = call.path_id("/v1/accounts/");
    call.params(READ_PARAMS);
}

/// Reads the request as a write to a key does.
fn write(call: &ClientRequest) {
    let Ok((expect, terms)) =
        write_condition(call, call.params(&["ack", "timeout"]), "PUT /v1/kv/{key}")
    else {
        return;
    };
    let command = terms.once(Command::KvPut(KvPut {
        key: "k",
        value: b"",
        expect,
    }));
    check_command(command);
}
