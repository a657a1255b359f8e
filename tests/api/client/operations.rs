//! The Rust client against a node: payments, whole lists, and the operations on keys.

use std::time::{Duration, SystemTime};

use quorate_client::accounts::{AccountQuery, AccountTerms};
use quorate_client::events::{EventKind, Events};
use quorate_client::kv::{Delete, Put};
use quorate_client::ledgers::{Change, LineKind, NewLedger, Range};
use quorate_client::transactions::{
    Fee, NewPosting, TransactionTerms, TransferKind, TransferQuery, TransferStatus,
};
use quorate_client::txn::{OpResult, Operation, Txn};
use quorate_client::{Amount, AsOf, Client, Quantity};

use crate::cli::prepared;
use crate::nodes::{patient, run};

const HOUR: Duration = Duration::from_secs(3600);

fn usd(text: &str) -> Amount {
    text.parse().unwrap()
}

#[test]
fn an_order_can_be_followed_from_its_hold_to_the_payout() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], patient()).unwrap();
        let bob = AccountTerms::new("users:bob", "usd").credit_limit(usd("1.00"));
        let opened = q.open_account(&bob).await.unwrap().index;
        q.set_credit_limit("users:bob", &usd("60.00"))
            .await
            .unwrap();
        let hold = NewPosting::hold("users:bob", "users:alice", usd("50.00")).expires_in(HOUR);
        let fee = Fee::to("bank").share("2%").amount(usd("0.30"));
        for terms in [
            TransactionTerms::new("h", hold).metadata("order", "9"),
            TransactionTerms::new("c", NewPosting::capture("h").fee(fee)),
            TransactionTerms::new("r", NewPosting::refund("c/1").amount(usd("5.00"))),
        ] {
            assert!(q.post(&terms).await.unwrap().is_new());
        }
        let payout = NewPosting::transfer("users:alice", "bank", Quantity::Available);
        let paid = q.post(&TransactionTerms::new("p", payout)).await.unwrap();
        assert_eq!(paid.postings[0].minor_units, 4370);
        let steps = q.steps("r").collect().await.unwrap();
        assert_eq!(steps[0].kind, Some(TransferKind::Hold));
        assert_eq!(steps[0].status(), TransferStatus::Captured);
        assert_eq!(steps[0].expires_at, Some(steps[0].created_at + HOUR));
        let order = TransferQuery::default().metadata("order", "9").steps();
        assert_eq!(q.find_transfers(&order).collect().await.unwrap().len(), 4);
        let capture = q.transaction_state("c").await.unwrap().unwrap().value;
        assert_eq!(capture.postings[0].refunded, Some(500));
        let bob = q.account_state("users:bob").await.unwrap().unwrap().value;
        assert_eq!(bob.spendable.as_deref(), Some("1500"));
        let past = q.account_state_at("users:bob", &AsOf::Index(opened)).await;
        assert_eq!(past.unwrap().unwrap().balance.display, "0.00");
        let lines = q.statement_lines("users:bob", None, None).collect().await;
        let kinds = Vec::from_iter(lines.unwrap().iter().map(|line| line.kind()));
        assert_eq!(
            kinds,
            [
                LineKind::Opening,
                LineKind::Transfer,
                LineKind::Transfer,
                LineKind::Closing
            ]
        );
        let sums = q.sums("usd", "users:", 0, &AsOf::Now).await.unwrap();
        assert_eq!(sums.unwrap().value.total.display, "-45.00");
        let past = q.trial_balance_at("usd", &AsOf::Index(opened)).await;
        assert_eq!(past.unwrap().unwrap().summed.debits_posted, 0);
        let users = q.find_accounts(&AccountQuery::default().prefix("users:"));
        assert_eq!(users.collect().await.unwrap().len(), 2);
        nodes.end().await;
    });
}

#[test]
fn rows_continue_on_the_next_page_and_end_at_their_limit() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], patient()).unwrap();
        let cent = NewPosting::transfer("bank", "users:alice", Amount::minor_units(1));
        let ids = Vec::from_iter((0..1001).map(|number| format!("t{number}")));
        let transactions =
            Vec::from_iter(ids.iter().map(|id| TransactionTerms::new(id, cent.clone())));
        q.post_all(&transactions).await.unwrap();
        let query = TransferQuery::default()
            .account("bank")
            .from(SystemTime::now() - HOUR);
        let all = q.find_transfers(&query).collect().await.unwrap();
        assert!(all.iter().map(|row| &row.id).eq(&ids));
        let (mut rows, mut range) = (q.find_transfers(&query), Range::default());
        range.cursor = rows.page(&range).await.unwrap().value.next_cursor;
        assert_eq!(rows.page(&range).await.unwrap().data[0].id, "t100");
        assert_eq!(rows.next().await.unwrap().unwrap().id, "t0");
        let last = q.find_transfers(&query.newest_first()).limit(2);
        let last = last.collect().await.unwrap();
        assert!(last.iter().map(|row| &row.id).eq(["t1000", "t999"]));
        nodes.end().await;
    });
}

