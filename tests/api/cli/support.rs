//! Names, splits, chargebacks, freezes, authors and the lists for support on the command line.

use quorate_test_support::cents;
use serde_json::json;

use super::{expect, file, prepared};
use crate::nodes::{Nodes, run};

#[test]
fn a_cart_is_split_refunded_by_name_and_charged_back() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        let hold = |name, seller, amount| json!({ "name": name, "kind": "hold", "debit_account": "bank", "credit_account": seller, "amount": cents(amount) });
        let postings = [
            hold("books", "users:alice", "30.00"),
            hold("bikes", "bikes", "70.00"),
        ];
        let cart = json!({ "id": "cart", "metadata": { "order": "7" }, "postings": postings });
        for id in ["bikes", "fees", "agent", "courier"] {
            ok(&format!("account create {id} --ledger usd")).await;
        }
        ok(&format!("transaction post {cart}")).await;
        ok("transaction list --status held")
            .await
            .assert_shows("cart books, bikes hold bank users:alice, bikes 100.00 USD held");
        let parts =
            "--fee 10% --fee-account fees --fee-code 4 --split agent=20% --split courier=6%";
        ok(&format!("transfer capture cart --id paid {parts}"))
            .await
            .assert_shows("books.fee fee users:alice fees 3.00 USD");
        ok("transfer refund paid/books --id back --amount 10.00")
            .await
            .assert_shows("fee refund fees users:alice 1.00 USD");
        expect(&url, 3, "transfer refund paid/boats --amount 1.00").await;
        ok("transfer send --id out --debit users:alice --credit bank --amount available").await;
        expect(&url, 5, "transfer refund paid/books --id no --amount 20.00").await;
        ok("transfer chargeback paid/books --id taken --keep-fee").await;
        for (line, words) in [
            ("transfer show taken", "of paid name books forced true"),
            ("transfer show taken", "forced split refund"),
            (
                "transaction list --kind capture",
                "100.00 USD 10.00 USD 26.00 USD 30.00 USD posted",
            ),
            ("transaction list --status refused", "exceeds_credits"),
            ("account show users:alice", "balance -14.80 USD"),
            ("account turnover usd fees --code 4", "CREDITS 4 9.00 USD"),
            (
                "transfer list --kind refund -o csv",
                ",id,ledger,linked,metadata,seq,status,kind,of,",
            ),
            ("transfer list --kind capture -o csv", ",capture,cart,"),
            (
                "transfer list --kind refund -o csv",
                ",0,posted,refund,paid,",
            ),
            (
                "transaction list --forced -o csv",
                ",taken,paid,books,,,true,",
            ),
        ] {
            ok(line).await.assert_shows(words);
        }
        for (line, ids) in [
            ("account list --status negative", "bank users:alice"),
            ("transaction list --kind refund --forced", "taken"),
            (
                "transaction list --metadata order=7",
                "cart paid back taken",
            ),
            ("transaction list --newest-first --limit 2", "taken no"),
            ("transfer list --prefix fee --kind refund", "back/2"),
            ("transfer list --status captured", "cart cart/2"),
            ("transfer list --account fees --side debit", "back/2"),
            ("transaction list --account fees --side credit", "paid"),
            (
                "transfer list --metadata order=7 --inherit --account bank --kind refund",
                "back taken",
            ),
        ] {
            let found = ok(&format!("{line} -o jsonl")).await.each("id");
            assert_eq!(found.join(" "), ids, "{line}");
        }
        nodes.end().await;
    });
}

