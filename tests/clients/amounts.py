"""Tests that each amount has one meaning, and that the node converts it. check.py runs them for each client."""

import json
from collections.abc import Callable

from operations import new
from support import CLUSTER, NODE, Remote, fields, forward, lose_answer, problem


def sent_amounts(proxy):
    return [json.loads(request.body)["amount"] for request in proxy.picked]


class Amounts:
    def void_dollars_and_pay_yen(self):
        self.q.create_ledger(self.tid, "JPY", 0)
        guest, hotel = self.open("guest", "hotel", ledger=self.tid)
        deposit = self.q.hold(f"{self.tid}h", self.wallet, self.bank, "20.00")["id"]
        bill = new("Posting", debit_account=guest, credit_account=hotel, amount="90000")
        self.q.transaction(self.tid, [new("Posting", kind="void", of=deposit), bill])

    def test_the_node_gets_decimals_and_no_question_about_of(self):
        proxy = self.proxy(forward, picks=lambda request: "/accounts/" not in request.path)
        client = self.connect(proxy)
        with self.fails("Invalid", "2 decimal places"):
            self.pay(client, "1.005")
        self.pay(client, "12.0")
        client.refund(f"{self.tid}r", self.tid, amount="2.5")
        self.assertEqual(sent_amounts(proxy), ["1.005", "12.0", "2.5"])

    def test_a_refund_has_the_scale_of_its_payment_and_not_of_a_void(self):
        self.void_dollars_and_pay_yen()
        self.assertEqual(fields(self.q.refund(f"{self.tid}r", self.tid, amount="500"), "amount", "asset"), [("500", "JPY")])
        with self.fails("Invalid", "0 decimal places"):
            self.q.refund(f"{self.tid}x", self.tid, amount="0.5")

    def test_an_amount_that_could_mean_another_is_not_sent(self) -> None:
        proxy = self.proxy(forward)
        client = self.connect(proxy)
        for amount, text in [("12", 'or "12.00"'), ({"decimal": "12"}, 'or "12.00"'), ("1.500", "2 decimal places")]:
            for name, write in self.writes(client, amount).items():
                with self.subTest(name, amount=amount), self.fails("Invalid", text):
                    write()
        self.assertEqual(proxy.picked, [])

    def writes(self, client: Remote, amount: object) -> dict[str, Callable[[], object]]:
        """Returns a call for each place in which an amount can stand."""
        id, part = self.tid, {"account": self.wallet, "amount": amount}
        return {
            "transfer": lambda: client.transfer(f"{id}a", self.wallet, self.bank, amount, metadata={"note_minor": "7"}),
            "maximum": lambda: client.hold(f"{id}b", self.wallet, self.bank, new("Available", max_amount=amount)),
            "fee": lambda: client.transfer(f"{id}c", self.wallet, self.bank, "20.00", fee=new("Fee", **part)),
            "split": lambda: client.transaction(f"{id}d", [self.posting("20.00", splits=[new("Split", **part)])]),
            "refund": lambda: client.refund(f"{id}e", self.name, amount=amount),
            "bank fee": lambda: client.chargeback(f"{id}f", self.name, amount="1.00", bank_fee=new("BankFee", account=self.bank, amount=amount)),
            "transfers": lambda: client.transfer_batch([new("NewTransfer", id=f"{id}g", posting=self.posting(amount))]),
            "transactions": lambda: client.transaction_batch([new("NewTransaction", id=f"{id}h", postings=[self.posting(amount)])]),
            "new credit limit": lambda: client.create_account(f"{self.name}:card", self.name, credit_limit=amount),
            "credit limit": lambda: client.change_account(self.wallet, credit_limit=amount),
        }

    def test_minor_units_are_sent_by_name(self) -> None:
        proxy = self.proxy(forward)
        for write in self.writes(self.connect(proxy), new("MinorUnits", count=12)).values():
            write()
        self.assertEqual([request.body.count(b'_minor":"12"') for request in proxy.picked], [1] * 10)
        self.assertEqual((self.balance(), self.q.account(self.wallet)["credit_limit"]), ("58.64", "0.12"))

    def test_minor_units_lose_their_name_only_for_a_node_that_refuses_it(self) -> None:
        errors = [{"code": "missing_field", "detail": "", "pointer": "/amount"}, {"code": "unknown_field", "detail": "", "pointer": "/amount_minor"}]
        unknown_name = problem(400, "missing_field", errors=errors)
        # The answer of a new node is lost. One of 0.1.7 answers next, and then a new one again, which refuses the digits.
        proxy = self.proxy(lose_answer, unknown_name, forward)
        paid = self.writes(self.connect(proxy), new("MinorUnits", count=12))["transfer"]()
        self.assertEqual(fields([paid], "amount", "created"), [("0.12", False)])
        bodies = [json.loads(request.body) for request in proxy.picked]
        self.assertEqual([(body.get("amount_minor"), body.get("amount")) for body in bodies], [("12", None)] * 2 + [(None, "12"), ("12", None)])
        self.assertEqual(bodies[2]["metadata"], {"note_minor": "7"})
        # A follower reads a request before its leader does. If their versions differ, each of them refuses one spelling.
        follower = self.proxy(lambda request: unknown_name if b"_minor" in request.body else forward(request))
        # A batch reads no account first, whose answer could lead the client to the leader.
        self.writes(self.connect(follower, CLUSTER.urls[0]), new("MinorUnits", count=12))["transfers"]()
        self.assertEqual((len(follower.picked), self.balance()), (2, "99.76"))

    def test_a_payroll_in_whole_yen_reads_one_account(self) -> None:
        self.q.create_ledger(self.tid, "JPY", 0)
        payer, *payees = self.open(*"abcd", ledger=self.tid)
        rows = [new("NewTransfer", id=id, posting=new("Posting", debit_account=payer, credit_account=id, amount="1500")) for id in payees]
        proxy = self.proxy(forward, picks=lambda request: request.command == "GET")
        self.connect(proxy).transfer_batch(rows)
        self.assertEqual((len(proxy.picked), self.q.account(payer)["balance"]), (1, "-4500"))
        card = self.connect(*CLUSTER.urls).create_account(f"{self.name}:card", self.tid, credit_limit="500")
        self.assertEqual(self.connect(*CLUSTER.urls).change_account(card["id"], credit_limit=card["credit_limit"])["spendable"], "500")

    def test_events_and_days_do_not_depend_on_the_version_of_the_node(self) -> None:
        data = CLUSTER.ask("GET", f"/v1/transfers/{self.name}")
        del data["decimal_amount"]
        stream = f"id: 1\nevent: transfer\ndata: {json.dumps({'id': '1', 'time': '', 'changes': [], 'data': data})}\n\n"
        feed = self.connect(self.proxy((200, NODE, stream.encode()), picks=lambda request: "/feed" in request.path)).feed(since="0")
        self.assertEqual(feed.next()["data"]["decimal_amount"], "100.00")
        feed.stop()
        proxy = self.proxy(forward, picks=lambda request: "2100" in request.path)
        client, day = self.connect(proxy), "2100-01-01"
        for read, *args in [(client.account, self.wallet), (client.trial_balance, self.name), (client.sums, self.name, self.wallet)]:
            read(*args, at=day)
        client.account_page(ledger=self.name, at=day)
        client.turnover(self.name, self.wallet, until=day)
        list(client.statement(self.wallet, from_=day))
        self.assertEqual(["by=date" in request.path for request in proxy.picked], [True] * 6)

    def test_a_wrong_step_has_its_documented_error(self):
        for of, amount, error, text in [
            (self.name, "1.005", "Invalid", "2 decimal places"), (f"{self.name}/1", "1.005", "Invalid", "2 decimal places"),
            ("none", "1.00", "Refused", "(transfer_not_found)"),
        ]:
            with self.subTest(of), self.fails(error, text):
                self.q.refund(self.tid, of, amount=amount)
        for parts in ({"fee": new("Fee", account=self.wallet, amount="0.005")}, {"splits": [new("Split", account=self.wallet, amount="0.005")]}):
            with self.fails("Invalid", "2 decimal places"):
                self.q.transfer(self.tid, self.wallet, self.bank, "1.00", **parts)
