"""The measurement of slowest-requests.sh, which describes it."""

import argparse
import json
import math
import random
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from urllib.parse import urlencode

import testbed  # type: ignore[import-not-found]
from deployment import NODES, Deployment  # type: ignore[import-not-found]
from open_loop import OpenLoop, Sample, Series

SECONDS = 90
WRITES_PER_SECOND, READS_PER_SECOND = 200, 100
BATCHES_PER_SECOND, BATCH = 20, 500
# These full batches bring 3.4 million transfers. About 0.4 million more make an index flush due.
FIRST_BATCHES = 415
ACCOUNTS = 100
SETTINGS = {"snapshot_log_bytes": "128MiB"}
# A truncation is due when as much again is beyond this limit and a minute old.
JOURNAL_LIMIT = "240MiB"
# For each kind of background work, a metric that rises when it ends.
WORK = {"index flush": "quorate_seals_total", "snapshot": "quorate_snapshots_made_total", "archiving": "quorate_history_closed_index"}
# Seconds in a row of the timeline. Prometheus reads the nodes at the same interval.
ROW_SECONDS = 5

WRITE_P999_MAX, READ_MAX, READY_MAX = 0.25, 0.15, 2.0
# The batches must reach this share of their planned rate.
BATCH_SHARE_MIN = 0.98
# If a hundredth of the requests is sent later than this, the figures describe the machine and not the nodes.
DELAY_P99_MAX = 0.02


@dataclass(frozen=True)
class Work:
    """A piece of background work, and the second of the load at which Prometheus saw that it had ended."""

    kind: str
    node: int
    second: float


@dataclass(frozen=True)
class Result:
    writes: list[Sample]
    reads: list[Sample]
    work: list[Work]
    # Seconds from the start of each killed node until it was ready.
    starts: list[float]
    # Faults of the run, which make its figures worthless.
    faults: list[str]

    @property
    def write_p999(self) -> float:
        return latency(self.writes, 0.999)

    @property
    def slowest_read(self) -> float:
        return latency(self.reads, 1)


def quantile(values: Sequence[float], share: float) -> float:
    return sorted(values)[math.ceil(share * len(values)) - 1]


def latency(samples: Sequence[Sample], share: float) -> float:
    return quantile([sample.latency for sample in samples], share)


def transfer(number: int) -> tuple[str, str, bytes]:
    debit, credit = random.sample(range(ACCOUNTS), 2)
    body = {"id": f"single-{number:08}", "debit_account": f"user-{debit}", "credit_account": f"user-{credit}", "amount": "0.01"}
    return "POST", "/v1/transfers", json.dumps(body).encode()


def read(number: int) -> tuple[str, str, bytes]:
    return "GET", f"/v1/accounts/user-{number % ACCOUNTS}", b""


def batches(*flags: object) -> list[str]:
    return [testbed.BINARY, "bench", "transfer-batch", "--force", "--json", *map(str, flags)]


def prepare(deployment: Deployment) -> None:
    deployment.administer("history", "set", "--bytes", JOURNAL_LIMIT)
    deployment.administer("ledger", "create", "usd", "--asset", "USD", "--scale", "2")
    for number in range(ACCOUNTS):
        deployment.ask("POST", "/v1/accounts", {"id": f"user-{number}", "ledger": "usd"})
    deployment.administer("bench", "transfer-batch", "--force", "--leader-only", "--clients", "4", "--ops", str(FIRST_BATCHES))


def finished_work(deployment: Deployment, began: float) -> list[Work]:
    """Returns the work that has ended during the load, which began at the wall-clock time `began`."""
    nodes = {address: node for node, address in deployment.addresses.items()}
    work = []
    for kind, metric in WORK.items():
        query = urlencode({"query": f"{metric}[{SECONDS}s]", "time": began + SECONDS})
        for series in testbed.ask(deployment.prometheus_url, "GET", f"/api/v1/query?{query}")["data"]["result"]:
            rises = [at for (_, before), (at, after) in pairwise(series["values"]) if float(after) > float(before)]
            work += [Work(kind, nodes[series["metric"]["instance"]], at - began) for at in rises]
    return work


def time_start(deployment: Deployment, node: int) -> float:
    deployment.kill(node)
    began = time.monotonic()
    deployment.start(node)
    deployment.wait_until_ready(node)
    seconds = time.monotonic() - began
    deployment.wait_until_healthy()
    return seconds


