//! The Rust client against a node: adjustments, captures with excess and spendable money.

use std::time::Duration;

use quorate_client::accounts::AccountTerms;
use quorate_client::events::EventKind;
use quorate_client::transactions::{
    NewPosting, TransactionTerms, TransferKind, TransferQuery, TransferStatus,
};
use quorate_client::{Amount, Client, Quantity};

use crate::cli::prepared;
use crate::nodes::{patient, run};

fn amount(text: &str) -> Amount {
    text.parse().unwrap()
}

#[test]
fn a_hold_is_adjusted_in_each_way_and_captured_with_excess() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], patient()).unwrap();
        let post = async |id: &str, posting| {
            let posted = q.post(&TransactionTerms::new(id, posting)).await;
            posted.unwrap().postings[0].clone()
        };
        let hold = NewPosting::hold("bank", "users:alice", amount("40.00"));
        post("h", hold).await;
        let (adjust, week) = (|| NewPosting::adjust("h"), Duration::from_hours(7 * 24));
        let cents = Amount::minor_units;
        let mut held = 4000;
        for (id, adjustment, change, after) in [
            ("a", adjust().raise_by(amount("50.00")), Some("5000"), 9000),
            ("b", adjust().lower_by(amount("30.00")), Some("-3000"), 6000),
            ("c", adjust().raise_by(cents(7)), Some("7"), 6007),
            ("d", adjust().lower_by(cents(5)), Some("-5"), 6002),
            ("e", adjust().amount(amount("42.10")), None, 4210),
            ("f", adjust().expires_in(week), Some("0"), 4210),
        ] {
            let step = post(id, adjustment).await;
            assert_eq!(step.status(), TransferStatus::Adjusted);
            assert_eq!(step.change.map(|it| it.to_string()).as_deref(), change);
            assert_eq!(
                (step.held_before, step.held_after),
                (Some(held), Some(after))
            );
            assert_eq!(step.expires_at, (id == "f").then(|| step.created_at + week));
            held = after;
        }
        let hold = q.transfer_state("h").await.unwrap().unwrap();
        assert_eq!((hold.minor_units, hold.remaining), (4000, Some(4210)));
        let query = TransferQuery::default().kind(TransferKind::Adjust);
        assert_eq!(q.find_transfers(&query).collect().await.unwrap().len(), 6);

        let paid = post(
            "paid",
            NewPosting::capture("h").amount(cents(5000)).excess(),
        )
        .await;
        assert_eq!(
            (paid.minor_units, paid.excess, hold.excess),
            (5000, true, false)
        );

        let mut feed = q.feed(Some("usd"), Some("0"));
        let first = loop {
            match feed.next().await.unwrap().kind().unwrap() {
                EventKind::Adjust(step) => break step,
                EventKind::Capture(_) => panic!("the feed has no adjustment"),
                _ => {}
            }
        };
        assert_eq!((&*first.id, first.held_after), ("a", Some(9000)));
        nodes.end().await;
    });
}

#[test]
fn spendable_money_includes_the_credit_limit() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], patient()).unwrap();
        let card = AccountTerms::new("card", "usd").credit_limit(amount("500.00"));
        q.open_account(&card).await.unwrap();
        for (id, debit, credit, quantity, moved) in [
            ("a", "bank", "users:alice", amount("130.00").into(), 13_000),
            ("b", "card", "bank", Quantity::SpendableUpToOwed, 13_000),
            (
                "c",
                "card",
                "bank",
                Quantity::SpendableUpTo(amount("70.00")),
                7000,
            ),
            ("d", "card", "bank", Quantity::Spendable, 30_000),
        ] {
            let terms = TransactionTerms::new(id, NewPosting::transfer(debit, credit, quantity));
            assert_eq!(q.post(&terms).await.unwrap().postings[0].minor_units, moved);
        }
        nodes.end().await;
    });
}
