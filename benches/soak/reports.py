"""The measurement of benches/soak/reports.sh: `reports.py BINARY PORT`."""

import copy
import json
import statistics
import sys
import tempfile
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection

from single_node import SingleNode

PORT = int(sys.argv[2])
FEW, MANY, FEBRUARY, CUSTOMERS, BATCH = 200_000, 2_000_000, 20_000, 1000, 5000
# The speed of a shared machine changes within a second, so the nodes take many short turns.
ROUNDS, ROUND_SECONDS, RATIO_MAX = 41, 0.025, 1.5
# Each list has fewer matches than a page, before and after the other transfers, so a scan would read them all.
RARE = 10
FILTERS = ["kind=hold", "kind=capture", "kind=void", "kind=refund", "forced=true", "author=support", "prefix=users:", "metadata.customer=ann"]
FILTERS += [f"status={status}" for status in ["held", "captured", "voided", "expired", "refused"]]
# It adds up all transfers, because a close says nothing about times of posting.
LONG_REPORT = "/v1/ledgers/usd/turnover?from=2000-01-01T00:00:00Z"
P99_RATIO_MAX = 3
TARGETS = [
    "ledgers/usd/trial-balance?by=date&at=2025-03-01",
    "ledgers/usd/trial-balance?by=date&at=2025-02-01",
    "ledgers/usd/turnover?by=date&from=2025-02-01&to=2025-03-01&prefix=c:",
    *(f"accounts?status={status}" for status in ["negative", "frozen", "closed"]),
    "transactions?sort=-created_at",
    "transactions?kind=transfer&status=posted",
    *(f"transactions?sort=-created_at&limit=200&{condition}" for condition in FILTERS),
    "transfers?prefix=users:",
    "transfers?prefix=c:",
    "transfers?author=support",
]


class Node(SingleNode):
    def post(self, *transfers: Mapping[str, object]) -> None:
        self.ask("/v1/transfers/batch?timeout=60s", {"transfers": transfers})

    def post_rare(self, tag: str) -> None:
        hold = {"kind": "hold", "debit_account": "bank", "credit_account": "users:ann", "amount": "0.05", "metadata": {"customer": "ann"}}
        for n in (f"{tag}{number}" for number in range(RARE)):
            self.post(*({**hold, "id": f"{n}-{end}"} for end in "abc"), {**hold, "id": f"{n}-d", "expires_in": "1ms"})
            self.post({"id": f"{n}-paid", "kind": "capture", "of": f"{n}-a"}, {"id": f"{n}-void", "kind": "void", "of": f"{n}-b"})
            self.post({"id": f"{n}-back", "kind": "refund", "of": f"{n}-paid", "force": True, "chargeback": False})
            try:
                self.post({**hold, "id": f"{n}-no", "debit_account": "nobody"})
            except OSError as error:
                assert "debit_account_not_found" in str(error), error

    def post_month(self, month: str, count: int) -> None:
        for first in range(0, count, BATCH):
            common = {"debit_account": "bank", "amount": "0.01", "metadata": {"date": f"{month}-{1 + first * 28 // count:02}"}}
            self.post(*({"id": f"{month}-{n}", "credit_account": f"c:{n % CUSTOMERS}", **common} for n in range(first, first + BATCH)))

    def fill(self, count: int) -> None:
        self.form()
        tokens = {}
        for name in ["shop", "support"]:
            tokens[name] = json.loads(self.ask("/v1/tokens", {"name": name, "scopes": ["admin"]}))["secret"]
            self.use_token(tokens[name])
        self.ask("/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        for account in ["bank", "users:ann", *(f"c:{number}" for number in range(CUSTOMERS)), "gone"]:
            self.ask("/v1/accounts", {"id": account, "ledger": "usd"})
        self.ask("/v1/accounts/gone", {"closed": True}, "PATCH")
        self.ask("/v1/accounts/gone/freeze", {"frozen": "both"}, "PUT")
        self.post_rare("early")
        self.use_token(tokens["shop"])
        self.post_month("2025-01", count)
        self.post_month("2025-02", FEBRUARY)
        self.use_token(tokens["support"])
        self.post_rare("late")
        start = time.monotonic()
        while not json.loads(self.ask("/v1/ledgers/usd/close", {"before": "2025-02-01", "time_zone": "UTC"}, "PUT"))["complete"]:
            pass
        print(f"the close of {count} transfers took {time.monotonic() - start:.1f} s")
        assert json.loads(self.ask(f"/v1/{TARGETS[0]}"))["summed"]["debits_posted"] == str(count + FEBRUARY)

    def cost(self, target: str) -> float:
        before, count = self.cpu_seconds(), 0
        while (used := self.cpu_seconds() - before) < ROUND_SECONDS:
            self.ask(f"/v1/{target}")
            count += 1
        return used / count


def compare(target: str, small: Node, large: Node) -> bool:
    # A short page would be cheap without doing the job.
    rows = [len(json.loads(node.ask(f"/v1/{target}")).get("data", "-")) for node in (small, large)]
    assert rows[0] == rows[1] > 0, (target, rows)
    rounds = [(small.cost(target), large.cost(target)) for _ in range(ROUNDS)]
    few, many = (float(statistics.median(costs)) for costs in zip(*rounds, strict=True))
    print(f"{few * 1000:8.2f} ms {many * 1000:8.2f} ms  ratio {many / few:.2f}  {target}", flush=True)
    return many <= RATIO_MAX * few


def compare_writes(node: Node) -> bool:
    """Posts single transfers beside a long report, and then as many alone."""

    def write() -> float:
        start = time.monotonic()
        node.ask("/v1/transfers", {"id": f"w{time.monotonic_ns()}", "debit_account": "bank", "credit_account": "c:0", "amount": "0.01"})
        return time.monotonic() - start

    other = copy.copy(node)
    other.connection = HTTPConnection(node.address, timeout=60)
    alone: list[float] = []
    beside: list[float] = []
    with ThreadPoolExecutor(1) as reader:
        for _ in range(ROUNDS):
            report = reader.submit(other.ask, LONG_REPORT)
            while not report.done():
                beside.append(write())
            report.result()
            alone += [write() for _ in range(len(beside) - len(alone))]
    quiet, busy = (statistics.quantiles(times, n=100)[-1] for times in (alone, beside))
    print(f"{quiet * 1000:8.2f} ms {busy * 1000:8.2f} ms  ratio {busy / quiet:.2f}  the p99 of {len(alone)} transfers, alone and beside a report")
    return busy <= P99_RATIO_MAX * quiet


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="quorate-reports.") as folder:
        small, large = Node(folder, PORT), Node(folder, PORT + 1)
        with small.running("--require-tokens"), large.running("--require-tokens"):
            small.fill(FEW)
            large.fill(MANY)
            verdicts = [compare(target, small, large) for target in TARGETS]
            verdicts.append(compare_writes(large))
    if not all(verdicts):
        sys.exit(f"FAILED: the ratio of a read is above {RATIO_MAX}, or that of the p99 above {P99_RATIO_MAX}")


if __name__ == "__main__":
    main()
