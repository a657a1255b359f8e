"""Generates the books of a marketplace from a seed: as requests for Quorate, and as the same rows for PostgreSQL."""

import csv
import json
import random
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

Json = dict[str, Any]

FIRST_DAY, DAYS = date(2025, 1, 1), 304
# The books are posted in this many parts, of about a month each.
PARTS = 10
BATCH_POSTINGS = 1000
# The jobs ask about the first ledger, which has the most transfers.
LEDGERS = ["usd", "eur", "gbp", "chf"]
HOT = "usd:bank"


@dataclass(frozen=True)
class Shape:
    """The properties that the seed varies. They are the same for both sizes. A share is one of the transactions."""

    ledgers: list[str]
    postings_per_account: int
    hot_share: float
    hold_share: float
    fee_share: float
    refund_share: float
    late_share: float
    late_days_max: int
    archived_parts: int

    @staticmethod
    def of(seed: int) -> "Shape":
        pick = random.Random(seed)
        return Shape(
            ledgers=LEDGERS[: pick.randint(2, 4)],
            postings_per_account=pick.randint(7, 13),
            hot_share=pick.randint(20, 40) / 100,
            hold_share=pick.randint(4, 12) / 100,
            fee_share=pick.randint(5, 20) / 100,
            refund_share=pick.randint(1, 4) / 100,
            late_share=pick.choice([0.001, 0.01, 0.05]),
            late_days_max=pick.choice([3, 30, 200]),
            archived_parts=pick.randint(7, 9),
        )


class Posting(NamedTuple):
    kind: str
    status: str
    debit: str
    credit: str
    amount: int
    code: int
    of: str | None = None


class Transaction(NamedTuple):
    id: str
    ledger: str
    #: The one posting that the client sends. The node derives a second one from a fee.
    request: Json
    postings: list[Posting]


class Marketplace:
    """An endless source of transactions, of which none is refused."""

    def __init__(self, seed: int, size: int) -> None:
        self.pick, self.shape = random.Random(f"{seed} {size}"), Shape.of(seed)
        self.weights = [3**-number for number in range(len(self.shape.ledgers))]
        self.accounts: dict[str, list[str]] = {}
        for ledger, weight in zip(self.shape.ledgers, self.weights, strict=True):
            count = int(size / self.shape.postings_per_account * weight / sum(self.weights))
            people = [f"{ledger}:{'users' if number % 5 else 'sellers'}:{number}" for number in range(count)]
            self.accounts[ledger] = [f"{ledger}:bank", f"{ledger}:fees", *people]
        #: The captures, voids and refunds that are still to come.
        self.steps: list[Transaction] = []

    def new_id(self) -> str:
        return str(uuid.UUID(int=self.pick.getrandbits(128), version=4))

    def payment(self) -> Transaction:
        pick, shape, id = self.pick, self.shape, self.new_id()
        [ledger] = pick.choices(shape.ledgers, self.weights)
        accounts = self.accounts[ledger]
        parties = [accounts[number] for number in pick.sample(range(2, len(accounts)), 2)]
        if pick.random() < shape.hot_share:
            parties[pick.randrange(2)] = accounts[0]
        first = Posting("transfer", "posted", parties[0], parties[1], pick.randint(100, 50_000), pick.randint(1, 5))
        request: Json = {"debit_account": first.debit, "credit_account": first.credit, "amount_minor": str(first.amount), "code": first.code}
        if pick.random() < shape.hold_share:
            [status] = pick.choices(["captured", "voided", "held"], [8, 1, 1])
            if status != "held":
                kind = "capture" if status == "captured" else "void"
                self.add_step(id, ledger, [first._replace(kind=kind, status="posted" if kind == "capture" else status, of=id)])
            return Transaction(id, ledger, {**request, "kind": "hold"}, [first._replace(kind="hold", status=status)])
        postings = [first]
        if pick.random() < shape.fee_share:
            postings.append(Posting("transfer", "posted", first.credit, accounts[1], first.amount // 30, 0))
            request["fee"] = {"account": accounts[1], "amount_minor": str(postings[1].amount)}
        if pick.random() < shape.refund_share:
            self.add_step(id, ledger, [paid._replace(kind="refund", debit=paid.credit, credit=paid.debit, of=id) for paid in postings])
        return Transaction(id, ledger, request, postings)

    def add_step(self, of: str, ledger: str, postings: list[Posting]) -> None:
        self.steps.append(Transaction(self.new_id(), ledger, {"kind": postings[0].kind, "of": of}, postings))

    def batches(self, count: int) -> Iterator[list[Transaction]]:
        for number in range(count):
            # A step needs a later request than its payment. The last batch has all that are left.
            self.pick.shuffle(self.steps)
            due = len(self.steps) if number == count - 1 else len(self.steps) // 3
            batch, self.steps = self.steps[:due], self.steps[due:]
            postings = sum(len(step.postings) for step in batch)
            while postings < BATCH_POSTINGS and number < count - 1:
                batch.append(self.payment())
                postings += len(batch[-1].postings)
            self.pick.shuffle(batch)
            yield batch

    def date_of(self, progress: float) -> date:
        late = self.pick.randint(1, self.shape.late_days_max) if self.pick.random() < self.shape.late_share else 0
        return FIRST_DAY + timedelta(max(0, int(progress * DAYS) - late))


def start_of_part(part: int) -> datetime:
    """Returns the time of posting in the rows for PostgreSQL. A node sets its own."""
    return datetime(2025, 1, 1, tzinfo=UTC) + timedelta(days=30 * part)


def write_books(folder: Path, seed: int, size: int) -> None:
    """Writes `accounts.csv`, `transfers.csv` for PostgreSQL, and for each part a file with the body of a batch in each line."""
    market, count, seq = Marketplace(seed, size), size // BATCH_POSTINGS + 1, 0
    (folder / "accounts.csv").write_text("id,ledger\n" + "".join(f"{id},{ledger}\n" for ledger, ids in market.accounts.items() for id in ids))
    with (folder / "transfers.csv").open("w", newline="") as file:
        rows = csv.writer(file, lineterminator="\n")
        for number, batch in enumerate(market.batches(count)):
            part, requests = number * PARTS // count, []
            for done, transaction in enumerate(batch):
                metadata = {"date": str(market.date_of((number + done / len(batch)) / count)), "order": f"o{seq}"}
                requests.append({"id": transaction.id, "metadata": metadata, "postings": [transaction.request]})
                for place, posting in enumerate(transaction.postings, 1):
                    id, posted_at = transaction.id + (f"/{place}" if place > 1 else ""), start_of_part(part) + timedelta(milliseconds=seq)
                    rows.writerow([seq, id, transaction.ledger, *posting, metadata["date"], posted_at, json.dumps(metadata)])
                    seq += 1
            with (folder / f"part-{part}.jsonl").open("a") as bodies:
                print(json.dumps({"transactions": requests}), file=bodies)