#[test]
fn the_amount_of_a_payment_has_neither_its_unmarked_fee_nor_a_void() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        ok("account create fees --ledger usd").await;
        ok("transfer hold --id h --debit bank --credit fees --amount 50.00").await;
        let pay = |debit: &str, credit: &str, amount: &str| json!({ "debit_account": debit, "credit_account": credit, "amount": cents(amount) });
        let sale = pay("bank", "users:alice", "12.50");
        let fee = pay("users:alice", "fees", "0.30");
        let void = json!({ "kind": "void", "of": "h" });
        let swap = [void, pay("bank", "fees", "7.00")];
        let circle = [pay("bank", "fees", "3.00"), pay("fees", "bank", "3.00")];
        for (id, postings) in [("sale", [sale, fee]), ("swap", swap), ("circle", circle)] {
            let transaction = json!({ "id": id, "postings": postings });
            ok(&format!("transaction post {transaction}")).await;
        }
        ok("transfer refund sale").await;
        let list = ok("transaction list --kind transfer").await;
        list.assert_shows("fees 12.50 USD 12.50 USD posted");
        list.assert_shows("swap transfer bank fees 7.00 USD - posted");
        list.assert_shows("bank 3.00 USD - posted");
        nodes.end().await;
    });
}

#[test]
fn a_frozen_account_is_shown_and_leaves_the_id_free() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        ok("account freeze bank --side debits")
            .await
            .assert_shows("frozen debits");
        ok("account list --status frozen")
            .await
            .assert_shows("frozen (debits)");
        let (_dir, path) = file("accounts.jsonl", ok("account list -o jsonl").await.out);
        let copy = expect(&url, 2, &format!("account batch {path}")).await;
        assert!(copy.err.contains("is frozen"), "{copy:?}");
        let send = "transfer send --id t --debit bank --credit users:alice --amount 1.00";
        assert!(expect(&url, 5, send).await.err.contains("same id"));
        ok("account unfreeze bank").await;
        assert!(!ok("account list").await.out.contains("STATUS"));
        ok(send).await;
        let forced = expect(&url, 4, &format!("{send} --force")).await;
        assert!(forced.err.contains("force"), "{forced:?}");
        nodes.end().await;
    });
}

#[test]
fn lists_and_exports_show_the_author_and_select_by_it() {
    run(async {
        let nodes = Nodes::formed_with(1, |config| config.require_tokens = true).await;
        let url = format!("http://{}", nodes.addresses[0]);
        let send = "transfer send --debit bank --credit users:alice --amount 1.00";
        let token = expect(&url, 0, "token create billing --scope admin").await;
        let (_dir, token) = file("token", token.out);
        let ok = async |line: &str| {
            expect(&url, 0, &format!("{line} --token-file {token}"))
                .await
                .out
        };
        ok("ledger create usd --asset USD --scale 2").await;
        ok("account create bank --ledger usd").await;
        ok("account create users:alice --ledger usd").await;
        let (_dir, other) = file("token", ok("token create shop --scope ledger:write").await);
        expect(&url, 0, &format!("{send} --token-file {other}")).await;
        ok(&format!("{send} --id own")).await;
        for line in [
            "transfer list --ledger usd",
            "transfer list --ledger usd -o jsonl",
            "transfer list --ledger usd -o spreadsheet",
            "transaction list",
            "transaction list -o csv",
            "journal export --from 2000-01-01",
        ] {
            let all = ok(line).await;
            assert_eq!(all.matches("billing").count(), 1, "{all}");
            assert_eq!(all.matches("users:alice").count(), 2, "{all}");
            let own = ok(&format!("{line} --author billing")).await;
            assert!(own.contains("billing"), "{own}");
            assert_eq!(own.matches("users:alice").count(), 1, "{own}");
        }
        let (_dir, path) = file(
            "own.jsonl",
            ok("transfer list --author billing -o jsonl").await,
        );
        ok(&format!("transfer batch {path}")).await;
        nodes.end().await;
    });
}

#[test]
fn a_list_at_an_index_has_the_holds_that_were_open_then() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, &format!("{line} -o jsonl")).await;
        let hold = "transfer hold --debit bank --credit users:alice --amount 1.00 --id";
        ok(&format!("{hold} early")).await;
        let index = ok("account show bank").await.each("index").remove(0);
        ok("transfer void early").await;
        ok(&format!("{hold} late")).await;
        let list = "transfer list --account bank --held";
        assert_eq!(ok(list).await.each("id"), ["late"]);
        assert_eq!(
            ok(&format!("{list} --at-index {index}")).await.each("id"),
            ["early"]
        );
        nodes.end().await;
    });
}
