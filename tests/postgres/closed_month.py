"""A closed month is final in every report: `closed_month.py POSTGRES-FOLDER FAKETIME-LIBRARY SEED`. tests/postgres/closed-month.sh runs it."""

import csv
import io
import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from collections import Counter
from collections.abc import Iterable
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from typing import Any, NamedTuple

import server
import testbed
from testbed import BINARY, wait_for

POSTGRES, FAKETIME, SEED = sys.argv[1:4]
NODE = unittest.enterModuleContext(testbed.Node())
WORK = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="quorate-month.")))
ENV = {**server.environment(POSTGRES, WORK), "QUORATE_ENDPOINTS": NODE.url, "LC_ALL": "C.UTF-8"}
# The days of this zone begin at 21:00 UTC, and with the changed rules at 23:00.
ZONE = "Etc/GMT-3"
HOURS = ["12:30", "20:30", "21:30", "23:30"]
USERS = ["ann", "ben", "shop"]
ACCOUNTS = [*USERS, "fees", "rent@EUR", "bank@EUR"]
DATES = ["2024-12-31", "2025-01-01", "2025-01-31", "2025-02-01", "2025-02-28", "2025-03-01"]

Row = dict[str, Any]


class Month(NamedTuple):
    first: str
    end: str


class Posting(NamedTuple):
    id: str
    date: str
    debit_account: str
    credit_account: str
    cents: int
    code: int


JANUARY, FEBRUARY = Month("2025-01-01", "2025-02-01"), Month("2025-02-01", "2025-03-01")


def run(*command: str, env: dict[str, str] = ENV, **options: Any) -> str:
    return testbed.run(*command, cwd=WORK, env=env, **options).stdout


def quorate(line: str, **options: Any) -> str:
    return run(BINARY, *line.split(), "--timeout", "2m", **options)


def get(target: str) -> Row:
    return testbed.ask(NODE.url, "GET", target, headers={"prefer": "dates, refunds, disputes"})


def pages(target: str) -> list[Row]:
    page = get(f"{target}&limit=40")
    rows = page["data"]
    while page["next_cursor"]:
        page = get(f"{target}&limit=40&cursor={page['next_cursor']}")
        rows += page["data"]
    return rows


def table(text: str) -> list[Row]:
    return list(csv.DictReader(io.StringIO(text)))


def cents(decimal: str | None) -> int:
    return int(Decimal(decimal or 0) * 100)


def set_clock(moment: str) -> None:
    (new := WORK / "new-clock").write_text(f"{datetime.fromisoformat(moment).timestamp() - time.time():+.0f}\n")
    new.replace(WORK / "clock")


