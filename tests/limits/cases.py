"""For each route and gRPC method: its most expensive permitted requests, and requests just above the limits of docs/limits.md."""

import base64
import itertools
import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property, partial

from harness import KIB, MIB, Grpc, Http, compact, proto
from testbed import wait_for

VALUES, OPS, POSTINGS, BATCH, PAGE, TXN_KEYS = 20_000, 128, 1000, 8190, 1000, 100_000
GROUPS, DEPTH, JOINED = 10_000, 16, 256
DONE = (200, 201, 207, "OK")
REFUSED = (400, 413, 414, 422, 431, "INVALID_ARGUMENT", "OUT_OF_RANGE", "RESOURCE_EXHAUSTED")
VALUE = 3 * MIB // 2
LARGE_BODIES = ("/v1/kv-txn", "/v1/transactions", "/v1/transactions/batch", "/v1/transfers/batch")
# 16 KiB, the most that an account or a transfer can have.
METADATA = {f"k{number:02}": "v" * 500 for number in range(32)}
PERSONAL = {f"personal.{name}": value[:490] for name, value in METADATA.items()}
POSTING = {"debit_account": "a", "credit_account": "b", "amount": "0.01"}


@dataclass
class Case:
    target: str
    label: str
    request: Callable
    is_permitted: bool
    statuses: tuple
    text: str = ""  # a regular expression
    is_fresh: bool = False  # each client needs a request of its own

    @property
    def name(self):
        return f"{self.target}: {self.label}"

    def accepts(self, reply):
        return reply.status in self.statuses and re.search(self.text, reply.text)


def b64(data):
    return base64.b64encode(data).decode()


def end_of(prefix):
    return prefix[:-1] + bytes([prefix[-1] + 1])


def keys(prefix, **more):
    return {"key": b64(prefix), "range_end": b64(end_of(prefix)), **more}


def proto_keys(prefix, *more):
    return proto((1, prefix), (2, end_of(prefix)), *more)


def repeated(name, element, count):
    return b'{"%s":[%s]}' % (name, b",".join([element] * count))


