"""All reports agree on each day: `each_day.py POSTGRES-FOLDER SEED`. tests/postgres/closed-month.sh runs it.

Each report is asked in its plain form, with days and nothing else. The judge is a model that knows only the responses to the writes.
"""

import csv
import io
import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import unittest
from collections import Counter
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import server
import testbed
from testbed import BINARY, wait_for

POSTGRES, SEED = sys.argv[1:3]
NODE = unittest.enterModuleContext(testbed.Node())
WORK = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="quorate-days.")))
ENV = {**server.environment(POSTGRES, WORK), "QUORATE_ENDPOINTS": NODE.url, "LC_ALL": "C.UTF-8", "TMPDIR": str(WORK)}
ZONES = {"nzd": "Pacific/Auckland", "usd": "America/Los_Angeles"}
# The clocks of Los Angeles change on 14 March.
DAYS = [date(2100, 3, number) for number in range(11, 19)]
FIRST_OPEN = DAYS[3]
ONE_DAY = timedelta(days=1)
# Each account is alone in its group, so that a sum shows it.
SIDES = {"bank:1": "debit", "loan:1": "debit", "ann:1": "credit", "shop:1": "credit", "fees:1": "credit"}

Row = dict[str, Any]


@dataclass
class Posting:
    id: str
    debit_account: str
    credit_account: str
    amount: Decimal
    day_of_posting: date
    own_day: date | None

    @property
    def day(self) -> date:
        return self.own_day or self.day_of_posting

    def change_of(self, account: str) -> Decimal:
        """Returns the change of the balance of an account, on its normal side."""
        net_credit = self.amount * ((account == self.credit_account) - (account == self.debit_account))
        return net_credit * sign_of_credits(account)


def sign_of_credits(account: str) -> int:
    return 1 if SIDES[account.partition(":")[2]] == "credit" else -1


def run(*command: str, **options: Any) -> str:
    return testbed.run(*command, cwd=WORK, env=ENV, **options).stdout


def quorate(line: str) -> str:
    return run(BINARY, *line.split(), "--timeout", "2m")


def table(text: str) -> list[Row]:
    return list(csv.DictReader(io.StringIO(text)))


def sql(query: str) -> list[Row]:
    return table(run("psql", "-Xq", "--csv", "--set", "ON_ERROR_STOP=1", input=query))


def ask(method: str, target: str, **body: Any) -> Row:
    return testbed.ask(NODE.url, method, f"/v1/{target}", body or None)


def pages(target: str) -> list[Row]:
    page = ask("GET", f"{target}&limit=4")
    rows = page["data"]
    while page["next_cursor"]:
        page = ask("GET", f"{target}&limit=4&cursor={page['next_cursor']}")
        rows += page["data"]
    return rows


def by_account(report: Row) -> dict[str, Decimal]:
    return {f"{group['prefix']}1": Decimal(group["display"]) for group in report["groups"]}


def catch_up() -> None:
    def position() -> int:
        return int(sql("table quorate_feed")[0]["position"])

    goal = int(ask("GET", "ledgers")["index"])
    with subprocess.Popen(["bash", "-c", f"quorate feed --sql --since {position()} | psql -Xq"], env=ENV, start_new_session=True) as pipe:
        try:
            wait_for("the feed", lambda: position() >= goal)
        finally:
            os.killpg(pipe.pid, signal.SIGKILL)


