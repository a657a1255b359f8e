"""The measurement of benches/soak/half-failures.sh: `half_failures.py QUORATE ETCD ROUNDS [FAILURE...]`."""

import base64
import errno
import itertools
import json
import os
import shutil
import signal
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from http.client import HTTPException
from pathlib import Path

from hosts import Host, become_router, command  # type: ignore[import-not-found]

QUORATE, ETCD, ROUNDS, CHOSEN = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4:]
CLIENT_PORT, PEER_PORT, ETCD_PORT = 7001, 7101, 2379
# All times are in seconds.
FAILURE_TIME, BOUND, REQUEST_TIMEOUT, START_TIMEOUT = 20, 5, 1, 60
# Longer than a new node of Quorate refuses votes.
SETTLE_TIME = 3
# A cluster mostly waits.
CLUSTERS_AT_ONCE = 3
# With several clients, one request that hangs does not hide the end of an outage.
CLIENTS_PER_NODE, CLIENT_PAUSE = 4, 0.2
PUT = json.dumps({"key": base64.b64encode(b"key").decode(), "value": base64.b64encode(os.urandom(4000)).decode()})
STOP = threading.Event()


@dataclass
class Node:
    id: int
    host: Host
    disk: Path
    log: Path


def quorate(node: Node, nodes: list[Node]) -> list[object]:
    return [
        *[QUORATE, "serve", "--node-id", node.id, "--data-dir", node.disk / "data", "--insecure-no-auth"],
        *["--listen", f"0.0.0.0:{CLIENT_PORT}", "--peer-listen", f"0.0.0.0:{PEER_PORT}", "--etcd-listen", f"0.0.0.0:{ETCD_PORT}"],
        *["--join", ",".join(f"{other.id}={other.host.name}" for other in nodes)],
    ]


def etcd(node: Node, nodes: list[Node]) -> list[object]:
    return [
        *[ETCD, "--name", node.id, "--data-dir", node.disk / "data"],
        *["--listen-client-urls", f"http://0.0.0.0:{ETCD_PORT}", "--advertise-client-urls", f"http://{node.host.name}:{ETCD_PORT}"],
        *["--listen-peer-urls", f"http://0.0.0.0:{PEER_PORT}", "--initial-advertise-peer-urls", f"http://{node.host.name}:{PEER_PORT}"],
        *["--initial-cluster", ",".join(f"{other.id}=http://{other.host.name}:{PEER_PORT}" for other in nodes)],
    ]


System = Callable[[Node, list[Node]], list[object]]


@dataclass
class Cluster:
    leader: Node
    followers: list[Node]
    # What must be undone before the nodes can end.
    repairs: ExitStack


def kill(cluster: Cluster) -> None:
    cluster.leader.host.kill()


def kill_with_slow_names(cluster: Cluster) -> None:
    for node in [cluster.leader, *cluster.followers]:
        node.host.look_up_delay = 0.3
    kill(cluster)


def hang_disk(cluster: Cluster) -> None:
    command("fsfreeze", "--freeze", cluster.leader.disk)
    cluster.repairs.callback(command, "fsfreeze", "--unfreeze", cluster.leader.disk)


def fill_disk(cluster: Cluster, share_left: float) -> None:
    usage = shutil.disk_usage(cluster.leader.disk)
    with (cluster.leader.disk / "filler").open("wb") as filler:
        try:
            os.posix_fallocate(filler.fileno(), 0, int(usage.free - share_left * usage.total))
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise


def shape_link(cluster: Cluster, rate: str, burst: int) -> None:
    """A token bucket drops each packet that is larger than its burst."""
    cluster.leader.host.run("tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", rate, "burst", burst, "latency", "200ms")


def close_ports(cluster: Cluster, *ports: int) -> None:
    for follower, port in itertools.product(cluster.followers, ports):
        cluster.leader.host.lose_packets_from(follower.host, port)


def deafen(cluster: Cluster) -> None:
    for follower in cluster.followers:
        cluster.leader.host.lose_packets_from(follower.host)


@dataclass
class Failure:
    name: str
    description: str
    begin: Callable[[Cluster], None]
    is_log_on_disk: bool = False


FAILURES = [
    Failure("killed", "is killed", kill),
    Failure("slow-names", "is killed, and a name server needs 300 ms", kill_with_slow_names),
    Failure("hung-disk", "has a disk that hangs", hang_disk),
    Failure("hung-output", "has a disk that hangs, with its log output on it", hang_disk, is_log_on_disk=True),
    Failure("low-disk", "has a disk with 10 % free", lambda cluster: fill_disk(cluster, 0.1)),
    Failure("full-disk", "has a full disk", lambda cluster: fill_disk(cluster, 0)),
    Failure("large-packets", "loses the packets above 1,000 bytes that it sends", lambda cluster: shape_link(cluster, "1gbit", 1000)),
    Failure("slow-link", "sends only 32 kbit/s", lambda cluster: shape_link(cluster, "32kbit", 1600)),
    Failure("deaf", "receives nothing from the other nodes", deafen),
    Failure("closed-peer-port", "has a firewall before its peer port", lambda cluster: close_ports(cluster, PEER_PORT)),
    Failure("closed-client-ports", "has a firewall before its client ports", lambda cluster: close_ports(cluster, CLIENT_PORT, ETCD_PORT)),
]


