"""For etcd.sh: sends the same requests to two empty stores and compares the answers. Usage: etcd.py SEED ETCD_URL QUORATE_URL...

Status and body must be equal, with all revisions. The exceptions:
- Ids of clusters, members and generated leases, terms, sizes, versions, URLs and the time left of a lease are replaced.
- Lists of leases and of a lease's keys are sorted. etcd promises no order for them.
- A watch may put several revisions into one message. It must not split a revision.
- If a body cannot be read, only status and code count. The text comes from the JSON library of Go.
- A put in a transaction can lack both the key whose value it keeps, and its lease. etcd then names the key, and Quorate the lease.
- Quorate follows etcd 3.5. Where 3.4 answers otherwise, its answer is changed to that of 3.5.
"""

import base64
import http.client
import itertools
import json
import random
import sys

# After this time, a request counts as hanging.
SECONDS = 120
RANDOM_COMMANDS = 1200
# So many hundreds of these commands use `KEYS`. Each further one draws its own keys.
TEXT_TURNS = 4
REPLACED = {"cluster_id", "member_id", "raft_term", "leader", "raftIndex", "raftTerm", "raftAppliedIndex", "dbSize", "dbSizeInUse",
            "name", "peerURLs", "clientURLs", "etcdserver", "etcdcluster"}
# Stands for the lease id that each store has generated.
GENERATED = "generated lease"
EVERYTHING = {"key": b"\0", "range_end": b"\0"}
# etcd sorts with an unstable algorithm. Up to six keys, it leaves equal ones in the order of their keys.
KEYS = [key.encode() for key in ("a", "a/1", "a/é", "b", "b c", "日本")]
ENDS = [b"a0", b"b", b"c", b"\xff"]
# Keys and bounds at both ends of all keys, and of those with a prefix.
EDGES = [b"\0", b"\0\0", b"\0\xff", b"a", b"a\0", b"a\xfe", b"a\xff", b"a\xff\0", b"a\xff\xff", b"b", b"\xff", b"\xff\0", b"\xff\xff", b"\xff" * 4096]
SORT_TARGETS = ["KEY", "VERSION", "CREATE", "MOD", "VALUE"]
SORT_ORDERS = ["NONE", "ASCEND", "DESCEND"]
RESULTS = ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"]
TARGETS = {"VERSION": "version", "CREATE": "create_revision", "MOD": "mod_revision", "VALUE": "value", "LEASE": "lease"}
BOUNDS = ["min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"]


def encode(body):
    """Bytes become base64. A string is sent as it is."""
    return body if isinstance(body, str) else json.dumps(body, default=lambda data: base64.b64encode(data).decode())


def normal(value):
    """Replaces what may differ. A field that is missing, empty or of another type still differs."""
    if isinstance(value, list):
        return [normal(item) for item in value]
    if not isinstance(value, dict):
        return value
    value = {name: type(item).__name__ if name in REPLACED and item else normal(item) for name, item in value.items()}
    if "grantedTTL" in value and 0 < int(value.get("TTL", 0)) <= int(value["grantedTTL"]) + 2:
        value["TTL"] = "left"
    if "raftTerm" in value and "version" in value:
        value["version"] = "str"
    if "members" in value:
        value["members"] = sorted({json.dumps({**member, "ID": type(member.get("ID")).__name__}, sort_keys=True) for member in value["members"]})
    for name in {"keys", "leases"} & value.keys():
        value[name].sort(key=str)
    return value


