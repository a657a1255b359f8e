"""The measurement of benches/soak/late-answers.sh: `late_answers.py QUORATE ETCD [DELAY...]`."""

import base64
import itertools
import json
import os
import signal
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from http.client import HTTPException, HTTPSConnection
from pathlib import Path

from hosts import become_router  # type: ignore[import-not-found]
from relay import ADDRESS, Link, Relay

QUORATE, ETCD, CHOSEN = sys.argv[1], sys.argv[2], sys.argv[3:]
# All times are in seconds.
DELAY_TIME, WRITE_PAUSE, REQUEST_TIMEOUT, START_TIMEOUT = 20, 0.2, 3, 120
# Longer than a new node of Quorate refuses votes.
SETTLE_TIME = 3
BOUND = 0.9
# Clusters with a slow link mostly wait. Each delay has four of them.
LINKS_AT_ONCE = 2
# Relays, pauses and clients must keep their times on busy processors, so the script has a higher priority than its processes.
PRECEDENCE = 10
PUT = json.dumps({"key": base64.b64encode(b"key").decode(), "value": base64.b64encode(bytes(256)).decode()})
# The script has its own network, so all ports are free.
PORTS = itertools.count(10_000)


@dataclass(frozen=True)
class Pauses:
    stopped: float
    period: float


@dataclass(frozen=True)
class Delay:
    name: str
    description: str
    link: Link = Link()
    pauses: Pauses | None = None
    busy_processes: int = 0


DELAYS = [
    Delay("trip-60", "a round trip takes 60 ms", Link(0.06, 0.06)),
    Delay("trip-100", "a round trip takes 100 ms", Link(0.1, 0.1)),
    Delay("trip-300", "a round trip takes 300 ms", Link(0.3, 0.3)),
    Delay("jitter", "a round trip takes from 20 to 220 ms", Link(0.02, 0.22)),
    Delay("slow-connections", "a new connection takes 1.2 s", Link(connect_time=1.2)),
    Delay("pauses-90", "each node is stopped for 90 ms of 100", pauses=Pauses(0.09, 0.1)),
    Delay("pauses-200", "each node is stopped for 200 ms of 220", pauses=Pauses(0.2, 0.22)),
    Delay("load", "each node is stopped for 80 ms of 100, beside 40 busy processes", pauses=Pauses(0.08, 0.1), busy_processes=40),
]


class Listener:
    """A port of a node, and the port of the relay through which other nodes reach it."""

    def __init__(self, relay: Relay) -> None:
        self.port, relayed = next(PORTS), next(PORTS)
        self.own, self.advertised = f"{ADDRESS}:{self.port}", f"{ADDRESS}:{relayed}"
        relay.forward(relayed, self.port)


class Node:
    def __init__(self, number: int, folder: Path, certificates: Path, relay: Relay) -> None:
        self.id, self.data, self.log = number, folder / str(number), folder / f"{number}.log"
        self.ca, self.cert, self.key = (certificates / name for name in ("ca.pem", f"node-{number}.pem", f"node-{number}.key"))
        # The followers of Quorate forward writes to the client URL of the leader, so that one must be delayed too.
        self.peers, self.clients = Listener(relay), Listener(relay)
        self.etcd_port = next(PORTS)
        self.tls = ssl.create_default_context(cafile=self.ca)
        self.idle: list[HTTPSConnection] = []

    def ask(self, target: str, body: str) -> bytes | None:
        """Returns the body of a successful response that has come in time."""
        deadline = time.monotonic() + REQUEST_TIMEOUT
        try:
            connection = self.idle.pop()
        except IndexError:
            connection = HTTPSConnection(ADDRESS, self.etcd_port, timeout=REQUEST_TIMEOUT, context=self.tls)
        with suppress(OSError, HTTPException):
            connection.request("POST", target, body)
            response = connection.getresponse()
            content = response.read()
            self.idle.append(connection)
            return content if response.status == 200 and time.monotonic() <= deadline else None
        connection.close()
        return None

    def put(self) -> bool:
        return self.ask("/v3/kv/put", PUT) is not None

    def leads(self) -> bool:
        status = json.loads(self.ask("/v3/maintenance/status", "{}") or "{}")
        return "leader" in status and status["leader"] == status["header"]["member_id"]


