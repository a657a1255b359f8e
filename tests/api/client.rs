//! The client library keeps the interface of its first release: programs written for that release still compile. Its types
//! also accept the answers of older and newer nodes.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::HeaderMap;
use hyper::{Request, Response, StatusCode};
use quorate_client::error::Error as InModule;
use quorate_client::{
    Answer, Ask, Client, Content, Error, Key, Level, Options, Page, Pool, Problem, Read, Rejection,
    Repeat, SendError, Unavailable, Unknown, Written, answer, ask, authority, cluster, kv, ledgers,
    members, save, transfers,
};
use serde_json::{Map, Value, json};

/// Compiles only if each type has exactly these public fields. A further field would break programs that build a value.
macro_rules! fields {
    ($($type:path { $($field:ident: $kind:ty),* })*) => {
        $(let _ = |value: $type| {
            let $type { $($field),* } = value;
            $(let _: $kind = $field;)*
        };)*
    };
}

/// Compiles only if the type has each method, with these arguments, this result and this error.
macro_rules! methods {
    ($of:ty, $error:ty: $($name:ident($($argument:ident: $kind:ty),*) -> $result:ty;)*) => {
        $(
            #[expect(dead_code, reason = "only the compiler reads it")]
            async fn $name(of: $of $(, $argument: $kind)*) -> Result<$result, $error> {
                of.$name($($argument),*).await
            }
        )*
    };
}

/// Compiles only if each enum has exactly these variants.
macro_rules! variants {
    ($($type:path { $($variant:pat),* })*) => {
        $(let _ = |value: $type| match value { $($variant => (),)* };)*
    };
}

#[test]
fn the_types_of_the_release_have_the_same_fields() {
    fields! {
        Answer { status: StatusCode, headers: HeaderMap, body: Bytes, asked: String, attempts: u32 }
        Read::<u8> {
            value: u8, index: u64, staleness: Option<String>, requested: Option<String>, effective: Option<String>,
            served_by: Option<u64>
        }
        Written::<u8> { value: u8, index: u64, replayed: bool, attempts: u32 }
        answer::Created::<u8> { existence: answer::Existence, row: u8 }
        Page::<u8> { data: Vec<u8>, has_more: bool, next_cursor: Option<String>, index: u64 }
        Options {
            timeout: Duration, attempt: Duration, pause_first: Duration, pause_max: Duration, level: Level,
            follow_leader: bool, keys: bool
        }
        Problem {
            status: u16, code: String, detail: String, outcome: String, retryable: bool, request_id: String,
            errors: Vec<Value>, index: Option<u64>, check: Option<String>, extra: Map<String, Value>
        }
        Rejection { problem: Problem, attempts: u32 }
        Unavailable { why: String, problem: Option<Problem>, attempts: u32 }
        Unknown { why: String, idempotency_key: Option<String>, check: Option<String>, attempts: u32 }
        cluster::NewMember { id: u64, peer_addr: String, client_url: String }
        cluster::Moved { result: String, leader: u64, term: u64 }
        cluster::View {
            cluster_id: Option<String>, epoch: Option<u64>, node: u64, role: String, term: u64,
            leader: Option<cluster::Leader>, members: Vec<cluster::Member>, quorum: u64, changing: bool,
            next_node_id: Option<u64>, last_log_index: Option<u64>, commit_index: Option<u64>,
            applied_index: Option<u64>, quorum_ack_ms: Option<u64>, last_contact_ms: Option<u64>, recovered: bool,
            writes_refused: Option<String>, fault: Option<String>
        }
        cluster::Leader { id: u64, client_url: String }
        cluster::Member {
            id: u64, role: String, peer_addr: String, client_url: String, matched_index: Option<u64>,
            lag_entries: Option<u64>, last_ack_ms: Option<u64>, snapshot_percent: Option<u64>
        }
        cluster::Formation { result: cluster::Formed, view: cluster::View }
        members::Terms { lag_max: Option<u32>, force: bool }
        members::MembersChanged { result: String, membership_index: Option<u64>, view: cluster::View }
        kv::Put { key: String, value: Bytes, condition: kv::Condition, idempotency_key: Key }
        kv::Delete { key: String, condition: kv::Condition, idempotency_key: Key }
        kv::Value { value: Bytes, tag: kv::Tag, version: u64 }
        kv::Stored { tag: kv::Tag, version: u64 }
        kv::Deleted { was: kv::Tag }
        ledgers::NewLedger { id: String, asset: String, scale: u8 }
        ledgers::Sums { debits_posted: u128, credits_posted: u128 }
        ledgers::Ledger {
            id: String, asset: String, scale: u8, totals: ledgers::Sums, created_at: String, created_index: u64
        }
        ledgers::TrialBalance {
            ledger: String, asset: String, scale: u8, accounts: u64, totals: ledgers::Sums, summed: ledgers::Sums,
            balanced: bool
        }
        ledgers::Limits { debits_must_not_exceed_credits: bool, credits_must_not_exceed_debits: bool }
        ledgers::NewAccount { id: String, ledger: String, code: u32, limits: ledgers::Limits }
        ledgers::Account {
            id: String, ledger: String, code: u32, normal_side: String, limits: ledgers::Limits,
            balance: ledgers::Balance, created_at: String, created_index: u64
        }
        ledgers::Balance { sums: ledgers::Sums, balance: String, display: String, asset: String }
        ledgers::Range { limit: Option<u32>, cursor: Option<String> }
        ledgers::AccountFilter { ledger: Option<String>, prefix: Option<String> }
        transfers::NewTransfer {
            id: String, debit_account: String, credit_account: String, amount: u128, code: u32, linked: bool,
            metadata: BTreeMap<String, String>
        }
        transfers::Transfer {
            id: String, status: String, refusal: Option<String>, ledger: Option<String>, debit_account: String,
            credit_account: String, amount: u128, code: u32, linked: bool, metadata: BTreeMap<String, String>,
            balances_after: transfers::BalancesAfter, created_at: String, created_index: u64, seq: u32
        }
        transfers::BalancesAfter { debit: ledgers::Sums, credit: ledgers::Sums }
        transfers::Batch { transfers: Vec<transfers::NewTransfer>, idempotency_key: Key }
        transfers::BatchResults { summary: transfers::Summary, results: Vec<transfers::BatchResult> }
        transfers::Summary { created: u64, exists: u64, refused: u64 }
        transfers::BatchResult {
            id: String, result: transfers::BatchFate, code: Option<String>, detail: Option<String>
        }
    }
    variants! {
        answer::Existence { answer::Existence::Created, answer::Existence::Existed }
        Repeat { Repeat::Read, Repeat::ById, Repeat::ByKey(Key::Given(_) | Key::Made(_)), Repeat::Never }
        cluster::Formed { cluster::Formed::Now, cluster::Formed::Before }
        Error {
            Error::Rejection(_), Error::Unavailable(_), Error::Unknown(_), Error::Protocol(_), Error::Invalid(_)
        }
        SendError { SendError::NotSent(_), SendError::NoAnswer(_) }
        Content { Content::Whole(_), Content::Stream(_) }
        Level { Level::Leader, Level::Lease, Level::Follower }
        kv::Condition {
            kv::Condition::Any, kv::Condition::Absent, kv::Condition::Present, kv::Condition::At(_)
        }
        transfers::BatchFate {
            transfers::BatchFate::Created, transfers::BatchFate::Exists, transfers::BatchFate::Refused
        }
        transfers::Order { transfers::Order::Ascending, transfers::Order::Descending }
    }
}

