"""The books and the data directories that are kept between runs. A run works on copies, so no job and no newer program changes them."""

import json
import shutil
import sys
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

from books import PARTS, Shape, write_books
from servers import PG_BIN, Node, Postgres, run, wait_until

SCHEMA = Path(__file__).with_name("schema.sql").read_text()
SUM_UP = """update accounts set debits = sums.debits, credits = sums.credits
    from (select account, sum(debit) as debits, sum(credit) as credits from movements group by 1) sums where account = id;"""
# Sums of the past are asked for the moment at which this part begins.
MIDDLE_PART = PARTS // 2


def kept(folder: Path, fill: Callable[[Path], None]) -> Path:
    """Fills the folder unless it exists. An interrupted run leaves none under this name."""
    if not folder.exists():
        print(f"bench: making {folder}", file=sys.stderr)
        partial = folder.with_name(f"{folder.name}.partial")
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir(parents=True)
        fill(partial)
        partial.rename(folder)
    return folder


def archive_all(node: Node) -> None:
    index = int(json.loads(node.ask("/v1/history", {"age": "1s"}, "PUT"))["index"])
    wait_until(lambda: int(json.loads(node.ask("/v1/history"))["closed_index"]) >= index - 1)
    node.ask("/v1/history", {"age": "forever"}, "PUT")


class Stock:
    def __init__(self, folder: Path, seed: int, size: int) -> None:
        self.folder, self.size, self.shape = folder / f"seed-{seed}-{size}", size, Shape.of(seed)
        self.books = kept(self.folder / "books", lambda books: write_books(books, seed, size))

    def create_ledgers(self, node: Node) -> None:
        for ledger in self.shape.ledgers:
            node.ask("/v1/ledgers", {"id": ledger, "asset": ledger.upper(), "scale": 2, "time_zone": "UTC"})

    def create_accounts(self, node: Node) -> None:
        self.create_ledgers(node)
        node.command("account", "batch", self.books / "accounts.csv")

    def post_part(self, node: Node, part: int) -> None:
        with (self.books / f"part-{part}.jsonl").open() as bodies:
            for body in bodies:
                node.post("/v1/transactions/batch", json.loads(body))

    def quorate(self, state: str) -> Path:
        """Returns a folder with the directory `data`, and with the time at which the middle part began in the file `middle`."""

        def fill(folder: Path) -> None:
            node, archived = Node(folder / "data"), self.shape.archived_parts if state == "archived" else 0
            with node.running("--cut-every", "1s"):
                node.form()
                # The books stay as they are, however long they are kept.
                node.ask("/v1/history", {"age": "forever"}, "PUT")
                self.create_accounts(node)
                for part in range(PARTS):
                    if part == MIDDLE_PART:
                        (folder / "middle").write_text(f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}")
                    self.post_part(node, part)
                    if part < archived:
                        archive_all(node)
                wait_until(lambda: len(json.loads(node.ask("/v1/periods"))["periods"]) >= archived)

        return kept(self.folder / state, fill)

    def load_script(self) -> str:
        """Returns the statements that fill the empty tables of `SCHEMA`."""
        return f"""\\copy accounts (id, ledger) from '{self.books}/accounts.csv' csv header
            \\copy transfers from '{self.books}/transfers.csv' csv
            {SUM_UP}"""

    def postgres(self) -> Path:
        def fill(folder: Path) -> None:
            server = Postgres(folder / "data")
            server.create()
            with server.running():
                server.execute(f"{SCHEMA}\n{self.load_script()}\nvacuum full accounts; vacuum (freeze, analyze);")
            # After a clean stop, the log would only make each copy larger.
            server.as_owner("pg_resetwal", server.data)

        version = run(PG_BIN / "postgres", "--version").split()[2].decode()
        return kept(self.folder / f"postgres-{version}", fill)