class Store:
    def __init__(self, urls):
        self.addresses = itertools.cycle(url.removeprefix("http://") for url in urls)
        self.generated = None

    def open(self, path, body):
        """Sends a request to the next node, and returns the response."""
        connection = http.client.HTTPConnection(next(self.addresses), timeout=SECONDS)
        text = None if body is None else encode(body).replace(GENERATED, self.generated or GENERATED)
        if text and (not path.startswith("/v3/kv/") or "serializable" in text):
            # A node may answer these from its own state. A linearizable read brings that up to date.
            connection.request("POST", "/v3/kv/range", encode({"key": b"a"}))
            connection.getresponse().read()
        connection.request("POST" if text is not None else "GET", path, text)
        return connection.getresponse()

    def parse(self, data):
        text = data.decode(errors="replace")
        try:
            return normal(json.loads(text.replace(f'"{self.generated}"', f'"{GENERATED}"')))
        except ValueError:
            return {"not JSON": text}

    def ask(self, path, body):
        try:
            with self.open(path, body) as response:
                answer = {"status": response.status, **self.parse(response.read())}
        except (OSError, http.client.HTTPException) as error:
            return {"no answer": repr(error)}
        if path.endswith("/grant") and not body.get("ID") and int(answer.get("ID", 0)) > 0:
            self.generated, answer["ID"] = answer["ID"], GENERATED
        return answer

    def revision(self):
        return int(self.ask("/v3/kv/range", {"key": b"a"})["header"]["revision"])

    def message(self, stream):
        try:
            return self.parse(stream.readline())
        except (OSError, http.client.HTTPException) as error:
            return {"no answer": repr(error)}

    def events(self, stream, last):
        """Reads a watch up to the revision `last`, or to a message without events. Returns one item for each revision of a message."""
        items = []
        while True:
            message = self.message(stream)
            result = message.get("result", {})
            if "events" not in result:
                return items + [message]
            newest = int(result.get("header", {}).pop("revision", 0))
            for revision, events in itertools.groupby(result.pop("events"), lambda event: int(event["kv"]["mod_revision"])):
                items.append({**result, "events": list(events), "header covers the events": newest >= revision})
                if revision >= last:
                    return items


ETCD, QUORATE = STORES = Store(sys.argv[2:3]), Store(sys.argv[3:])
counts = {"answers": 0, "differences": 0}


def judge(path, body, expected, found):
    counts["answers"] += 1
    if expected != found:
        counts["differences"] += 1
        print(f"\nanswer {counts['answers']}: {path} {str(body)[:2000]}")
        for name, answer in ("expected", expected), ("Quorate", found):
            print(f"  {name:8} {json.dumps(answer, sort_keys=True)[:3000]}", flush=True)
    return expected == found


def level():
    """If the stores have drifted apart, empties both at the same revision. Otherwise one fault would spoil all later answers."""
    if ETCD.ask("/v3/kv/range", EVERYTHING) != QUORATE.ask("/v3/kv/range", EVERYTHING):
        print("  The keys differ now, so all are deleted. Later reads of older revisions can differ for this reason.")
        newest = max(store.revision() for store in STORES)
        for store in STORES:
            for _ in range(newest + 1 - store.revision()):
                store.ask("/v3/kv/put", {"key": b"a"})
            store.ask("/v3/kv/deleterange", EVERYTHING)


def can_lack_key_and_lease(txn):
    operations = txn.get("success", []) + txn.get("failure", [])
    has_both = any({"ignore_value", "lease"} <= operation.get("request_put", {}).keys() for operation in operations)
    return has_both or any(can_lack_key_and_lease(operation.get("request_txn", {})) for operation in operations)


def same(path, body, only=None):
    answers = [store.ask(path, body) for store in STORES]
    errors = [answer.get("message") for answer in answers]
    if errors == ["etcdserver: key not found", "etcdserver: requested lease not found"] and can_lack_key_and_lease(body):
        return
    if answers[0].get("status") == 412:
        answers[0]["status"] = 400
    if only:
        answers = [{name: answer.get(name) for name in only} for answer in answers]
    if not judge(path, body, *answers):
        level()


def kv(call, **body):
    same(f"/v3/kv/{call}", body)


def lease(call, **body):
    same(f"/v3/lease/{call}", body)


def put(key, value=b"v", **options):
    return {"request_put": {"key": key, "value": value, **options}}


def get(key, **options):
    return {"request_range": {"key": key, **options}}


def delete(key, **options):
    return {"request_delete_range": {"key": key, **options}}


def nested(**body):
    return {"request_txn": body}


class Watch:
    """A watch on both stores."""

    def __init__(self, **request):
        self.body = {"create_request": request}
        self.streams = [(store, store.open("/v3/watch", self.body)) for store in STORES]
        judge("/v3/watch", self.body, *([stream.status, store.message(stream)] for store, stream in self.streams))

    def check(self, last=0):
        """Compares the events up to the revision `last`, and ends the watch. Of a long list, it prints the first difference."""
        pairs = list(itertools.zip_longest(*(store.events(stream, last) for store, stream in self.streams)))
        judge("/v3/watch", self.body, *next((pair for pair in pairs if pair[0] != pair[1]), pairs[0]))
        for _, stream in self.streams:
            stream.close()


