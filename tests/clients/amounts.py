"""Tests that the node converts amounts and resolves `of`. check.py runs them for each client."""

import json

from operations import new
from support import fields, forward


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
        self.pay(client, "12")
        client.refund(f"{self.tid}r", self.tid, amount="2.5")
        self.assertEqual(sent_amounts(proxy), ["1.005", "12.0", "2.5"])

    def test_a_refund_has_the_scale_of_its_payment_and_not_of_a_void(self):
        self.void_dollars_and_pay_yen()
        self.assertEqual(fields(self.q.refund(f"{self.tid}r", self.tid, amount="500.0"), "amount", "asset"), [("500", "JPY")])
        with self.fails("Refused", "decimal places"):
            self.q.refund(f"{self.tid}x", self.tid, amount="0.5")

    def test_the_payee_in_of_can_begin_with_a_digit(self):
        seller = self.q.create_account(f"7f3a-{self.name}", self.name)["id"]
        self.q.transaction(self.tid, [self.posting("7.00"), new("Posting", debit_account=self.wallet, credit_account=seller, amount="3.00")])
        back = self.q.refund(f"{self.tid}r", f"{self.tid}/{seller}", amount="1.00")
        self.assertEqual(fields(back, "debit_account", "amount"), [(seller, "1.00")])

    def test_a_wrong_step_has_its_documented_error(self):
        for of, amount, error, text in [
            (self.name, "1.005", "Invalid", "2 decimal places"), (f"{self.name}/1", "1.005", "Invalid", "2 decimal places"),
            (f"{self.name}/{self.wallet}", "1.005", "Refused", "decimal places"), ("none", "1.00", "Refused", "(transfer_not_found)"),
        ]:
            with self.subTest(of), self.fails(error, text):
                self.q.refund(self.tid, of, amount=amount)
        for parts in ({"fee": new("Fee", account=self.wallet, amount="0.005")}, {"splits": [new("Split", account=self.wallet, amount="0.005")]}):
            with self.fails("Invalid", "2 decimal places"):
                self.q.transfer(self.tid, self.wallet, self.bank, "1.00", **parts)
