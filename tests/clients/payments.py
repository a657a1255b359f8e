"""Tests of splits, disputes, freezes, lists for support, dates and closes. check.py runs them for each client."""

import hashlib
import json

from operations import ids, new
from support import CLUSTER, FULL, fields, forward, lose_answer, problem


class Payments:
    """Tests with healthy nodes."""

    def open(self, *names, ledger=None):
        return [self.q.create_account(f"{self.name}:{name}", ledger or self.name)["id"] for name in names]

    def test_a_cart_is_captured_with_parts_and_refunded_by_name(self):
        (fees, courier), paid = self.open("fees", "courier"), f"{self.tid}c"
        self.q.transaction(self.tid, [self.posting("30.00", kind="hold", name="books"), self.posting("70.00", kind="hold", name="bikes")])
        fee, split = new("Fee", account=fees, share="10%", code=7), new("Split", account=courier, share="20%", name="post", code=8)
        books, _, _, bikes, *parts = self.q.capture(paid, self.tid, fee=fee, splits=[split])
        self.assertEqual(fields([books], "name", "role", "part_of", "of_id", "forced"), [("books", None, None, self.tid, False)])
        self.assertEqual(
            fields(parts, "name", "role", "part_of", "amount", "code"),
            [("bikes.fee", "fee", bikes["id"], "7.00", 7), ("bikes.post", "split", bikes["id"], "14.00", 8)],
        )
        back = self.connect(*CLUSTER.urls).refund(f"{self.tid}r", f"{paid}/bikes", amount="35.00")
        self.assertEqual(fields(back, "amount", "of_id"), list(zip(["35.00", "3.50", "7.00"], ids([bikes, *parts]), strict=True)))
        back = self.q.refund(f"{self.tid}k", f"{paid}/books", keep_fee=True)
        self.assertEqual(fields(back, "name", "amount"), [("books", "30.00"), ("books.post", "6.00")])

    def test_splits_need_no_fee(self):
        [author] = self.open("author")
        splits = [new("Split", account=author, share="50%", amount=new("MinorUnits", count=5))]
        self.q.transfer(self.tid, self.wallet, self.bank, "10.00", splits=splits)
        self.q.transaction_batch([new("NewTransaction", id=f"{self.tid}b", postings=[self.posting("2.00", splits=splits)])])
        self.assertEqual(self.q.account(author)["balance"], "6.10")

    def test_steps_on_a_cart_in_two_assets_have_the_right_decimal_places(self):
        self.q.create_ledger(self.tid, "JPY", 0)
        buyer, seller, fees = self.open("buyer", "seller", "fees", ledger=self.tid)
        yen = new("Posting", debit_account=buyer, credit_account=seller, amount="9000", kind="hold", name="yen")
        self.q.transaction(self.tid, [self.posting("1.00", kind="hold", name="dollars"), yen])
        self.assertEqual(fields(self.q.capture(f"{self.tid}a", f"{self.tid}/yen", amount="10", keep=True), "amount"), [("10",)])
        for of in (self.tid, f"{self.tid}/dollars", f"{self.tid}/1"):
            with self.fails("Invalid", "decimal point"):
                self.q.capture(f"{self.tid}x", of, amount="1")
        rest = self.q.capture(f"{self.tid}b", f"{self.tid}/2.all", fee=new("Fee", account=fees, amount="30"))
        self.assertEqual(fields(rest, "amount"), [("8990",), ("30",)])

    def test_a_won_dispute_makes_the_payment_refundable_again(self):
        def disputes():
            return [ids(self.q.transfers(self.wallet, dispute=state)) for state in ("open", "won", "any")]

        [fees], chargeback = self.open("fees"), f"{self.tid}c"
        self.q.transfer(self.tid, self.wallet, self.bank, "100.00", fee=new("Fee", account=fees, share="20%"))
        self.q.chargeback(chargeback, self.tid, keep_fee=True)
        part = self.q.win_dispute(f"{self.tid}p", chargeback, amount="40.00", code=9, metadata={"case": "1"})
        self.assertEqual(fields(part, "amount", "reversal", "forced", "code", "metadata"), [("40.00", True, True, 9, {"case": "1"})])
        self.assertEqual(disputes(), [[chargeback], [], [chargeback]])
        for is_new in (True, False):
            self.assertEqual(fields(self.q.win_dispute(f"{self.tid}w", chargeback), "amount", "created"), [("60.00", is_new)])
        self.assertEqual(disputes(), [[], [chargeback], [chargeback]])
        [[listed]] = self.q.transactions(ledger=self.name, dispute="won")
        self.assertEqual(fields([listed, self.q.get_transfer(chargeback)], "dispute", "reversal"), [("won", False)] * 2)
        self.assertEqual(fields(self.q.refund(f"{self.tid}r", self.tid), "amount", "credit_account"), [("100.00", self.wallet), ("20.00", self.bank)])

    def test_only_a_chargeback_has_a_dispute_and_a_lost_one_cannot_be_won(self) -> None:
        [fees], goodwill, chargeback = self.open("fees"), f"{self.tid}g", f"{self.tid}c"
        with self.fails("Invalid", "whether it is a chargeback"):
            self.q.refund(goodwill, self.name, amount="10.00", force=True)
        self.q.refund(goodwill, self.name, amount="10.00", force=True, chargeback=False)
        with self.fails("Refused", "wrong_kind"):
            self.q.win_dispute(f"{self.tid}x", goodwill)
        taken = self.q.chargeback(chargeback, self.name, bank_fee=new("BankFee", account=fees, amount="15.00", code=4))
        self.assertEqual(fields(taken, "amount", "credit_account", "code"), [("90.00", self.bank, 0), ("15.00", fees, 4)])
        self.assertEqual(fields(self.q.lose_dispute(chargeback), "dispute"), [("lost",), (None,)])
        self.assertEqual([ids(self.q.transfers(self.wallet, dispute=state)) for state in ("open", "lost")], [[], [chargeback]])
        with self.fails("Refused", "dispute_ended"):
            self.q.win_dispute(f"{self.tid}w", chargeback)

    def test_a_step_names_the_postings_that_it_skips(self) -> None:
        self.q.transaction(self.tid, [self.posting("1.00", kind="hold", name=name) for name in ("books", "bikes")])
        self.q.void(f"{self.tid}v", f"{self.tid}/bikes")
        self.assertEqual(self.q.skipped_by_capture(f"{self.tid}c", self.tid), [{"id": f"{self.tid}/2", "name": "bikes"}])

    def test_a_debt_is_paid_with_all_that_is_owed(self) -> None:
        [loan] = self.open("loan")
        self.q.transfer(self.tid, loan, self.bank, "130.00")
        payments = [(self.bank, new("Owed", max_amount="5.00")), (self.wallet, new("Available", max_amount=new("Owed"))), (self.bank, new("Owed"))]
        paid = [self.q.transfer(f"{self.tid}{number}", payer, loan, amount) for number, (payer, amount) in enumerate(payments)]
        self.assertEqual([row["amount"] for row in paid], ["5.00", "100.00", "25.00"])

    def test_a_ledger_gets_its_time_zone_once(self) -> None:
        zone = "Australia/Sydney"
        self.q.create_ledger(self.tid, "AUD", 2, time_zone=zone)
        self.assertIsNone(self.q.get_ledger(self.name).get("time_zone"))
        self.q.set_time_zone(self.name, zone)
        self.assertEqual([self.q.get_ledger(id)["time_zone"] for id in (self.tid, self.name)], [zone] * 2)
        with self.fails("Refused"):
            self.q.set_time_zone(self.tid, "UTC")
        self.q.transfer(self.tid, self.bank, self.wallet, "7.00", metadata={"date": "2020-01-31"})
        self.assertEqual(self.q.account(self.wallet, at="2020-02-01")["balance"], "7.00")

    def test_a_wrong_refund_is_reversed_without_force(self):
        self.q.refund(self.tid, self.name, amount="30.00")
        self.assertEqual(fields(self.q.refund(f"{self.tid}r", self.tid, reversal=True), "reversal", "forced"), [(True, False)])
        self.assertEqual(fields([self.q.get_transfer(self.name)], "refundable", "dispute"), [("100.00", None)])
        with self.fails("Refused", "wrong_kind"):
            self.q.refund(f"{self.tid}x", self.name, reversal=True)

    def test_a_refund_of_a_refund_says_whether_it_is_a_reversal(self) -> None:
        self.q.refund(self.tid, self.name, amount="30.00")
        with self.fails("Refused", "reversal"):
            self.q.refund(f"{self.tid}r", self.tid)
        self.assertEqual(fields(self.q.refund(f"{self.tid}r", self.tid, reversal=False), "reversal", "amount"), [(False, "30.00")])
        self.assertEqual(self.q.get_transfer(self.name)["refundable"], "70.00")

    def test_a_step_keeps_the_code_of_its_posting_unless_it_names_one(self):
        fee = new("Fee", account=self.open("fees")[0], share="10%", code=20)
        for options, own, of_fee in [({}, 7, 20), ({"code": 0}, 0, 0), ({"code": 3}, 3, 3)]:
            hold, paid, more, void, refund = (f"{self.tid}{step}{own}" for step in "hpmvr")
            self.q.hold(hold, self.wallet, self.bank, "30.00", code=7)
            self.q.capture(paid, hold, amount="10.00", keep=True, fee=fee)
            steps = self.q.capture(more, hold, amount="1.00", keep=True, **options)
            steps += self.q.void(void, hold, **options) + self.q.refund(refund, paid, **options)
            self.assertEqual([step["code"] for step in steps], [own, own, own, of_fee])

    def test_a_posting_is_refunded_by_its_number_with_all_its_parts(self):
        fee = new("Fee", account=self.open("fees")[0], share="10%")
        self.q.transaction(self.tid, [self.posting("20.00", fee=fee), self.posting("3.00")])
        back = self.q.refund(f"{self.tid}r", f"{self.tid}/1.all", amount="10.00")
        self.assertEqual(fields(back, "amount", "of_id"), [("10.00", self.tid), ("1.00", f"{self.tid}/2")])

    def test_an_optional_posting_is_skipped_once_its_source_is_empty(self):
        [shop] = self.open("shop")
        credit = self.posting(new("Available", max_amount="70.00"), optional=True)
        price = new("Posting", debit_account=self.bank, credit_account=shop, amount="70.00")
        paid = [[row["amount"] for row in self.q.transaction(f"{self.tid}{order}", [credit, price])] for order in range(3)]
        self.assertEqual(paid, [["70.00", "70.00"], ["30.00", "70.00"], ["70.00"]])

    def test_a_freeze_stops_all_but_forced_transfers(self):
        hold = self.q.hold(f"{self.tid}h", self.wallet, self.bank, "5.00")["id"]
        self.assertEqual([self.q.freeze_account(self.wallet, **side)["frozen"] for side in ({}, {"side": "debits"})], ["both", "debits"])
        self.assertEqual(ids(self.q.accounts(ledger=self.name, status="frozen")), [self.wallet])
        with self.fails("Refused", "account_frozen"):
            self.pay(self.q)
        forced = [
            self.q.transfer(f"{self.tid}f", self.wallet, self.bank, "1.00", force=True),
            *self.q.capture(f"{self.tid}c", hold, force=True),
            *self.q.refund(f"{self.tid}r", self.name, amount="1.00", force=True, chargeback=False),
        ]
        self.assertTrue(self.q.hold(f"{self.tid}fh", self.wallet, self.bank, "1.00", force=True)["forced"])
        self.assertIsNone(self.q.unfreeze_account(self.wallet)["frozen"])
        self.assertTrue(self.pay(self.q)["created"])
        self.assertEqual(fields(self.q.transfers(self.wallet, forced=True), "id", "forced"), [(id, True) for id in ids(forced)])

    def test_a_search_by_metadata_means_the_same_with_any_other_option(self):
        [other], order, hold = self.open("other"), {"order": self.name}, f"{self.tid}h"
        self.q.hold(hold, self.wallet, self.bank, "5.00", metadata=order)
        self.q.hold(other, other, self.bank, "5.00")
        settled = ids(self.q.transaction(self.tid, [new("Posting", kind="capture", of=of) for of in (hold, other)]))
        for options, expected in [
            ({}, [hold, self.tid]), ({"from_": "2020-01-01", "by": "date"}, [hold, self.tid]), ({"side": "debit", "code": 0}, [hold, self.tid]),
            ({"status": "posted"}, [self.tid]), ({"kind": "hold"}, [hold]), ({"newest_first": True, "limit": 1}, [self.tid]),
            ({"steps": True}, [hold, other, *settled]), ({"steps": False}, []),
        ]:
            self.assertEqual(ids(self.q.transfers(self.wallet, metadata=order, **options)), expected, options)

    def test_transactions_are_listed_with_all_their_postings(self):
        posted, prefix = ids(self.q.transaction(self.tid, [self.posting("1.00")] * 2)), f"{self.name}:"
        hold = self.q.hold(f"{self.tid}h", self.wallet, self.bank, "5.00")["id"]
        self.assertEqual(list(map(ids, self.q.transactions(self.wallet))), [[self.name], posted, [hold]])
        self.assertEqual(list(map(ids, self.q.transactions(prefix=prefix, status="held"))), [[hold]])
        first = self.q.transaction_page(prefix=prefix, limit=2)
        self.assertEqual(list(map(ids, self.q.transaction_page(prefix=prefix, cursor=first["next_cursor"])["items"])), [[hold]])

    def test_a_refusal_between_unknown_accounts_does_not_end_a_list(self):
        posting = new("Posting", debit_account="nobody", credit_account="none", amount=new("MinorUnits", count=5))
        self.q.transfer_batch([new("NewTransfer", id=self.tid, posting=posting, metadata={"order": self.name})])
        [refused] = self.q.transactions(status="refused", metadata={"order": self.name})
        self.assertEqual(fields(refused, "id", "amount", "asset"), [(self.tid, "5", None)])

    def test_a_month_is_added_up_and_closed(self):
        def pay(day, code):
            self.q.transfer(f"{self.tid}{day}", self.wallet, self.bank, f"{code}.00", code=code, metadata={"date": day})

        for code, day in enumerate(["2019-12-31", "2020-01-01", "2020-01-31", "2020-02-01"], 1):
            pay(day, code)
        self.assertEqual([self.q.get_close(self.name)["before"], self.q.get_close("none")], [None, None])
        zone, february = "Pacific/Auckland", {"time": "2020-02-01"}
        closes = [self.q.close_ledger(self.name, february, time_zone=zone), self.q.get_close(self.name)]
        self.assertEqual(fields(closes, "before", "time_zone", "complete"), [("2020-02-01", zone, True)] * 2)
        digest = hashlib.sha256(bytes.fromhex(self.q.close_file(self.name, february))).hexdigest()
        self.assertEqual(fields(closes, "digest"), [(digest,)] * 2)
        january = {"from_": "2020-01-01", "to": february, "by": "date", "time_zone": zone}
        turnover = self.q.turnover(self.name, self.wallet, **january)
        self.assertEqual(fields([turnover], "debits_posted", "balance", "final"), [("5.00", "-5.00", True)])
        self.assertEqual(fields(turnover["codes"], "code", "debits_posted", "balance"), [(2, "2.00", "-2.00"), (3, "3.00", "-3.00")])
        self.assertEqual(fields(self.q.turnover(self.name, self.name, depth=1, code=3, **january)["groups"], "debits_posted"), [("3.00",)])
        with self.fails("Refused", "date_closed"):
            pay("2020-01-15", 5)

    def test_a_statement_by_date_has_the_dates_of_the_node(self):
        for day in ("2020-01-31", "2020-02-01", "2020-01-05", "2019-12-31"):
            self.q.transfer(f"{self.tid}{day}", self.bank, self.wallet, "1.00", metadata={"date": day})
        self.assertEqual(self.q.get_transfer(f"{self.tid}2020-01-05")["date"], "2020-01-05")
        lines = self.q.statement(self.wallet, from_="2020-01-01", to="2020-02-01", time_zone="Europe/Berlin")
        expected = [("2020-01-01", "1.00"), ("2020-01-05", "2.00"), ("2020-01-31", "3.00"), ("2020-02-01", "3.00")]
        self.assertEqual(fields(lines, "date", "balance"), expected)
        # These zones are 25 hours apart, so they never have the same day.
        [west], [east] = (self.q.transfers(self.wallet, limit=1, time_zone=f"Pacific/{zone}") for zone in ("Pago_Pago", "Kiritimati"))
        self.assertLess(west["date"], east["date"])

    def test_histories_and_the_feed_have_the_values_before_and_after(self):
        for limit in ("5.00", "7.50"):
            self.q.change_account(self.wallet, credit_limit=limit)
        hold = self.q.hold(self.tid, self.wallet, self.bank, "9.00")["id"]
        self.q.capture(f"{hold}-paid", hold, amount="4.00")
        [raised] = self.q.account_history(self.wallet, newest_first=True, limit=1)
        self.assertEqual(fields([raised], "kind", "unknown"), [("account_changed", [])])
        self.assertEqual(fields(raised["changes"], "id", "before", "after"), [(self.wallet, {"credit_limit": "5.00"}, {"credit_limit": "7.50"})])
        held, paid = self.q.payment_history(hold)
        self.assertEqual(fields([held["changes"][0]["after"]], "status", "amount"), [("held", "9.00")])
        ending = ({"status": "held", "remaining": "9.00"}, {"status": "captured", "remaining": "0.00"})
        self.assertEqual(fields(paid["changes"][1:], "before", "after"), [ending])
        feed = self.q.feed(ledger=self.name, since=raised["id"])
        late = feed.next()
        self.assertEqual((late["fact"], late["transfer"]["status"], late["data"]["id"]), (held, "captured", hold))
        feed.stop()

    def test_the_feed_has_closes_only_on_request(self):
        since = self.q.account_index(self.wallet)
        digest = self.q.close_ledger(self.name, "2020-02-01", time_zone="Europe/Berlin")["digest"]
        self.q.transfer(self.tid, self.wallet, self.bank, "1.00", metadata={"date": "2020-02-03"})
        wishes = ({}, {"closes": True}, {"digests": True})
        plain, with_closes, with_digests = (self.q.feed(ledger=self.name, since=since, **options) for options in wishes)
        close = with_closes.next()
        self.assertEqual((close["kind"], close["transfer"], close["data"].get("before")), ("close", None, "2020-02-01"))
        event = with_digests.next()
        self.assertEqual((event["kind"], event["data"]["digest"]), ("digest", digest))
        for feed in (plain, with_closes, with_digests):
            self.assertEqual(fields([feed.next()["transfer"]], "id", "date"), [(self.tid, "2020-02-03")])
            feed.stop()

    def test_a_day_is_a_date_and_a_moment_is_a_time_of_posting(self):
        self.q.transfer(self.tid, self.bank, self.wallet, "7.00", metadata={"date": "2019-12-31"})
        for start, expected in [("2020-01-01", "7.00"), ({"time": "2020-01-01T00:00:00+00:00"}, "0.00")]:
            opening, *_ = self.q.statement(self.wallet, from_=start)
            self.assertEqual(opening["balance"], expected)
        for read, id in [(self.q.account, self.wallet), (self.q.get_account, self.wallet), (self.q.trial_balance, self.name)]:
            with self.fails("Refused", "Nowhere"):
                read(id, at="2020-01-01", time_zone="Nowhere")