def check_watches(watches):
    """Every watch must cover the key `a`. A last put and a last delete of it mark the end, whatever the filter is."""
    kv("put", key=b"a", value=b"end")
    last = ETCD.revision()
    kv("deleterange", key=b"a")
    for watch in watches:
        watch.check(last)


def members():
    same("/version", None)
    same("/health", None, only=["status", "health"])
    same("/v3/cluster/member/list", {})
    same("/v3/maintenance/status", {})
    # etcd 3.4 leaves the header out.
    same("/v3/maintenance/alarm", {"action": "GET"}, only=["status", "alarms"])
    same("/v3/auth/authenticate", {"name": "user", "password": "secret"})


def keys():
    kv("range", **EVERYTHING)
    kv("deleterange", key=b"a")
    for key, value in zip(KEYS[::-1] + KEYS[1:4] + KEYS[2:3], [b"3", b"", b"\xff\0", b"1", b"1", b"9", b"5", b"2", b"7", b"4"]):
        kv("put", key=key, value=value, prev_kv=True)
    for key, end in (b"a", b""), (b"none", b""), (b"a/", b"a0"), (b"b", b"\0"), (b"b", b"a"), (b"a", b"a"), (b"a\0", b"\xff"), (b"a", b"a/\xc3"):
        for options in {}, {"keys_only": True}, {"count_only": True}, {"limit": 1}, {"limit": 1, "count_only": True}, {"serializable": True}:
            kv("range", key=key, range_end=end, **options)
    for target, order, limit in itertools.product(SORT_TARGETS, SORT_ORDERS, (0, 2)):
        kv("range", **EVERYTHING, sort_target=target, sort_order=order, limit=limit)
    kv("range", **EVERYTHING, sort_target="VALUE", sort_order="DESCEND", keys_only=True)
    for bound, limit in itertools.product(BOUNDS, (0, 1)):
        kv("range", **EVERYTHING, limit=limit, **{bound: 5})
    for limit in -1, 6, 7:
        kv("range", **EVERYTHING, limit=limit)
    kv("put", key=b"a", ignore_value=True, prev_kv=True)
    kv("deleterange", key=b"a", prev_kv=True)
    kv("put", key=b"a")
    kv("deleterange", key=b"b", range_end=b"a")
    kv("deleterange", key=b"a/", range_end=b"a0", prev_kv=True)
    kv("deleterange", key=b"b c", range_end=b"\0")
    for revision in range(-1, ETCD.revision() + 2):
        kv("range", **EVERYTHING, revision=revision)
    kv("put", key=b"k" * 4096, value=b"v" * 2**20)
    kv("deleterange", key=b"k" * 4096, prev_kv=True)


def edges():
    start = ETCD.revision() + 1
    kv("deleterange", **EVERYTHING)
    lease("grant", ID=8, TTL=600)
    for key in EDGES * 2:
        kv("put", key=key, value=b"v", lease=8, prev_kv=True)
    full = ETCD.revision()
    for key, end in itertools.product(EDGES, [b"", *EDGES, b"\xff" * 5000]):
        kv("range", key=key, range_end=end, keys_only=True)
    lease("timetolive", ID=8, keys=True)
    kv("deleterange", key=b"a\xfe", range_end=b"a\xff\0", prev_kv=True)
    kv("deleterange", key=b"\xff\0", range_end=b"\xff\xff", prev_kv=True)
    kv("txn", compare=[{"key": b"\xff", "range_end": b"\0", "version": 2}] * 128, success=[get(b"\xff\xff", range_end=b"\0", count_only=True)] * 128)
    lease("revoke", ID=8)
    for key in EDGES:
        kv("range", key=key, range_end=b"\0", revision=full, limit=2)
    check_watches([Watch(key=b"a", range_end=end, start_revision=start, prev_kv=True) for end in (b"\0", b"a\xff", b"b", b"\xff", b"\xff\xff")])


