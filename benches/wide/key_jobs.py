"""The jobs of the key-value store beside etcd. There is a key for ten postings.

Over gRPC, one client sends the same bytes to both. Its CPU time would only hide the difference, so it does not count.
"""

import json
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from queue import SimpleQueue
from typing import Any

import grpc  # type: ignore[import-untyped]
from meter import Way
from servers import ETCD_PORT, GRPC_PORT, PATIENCE, run, running_etcd
from setting import Setting

PREFIX, END = b"k/", b"k0"
# The most operations that etcd takes in a transaction by default.
OPERATIONS_MAX = 128
PAGE, PUTS, LEASE_SECONDS = 500, 100, 3600
# Numbers of fields in the answers of etcd's protocol.
KEYS, MORE, EVENTS = 2, 3, 11


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: bytes | int) -> bytes:
    return varint(number << 3) + varint(value) if isinstance(value, int) else varint(number << 3 | 2) + varint(len(value)) + value


def message(*values: bytes | int) -> bytes:
    return b"".join(field(number, value) for number, value in enumerate(values, 1))


def parse(data: bytes) -> dict[int, list[Any]]:
    fields: dict[int, list[Any]] = defaultdict(list)
    at = 0

    def number() -> int:
        nonlocal at
        at += 1
        byte = data[at - 1]
        return byte if byte < 128 else byte & 127 | number() << 7

    while at < len(data):
        tag, value = number(), number()
        fields[tag >> 3].append(data[at : at + value] if tag & 7 == 2 else value)
        at += value if tag & 7 == 2 else 0
    return fields


def pairs(records: Iterable[bytes]) -> list[object]:
    return [(record[1][0], record[5][0]) for record in map(parse, records)]


class Store:
    """Quorate or etcd, with all keys."""

    def __init__(self, setting: Setting, interface: str) -> None:
        self.setting, self.interface, self.count = setting, interface, setting.stock.size // 10

    def start(self) -> None:
        setting = self.setting
        if self.interface == "etcd":
            self.pid, port = setting.nodes.enter_context(running_etcd(setting.folder("etcd"))), ETCD_PORT
        else:
            self.pid, port = setting.start_node(setting.folder("node"), "--etcd-listen", f"127.0.0.1:{GRPC_PORT}").process.pid, GRPC_PORT
        options = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
        self.channel = setting.nodes.enter_context(grpc.insecure_channel(f"127.0.0.1:{port}", options))
        self.first_revision = self.put(range(1), b"a")
        self.filled_revision = self.put(range(1, self.count), b"a")

    def call(self, method: str, request: bytes) -> dict[int, list[Any]]:
        return parse(self.channel.unary_unary(f"/etcdserverpb.{method}")(request, timeout=PATIENCE, wait_for_ready=True))

    def stream(self, method: str, requests: Iterable[bytes]) -> Iterator[dict[int, list[Any]]]:
        # The end of the requests would end the stream.
        queue: SimpleQueue[bytes | None] = SimpleQueue()
        for request in requests:
            queue.put(request)
        answers = self.channel.stream_stream(f"/etcdserverpb.{method}")(iter(queue.get, None), timeout=PATIENCE)
        self.setting.nodes.callback(queue.put, None)
        self.setting.nodes.callback(answers.cancel)
        return map(parse, answers)

    def put(self, numbers: range, letter: bytes, lease: int = 0) -> int:
        """Returns the revision afterwards."""
        for first in range(0, len(numbers), OPERATIONS_MAX):
            puts = (message(b"%s%08d" % (PREFIX, number), letter * 256, lease) for number in numbers[first : first + OPERATIONS_MAX])
            answer = self.call("KV/Txn", b"".join(field(2, field(2, put)) for put in puts))
        return int(parse(answer[1][0])[3][0])

    def range(self, revision: int = 0) -> list[Any]:
        return self.call("KV/Range", message(PREFIX, END, 0, revision))[KEYS]

    def pages(self) -> list[Any]:
        page = self.call("KV/Range", message(PREFIX, END, PAGE))
        records = page[KEYS]
        while page[MORE]:
            page = self.call("KV/Range", message(parse(records[-1])[1][0] + b"\0", END, PAGE))
            records += page[KEYS]
        return records

    def grant(self, count: int) -> list[object]:
        return [self.call("Lease/LeaseGrant", message(LEASE_SECONDS, id))[2][0] for id in range(1, count + 1)]

    def way(self, work: Callable[[], Any], answer: Callable[[Any], Sequence[object]], before: Callable[[], object] = tuple) -> Way:
        def prepare() -> None:
            self.start()
            before()

        return Way(self.interface, lambda: [self.pid], work, answer, prepare=prepare, counts_client=False)


