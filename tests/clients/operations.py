"""Tests of amounts, payments, lists, leases and raw requests. check.py runs them for each client."""

import json

from support import BUSY, CLUSTER, FULL, fields, forward, lose_answer, problem


def new(kind, /, **members):
    """Stands for an object of this class in Python, and for its counterpart in TypeScript."""
    return {"new": kind, **members}


def ids(rows):
    return [row["id"] for row in rows]


class Operations:
    """Tests with healthy nodes."""

    def posting(self, amount, **members):
        return new("Posting", debit_account=self.wallet, credit_account=self.bank, amount=amount, **members)

    def test_unclear_amounts_and_filters_are_refused(self):
        for count in (-1, 1.5, "5", True):
            with self.fails("Invalid", "minor units must be"):
                self.pay(self.q, new("MinorUnits", count=count))
        with self.fails("Invalid", "an amount must be"):
            self.pay(self.q, "available")
        with self.fails("Invalid", "2 decimal places"):
            self.pay(self.q, new("Available", max_amount="1.005"))
        for options, text in [
            ({"newest": True}, "no option newest"),
            ({"limit": -1}, "limit must"),
            ({"metadata": {"order": None}}, "needs a value"),
            ({"to": "2030-01-01", "until": "2031-01-01", "by": "date"}, "either"),
            ({"from_": "2030-01-01"}, "2030-01-01T00:00:00Z"),
            ({"until": "2030-01-01", "time_zone": "UTC"}, "day of posting"),
        ]:
            with self.fails("Invalid", text):
                list(self.q.transfers(self.wallet, **options))
        with self.fails("Invalid", "2030-01-01T00:00:00Z"):
            self.q.feed(since="2030-01-01").next()
        self.assertEqual(self.balance(), "100.00")

    def test_times_and_durations_have_the_types_of_the_language(self):
        past, future = {"time": "2020-01-01T10:00:00+02:00"}, {"time": "2100-01-01T00:00:00+00:00"}
        self.assertEqual(ids(self.q.transfers(self.wallet, from_=past, to=future)), [self.name])
        self.assertEqual([*self.q.transfers(self.wallet, from_=future), *self.q.transfers(self.wallet, to=past)], [])
        self.assertIsNone(self.q.get_account(self.wallet, at=past))
        for ttl in ({"seconds": 7200}, "2h", 7200):
            lease = self.q.create_lease(ttl)
            self.q.revoke_lease(lease["id"])
            self.assertEqual(lease["ttl"], 7200)
        for ttl in ({"seconds": 1.5}, {"seconds": -1}, "1500ms", "0s", "60", "999999999999d"):
            with self.fails("Invalid", "a duration must"):
                self.q.create_lease(ttl)
        self.q.lock(self.name, ttl={"seconds": 60}).leave()

    def test_a_personal_value_is_read_until_it_is_erased(self) -> None:
        pairs = {"personal.name": "Ann Lee"}
        self.assertEqual(self.q.change_account(self.wallet, metadata=pairs)["metadata"], pairs)
        self.assertEqual(self.q.transfer(self.tid, self.wallet, self.bank, "1.00", metadata=pairs)["metadata"], pairs)
        self.assertEqual(self.q.change_account(self.wallet, metadata={"personal.name": None})["metadata"], {})
        self.assertEqual(self.q.change_transfer(self.tid, metadata={"personal.name": None})["metadata"], {})
        again = self.q.transfer(self.tid, self.wallet, self.bank, "1.00", metadata=pairs)
        self.assertEqual(fields([again], "created", "metadata"), [(False, {})])

    def test_ledgers_and_accounts_are_listed_changed_and_missed(self):
        ledger = self.q.get_ledger(self.name)
        self.assertEqual(fields([ledger], "asset", "scale", "debits_posted"), [("USD", 2, "100.00")])
        self.assertEqual(ids(self.q.ledgers(limit=2)), ids(CLUSTER.ask("GET", "/v1/ledgers?limit=2")["data"]))
        self.q.change_account(self.wallet, metadata={"a": "1", "b": "2"})
        self.q.change_account(self.wallet, closed=True, metadata={"a": None})
        self.assertEqual(fields(self.q.accounts(ledger=self.name, metadata={"b": "2"}), "closed", "metadata"), [(True, {"b": "2"})])
        self.assertEqual(ids(self.q.accounts(ids=[self.bank, "none"])), [self.bank])
        first = self.q.account_page(prefix=f"{self.name}:", limit=1)
        second = self.q.account_page(prefix=f"{self.name}:", cursor=first["next_cursor"])
        self.assertEqual((ids(first["items"]), ids(second["items"]), second["next_cursor"]), ([self.bank], [self.wallet], None))
        for read in (self.q.get_ledger, self.q.get_account, self.q.get_transaction, self.q.get_stored_result):
            self.assertIsNone(read("none"))
        self.q.delete("none", missing_ok=True)
        with self.fails("Refused", "key_not_found"):
            self.q.delete("none")

    def test_holds_count_against_a_credit_limit(self):
        card = self.q.create_account(f"{self.name}:card", self.name, credit_limit="50.00")["id"]
        self.q.hold(self.tid, card, self.bank, "30.00")
        self.assertEqual(fields([self.q.account(card)], "credit_limit", "spendable", "debits_pending"), [("50.00", "20.00", "30.00")])
        self.assertEqual(self.q.change_account(card, credit_limit=new("MinorUnits", count=3500))["spendable"], "5.00")
        with self.fails("Refused", "exceeds_credits"):
            self.q.transfer(f"{self.tid}x", card, self.bank, "5.01")

    def test_an_account_has_its_normal_side_and_gets_a_limit_later(self) -> None:
        till = self.q.create_account(f"{self.name}:assets:till", self.name, normal_side="debit")["id"]
        self.q.transfer(self.tid, till, self.wallet, "30.00")
        rows = [self.q.account(till), *self.q.sums(self.name, f"{self.name}:", depth=1)["groups"], self.q.turnover(self.name, till)]
        self.assertEqual(fields(rows, "normal_side", "balance"), [("debit", "30.00")] * 3)
        self.assertEqual(fields([self.q.account(self.wallet), self.q.sums(self.name, self.wallet)], "normal_side"), [("credit",)] * 2)
        self.assertEqual(self.q.change_account(till, credits_must_not_exceed_debits=True, credit_limit="5.00")["spendable"], "35.00")
        with self.fails("Refused", "exceeds_debits"):
            self.q.transfer(f"{self.tid}x", self.wallet, till, "35.01")
        _, added, _ = self.q.account_history(till)
        self.assertEqual([added["changes"][0][when]["limits"]["credits_must_not_exceed_debits"] for when in ("before", "after")], [False, True])

    def test_the_open_holds_at_the_index_of_an_account_are_those_of_its_state(self):
        self.q.hold(self.tid, self.wallet, self.bank, "30.00")
        self.q.capture(f"{self.tid}c", self.tid, amount="10.00", keep=True)
        then = {"status": "held", "at_index": self.q.account_index(self.wallet)}
        self.q.void(f"{self.tid}v", self.tid)
        self.q.hold(f"{self.tid}h", self.wallet, self.bank, "5.00")
        [transaction] = self.q.transactions(self.wallet, **then)
        for holds in (self.q.transfers(self.wallet, **then), transaction):
            self.assertEqual(fields(holds, "id", "status", "remaining"), [(self.tid, "held", "20.00")])

    def test_all_that_is_available_moves_once(self):
        self.assertEqual(self.q.hold(f"{self.tid}h", self.wallet, self.bank, new("Available", max_amount="30.00"))["amount"], "30.00")
        self.assertEqual(fields([self.pay(self.q, new("Available")) for _ in range(2)], "amount", "created"), [("70.00", True), ("70.00", False)])

    def test_a_search_finds_all_steps_of_a_payment(self):
        hold, capture, refund = (f"{self.tid}{step}" for step in "hcr")
        order = {"order": self.name}
        self.q.hold(hold, self.wallet, self.bank, "30.00", metadata=order)
        self.assertEqual(ids(self.q.transfers(self.wallet, status="held", metadata=order)), [hold])
        self.q.capture(capture, hold)
        self.q.refund(refund, capture, amount="10.00")
        for steps in (self.q.steps(refund), self.q.transfers(metadata=order), self.q.transfers(self.wallet, metadata=order)):
            self.assertEqual(ids(steps), [hold, capture, refund])
        self.assertEqual(fields([self.q.get_transfer(capture)], "refunded", "refundable", "remaining"), [("10.00", "20.00", None)])
        self.assertEqual(self.q.change_transfer(refund, metadata=order)["metadata"], order)
        self.assertEqual(ids(self.q.transfers(metadata=order, steps=False)), [refund])
        self.assertEqual(ids(self.q.transfers(self.wallet, metadata=order, side="credit")), [refund])

    def test_a_fee_above_zero_is_a_second_posting(self):
        account = self.q.create_account(f"{self.name}:fees", self.name)["id"]
        cases = [({"amount": "0.00"}, []), ({"share": "2.9%"}, ["0.57"]), ({"share": "2.9%", "amount": "1.00", "remainder": "fee"}, ["1.58"])]
        for number, (fee, expected) in enumerate(cases):
            paid = self.q.transfer(f"{self.tid}{number}", self.wallet, self.bank, "19.99", fee=new("Fee", account=account, **fee))
            self.assertEqual([row["amount"] for row in self.q.get_transaction(paid["id"])], ["19.99", *expected])
        self.assertEqual(fields(self.q.change_transaction(paid["id"], metadata={"a": "b"}), "metadata"), [({"a": "b"},)] * 2)

    def test_each_row_of_a_batch_has_its_result(self):
        amounts = ["1.00", "0.50", new("MinorUnits", count=5), "2.00", "500.00"]
        rows = [new("NewTransfer", id=f"{self.tid}{at}", posting=self.posting(amount), linked=at == 3) for at, amount in enumerate(amounts)]
        self.assertEqual([row["code"] for row in self.q.transfer_batch(rows)], [None, None, None, "chain_failed", "exceeds_credits"])
        rows = [new("NewTransaction", id=f"{self.tid}{name}", postings=[self.posting("30.00")] * 2) for name in "ab"]
        self.assertEqual(fields(self.q.transaction_batch(rows), "result", "posting"), [("created", None), ("refused", 1)])
        with self.fails("Refused", "decimal places"):
            self.q.transfer_batch([new("NewTransfer", id=self.tid, posting=self.posting("1.005"))])
        self.assertEqual(self.balance(), "38.45")
        [swept] = self.q.transfer_batch([new("NewTransfer", id=self.tid, posting=self.posting(new("Available")))])
        self.assertEqual(int(swept["minor_units"]), 3845)

    def test_pages_of_transfers_continue_at_their_cursor(self):
        self.pay(self.q)
        first = self.q.transfer_page(account=self.wallet, newest_first=True, limit=1, cursor=None)
        second = self.q.transfer_page(account=self.wallet, newest_first=True, cursor=first["next_cursor"])
        self.assertEqual((ids(first["items"]), ids(second["items"])), ([self.tid], [self.name]))

    def test_sums_and_lists_have_a_past(self):
        before = self.q.trial_balance(self.name)["index"]
        seller = self.q.create_account(f"{self.name}:sellers:a", self.name)["id"]
        self.q.transfer(self.tid, self.wallet, seller, "7.00", metadata={"date": "2020-01-15"})
        sums = self.q.sums(self.name, f"{self.name}:", depth=1)
        self.assertEqual(fields([sums, *sums["groups"]], "accounts", "credits_posted", "balance"), [(3, "107.00", "0.00"), (1, "7.00", "7.00")])
        february = {"time": "2020-02-01"}
        for moment, debits, balance in [
            ({"at_index": before}, "100.00", "100.00"), ({"at": february, "by": "date"}, "7.00", "-7.00"), ({"at": "2020-02-01"}, "7.00", "-7.00"),
        ]:
            self.assertEqual(fields([self.q.trial_balance(self.name, **moment)], "debits_posted", "balanced"), [(debits, True)])
            rows = [self.q.sums(self.name, self.wallet, **moment), *self.q.accounts(ledger=self.name, prefix=self.wallet, **moment)]
            self.assertEqual(fields(rows, "balance"), [(balance,)] * 2)
        self.assertEqual(ids(self.q.transfers(ledger=self.name, by="date", to=february)), [self.tid])

    def test_a_key_ends_with_its_lease_and_keeps_its_past(self):
        key, lease = f"{self.name}/k", self.q.create_lease("1m")["id"]
        self.q.put(key, "a", idempotency_key=self.name)
        index = self.q.get_stored_result(self.name)["written_index"]
        self.q.put(key, "b", lease=lease)
        self.assertEqual(fields(self.q.entries(key), "version", "lease"), [(2, lease)])
        self.assertEqual((self.q.renew_lease(lease)["ttl"], self.q.get_lease(lease)["keys"]), (60, [key]))
        self.q.revoke_lease(lease)
        self.assertEqual((self.q.get_lease(lease), self.q.get(key)), (None, None))
        listing = self.q.keys(key, at_index=index)
        past = [self.q.get(key, at_index=index), *self.q.entries(key, at_index=index), *listing["entries"]]
        self.assertEqual((fields(past, "value"), listing["index"]), ([("61",)] * 3, index))
        self.assertEqual([row["entry"] and row["entry"]["value"] for row in self.q.key_history(key, limit=2)["changes"]], [None, "62"])
        self.assertRegex(self.q.key_history(key)["changes"][0]["time"], r"^\d{4}-.*Z$")
        self.assertGreater(self.q.raise_revision(1), 3)

    def test_keys_of_any_bytes_are_escaped_as_the_node_does(self):
        q, prefix = self.connect(*CLUSTER.urls, escaped_keys=True), f"{self.name}/"
        tails = sorted([b"\0", b"\\x41", "é\ufeff😀".encode(), b"\x7f\xc3", b"\xc0\x80\xed\xa0\x80\xf4\x90\x80\x80\xe2\x82", b"\xff"])
        lease = q.create_lease(3600)["id"]
        for tail in tails:
            q.put(prefix + "".join(f"\\x{byte:02X}" for byte in tail), "v", lease=lease)
        keys = [q.escape_key({"hex": (prefix.encode() + tail).hex()}) for tail in tails]
        self.assertEqual([q.unescape_key(key) for key in keys], [(prefix.encode() + tail).hex() for tail in tails])
        self.assertEqual([row["key"] for row in q.entries(prefix)], keys)
        self.assertEqual(q.get_lease(lease)["keys"], keys)
        self.assertEqual([row["key"] for row in self.q.entries(prefix)], [prefix + tail for tail in ("\0", "\\x41", "é\ufeff😀")])
        read = q.key_transaction(success=[new("Operation", op="get", key=keys[-1])])
        self.assertEqual(fields(read["results"][0]["entries"], "key"), [(prefix + "\\xff",)])
        q.revoke_lease(lease)
        self.assertEqual(fields(q.key_history(keys[-1])["changes"], "key"), [(keys[-1],)] * 2)
        q.lock(prefix + "\\xFF\\x41", ttl=3600).leave()
        with self.fails("Invalid", "a backslash must"):
            q.unescape_key("a\\n")

    def test_a_transaction_on_keys_takes_one_branch(self):
        key, value = f"{self.name}/k", {"hex": "ff00"}
        branches = {"success": [new("Operation", op="put", key=key, value=value)], "failure": [new("Operation", op="get", prefix=key)]}
        first, second = (self.q.key_transaction(compare=[new("Comparison", key=key, exists=False)], **branches) for _ in range(2))
        tag = first["results"][0]["tag"]
        self.assertEqual((first["succeeded"], second["succeeded"]), (True, False))
        self.assertEqual(fields(second["results"][0]["entries"], "value", "tag"), [("ff00", tag)])
        compare = [new("Comparison", key=key, tag=tag), new("Comparison", key=key, value=value)]
        last = self.q.key_transaction(compare=compare, success=[new("Operation", op="delete", key=key)])
        self.assertEqual(fields(last["results"], "deleted"), [(1,)])

    def test_a_raw_request_reaches_any_path(self):
        def text(*args, **options):
            return bytes.fromhex(self.q.request(*args, **options)["body"]).decode()

        self.assertEqual(len(json.loads(text("GET", "/v1/cluster"))["members"]), 3)
        self.assertEqual(self.q.request("GET", "/livez")["status"], 200)
        self.assertIn(f"{self.bank},", text("GET", "/v1/transfers", query={"ledger": self.name}, headers={"Accept": "text/csv"}))
        self.assertEqual(self.q.request("POST", "/v1/accounts", body={"id": self.tid, "ledger": self.name})["status"], 201)
        with self.fails("Refused", "account_not_found"):
            self.q.request("GET", "/v1/accounts/none")
        for path in ("", "/livez?a=b", "/a b"):
            with self.fails("Invalid", "a path must"):
                self.q.request("GET", path)
        with self.fails("Invalid", "stream"):
            self.q.request("GET", "/v1/feed", headers={"Accept": "text/event-stream"})