def forms():
    kv("put", key=b"a", value=b"camel", prevKv=True)
    kv("put", key=b"a", ignoreValue=True, ignoreLease=True, lease="0")
    kv("range", key=b"a", rangeEnd=b"z", sortOrder=2, sortTarget=3, keysOnly=True, limit="1", minModRevision="2", maxCreateRevision=99)
    kv("range", key=b"a", countOnly=True, unknown_field=1)
    kv("range", key=b"a", range_end=None, limit=None)
    kv("txn", compare=[{"key": b"a", "target": 2, "result": 1, "modRevision": 1}, {"key": b"none", "target": 1, "createRevision": "0"}],
       success=[{"requestPut": {"key": b"a", "prevKv": True}}, {"requestRange": {"key": b"a"}},
                {"requestDeleteRange": {"key": b"b", "prevKv": True}}, {"requestTxn": {}}])
    same("/v3/kv/range", "")
    for body in "{", "[]", '{"key": "!"}', '{"key": 1}', '{"key": "YQ==", "limit": "x"}', '{"key": "YQ==", "sort_order": "UP"}':
        same("/v3/kv/range", body, only=["status", "code"])
    same("/v3/kv/none", {}, only=["status"])


def leases():
    lease("leases")
    lease("grant", ID=1, TTL=600)
    lease("grant", ID=1, TTL=600)
    lease("grant", ID=str(2**63 - 1), TTL="700")
    lease("grant", TTL=800)
    lease("grant", ID=2, TTL=9_000_000_001)
    lease("leases")
    for key, holder in (b"b", 1), (b"a", "1"), (b"a/1", 1), (b"a/1", GENERATED), (b"b c", 1), (b"b c", 0), (b"a", 404):
        kv("put", key=key, value=b"leased", lease=holder, prev_kv=True)
    kv("put", key=b"a", value=b"kept", ignore_lease=True)
    kv("put", key=b"b c", lease=GENERATED, ignore_value=True)
    kv("range", **EVERYTHING)
    kv("deleterange", key=b"b c")
    for holder in 1, GENERATED, str(2**63 - 1), 404, 0, 1:
        lease("keepalive", ID=holder)
        lease("timetolive", ID=holder)
        lease("timetolive", ID=holder, keys=True)
        lease("revoke", ID=holder)
        kv("range", **EVERYTHING)
    lease("grant", ID=1, TTL=600)
    for call in "timetolive", "leases", "revoke":
        kv(f"lease/{call}", ID=1)


def expiry():
    watch = Watch(**EVERYTHING, prev_kv=True, filters=["NOPUT"])
    lease("grant", ID=3, TTL=6)
    kv("txn", success=[put(b"b", lease=3), put(b"a", lease=3)])
    watch.check()
    lease("keepalive", ID=3)
    lease("timetolive", ID=3)
    # The shortest TTL is 2 s. These leases have no keys, so their end takes no revision.
    for number, ttl in enumerate((1, 0, -1), 4):
        lease("grant", ID=number, TTL=ttl)
        # The answers are not compared, because the lease may have ended by itself.
        for store in STORES:
            store.ask("/v3/lease/revoke", {"ID": number})


def transactions():
    lease("grant", ID=7, TTL=600)
    kv("txn")
    kv("txn", success=[get(b"a"), put(b"a", b"5", lease=7), get(b"a"), put(b"b", b"6"), get(**EVERYTHING), delete(b"none")])
    now = ETCD.revision()
    operands = {"VERSION": (0, 1, 2), "CREATE": (0, now, now + 1), "MOD": (0, now, now + 1), "VALUE": (b"", b"5", b"6"), "LEASE": (0, 7, 8)}
    places = {"key": b"a"}, {"key": b"none"}, {"key": b"a", "range_end": b"c"}, {"key": b"x", "range_end": b"y"}
    for target, result, place in itertools.product(TARGETS, RESULTS, places):
        kv("txn", success=[nested(compare=[{**place, "target": target, "result": result, TARGETS[target]: operand}]) for operand in operands[target]])
    kv("txn", compare=[{"key": b"none"}], success=[get(b"a", serializable=True)])
    kv("txn", compare=[{"key": b"a", "target": "MOD", "version": now}], failure=[get(b"a")])
    kv("txn", compare=[{"key": b"a", "version": 1}, {"key": b"b", "version": 2}], success=[put(b"a")], failure=[put(b"b", prev_kv=True)])
    # A nested compare sees the keys as they were before the transaction.
    kv("txn", success=[put(b"a/1"), nested(compare=[{"key": b"a/1", "version": 0}], success=[get(b"a/1")], failure=[delete(b"b")])])
    kv("txn", success=[delete(b"a", prev_kv=True), delete(b"a", range_end=b"b", prev_kv=True), get(**EVERYTHING), get(b"a", revision=now)])
    kv("txn", success=[nested(success=[put(b"a")], failure=[put(b"a")])])
    kv("txn", success=[get(b"a")] * 128)
    lease("revoke", ID=7)


