"""Tests of `quorate undo`. tests/undo/undo.sh runs them."""

import csv
import http.server
import itertools
import json
import os
import random
import re
import subprocess
import threading
import unittest
from collections import Counter

import testbed
from testbed import BINARY, PATIENCE, wait_for

NUMBERS = itertools.count()
ALWAYS = ("2000-01-01T00:00:00Z", "2500-01-01T00:00:00Z")
# With one date for a payment and its refunds, midnight cannot change a result.
DAY = "2021-06-01"
USAGE, NOT_FOUND, UNKNOWN, FORBIDDEN, INCOMPLETE = 2, 3, 7, 8, 10


def set_up(url, **ledger_fields):
    """Creates the ledgers, and returns the secret of the first token."""
    admin = testbed.ask(url, "POST", "/v1/tokens", {"name": "admin", "scopes": ["admin"]})["secret"]
    for ledger in ("usd", "eur"):
        fields = {"id": ledger, "asset": ledger.upper(), "scale": 2, **ledger_fields}
        testbed.ask(url, "POST", "/v1/ledgers", fields, {"authorization": f"Bearer {admin}"})
    return admin


def start(node, **ledger_fields):
    node.start("--require-tokens", env=os.environ | {"QUORATE_CUT_EVERY": "1s"}).wait_for("/livez")
    testbed.ask(node.url, "POST", "/v1/cluster/init", {"members": [{"id": 1, "peer_addr": node.peer, "client_url": node.url}]})
    return [node.url], set_up(node.wait_for("/readyz").url, **ledger_fields)


def step(kind, of, amount=None, **more):
    return {"kind": kind, "of": of, "reversal": False, **({"amount_minor": str(amount)} if amount else {}), **more}


def adjust(of: str, change: int, **more: str) -> dict[str, str]:
    return {"kind": "adjust", "of": of, "change_minor": str(change), **more}


def set_to(of: str, amount: int) -> dict[str, str]:
    return {"kind": "adjust", "of": of, "amount_minor": str(amount)}


def left(lines):
    return {line["id"]: line["code"] for line in lines if line["result"] == "not_reversed"}


class Books(unittest.TestCase):
    """Each test has its own accounts and its own bad token. Only the banks may go below zero."""

    def setUp(self):
        self.author = f"deploy{next(NUMBERS)}"
        self.prefix = f"{self.author}:"
        self.bad = self.token("ledger:write", self.author)
        for name in ("bank", "ann", "shop", "fees", "eur-bank", "eur-ann"):
            ledger, limits = "eur" if "eur" in name else "usd", {"debits_must_not_exceed_credits": "bank" not in name}
            self.ask("POST", "/v1/accounts", id=self.prefix + name, ledger=ledger, limits=limits)

    def ask(self, method, target, token=None, **body):
        headers = {"authorization": f"Bearer {token or self.admin}", "prefer": "refunds, dates"}
        return testbed.ask(self.urls[0], method, target, body or None, headers)

    def token(self, scope, name=None):
        return self.ask("POST", "/v1/tokens", name=name or f"token{next(NUMBERS)}", scopes=scope.split())["secret"]

    def pay(self, debit, credit, amount, **more):
        return {"debit_account": self.prefix + debit, "credit_account": self.prefix + credit, "amount_minor": str(amount), **more}

    def good(self, *postings, token=None, length=0, **metadata):
        name = f"t{next(NUMBERS)}".ljust(length, "x")
        return self.ask("POST", "/v1/transactions", token, id=name, postings=postings, metadata=metadata)["id"]

    def wrong(self, *postings, **more):
        return self.good(*postings, token=self.bad, **more)

    def batch(self, token, postings):
        transfers = [{"id": f"t{next(NUMBERS)}", **posting} for posting in postings]
        self.assertEqual(self.ask("POST", "/v1/transfers/batch", token, transfers=transfers)["summary"]["refused"], 0)

    def each(self, field, transaction):
        return [posting.get(field) for posting in self.ask("GET", f"/v1/transactions/{transaction}")["postings"]]

    def with_fee(self):
        return self.pay("bank", "shop", 100, code=7, fee={"account": self.prefix + "fees", "share": "10%", "code": 20})

    def time_of(self, transfer):
        return self.ask("GET", f"/v1/transfers/{transfer}")["created_at"]

    def balances(self):
        """Returns the balances that are not zero, and as `held` the sum of the open holds."""
        rows = self.ask("GET", f"/v1/accounts?prefix={self.prefix}&limit=1000")["data"]
        found = {row["id"].removeprefix(self.prefix): int(row["balance"]["balance"]) for row in rows}
        found["held"] = sum(int(row["debits_pending"]) for row in rows)
        return {name: amount for name, amount in found.items() if amount}

    def environment(self, token=None):
        return {"QUORATE_ENDPOINTS": ",".join(self.urls), "QUORATE_TOKEN": token or self.admin}

    def command(self, *flags, period=ALWAYS, timeout=PATIENCE):
        return [BINARY, "undo", "--author", self.author, "--from", period[0], "--to", period[1], "--timeout", f"{timeout}s", *flags]

    def undo(self, *flags, token=None, status=0, **more):
        done = testbed.run(*self.command("--yes", "-o", "jsonl", *flags, **more), env=self.environment(token), status=status)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def begin_undo(self):
        """Returns a command that has posted its first batch. Its small pipe stops it until the test reads on."""
        command = self.command("--yes", "-o", "jsonl")
        process = self.enterContext(subprocess.Popen(command, env=self.environment(), stdout=subprocess.PIPE, pipesize=4096))
        self.addCleanup(process.kill)
        self.assertTrue(process.stdout.peek())
        return process

    def assert_undoes(self, balances, stays=None, **more):
        """Checks the balances after the command, and that a repetition posts nothing."""
        for _ in range(2):
            lines = self.undo(status=INCOMPLETE if stays else 0, **more)
            self.assertEqual((self.balances(), left(lines)), (balances, stays or {}))
        self.assertNotIn("reversed", [line["result"] for line in lines])