class ProxiedOperations:
    """Tests that lose or choose the answers."""

    def test_a_raw_write_is_repeated_only_if_that_is_safe(self):
        path = f"/v1/kv/{self.name}"
        with self.fails("Unknown"):
            self.connect(self.proxy(BUSY, lose_answer, forward)).request("PUT", path, body="v")
        self.assertEqual(self.q.get(self.name)["version"], 1)
        self.connect(self.proxy(lose_answer, forward)).request("PUT", path, body="v", headers={"Idempotency-Key": self.name}, repeatable=True)
        self.assertEqual(self.q.get(self.name)["version"], 2)

    def test_a_repeated_change_does_not_undo_a_newer_one(self):
        for method, target in [("change_account", self.wallet), ("change_transfer", self.name), ("change_transaction", self.name)]:
            with self.fails("Unknown") as caught:
                getattr(self.connect(self.proxy(lose_answer, FULL)), method)(target, metadata={"a": "old"})
            getattr(self.q, method)(target, metadata={"a": "new"})
            getattr(self.q, method)(target, metadata={"a": "old"}, idempotency_key=caught.exception.idempotency_key)
            self.assertEqual((self.q.get_account(target) or self.q.get_transfer(target))["metadata"], {"a": "new"})

    def test_batches_and_transactions_on_keys_keep_their_first_result(self):
        client = self.connect(self.proxy(lose_answer, forward, lose_answer, forward))
        self.assertEqual(client.transfer_batch([new("NewTransfer", id=self.tid, posting=self.posting("1.00"))])[0]["result"], "created")
        absent, put = new("Comparison", key=self.name, exists=False), new("Operation", op="put", key=self.name, value="v")
        self.assertTrue(client.key_transaction(compare=[absent], success=[put])["succeeded"])

    def test_a_list_passes_empty_pages_stops_at_its_limit_and_reports_a_gap(self):
        def page(*rows):
            body = {"data": rows, "next_cursor": "more", "complete_from": "2020-01-01T00:00:00Z"}
            return 200, {"quorate-served-by": "1"}, json.dumps(body).encode()

        row = CLUSTER.ask("GET", f"/v1/transfers/{self.name}")
        proxy = self.proxy(page(row), page(), page(row), problem(400, "too_far"), picks=lambda request: "/transfers" in request.path)
        self.q.warnings()
        self.assertEqual(ids(self.connect(proxy).transfers(ledger=self.name, limit=2)), [self.name] * 2)
        self.assertEqual([request.path.partition("limit=")[2] for request in proxy.picked], ["2", "1&cursor=more", "1&cursor=more"])
        [warning] = self.q.warnings()
        self.assertIn("before 2020-01-01", warning)