#[test]
fn keys_change_together_end_with_their_lease_and_keep_their_past() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], patient()).unwrap();
        let put = Put::new("a", "1");
        let first = q.put(&put).await.unwrap();
        let stored = q.stored_reply(put.idempotency_key.text()).await.unwrap();
        assert_eq!(stored.unwrap().value.written_index, first.index);
        let lease = q.create_lease(HOUR).await.unwrap().value.id;
        let txn = || {
            Txn::default()
                .if_at("a", first.value.tag.clone())
                .if_value("a", b"1")
                .if_absent("b")
                .then(Operation::delete("a"))
                .then(Operation::put("b", b"\xff").lease(lease))
                .then(Operation::put("c", b"3").ttl(HOUR))
                .otherwise(Operation::get_prefix("b"))
        };
        assert!(q.txn(&txn()).await.unwrap().value.succeeded);
        let second = q.txn(&txn()).await.unwrap().value;
        let [OpResult::Keys(keys)] = second.results.as_slice() else {
            panic!("{second:?}");
        };
        assert_eq!(keys[0].bytes().unwrap(), b"\xff"[..]);
        assert_eq!(q.renew_lease(lease).await.unwrap().value.ttl, HOUR);
        let read = q.lease(lease).await.unwrap().unwrap().value;
        assert_eq!(read.keys.unwrap(), ["b"]);
        q.revoke_lease(lease).await.unwrap();
        assert_eq!(q.all_keys("").collect().await.unwrap().len(), 1);
        let past = q.get_at("a", first.index).await.unwrap().unwrap();
        assert_eq!(past.value.value, "1");
        assert_eq!(q.key_history("a", 5).await.unwrap().value.events.len(), 2);
        nodes.end().await;
    });
}

#[test]
fn each_change_arrives_as_an_event_of_its_kind() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], patient()).unwrap();
        let (mut feed, mut watch) = (q.feed(None, None), q.watch("", None));
        for events in [&mut feed, &mut watch] {
            let first = events.next().await.unwrap();
            let Ok(EventKind::Progress { index, .. }) = first.kind() else {
                panic!("{first:?}");
            };
            assert_eq!(index.to_string(), first.id);
        }
        let eur = NewLedger {
            id: "eur".to_owned(),
            asset: "EUR".to_owned(),
            scale: 2,
        };
        q.create_ledger(&eur).await.unwrap();
        let opened = q.open_account(&AccountTerms::new("bob", "usd")).await;
        assert_eq!(opened.unwrap().id, "bob");
        let note = |text: &str| Change {
            metadata: [("note".to_owned(), Some(text.to_owned()))].into(),
            closed: None,
        };
        let changed = q.update_account("bob", &note("a")).await.unwrap();
        assert_eq!(changed.metadata["note"], "a");
        let post = async |id: &str, posting| {
            assert_eq!(
                q.post(&TransactionTerms::new(id, posting))
                    .await
                    .unwrap()
                    .id,
                id
            );
        };
        let hold = NewPosting::hold("bank", "bob", usd("9.00"));
        post("t", NewPosting::transfer("bank", "bob", usd("1.00"))).await;
        post("h", hold.clone()).await;
        post("c", NewPosting::capture("h").amount(usd("4.00")).keep()).await;
        post("v", NewPosting::void("h")).await;
        post("r", NewPosting::refund("c")).await;
        let changed = q.update_transfer("t", &note("b")).await.unwrap();
        assert_eq!(changed.metadata["note"], "b");
        let changed = q.update_transaction("r", &note("c")).await.unwrap();
        assert_eq!(changed.postings[0].metadata["note"], "c");
        post("e", hold.expires_in(Duration::from_secs(1))).await;
        q.put(&Put::new("k", "v")).await.unwrap();
        q.delete(&Delete::new("k")).await.unwrap();

        let of_ledger = [
            "ledger eur",
            "account bob",
            "changed account bob",
            "transfer t",
            "hold h",
            "capture c",
            "void v",
            "refund r",
            "changed transfer t",
            "changed transfer r",
            "hold e",
            "expired e",
        ];
        for expected in of_ledger {
            assert_eq!(next_change(&mut feed).await, expected);
        }
        for expected in ["put k", "delete k"] {
            assert_eq!(next_change(&mut watch).await, expected);
        }
        let expired = q.transfer_state("e").await.unwrap().unwrap();
        assert_eq!(expired.status(), TransferStatus::Expired);
        nodes.end().await;
    });
}

/// Returns the kind of the next change, and the id of its object.
async fn next_change(events: &mut Events) -> String {
    // A node repeats its progress every five seconds, so a missing change ends this loop.
    for _ in 0..50 {
        let (kind, id) = match events.next().await.unwrap().kind().unwrap() {
            EventKind::Progress { .. } => continue,
            EventKind::Put(record) => ("put", record.key),
            EventKind::Delete { key, .. } => ("delete", key),
            EventKind::Ledger(ledger) => ("ledger", ledger.id),
            EventKind::Account(account) => ("account", account.id.clone()),
            EventKind::AccountChanged(account) => ("changed account", account.id.clone()),
            EventKind::Transfer(transfer) => ("transfer", transfer.id),
            EventKind::Hold(transfer) => ("hold", transfer.id),
            EventKind::Capture(transfer) => ("capture", transfer.id),
            EventKind::Void(transfer) => ("void", transfer.id),
            EventKind::Refund(transfer) => ("refund", transfer.id),
            EventKind::Expired(transfer) => ("expired", transfer.id),
            EventKind::TransferChanged(transfer) => ("changed transfer", transfer.id),
            other => panic!("{other:?}"),
        };
        return format!("{kind} {id}");
    }
    panic!("no change arrives");
}
