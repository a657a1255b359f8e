//! The Rust client against a node: parts of payments, chargebacks, freezes and the month.

use quorate_client::accounts::{AccountQuery, AccountStatus, AccountTerms, Freeze};
use quorate_client::books::TurnoverQuery;
use quorate_client::events::EventKind;
use quorate_client::transactions::{
    Dispute, Fee, NewPosting, Role, Split, TransactionTerms, TransferQuery,
};
use quorate_client::{Amount, AsOf, Client, Error, Quantity, Time};
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use crate::cli::prepared;
use crate::nodes::{patient, run};

const ZONE: &str = "Pacific/Auckland";

#[test]
fn a_split_payment_is_closed_and_charged_back_from_a_frozen_account() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], patient()).unwrap();
        for id in ["fees", "agent"] {
            q.open_account(&AccountTerms::new(id, "usd")).await.unwrap();
        }
        let books = NewPosting::transfer("bank", "users:alice", Amount::minor_units(1000))
            .name("books")
            .fee(Fee::to("fees").share("10%").code(4))
            .split(Split::to("agent").share("20%").name("agent"));
        let terms = TransactionTerms::new("paid", books)
            .metadata("date", "2020-01-31")
            .metadata("order", "7");
        let paid = q.post(&terms).await.unwrap();
        let split = paid.posting("books.agent").unwrap();
        assert_eq!((split.role, split.minor_units), (Some(Role::Split), 200));
        assert_eq!(split.part_of.as_deref(), Some("paid"));

        assert_eq!(q.get_close("usd").await.unwrap().unwrap().before, None);
        let close = q
            .close_ledger("usd", "2020-02-01", Some(ZONE))
            .await
            .unwrap();
        assert_eq!((close.complete, &*close.time_zone), (true, ZONE));
        assert_eq!(
            q.get_close("usd").await.unwrap().unwrap().value,
            close.value
        );
        assert!(q.get_close("eur").await.unwrap().is_none());

        let frozen = q.freeze_account("users:alice", Freeze::Debits).await;
        assert_eq!(frozen.unwrap().frozen, Some(Freeze::Debits));
        let refund = NewPosting::refund("paid/books");
        let refused = q.post(&TransactionTerms::new("back", refund.clone())).await;
        assert_eq!(refused.unwrap_err().code(), Some("account_frozen"));
        q.post(&TransactionTerms::new(
            "back",
            refund.keep_fee().force().no_chargeback(),
        ))
        .await
        .unwrap();
        assert_eq!(
            q.unfreeze_account("users:alice").await.unwrap().frozen,
            None
        );
        let debtors = AccountQuery::default().status(AccountStatus::Negative);
        let debtors = q.find_accounts(&debtors).collect().await.unwrap();
        assert!(debtors.iter().map(|row| &row.balance.display).eq(["-1.00"]));

        // The period has only the refund, which has no metadata of its own.
        let later = TransferQuery::default()
            .metadata("order", "7")
            .inherit()
            .by_date()
            .from("2020-02-01")
            .account("bank");
        let found = q.find_transfers(&later).collect().await.unwrap();
        assert!(found.iter().map(|row| &row.id).eq(["back"]));
        let found = q.transactions(&later).collect().await.unwrap();
        let back = found[0].posting("books").unwrap();
        assert_eq!((back.forced, back.of_id.as_deref()), (true, Some("paid")));

        let all = TurnoverQuery::default().prefix("fees");
        let turnover = q.turnover("usd", &all).await.unwrap().unwrap();
        assert_eq!(
            (turnover.codes[0].code, &*turnover.codes[0].display),
            (4, "1.00")
        );
        let january = all
            .prefix("bank")
            .by_date()
            .from("2020-01-01")
            .to("2020-02-01")
            .time_zone(ZONE);
        let sums = q
            .turnover("usd", &january)
            .await
            .unwrap()
            .unwrap()
            .value
            .sums;
        assert_eq!(
            (&*sums.total.display, sums.is_final),
            ("-10.00", Some(true))
        );
        let in_utc = AsOf::DatedBeforeIn {
            day: "2020-02-01".into(),
            time_zone: "UTC".into(),
        };
        assert!(
            !q.trial_balance_at("usd", &in_utc)
                .await
                .unwrap()
                .unwrap()
                .is_final
        );
        let start = Time::start_of("2020-02-01", ZONE).unwrap().to_string();
        assert!(start.starts_with("2020-01-31T11:00:00"), "{start}");

        let mut feed = q.feed(None, Some("0")).author("nobody");
        assert!(feed.next().await.unwrap().is_progress());
        nodes.end().await;
    });
}

