"""The measurement of clients.sh: `clients.py FOLDER POSTGRES-PORT POSTGRES-PIDS`. The folder has the clients in `earlier` and `present`."""

import itertools
import json
import math
import os
import random
import statistics
import subprocess
import sys
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path
from subprocess import PIPE
from typing import NamedTuple

from meter import seconds_of
from testbed import BINARY, Cluster, run  # type: ignore[import-not-found]

FOLDER, POSTGRES_URL = Path(sys.argv[1]), f"postgresql://postgres@127.0.0.1:{sys.argv[2]}"
POSTGRES_PIDS = list(map(int, sys.argv[3].split()))
# The rounds, and the quantile of Student's distribution for an interval of 95 % from that many.
ROUNDS, STUDENT = 12, 2.2
# The command of each client, and how many times the calls per CPU second of the earlier one it must make with 64 in flight.
CLIENTS = {
    "Python": (["venv/bin/python", "client_load.py", "blocking"], 2),
    "Python, asyncio": (["venv/bin/python", "client_load.py", "asyncio"], 3),
    "TypeScript": (["node", "client_load.mjs"], 3),
}
BURST_CALLS, ACCOUNTS = 5000, 1000


class Load(NamedTuple):
    callers: int
    #: The calls of each caller, one after the other.
    calls: int
    batch: int = 0
    timeout: float = 60


class Turn(NamedTuple):
    rate: float
    client_us: float
    servers_us: float
    failures: int

    @property
    def per_cpu_second(self) -> float:
        return 1e6 / (self.client_us + self.servers_us)


class Sender(NamedTuple):
    process: subprocess.Popen[str]
    servers: list[int]


CROWD = Load(64, 64)
LOADS = {"alone": Load(1, 200), "64 in flight": CROWD, "batches of 1,000": Load(1, 5, 1000)}
# The share of the rate of the earlier client.
RATIOS_MIN = {"alone": 0.95, "batches of 1,000": 0.9}


def take_turn(sender: Sender, load: Load) -> Turn:
    process, before = sender.process, sum(map(seconds_of, sender.servers))
    assert process.stdin and process.stdout
    print(json.dumps(load._asdict()), file=process.stdin, flush=True)
    seconds, cpu_seconds, failures = json.loads(process.stdout.readline())
    used, transfers = sum(map(seconds_of, sender.servers)) - before, load.callers * load.calls * (load.batch or 1)
    return Turn(transfers / seconds, cpu_seconds / transfers * 1e6, used / transfers * 1e6, failures)


def node_rate(endpoint: str) -> float:
    """Returns the rate that the cluster reaches with the load generator of the program."""
    options = "--clients", CROWD.callers, "--ops", 2000, "--accounts", 2, "-o", "json"
    return float(json.loads(run(BINARY, "--endpoint", endpoint, "bench", "transfer", "--force", *options).stdout)["ops_per_s"])


def compare(what: str, figure: str, present: list[Turn], other: list[Turn], bound: float) -> bool:
    """Prints the medians of `other`, and the ratio of a `figure` of the present client to it, which must reach `bound`."""
    logs = [math.log(getattr(new, figure) / getattr(old, figure)) for new, old in zip(present, other, strict=True)]
    margin = STUDENT * statistics.stdev(logs) / math.sqrt(ROUNDS)
    low, ratio, high = (math.exp(statistics.mean(logs) + side * margin) for side in (-1, 0, 1))
    holds = high >= bound and not any(turn.failures for turn in present + other)
    verdict = "FAILED" if not holds else "ok" if low >= bound else "ok, but the interval contains the bound"
    print(f"{medians(f'  {what}', other)}   {figure.replace('_', ' ')}: {ratio:.2f} ({low:.2f}-{high:.2f}), at least {bound}   {verdict}")
    return holds


def medians(what: str, turns: list[Turn]) -> str:
    rate, client_us, servers_us, _ = map(statistics.median, zip(*turns, strict=True))
    return f"{what:<36}{rate:>10,.0f}{client_us:>12,.0f}{servers_us:>13,.0f}"


def burst(name: str, sender: Sender) -> bool:
    needed = BURST_CALLS / take_turn(sender, Load(CROWD.callers, BURST_CALLS // CROWD.callers)).rate
    # Another timeout makes a new client, which has no connection and knows no account.
    failures = take_turn(sender, Load(BURST_CALLS, 1, timeout=2 * needed)).failures
    print(f"{name}: {failures} of {BURST_CALLS:,} simultaneous calls fail with a timeout of {2 * needed:.1f} s   {'FAILED' if failures else 'ok'}")
    return not failures


def main() -> bool:
    with Cluster(3) as cluster, ExitStack() as stack:
        cluster.ask("POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        accounts = FOLDER / "accounts.csv"
        accounts.write_text("id,ledger\n" + "".join(f"{number},usd\n" for number in range(ACCOUNTS)))
        leader, nodes = cluster.url(cluster.leader()), [cluster.pid(node) for node in (1, 2, 3)]
        run(BINARY, "--endpoint", leader, "account", "batch", accounts)
        run(Path(os.environ["PG_BIN"], "psql"), POSTGRES_URL, "-Xc", f"insert into accounts(id) select generate_series(0, {ACCOUNTS - 1})")
        endpoints = ",".join(sorted(cluster.urls, key=lambda url: url != leader))
        versions = {"present": ("present", endpoints, nodes), "earlier": ("earlier", endpoints, nodes)}
        versions["PostgreSQL"] = "present", POSTGRES_URL, POSTGRES_PIDS
        senders = {}
        for (name, (command, _)), (version, (folder, target, servers)) in itertools.product(CLIENTS.items(), versions.items()):
            process = subprocess.Popen([*command, target, str(ACCOUNTS)], cwd=FOLDER / folder, stdin=PIPE, stdout=PIPE, text=True)
            senders[name, version] = Sender(stack.enter_context(process), servers)
            # The compiler of Node.js needs thousands of calls to settle, and each client must learn the accounts.
            take_turn(senders[name, version], Load(CROWD.callers, 150))
            # Joined calls make too few requests to settle its code for HTTP.
            take_turn(senders[name, version], Load(1, 10_000 if (name, version) == ("TypeScript", "present") else 1))
        turns: dict[tuple[str, str, str], list[Turn]] = defaultdict(list)
        node_rates = []
        for _ in range(ROUNDS):
            node_rates.append(node_rate(leader))
            for load, (name, version) in itertools.product(LOADS, random.sample(list(senders), len(senders))):
                if version != "PostgreSQL" or LOADS[load] is CROWD:
                    turns[name, load, version].append(take_turn(senders[name, version], LOADS[load]))
        print(f"{'':<36}{'per second':>10}{'client, us':>12}{'servers, us':>13}   the present client relative to it")
        verdicts = []
        for name, load in itertools.product(CLIENTS, LOADS):
            present, is_crowd = turns[name, load, "present"], LOADS[load] is CROWD
            print(medians(f"{name}, {load}", present))
            figure, bound = ("per_cpu_second", CLIENTS[name][1]) if is_crowd else ("rate", RATIOS_MIN[load])
            verdicts.append(compare("earlier", figure, present, turns[name, load, "earlier"], bound))
            if is_crowd:
                verdicts.append(compare("PostgreSQL", "rate", present, turns[name, load, "PostgreSQL"], 2))
        print(f"{'quorate bench, 64 in flight':<36}{statistics.median(node_rates):>10,.0f}")
        verdicts += [burst(name, senders[name, "present"]) for name in CLIENTS]
        return all(verdicts)


sys.exit(not main())
