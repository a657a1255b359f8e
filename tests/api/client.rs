//! The client library keeps the interface of its first release: programs written for that release still compile. Its types
//! also accept the answers of older and newer nodes. The last tests call the methods that no command
//! uses.

#![expect(deprecated, reason = "these tests keep the released methods working")]

#[deny(deprecated)]
mod books;
#[deny(deprecated)]
mod operations;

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

use crate::nodes::{Nodes, patient, run};
use crate::window;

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

fn client_of(nodes: &Nodes) -> Client {
    Client::new(&nodes.addresses, patient()).unwrap()
}

fn new_account(id: &str) -> ledgers::NewAccount {
    ledgers::NewAccount {
        id: id.to_owned(),
        ledger: "usd".to_owned(),
        code: 7,
        limits: ledgers::Limits::default(),
    }
}

/// Moves 5 minor units from the account `a` to `b`.
async fn pay(client: &Client, id: &str) -> ledgers::Transfer {
    let new = serde_json::from_value(window::transfer(id)).unwrap();
    client.transfer(&new).await.unwrap().value.row
}

#[test]
fn a_described_account_has_its_metadata_and_says_whether_it_is_closed() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = window::cluster(1, &archive).await;
        // A new cluster accepts metadata, like a retention, once it has reached its cluster version.
        window::set_age(&nodes, "forever").await;
        let client = client_of(&nodes);
        assert!(client.described_account("c").await.unwrap().is_none());
        let mut new = ledgers::NewDescribedAccount {
            account: new_account("c"),
            metadata: [("customer".to_owned(), "9".to_owned())].into(),
        };
        for is_new in [true, false] {
            let written = client.create_described_account(&new).await.unwrap();
            assert_eq!(written.is_new(), is_new);
            let row = written.value.row;
            assert_eq!((row.account.code, row.closed), (7, false));
            assert_eq!(row.metadata, new.metadata);
        }
        let close = ledgers::Change {
            closed: Some(true),
            ..ledgers::Change::default()
        };
        client.change_account("c", &close).await.unwrap();
        let read = client.described_account("c").await.unwrap().unwrap().value;
        assert_eq!((&read.metadata, read.closed), (&new.metadata, true));
        new.metadata.insert("customer".to_owned(), "10".to_owned());
        let refused = client.create_described_account(&new).await.unwrap_err();
        assert_eq!(refused.code(), Some("exists_with_different_fields"));
        nodes.end().await;
    });
}

#[test]
fn accounts_are_read_as_they_were_at_a_past_moment() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = window::cluster(1, &archive).await;
        let client = client_of(&nodes);
        let first = pay(&client, "t1").await;
        pay(&client, "t2").await;
        client.create_account(&new_account("c")).await.unwrap();
        let past = ledgers::Moment::After(first.created_index);
        let future = ledgers::Moment::from("2500-01-01");
        for (moment, wanted) in [(&past, ("0.05", true)), (&future, ("0.10", false))] {
            let read = client.account_at("b", moment).await.unwrap().unwrap().value;
            assert_eq!((&*read.account.balance.display, read.is_final), wanted);
        }
        assert!(client.account_at("c", &past).await.unwrap().is_none());

        let list = async |prefix: Option<&str>, limit| {
            let filter = ledgers::AccountFilter {
                ledger: None,
                prefix: prefix.map(str::to_owned),
            };
            let range = ledgers::Range {
                limit,
                cursor: None,
            };
            let page = client.accounts_at(&filter, &past, &range).await.unwrap();
            assert_eq!(page.index, first.created_index);
            let rows = page.value.data.into_iter();
            Vec::from_iter(rows.map(|row| row.account.balance.display))
        };
        assert_eq!(list(None, None).await, ["-0.05", "0.05"]);
        assert_eq!(list(None, Some(1)).await, ["-0.05"]);
        assert_eq!(list(Some("b"), None).await, ["0.05"]);
        nodes.end().await;
    });
}

#[test]
fn a_payment_is_posted_and_read_under_the_released_names() {
    use quorate_client::payments::{Movement, NewPayment, Payment};
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = window::cluster(1, &archive).await;
        window::set_age(&nodes, "forever").await;
        let client = client_of(&nodes);
        let cents = Movement::transfer("a", "b", quorate_client::Amount::minor_units(5));
        let paid = client.pay(&NewPayment::new("p1", cents.clone())).await;
        assert_eq!(paid.unwrap().value.row.postings[0].minor_units, 5);
        let all = client.pay_all(&[NewPayment::new("p2", cents)]).await;
        assert_eq!(all.unwrap().value.summary.created, 1);
        let Payment { postings, .. } = client.payment("p2").await.unwrap().unwrap().value;
        assert_eq!(postings[0].status, "posted");
        nodes.end().await;
    });
}

#[test]
fn only_a_posted_transfer_without_its_period_file_counts_as_archived() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = window::cluster(1, &archive).await;
        window::set_age(&nodes, "1s").await;
        let client = client_of(&nodes);
        let read = async |id| client.transfer_by_id(id).await.unwrap().unwrap().value;
        let written = nodes
            .post(1, "/v1/transfers", &window::transfer("old"))
            .await;
        window::wait_closed(&nodes, 1, &written).await;
        assert!(!read("old").await.is_archived());

        let (path, _) = window::file_of(&nodes, "old").await;
        std::fs::remove_file(path).unwrap();
        nodes
            .wait_for(|| async { read("old").await.is_archived() })
            .await;
        let stub = read("old").await;
        assert_eq!((stub.amount, stub.metadata.len()), (5, 0));
        let stub = client.transfer_state("old").await.unwrap().unwrap();
        assert!(stub.missing_file.is_some() && stub.balances_after.is_none());

        // A refused transfer has no sums either.
        let mut refused = window::transfer("refused");
        refused["debit_account"] = json!("nobody");
        assert_eq!(nodes.post(1, "/v1/transfers", &refused).await.status, 422);
        assert!(!read("refused").await.is_archived());
        nodes.end().await;
    });
}
