"""What Kubernetes needs from its store. Each check can also run alone."""

import functools
import itertools
import re
import time
from base64 import b64encode
from pathlib import Path
from statistics import median

from api import WIDGETS, event, in_parallel, name_of, named, payload, revision_of, widget
from control_plane import ControlPlane
from informer import GONE, Informer
from processes import wait_until
from report import Skipped
from stores import Etcd, Quorate

EVENT_SECONDS = 20
DEFAULT = "/api/v1/namespaces/default"
MANY = [f"item-{number:04}" for number in range(2000)]
MANIFEST = Path(__file__).parents[3] / "scripts/package/kubernetes.yaml"
CHECKS = {}


def check(function):
    CHECKS[function.__name__] = function
    return function


def run_checks(report, store, names):
    plane = ControlPlane(store, [f"--event-ttl={EVENT_SECONDS}s", "--etcd-compaction-interval=30s"])
    for name in names or CHECKS:
        report.check(name, CHECKS[name], plane)


def compare_lists(report):
    ours, theirs = ControlPlane(Quorate()), ControlPlane(Etcd())
    if not theirs.store.reports_progress:
        print(f"With etcd {theirs.store.version}, the API server reads such a list from the store, and does not wait for its cache.")

    def compare():
        # In turns, so that other load affects both alike.
        rounds = [(time_after_write(ours.api, plain_list), time_after_write(theirs.api, plain_list)) for _ in range(51)]
        quorate, etcd = map(median, zip(*rounds, strict=True))
        figures = f"median {quorate * 1000:.1f} ms, with etcd {etcd * 1000:.1f} ms: {quorate / etcd:.2f} times (at most 2)"
        assert quorate <= 2 * etcd, figures
        return figures

    report.check("consistent_list", compare)
    for read in (plain_list, list_by_watch):
        report.check(read.__name__, require_prompt, ours.api, read)


def write_secret(api):
    return revision_of(api.create(f"{DEFAULT}/secrets", {"metadata": {"generateName": "other-"}}))


def plain_list(api):
    return api.get("/api/v1/configmaps")


def list_by_watch(api):
    events = api.watch("/api/v1/configmaps", "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true")
    kind, item = next(((kind, item) for kind, item in events if kind != "ADDED"), (None, None))
    assert kind == "BOOKMARK", f"the list ended with {item}"
    return item


def time_after_write(api, read):
    """Returns the seconds for a list whose cache learns the newest revision from no event."""
    # The API server asks for progress at most every 100 ms. Faster lists would measure that timer.
    time.sleep(0.15)
    written = write_secret(api)
    began = time.monotonic()
    listed = revision_of(read(api))
    assert listed >= written, f"a list at {listed} followed a write at {written}"
    return time.monotonic() - began


def median_after_writes(api, read):
    """Fails if a list is older than the write before it."""
    return median(time_after_write(api, read) for _ in range(9))


def require_prompt(api, read):
    seconds = median_after_writes(api, read)
    assert seconds < 1, f"the lists wait for a timer: median {seconds:.1f} s"
    return f"median {seconds * 1000:.1f} ms"


def create_change_delete(plane, collection, item):
    api, path, informer = plane.api, f"{collection}/{name_of(item)}", Informer(plane.api, collection)
    informer.expect(created := api.create(collection, item))
    assert api.status("POST", collection, item) == 409, "a name was given twice"
    informer.expect(changed := api.patch(path, metadata={"labels": {"changed": "yes"}}))
    assert api.status("PUT", path, created) == 409, "an outdated object replaced a newer one"
    assert api.get(path) == changed and changed["data"] == item["data"], "a read differs from the last write"
    informer.expect_deletion(api.delete(path))
    assert api.status("GET", path) == 404, "a deleted object remains"
    informer.finish()


@functools.cache
def many_configmaps(api):
    collection = api.namespace("many") + "/configmaps"
    in_parallel(lambda name: api.create(collection, named(name, data=payload(1500))), MANY)
    return collection