class Data:
    """The stored data. Each part is written when a case first needs it."""

    def __init__(self, node, dice):
        self.node, self.numbers = node, itertools.count(1)
        self.value = dice.randbytes(MIB)

    def new_id(self):
        return f"n{next(self.numbers)}"

    def put(self, key, value):
        return self.node.must("PUT", f"/v1/kv/{key}", value)

    def index(self):
        return self.put("mark", b"")["index"]

    def new_lease(self):
        return int(self.node.must("POST", "/v1/leases", {"ttl": "1h"})["id"])

    def fill(self, prefix, count, **more):
        for first in range(0, count, OPS):
            puts = [{"op": "put", "key": f"{prefix}{number}", "value": "", **more} for number in range(first, min(count, first + OPS))]
            self.node.must("POST", "/v1/kv-txn", {"success": puts})
        return prefix.encode()

    @cached_property
    def large(self):
        """A prefix with 63 MiB. Without its last byte, it has 64 MiB."""
        for key in [*(f"large/{number}" for number in range(63)), "larger"]:
            self.put(key, self.value)
        return b"large/"

    @cached_property
    def pair(self):
        """A prefix with almost 2 MiB, whose JSON is six times as long."""
        for number in range(2):
            self.put(f"pair/{number}", b"\x01" * (MIB - KIB))
        return b"pair/"

    @cached_property
    def full_lease(self):
        lease = self.new_lease()
        self.fill("many/", TXN_KEYS + 1, lease=str(lease))
        return lease

    @property
    def many(self):
        """A prefix with one key more than a transaction can concern."""
        assert self.full_lease
        return b"many/"

    def doomed_lease(self):
        lease = self.new_lease()
        self.fill(f"{self.new_id()}/", 10_000, lease=str(lease))
        return lease

    def deletion(self):
        """Deletes 16 MiB at once, and returns the answer."""
        for number in range(16):
            self.put(f"gone/{number}", self.value)
        return self.node.must("POST", "/v1/kv-txn", {"success": [{"op": "delete", "prefix": "gone/"}]})

    @cached_property
    def ledger(self):
        self.node.must("POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        for account in ["a", "b", "busy"]:
            self.node.must("POST", "/v1/accounts", {"id": account, "ledger": "usd", "metadata": METADATA})
        return "usd"

    @cached_property
    def full_ledger(self):
        for number in range(PAGE):
            self.node.must("POST", "/v1/accounts", {"id": f"c{number}", "ledger": self.ledger, "metadata": METADATA})
        return self.ledger

    @cached_property
    def deep_ledger(self):
        """A ledger whose prefix `g` has the most groups that a sum can have. One more is outside of it."""
        self.node.must("POST", "/v1/ledgers", {"id": "deep", "asset": "USD", "scale": 2})
        for account in ["h:1", *(f"g{number:090}" + ":x" * DEPTH for number in range(GROUPS // DEPTH))]:
            self.node.must("POST", "/v1/accounts", {"id": account, "ledger": "deep"})
        return "deep"

    def transfer(self, **more):
        assert self.ledger
        return {"id": self.new_id(), **POSTING, **more}

    def transaction(self, count=POSTINGS, pairs=7):
        assert self.ledger
        return {"id": self.new_id(), "metadata": dict(list(METADATA.items())[:pairs]), "postings": [POSTING] * count}

    @cached_property
    def busy_account(self):
        for _ in range(6):
            transfers = [self.transfer(debit_account="busy", metadata=METADATA) for _ in range(200)]
            self.node.must("POST", "/v1/transfers/batch", {"transfers": transfers})
        return "busy"

    @cached_property
    def close_file(self):
        """The path of the file of a close, which has 19 MiB."""
        self.node.must("POST", "/v1/ledgers", {"id": "old", "asset": "USD", "scale": 2, "time_zone": "UTC"})
        for account in ["old:a", "old:b"]:
            self.node.must("POST", "/v1/accounts", {"id": account, "ledger": "old"})
        metadata = {**dict(list(METADATA.items())[1:]), "date": "2025-01-01"}
        for _ in range(6):
            transfers = [self.transfer(debit_account="old:a", credit_account="old:b", metadata=metadata) for _ in range(200)]
            self.node.must("POST", "/v1/transfers/batch", {"transfers": transfers})
        wait_for("the digest of a close", lambda: self.node.must("PUT", "/v1/ledgers/old/close", {"before": "2025-02-01"}).get("digest"))
        return "/v1/ledgers/old/closes/2025-02-01"

    def posted_transfer(self):
        return self.node.must("POST", "/v1/transfers", self.transfer(metadata=METADATA))["id"]

    def posted_transaction(self):
        return self.node.must("POST", "/v1/transactions", self.transaction())

    def leader(self):
        """Elects a candidate with the largest value. Returns the name of the election and the message for its leader."""
        name = self.new_id().encode()
        stored = self.node.must("POST", "/v3/kv/put", {"key": b64(name + b"/1"), "value": b64(self.value)})
        return name, proto((1, name), (2, name + b"/1"), (3, int(stored["header"]["revision"])))


class Cases:
    def __init__(self, node, dice):
        self.node, self.data, self.all = node, Data(node, dice), []
        self.pages_and_cluster()
        self.ledger_reads()
        self.ledger_writes()
        self.joined_writes()
        self.native_keys()
        self.etcd_keys()
        self.etcd_others()
        self.grpc_keys()
        self.grpc_others()
        for target in sorted({case.target for case in self.all}):
            self.common_limits(target)

    def permitted(self, target, label, make, statuses=DONE, text="", is_fresh=False):
        self.all.append(Case(target, label, lambda: self.request(target, make()), True, statuses, text, is_fresh))

    def excessive(self, target, label, make, text):
        self.all.append(Case(target, f"above {label}", lambda: self.request(target, make()), False, REFUSED, text))

    @staticmethod
    def request(target, made):
        """Completes what a case has made: a request, a path, or a body."""
        if isinstance(made, Http | Grpc):
            return made
        if target.startswith("/"):
            return Grpc(target, made)
        method, path = re.sub(r"\{\w+\}", "9", target).split()
        return Http(method, made) if isinstance(made, str) else Http(method, path, made)

    def common_limits(self, target):
        above = partial(self.excessive, target)
        is_public = re.search("authenticate|health", target, re.IGNORECASE)
        if target.startswith("/"):
            above("the length", lambda: bytes((4 * KIB if is_public else 2 * MIB) + 1), "request is too large")
            return
        method, path = re.sub(r"\{\w+\}", "9", target).split()
        if method in ("GET", "DELETE"):
            above("the target", lambda: f"{path}?".ljust(28 * KIB + 1, "x"), "uri_bytes_max")
        elif is_public:
            above("the body", lambda: b"{}".ljust(4 * KIB + 1), "4096")
        elif path.startswith("/v3/"):
            is_write = re.search("put|delete|txn|compaction|grant|keepalive|revoke", path)
            above("the body", lambda: b"{}".ljust((3 * MIB if is_write else MIB) + 1), "request is too large")
        elif path.startswith("/v1/kv/"):
            above("the body", lambda: bytes(VALUE + 1), "value_bytes_max")
        else:
            above("the body", lambda: b"{}".ljust((8 * MIB if path in LARGE_BODIES else MIB) + 1), "body_bytes_max")
        parses_nothing = re.search("^GET|^DELETE|/v1/kv/|renew|lease/leases|status|defragment|health", target)
        # Each joined request is parsed alone, with the limits of its own route.
        parses_nothing = parses_nothing or path == "/v1/requests"
        if not parses_nothing:
            above("the depth", lambda: b'{"x":' + b"[" * 127 + b"]" * 127 + b"}", "127 levels")
        if not parses_nothing and not is_public:
            above("the values", lambda: repeated(b"x", b'{"":0}', VALUES // 2), "20000 JSON values")

    def pages_and_cluster(self):
        """The cost of these routes depends only on the length of the request."""
        pages = "/ /console /docs /errors /livez /metrics /openapi.json /readyz /version /v1/backup /v1/cluster /v1/cluster/consistency"
        pages += " /v1/cluster/replication /v1/history /v1/periods /v1/tokens /v1/whoami /v1/wipes /v3/version /v3/health /v3/url"
        pages += " /v3/metrics /v3/livez /v3/readyz"
        for path in pages.split():
            self.permitted(f"GET {path}", "plain", lambda: None)
        self.permitted("GET /console/{file}", "a library", lambda: "/console/vendor/uplot.js")
        self.permitted("GET /errors/{code}", "plain", lambda: "/errors/overloaded")
        for target in ["GET /v1/periods/{number}", "GET /v1/idempotency/{key}", "DELETE /v1/tokens/{name}", "DELETE /v1/cluster/members/{id}"]:
            self.permitted(target, "unknown", lambda: None, (404, 422), "not_found")
        changes = ["init", "leader/transfer", "members", "upgrade", "members/{id}/demote", "members/{id}/promote", "members/{id}/replace"]
        changes += ["backups/full", "backups/forget"]
        others = ["PUT /v1/cluster/members/{id}", "PUT /v1/history", "POST /v1/tokens/{name}/rotate", "POST /v1/ledgers", "POST /v1/leases"]
        others += ["PUT /v1/accounts/{id}/freeze", "PUT /v1/ledgers/{id}/close", "PUT /v1/ledgers/{id}/time-zone"]
        others += ["PUT /v1/transfers/{id}/dispute"]
        fields = compact({f"x{number}": 0 for number in range(VALUES - 1)}).ljust(MIB)
        for target in [*(f"POST /v1/cluster/{path}" for path in changes), *others, "POST /v1/tokens", "PUT /v1/kv-revision"]:
            self.permitted(target, "most fields", lambda: fields, (400,), "unknown_field")
        self.excessive("POST /v1/ledgers", "the name of a field", lambda: {"x" * 1025: 0}, "1024 bytes")
        self.excessive("GET /version", "the head", lambda: Http("GET", "/version", None, {f"h{n}": "" for n in range(61)}), "headers_max")

    def ledger_reads(self):
        data, add = self.data, self.permitted
        lists = {
            "GET /v1/transfers": lambda: f"/v1/transfers?account={data.busy_account}",
            "GET /v1/accounts/{id}/transfers": lambda: f"/v1/accounts/{data.busy_account}/transfers?",
            "GET /v1/accounts/{id}/statement": lambda: f"/v1/accounts/{data.busy_account}/statement?",
            "GET /v1/transfers/{id}/steps": lambda: f"/v1/transfers/{data.posted_transaction()['id']}/steps?",
        }
        for target, path in lists.items():
            add(target, "export", lambda path=path: Http("GET", path(), None, {"Accept": "text/csv"}))
        lists["GET /v1/accounts"] = lambda: f"/v1/accounts?ledger={data.full_ledger}&at_index={data.index()}"
        for target, path in lists.items():
            add(target, "spreadsheet", lambda path=path: Http("GET", f"{path()}&layout=spreadsheet", None, {"Accept": "text/csv"}))
        lists["GET /v1/transactions"] = lambda: f"/v1/transactions?account={data.busy_account}"
        lists["GET /v1/accounts/{id}/history"] = lambda: f"/v1/accounts/{data.busy_account}/history?"
        lists["GET /v1/transfers/{id}/history"] = lambda: f"/v1/transfers/{data.posted_transaction()['id']}/history?"
        lists["GET /v1/ledgers"] = lambda: "/v1/ledgers?"
        lists["GET /v1/kv"] = lambda: f"/v1/kv?prefix={data.large.decode()}&at_index={data.index()}"
        lists["GET /v1/kv-history/{key}"] = lambda: f"/v1/kv-history/{data.pair.decode()}0?"
        for target, path in lists.items():
            add(target, "longest page", lambda path=path: f"{path()}&limit={PAGE}")
            self.excessive(target, "the page", lambda path=path: f"{path()}&limit={PAGE + 1}", "1 to 1000")
        add("GET /v1/accounts/{id}", "past", lambda: f"/v1/accounts/{data.busy_account}?at_index={data.index()}")
        add("GET /v1/ledgers/{id}", "plain", lambda: f"/v1/ledgers/{data.ledger}")
        add("GET /v1/ledgers/{id}/trial-balance", "many accounts", lambda: f"/v1/ledgers/{data.full_ledger}/trial-balance")
        target = "GET /v1/ledgers/{id}/sums"
        add(target, "most groups", lambda: f"/v1/ledgers/{data.deep_ledger}/sums?prefix=g&depth={DEPTH}")
        add(target, "by date", lambda: f"/v1/ledgers/{data.ledger}/sums?prefix={data.busy_account}&by=date&at=2100-01-01")
        self.excessive(target, "the groups", lambda: f"/v1/ledgers/{data.deep_ledger}/sums?depth={DEPTH}", "10000 groups")
        self.excessive(target, "the depth", lambda: f"/v1/ledgers/{data.ledger}/sums?depth={DEPTH + 1}", "0 to 16")
        target = "GET /v1/ledgers/{id}/turnover"
        add(target, "by date", lambda: f"/v1/ledgers/{data.ledger}/turnover?prefix={data.busy_account}&by=date")
        self.excessive(target, "the groups", lambda: f"/v1/ledgers/{data.deep_ledger}/turnover?depth={DEPTH}", "10000 groups")
        add("GET /v1/ledgers/{id}/close", "plain", lambda: f"/v1/ledgers/{data.ledger}/close")
        add("GET /v1/ledgers/{id}/closes/{before}", "most metadata", lambda: data.close_file)
        add("GET /v1/transfers/{id}", "most metadata", lambda: f"/v1/transfers/{data.posted_transfer()}")
        add("GET /v1/transactions/{id}", "most postings", lambda: f"/v1/transactions/{data.posted_transaction()['id']}")
        add("GET /v1/feed", "largest entry", lambda: f"/v1/feed?since={int(data.posted_transaction()['index']) - 1}")
        add("GET /v1/log/applied", "largest entry", lambda: f"/v1/log/applied?from={data.posted_transaction()['index']}")

    def ledger_writes(self):
        data, add, above = self.data, self.permitted, self.excessive

        def patch(path, metadata):
            return Http("PATCH", path, {"metadata": metadata})

        def file(media, text):
            assert data.ledger
            return Http("POST", "/v1/transfers/batch", text, {"Content-Type": media})

        def table(count):
            return file("text/csv", b"id,debit_account,credit_account,amount\n" + b"".join(b"r%d,a,b,0.01\n" % row for row in range(count)))

        def refunds():
            earlier = data.posted_transfer()
            return {"transfers": [{"id": data.new_id(), "kind": "refund", "of": earlier} for _ in range(BATCH)]}

        with_metadata = {
            "POST /v1/accounts": lambda pairs: {"id": data.new_id(), "ledger": data.ledger, "metadata": pairs},
            "POST /v1/transfers": lambda pairs: data.transfer(metadata=pairs),
            "PATCH /v1/accounts/{id}": lambda pairs: patch(f"/v1/accounts/{data.transfer()['debit_account']}", pairs),
            "PATCH /v1/transfers/{id}": lambda pairs: patch(f"/v1/transfers/{data.posted_transfer()}", pairs),
        }
        for target, make in with_metadata.items():
            add(target, "most metadata", partial(make, METADATA), is_fresh=True)
            above(target, "the pairs", partial(make, {**METADATA, "x": ""}), "at most 32")
            above(target, "a value", partial(make, {"x": "v" * 513}), "at most 512")
        add("POST /v1/transfers", "most steps", lambda: {"id": data.new_id(), "kind": "refund", "of": data.posted_transaction()["id"]})
        add("PATCH /v1/transactions/{id}", "most postings", lambda: patch(f"/v1/transactions/{data.posted_transaction()['id']}", {"x": "y"}))
        target = "POST /v1/transactions"
        add(target, "most postings", data.transaction, is_fresh=True)
        above(target, "the postings", lambda: data.transaction(POSTINGS + 1), "1000")
        above(target, "the postings by far", lambda: repeated(b"postings", b"{}", 2_700_000), "1000")
        above(target, "the entry", lambda: data.transaction(pairs=9), "4 MiB")
        target = "POST /v1/transactions/batch"
        add(target, "most postings", lambda: {"transactions": [data.transaction(2, 0) for _ in range(BATCH // 2)]})
        above(target, "the postings", lambda: {"transactions": [data.transaction(2, 0) for _ in range(BATCH // 2 + 1)]}, "batch_transfers_max")
        above(target, "the postings by far", lambda: repeated(b"transactions", repeated(b"postings", b"{}", POSTINGS), 2700), "batch_transfers_max")
        target = "POST /v1/transfers/batch"
        add(target, "most bytes", lambda: compact({"transfers": [data.transfer(metadata={"k": "v" * 430}) for _ in range(BATCH)]}).ljust(8 * MIB))
        add(target, "most steps", refunds, (422,), "batch_refused|nothing_posted")
        add(target, "most personal values", lambda: {"transfers": [data.transfer(metadata=PERSONAL) for _ in range(200)]}, is_fresh=True)
        add(target, "most rows", lambda: table(BATCH))
        above(target, "the transfers", lambda: {"transfers": [data.transfer() for _ in range(BATCH + 1)]}, "batch_transfers_max")
        above(target, "the rows", lambda: table(BATCH + 1), "batch_transfers_max")
        above(target, "the lines", lambda: table(100_000), "100000 lines")
        above(target, "the separators", lambda: file("application/jsonl", b"{" + b'"":0,' * 1_000_000), "1000000 separators")

    def joined_writes(self):
        data, target = self.data, "POST /v1/requests"

        def joined(path, make, count=JOINED):
            return {"requests": [{"path": path, "body": make()} for _ in range(count)]}

        def add(label, make):
            # Among many, the node may refuse single requests for want of room.
            self.permitted(target, label, make, text='"status":(20[01]|422|429)', is_fresh=True)

        def refunds():
            earlier = data.posted_transaction()["id"]
            return joined("/v1/transfers", lambda: {"id": data.new_id(), "kind": "refund", "of": earlier})

        add("most requests", lambda: joined("/v1/transfers", data.transfer))
        add("largest entries", lambda: joined("/v1/transactions", data.transaction, 16))
        add("most steps", refunds)
        self.excessive(target, "the requests", lambda: joined("/v1/transfers", data.transfer, JOINED + 1), "at most 256")
        self.excessive(target, "the requests by far", lambda: repeated(b"requests", b"{}", 340_000), "at most 256|20000 JSON values")

    def native_keys(self):
        data, add, above = self.data, self.permitted, self.excessive

        def gets(count):
            return {"success": [{"op": "get", "prefix": data.pair.decode()}] * count}

        def puts(count, length):
            return {"success": [{"op": "put", "key": f"put/{number}", "value": "v" * length} for number in range(count)]}

        add("GET /v1/kv/{key}", "largest value", lambda: Http("GET", f"/v1/kv/{data.pair.decode()}0", None, {"Accept": "application/json"}))
        add("PUT /v1/kv/{key}", "largest value", lambda: Http("PUT", "/v1/kv/" + "k" * 4 * KIB, bytes(VALUE)))
        above("PUT /v1/kv/{key}", "the key", lambda: "/v1/kv/" + "k" * (4 * KIB + 1), "4096")
        add("DELETE /v1/kv/{key}", "largest value", lambda: f"/v1/kv/{data.leader()[0].decode()}/1", (200, 404))
        add("GET /v1/kv-watch", "previous values", lambda: f"/v1/kv-watch?prev=true&since={int(data.deletion()['index']) - 1}")
        target = "POST /v1/kv-txn"
        add(target, "largest answer", lambda: gets(1))
        add(target, "largest entry", lambda: puts(OPS, 31 * KIB))
        above(target, "the answer", lambda: gets(2), "2 MiB")
        above(target, "the keys", lambda: {"success": [{"op": "delete", "prefix": data.many.decode()}]}, "100,?000")
        above(target, "the operations", lambda: puts(OPS + 1, 1), "at most 128")
        above(target, "the operations by far", lambda: repeated(b"success", b"{}", 2_700_000), "at most 128")
        add("GET /v1/leases/{id}", "many keys", lambda: f"/v1/leases/{data.full_lease}")
        add("POST /v1/leases/{id}/renew", "many keys", lambda: f"/v1/leases/{data.full_lease}/renew")
        add("DELETE /v1/leases/{id}", "many keys", lambda: f"/v1/leases/{data.doomed_lease()}", (200, 404))

    def etcd_keys(self):
        data, add, above = self.data, self.permitted, self.excessive

        def past(prefix, count, **more):
            return {"success": [{"request_range": keys(prefix, revision=self.node.revision(), **more)}] * count}

        def conditions(count):
            return {"compare": [keys(data.large, target="VALUE", result="NOT_EQUAL", value="eA==")] * count}

        def watch():
            return Http("POST", "/v3/watch", {"create_request": keys(b"gone/", prev_kv=True, start_revision=data.deletion()["revision"])}, lines=2)

        target = "POST /v3/kv/range"
        add(target, "long answer", lambda: keys(data.large[:-1]))
        add(target, "largest sorted answer", lambda: keys(data.large, sort_order="DESCEND"))
        add(target, "many keys", lambda: keys(data.many, sort_order="DESCEND", sort_target="MOD"))
        above(target, "the answer", lambda: keys(data.large[:-1], sort_order="DESCEND"), "64 MiB")
        add("POST /v3/kv/put", "largest value", lambda: {"key": b64(b"put"), "value": b64(bytes(VALUE)), "prev_kv": True})
        above("POST /v3/kv/put", "the value", lambda: {"key": b64(b"put"), "value": b64(bytes(VALUE + 1))}, "request is too large")
        add("POST /v3/kv/deleterange", "most keys", lambda: keys(data.fill("json/", TXN_KEYS)))
        above("POST /v3/kv/deleterange", "the answer", lambda: keys(data.large, prev_kv=True), "request is too large")
        target = "POST /v3/kv/txn"
        add(target, "largest past", lambda: past(data.pair, 1))
        add(target, "most work", lambda: conditions(2))
        above(target, "the work", lambda: conditions(OPS), "request is too large")
        above(target, "the bytes of the past", lambda: past(data.pair, 2), "2 MiB")
        above(target, "the bytes of the past by far", lambda: past(data.large, OPS), "2 MiB")
        above(target, "the keys of the past", lambda: past(data.many, 1, count_only=True), "100000 keys")
        above(target, "the operations", lambda: past(b"x", OPS + 1), "too many operations")
        add("POST /v3/watch", "previous values", watch)
        add("POST /v3/maintenance/hash", "all keys", lambda: keys(data.large))

    def etcd_others(self):
        data = self.data

        def add(path, make=dict, statuses=DONE, text=""):
            # The gateway ignores unknown fields, but parses them.
            self.permitted(f"POST /v3/{path}", "most values", lambda: {**make(), "x": [{"": 0}] * (VALUES // 2 - 5)}, statuses, text)

        for path in ["cluster/member/list", "maintenance/status", "maintenance/alarm", "maintenance/defragment"]:
            add(path)
        for group in ["lease", "kv/lease"]:
            add(f"{group}/leases")
            add(f"{group}/timetolive", lambda: {"ID": data.full_lease, "keys": True})
            add(f"{group}/revoke", lambda: {"ID": data.doomed_lease()}, (200, 404))
        add("lease/grant", lambda: {"TTL": 9_000_000_000})
        add("lease/keepalive", lambda: {"ID": data.full_lease})
        add("kv/compaction", lambda: {"revision": self.node.revision()}, (200, 400), "header|compacted")
        add("maintenance/transfer-leadership", lambda: {"targetID": 9}, (400,), "transferee")
        self.excessive("POST /v3/lease/grant", "the time", lambda: {"TTL": 9_000_000_001}, "too large lease TTL")
        login = {"name": "admin", "password": self.node.token, "x": [{"": 0}] * 560}
        for path in ["auth/authenticate", "health"]:
            self.permitted(f"POST /v3/{path}", "most values", lambda: compact(login).ljust(4 * KIB))

    def grpc_keys(self):
        data, add, above = self.data, self.permitted, self.excessive

        def past(count):
            return proto((2, proto((1, proto_keys(data.pair, (4, self.node.revision())))))) * count

        def nested(count):
            return proto((2, proto((4, nested(count - 1))))) if count else b""

        target = "/etcdserverpb.KV/Range"
        add(target, "long answer", lambda: proto_keys(data.large[:-1]))
        add(target, "largest sorted answer", lambda: proto_keys(data.large, (5, 2)))
        add(target, "many keys", lambda: proto_keys(data.many))
        above(target, "the answer", lambda: proto_keys(data.large[:-1], (5, 2)), "64 MiB")
        add("/etcdserverpb.KV/RangeStream", "long answer", lambda: proto_keys(data.large[:-1]))
        add("/etcdserverpb.KV/Put", "largest value", lambda: proto((1, b"put"), (2, bytes(VALUE)), (4, 1)))
        add("/etcdserverpb.KV/DeleteRange", "largest answer", lambda: proto_keys(data.fill("grpc/", 45_000), (3, 1)))
        add("/etcdserverpb.KV/Compact", "all", lambda: proto((1, self.node.revision())), ("OK", "OUT_OF_RANGE"))
        target = "/etcdserverpb.KV/Txn"
        add(target, "largest past", lambda: past(1))
        add(target, "deepest", lambda: nested(16))
        above(target, "the bytes of the past", lambda: past(2), "2 MiB")
        above(target, "the depth", lambda: nested(17), "32")
        above(target, "the fields", lambda: proto((1, b"")) * (VALUES + 1), "20,?000")
        watch = "/etcdserverpb.Watch/Watch"
        add(watch, "previous values", lambda: Grpc(watch, proto((1, proto_keys(b"gone/", (3, int(data.deletion()["revision"])), (6, 1)))), 2))

    def grpc_others(self):
        data = self.data

        def add(method, make=bytes, statuses=DONE, is_fresh=False, length=2 * MIB):
            def padded():
                message = make()
                return message + proto((99, bytes(length - len(message) - 5)))

            self.permitted(method, "longest message", padded, statuses, is_fresh=is_fresh)

        for method in ["Status", "Alarm", "Defragment", "Hash", "HashKV"]:
            add(f"/etcdserverpb.Maintenance/{method}")
        add("/etcdserverpb.Maintenance/MoveLeader", lambda: proto((1, 9)), ("FAILED_PRECONDITION",))
        add("/etcdserverpb.Cluster/MemberList")
        add("/etcdserverpb.Lease/LeaseLeases")
        add("/etcdserverpb.Lease/LeaseGrant", lambda: proto((1, 3600)))
        add("/etcdserverpb.Lease/LeaseRevoke", lambda: proto((1, data.doomed_lease())), ("OK", "NOT_FOUND"))
        add("/etcdserverpb.Lease/LeaseKeepAlive", lambda: proto((1, data.full_lease)))
        add("/etcdserverpb.Lease/LeaseTimeToLive", lambda: proto((1, data.full_lease), (2, 1)))
        add("/etcdserverpb.Auth/Authenticate", lambda: proto((1, b"admin"), (2, self.node.token.encode())), length=4 * KIB)
        add("/grpc.health.v1.Health/Check", length=4 * KIB)
        add("/v3lockpb.Lock/Lock", lambda: proto((1, data.new_id().encode())), is_fresh=True)
        add("/v3lockpb.Lock/Unlock", lambda: proto((1, data.leader()[0] + b"/1")))
        add("/v3electionpb.Election/Campaign", lambda: proto((1, data.new_id().encode()), (3, data.value)), is_fresh=True)
        add("/v3electionpb.Election/Proclaim", lambda: proto((1, data.leader()[1]), (2, data.value)))
        add("/v3electionpb.Election/Resign", lambda: proto((1, data.leader()[1])))
        for method in ["Leader", "Observe"]:
            add(f"/v3electionpb.Election/{method}", lambda: proto((1, data.leader()[0])))
