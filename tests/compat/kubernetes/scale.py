"""Two API servers with encryption at rest and many objects on one store, and what that costs the store."""

import base64
import itertools
import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from api import in_parallel, name_of, named, payload, revision_of
from control_plane import ControlPlane
from informer import Informer
from processes import FAILURES, wait_until
from stores import NODES

MIB = 2**20
KINDS = ("configmaps", "secrets")
# Of this many objects, each server creates one Secret.
GROUP = 20
PAYLOAD_BYTES = 200
CREATORS = 32
PAGE = 5000
# Each writer makes this many writes before the kill, without the killed node, and after its return.
WRITES_PER_STAGE = 50
WRITES_PER_OBJECT = 40
CONFLICT = 409
ENCRYPTED = b"k8s:enc:aescbc:v1:test:"
# The API servers need most of the CPU. These settings spare them work that never reaches the store.
SERVER_FLAGS = ["--enable-priority-and-fairness=false", "--disable-admission-plugins=ResourceQuota"]
SERVER_ENVIRONMENT = {"GOGC": "300"}


def collection_of(namespace, kind):
    return f"/api/v1/namespaces/{namespace}/{kind}"


def write_encryption_config():
    key = {"name": "test", "secret": base64.b64encode(os.urandom(32)).decode()}
    # Without the provider `identity`, a server cannot read a Secret that is stored as plain text.
    resources = [{"resources": ["secrets"], "providers": [{"aescbc": {"keys": [key]}}]}]
    path = Path("encryption.json")
    path.write_text(json.dumps({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": resources}))
    return path


def listing(api, collection):
    """Yields all objects, page by page."""
    query = f"limit={PAGE}"
    while True:
        page = wait_until(f"{collection} is listed", lambda query=query: api.get(f"{collection}?{query}"))
        yield from page["items"]
        if not (cursor := page["metadata"].get("continue")):
            return
        query = f"limit={PAGE}&continue={cursor}"


class Scale:
    def __init__(self, store, count):
        self.store, self.count = store, count
        flags = [f"--encryption-provider-config={write_encryption_config()}", *SERVER_FLAGS]
        planes = [ControlPlane(store, flags, number=number, environment=SERVER_ENVIRONMENT) for number in (1, 2)]
        self.apis, self.servers = [plane.api for plane in planes], [plane.server for plane in planes]
        # For each collection, the revision and the data of each object.
        self.expected = {}
        for namespace in ("many", "failover"):
            self.apis[0].namespace(namespace)
            self.expected |= {collection_of(namespace, kind): {} for kind in KINDS}
        self.informers, self.repeated = [], []
        self.peak_memory = self.own_memory = 0

    def run(self, report):
        print(f"{self.count} objects on {self.store.name}, which announces the version {self.store.call('maintenance/status')['version']}")
        report.check("creation", self.measure, self.create)
        if not report.failed:
            report.check("killed leader", self.fail_over)
        if report.failed:
            return
        report.check("watches", self.judge_watches)
        report.check("encryption", self.judge_encryption)
        report.check("restart", self.measure, self.restart)
        report.check("lists", self.measure, self.judge_lists)
        print(f"Largest resident memory of a node: {self.peak_memory / MIB:.0f} MiB at its peak.")
        print(f"Without mapped files, and only between the steps: {self.own_memory / MIB:.0f} MiB.")

    def note_memory(self):
        for node in self.store.nodes.values():
            self.peak_memory = max(self.peak_memory, node.peak_memory())
            self.own_memory = max(self.own_memory, node.memory())

    def measure(self, step):
        """Adds the CPU time to the remark of a step. The step must kill no node, whose counters would be lost."""
        before = self.cpu_seconds()
        remark = step()
        self.note_memory()
        return f"{remark}; CPU of the three nodes {self.cpu_seconds() - before:.2f} s"

    def cpu_seconds(self):
        return sum(node.cpu_seconds() for node in self.store.nodes.values())

    def write(self, api, collection, name):
        """Creates or replaces an object that no other thread writes, and returns it as it is stored."""
        path, item = f"{collection}/{name}", named(name, data=payload(PAYLOAD_BYTES))
        request = ("POST", collection, item)
        if name in self.expected[collection]:
            item["metadata"]["resourceVersion"] = str(self.expected[collection][name][0])
            request = ("PUT", path, item)

        def attempt():
            status, response = api.send(*request)
            assert status < 500 and status != 429, f"{status} {response}"
            return status, response

        try:
            status, stored = attempt()
        except FAILURES:
            # At most one attempt can take effect. A conflict shows that an earlier one has.
            self.repeated.append(path)
            status, stored = wait_until(f"the write of {path} is settled", attempt)
            if status == CONFLICT:
                status, stored = 200, wait_until(f"{path} is read", lambda: api.get(path))
        assert status < 300 and stored["data"] == item["data"], f"the write of {path} has ended with {status} {str(stored)[:400]}"
        self.expected[collection][name] = revision_of(stored), item["data"]
        return stored

    def create(self):
        def create_one(number):
            kind = "secrets" if number % GROUP < len(self.apis) else "configmaps"
            self.write(self.apis[number % len(self.apis)], collection_of("many", kind), f"item-{number}")
            if number and number % 10_000 == 0:
                print(f"  {number} objects")

        in_parallel(create_one, range(self.count), CREATORS)
        # The events for the caches belong to the cost of the creation.
        for api, kind in itertools.product(self.apis, KINDS):
            objects = self.expected[collection := collection_of("many", kind)]
            newest = max(objects, key=lambda name, objects=objects: objects[name][0])
            wait_until(f"the {kind} are cached", lambda api=api, path=f"{collection}/{newest}": api.get(f"{path}?resourceVersion=0"))
        configmaps, secrets = (len(self.expected[collection_of("many", kind)]) for kind in KINDS)
        return f"{configmaps} ConfigMaps and {secrets} Secrets, {len(self.repeated)} writes repeated"

    def fail_over(self):
        """Each server has a writer and a watch for each kind. Each watch must see the writes through both servers."""
        self.repeated.clear()
        places = list(itertools.product(self.apis, (collection_of("failover", kind) for kind in KINDS)))
        self.informers = [Informer(*place) for place in places]
        writes, stopped = [0] * len(places), threading.Event()

        def keep_writing(writer, api, collection):
            while not stopped.is_set():
                stored = self.write(api, collection, f"writer-{writer}-{writes[writer] // WRITES_PER_OBJECT}")
                for informer in self.informers:
                    if informer.path == collection:
                        informer.expect(stored)
                writes[writer] += 1

        def wait_for_writes(when):
            goals = [done + WRITES_PER_STAGE for done in writes]

            def have_written_or_failed():
                return any(writer.done() for writer in writers) or all(done >= goal for done, goal in zip(writes, goals, strict=True))

            wait_until(f"both servers write {when}", have_written_or_failed)

        with ThreadPoolExecutor(len(places)) as pool:
            writers = [pool.submit(keep_writing, writer, *place) for writer, place in enumerate(places)]
            try:
                wait_for_writes("before the kill")
                # The kill erases the peak of that node.
                self.note_memory()
                leader = self.store.kill_leader()
                wait_for_writes("to two nodes")
                leader.start()
                self.store.wait_until_ready()
                wait_for_writes("after the return of the node")
            finally:
                stopped.set()
        for writer in writers:
            writer.result()
        self.note_memory()
        return f"{sum(writes)} writes, {len(self.repeated)} of them repeated; {leader.name} is back"

    def judge_watches(self):
        for informer in self.informers:
            informer.finish()
            assert informer.seen == informer.written, f"events without a write, at {sorted(informer.seen - informer.written)[:5]}"
        return f"{sum(len(informer.seen) for informer in self.informers)} events in {len(self.informers)} watches, none missed"

    def stored_value(self, node, kind, name):
        key = base64.b64encode(f"/registry/{kind}/many/{name}".encode()).decode()
        rows = self.store.call("kv/range", node, key=key).get("kvs")
        assert rows, f"node {node} lacks {name} of the {kind}"
        return base64.b64decode(rows[0]["value"])

    def judge_encryption(self):
        # A ConfigMap shows that a search finds plain text in a value.
        name, (_, data) = next(iter(self.expected[collection_of("many", "configmaps")].items()))
        assert data["payload"].encode() in self.stored_value(1, "configmaps", name), f"the store lacks the text of {name}"
        secrets = collection_of("many", "secrets")
        # Each server has written one of these.
        for name in ("item-0", "item-1"):
            _, data = self.expected[secrets][name]
            for node in NODES:
                value = self.stored_value(node, "secrets", name)
                assert value.startswith(ENCRYPTED), f"on node {node}, {name} begins with {value[:30]}"
                assert base64.b64decode(data["payload"]) not in value and data["payload"].encode() not in value, f"node {node} has {name} in plain"
            for api in self.apis:
                assert api.get(f"{secrets}/{name}")["data"] == data, f"the server on port {api.port} returns another {name}"

    def restart(self):
        for server in self.servers:
            server.kill()
        for server in self.servers:
            server.start()
        for api in self.apis:
            wait_until("the API server is ready", lambda api=api: api.get("/readyz"))
            # A server can be ready before it has read all objects. Until then, it refuses a list from its cache.
            for kind in KINDS:
                wait_until(f"the {kind} are cached", lambda api=api, kind=kind: api.get(f"{collection_of('default', kind)}?resourceVersion=0"))
        return "both servers are ready and have filled their caches"

    def judge_lists(self):
        def judge(api):
            for collection, expected in self.expected.items():
                items = [(name_of(item), (revision_of(item), item.get("data"))) for item in listing(api, collection)]
                listed = dict(items)
                assert len(listed) == len(items), f"{collection} on port {api.port} has objects twice"
                different = sorted(name for name in listed.keys() | expected.keys() if listed.get(name) != expected.get(name))
                assert not different, f"{len(different)} objects of {collection} differ on port {api.port}: {different[:5]}"

        in_parallel(judge, self.apis)
        return f"each server has all {sum(map(len, self.expected.values()))} objects"
