"""Sends each printed amount back through each door: it must mean the same, or be refused. check.py runs this test.

Each example is a ledger in which every amount is the same number of minor units, so all that is printed about it has a known meaning.
ROUND_TRIP_SEED chooses other random amounts.
"""

import csv
import io
import json
import os
import random
import re
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from support import HERE, NUMBERS, PYTHON, Driver, Failure, Remote
from testbed import BINARY, PATIENCE, ROOT, Cluster, request, run, send, wait_for

sys.path.append(str(ROOT / "tests/postgres"))
import server

Row = dict[str, Any]
Door = Callable[[Row], None]
Doors = dict[str, Door]
SEED = int(os.environ.get("ROUND_TRIP_SEED", "1"))
SCALES = (0, 2, 3, 18)
AMOUNTS = (12, 1200, 1500, 2**53 + 1)
AMOUNT_FIELD = re.compile(r"(.*[._])?(amount|balance|display|available|spendable|credit_limit|remaining|refundable|posted|pending)|debit|credit")
NUMBER = re.compile(r"[0-9][0-9,.]*")
POSTGRES, RECIPES = os.environ["POSTGRES"], os.environ["RECIPES"]
JSON_LINES, CSV = "application/x-ndjson", "text/csv"


def json_lines(text: str) -> list[Row]:
    return [json.loads(line) for line in text.splitlines()]


def csv_rows(text: str) -> list[Row]:
    return list(csv.DictReader(io.StringIO(text.removeprefix("\ufeff"))))


def to_csv(*rows: Row) -> str:
    text = io.StringIO()
    csv.writer(text).writerows([rows[0], *(row.values() for row in rows)])
    return text.getvalue()


def leaves(value: object, name: str = "") -> Iterator[tuple[str, object]]:
    if isinstance(value, dict):
        for inner, member in value.items():
            yield from leaves(member, inner)
    elif isinstance(value, list):
        for member in value:
            yield from leaves(member, name)
    else:
        yield name, value


def objects(value: object) -> Iterator[Row]:
    if isinstance(value, dict):
        yield value
    for member in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from objects(member)


@dataclass
class Example:
    """A ledger with one transfer, one hold and one credit limit of `units`, and what was printed about it."""

    id: str
    scale: int
    units: int
    #: Each spelling of the amount, with the first place that has printed it.
    spellings: dict[str, str] = field(default_factory=dict)
    #: The whole rows of the transfer, by their places.
    json_rows: dict[str, Row] = field(default_factory=dict)
    csv_rows: dict[str, Row] = field(default_factory=dict)

    @property
    def decimal(self) -> str:
        digits = str(self.units).zfill(self.scale + 1)
        return f"{digits[: -self.scale]}.{digits[-self.scale :]}" if self.scale else digits

    def note(self, place: str, printed: object) -> None:
        """Keeps the fields that have the name of an amount, or its digits."""
        found = 0
        for name, value in leaves(printed):
            text = value.removeprefix("-") if isinstance(value, str) else ""
            digits = re.sub("[,.]", "", text).lstrip("0")
            if NUMBER.fullmatch(text) and digits and (AMOUNT_FIELD.fullmatch(name) or digits == str(self.units)):
                self.spellings.setdefault(text, f"{name} of {place}")
                found += 1
        assert found, f"{place} has no amount: {printed}"

    def note_rows(self, place: str, printed: object, rows: dict[str, Row]) -> None:
        self.note(place, printed)
        for row in objects(printed):
            if row.get("id") == self.id and "debit_account" in row:
                rows[place] = row