#[test]
fn the_functions_of_the_release_have_the_same_signatures() {
    methods! {
        &Client, Error:
        ask(ask: &Ask) -> Answer;
        create_ledger(new: &ledgers::NewLedger) -> Written<answer::Created<ledgers::Ledger>>;
        ledger(id: &str) -> Option<Read<ledgers::Ledger>>;
        ledgers(range: &ledgers::Range) -> Read<Page<ledgers::Ledger>>;
        trial_balance(ledger: &str) -> Option<Read<ledgers::TrialBalance>>;
        create_account(new: &ledgers::NewAccount) -> Written<answer::Created<ledgers::Account>>;
        account(id: &str) -> Option<Read<ledgers::Account>>;
        accounts(filter: &ledgers::AccountFilter, range: &ledgers::Range) -> Read<Page<ledgers::Account>>;
        transfer(new: &transfers::NewTransfer) -> Written<answer::Created<transfers::Transfer>>;
        transfer_batch(batch: &transfers::Batch) -> Written<transfers::BatchResults>;
        transfer_by_id(id: &str) -> Option<Read<transfers::Transfer>>;
        transfers_of(account: &str, order: transfers::Order, range: &ledgers::Range)
            -> Option<Read<Page<transfers::Transfer>>>;
        get(key: &str) -> Option<Read<kv::Value>>;
        put(put: &kv::Put) -> Written<kv::Stored>;
        delete(delete: &kv::Delete) -> Written<kv::Deleted>;
        keys(prefix: &str, range: &ledgers::Range) -> Read<Page<kv::Record>>;
        init(members: &[cluster::NewMember]) -> Written<cluster::Formation>;
        view() -> Read<cluster::View>;
        move_leader(to: Option<u64>) -> Written<cluster::Moved>;
        add_member(member: &cluster::NewMember) -> Written<members::MembersChanged>;
        move_member(member: &cluster::NewMember) -> Written<members::MembersChanged>;
        promote_member(id: u64, terms: members::Terms) -> Written<members::MembersChanged>;
        demote_member(id: u64, force: bool) -> Written<members::MembersChanged>;
        remove_member(id: u64, force: bool) -> Written<members::MembersChanged>;
        replace_member(old: u64, by: u64, terms: members::Terms) -> Written<members::MembersChanged>;
        backup() -> save::Download;
    }
    methods! {
        &mut save::Download, Error:
        next() -> Option<Bytes>;
    }
    methods! {
        &Client, SendError:
        ask_one(address: &str, ask: &Ask) -> Answer;
    }
    methods! {
        &Pool, SendError:
        send(address: &str, request: Request<Full<Bytes>>, deadline: Instant) -> Response<Bytes>;
        begin(address: &str, request: Request<Full<Bytes>>, deadline: Instant, streams: bool) -> Response<Content>;
    }
    let _: [fn(&cluster::NewMember) -> Ask; 2] = [members::add_ask, members::move_member_ask];
    let _: [fn(u64, bool) -> Ask; 2] = [members::demote_ask, members::remove_ask];
    let _: fn(u64, members::Terms) -> Ask = members::promote_ask;
    let _: fn(u64, u64, members::Terms) -> Ask = members::replace_ask;
    let _: fn(&[cluster::NewMember]) -> Ask = cluster::init_ask;
    let _: fn(Option<u64>) -> Ask = cluster::move_ask;
    let _: fn() -> Ask = cluster::view_ask;
    let _: fn(Level) -> Ask = save::backup_ask;
    let _: fn(&ledgers::NewLedger) -> Ask = ledgers::NewLedger::ask;
    let _: fn(&ledgers::NewAccount) -> Ask = ledgers::NewAccount::ask;
    let _: fn(&transfers::NewTransfer) -> Ask = transfers::NewTransfer::ask;
    let _: fn(&transfers::Batch) -> Result<Ask, Error> = transfers::Batch::ask;
    let _: fn(&kv::Put) -> Result<Ask, Error> = kv::Put::ask;
    let _: fn(&kv::Delete) -> Result<Ask, Error> = kv::Delete::ask;
    let _: fn(&str) -> Result<String, Error> = kv::path;
    let _: fn(&kv::Record) -> Option<Bytes> = kv::Record::bytes;
    let _: fn(&str) -> Result<String, String> = authority;
    let _: fn(&InModule) -> bool = Error::is_certain;
    let _: fn(&Error) -> Option<&str> = Error::code;
    let _: fn(&Written<answer::Created<u8>>) -> bool = Written::is_new;
    let _: fn() -> String = ask::new_key;
    let _: fn() -> Key = Key::make;
    let _: &str = ask::IDEMPOTENCY_KEY;
    let put = kv::Put::new("a", "b").only_if(kv::Condition::At("40.0".parse().unwrap()));
    let post = Ask::post("/", &put.key, Repeat::ByKey(put.idempotency_key));
    let ask = Ask::put("/", put.value, Repeat::Never).header("a", "b");
    let ask = ask.param("a", Some("b"));
    assert!(!ask.is_read() && !post.curl("a:1").is_empty());
    assert!(Ask::get("/").is_read() && Ask::read("/", Level::Lease).is_read());
    assert_eq!(Ask::delete("/", Repeat::ById).repeat(), &Repeat::ById);
    let client = Client::new(&["http://a:1"], Options::default()).unwrap();
    let client = client.with(client.options()).at(Level::Follower);
    assert_eq!(client.endpoints(), ["a:1"]);
}

#[test]
fn answers_of_older_and_newer_nodes_are_read() {
    let member = json!({ "id": 1, "role": "voter", "peer_addr": "a:1", "client_url": "http://a:2", "newer": 1 });
    let view = json!({
        "node": 1, "role": "leader", "term": "3", "members": [member], "quorum": 1, "recovered": true, "newer": {},
    });
    let view: cluster::View = serde_json::from_value(view).unwrap();
    assert_eq!((view.term, view.changing, view.epoch), (3, false, None));
    let member = &view.members[0];
    assert_eq!((member.lag_entries, member.snapshot_percent), (None, None));
    let ledger = json!({
        "result": "exists", "id": "usd", "asset": "USD", "scale": 2, "created_at": "", "created_index": "7",
        "totals": { "debits_posted": "5", "credits_posted": "5", "newer": null }, "index": "9", "newer": [],
    });
    let created: answer::Created<ledgers::Ledger> = serde_json::from_value(ledger).unwrap();
    assert_eq!(created.existence, answer::Existence::Existed);
    assert_eq!(created.row.totals.debits_posted, 5);
}
