"""The measurement of benches/soak/payment-bytes.sh. The arguments are the program and a free port."""

import json
import random
import re
import subprocess
import sys
import tempfile
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from single_node import BINARY, SingleNode

PAYMENTS, ACCOUNTS, CLIENTS = 20_000, 2_000, 8
PORT = int(sys.argv[2])
GUIDE = Path(__file__).resolve().parents[2] / "docs/sizing.md"
# With frequent index flushes, nearly all rows of the indexes are on the disk, as in a large ledger.
FLAGS = ["--require-tokens", "--seal-journal-bytes", "256KiB", "--cut-every", "1s"]


def new_id(dice: random.Random) -> str:
    return str(uuid.UUID(int=dice.getrandbits(128), version=4))


def pay(node: SingleNode, accounts: list[str], seed: int) -> None:
    # Each thread needs its own connection.
    client = SingleNode("", PORT)
    client.headers = node.headers
    dice = random.Random(seed)
    for _ in range(PAYMENTS // CLIENTS):
        hold, (payer, payee) = new_id(dice), dice.sample(accounts, 2)
        metadata = {"order": new_id(dice), "customer": new_id(dice), "channel": "web"}
        client.ask("/v1/transfers", {
            "id": hold, "kind": "hold", "debit_account": payer, "credit_account": payee, "amount_minor": str(dice.randrange(1_000, 100_000)),
            "expires_in": "7d", "metadata": metadata,
        })
        capture = {"kind": "capture", "of": hold, "fee": {"account": "fees", "share": "3%"}}
        client.ask("/v1/transactions", {"id": new_id(dice), "postings": [capture]})


def size(node: SingleNode, pattern: str) -> int:
    return sum(path.stat().st_size for path in Path(node.folder).glob(pattern))


@contextmanager
def ready(node: SingleNode) -> Iterator[None]:
    """Runs the node. Its clean stop writes all rows to the tables."""
    with node.running(*FLAGS):
        node.wait_for("/readyz")
        yield


def archive(node: SingleNode) -> None:
    token = node.headers["Authorization"].removeprefix("Bearer ")
    env = {**node.env, "QUORATE_TOKEN": token}
    subprocess.run([BINARY, "history", "set", "--age", "1s"], env=env, check=True, capture_output=True)

    def archived() -> int:
        listed = subprocess.run([BINARY, "period", "list", "-o", "json"], env=env, check=True, capture_output=True).stdout
        return sum(int(period["transfers"]) for period in json.loads(listed))

    while archived() < 3 * PAYMENTS:
        node.wait_for("/readyz")
    node.wait_for("/metrics", rb"\nquorate_history_backlog_bytes 0\n")


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="quorate-payment-bytes.") as folder:
        node, tables = SingleNode(folder, PORT), "state/**/*.sst"
        with node.running(*FLAGS):
            node.form()
            node.ask("/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
            dice = random.Random("accounts")
            accounts = [new_id(dice) for _ in range(ACCOUNTS)]
            for account in [*accounts, "fees"]:
                node.ask("/v1/accounts", {"id": account, "ledger": "usd"})
        empty = size(node, tables)
        with ready(node), ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(lambda seed: pay(node, accounts, seed), range(CLIENTS)))
        recent = size(node, tables)
        with ready(node):
            archive(node)
        figures = {
            "An account": empty / ACCOUNTS,
            "A payment, before archiving": (recent - empty) / PAYMENTS,
            "A payment, after archiving": (size(node, tables) - empty) / PAYMENTS,
            "A payment in a period file": size(node, "periods/*/*") / PAYMENTS,
        }
    exceeded = False
    for name, measured in figures.items():
        stated = re.search(rf"^\| {name} \| ([\d,]+) \|", GUIDE.read_text(), re.MULTILINE)
        bound = int(stated[1].replace(",", "")) if stated else 0
        exceeded |= not 0 < measured <= bound
        print(f"{name}: {measured:.0f} bytes (at most {bound})")
    sys.exit(exceeded)


main()
