"""Steady changes for a long time, with killed leaders and truncations of the journal.

A kill frees all that a node has leaked, so the leaders are killed in the first third of the run.
The caches then fill until its middle, and the last two quarters are compared with each other.
"""

import itertools
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from statistics import median

from api import event, named, payload
from control_plane import ControlPlane
from informer import Informer
from processes import FAILURES, run, wait_until
from report import Skipped
from stores import NODES, Quorate

MIB = 2**20
# With the defaults, this load would fill the caches, the log and the journal only after hours, and
# their growth would look like a leak. It reaches these limits within minutes.
SMALL_LIMITS = [
    "--state-cache-bytes=16MiB",
    "--log-cache-bytes=4MiB",
    "--seal-journal-bytes=8MiB",
    "--log-segment-bytes=4MiB",
    "--snapshot-log-bytes=8MiB",
    "--log-keep-bytes=8MiB",
    "--cut-every=1m",
]
RETENTION = "1m"
# Watches of Secrets then reach the store, and those of ConfigMaps the cache of the API server.
SERVER_FLAGS = ["--watch-cache-sizes=secrets#0", "--event-ttl=1m"]
CONTROLLER_FLAGS = ["--leader-elect-lease-duration=90s", "--leader-elect-renew-deadline=60s"]
SAMPLE_SECONDS = 5
LEVEL_MINUTES_MIN = 30
# Growth from one quarter to the next. In a run of an hour, a quarter writes about 130 MiB.
GROWTH_MAX = {"memory": 24 * MIB, "disk": 48 * MIB}


class Load:
    """Four rounds of changes a second, on a bounded set of objects."""

    def __init__(self, plane):
        self.api, self.random = plane.api, random.Random(1)
        self.namespace = self.api.namespace("soak")
        self.informers = {kind: Informer(plane.api, f"{self.namespace}/{kind}") for kind in ("configmaps", "secrets", "pods")}
        self.deployment = self.api.deploy("soak", 5)
        self.succeeded = self.failed = self.bytes = 0
        self.stopped = threading.Event()

    def run(self):
        for number in itertools.count():
            began = time.monotonic()
            try:
                self.round(number)
                self.succeeded += 1
            except FAILURES:
                self.failed += 1
            if self.stopped.wait(began + 0.25 - time.monotonic()):
                return

    def round(self, number):
        informer = self.informers[self.random.choice(["configmaps", "secrets"])]
        self.change(informer, f"small-{self.random.randrange(100)}", 3000)
        if number % 12 == 0:
            # Some of these stay unchanged until the journal has lost their last write. The next
            # event still needs the previous value.
            self.change(informer, f"large-{self.random.randrange(8)}", self.random.randrange(100_000, 700_000))
        if number % 8 == 0:
            self.api.create(f"{self.namespace}/events", event(f"round-{number}", "soak"))
        if number % 80 == 0:
            self.api.patch(self.deployment, spec={"replicas": self.random.randrange(1, 10)})

    def change(self, informer, name, size):
        path = f"{informer.path}/{name}"
        if name in informer.cache and self.random.random() < 0.1:
            informer.expect_deletion(self.api.delete(path))
            return
        item = named(name, data=payload(size))
        informer.expect(self.api.require("PUT", path, item) if name in informer.cache else self.api.create(informer.path, item))
        self.bytes += size


@dataclass
class Sample:
    """The bytes of each node, and the log index up to which all nodes have truncated the journal."""

    minute: float
    memory: list
    disk: list
    truncated: float


def in_mib(sizes):
    return "/".join(f"{size / MIB:.0f}" for size in sizes) + " MiB"


class Soak:
    def __init__(self, minutes):
        self.minutes, self.kills, self.samples = minutes, 0, []
        self.store = Quorate(*SMALL_LIMITS)
        run(*Quorate.CLI, "history", "set", f"--age={RETENTION}")
        plane = ControlPlane(self.store, SERVER_FLAGS, CONTROLLER_FLAGS)
        plane.start_controllers()
        self.load = Load(plane)
        self.began = time.monotonic()

    def run(self, report):
        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(self.load.run)
            try:
                for minute in range(1, self.minutes + 1):
                    self.observe_until(minute)
                    if minute <= self.minutes // 3:
                        self.kill_leader()
                    self.print_figures()
            finally:
                self.load.stopped.set()
            writer.result()
        report.check("changes", self.judge_changes)
        for kind, informer in self.load.informers.items():
            report.check(f"watch of {kind}", informer.finish)
        report.check("truncations", self.judge_truncations)
        for resource in GROWTH_MAX:
            report.check(resource, self.judge_level, resource)

    def minute(self):
        return (time.monotonic() - self.began) / 60

    def observe_until(self, minute):
        while self.minute() < minute:
            self.samples.append(wait_until("the nodes report their metrics", self.sample))
            time.sleep(SAMPLE_SECONDS)

    def sample(self):
        return Sample(
            minute=self.minute(),
            memory=[process.memory() for process in self.store.nodes.values()],
            disk=[self.store.disk(node) for node in NODES],
            truncated=min(self.store.metric(node, "quorate_history_closed_index") for node in NODES),
        )

    def kill_leader(self):
        leader, before = self.store.kill_leader(), self.load.succeeded
        self.kills += 1
        wait_until("two nodes accept writes", lambda: self.load.succeeded > before + 10)
        leader.start()
        self.store.wait_until_ready()

    def truncations(self):
        return len({sample.truncated for sample in self.samples} - {0})

    def print_figures(self):
        last, load, informers = self.samples[-1], self.load, self.load.informers.values()
        print(
            f"minute {self.minute():2.0f}: {load.succeeded} rounds, {load.failed} failed, {in_mib([load.bytes])} written;",
            f"{sum(len(informer.seen) for informer in informers)} events, {sum(len(informer.problems) for informer in informers)} problems;",
            f"{self.kills} kills, {self.truncations()} truncations; memory {in_mib(last.memory)}, disk {in_mib(last.disk)}",
        )

    def judge_changes(self):
        load = self.load
        wait_until("the Deployment is scaled", lambda: load.api.patch(load.deployment, spec={"replicas": 10}))
        load.api.wait_for_pods("soak", 10)
        figures = f"{load.succeeded} rounds succeeded and {load.failed} failed, with {self.kills} killed leaders"
        assert load.succeeded >= max(60 * self.minutes, 10 * load.failed), figures
        return figures

    def judge_truncations(self):
        figures = f"{self.truncations()} on every node, up to the log index {self.samples[-1].truncated:.0f}"
        assert self.truncations() >= self.minutes // 3, figures
        return figures

    def level(self, resource, quarter):
        """Returns the median of each node, because flushes and compactions make both resources swing."""
        sizes = [getattr(sample, resource) for sample in self.samples if quarter - 1 <= 4 * sample.minute / self.minutes < quarter]
        return [median(of_node) for of_node in zip(*sizes, strict=True)]

    def judge_level(self, resource):
        before, after = self.level(resource, 3), self.level(resource, 4)
        growth = max(later - earlier for earlier, later in zip(before, after, strict=True))
        figures = f"{in_mib(before)} in the third quarter, {in_mib(after)} in the last (at most {in_mib([GROWTH_MAX[resource]])} more)"
        if self.minutes < LEVEL_MINUTES_MIN:
            raise Skipped(f"the run is too short: {figures}")
        assert growth <= GROWTH_MAX[resource], figures
        return figures