def start_node(program: str | Path) -> testbed.Node:
    clock = {"LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": str(WORK / "clock"), "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
    return NODE.start("--cut-every", "1s", env=os.environ | clock, program=program)


def with_other_rules() -> Path:
    """Returns a copy of the program in which the zone has another offset. The program embeds its rules as TZif files."""

    def end_of_rules(hours: int) -> bytes:
        return b"\0\0\0\4" + (hours * 3600).to_bytes(4) + f"\0\0+0{hours}\0\n<+0{hours}>-{hours}\n".encode()

    (copy := WORK / "other-rules").write_bytes(Path(BINARY).read_bytes().replace(end_of_rules(3), end_of_rules(1)))
    copy.chmod(0o755)
    return copy


def setUpModule() -> None:
    server.start(WORK, ENV)
    set_clock("2024-12-30T21:30Z")
    start_node(BINARY).form()
    quorate("history set --age forever")
    for ledger, accounts in [("eur", ACCOUNTS), ("usd", ["left", "right"])]:
        quorate(f"ledger create {ledger} --asset {ledger.upper()} --scale 2")
        quorate("account batch -", input="id,ledger\n" + "".join(f"{account},{ledger}\n" for account in accounts))
    # This ledger stays open, so the date of its transfer shows the rules of the node.
    quorate("transfer send --debit left --credit right --amount 1.00")


class Copy:
    """The copy in PostgreSQL, in a schema of its own."""

    def __init__(self, name: str) -> None:
        self.env = ENV | {"PGOPTIONS": f"-c search_path={name}"}
        self.rows(f"create schema {name}; {quorate('feed --schema')}")

    def rows(self, query: str) -> list[Row]:
        return table(run("psql", "-Xq", "--csv", "--set", "ON_ERROR_STOP=1", input=query, env=self.env))

    def position(self) -> int:
        return int(self.rows("table quorate_feed")[0]["position"])

    def catch_up(self) -> None:
        goal, line = int(get("/v1/ledgers")["index"]), f"quorate feed --sql --ledger eur --since {self.position()} | psql -Xq"
        with subprocess.Popen(["bash", "-c", line], env=self.env, start_new_session=True) as pipe:
            try:
                wait_for("the feed", lambda: self.position() >= goal)
            finally:
                os.killpg(pipe.pid, signal.SIGKILL)


class Business:
    """Sends random requests. The node may refuse them, such as for a closed date."""

    def __init__(self) -> None:
        self.dice, self.outcomes = random.Random(SEED), Counter()
        self.ids: dict[str, list[str]] = {"hold": [], "payment": [], "refund": [], "reversal": []}

    def work(self, *days: str) -> None:
        for moment in (f"{day}T{hour}" for day in days for hour in HOURS):
            set_clock(f"{moment}Z")
            undated = self.post("payment", self.payment(), {})
            assert undated["created_at"][:13] == moment[:13], f"the node has not followed its clock to {moment}: {undated}"
            for _ in range(8):
                self.dice.choice([self.pay, self.hold, self.capture, self.refund, self.reverse, self.change])()

    def send(self, kind: str, method: str, target: str, **body: Any) -> Row:
        status, _, content = testbed.send(NODE.url, method, target, body)
        answer = json.loads(content)
        assert status in (200, 201, 422), (body, answer)
        self.outcomes[answer["code"] if status == 422 else kind] += 1
        return {} if status == 422 else answer

    def post(self, kind: str, posting: Row, metadata: Row) -> Row:
        answer = self.send(kind, "POST", "/v1/transactions", id=f"t{self.outcomes.total()}", postings=[posting], metadata=metadata)
        if answer:
            self.ids[kind].append(answer["id"])
        return answer

    def metadata(self) -> Row:
        return self.dice.choice([{}, {"date": self.dice.choice(DATES)}])

    def transfer(self) -> Row:
        debit, credit = self.dice.sample(USERS, 2)
        return {"debit_account": debit, "credit_account": credit, "amount_minor": str(self.dice.randint(500, 9999)), "code": self.dice.randint(1, 3)}

    def fee(self) -> Row:
        return {"account": "fees", "share": f"{self.dice.randint(2, 20)}%", "code": 20}

    def payment(self) -> Row:
        return {**self.transfer(), "fee": self.fee()}

    def step(self, kind: str, earlier: str, posting: Row) -> None:
        if self.ids[earlier]:
            amount = self.dice.choice([{}, {"amount_minor": str(self.dice.randint(100, 400))}])
            self.post(kind, {"of": self.dice.choice(self.ids[earlier]), **amount, **posting}, self.metadata())

    def pay(self) -> None:
        self.post("payment", self.payment(), self.metadata())

    def hold(self) -> None:
        self.post("hold", {"kind": "hold", **self.transfer()}, self.metadata())

    def capture(self) -> None:
        self.step("payment", "hold", {"kind": "capture", "fee": self.fee()})

    def refund(self) -> None:
        self.step("refund", "payment", {"kind": "refund", "chargeback": self.dice.random() < 0.5})

    def reverse(self) -> None:
        self.step("reversal", "refund", {"kind": "refund", "reversal": True, "force": True, "chargeback": False})

    def change(self) -> None:
        name = self.dice.choice(self.ids["payment"]) + self.dice.choice(["", "%2F1", "%2F2"])
        metadata = self.dice.choice([{"date": self.dice.choice(DATES)}, {"date": None}, {"description": "changed"}])
        self.send("change", "PATCH", f"/v1/transfers/{name}", metadata=metadata)


def import_rent(date: str) -> str:
    rows = f"txnidx,date,description,account,amount,commodity\n1,{date},rent,rent,500.00,EUR\n1,{date},rent,bank,-500.00,EUR\n"
    quorate("journal import - --edited add", input=rows)
    return pages("/v1/transfers?account=rent@EUR")[-1]["id"]


def postings(rows: list[Row]) -> list[Posting]:
    """Reads transfers in minor units, or with two decimal places."""
    return [
        Posting(row["id"], row["date"], row["debit_account"], row["credit_account"], int(row["amount"].replace(".", "")), int(row["code"]))
        for row in rows
    ]


def statement(lines: list[Row]) -> list[tuple[str, str, int]]:
    assert lines[-1]["final"] in (True, "true"), lines[-1]
    return [(line["id"] or line["type"], line["date"], cents(line["balance"])) for line in lines]


def figures(month: Month, copy: Copy) -> Row:
    """Returns the dates and amounts in all reports of a month."""
    days, options = f"by=date&from={month.first}&to={month.end}", f"--from {month.first} --to {month.end}"
    sheet, at_end = f"--by date {options} -o spreadsheet", f"--by date --at {month.end} -o spreadsheet"
    copy.catch_up()
    query = f"select * from quorate_transfers where date >= '{month.first}' and date < '{month.end}' order by log_index, seq"
    journal = table(run("hledger", "-f", "-", "print", "-O", "csv", input=quorate(f"journal export --ledger eur {options}")))
    return {
        "list": postings(pages(f"/v1/transfers?ledger=eur&{days}")),
        "list sheet": postings(table(quorate(f"transfer list --ledger eur {sheet}"))),
        "sql": postings(copy.rows(query)),
        "journal": [(row["date"], row["account"], cents(row["amount"])) for row in journal],
        "statement": {name: statement(pages(f"/v1/accounts/{name}/statement?{days}")) for name in ACCOUNTS},
        "statement sheet": {name: statement(table(quorate(f"account statement {name} {sheet}"))) for name in ACCOUNTS},
        "turnover": get(f"/v1/ledgers/eur/turnover?{days}"),
        "turnover sheet": table(quorate(f"account turnover eur {sheet}")),
        "sums": get(f"/v1/ledgers/eur/sums?by=date&at={month.end}"),
        "sums sheet": table(quorate(f"account sum eur {at_end}")),
        "trial balance": get(f"/v1/ledgers/eur/trial-balance?by=date&at={month.end}"),
        "trial balance sheet": table(quorate(f"trial-balance eur {at_end}")),
        "opening": {row["id"]: int(row["balance"]["balance"]) for row in pages(f"/v1/accounts?ledger=eur&by=date&at={month.first}")},
    }


def add_up(amounts: Iterable[tuple[Any, int]]) -> Counter:
    sums = Counter()
    for key, amount in amounts:
        sums[key] += amount
    return sums


class ClosedMonth(unittest.TestCase):
    def assert_agreement(self, month: Month, found: Row) -> None:
        listed, turnover = found["list"], found["turnover"]
        self.assertEqual(found["list sheet"], listed)
        self.assertEqual(found["sql"], listed)
        self.assertEqual(found["statement sheet"], found["statement"])
        self.assertEqual({row["code"]: int(row["debits_posted"]) for row in turnover["codes"]}, add_up((row.code, row.cents) for row in listed))
        self.assertEqual(cents(found["turnover sheet"][0]["debits"]), sum(row.cents for row in listed))
        debits = sum(cents(row["debits"]) for row in found["trial balance sheet"])
        self.assertEqual(cents(found["sums sheet"][0]["debits"]), debits)
        sums, trial = found["sums"], found["trial balance"]
        self.assertEqual([int(sums["debits_posted"]), int(trial["summed"]["debits_posted"])], [debits, debits])
        self.assertEqual([report["final"] for report in (turnover, sums, trial)], [True] * 3)
        closing = {row["account"]: cents(row["balance"]) for row in found["trial balance sheet"]}
        for account in ACCOUNTS:
            balance = found["opening"][account]
            lines, changes = [("opening", month.first, balance)], Counter({month.first: balance})
            for row in sorted(listed, key=lambda row: row.date):
                if change := {row.credit_account: row.cents, row.debit_account: -row.cents}.get(account):
                    balance += change
                    changes[row.date] += change
                    lines.append((row.id, row.date, balance))
            self.assertEqual(found["statement"][account], [*lines, ("closing", month.end, balance)])
            self.assertEqual(closing[account], balance)
            self.assertEqual(add_up((date, amount) for date, name, amount in found["journal"] if name == account.removesuffix("@EUR")), changes)

    def assert_same_transfers(self, copy: Copy) -> None:
        columns = ["id", "date", "refunded", "refundable", "dispute"]
        copied = copy.rows(f"select {','.join(columns)} from quorate_transfers order by log_index, seq")
        self.assertEqual(copied, [{name: row.get(name, "") for name in columns} for row in pages("/v1/transfers?ledger=eur")])

    def test_its_figures_agree_and_never_change(self) -> None:
        business, copy, saved = Business(), Copy("early"), {}

        def check(event: str) -> None:
            for month, before in saved.items():
                for report, now in figures(month, copy).items():
                    self.assertEqual(now, before[report], f"the {report} from {month.first} after {event}, with the seed {SEED}")

        def close(month: Month) -> None:
            # The copy gets the transfers with the dates that the close replaces.
            copy.catch_up()
            quorate(f"ledger close eur --before {month.end} --time-zone {ZONE}")
            saved[month] = figures(month, copy)
            copy.catch_up()
            digests = copy.rows(f"select ledger, digest from quorate_digests where before = '{month.end}'")
            self.assertEqual(digests, [{"ledger": "eur", "digest": get("/v1/ledgers/eur/close")["digest"]}])
            self.assert_agreement(month, saved[month])
            self.assert_same_transfers(copy)

        business.work("2024-12-31", "2025-01-15", "2025-01-31", "2025-02-01")
        rents = [import_rent(date) for date in ("2024-12-05", "2025-01-05", "2025-02-05")]
        close(JANUARY)

        business.work("2025-02-02", "2025-02-10")
        for rent, amount in zip(rents, ("500.00", "500.00", "1.00"), strict=True):
            quorate(f"transfer refund {rent} --id {rent}.reversed --amount {amount}")
        quorate("account freeze rent@EUR --side both")
        check("further payments")

        business.work("2025-02-28")
        written = int(get("/v1/ledgers")["index"])
        quorate("history set --age 1s")
        wait_for("the period files", lambda: int(get("/v1/history")["closed_index"]) >= written)
        quorate("history set --age forever")
        check("archiving")

        open_ledger = f"/v1/transfers?ledger=usd&time_zone={ZONE}"
        self.assertEqual(pages(open_ledger)[0]["date"], "2024-12-31")
        NODE.kill()
        start_node(with_other_rules()).wait_for("/readyz")
        self.assertEqual(pages(open_ledger)[0]["date"], "2024-12-30", "the rules of the zone have not changed")
        business.work("2025-03-01")
        check("the change of the rules")

        close(FEBRUARY)
        NODE.kill()
        start_node(BINARY).wait_for("/readyz")
        business.work("2025-03-02")
        check("the next close, and the return of the rules")
        copy = Copy("late")
        check("a new copy")
        self.assert_same_transfers(copy)
        self.assertLessEqual({*business.ids, "change", "date_closed"}, set(business.outcomes))

        # The file of December has transfers with dates in January.
        Path(get("/v1/periods")["periods"][0]["path"]).unlink()
        wait_for("the gap", lambda: testbed.send(NODE.url, "GET", "/v1/transfers?ledger=eur", headers={"accept": "text/csv"})[0] == 410)
        self.assertEqual(quorate(f"journal export --ledger eur --from {JANUARY.first} --to {JANUARY.end}", status=1), "")


if __name__ == "__main__":
    testbed.main(sys.argv[4:])