def quorate(node: Node, nodes: list[Node]) -> list[object]:
    return [
        *[QUORATE, "serve", "--node-id", node.id, "--data-dir", node.data, "--insecure-no-auth"],
        *["--listen", node.clients.own, "--advertise-client-url", f"https://{node.clients.advertised}"],
        *["--peer-listen", node.peers.own, "--advertise-peer", node.peers.advertised, "--etcd-listen", f"{ADDRESS}:{node.etcd_port}"],
        *["--tls-cert", node.cert, "--tls-key", node.key, "--tls-ca", node.ca],
        *["--join", ",".join(f"{other.id}={other.clients.advertised}" for other in nodes)],
    ]


def etcd(node: Node, nodes: list[Node]) -> list[object]:
    url = f"https://{ADDRESS}:{node.etcd_port}"
    return [
        *[ETCD, "--name", node.id, "--data-dir", node.data, "--listen-client-urls", url, "--advertise-client-urls", url],
        *["--listen-peer-urls", f"https://{node.peers.own}", "--initial-advertise-peer-urls", f"https://{node.peers.advertised}"],
        *["--cert-file", node.cert, "--key-file", node.key, "--peer-cert-file", node.cert, "--peer-key-file", node.key],
        *["--peer-trusted-ca-file", node.ca, "--peer-client-cert-auth"],
        *["--initial-cluster", ",".join(f"{other.id}=https://{other.peers.advertised}" for other in nodes)],
    ]


System = Callable[[Node, list[Node]], list[object]]
Process = subprocess.Popen[bytes]


@dataclass
class Cluster:
    delay: Delay
    loses_leader: bool
    relay: Relay
    processes: dict[Node, Process]
    writes: list[Future[bool]] = field(default_factory=list)

    def wait_for_leader(self) -> Node:
        deadline = time.monotonic() + START_TIMEOUT
        while time.monotonic() < deadline and all(process.poll() is None for process in self.processes.values()):
            if all(node.put() for node in self.processes) and (leaders := list(filter(Node.leads, self.processes))):
                return leaders[0]
            time.sleep(0.1)
        raise RuntimeError("a cluster has not started:\n" + "\n".join(node.log.read_text()[-1000:] for node in self.processes))

    def acknowledged(self) -> int:
        return sum(write.result() for write in self.writes)


def start(words: list[object], log: Path, ends: ExitStack) -> Process:
    with log.open("ab") as output:
        process = ends.enter_context(subprocess.Popen(list(map(str, ["nice", "--adjustment", PRECEDENCE, *words])), stdout=output, stderr=output))
    ends.callback(process.kill)
    return process


def start_cluster(system: System, delay: Delay, loses_leader: bool, certificates: Path, ends: ExitStack) -> Cluster:
    folder = Path(ends.enter_context(tempfile.TemporaryDirectory(prefix="quorate-late.")))
    relay = ends.enter_context(Relay())
    nodes = [Node(number, folder, certificates, relay) for number in (1, 2, 3)]
    cluster = Cluster(delay, loses_leader, relay, {node: start(system(node, nodes), node.log, ends) for node in nodes})
    # Many starts at once would be a delay of their own.
    cluster.wait_for_leader()
    return cluster


def pause(process: Process, pauses: Pauses, offset: float, stop: threading.Event) -> None:
    stop.wait(offset)
    while not stop.is_set():
        process.send_signal(signal.SIGSTOP)
        stop.wait(pauses.stopped)
        process.send_signal(signal.SIGCONT)
        stop.wait(pauses.period - pauses.stopped)


