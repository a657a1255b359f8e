//! The amount `owed`, alone and together with `available`.

use serde_json::json;

use crate::market::{Market, pay, with};
use crate::nodes::run;

#[test]
fn a_payment_takes_what_is_owed_but_not_what_is_held_for_it() {
    run(async {
        let market = Market::open().await;
        market
            .post(
                "loan",
                &[pay("ann", "bob", "100.00"), pay("bob", "s:books", "30.00")],
            )
            .await;
        market
            .post(
                "promised",
                &[with(pay("bob", "ann", "20.00"), json!({ "kind": "hold" }))],
            )
            .await;
        let up_to = |debit, amount, max| {
            [with(
                pay(debit, "ann", amount),
                json!({ "max_amount": max }),
            )]
        };
        assert_eq!(
            market.send("poor", &[pay("s:books", "ann", "owed")]).await,
            "exceeds_credits"
        );
        assert_eq!(
            market.post("some", &up_to("bob", "owed", "5.00")).await,
            ["some 500"]
        );
        assert_eq!(
            market
                .post("own", &up_to("s:books", "available", "owed"))
                .await,
            ["own 3000"]
        );
        for _ in 0..2 {
            assert_eq!(
                market.post("rest", &[pay("bob", "ann", "owed")]).await,
                ["rest 4500"]
            );
        }
        assert_eq!(
            market.send("rest", &[pay("bob", "ann", "available")]).await,
            "exists_with_different_fields"
        );
        let refused = market
            .ask(
                "POST",
                "transfers",
                with(pay("bob", "ann", "owed"), json!({ "id": "more" })),
            )
            .await;
        assert_eq!(refused.problem(), (422, "exceeds_debits".to_owned()));
        assert_eq!(
            refused.json()["detail"],
            "Account ann owed nothing, because 20.00 USD are held for it"
        );
        let optional = with(pay("bob", "ann", "owed"), json!({ "optional": true }));
        assert_eq!(
            market
                .post("other", &[optional, pay("bob", "fees", "1")])
                .await,
            ["other 1"]
        );

        assert_eq!(
            market.send("twice", &up_to("bob", "owed", "owed")).await,
            "invalid_value"
        );
        let linked = with(
            pay("bob", "ann", "owed"),
            json!({ "id": "a", "linked": true }),
        );
        let chain =
            json!({ "transfers": [linked, with(pay("bob", "ann", "1"), json!({ "id": "b" }))] });
        assert_eq!(
            market.ask("POST", "transfers/batch", chain).await.status,
            400
        );
        market.nodes.end().await;
    });
}