class RoundTrip(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.url = cls.enterClassContext(Cluster(1)).urls[0]
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.pool = cls.enterClassContext(ThreadPoolExecutor(4))
        commands = {"Python": [PYTHON, HERE / "driver.py", "blocking"], "TypeScript": ["node", "driver.mjs"]}
        if RECIPES:
            commands["Rust"] = [Path(RECIPES).parent / "client-driver"]
        cls.clients = {}
        for name, command in commands.items():
            driver = Driver(command)
            cls.addClassCleanup(driver.stop)
            cls.clients[name] = Remote(driver).connect(cls.url, timeout=PATIENCE // 2)
        chance = random.Random(SEED)
        pairs = [(scale, units) for scale in SCALES for units in (*AMOUNTS, chance.randrange(1, 10**6) * 10 ** chance.randrange(scale + 3))]
        cls.examples = [Example(f"x{chr(ord('a') + place)}", *pair) for place, pair in enumerate(pairs)]
        for step in (cls.book, cls.print_by_api, cls.print_by_clients, cls.print_by_command):
            list(cls.pool.map(step, cls.examples))
        cls.print_books()
        if POSTGRES:
            cls.print_by_sql()

    @classmethod
    def ask(cls, method: str, path: str, body: Row | None = None, accept: str = "application/json") -> str:
        return request(cls.url, method, f"/v1/{path}", body, {"accept": accept}).decode()

    @classmethod
    def command(cls, *words: object) -> list[str]:
        return [BINARY, "--endpoint", cls.url, "--timeout", f"{PATIENCE}s", *map(str, words)]

    @classmethod
    def book(cls, example: Example) -> None:
        id, amount = example.id, example.decimal
        cls.ask("POST", "ledgers", {"id": id, "asset": "X", "scale": example.scale, "time_zone": "UTC"})
        for name in ("payer", "payee", "guest", "hotel"):
            cls.ask("POST", "accounts", {"id": f"{id}:{name}", "ledger": id})
        hold = {"kind": "hold", "debit_account": f"{id}:guest", "credit_account": f"{id}:hotel", "amount": amount}
        for path, body in [
            ("accounts", {"id": f"{id}:card", "ledger": id, "credit_limit": amount}),
            ("transactions", {"id": f"{id}-hold", "postings": [hold]}),
            ("transfers", {"id": id, "debit_account": f"{id}:payer", "credit_account": f"{id}:payee", "amount": amount}),
        ]:
            example.note_rows(f"the response of POST {path}", json.loads(cls.ask("POST", path, body)), example.json_rows)

    @classmethod
    def print_by_api(cls, example: Example) -> None:
        id = example.id
        reports = [f"accounts/{id}:payee/statement", f"ledgers/{id}/sums?prefix={id}:", f"ledgers/{id}/turnover?prefix={id}:"]
        lists = [f"transfers?ledger={id}", f"accounts?ledger={id}"]
        reads = [
            f"transfers/{id}", f"transfers/{id}-hold", f"transfers/{id}/steps", f"transfers/{id}/history", f"transactions/{id}",
            f"transactions?ledger={id}", f"accounts/{id}:payee", f"ledgers/{id}", f"ledgers/{id}/trial-balance", f"feed?ledger={id}&since=0",
        ]
        for path in (*reads, *reports, *lists):
            # A fact has only some fields of its transfer, so it is no row.
            example.note_rows(f"GET {path}", json.loads(cls.ask("GET", path)), {} if "history" in path else example.json_rows)
        for path in (reports[0], lists[0]):
            example.note_rows(f"{path} in JSON Lines", json_lines(cls.ask("GET", path, accept=JSON_LINES)), example.json_rows)
        for path in (reports[0], lists[0], *(f"{path}&layout=spreadsheet" for path in (*reports[1:], *lists))):
            example.note_rows(f"{path} in CSV", csv_rows(cls.ask("GET", path, accept=CSV)), example.csv_rows)

    @classmethod
    def print_by_clients(cls, example: Example) -> None:
        id = example.id
        for name in ("Python", "TypeScript"):
            client = cls.clients[name]
            feed = client.feed(ledger=id, since="0")
            event = next(event for event in feed if event["kind"] == "transfer")
            feed.stop()
            results = [
                event, client.get_transfer(id), client.get_transfer(f"{id}-hold"), list(client.accounts(ledger=id)), client.get_ledger(id),
                list(client.statement(f"{id}:payee")), client.sums(id, f"{id}:payee"), client.trial_balance(id), list(client.payment_history(id)),
            ]
            example.note(f"a result in {name}", results)

    @classmethod
    def print_by_command(cls, example: Example) -> None:
        id = example.id
        for words in (f"transfer list --ledger {id}", f"account list --ledger {id}", f"account statement {id}:payee"):
            for output, read, rows in [
                ("table", str.split, {}), ("jsonl", json_lines, example.json_rows),
                ("csv", csv_rows, example.csv_rows), ("spreadsheet", csv_rows, example.csv_rows),
            ]:
                example.note_rows(f"{words} -o {output}", read(run(*cls.command(*words.split(), "-o", output)).stdout), rows)

    @classmethod
    def print_books(cls) -> None:
        run(*cls.command("books", "export", cls.folder / "books"))
        rows = [row for name in ("accounts", "transfers") for row in json_lines((cls.folder / f"books/{name}.jsonl").read_text())]
        for example in cls.examples:
            example.note_rows("books export", [row for row in rows if row["id"].startswith(example.id)], example.json_rows)

    @classmethod
    def print_by_sql(cls) -> None:
        folder = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
        env = server.environment(POSTGRES, folder)
        server.start(folder, env)
        psql = ["psql", "--quiet", "--no-align", "--tuples-only", "--set=ON_ERROR_STOP=1"]

        def select(query: str, *options: str) -> str:
            return run(*psql, *options, "--command", query, env=env).stdout

        run(*psql, input=run(*cls.command("feed", "--schema")).stdout, env=env)
        with subprocess.Popen(cls.command("feed", "--sql", "--since", "0"), stdout=subprocess.PIPE) as feed:
            with subprocess.Popen(psql, stdin=feed.stdout, stdout=subprocess.DEVNULL, env=env):
                try:
                    wait_for("the copy", lambda: int(select("select count(*) from quorate_postings")) == 2 * len(cls.examples))
                finally:
                    feed.kill()
        for table in ("transfers", "postings", "holds", "accounts", "balances"):
            rows = csv_rows(select(f"select * from quorate_{table}", "--csv", "--pset=tuples_only=off"))
            for example in cls.examples:
                example.note_rows(f"quorate_{table}", [row for row in rows if row["ledger"] == example.id], example.csv_rows)

    def post(self, path: str, body: str, media: str = "application/json") -> None:
        status, _, content = send(self.url, "POST", f"/v1/{path}", body.encode(), {"content-type": media})
        self.assertIn(status, (200, 201, 400), content)

    def call(self, *words: object, text: str = "") -> None:
        done = subprocess.run(self.command(*words), input=text, capture_output=True, text=True, timeout=2 * PATIENCE, check=False)
        self.assertIn(done.returncode, (0, 2), done.stderr)

    def import_books(self, ledger: str, balance: str, ending: str, row: Row) -> None:
        folder = self.folder / row["id"]
        folder.mkdir()
        payer, payee = f"{row['id']}:payer", f"{row['id']}:payee"
        accounts = [{"id": id, "ledger": ledger, "balance": own} for id, own in ((payer, f"-{balance}"), (payee, balance))]
        (folder / "accounts.csv").write_text(to_csv(*accounts))
        row = {**row, "debit_account": payer, "credit_account": payee} | ({} if {"date", "created_at"} & row.keys() else {"date": "2026-01-31"})
        (folder / f"transfers.{ending}").write_text(to_csv(row) if ending == "csv" else json.dumps(row))
        self.call("books", "import", folder)

    def pay(self, client: Remote, row: Row, wrap: Callable[[str], object] = str) -> None:
        try:
            client.transfer(row["id"], row["debit_account"], row["credit_account"], wrap(row["amount"]))
        except Failure as failure:
            self.assertIn(failure.error, ("Invalid", "Refused"), failure.message)

    def json_doors(self, dump: Callable[[Row], str] = json.dumps) -> Doors:
        def transaction(row: Row) -> str:
            return dump({"id": row["id"], "postings": [{name: value for name, value in row.items() if name != "id"}]})

        return {
            "a transfer": lambda row: self.post("transfers", dump(row)),
            "a transaction": lambda row: self.post("transactions", transaction(row)),
            "a batch": lambda row: self.post("transfers/batch", dump({"transfers": [row]})),
            "an upload of JSON Lines": lambda row: self.post("transfers/batch", dump(row) + "\n", JSON_LINES),
            "transfer batch with JSON Lines": lambda row: self.call("transfer", "batch", "-", text=dump(row) + "\n"),
        }

    def csv_doors(self) -> Doors:
        return {
            "an upload of CSV": lambda row: self.post("transfers/batch", to_csv(row), CSV),
            "transfer batch with CSV": lambda row: self.call("transfer", "batch", "-", text=to_csv(row)),
        }

    def moved(self, door: Door, row: Row) -> int | None:
        """Sends the row under a new id. Returns the minor units that have moved, or None if it was refused."""
        id = f"back{next(NUMBERS)}"
        door({**row, "id": id})
        status, _, body = send(self.url, "GET", f"/v1/transfers/{id}")
        return None if status == 404 else int(json.loads(body)["amount"])

    def check(self, trials: list[tuple[Example, str, Door, Row, bool]]) -> None:
        """Each trial has its example, its description, its door, its row, and whether it must be accepted."""
        results = self.pool.map(lambda trial: self.moved(*trial[2:4]), trials)
        wrong = [
            f"{example.decimal} at scale {example.scale}: {what} " + ("is refused" if units is None else f"moves {units} minor units")
            for (example, what, _, _, is_required), units in zip(trials, results, strict=True)
            if units != example.units and (is_required or units is not None)
        ]
        if wrong:
            self.fail(f"with seed {SEED}:\n" + "\n".join(wrong))

    def send_amounts(self, doors_for: Callable[[Example, str], Doors], required_scales: tuple[int, ...] = SCALES) -> None:
        """At the `required_scales`, the spelling of `decimal_amount` must be accepted."""
        self.check([
            (
                example, f"{text}, the {place}, in {name}", door,
                {"id": "", "debit_account": f"{example.id}:payer", "credit_account": f"{example.id}:payee", "amount": text},
                example.scale in required_scales and text == example.decimal,
            )
            for example in self.examples for text, place in example.spellings.items() for name, door in doors_for(example, text).items()
        ])

    def test_a_printed_transfer_has_its_amount_in_both_units(self) -> None:
        for example in self.examples:
            self.assertLessEqual({example.decimal, str(example.units)}, example.spellings.keys())
            for place, row in {**example.json_rows, **example.csv_rows}.items():
                if row["amount"] != example.decimal:
                    self.assertEqual((row["amount"], row.get("decimal_amount")), (str(example.units), example.decimal), place)

    def test_a_printed_amount_means_the_same_at_each_door_or_is_refused(self) -> None:
        def send_by_command(row: Row) -> None:
            accounts = "--debit", row["debit_account"], "--credit", row["credit_account"]
            self.call("transfer", "send", "--id", row["id"], *accounts, "--amount", row["amount"])

        self.send_amounts(lambda example, text: {
            **self.json_doors(), **self.csv_doors(), "transfer send": send_by_command,
            **{f"books import with {ending}": partial(self.import_books, example.id, text, ending) for ending in ("csv", "jsonl")},
            **{name: partial(self.pay, self.clients[name]) for name in ("Python", "TypeScript")},
            # A driver for SQL returns each column of numbers in this form.
            **({} if "," in text else {"a Decimal": partial(self.pay, self.clients["Python"], wrap=lambda text: {"decimal": text})}),
        })

    def test_a_printed_amount_as_a_number_of_json_means_the_same_or_is_refused(self) -> None:
        def dump(body: Row) -> str:
            return re.sub(r'("amount": )"([0-9.]+)"', r"\1\2", json.dumps(body))

        self.send_amounts(lambda *_: self.json_doors(dump), required_scales=())

    @unittest.skipUnless(RECIPES, "the driver for Rust is not compiled; set QUORATE_RECIPES")
    def test_a_printed_amount_means_the_same_in_rust_or_is_refused(self) -> None:
        # An amount is parsed before its ledger is known, so it always needs a point.
        self.send_amounts(lambda *_: {"Rust": partial(self.pay, self.clients["Rust"])}, required_scales=SCALES[1:])

    def test_a_printed_row_can_be_sent_back(self) -> None:
        trials = []
        for example in (example for example in self.examples if example.units == 1500):
            for rows, doors, ending in [(example.json_rows, self.json_doors(), "jsonl"), (example.csv_rows, self.csv_doors(), "csv")]:
                doors["books import"] = partial(self.import_books, example.id, example.decimal, ending)
                # Many places print the same row.
                distinct = {json.dumps(row, sort_keys=True): (place, row) for place, row in rows.items()}
                for place, row in distinct.values():
                    trials += [(example, f"the row of {place} in {name}", door, row, is_taken(place, name)) for name, door in doors.items()]
        self.check(trials)

    @unittest.skipUnless(POSTGRES, "PostgreSQL cannot be installed (Debian: postgresql)")
    def test_the_copy_in_sql_is_among_the_printed_rows(self) -> None:
        self.assertTrue(all("quorate_transfers" in example.csv_rows for example in self.examples))


def is_taken(place: str, door: str) -> bool:
    """Tells whether a door must accept the whole rows of a place. Books and the copy in SQL have columns of their own."""
    if place == "books export" or door == "books import":
        return (place, door) == ("books export", "books import")
    return door != "a transaction" and not place.startswith("quorate_") and "spreadsheet" not in place
