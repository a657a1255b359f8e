"""The cost of adjustments beside that of holds: `adjustments.py BINARY PORT`. benches/soak/adjustments.sh runs it."""

import statistics
import sys
import tempfile
import uuid

from single_node import SingleNode

CARDS, ROUNDS = 1000, 21
# For each size of a request: the steps in a turn, and how many holds an adjustment may cost.
SIZES = {1: (100, 1.15), 1000: (2000, 1.5)}


def post(node: SingleNode, steps: list[dict[str, str]], size: int) -> float:
    """Returns the CPU seconds for each of the steps."""
    steps = [{"id": str(uuid.uuid4()), "expires_in": "7d"} | step for step in steps]
    before = node.cpu_seconds()
    for first in range(0, len(steps), size):
        if size == 1:
            node.ask("/v1/transfers", steps[first])
        else:
            node.ask("/v1/transfers/batch", {"transfers": steps[first : first + size]})
    return (node.cpu_seconds() - before) / len(steps)


def measure(node: SingleNode, count: int, size: int) -> list[float]:
    """Returns the costs of a hold, and of two adjustments of it."""
    ids = [str(uuid.uuid4()) for _ in range(count)]
    terms = {"kind": "hold", "credit_account": "network", "amount": "50.00"}
    holds = [{"id": id, "debit_account": f"card:{number % CARDS}"} | terms for number, id in enumerate(ids)]
    changes = [[{"kind": "adjust", "of": id, "change": change} for id in ids] for change in ("20.00", "-10.00")]
    return [post(node, steps, size) for steps in (holds, *changes)]


def main() -> None:
    has_failed = False
    with tempfile.TemporaryDirectory() as folder, (node := SingleNode(folder, int(sys.argv[2]))).running():
        node.form()
        node.ask("/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        node.ask("/v1/accounts", {"id": "network", "ledger": "usd"})
        for number in range(CARDS):
            node.ask("/v1/accounts", {"id": f"card:{number}", "ledger": "usd", "credit_limit": "100000.00"})
        for size, (count, bound) in SIZES.items():
            rounds = [measure(node, count, size) for _ in range(ROUNDS)]
            hold = statistics.median(costs[0] for costs in rounds)
            first, later = (statistics.median(costs[which] / costs[0] for costs in rounds) for which in (1, 2))
            is_within = max(first, later) <= bound
            has_failed |= not is_within
            verdict = "ok" if is_within else f"FAILED: the bound is {bound}"
            costs = f"a hold takes {hold * 1e6:.1f} us, its first adjustment {first:.2f} times that, and a later one {later:.2f}"
            print(f"{size} in a request: {costs}: {verdict}")
    sys.exit(has_failed)


main()