def records_of(answers: Iterator[dict[int, list[Any]]], count: int) -> list[bytes]:
    records: list[bytes] = []
    while len(records) < count:
        records += [parse(event)[2][0] for event in next(answers)[EVENTS]]
    return records


def whole_range(store: Store) -> Way:
    return store.way(store.range, pairs)


def range_in_pages(store: Store) -> Way:
    return store.way(store.pages, pairs)


def past_range(store: Store) -> Way:
    return store.way(lambda: store.range(store.filled_revision), pairs, lambda: store.put(range(0, store.count, 2), b"b"))


def watch_catches_up(store: Store) -> Way:
    return store.way(lambda: records_of(store.stream("Watch/Watch", [message(message(PREFIX, END, store.first_revision))]), store.count), pairs)


def puts_to_watchers(store: Store) -> Way:
    watchers, streams = store.count // 100, []

    def watch() -> None:
        streams.append(store.stream("Watch/Watch", [message(message(PREFIX, END))] * watchers))
        for _ in range(watchers):
            next(streams[0])

    def put() -> list[bytes]:
        for number in range(PUTS):
            store.put(range(number, number + 1), b"b")
        return records_of(streams[0], PUTS * watchers)

    return replace(store.way(put, lambda records: sorted(map(str, pairs(records))), watch), is_repeatable=False)


def delete_by_prefix(store: Store) -> Way:
    way = store.way(lambda: store.call("KV/DeleteRange", message(PREFIX, END)), lambda answer: [answer[2][0], len(store.range())])
    return replace(way, is_repeatable=False)


def grant_leases(store: Store) -> Way:
    return replace(store.way(lambda: store.grant(store.count // 10), list), is_repeatable=False)


def renew_leases(store: Store) -> Way:
    ids = range(1, store.count // 10 + 1)

    def renew() -> list[object]:
        return [(answer[2][0], answer[3][0]) for _, answer in zip(ids, store.stream("Lease/LeaseKeepAlive", map(message, ids)), strict=False)]

    return store.way(renew, list, lambda: store.grant(len(ids)))


def revoke_lease(store: Store) -> Way:
    def attach() -> None:
        store.grant(1)
        store.put(range(0, store.count, 2), b"b", lease=1)

    return replace(store.way(lambda: store.call("Lease/LeaseRevoke", message(1)), lambda _: pairs(store.range()), attach), is_repeatable=False)


def on_both(job: Callable[[Store], Way], setting: Setting) -> Iterator[Way]:
    return (job(Store(setting, interface)) for interface in ("etcd", "gRPC"))


def list_keys(setting: Setting) -> Iterator[Way]:
    etcd, node = Store(setting, "etcd"), Store(setting, "gRPC")
    words = ["etcdctl", "--endpoints", f"127.0.0.1:{ETCD_PORT}", "--command-timeout", f"{PATIENCE}s", "get", "--prefix", PREFIX.decode()]
    yield Way("etcdctl", lambda: [etcd.pid], lambda: run(*words), lambda text: text.decode().split()[::2], prepare=etcd.start)
    for way in [
        setting.command("kv list --prefix k/ -o jsonl", lambda text: [json.loads(line)["key"] for line in text.splitlines()]),
        setting.python(lambda client: client.keys("k/"), lambda found: [entry.key for entry in found.entries]),
        setting.typescript("quorate.keys('k/')", "result.entries.map((entry) => entry.key)", list),
    ]:
        yield replace(way, prepare=lambda: None if setting.started else node.start())


JOBS: dict[str, Callable[[Setting], Iterator[Way]]] = {
    "keys: list": list_keys,
    "keys: whole range": partial(on_both, whole_range),
    "keys: range in pages": partial(on_both, range_in_pages),
    "keys: range at a past revision": partial(on_both, past_range),
    "keys: a watch catches up": partial(on_both, watch_catches_up),
    f"keys: {PUTS} puts, a watcher for 100 keys": partial(on_both, puts_to_watchers),
    "keys: delete by prefix": partial(on_both, delete_by_prefix),
    "keys: grants, a lease for 10 keys": partial(on_both, grant_leases),
    "keys: renewals of these leases": partial(on_both, renew_leases),
    "keys: revoke a lease with half of them": partial(on_both, revoke_lease),
}