def setUpModule() -> None:
    server.start(WORK, ENV)
    sql(quorate("feed --schema"))
    command = [BINARY, "dev", "--port", NODE.url.rpartition(":")[2], "--output", "json"]
    node = unittest.enterModuleContext(subprocess.Popen(command, env=ENV, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
    unittest.addModuleCleanup(node.terminate)
    assert node.stdout.readline(), "quorate dev has not started"


class Books:
    """A ledger, and its model."""

    def __init__(self, ledger: str, dice: random.Random) -> None:
        self.ledger, self.dice, self.zone = ledger, dice, ZoneInfo(ZONES[ledger])
        self.accounts = [f"{ledger}:{name}" for name in SIDES]
        self.postings: list[Posting] = []
        self.outcomes: Counter[str] = Counter()
        ask("POST", "ledgers", id=ledger, asset=ledger.upper(), scale=2, time_zone=ZONES[ledger])
        for account, side in zip(self.accounts, SIDES.values(), strict=True):
            has_limit = ":loan:" in account
            terms = {"limits": {"credits_must_not_exceed_debits": True}} if has_limit else {"normal_side": side}
            ask("POST", "accounts", id=account, ledger=ledger, **terms)

    def moments(self) -> list[datetime]:
        """Returns the moments of the writes: right before and right at each midnight, and some time in between."""
        midnights = [datetime.combine(day, time(), self.zone).astimezone(UTC) for day in DAYS[1:-1]]
        return [midnight + timedelta(minutes=minutes) for midnight in midnights for minutes in (-1, 0, 5 + 10 * self.dice.randrange(130))]

    def send(self, kind: str, method: str, target: str, **body: Any) -> Row | None:
        status, _, content = testbed.send(NODE.url, method, f"/v1/{target}", body)
        answer = json.loads(content)
        assert status in (200, 201, 422), (body, answer)
        self.outcomes[answer["code"] if status == 422 else kind] += 1
        return None if status == 422 else answer

    def post(self, kind: str, posting: Row, own_day: date | None) -> None:
        name, metadata = f"{self.ledger}-{self.outcomes.total()}", {"date": str(own_day)} if own_day else {}
        answer = self.send(kind, "POST", "transactions", id=name, postings=[posting], metadata=metadata)
        for row in answer["postings"] if answer and kind != "hold" else []:
            posted = datetime.fromisoformat(row["created_at"]).astimezone(self.zone).date()
            self.postings.append(Posting(row["id"], row["debit_account"], row["credit_account"], Decimal(row["amount"]) / 100, posted, own_day))

    def payment(self) -> Row:
        debit, credit = self.dice.sample(self.accounts[:-1], 2)
        return {"debit_account": debit, "credit_account": credit, "amount": f"{self.dice.randint(500, 9999) / 100:.2f}"}

    def some_day(self) -> date | None:
        return self.dice.choice([None, self.dice.choice(DAYS)])

    def work(self) -> None:
        bank, *_, shop, fees = self.accounts
        self.post("payment", {**self.payment(), "debit_account": bank, "credit_account": shop}, None)
        self.post("payment", {**self.payment(), "fee": {"account": fees, "share": "10%"}}, self.some_day())
        self.post("hold", {**self.payment(), "kind": "hold"}, self.some_day())
        firsts = [posting for posting in self.postings if "/" not in posting.id]
        self.post("refund", {"kind": "refund", "of": self.dice.choice(firsts).id, "amount": "1.00", "reversal": False}, self.some_day())
        changed, own_day = self.dice.choice(self.postings), self.some_day()
        name = changed.id.replace("/", "%2F") if "/" in changed.id else f"{changed.id}%2F1"
        if self.send("change", "PATCH", f"transfers/{name}", metadata={"date": own_day and str(own_day)}):
            changed.own_day = own_day

    def balances(self, first: date, end: date) -> dict[str, Decimal]:
        counted = [posting for posting in self.postings if first <= posting.day < end]
        return {account: sum((posting.change_of(account) for posting in counted), Decimal()) for account in self.accounts}


class EachDay(unittest.TestCase):
    def check_day(self, books: Books, day: date, is_closed: bool) -> None:
        ledger, end = books.ledger, day + ONE_DAY
        opening, changes, closing = books.balances(date.min, day), books.balances(day, end), books.balances(date.min, end)
        period, options, tree = f"from={day}&to={end}", f"--from {day} --to {end}", f"prefix={ledger}:&depth=1"

        for account in books.accounts:
            lines = [("opening", opening[account])]
            for posting in books.postings:
                if posting.day == day and account in (posting.debit_account, posting.credit_account):
                    lines.append((posting.id, lines[-1][1] + posting.change_of(account)))
            statement = pages(f"accounts/{account}/statement?{period}")
            self.assertEqual([(line["id"] or line["type"], Decimal(line["balance"])) for line in statement], [*lines, ("closing", closing[account])])
            self.assertEqual(Decimal(ask("GET", f"accounts/{account}?at={end}")["balance"]["display"]), closing[account])

        turnover, sums = ask("GET", f"ledgers/{ledger}/turnover?{period}&{tree}"), ask("GET", f"ledgers/{ledger}/sums?at={end}&{tree}")
        self.assertEqual((by_account(turnover), by_account(sums)), (changes, closing))
        trial = ask("GET", f"ledgers/{ledger}/trial-balance?at={end}")
        self.assertEqual(Decimal(trial["summed"]["debits_posted"]) / 100, sum(posting.amount for posting in books.postings if posting.day < end))
        self.assertEqual({report["final"] for report in (statement[-1], turnover, sums, trial)}, {is_closed})
        printed = table(quorate(f"trial-balance {ledger} --at {end} -o spreadsheet"))
        self.assertEqual({row["account"]: Decimal(row["balance"]) for row in printed}, closing)
        of_all_ledgers = {row["id"]: Decimal(row["balance"]["display"]) for row in pages(f"accounts?at={end}") if row["ledger"] == ledger}
        self.assertEqual(of_all_ledgers, closing)

        journal = quorate(f"journal export --ledger {ledger} {options} --debits-positive")
        in_journal = {is_opening: dict.fromkeys(books.accounts, Decimal()) for is_opening in (True, False)}
        for row in table(run("hledger", "-f", "-", "print", "-O", "csv", input=journal)):
            self.assertEqual(row["date"], str(day))
            in_journal[row["description"] == "Opening balances"][row["account"]] -= Decimal(row["amount"]) * sign_of_credits(row["account"])
        self.assertEqual(in_journal, {True: opening, False: changes})

        copied = sql(f"""
            select a.id, coalesce(sum(decimal_amount * case when (a.id = debit_account) = (normal_side = 'debit') then 1 else -1 end), 0) as change
            from quorate_accounts a left join quorate_transfers t on a.id in (debit_account, credit_account) and date = '{day}'
            where a.ledger = '{ledger}' group by 1""")
        self.assertEqual({row["id"]: Decimal(row["change"]) for row in copied}, changes)

    def check(self, books: Books, first_open: date) -> None:
        catch_up()
        for day in DAYS:
            with self.subTest(ledger=books.ledger, day=str(day), first_open=str(first_open), seed=SEED):
                self.check_day(books, day, day < first_open)
        copied = sql(f"select account, balance from quorate_balances where ledger = '{books.ledger}'")
        self.assertEqual({row["account"]: Decimal(row["balance"]) for row in copied}, books.balances(date.min, date.max))

    def test_all_reports_agree_on_both_sides_of_utc(self) -> None:
        dice = random.Random(SEED)
        ask("POST", "clock/advance", to=f"{DAYS[0] - ONE_DAY}T00:00:00Z")
        ledgers = [Books(ledger, dice) for ledger in ZONES]
        moments = sorted(((moment, books) for books in ledgers for moment in books.moments()), key=lambda pair: pair[0])
        last, closed = None, set()
        for moment, books in moments:
            if moment != last:
                ask("POST", "clock/advance", to=(last := moment).isoformat())
            if moment.astimezone(books.zone).date() > FIRST_OPEN and books not in closed:
                self.check(books, date.min)
                quorate(f"ledger close {books.ledger} --before {FIRST_OPEN}")
                closed.add(books)
            books.work()
        for books in ledgers:
            self.check(books, FIRST_OPEN)
            self.assertLessEqual({"payment", "hold", "refund", "change", "date_closed"}, set(books.outcomes))
            shifts = {(posting.day > posting.day_of_posting) - (posting.day < posting.day_of_posting) for posting in books.postings}
            self.assertEqual(shifts, {-1, 0, 1})


if __name__ == "__main__":
    testbed.main(sys.argv[3:])
