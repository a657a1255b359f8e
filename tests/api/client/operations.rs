//! The Rust client against a node: payments, whole lists, and the operations on keys.

use std::time::{Duration, SystemTime};

use quorate_client::accounts::{AccountQuery, AccountTerms};
use quorate_client::kv::Put;
use quorate_client::payments::{Fee, Movement, NewPayment, TransferKind, TransferQuery};
use quorate_client::txn::{OpResult, Operation, Txn};
use quorate_client::{Amount, AsOf, Client, Options, Quantity};

use crate::cli::prepared;
use crate::nodes::run;

const HOUR: Duration = Duration::from_secs(3600);

fn usd(text: &str) -> Amount {
    text.parse().unwrap()
}

#[test]
fn an_order_can_be_followed_from_its_hold_to_the_payout() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], Options::default()).unwrap();
        let bob = AccountTerms::new("users:bob", "usd").credit_limit(usd("1.00"));
        let opened = q.open_account(&bob).await.unwrap().index;
        q.set_credit_limit("users:bob", &usd("60.00"))
            .await
            .unwrap();
        let hold = Movement::hold("users:bob", "users:alice", usd("50.00")).expires_in(HOUR);
        let fee = Fee::to("bank").share("2%").amount(usd("0.30"));
        for payment in [
            NewPayment::new("h", hold).metadata("order", "9"),
            NewPayment::new("c", Movement::capture("h").fee(fee)),
            NewPayment::new("r", Movement::refund("c/1").amount(usd("5.00"))),
        ] {
            assert!(q.pay(&payment).await.unwrap().is_new());
        }
        let payout = Movement::transfer("users:alice", "bank", Quantity::Available);
        let paid = q.pay(&NewPayment::new("p", payout)).await.unwrap();
        assert_eq!(paid.value.row.postings[0].minor_units, 4370);
        let steps = q.steps("r").collect().await.unwrap();
        assert_eq!(steps[0].kind, Some(TransferKind::Hold));
        assert_eq!(steps[0].expires_at, Some(steps[0].created_at + HOUR));
        let order = TransferQuery::default().metadata("order", "9").steps();
        assert_eq!(q.find_transfers(&order).collect().await.unwrap().len(), 4);
        let capture = q.payment("c").await.unwrap().unwrap().value;
        assert_eq!(capture.postings[0].refunded, Some(500));
        let bob = q.account_state("users:bob").await.unwrap().unwrap().value;
        assert_eq!(bob.spendable.as_deref(), Some("1500"));
        let sums = q.sums("usd", "users:", 0, &AsOf::Now).await.unwrap();
        assert_eq!(sums.unwrap().value.total.display, "-45.00");
        let past = q.trial_balance_at("usd", &AsOf::Index(opened)).await;
        assert_eq!(past.unwrap().unwrap().value.trial.summed.debits_posted, 0);
        let users = q.find_accounts(&AccountQuery::default().prefix("users:"));
        assert_eq!(users.collect().await.unwrap().len(), 2);
        nodes.end().await;
    });
}

#[test]
fn rows_continue_on_the_next_page_and_end_at_their_limit() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], Options::default()).unwrap();
        let cent = Movement::transfer("bank", "users:alice", Amount::minor_units(1));
        let ids = Vec::from_iter((0..1001).map(|number| format!("t{number}")));
        let payments = Vec::from_iter(ids.iter().map(|id| NewPayment::new(id, cent.clone())));
        q.pay_all(&payments).await.unwrap();
        let query = TransferQuery::default()
            .account("bank")
            .from(SystemTime::now() - HOUR);
        let all = q.find_transfers(&query).collect().await.unwrap();
        assert!(all.iter().map(|row| &row.id).eq(&ids));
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
        let q = Client::new(&[url], Options::default()).unwrap();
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
