"""Tests of adjustments, captures with excess and the amount `spendable`. check.py runs them for each client."""

from operations import ids, new
from support import fields, forward, lose_answer


class Holds:
    """Tests with healthy nodes."""

    def reserve(self, amount: str = "40.00") -> str:
        return self.q.hold(f"{self.tid}h", self.wallet, self.bank, amount)["id"]

    def test_a_hold_changes_by_a_difference_or_to_an_amount(self) -> None:
        hold = self.reserve()
        requests = [
            {"change": "+50.00", "code": 7, "metadata": {"a": "b"}}, {"change": {"decimal": "-30.5"}}, {"change": new("MinorUnits", count=-50)},
            {"amount": "42.10"}, {"expires_in": "7d"},
        ]
        steps = [self.q.adjust(f"{self.tid}{number}", hold, **request) for number, request in enumerate(requests)]
        self.assertEqual(fields(steps, "amount", "change", "held_before", "held_after"), [
            ("50.00", "50.00", "40.00", "90.00"), ("30.50", "-30.50", "90.00", "59.50"), ("0.50", "-0.50", "59.50", "59.00"),
            ("42.10", None, "59.00", "42.10"), ("0.00", "0.00", "42.10", "42.10"),
        ])
        self.assertEqual(fields(steps[:1], "kind", "status", "of", "code", "metadata", "expires_at"), [
            ("adjust", "adjusted", hold, 7, {"a": "b"}, None),
        ])
        self.assertIsNotNone(end := steps[-1]["expires_at"])
        self.assertEqual(fields([self.q.get_transfer(hold)], "amount", "remaining", "expires_at"), [("40.00", "42.10", end)])
        self.assertEqual(fields([self.q.adjust(f"{self.tid}0", hold, **requests[0])], "created", "held_after"), [(False, "90.00")])
        for selection in ({"kind": "adjust"}, {"status": "adjusted"}):
            self.assertEqual(ids(self.q.transfers(self.wallet, **selection)), ids(steps))
        self.q.adjust(f"{self.tid}z", hold, amount="0.00")
        self.assertEqual(self.q.get_transfer(hold)["status"], "voided")

    def test_a_raise_needs_money_or_force(self) -> None:
        hold = self.reserve()
        with self.fails("Refused", "exceeds_credits"):
            self.q.adjust(self.tid, hold, change="60.01")
        self.assertEqual(fields([self.q.get_transfer(self.tid)], "status", "change", "held_after"), [("refused", "60.01", None)])
        self.assertEqual(fields([self.q.adjust(f"{self.tid}f", hold, change="60.01", force=True)], "held_after", "forced"), [("100.01", True)])

    def test_a_capture_with_excess_takes_more_than_is_held_also_after_the_end(self) -> None:
        hold = self.reserve()
        with self.fails("Refused", "exceeds_remaining"):
            self.q.capture(self.tid, hold, amount="46.00")
        self.assertEqual(fields(self.q.capture(f"{self.tid}t", hold, amount="46.00", excess=True), "amount", "excess"), [("46.00", True)])
        with self.fails("Refused", "exceeds_credits"):
            self.q.capture(f"{self.tid}l", hold, amount="60.00", excess=True)
        self.q.capture(f"{self.tid}f", hold, amount="60.00", excess=True, force=True)
        self.assertEqual((self.balance(), self.q.get_transfer(hold)["excess"]), ("-6.00", False))

    def test_postings_adjust_and_exceed(self) -> None:
        hold = self.reserve()
        lower = new("Posting", kind="adjust", of=hold, change="-10.00")
        self.assertEqual(self.q.transfer_batch([new("NewTransfer", id=f"{self.tid}b", posting=lower)])[0]["result"], "created")
        posted = self.q.transaction(self.tid, [lower, new("Posting", kind="capture", of=hold, amount="25.00", excess=True)])
        self.assertEqual(fields(posted, "held_after", "excess"), [("20.00", False), (None, True)])

    def test_spendable_money_includes_the_credit_limit(self) -> None:
        self.q.change_account(self.wallet, credit_limit="500.00")
        [loan] = self.open("loan")
        self.q.transfer(self.tid, loan, self.bank, "130.00")
        amounts = [new("Spendable", max_amount=new("Owed")), new("Spendable", max_amount="70.00"), new("Spendable")]
        held = [self.q.hold(f"{self.tid}{number}", self.wallet, loan, amount) for number, amount in enumerate(amounts)]
        self.assertEqual([row["amount"] for row in held], ["130.00", "70.00", "400.00"])

    def test_the_feed_has_an_adjustment_in_decimals(self) -> None:
        hold = self.reserve()
        feed = self.q.feed(ledger=self.name, since=self.q.account_index(self.wallet))
        self.q.adjust(self.tid, hold, change="-0.05")
        event = feed.next()
        feed.stop()
        own, of_hold = event["fact"]["changes"]
        self.assertEqual((event["kind"], event["transfer"]["held_after"], own["after"]["change"]), ("adjust", "39.95", "-0.05"))
        self.assertEqual((of_hold["before"], of_hold["after"]), ({"remaining": "40.00"}, {"remaining": "39.95"}))

    def test_a_change_in_whole_yen_needs_no_point(self) -> None:
        self.q.create_ledger(self.tid, "JPY", 0)
        hold = self.q.hold(f"{self.tid}h", *self.open("guest", "hotel", ledger=self.tid), "9000")["id"]
        self.assertEqual(fields([self.q.adjust(self.tid, hold, change="-1500")], "change", "held_after"), [("-1500", "7500")])