def page_during_changes(api, collection, limit):
    expected = api.get(collection)["items"]
    page = api.get(f"{collection}?limit={limit}")
    items, revision = page["items"], revision_of(page)
    assert len(items) == limit < len(expected), f"the first page has {len(items)} of {len(expected)} objects"
    api.delete(f"{collection}/{name_of(expected[limit])}")
    api.patch(f"{collection}/{name_of(expected[limit + 1])}", metadata={"labels": {"late": "yes"}})
    while cursor := page["metadata"].get("continue"):
        page = api.get(f"{collection}?limit={limit}&continue={cursor}")
        items += page["items"]
    assert items == expected, f"the pages of {collection} mix revisions"
    assert api.get(at_revision(collection, revision))["items"] == expected, f"the past of {collection} has changed"


def at_revision(collection, revision):
    return f"{collection}?resourceVersionMatch=Exact&resourceVersion={revision}"


def delete_namespace(plane, name):
    plane.start_controllers()
    path = plane.api.namespace(name)
    plane.api.delete(path)
    wait_until("the namespace is deleted", lambda: plane.api.status("GET", path) == 404)
    assert not plane.api.get(f"{path}/configmaps")["items"], "objects have outlived their namespace"


@check
def health(plane):
    for probe in ("/livez/etcd", "/readyz/etcd-readiness"):
        plane.api.get(probe)


@check
def objects(plane):
    for kind in ("configmaps", "secrets"):
        create_change_delete(plane, f"{DEFAULT}/{kind}", named("small", data=payload(30)))


@check
def custom_resources(plane):
    plane.api.define_widgets()
    create_change_delete(plane, WIDGETS, widget("small"))


@check
def consistent_list(plane):
    return f"median {median_after_writes(plane.api, plain_list) * 1000:.1f} ms"


@check
def streamed_list(plane):
    if not plane.store.reports_progress:
        raise Skipped("this etcd is too old")
    return f"median {median_after_writes(plane.api, list_by_watch) * 1000:.1f} ms"


@check
def create_many(plane):
    listed = plane.api.get(many_configmaps(plane.api))["items"]
    assert set(MANY) <= set(map(name_of, listed)), "objects are missing"


@check
def update_many(plane):
    collection = many_configmaps(plane.api)
    informer = Informer(plane.api, collection)
    for changed in in_parallel(lambda name: plane.api.patch(f"{collection}/{name}", data={"more": name}), MANY):
        informer.expect(changed)
    return informer.finish()


@check
def pages(plane):
    page_during_changes(plane.api, many_configmaps(plane.api), 500)
    # The API server does not cache Events, so the store serves these pages.
    events = plane.api.namespace("pages") + "/events"
    in_parallel(lambda name: plane.api.create(events, event(name, "pages")), MANY[:60])
    page_during_changes(plane.api, events, 20)


@check
def largest_object(plane):
    create_change_delete(plane, f"{DEFAULT}/configmaps", named("largest", data={"payload": "x" * 2**20}))


@check
def oversized_object(plane):
    # The API server recognizes this error by its text.
    _, response = plane.api.send("POST", f"{DEFAULT}/events", event("oversized", "default", "x" * 1_700_000))
    assert "etcdserver: request is too large" in response["message"], response["message"][:200]


@check
def event_expiry(plane):
    began = time.monotonic()
    plane.api.create(f"{DEFAULT}/events", event("brief", "default"))
    # The time to live of the lease decides when the Event ends, however slow the machine is.
    [stored] = plane.store.call("kv/range", key=b64encode(b"/registry/events/default/brief").decode())["kvs"]
    granted = int(plane.store.call("lease/timetolive", ID=stored["lease"])["grantedTTL"])
    assert EVENT_SECONDS <= granted < 2 * EVENT_SECONDS, f"an Event for {EVENT_SECONDS} s has a lease of {granted} s"
    wait_until("the Event expires", lambda: plane.api.status("GET", f"{DEFAULT}/events/brief") == 404)
    seconds = time.monotonic() - began
    assert seconds > EVENT_SECONDS - 1, f"an Event for {EVENT_SECONDS} s lasted {seconds:.0f} s"


