"""Clients that write until the power is cut, and the comparison of the books with all that was acknowledged to them."""

import json
import random
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection

from testbed import BINARY, NETWORK_ERRORS, PATIENCE, run, wait_for

# With such small limits, seconds have new segments of the log, purges, snapshots and period files, and a cut can hit each of them.
SMALL_LIMITS = [
    "--log-segment-bytes=256KiB",
    "--snapshot-log-bytes=1MiB",
    "--log-keep-bytes=0B",
    "--seal-journal-bytes=512KiB",
    "--cut-every=1s",
    "--disk-low-bytes=64MiB",
    "--disk-full-bytes=32MiB",
]


class Loss(AssertionError):
    """A cut has taken what it must not: acknowledged writes, or files without which a node cannot start."""


class Books:
    """Each round pays an account of its own, so that its comparison does not grow with the earlier rounds."""

    def __init__(self, urls: Sequence[str]) -> None:
        self.urls = urls
        # The acknowledged transfers of each round, as amounts by ids.
        self.rounds: list[dict[str, int]] = []

    def ask(self, *arguments: str) -> str:
        patience = [f"--timeout={PATIENCE}s", f"--attempt-timeout={PATIENCE // 4}s"]
        return str(run(BINARY, "--endpoint", ",".join(self.urls), *patience, *arguments).stdout)

    def open(self) -> None:
        self.ask("ledger", "create", "usd", "--asset", "USD", "--scale", "0", "--time-zone", "UTC")
        self.ask("account", "create", "bank", "--ledger", "usd")
        self.ask("history", "set", "--age", "2s")

    def count(self) -> int:
        return sum(map(len, self.rounds))

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Runs the clients of a new round. End the nodes inside the block, so that no acknowledgement comes from their next start."""
        payee = f"payee-{len(self.rounds)}"
        self.ask("account", "create", payee, "--ledger", "usd")
        self.rounds.append({})
        stop = threading.Event()

        def repeat(write: Callable[[str], None], pause: float) -> None:
            while not stop.wait(pause):
                with suppress(*NETWORK_ERRORS):
                    write(random.choice(self.urls))

        writes = [(lambda url: self._pay(url, payee, 1), 0.005)] * 2 + [(lambda url: self._pay(url, payee, 20), 0.1), (self._put, 0.1)]
        threads = [threading.Thread(target=repeat, args=write, daemon=True) for write in writes]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
        for thread in threads:
            thread.join()

    def _pay(self, url: str, payee: str, count: int) -> None:
        amounts = {random.randbytes(12).hex(): random.randrange(1, 9999) for _ in range(count)}
        sent = [{"id": name, "debit_account": "bank", "credit_account": payee, "amount": str(amount)} for name, amount in amounts.items()]
        if _send(url, "POST", "/v1/transfers/batch", json.dumps({"transfers": sent}).encode()).count(b'"created"') >= count:
            self.rounds[-1].update(amounts)

    def _put(self, url: str) -> None:
        """Fills the log, so that it is purged while a node is away."""
        _send(url, "PUT", "/v1/kv/filler", random.randbytes(100_000))

    def wait_for_transfers(self, count: int) -> None:
        """Waits until so many more are acknowledged. A slow machine may take any time, as long as it makes progress."""
        wanted = self.count() + count
        while (reached := self.count()) < wanted:
            wait_for("an acknowledged transfer", lambda reached=reached: self.count() > reached)

    def compare_round(self) -> None:
        payee = f"payee-{len(self.rounds) - 1}"
        found = self._compare(self.rounds[-1], "--account", payee)
        self._compare_balance(payee, sum(found.values()))

    def compare_all(self) -> None:
        found = self._compare({name: amount for amounts in self.rounds for name, amount in amounts.items()}, "--ledger", "usd")
        self._compare_balance("bank", -sum(found.values()))

    def _compare(self, acknowledged: dict[str, int], *selection: str) -> dict[str, int]:
        rows = map(json.loads, self.ask("transfer", "list", *selection, "--output", "jsonl").splitlines())
        found = {row["id"]: int(row["amount"]) for row in rows}
        if lost := sum(found.get(name) != amount for name, amount in acknowledged.items()):
            raise Loss(f"{lost} of {len(acknowledged)} acknowledged transfers are lost")
        return found

    def _compare_balance(self, account: str, expected: int) -> None:
        balance = int(json.loads(self.ask("account", "show", account, "--output", "json"))["balance"]["balance"])
        if balance != expected:
            raise Loss(f"{account} has {balance}, but its transfers add up to {expected}")


def _send(url: str, method: str, target: str, body: bytes) -> bytes:
    """A client that waits for a dead node writes nothing, so it gives up soon."""
    with closing(HTTPConnection(url.removeprefix("http://"), timeout=10)) as connection:
        connection.request(method, target, body, {"Content-Type": "application/json" if method == "POST" else "application/octet-stream"})
        response = connection.getresponse()
        content = response.read()
    if response.status >= 300:
        raise OSError(f"{response.status} {content!r}")
    return content