#[test]
fn a_batch_names_the_postings_that_a_step_leaves_out() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], patient()).unwrap();
        let hold = NewPosting::hold("bank", "users:alice", Amount::minor_units(1000));
        let cart = TransactionTerms::new("cart", hold.clone()).and(hold);
        q.post(&cart).await.unwrap();
        let void = TransactionTerms::new("void", NewPosting::void("cart/2"));
        q.post(&void).await.unwrap();

        let capture = TransactionTerms::new("paid", NewPosting::capture("cart"));
        let posted = q.post_all(&[capture]).await.unwrap();
        assert_eq!(posted.results[0].skipped[0].id, "cart/2");
        nodes.end().await;
    });
}

#[test]
fn empty_credit_is_skipped_a_dispute_is_won_and_the_month_has_a_statement() {
    run(async {
        let (nodes, url) = prepared().await;
        let q = Client::new(&[url], patient()).unwrap();
        let credit = NewPosting::transfer("users:alice", "bank", Quantity::Available).optional();
        let alone = q
            .post(&TransactionTerms::new("alone", credit.clone()))
            .await;
        assert_eq!(alone.unwrap_err().code(), Some("exceeds_credits"));
        let price = NewPosting::transfer("bank", "users:alice", Amount::minor_units(1000)).code(7);
        let paid = TransactionTerms::new("paid", credit)
            .and(price)
            .metadata("date", "2020-01-31");
        assert_eq!(q.post(&paid).await.unwrap().postings.len(), 1);
        q.post(&TransactionTerms::new(
            "taken",
            NewPosting::chargeback("paid"),
        ))
        .await
        .unwrap();

        let won = TransactionTerms::new("won", NewPosting::win_dispute("taken"));
        let won = &q.post(&won).await.unwrap().postings[0];
        assert_eq!((won.reversal, won.forced, won.code), (true, true, 7));
        let found = q
            .find_transfers(&TransferQuery::default().chargebacks())
            .collect()
            .await
            .unwrap();
        assert!(found.iter().map(|row| row.dispute).eq([Some(Dispute::Won)]));
        let paid = q.transfer_state("paid").await.unwrap().unwrap();
        assert_eq!(
            (paid.refundable, paid.date.as_deref()),
            (Some(1000), Some("2020-01-31"))
        );

        let mut feed = q.feed(None, Some(&paid.index.to_string())).with_closes();
        q.close_ledger("usd", "2020-02-01", Some(ZONE))
            .await
            .unwrap();
        let january = q.statement_by_date("users:alice", "2020-01-01", "2020-02-01", None);
        let lines = january.collect().await.unwrap();
        assert!(
            lines
                .iter()
                .map(|line| &line.balance)
                .eq(["0.00", "10.00", "10.00"])
        );
        assert_eq!(lines[2].is_final, Some(true));
        let event = feed.next().await.unwrap().kind().unwrap();
        assert!(
            matches!(&event, EventKind::Close(close) if close.time_zone == ZONE),
            "{event:?}"
        );
        nodes.end().await;
    });
}

/// Returns a client of a server that answers the requests for a close with these `statuses`.
async fn answered_with(statuses: &'static [u16]) -> Client {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        for status in statuses {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            stream.read_until(b'}', &mut Vec::new()).await.unwrap();
            let close = json!({ "ledger": "usd", "before": "2020-02-01", "time_zone": "UTC", "has_time_zone": true, "complete": *status == 200 });
            let body = if *status < 400 {
                close.to_string()
            } else {
                String::new()
            };
            let response = format!(
                "HTTP/1.1 {status} X\r\nquorate-served-by: 1\r\nconnection: close\r\n\r\n{body}"
            );
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    Client::new(&[url], patient()).unwrap()
}

#[test]
fn a_close_is_repeated_until_it_is_complete_and_is_never_denied() {
    run(async {
        let close = async |statuses| {
            answered_with(statuses)
                .await
                .close_ledger("usd", "2020-02-01", None)
                .await
        };
        assert!(close(&[202, 202, 200]).await.unwrap().complete);
        assert!(matches!(close(&[403]).await, Err(Error::Rejection(_))));
        assert!(matches!(close(&[202, 403]).await, Err(Error::Unknown(_))));
    });
}