@check
def deployment(plane):
    plane.start_controllers()
    path = plane.api.deploy("shop", 100)
    plane.api.wait_for_pods("shop", 100)
    plane.api.delete(path)
    plane.api.wait_for_pods("shop", 0)


def add_machine(api, name, zone):
    """Creates a Node that takes pods without tolerations, and a volume."""
    labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}
    capacity = {"pods": "110", "cpu": "8", "memory": "16Gi"}
    node = api.ensure("/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": {"capacity": capacity}})
    api.patch(node, spec={"taints": None})
    volume = {"capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/unused"}}
    api.ensure("/api/v1/persistentvolumes", named(name, spec=volume))


@check
def own_manifest(plane):
    """The API server accepts each field of Quorate's manifest. Each pod gets its own zone, although one zone has most machines."""
    api, zones = plane.api, {f"machine-{number}": zone for number, zone in enumerate("bc" + "a" * 10)}
    for name, zone in zones.items():
        add_machine(api, name, zone)
    plane.start_controllers()
    namespace = api.namespace("quorate")
    for document in MANIFEST.read_text().split("\n---\n"):
        version, kind = (re.search(f"^{field}: (.*)", document, re.MULTILINE)[1] for field in ("apiVersion", "kind"))
        root = "apis" if "/" in version else "api"
        api.create(f"/{root}/{version}/namespaces/quorate/{kind.lower()}s?fieldValidation=Strict", document)
    api.wait_for_pods("quorate", 3)
    chosen = sorted(zones[pod["spec"]["nodeName"]] for pod in api.get(f"{namespace}/pods")["items"])
    assert chosen == ["a", "b", "c"], f"the pods are in the zones {chosen}"


@check
def delete_empty_namespace(plane):
    delete_namespace(plane, "empty")


@check
def delete_full_namespace(plane):
    many_configmaps(plane.api)
    delete_namespace(plane, "many")


@check
def compaction(plane):
    old_list = at_revision(f"{DEFAULT}/events", write_secret(plane.api))
    write_secret(plane.api)
    plane.api.get(old_list)
    wait_until("the old revision is compacted", lambda: plane.api.status("GET", old_list) == GONE)


@check
def failover(plane):
    plane.start_controllers()
    collection = plane.api.namespace("failover") + "/configmaps"
    informer, acknowledged, numbers = Informer(plane.api, collection), {}, itertools.count()

    def write_for(seconds):
        end, before = time.monotonic() + seconds, len(acknowledged)
        while time.monotonic() < end:
            status, item = plane.api.send("POST", collection, named(f"write-{next(numbers)}"))
            if status == 201:
                informer.expect(item)
                acknowledged[name_of(item)] = time.monotonic()
            time.sleep(0.05)
        return len(acknowledged) - before

    write_for(2)
    leader = plane.store.kill_leader()
    # A controller gives up after 10 s without a renewal of its election.
    survived = write_for(15)
    leader.start()
    plane.store.wait_until_ready()
    assert survived, "two nodes accepted no write"
    informer.finish()
    assert acknowledged.keys() <= informer.cache.keys(), "an acknowledged object is lost"
    pause = max(later - earlier for earlier, later in itertools.pairwise(acknowledged.values()))
    return f"{len(acknowledged)} of {next(numbers)} writes succeeded, longest pause {pause:.1f} s"


@check
def restart(plane):
    """A starting API server reads these 75 MB in one range."""
    collection, names = plane.api.namespace("releases") + "/secrets", MANY[:150]
    data = payload(500_000)
    in_parallel(lambda name: name_of(plane.api.create(collection, named(name, data=data))), names, threads=2)
    plane.kill()
    plane.start_server()
    listed = wait_until("the Secrets are cached", lambda: plane.api.get(f"{collection}?resourceVersion=0"))["items"]
    assert {name_of(item): item["data"] for item in listed} == dict.fromkeys(names, data), "the Secrets have changed"