def errors():
    for call in "range", "put", "deleterange":
        kv(call)
    for options in {"ignore_value": True}, {"ignore_lease": True}, {"ignore_value": True, "value": b"v"}, {"ignore_lease": True, "lease": 1}:
        kv("put", key=b"none", **options)
    kv("put", key=b"a", value=b"v" * 1_600_000)
    kv("txn", success=[put(b"a", b"v" * 800_000), put(b"b", b"v" * 800_000)])
    kv("txn", compare=[{"version": 1}])
    kv("txn", compare=[{"key": b"a"}] * 129)
    for branch, operations in itertools.product(("success", "failure"), (
        [put(b"")], [get(b"")], [delete(b"")], [{}], [get(b"a")] * 129, [nested(success=[get(b"a")] * 128)],
        [put(b"a"), put(b"a")], [put(b"a"), delete(b"a")], [delete(b"a", range_end=b"c"), put(b"b")],
        [put(b"a"), nested(failure=[put(b"a")])], [nested(success=[put(b"a")]), nested(success=[put(b"a")])],
        [delete(b"a"), nested(success=[put(b"a")])],
        [put(b"a"), put(b"b", lease=404)], [put(b"a"), put(b"none", b"", ignore_value=True)], [put(b"a"), get(b"a", revision=10**6)],
    )):
        kv("txn", **{branch: operations})
    largest = {"key": b"k" * 4096, "value": b"v" * (3 * 2**19)}
    judge("/v3/kv/txn", "the largest put", None, QUORATE.ask("/v3/kv/txn", {"failure": [put(**largest), get(largest["key"])]}).get("code"))
    # etcd accepts these, so only Quorate gets them.
    for body in {"key": b"k" * 4097}, {"key": b"a", "value": b"v" * (3 * 2**19 + 1)}:
        judge("/v3/kv/put", body, 3, QUORATE.ask("/v3/kv/put", body).get("code"))
    endless = {"success": [nested(compare=[EVERYTHING] * 64)] * 7}
    judge("/v3/kv/txn", endless, 3, QUORATE.ask("/v3/kv/txn", endless).get("code"))
    # etcd overlooks these duplicates, and changes the key twice in one revision.
    for operations in [delete(b"a", range_end=b"\0"), put(b"b")], [nested(success=[put(b"a")]), nested(success=[delete(b"a")])]:
        judge("/v3/kv/txn", operations, 3, QUORATE.ask("/v3/kv/txn", {"success": operations}).get("code"))


def watches():
    now = ETCD.revision()
    live = [Watch(key=b"a"), Watch(key=b"a", rangeEnd=b"b", prevKv=True, startRevision=str(now)), Watch(key=b"a", watch_id=5, filters=[]),
            Watch(**EVERYTHING, start_revision=now + 3), Watch(key=b"a", range_end=b"\0", filters=["NODELETE"]), Watch(key=b"a", filters=[0])]
    kv("put", key=b"a", value=b"1")
    kv("put", key=b"b", value=b"2")
    kv("txn", success=[put(b"b"), put(b"a/1"), delete(b"a")])
    kv("deleterange", **EVERYTHING)
    check_watches(live + [Watch(**EVERYTHING, start_revision=1, prev_kv=True)])
    empty = {"create_request": {"key": b"b", "range_end": b"a"}}
    judge("/v3/watch", empty, *(store.message(store.open("/v3/watch", empty)) for store in STORES))


def compaction():
    for value in b"1", b"2", b"3", b"4":
        kv("put", key=b"a", value=value)
    edge = ETCD.revision() - 2
    for revision in edge + 3, edge, edge, edge - 1:
        kv("compaction", revision=revision, physical=True)
    for revision in edge - 1, edge, edge + 1:
        kv("range", **EVERYTHING, revision=revision)
        kv("txn", success=[put(b"b"), get(b"a", revision=revision)])
    Watch(key=b"a", start_revision=edge - 1).check()
    check_watches([Watch(key=b"a", start_revision=edge), Watch(key=b"a", start_revision=edge + 1, prev_kv=True)])
    kv("compaction", revision=str(ETCD.revision()))
    kv("range", **EVERYTHING)


