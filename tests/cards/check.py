"""The processor of the guide "Cards" beside independent books. tests/cards/cards.sh runs it."""

import itertools
import json
import logging
import os
import random
import re
import subprocess
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import quorate
import testbed
from books import Books, Message
from testbed import BINARY, PATIENCE, ROOT, wait_for

MESSAGES, SEED = int(os.environ["CARDS_MESSAGES"]), int(os.environ["CARDS_SEED"])
DAYS, DAYS_BETWEEN_KILLS, MESSAGES_EACH_DAY, THREADS = 25, 5, 8, 64
GUIDE = {}
exec(re.search(r"```python\n(.*?)```", (ROOT / "docs/cards.md").read_text(), re.DOTALL)[1], GUIDE)


def money(cents):
    return Decimal(cents).scaleb(-2)


def cents(amount):
    return None if amount is None else int(amount * 100)


def until_known(call):
    """Repeats a call as the network repeats a message that has got no answer."""

    def attempt():
        try:
            return [call()]
        except (quorate.Unknown, quorate.Unavailable):
            return None

    return wait_for("an answer", attempt)[0]


class Card:
    """The messages of one card. They follow each other, except in a race."""

    def __init__(self, client, rivals, number):
        self.client, self.rivals, self.id = client, rivals, f"card:{number}"
        self.random, self.numbers = random.Random(f"{SEED}:{number}"), itertools.count()
        self.books = Books(credit_limit=self.random.choice([0, 50_000, 200_000]))
        self.authorizations, self.clearings, self.disputes = [], [], []
        # The messages that come again later, with their first answers.
        self.echoes, self.seen = [], Counter()
        until_known(lambda: client.create_account(self.id, "usd", credit_limit=money(self.books.credit_limit)))

    def new_id(self):
        return f"{self.id}:{next(self.numbers)}"

    def about(self, authorization, kind):
        held, _ = self.books.open.get(authorization, (0, None))
        amount = held if held and self.random.random() < 0.2 else self.random.randint(1, 6000)
        return Message(kind, self.new_id(), amount, authorization, final=self.random.random() < 0.5)

    def draw(self):
        weights = {"authorization": 26, "increment": 14, "reversal": 12, "advice": 6, "clearing": 22, "refund": 10, "dispute": 5, "decision": 5}
        (kind,) = self.random.choices(list(weights), list(weights.values()))
        amount = self.random.randint(1, 6000)
        if kind in ("clearing", "refund") and self.random.random() < 0.1:
            return Message(kind, self.new_id(), amount, self.random.choice([None, "never-sent"]))
        if kind in ("increment", "reversal", "advice", "clearing") and self.authorizations:
            # Most messages come soon, and some after weeks.
            return self.about(self.random.choice(self.authorizations[-self.random.choice([2, 2, 30]) :]), kind)
        if kind in ("refund", "dispute") and self.clearings:
            return Message(kind, self.new_id(), amount // 2 + 1, self.random.choice(self.clearings[-3:]))
        if kind == "decision" and self.disputes:
            dispute = self.disputes.pop()
            return Message(self.random.choice(["merchant_wins", "cardholder_wins"]), self.new_id(), dispute.amount, dispute.id)
        return Message("authorization", self.new_id(), 3 * amount, partial=self.random.random() < 0.3)

    def send(self, message):
        fields = vars(message) | {"card": self.id, "amount": money(message.amount)}
        return cents(until_known(lambda: GUIDE["process"](self.client, **fields)))

    def sums(self):
        account = until_known(lambda: self.client.account(self.id))
        return cents(account.balance), cents(account.debits_pending)

    def note(self, message, answer, before):
        """Counts the case of a message, and lets later ones refer to it."""
        case, (held, _) = message.kind, before.open.get(message.original, (0, None))
        if message.kind in ("authorization", "increment"):
            case += " in part" if answer not in (None, message.amount) else " approved" if answer else " declined"
        elif message.original in self.authorizations:
            case += " after the end" if not held else " above the hold" if message.amount > held else ""
        self.seen.update([case + (" while frozen" if before.is_frozen else ""), "messages"])
        {"authorization": self.authorizations, "clearing": self.clearings}.get(message.kind, []).append(message.id)
        if message.kind == "dispute":
            self.disputes.append(message)

    def one_message(self, day):
        message, before = self.draw(), self.books.copy()
        due, fate = self.books.book(message, day), self.random.random()
        copy = self.rivals.submit(self.send, message) if fate < 0.04 else None
        answers = {self.send(message), copy.result() if copy else due}
        assert answers == {due}, f"{message} got {answers} instead of {due} from {before}"
        self.note(message, due, before)
        self.seen["repeated"] += bool(copy)
        if fate > 0.93:
            self.echoes.append((message, due))

    def race(self, day):
        """Two messages about an open authorization arrive together. The result must be that of one of their orders."""
        authorization, before = self.random.choice(sorted(self.books.open)), self.books
        pair = [self.about(authorization, kind) for kind in self.random.choices(["increment", "reversal", "advice", "clearing"], [3, 1, 1, 3], k=2)]
        rival = self.rivals.submit(self.send, pair[1])
        found = {pair[0]: self.send(pair[0]), pair[1]: rival.result()}, self.sums()
        for order in itertools.permutations(pair):
            self.books = before.copy()
            answers = {message: self.books.book(message, day) for message in order}
            if found == (answers, (self.books.balance, self.books.held())):
                break
        else:
            raise AssertionError(f"no order explains {found} after {before}")
        for message, answer in answers.items():
            self.note(message, answer, before)
        self.seen["races"] += 1

    def echo(self):
        message, first = self.echoes.pop(self.random.randrange(len(self.echoes)))
        assert (again := self.send(message)) == first, f"{message} got {first}, and then {again}"
        self.seen["repeated"] += 1

    def live(self, day, count):
        self.books.begin_day(day)
        if self.random.random() < (0.6 if self.books.is_frozen else 0.06):
            self.books.is_frozen = not self.books.is_frozen
            until_known(lambda: (self.client.freeze_account if self.books.is_frozen else self.client.unfreeze_account)(self.id))
        if self.books.balance < -self.books.credit_limit / 2 + 5000 and self.random.random() < 0.5:
            id, amount = self.new_id(), self.random.randint(1, 80_000)
            until_known(lambda: self.client.transfer(id, "bank", self.id, money(amount), force=True))
            self.books.balance += amount
        while self.seen["messages"] < count:
            (self.race if self.books.open and self.random.random() < 0.05 else self.one_message)(day)
            if self.echoes and self.random.random() < 0.08:
                self.echo()

    def finish(self):
        while self.echoes:
            self.echo()


class Processor(unittest.TestCase):
    def setUp(self):
        logging.disable(logging.WARNING)
        command = [BINARY, "dev", "--nodes", "3", "--port", str(int(os.environ["QUORATE_PORT"]) + 1), "--output", "json"]
        dev = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        self.addCleanup(dev.terminate)
        self.urls = json.loads(dev.stdout.readline())["endpoints"]
        self.client = self.enterContext(quorate.connect(self.urls, timeout=PATIENCE / 4))
        self.client.create_ledger("usd", "USD", 2, time_zone="UTC")
        for account in ("bank", "network"):
            self.client.create_account(account, "usd")

    def kill_leader(self):
        """`quorate dev` starts the node again."""
        leader = wait_for("a leader", lambda: testbed.ask(self.urls[0], "GET", "/v1/cluster")["leader"])["id"]
        testbed.ask(self.urls[leader % 3], "POST", "/v1/faults/kill", {"node": leader})

    def advance_clock(self):
        """A day has 25 hours, so that no authorization ends within the minutes of this test."""
        for url in self.urls:
            wait_for("a ready node", lambda url=url: testbed.request(url, "GET", "/readyz") is not None)
        testbed.ask(self.urls[0], "POST", "/v1/clock/advance", {"by": "25h"})

    def compare(self, cards):
        accounts = until_known(lambda: list(self.client.accounts(prefix="card:")))
        found = {account.id: (cents(account.balance), cents(account.debits_pending)) for account in accounts}
        self.assertEqual(found, {card.id: (card.books.balance, card.books.held()) for card in cards})
        holds = until_known(lambda: list(self.client.transfers(status="held")))
        due = {id: amount for card in cards for id, (amount, _) in card.books.open.items()}
        self.assertEqual({hold.id: cents(hold.remaining) for hold in holds}, due)

    def test_the_ledger_equals_independent_books(self):
        pool, rivals = (self.enterContext(ThreadPoolExecutor(THREADS)) for _ in range(2))
        count = -(-MESSAGES // (DAYS * MESSAGES_EACH_DAY))
        cards = list(pool.map(lambda number: Card(self.client, rivals, number), range(count)))
        for day in range(DAYS):
            days = [pool.submit(card.live, day, (day + 1) * MESSAGES_EACH_DAY) for card in cards]
            if day % DAYS_BETWEEN_KILLS == 2:
                before = sum(card.seen["messages"] for card in cards)
                wait_for("messages", lambda before=before, days=days: sum(card.seen["messages"] for card in cards) > before or days[0].done())
                self.kill_leader()
            for lived in days:
                lived.result()
            self.compare(cards)
            self.advance_clock()
        for card in cards:
            card.books.begin_day(DAYS)
        list(pool.map(Card.finish, cards))
        self.compare(cards)

        seen = sum((card.seen for card in cards), Counter())
        print(dict(sorted(seen.items())))
        self.assertGreaterEqual(seen["messages"], MESSAGES)
        self.assertGreater(seen["repeated"], 0.09 * MESSAGES)
        for case in (
            "races", "authorization in part", "authorization declined while frozen", "increment approved", "increment declined",
            "reversal above the hold", "reversal after the end", "reversal while frozen", "advice", "clearing above the hold",
            "clearing after the end", "clearing while frozen", "refund", "dispute", "merchant_wins", "cardholder_wins",
        ):  # fmt: skip
            self.assertGreater(seen[case], 0, case)


if __name__ == "__main__":
    testbed.main()