def measure(program: str, proxy: str) -> Result:
    with Deployment(proxy, program, SETTINGS) as deployment:
        prepare(deployment)
        leader = deployment.leader()
        loop = OpenLoop(deployment.url, deployment.ca, deployment.token)
        command = batches("--batch", BATCH, "--rate", BATCHES_PER_SECOND, "--clients", BATCHES_PER_SECOND, "--seconds", SECONDS)
        with subprocess.Popen(command, env=deployment.client_env(), stdout=subprocess.PIPE) as sender:
            samples = loop.run({"writes": Series(WRITES_PER_SECOND, transfer), "reads": Series(READS_PER_SECOND, read)}, SECONDS)
            report = json.loads(sender.communicate()[0])
        # The leader comes last, so that the other nodes need no election.
        starts = [time_start(deployment, node) for node in sorted(NODES, key=lambda node: node == leader)]
        work = finished_work(deployment, loop.began)

    faults = []
    if failures := [sample.failure for series in samples.values() for sample in series if sample.failure]:
        faults.append(f"{len(failures)} requests failed, the first with {failures[0]}")
    if report["errors"] or report["items_per_s"] < BATCH_SHARE_MIN * BATCHES_PER_SECOND * BATCH:
        faults.append(f"the batches failed or were too few: {report}")
    if quantile([sample.delay for series in samples.values() for sample in series], 0.99) > DELAY_P99_MAX:
        faults.append("the machine was too busy to send the requests on time")
    done = {(piece.kind, piece.node) for piece in work}
    faults += [f"node {node} had no {kind}" for kind in WORK for node in NODES if (kind, node) not in done]
    return Result(samples["writes"], samples["reads"], work, starts, faults)


def show(result: Result) -> None:
    print("  second  slowest write  slowest read  work that has ended, with its node")
    for start in range(0, SECONDS, ROW_SECONDS):
        seconds = range(start, start + ROW_SECONDS)
        write, slowest_read = (
            max(sample.latency for sample in series if int(sample.planned) in seconds) for series in (result.writes, result.reads)
        )
        work = ", ".join(f"{piece.kind} {piece.node}" for piece in result.work if int(piece.second) in seconds)
        print(f"  {start:6}  {write * 1000:10.0f} ms  {slowest_read * 1000:9.0f} ms  {work}")
    shares = {"p50": 0.5, "p99": 0.99, "p99.9": 0.999, "slowest": 1}
    times = {
        "writes": [sample.latency for sample in result.writes],
        "reads": [sample.latency for sample in result.reads],
        "of these, sent late by": [sample.delay for sample in result.writes + result.reads],
    }
    for name, values in times.items():
        print(f"  {name}: " + ", ".join(f"{label} {quantile(values, share) * 1000:.1f} ms" for label, share in shares.items()))
    print("  ready after a kill: " + ", ".join(f"{seconds:.2f} s" for seconds in result.starts), flush=True)


def run(program: str, proxy: str) -> Result:
    print(f"{testbed.run(program, '--version').stdout.strip()} ({program})", flush=True)
    result = measure(program, proxy)
    show(result)
    return result


def main() -> None:
    parser = argparse.ArgumentParser(prog="slowest-requests.sh")
    parser.add_argument("--earlier", type=lambda path: str(Path(path).resolve()))
    parser.add_argument("--ratio-max", type=float, default=1.5)
    parser.add_argument("--proxy", choices=["nginx", "haproxy"], default="nginx")
    options = parser.parse_args()
    # The deployment is then removed as after Ctrl-C.
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    earlier = run(options.earlier, options.proxy) if options.earlier else None
    result = run(testbed.BINARY, options.proxy)
    faults = list(result.faults)
    figures = [
        ("p99.9 of writes, in seconds", result.write_p999, WRITE_P999_MAX),
        ("slowest read, in seconds", result.slowest_read, READ_MAX),
        ("slowest start after a kill, in seconds", max(result.starts), READY_MAX),
    ]
    if earlier:
        faults += [f"with the earlier binary, {fault}" for fault in earlier.faults]
        figures += [
            ("p99.9 of writes, relative to the earlier binary", result.write_p999 / earlier.write_p999, options.ratio_max),
            ("slowest read, relative to the earlier binary", result.slowest_read / earlier.slowest_read, options.ratio_max),
        ]
    for name, value, bound in figures:
        print(f"{name}: {value:.3f}, at most {bound}")
    faults += [f"{name}: beyond its bound" for name, value, bound in figures if value > bound]
    if faults:
        sys.exit("\n".join(faults))


if __name__ == "__main__":
    main()