def begin_delay(cluster: Cluster, leader: Node, stop: threading.Event) -> None:
    cluster.relay.link = cluster.delay.link
    if cluster.loses_leader:
        cluster.processes[leader].kill()
    if pauses := cluster.delay.pauses:
        # The nodes begin in turns, so that each message must wait for its receiver.
        for place, process in enumerate(cluster.processes.values()):
            offset = pauses.period * place / len(cluster.processes)
            threading.Thread(target=pause, args=(process, pauses, offset, stop), daemon=True).start()


def measure(clusters: list[Cluster], busy_processes: int, ends: ExitStack) -> None:
    """Gives all clusters their delays at the same time, so that no start of a cluster disturbs the writes to another."""
    time.sleep(SETTLE_TIME)
    leaders = [cluster.wait_for_leader() for cluster in clusters]
    for _ in range(busy_processes):
        start(["sh", "-c", "while :; do :; done"], Path("/dev/null"), ends)
    stop, targets = threading.Event(), []
    ends.callback(stop.set)
    for cluster, leader in zip(clusters, leaders, strict=True):
        begin_delay(cluster, leader, stop)
        targets.append(itertools.cycle([node for node in cluster.processes if node is not leader]))

    # The writes follow a clock. If each waited for the one before it, a long outage would count as only a few failed writes.
    count, began = round(DELAY_TIME / WRITE_PAUSE), time.monotonic()
    with ThreadPoolExecutor(count * len(clusters)) as clients:
        for number, place in itertools.product(range(count), range(len(clusters))):
            time.sleep(max(0, began + (number + place / len(clusters)) * WRITE_PAUSE - time.monotonic()))
            clusters[place].writes.append(clients.submit(next(targets[place]).put))


def compare(delays: list[Delay], certificates: Path) -> bool:
    """Runs the delays side by side, and prints their rows. Returns whether all of them hold the bound."""
    with ExitStack() as ends:
        cases = itertools.product(delays, (False, True))
        pairs = [[start_cluster(system, *case, certificates, ends) for system in (quorate, etcd)] for case in cases]
        measure(list(itertools.chain(*pairs)), sum(delay.busy_processes for delay in delays), ends)
    holds = True
    for ours, theirs in pairs:
        is_enough = ours.acknowledged() >= BOUND * theirs.acknowledged()
        cells = [ours.delay.description, "is killed" if ours.loses_leader else "lives"]
        cells += [f"{cluster.acknowledged()} of {len(cluster.writes)}" for cluster in (ours, theirs)]
        print(f"| {' | '.join(cells)} |{'' if is_enough else ' MISSED'}", flush=True)
        holds &= is_enough
    return holds


def main() -> int:
    if unknown := set(CHOSEN) - {delay.name for delay in DELAYS}:
        sys.exit(f"no delay {', '.join(sorted(unknown))}; there are {', '.join(delay.name for delay in DELAYS)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    become_router()
    # Without the permission, the processes still get a lower priority than the script.
    with suppress(PermissionError):
        os.nice(-PRECEDENCE)
    delays = [delay for delay in DELAYS if delay.name in CHOSEN or not CHOSEN]
    links = [delay for delay in delays if not delay.pauses]
    groups = [links[first : first + LINKS_AT_ONCE] for first in range(0, len(links), LINKS_AT_ONCE)]
    # A paused node must get a processor in the short time for which it runs.
    groups += [[delay] for delay in delays if delay.pauses]
    with tempfile.TemporaryDirectory(prefix="quorate-late.") as certificates:
        subprocess.run([QUORATE, "certs", "--dir", certificates, *(f"{number}={ADDRESS}" for number in (1, 2, 3))], check=True, capture_output=True)
        print("\nThe acknowledged writes of those sent.\n\n| Delay | The leader | Quorate | etcd |\n|---|---|---|---|", flush=True)
        verdicts = [compare(group, Path(certificates)) for group in groups]
    print(f"\nQuorate {'holds' if all(verdicts) else 'MISSES'} the bound of {BOUND} times the share of etcd.")
    return 0 if all(verdicts) else 1


sys.exit(main())