class ProxiedPayments:
    """Tests that lose or choose the answers."""

    def test_the_warnings_of_a_node_are_passed_on(self):
        def warn(request):
            status, headers, body = forward(request)
            return status, {**headers, "quorate-warning": "take care"}, body

        self.q.warnings()
        self.pay(self.connect(self.proxy(warn)))
        self.assertEqual(self.q.warnings(), ["take care"])

    def test_a_freeze_settles_an_unknown_outcome_only_with_an_idempotency_key(self):
        single, several, batch = (self.proxy(None, forward) for _ in range(3))
        self.q.freeze_account(self.wallet)
        with self.fails("Unknown", "account_frozen"):
            self.pay(self.connect(single))
        with self.fails("Unknown", "account_frozen"):
            self.connect(several).transaction(f"{self.tid}s", [self.posting("2.00")] * 2)
        [row] = self.connect(batch).transfer_batch([new("NewTransfer", id=f"{self.tid}b", posting=self.posting("10.00"))])
        self.assertEqual(row["code"], "account_frozen")
        self.q.unfreeze_account(self.wallet)
        # The first attempts arrive only now.
        for proxy in (single, several, batch):
            forward(proxy.picked[0])
        self.assertEqual(self.balance(), "95.00")

    def test_a_refusal_that_can_end_settles_no_unknown_outcome(self):
        late = self.proxy(None, forward)
        self.q.transaction(self.tid, [self.posting("10.00"), self.posting("3.00", kind="hold")])
        with self.fails("Unknown", "wrong_kind"):
            self.connect(late).refund(f"{self.tid}r", self.tid)
        self.q.void(f"{self.tid}v", f"{self.tid}/2")
        self.assertEqual(forward(late.picked[0])[0], 201)

    def test_a_repeated_unfreeze_does_not_end_a_newer_freeze(self):
        with self.fails("Unknown") as caught:
            self.connect(self.proxy(lose_answer, FULL)).unfreeze_account(self.wallet)
        self.q.freeze_account(self.wallet)
        self.assertIsNone(self.q.unfreeze_account(self.wallet, idempotency_key=caught.exception.idempotency_key)["frozen"])
        self.assertEqual(self.q.account(self.wallet)["frozen"], "both")

    def test_a_close_is_repeated_until_it_is_complete(self):
        body = {"ledger": self.name, "before": "2020-02-01", "time_zone": "UTC", "complete": False}
        begun = 202, {"quorate-served-by": "1"}, json.dumps(body).encode()
        for error, *script in [
            ("Unavailable", FULL), ("Unknown", begun, FULL), ("Unknown", begun, problem(401, "invalid_token")),
            ("Refused", begun, problem(410, "history_archived")),
        ]:
            with self.subTest(script), self.fails(error):
                self.connect(self.proxy(*script)).close_ledger(self.name, "2020-02-01")
        self.assertTrue(self.connect(self.proxy(begun, begun, forward)).close_ledger(self.name, "2020-02-01", time_zone="UTC")["complete"])