def make_node(label: str, number: int, folder: Path, failure: Failure, ends: ExitStack) -> Node:
    image, disk = folder / f"{number}.img", folder / str(number)
    command("truncate", "--size", "1G", image)
    command("mkfs.ext4", "-q", "-m", 0, image)
    command("mount", "--mkdir", "--options", "loop", image, disk)
    ends.callback(command, "umount", disk)
    host = Host(f"{label}-{number}")
    ends.callback(host.kill)
    return Node(number, host, disk, (disk if failure.is_log_on_disk else folder) / f"{number}.log")


def ask(node: Node, target: str, body: str) -> bytes | None:
    with suppress(OSError, HTTPException):
        return bytes(node.host.request(ETCD_PORT, "POST", target, body, timeout=REQUEST_TIMEOUT))
    return None


def leads(node: Node) -> bool:
    status = json.loads(ask(node, "/v3/maintenance/status", "{}") or "{}")
    return "leader" in status and status["leader"] == status["header"]["member_id"]


def wait_for_leader(nodes: list[Node]) -> Node:
    deadline = time.monotonic() + START_TIMEOUT
    while time.monotonic() < deadline and not STOP.wait(0.1):
        if all(ask(node, "/v3/kv/put", PUT) for node in nodes) and (leaders := list(filter(leads, nodes))):
            return leaders[0]
    raise RuntimeError(f"a cluster has not started:\n{nodes[0].log.read_text()[-2000:]}")


def write(node: Node, offset: float, acknowledged: list[float], stop: threading.Event) -> None:
    stop.wait(offset)
    while not stop.wait(CLIENT_PAUSE):
        if ask(node, "/v3/kv/put", PUT):
            acknowledged.append(time.monotonic())


def measure(label: str, system: System, failure: Failure) -> float:
    """Returns the longest time without an acknowledged write. It is infinite if the writes have not resumed at the end."""
    with ExitStack() as ends:
        folder = Path(ends.enter_context(tempfile.TemporaryDirectory(prefix="quorate-half.")))
        nodes = [make_node(label, number, folder, failure, ends) for number in (1, 2, 3)]
        for node in nodes:
            node.host.start(*system(node, nodes), log=node.log)
        wait_for_leader(nodes)
        STOP.wait(SETTLE_TIME)
        leader = wait_for_leader(nodes)
        cluster = Cluster(leader, [node for node in nodes if node is not leader], ends)

        acknowledged: list[float] = []
        stop, targets = threading.Event(), cluster.followers * CLIENTS_PER_NODE
        ends.callback(stop.set)
        for number, node in enumerate(targets):
            threading.Thread(target=write, args=(node, number * CLIENT_PAUSE / len(targets), acknowledged, stop), daemon=True).start()
        STOP.wait(REQUEST_TIMEOUT)

        began = time.monotonic()
        failure.begin(cluster)
        STOP.wait(FAILURE_TIME)
        times = sorted([began, *(at for at in acknowledged if at > began), time.monotonic()])
    gaps = [later - earlier for earlier, later in itertools.pairwise(times)]
    return float("inf") if gaps[-1] > BOUND else max(gaps)


def describe(gaps: list[float]) -> str:
    def one(gap: float) -> str:
        return "no end" if gap == float("inf") else f"{gap:.1f} s"

    return f"{one(statistics.median_low(gaps))} ({one(max(gaps))})"


def main() -> int:
    if unknown := set(CHOSEN) - {failure.name for failure in FAILURES}:
        sys.exit(f"no failure {', '.join(sorted(unknown))}; there are {', '.join(failure.name for failure in FAILURES)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    become_router()
    labels = (f"c{number}" for number in itertools.count())
    failures = [failure for failure in FAILURES if failure.name in CHOSEN or not CHOSEN]
    pool, holds = ThreadPoolExecutor(CLUSTERS_AT_ONCE), True
    try:
        table = [[[pool.submit(measure, next(labels), system, one) for system in (quorate, etcd)] for _ in range(ROUNDS)] for one in failures]
        print("\nThe time without writes: the median of the rounds, and the longest.\n\n| The leader | Quorate | etcd |\n|---|---|---|")
        for failure, rounds in zip(failures, table, strict=True):
            ours, theirs = ([run.result() for run in runs] for runs in zip(*rounds, strict=True))
            print(f"| {failure.description} | {describe(ours)} | {describe(theirs)} |", flush=True)
            holds &= max(ours) <= BOUND
    finally:
        # A process on a frozen file system cannot be killed, so each cluster must reach its own end.
        STOP.set()
        pool.shutdown(cancel_futures=True)
    print(f"\nQuorate {'holds' if holds else 'MISSES'} the bound of {BOUND} s.")
    return 0 if holds else 1


sys.exit(main())