class ProxiedHolds:
    """Tests that watch the requests, or lose the answers."""

    def test_a_change_that_could_mean_another_is_not_sent(self) -> None:
        hold, proxy = self.reserve(), self.proxy(forward)
        client = self.connect(proxy)
        for change, text in [
            ("-12", 'or "-12.00"'), ("+12", "decimal point"), ({"decimal": "-12"}, "(-12"), ("-1.500", "2 decimal places"),
            (-12.5, "a change must be"), ("--1.00", "a change must be"), ("+-1.00", "a change must be"), ("spendable", "a change must be"),
        ]:
            with self.subTest(change), self.fails("Invalid", text):
                client.adjust(self.tid, hold, change=change)
        self.assertEqual(proxy.picked, [])
        with self.fails("Invalid", "-1.005 has more than the 2 decimal places"):
            client.adjust(self.tid, hold, change="-1.005")

    def test_only_a_change_has_a_sign(self) -> None:
        hold, proxy = self.reserve(), self.proxy(forward)
        client = self.connect(proxy)
        for amount in ("-1.00", new("MinorUnits", count=-100)):
            writes = {**self.writes(client, amount), "adjust": lambda amount=amount: client.adjust(self.tid, hold, amount=amount)}
            for name, write in writes.items():
                with self.subTest(name, amount=amount), self.fails("Invalid", "without a sign"):
                    write()
        self.assertEqual(proxy.picked, [])

    def test_a_raise_whose_answer_is_lost_counts_once(self) -> None:
        hold = self.reserve()
        self.assertFalse(self.connect(self.proxy(lose_answer, forward)).adjust(self.tid, hold, change="5.00")["created"])
        self.assertEqual(self.q.get_transfer(hold)["remaining"], "45.00")

    def test_a_freeze_settles_the_unknown_outcome_of_a_capture(self) -> None:
        hold, late = self.reserve(), self.proxy(None, forward)
        self.q.freeze_account(self.wallet)
        with self.fails("Refused", "account_frozen"):
            self.connect(late).capture(self.tid, hold)
        self.q.unfreeze_account(self.wallet)
        # The first attempt arrives only now.
        forward(late.picked[0])
        self.assertEqual(self.balance(), "100.00")
