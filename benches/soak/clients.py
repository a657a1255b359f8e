"""The measurement of clients.sh: `clients.py FOLDER`. The folder has the clients in `earlier` and `present`."""

import json
import math
import random
import statistics
import subprocess
import sys
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from testbed import BINARY, Cluster, run  # type: ignore[import-not-found]

FOLDER = Path(sys.argv[1])
# The rounds, and the quantile of Student's distribution for an interval of 95 % from that many.
ROUNDS, STUDENT = 12, 2.2
# The command of each client, and the bound on its CPU time relative to the earlier one.
CLIENTS = {
    "Python": (["venv/bin/python", "client_load.py", "blocking"], 0.25),
    "Python, asyncio": (["venv/bin/python", "client_load.py", "asyncio"], 0.25),
    "TypeScript": (["node", "client_load.mjs"], 0.75),
}
BURST_CALLS = 5000


class Load(NamedTuple):
    callers: int
    #: The calls of each caller, one after the other.
    calls: int
    batch: int = 0
    timeout: float = 60


class Turn(NamedTuple):
    rate: float
    cpu_us: float
    failures: int


CROWD = Load(64, 16)
LOADS = {"alone": Load(1, 200), "64 in flight": CROWD, "batches of 1,000": Load(1, 2, 1000)}


def take_turn(process: subprocess.Popen[str], load: Load) -> Turn:
    assert process.stdin and process.stdout
    print(json.dumps(load._asdict()), file=process.stdin, flush=True)
    seconds, cpu_seconds, failures = json.loads(process.stdout.readline())
    transfers = load.callers * load.calls * (load.batch or 1)
    return Turn(transfers / seconds, cpu_seconds / transfers * 1e6, failures)


def node_rate(endpoint: str) -> float:
    """Returns the rate that the cluster reaches with the load generator of the program."""
    options = "--clients", CROWD.callers, "--ops", 2000, "--accounts", 2, "-o", "json"
    return float(json.loads(run(BINARY, "--endpoint", endpoint, "bench", "transfer", "--force", *options).stdout)["ops_per_s"])


def compare(name: str, load: str, present: list[Turn], earlier: list[Turn]) -> bool:
    logs = [math.log(new.cpu_us / old.cpu_us) for new, old in zip(present, earlier, strict=True)]
    margin = STUDENT * statistics.stdev(logs) / math.sqrt(ROUNDS)
    low, ratio, high = (math.exp(statistics.mean(logs) + side * margin) for side in (-1, 0, 1))
    bound = 1.1 if LOADS[load].batch else CLIENTS[name][1]
    holds = low <= bound and not any(turn.failures for turn in present + earlier)
    figures = "".join(
        f"{statistics.median(turn.rate for turn in turns):>10,.0f}{statistics.median(turn.cpu_us for turn in turns):>8,.0f}"
        for turns in (present, earlier)
    )
    verdict = "FAILED" if not holds else "ok" if high <= bound else "ok, but the interval contains the bound"
    print(f"{name:<17}{load:<18}{figures}   {ratio:.2f} ({low:.2f}-{high:.2f}), at most {bound}   {verdict}")
    return holds


def burst(name: str, process: subprocess.Popen[str]) -> bool:
    needed = BURST_CALLS / take_turn(process, Load(CROWD.callers, BURST_CALLS // CROWD.callers)).rate
    # Another timeout makes a new client, which has no connection and knows no account.
    failures = take_turn(process, Load(BURST_CALLS, 1, timeout=2 * needed)).failures
    print(f"{name}: {failures} of {BURST_CALLS:,} simultaneous calls fail with a timeout of {2 * needed:.1f} s   {'FAILED' if failures else 'ok'}")
    return not failures


def main() -> bool:
    with Cluster(3) as cluster, ExitStack() as stack:
        cluster.ask("POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        for account in "ab":
            cluster.ask("POST", "/v1/accounts", {"id": account, "ledger": "usd"})
        # Earlier clients stay at their first endpoint.
        leader = cluster.url(cluster.leader())
        endpoints = ",".join(sorted(cluster.urls, key=lambda url: url != leader))
        processes = {
            (name, version): stack.enter_context(
                subprocess.Popen([*command, endpoints], cwd=FOLDER / version, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            )
            for name, (command, _) in CLIENTS.items()
            for version in ("present", "earlier")
        }
        for (name, _), process in processes.items():
            # The compiler of Node.js needs thousands of calls to settle.
            take_turn(process, Load(CROWD.callers, 100 if name == "TypeScript" else 1))
        turns: dict[tuple[str, str, str], list[Turn]] = defaultdict(list)
        node_rates = []
        for _ in range(ROUNDS):
            node_rates.append(node_rate(leader))
            for load in LOADS:
                for name, version in random.sample(list(processes), len(processes)):
                    turns[name, load, version].append(take_turn(processes[name, version], LOADS[load]))
        print(f"{'':<35}{'per second':>10}{'CPU, us':>8}{'earlier':>10}{'CPU, us':>8}   CPU relative to the earlier client")
        verdicts = [compare(name, load, turns[name, load, "present"], turns[name, load, "earlier"]) for name in CLIENTS for load in LOADS]
        print(f"{'quorate bench':<17}{'64 in flight':<18}{statistics.median(node_rates):>10,.0f}")
        verdicts += [burst(name, processes[name, "present"]) for name in CLIENTS]
        return all(verdicts)


sys.exit(not main())