class OneNode(Books):
    @classmethod
    def setUpClass(cls):
        cls.urls, cls.admin = start(cls.enterClassContext(testbed.Node()), time_zone="UTC")

    def test_the_manual_shows_and_then_reverses_only_the_period(self):
        self.wrong(self.pay("bank", "ann", 1))
        first = self.wrong(self.pay("bank", "ann", 20), length=128)
        self.good(self.pay("bank", "ann", 300))
        second = self.wrong(self.pay("ann", "shop", 321))
        self.assertRaisesRegex(OSError, "exceeds_credits", self.wrong, self.pay("ann", "shop", 1))
        times = self.time_of(first), self.time_of(self.wrong(self.pay("bank", "ann", 4000)))
        page = (testbed.ROOT / "docs/undo.md").read_text()
        manual = re.findall(r"^quorate undo --author \S+ --from \S+ --to \S+(.*)", page, re.MULTILINE)
        show, post = (self.command(*flags.split(), period=times) for flags in manual)
        before = self.balances()
        shown = testbed.run(*show, "-o", "csv", env=self.environment(self.token("ledger:read")))
        rows = [(row["id"], row["display"], row["result"]) for row in csv.DictReader(shown.stdout.splitlines())]
        self.assertEqual(rows, [(second, "3.21 USD", "planned"), (first, "0.20 USD", "planned")])
        self.assertIn("refunds: 2 (3.41 USD)", shown.stderr)
        self.assertEqual(self.balances(), before)
        self.ask("DELETE", f"/v1/tokens/{self.author}")
        reversal = testbed.run(*post, env=self.environment()).stdout.split()[-1]
        self.assertEqual(self.each("metadata", reversal), [{"undo_of": first, "undo_author": self.author, "date": times[0][:10]}])
        self.assertEqual(self.balances(), {"bank": -4301, "ann": 4301})

    def test_a_wrong_payment_ends_at_zero_whoever_has_refunded_it(self):
        self.good(self.pay("bank", "shop", 1000), self.pay("bank", "fees", 1000))
        before, fee = self.balances(), {"account": self.prefix + "fees", "share": "10%"}
        for depth, amounts in itertools.product((1, 2, 3), ([60, 40, 20], [None] * 3)):
            for authors in itertools.product((self.good, self.wrong), repeat=depth):
                last = self.wrong(self.pay("bank", "shop", 100, fee=fee), length=128)
                for post, amount in zip(authors, amounts, strict=False):
                    last = post(step("refund", last, amount))
        self.assert_undoes(before, token=self.bad)

    def test_a_good_payment_gets_its_wrong_refunds_back(self):
        paid = self.good(self.pay("bank", "shop", 100, fee={"account": self.prefix + "fees", "share": "10%"}))
        self.good(step("refund", paid, 10))
        before = self.balances()
        self.wrong(step("refund", self.wrong(step("refund", paid, 50)), 20))
        self.wrong(step("refund", paid))
        self.assert_undoes(before, token=self.bad)

    def test_a_kept_fee_of_a_wrong_payment_returns_too(self) -> None:
        before = self.balances()
        self.good(step("refund", self.wrong(self.with_fee()), 50, keep_fee=True))
        self.assert_undoes(before)

    def test_a_payment_is_refundable_again_and_keeps_its_codes(self):
        paid = self.good(self.with_fee())
        self.wrong(step("refund", paid, 50))
        # The shop has no money for the fee until it has got this refund back.
        self.wrong(step("refund", paid), self.pay("bank", "ann", 1))
        self.assertEqual(self.each("code", self.undo()[-1]["reversal"]), [7, 20])
        self.assertEqual(self.each("refundable", paid), ["100", "10"])

    def test_a_restored_payment_stays(self):
        paid = self.wrong(self.pay("bank", "shop", 100))
        self.wrong(self.pay("bank", "ann", 7))
        of_small, of_paid = (line["reversal"] for line in self.undo())
        meant = self.good(step("refund", of_small, 5))
        self.good(step("refund", of_paid, reversal=True))
        balances = {"bank": -105, "shop": 100, "ann": 5}
        self.assert_undoes(balances)
        self.wrong(step("refund", of_small, 1))
        self.wrong(step("refund", meant, 2))
        self.assert_undoes(balances)
        self.wrong(step("refund", paid, 100))
        self.assert_undoes({"bank": -5, "ann": 5}, {paid: "restored"})

    def test_a_wrong_reversal_is_undone_once_also_after_a_refusal(self):
        refund = self.good(step("refund", self.good(self.with_fee()), 30))
        before, wrong = self.balances(), self.wrong(step("refund", refund, reversal=True))
        spent = self.good(self.pay("shop", "bank", 90))
        self.assert_undoes(self.balances(), dict.fromkeys((wrong, f"{wrong}/2"), "exceeds_credits"))
        self.good(step("refund", spent))
        undo = self.undo()[0]["reversal"]
        self.assert_undoes(before)
        # A command that runs at the same time does not see the undo either.
        self.ask("PATCH", f"/v1/transactions/{undo}", metadata={"undo_of": None})
        self.undo()
        self.assertEqual(self.balances(), before)

    def test_what_a_later_command_could_misread_is_listed(self):
        paid = self.good(self.pay("bank", "shop", 100))
        twice = self.wrong(*(step("refund", self.good(step("refund", paid, 10)), reversal=True) for _ in range(2)))
        full = self.wrong(self.pay("bank", "ann", 1), **{f"name{number}": "x" for number in range(32)})
        self.good(step("refund", full))
        self.assert_undoes(self.balances(), {f"{twice}/2": "reversal_kept", full: "unmarked"})

    def test_an_undo_keeps_the_date_until_a_close_overtakes_it(self):
        days = ("2020-01-31", "2020-02-01")
        wrong = [self.wrong(self.pay("bank", "ann", 1), date=day) for day in days]
        self.batch(self.bad, [self.pay("bank", "ann", 1, metadata={"date": days[0]})] * 300)
        process = self.begin_undo()
        self.ask("PUT", "/v1/ledgers/usd/close", before=days[1], time_zone="UTC")
        undos = {line["id"]: line["reversal"] for line in map(json.loads, process.stdout)}
        self.assertEqual((process.wait(), self.balances()), (0, {}))
        early, closed, still_open = next(iter(undos.values())), *map(undos.get, wrong)
        dates = [self.each("date", undo)[0] for undo in (early, still_open, closed)]
        self.assertEqual(dates, [*days, self.time_of(closed)[:10]])

    def test_an_undo_stores_the_day_of_posting_only_in_a_ledger_with_a_time_zone(self) -> None:
        self.ask("POST", "/v1/ledgers", id="aud", asset="AUD", scale=2)
        for name in ("aud-bank", "aud-ann"):
            self.ask("POST", "/v1/accounts", id=self.prefix + name, ledger="aud")
        movable, dated = (self.wrong(self.pay("aud-bank", "aud-ann", 1), **date) for date in ({}, {"date": DAY}))
        fixed = self.wrong(self.pay("bank", "ann", 1))
        undos = {line["id"]: line["reversal"] for line in self.undo()}
        stored = [self.each("metadata", undos[wrong])[0].get("date") for wrong in (movable, dated, fixed)]
        self.assertEqual(stored, [None, DAY, self.time_of(fixed)[:10]])

    def test_a_refund_with_another_date_is_listed_after_the_undo_of_its_payment(self):
        checkout, returns = self.author, f"returns{next(NUMBERS)}"
        paid = self.wrong(self.pay("bank", "shop", 100), date="2021-01-31")
        refund = self.good(step("refund", paid, 30), token=self.token("ledger:write", returns), date="2021-02-01")
        self.undo()
        self.author = returns
        self.assert_undoes({}, {refund: "offset_elsewhere"})
        self.good(step("refund", refund, reversal=True), date="2021-02-01")
        for author in (checkout, returns):
            self.author = author
            self.assert_undoes({})

    def test_periods_can_be_undone_in_any_order(self):
        for order in (list, reversed):
            paid = self.wrong(self.pay("bank", "shop", 100), date=DAY)
            middle = self.time_of(self.wrong(step("refund", paid, 30), date=DAY))
            for period in order([(ALWAYS[0], middle), (middle, ALWAYS[1])]):
                self.undo(period=period)
            self.assertEqual(self.balances(), {})

    def test_a_mistaken_undo_can_be_undone(self):
        self.wrong(step("refund", self.wrong(self.pay("bank", "shop", 100)), 30))
        self.wrong(step("refund", self.good(self.pay("bank", "ann", 9)), 4))
        self.undo(token=self.token("ledger:write", "hasty"))
        self.author = "hasty"
        self.assert_undoes({"bank": -75, "shop": 70, "ann": 5})

    def test_wrong_holds_are_released_also_beside_transfers(self):
        hold = self.pay("bank", "shop", 100, kind="hold")
        self.good(hold)
        self.wrong(self.pay("bank", "ann", 50), self.pay("ann", "shop", 50, kind="hold"), length=128)
        self.wrong(step("capture", self.wrong(hold), 30, keep=True, fee={"account": self.prefix + "fees", "amount": "0.03"}))
        self.wrong(step("void", self.wrong(hold)), self.pay("bank", "ann", 7))
        self.wrong(step("capture", self.wrong(hold, hold)))
        self.assert_undoes({"held": 100}, token=self.bad)

    def test_lost_holds_and_good_captures_are_listed(self):
        hold = self.pay("bank", "shop", 100, kind="hold")
        stays = {self.wrong(step(kind, self.good(hold))): "hold_lost" for kind in ("void", "capture")}
        stays[self.good(step("capture", self.wrong(hold), 30, keep=True))] = "capture_kept"
        self.assert_undoes({"bank": -30, "shop": 30}, stays)

    def hold(self, payer: str = "bank") -> dict[str, str]:
        return self.pay(payer, "shop", 100, kind="hold")

    def test_a_wrong_hold_is_released_whoever_has_adjusted_it(self) -> None:
        raised, again, ended = (self.wrong(self.hold()) for _ in range(3))
        self.wrong(adjust(raised, 50, expires_in="7d"))
        self.good(adjust(raised, 5))
        self.wrong(adjust(again, 30))
        stays = {self.good(step("capture", again, 30, keep=True)): "capture_kept"}
        self.wrong(set_to(ended, 0))
        self.wrong(step("capture", ended, 500, excess=True))
        self.assert_undoes({"bank": -30, "shop": 30}, stays, token=self.bad)

    def test_a_good_hold_gets_its_amount_back_and_keeps_the_good_steps(self) -> None:
        holds = [self.good(self.hold()) for _ in range(4)]
        self.wrong(adjust(holds[0], 50), self.pay("bank", "ann", 7), adjust(holds[1], -30))
        self.good(adjust(holds[0], 5), step("capture", holds[1], 20, keep=True))
        self.wrong(set_to(holds[2], 1))
        self.wrong(set_to(holds[2], 900))
        self.batch(self.bad, [self.pay("bank", "ann", 1, linked=True), adjust(holds[3], 11)])
        self.assert_undoes({"bank": -20, "shop": 20, "held": 385}, token=self.bad)
        self.assertEqual([self.each("remaining", hold)[0] for hold in holds], ["105", "80", "100", "100"])

    def test_adjustments_are_taken_back_once_by_commands_that_overlap(self) -> None:
        hold = self.good(self.hold())
        self.batch(self.bad, [adjust(hold, 1)] * 300)
        shown = testbed.run(*self.command(), env=self.environment())
        self.assertIn("refunds: 0, voids: 0, adjustments: 300, not reversed: 0", shown.stderr)
        overtaken = self.begin_undo()
        self.undo()
        overtaken.communicate(timeout=PATIENCE)
        self.assertEqual((overtaken.returncode, self.balances()), (0, {"held": 100}))

    def test_the_undo_of_a_raise_does_not_end_a_good_hold(self) -> None:
        holds = [self.good(self.hold()) for _ in range(3)]
        self.wrong(adjust(holds[0], -60))
        self.wrong(adjust(holds[0], 50))
        self.wrong(adjust(holds[1], -60), adjust(holds[1], 50))
        self.good(*(step("capture", hold, 70, keep=True) for hold in holds[:2]))
        stays = {self.wrong(adjust(holds[2], 50)): "raise_kept", self.wrong(step("capture", holds[2], 120, keep=True)): "hold_lost"}
        self.assert_undoes({"bank": -140, "shop": 140, "held": 90}, stays)
        self.good(adjust(holds[2], 120))
        self.undo(status=INCOMPLETE)
        self.assertEqual([self.each("remaining", hold)[0] for hold in holds], ["30", "30", "100"])

    def test_a_lowering_is_taken_back_with_money_or_with_force(self) -> None:
        self.good(self.pay("bank", "ann", 100))
        lowered = self.wrong(adjust(self.good(self.hold("ann")), -60))
        self.good(self.pay("ann", "bank", 60))
        self.assert_undoes(self.balances(), {lowered: "exceeds_credits"})
        self.undo("--force")
        self.assert_undoes({"bank": -40, "ann": 40, "held": 100})

    def test_what_an_adjustment_has_done_for_good_is_listed(self) -> None:
        ended, short, taken, voided, extended, replaced = (self.good(self.hold()) for _ in range(6))
        stays = {self.wrong(set_to(ended, 0)): "hold_lost", self.wrong(adjust(short, -10)): "hold_lost"}
        self.wrong(adjust(ended, -5))
        self.wrong(adjust(taken, 50), adjust(voided, -10))
        self.good(step("capture", short), step("void", voided))
        stays[self.good(step("capture", taken))] = "capture_kept"
        moved = self.wrong(adjust(extended, 9, expires_in="90d"))
        stays[self.wrong(adjust(replaced, 50))] = "amount_replaced"
        self.good(set_to(replaced, 70), token=self.token("ledger:write", other := f"other{next(NUMBERS)}"))
        self.assert_undoes({"bank": -240, "shop": 240, "held": 170}, stays | {moved: "end_kept"})
        self.good(adjust(extended, 0, expires_in="7d"))
        author, self.author = self.author, other
        self.undo()
        self.author = author
        stays.popitem()
        self.assert_undoes({"bank": -240, "shop": 240, "held": 200}, stays)

    def test_a_capture_with_excess_is_refunded_whole(self) -> None:
        tipped, voided = self.good(self.hold()), self.good(self.hold())
        expired = self.good(self.hold() | {"expires_in": "1ms"})
        self.good(step("void", voided))
        wait_for("the expiry", lambda: self.each("status", expired) == ["expired"])
        captures = [self.wrong(step("capture", hold, 130, excess=True)) for hold in (tipped, voided, expired)]
        self.assert_undoes({}, {captures[0]: "hold_lost"})

    def test_a_refusal_is_tried_again_with_money_or_with_force(self):
        spent, frozen = self.wrong(self.pay("bank", "ann", 100)), self.wrong(self.pay("bank", "fees", 5))
        mixed = self.wrong(self.pay("bank", "shop", 40), self.pay("bank", "shop", 1, kind="hold"))
        self.good(self.pay("ann", "bank", 100), self.pay("shop", "bank", 40))
        self.ask("PUT", f"/v1/accounts/{self.prefix}fees/freeze", frozen="debits")
        before, stays = self.balances(), {frozen: "account_frozen", mixed: "exceeds_credits", f"{mixed}/2": "exceeds_credits"}
        self.assert_undoes(before, stays | {spent: "exceeds_credits"})
        self.good(self.pay("bank", "ann", 100))
        self.assert_undoes(before, stays)
        table = testbed.run(*self.command("--yes", "--force"), env=self.environment(self.bad), status=FORBIDDEN)
        self.assertIn(f"not reversed: {frozen}  0.05 USD  forbidden", table.stdout)
        self.undo("--force")
        self.assertEqual(self.balances(), {"bank": 40, "shop": -40})

    def test_an_older_reversal_frees_the_money_for_a_newer_one(self):
        self.good(self.pay("bank", "ann", 100))
        self.wrong(self.pay("ann", "shop", 100))
        self.wrong(self.pay("bank", "ann", 100))
        self.good(self.pay("ann", "fees", 100))
        self.assert_undoes({"bank": -100, "fees": 100})

    def test_an_exchange_is_reversed_whole_or_not_at_all(self):
        dollars, euros = self.pay("bank", "ann", 10), self.pay("eur-bank", "eur-ann", 9)
        self.wrong(dollars, euros)
        self.batch(self.bad, [self.pay("bank", "shop", 1), dollars | {"linked": True}, euros, self.pay("bank", "shop", 2)])
        spent = self.good(self.pay("ann", "bank", 20))
        self.assertEqual([line["code"] for line in self.undo("--ledger", "eur", status=INCOMPLETE)], ["exceeds_credits"] * 4)
        self.good(step("refund", spent))
        self.undo("--ledger", "eur")
        self.assertEqual(self.balances(), {"bank": -3, "shop": 3})

    def test_a_ledger_selects_no_half_of_a_transaction_with_a_refund(self):
        dollars, euros = self.pay("bank", "ann", 100), self.pay("eur-bank", "eur-ann", 9)
        mixed = self.wrong(step("refund", self.wrong(dollars), 30), euros)
        stays = {mixed: "other_ledger", self.wrong(step("refund", f"{mixed}/1", 10), euros): "other_ledger"}
        before = self.balances()
        # The ledger selects this payment too, whose reversal covers the refund.
        exchange = self.wrong(dollars, euros)
        self.wrong(step("refund", f"{exchange}/1", 30), euros)
        lines = self.undo("--ledger", "eur", status=INCOMPLETE)
        self.assertEqual((self.balances(), left(lines)), (before, stays))
        self.assert_undoes({})
        self.assertEqual(self.undo("--ledger", "eur"), [])

    def test_a_token_for_some_accounts_reverses_no_half(self):
        dollars, euros = self.pay("bank", "ann", 10), self.pay("eur-bank", "eur-ann", 9)
        for postings in ([dollars, euros], [euros, dollars], [euros, dollars, euros], [euros | {"kind": "hold"}, dollars]):
            self.wrong(*postings)
        before = self.balances()
        for reads in ("", "ledger:read"):
            self.wrong(euros)
            lines = self.undo("--ledger", "eur", token=self.token(f"ledger:write:{self.prefix}eur- {reads}"), status=INCOMPLETE)
            self.assertEqual(len({name.split("/")[0] for name, code in left(lines).items() if code == "forbidden"}), 4)
            self.assertEqual(self.balances(), before)

    def test_commands_can_be_killed_and_overtaken(self):
        self.batch(self.bad, [self.pay("bank", "ann", 1)] * 600)
        self.begin_undo().kill()
        overtaken = self.begin_undo()
        self.assertTrue(self.undo())
        overtaken.communicate(timeout=PATIENCE)
        self.assertEqual((overtaken.returncode, self.balances()), (0, {}))

    def test_a_lost_response_is_an_unknown_outcome(self):
        url, posts = self.urls[0], []

        class Proxy(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                status, headers, body = testbed.send(url, "GET", self.path, None, self.headers)
                self.send_response_only(status)
                for name in headers.keys() - {"quorate-leader-url"}:
                    self.send_header(name, headers[name])
                self.end_headers()
                self.wfile.write(body)

            def do_POST(self):
                body = self.rfile.read(int(self.headers["content-length"]))
                posts.append(testbed.send(url, "POST", self.path, body, self.headers))

        self.wrong(self.pay("bank", "ann", 100))
        proxy = self.enterContext(http.server.HTTPServer(("127.0.0.1", testbed.spare_port()), Proxy))
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.addCleanup(proxy.shutdown)
        command = self.command("--yes", "--endpoint", testbed.local_url(proxy.server_port), timeout=2)
        # On a busy machine, a read can use up the timeout.
        wait_for("an unknown outcome", lambda: subprocess.call(command, env=self.environment(), stderr=subprocess.DEVNULL) == UNKNOWN)
        wait_for("the lost response", lambda: posts)
        self.assert_undoes({})

    def test_wrong_arguments_post_nothing(self):
        self.wrong(self.pay("bank", "ann", 1))
        self.undo(period=ALWAYS[::-1], status=USAGE)
        self.undo(period=("yesterday", ALWAYS[1]), status=USAGE)
        self.undo("--ledger", "nope", status=NOT_FOUND)
        self.author = "nobody"
        self.assertIn("found no transfer", testbed.run(*self.command("--yes"), env=self.environment()).stderr)
        self.assertEqual(self.balances(), {"bank": -1, "ann": 1})

    def test_the_feed_selects_and_shows_the_author(self):
        self.good(self.pay("bank", "ann", 1))
        wrong, command = self.wrong(self.pay("bank", "ann", 1)), [BINARY, "feed", "--since", "0", "--author", self.author]
        self.assertEqual(testbed.run(*command, "--sql", env=self.environment(), status=USAGE).stdout, "")
        feed = self.enterContext(subprocess.Popen(command, env=self.environment(), stdout=subprocess.PIPE, text=True))
        self.addCleanup(feed.kill)
        self.assertRegex(feed.stdout.readline(), f'"{wrong}".* by "{self.author}"')


class Orders(Books):
    """Three bad tokens and a good one pay, refund and reverse at random."""

    PAYMENTS = 24

    @classmethod
    def setUpClass(cls):
        cls.urls, cls.admin = start(cls.enterClassContext(testbed.Node()))

    def post_history(self, chance, payee, tokens):
        """Posts a payment with steps. Returns the balance of `payee` without the wrong ones and all that refer to them."""
        self.ask("POST", "/v1/accounts", id=self.prefix + payee, ledger="usd")
        token = chance.choice([*tokens, None, None])
        payment = self.pay("bank", payee, 100, fee={"account": self.prefix + "bank", "share": "10%"})
        paid = self.good(payment, token=token, date=DAY)
        # The direction in which each step counts, or 0 if it must vanish.
        signs = {paid: 0 if token else 1}
        balance = 90 * signs[paid]
        for _ in range(chance.randint(1, 5)):
            rests = {name: int(self.each("refundable", name)[0]) for name in signs}
            of, token = chance.choice([name for name, rest in rests.items() if rest]), chance.choice([*tokens, None])
            amount = chance.choice([rests[of], chance.randrange(10, rests[of] + 1, 10)])
            posted = self.good(step("refund", of, amount, reversal=of != paid and chance.random() < 0.7), token=token, date=DAY)
            signs[posted] = 0 if token else -signs[of]
            balance += signs[posted] * amount * 9 // 10
        return balance

    def undo_all(self, authors):
        """Returns the lines about what the commands have not reversed."""
        lines = []
        for author in authors:
            self.author = author
            done = subprocess.run(self.command("--yes", "-o", "jsonl"), env=self.environment(), capture_output=True, check=False)
            own = [line for line in map(json.loads, done.stdout.splitlines()) if line["result"] == "not_reversed"]
            self.assertEqual(done.returncode, INCOMPLETE if own else 0, done.stderr)
            lines += own
        return lines

    def test_every_order_of_tokens_leaves_the_good_steps_or_says_why_not(self):
        for order in itertools.permutations(range(3)):
            self.setUp()
            chance, authors = random.Random(os.environ["UNDO_SEED"]), [f"{self.author}-{number}" for number in range(3)]
            tokens = [self.token("ledger:write", author) for author in authors]
            expected = {payee: self.post_history(chance, payee, tokens) for payee in map(str, range(self.PAYMENTS))}
            for _ in range(2):
                lines = self.undo_all(authors[place] for place in order)
                # A later refund can have taken the money that a wrong reversal has made refundable.
                self.assertLessEqual({line["code"] for line in lines}, {"exceeds_remaining"})
                listed = {line[side].removeprefix(self.prefix) for line in lines for side in ("debit_account", "credit_account")}
                self.assertLess(len(listed), self.PAYMENTS / 3)
                balances = self.balances()
                for payee in expected.keys() - listed:
                    self.assertEqual(balances.get(payee, 0), expected[payee], f"payee {payee} after the order {order}")


class Archive(Books):
    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(testbed.Node())
        cls.urls, cls.admin = start(cls.node)

    def archive(self, transfer):
        """Returns the period file of a transfer, once it has one."""
        time = self.time_of(transfer)

        def find():
            self.ask("PUT", "/v1/kv/tick", value=1)
            return next((row["file"] for row in self.ask("GET", "/v1/periods")["periods"] if row["to"] > time), None)

        return self.node.folder / "data/periods" / wait_for("a period file", find)

    def test_a_missing_file_is_listed_and_skipped(self):
        testbed.run(BINARY, "history", "set", "--age", "1s", env=self.environment())
        files = [self.archive(self.wrong(self.pay("bank", "ann", amount))) for amount in (1, 20, 300)]
        away = files[1].rename(self.node.folder / "away")
        self.assert_undoes({"bank": -20, "ann": 20}, {None: "history_archived"})
        away.rename(files[1])
        self.assert_undoes({})


class ThreeNodes(Books):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(testbed.Cluster(3, env=testbed.with_elections()))
        cls.urls, cls.admin = list(cls.cluster.urls), set_up(cls.cluster.urls[0], time_zone="UTC")
        cls.cluster.flags = "--require-tokens"
        for node in (1, 2, 3):
            cls.cluster.do("restart", node)

    def ask(self, *request, **body):
        """Repeats a request during an election."""
        return wait_for("a response", lambda: Books.ask(self, *request, **body))

    def test_only_the_good_transfers_stay_although_the_leader_is_killed(self):
        count, chance, expected = int(os.environ["WRONG_TRANSFERS"]) // 100 * 100, random.Random(1), Counter()
        names = [f"user{number}" for number in range(20)]
        for name in names:
            self.ask("POST", "/v1/accounts", id=self.prefix + name, ledger="usd")
        for _ in range(count // 100):
            good, wrong = ([(*chance.sample(names, 2), chance.randint(1, 10**6)) for _ in range(size)] for size in (1000, 100))
            self.batch(self.admin, itertools.starmap(self.pay, good))
            self.batch(self.bad, itertools.starmap(self.pay, wrong))
            for debit, credit, amount in good:
                expected.update({debit: -amount, credit: amount})
        process = self.begin_undo()
        lines = [process.stdout.readline() for _ in range(count // 2)]
        leader = wait_for("a leader", lambda: self.ask("GET", "/v1/cluster")["leader"])["id"]
        self.cluster.do("kill", leader)
        self.urls.remove(self.cluster.url(leader))
        # The command still waits for its pipe, and the oldest wrong transfer for the command.
        oldest = self.ask("GET", f"/v1/transactions?author={self.author}&sort=created_at&limit=1&consistency=follower")["data"][0]
        self.assertEqual((process.poll(), oldest["postings"][0]["refunded"]), (None, "0"))
        lines += process.stdout
        self.assertEqual(process.wait(), 0)
        self.assertEqual(Counter(json.loads(line)["result"] for line in lines), {"reversed": count})
        self.assertEqual(self.balances(), dict(expected))
        self.assertEqual(self.undo(), [])


if __name__ == "__main__":
    testbed.main()