class Dice(random.Random):
    """Makes random requests. Their revisions lie near `now`, so that compares and bounds go both ways."""

    now = 1
    keys, ends = KEYS, ENDS

    def draw_keys(self):
        """Chooses as many keys as `KEYS` has, from all bytes. The bounds are near them."""
        def key():
            return bytes(self.choice([0, 0xFF, ord("a"), self.randrange(256)]) for _ in range(self.randint(1, 3)))

        self.keys = [b"a", *(key() for _ in KEYS[1:])]
        self.ends = [end + tail for end in self.keys for tail in (b"", b"\0", b"\xff") if end + tail != b"\0"]

    def some(self, chance, **options):
        return {name: value for name, value in options.items() if self.random() < chance}

    def revision(self):
        return max(1, self.now + 1 - int(self.expovariate(0.15)))

    def value(self):
        return self.choice([b"", b"1", b"2", b"\xff"])

    def lease(self):
        return self.randint(11, 13)

    def place(self, chance, endless=(b"\0", b"\0")):
        return {"key": self.choice(self.keys), **self.some(chance, range_end=self.choice([*endless, *self.ends]))}

    def range(self):
        return {**self.place(0.8), **self.some(0.1, count_only=True, serializable=True, **{bound: self.revision() for bound in BOUNDS}),
                **self.some(0.3, limit=self.randint(1, 4), revision=self.revision(), keys_only=True,
                            sort_target=self.choice(SORT_TARGETS), sort_order=self.choice(SORT_ORDERS))}

    def put(self):
        return {"key": self.choice(self.keys), **self.some(0.5, prev_kv=True), **(self.some(0.1, ignore_value=True) or {"value": self.value()}),
                **(self.some(0.1, ignore_lease=True) or self.some(0.2, lease=self.lease()))}

    def deleterange(self):
        return {**self.place(0.3), **self.some(0.5, prev_kv=True)}

    def compare(self):
        target = self.choice(list(TARGETS))
        operand = {"VERSION": self.randint(0, 3), "VALUE": self.value(), "LEASE": self.choice([0, self.lease()])}.get(target, self.revision())
        return {**self.place(0.2), "target": target, "result": self.choice(RESULTS), TARGETS[target]: operand}

    def branch(self, depth):
        """Avoids the two duplicates that etcd overlooks (see `errors`): it has one nested transaction at most, and no delete without end."""
        makers = [lambda: {"request_put": self.put()}, lambda: {"request_range": self.range()}] * 2
        makers.append(lambda: delete(**self.place(0.3, ()), **self.some(0.5, prev_kv=True)))
        operations = [self.choice(makers)() for _ in range(self.randint(0, 3))]
        if depth < 2 and self.random() < 0.3:
            operations.insert(self.randint(0, len(operations)), nested(**self.txn(depth + 1)))
        return operations

    def txn(self, depth=0):
        return {"compare": [self.compare() for _ in range(self.randint(0, 2))], "success": self.branch(depth), "failure": self.branch(depth)}


def at_random():
    dice = Dice(int(sys.argv[1]))
    for turn in range(RANDOM_COMMANDS // 100):
        if turn >= TEXT_TURNS:
            kv("deleterange", **EVERYTHING)
            dice.draw_keys()
        start = ETCD.revision() + 1
        live = Watch(**EVERYTHING, prev_kv=True)
        for _ in range(100):
            dice.now = ETCD.revision()
            call = dice.choice(["put", "range", "txn"] * 5 + ["deleterange", "grant", "grant", "revoke", "keepalive", "timetolive", "leases"])
            if hasattr(dice, call):
                kv(call, **getattr(dice, call)())
            else:
                lease(call, ID=dice.lease(), **{"grant": {"TTL": 600}, "timetolive": {"keys": True}}.get(call, {}))
        check_watches([live, Watch(key=b"a", range_end=b"b", start_revision=start, **dice.some(0.5, prev_kv=True, filters=[dice.randint(0, 1)]))])
        kv("compaction", revision=dice.revision())


for part in members, keys, edges, forms, leases, expiry, transactions, errors, watches, compaction, at_random:
    part()
print(f"{counts['answers']} answers compared, {counts['differences']} differ (SEED={sys.argv[1]})")
sys.exit(counts["differences"] > 0)
