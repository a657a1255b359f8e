"""The client of benches/soak/ranges.sh, which sets the environment."""

import os
import sys
from pathlib import Path
from statistics import median

import grpc  # type: ignore[import-untyped]
from grpc_calls import KEYS, OPTIONS, PUT, RANGE, TXN, field, message, parse  # type: ignore[import-not-found]
from testbed import Cluster  # type: ignore[import-not-found]

MB = 1_000_000
PAGE_KEYS, ROUNDS = 500, 5
CPU_RATIO_MAX, MEMORY_RATIO_MAX = 12, 1.5
# Numbers of fields in RangeResponse, ResponseHeader, KeyValue, TxnRequest and RequestOp.
HEADER, COUNT = 1, 4
REVISION = 3
KEY, VALUE = 1, 5
SUCCESS = 2
REQUEST_PUT = 2


class Node:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.channel = grpc.insecure_channel(f"127.0.0.1:{self.cluster.etcd_port(1)}", [*OPTIONS, ("grpc.max_receive_message_length", -1)])

    def call(self, method: str, request: bytes) -> bytes:
        return bytes(self.channel.unary_unary(method)(request, timeout=60, wait_for_ready=True))

    def fill(self, prefix: bytes, count: int, value: bytes) -> list[bytes]:
        keys = [b"%s/%08d" % (prefix, number) for number in range(count)]
        batch = min(100, MB // len(value))
        for first in range(0, count, batch):
            self.call(TXN, b"".join(field(SUCCESS, field(REQUEST_PUT, message(key, value))) for key in keys[first : first + batch]))
        return keys

    def restart(self) -> None:
        """Moves the keys to the disk, and frees the memory that a range could reuse unnoticed."""
        self.cluster.do("restart", 1)
        self.call(RANGE, message(b"absent"))

    def process_file(self, name: str) -> Path:
        return Path("/proc", str(self.cluster.pid(1)), name)

    def cpu_seconds(self) -> float:
        user, system = self.process_file("stat").read_text().rpartition(")")[2].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")

    def memory(self, name: str) -> int:
        return int(self.process_file("status").read_text().partition(f"{name}:")[2].split()[0]) * 1024


def read_pages(node: Node, keys: list[bytes]) -> None:
    start, end, revision = keys[0], keys[-1] + b"\0", 0
    for first in range(0, len(keys), PAGE_KEYS):
        page, expected = parse(node.call(RANGE, message(start, end, PAGE_KEYS, revision))), keys[first : first + PAGE_KEYS]
        assert len(page[KEYS]) == len(expected) and parse(page[KEYS][-1])[KEY] == expected[-1:], f"the page from {start!r} is wrong"
        assert page[COUNT] == [len(keys) - first], f"the count from {start!r} is wrong"
        start = expected[-1] + b"\0"
        if first == 0:
            revision = parse(page[HEADER][0])[REVISION][0]
            # In a live cluster, all further pages are in the past.
            node.call(PUT, message(b"other", b"value"))


def paging_cost(node: Node, keys: list[bytes], repetitions: int) -> float:
    before = node.cpu_seconds()
    for _ in range(repetitions):
        read_pages(node, keys)
    return (node.cpu_seconds() - before) / repetitions


def paging(node: Node, count: int) -> bool:
    value = os.urandom(256)
    few, many = node.fill(b"few", count // 10, value), node.fill(b"many", count, value)
    node.restart()
    # The system counts CPU time in ticks, which are too coarse for one reading of the few keys.
    rounds = [(paging_cost(node, few, 10), paging_cost(node, many, 1)) for _ in range(ROUNDS)]
    short, long = (float(median(costs)) for costs in zip(*rounds, strict=True))
    print(f"CPU time for {len(few)} keys: {short * 1000:.0f} ms; for {count}: {long * 1000:.0f} ms")
    print(f"ratio: {long / short:.1f} (at most {CPU_RATIO_MAX})")
    return long <= CPU_RATIO_MAX * short


def large(node: Node, megabytes: int) -> bool:
    value = os.urandom(MB // 10)
    keys = node.fill(b"large", megabytes * 10, value)
    node.restart()
    # This resets the peak to the present size.
    node.process_file("clear_refs").write_text("5")
    before = node.memory("VmRSS")
    response = node.call(RANGE, message(keys[0], keys[-1] + b"\0"))
    rise = node.memory("VmHWM") - before
    for key, row in zip(keys, map(parse, parse(response)[KEYS]), strict=True):
        assert row[KEY] == [key] and row[VALUE] == [value], f"{key!r} is wrong"
    print(f"a range of {len(response) // MB} MB raises the memory from {before // MB} MB by {rise // MB} MB")
    print(f"ratio: {rise / len(response):.2f} (at most {MEMORY_RATIO_MAX})")
    return rise <= MEMORY_RATIO_MAX * len(response)


if __name__ == "__main__":
    measure = {"paging": paging, "large": large}[sys.argv[1]]
    with Cluster(1) as nodes:
        if not measure(Node(nodes), int(sys.argv[2])):
            sys.exit("FAILED: the ratio is beyond its bound")
