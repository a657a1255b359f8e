"""The measurement of benches/soak/sums.sh: `sums.py BINARY PORT`."""

import json
import subprocess
import sys
import tempfile

from single_node import BINARY, SingleNode

PORT = int(sys.argv[2])
SELLERS, FEW, MANY = 1000, 10_000, 1_000_000
ROUNDS, ROUND_SECONDS, RATIO_MAX = 4, 0.3, 2


class Node(SingleNode):
    def fill(self, count: int) -> None:
        """Creates the sellers at even distances, while `quorate bench` creates the other accounts."""
        self.form()
        others = count - SELLERS
        command = [BINARY, "bench", "transfer-batch", "--accounts", str(others), "--clients", "1", "--ops", "1"]
        with subprocess.Popen(command, env=self.env, stdout=subprocess.DEVNULL) as bench:
            for number in range(SELLERS):
                self.wait_for(f"/v1/accounts/bench:{number * others // SELLERS:08}")
                self.ask("/v1/accounts", {"id": f"sellers:{number}", "ledger": "bench"})
        assert bench.returncode == 0, "quorate bench has failed"
        payment = {"debit_account": "bench:00000000", "amount": "0.01"}
        transfers = [{"id": f"pay{number}", "credit_account": f"sellers:{number}", **payment} for number in range(SELLERS)]
        self.ask("/v1/transfers/batch", {"transfers": transfers})

    def evict(self) -> None:
        """Changed accounts leave a full cache after an index flush, which the next write starts."""
        self.wait_for("/readyz")
        self.ask("/v1/accounts", {"id": "last", "ledger": "bench"})
        self.wait_for("/metrics", rb"\nquorate_seals_total [1-9]")

    def cost(self) -> float:
        before, count = self.cpu_seconds(), 0
        while (used := self.cpu_seconds() - before) < ROUND_SECONDS:
            sums = json.loads(self.ask("/v1/ledgers/bench/sums?prefix=sellers:"))
            assert sums["accounts"] == sums["balance"] == str(SELLERS), sums
            count += 1
        return used / count


def compare(label: str, small: Node, large: Node) -> bool:
    rounds = [(small.cost(), large.cost()) for _ in range(ROUNDS)]
    # Compactions after the filling can add to a round.
    few, many = (float(min(costs)) for costs in zip(*rounds, strict=True))
    print(f"{label}: {few * 1000:.2f} ms among {FEW}, {many * 1000:.2f} ms among {MANY}; ratio {many / few:.2f} (at most {RATIO_MAX})")
    return many <= RATIO_MAX * few


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="quorate-sums.") as folder:
        small, large = Node(folder, PORT), Node(folder, PORT + 1)
        with small.running(), large.running():
            small.fill(FEW)
            large.fill(MANY)
            holds = compare("accounts in memory", small, large)
        flags = ["--accounts-cache-bytes", "1KiB"]
        with small.running(*flags), large.running(*flags):
            small.evict()
            large.evict()
            holds &= compare("accounts in the tables", small, large)
    if not holds:
        sys.exit("FAILED: a ratio is beyond its bound")


if __name__ == "__main__":
    main()
