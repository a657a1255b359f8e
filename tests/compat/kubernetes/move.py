"""A cluster moves from etcd to Quorate and then to a new etcd, as docs/kubernetes.md describes."""

import base64
from pathlib import Path

from api import WIDGETS, event, in_parallel, name_of, named, payload, revision_of, widget
from certificates import CLIENT_CERT, CLIENT_KEY, ETCD_CA
from control_plane import ControlPlane
from informer import GONE
from processes import PATIENCE, Process, wait_until
from stores import Etcd, Quorate

NAMESPACE = "/api/v1/namespaces/shop"
DEPLOYMENTS = "/apis/apps/v1/namespaces/shop/deployments"
# A starting API server changes none of these.
COLLECTIONS = [
    *(f"{NAMESPACE}/{kind}" for kind in ("configmaps", "secrets", "events", "pods", "serviceaccounts")),
    DEPLOYMENTS,
    WIDGETS,
    "/api/v1/namespaces",
    "/api/v1/nodes",
    "/apis/apps/v1/replicasets",
]


def move_and_return(report):
    cluster = MovingCluster()
    old, quorate = cluster.plane.store, Quorate()
    report.check("to Quorate", cluster.move, quorate, copier("import", old, quorate))
    if not report.failed:
        new = Etcd("new-etcd", 2500)
        new.restore_at(quorate.revision() + 2 * 10**9)
        report.check("back to etcd", cluster.move, new, copier("export", new, quorate))


def copier(verb, etcd, quorate):
    flags = [f"--follow-until={verb}.switch"]
    for side, store in (("etcd", etcd), ("listener", quorate)):
        flags += [f"--{side}={store.endpoints}", f"--{side}-ca={ETCD_CA}", f"--{side}-cert={CLIENT_CERT}", f"--{side}-key={CLIENT_KEY}"]
    return Process(verb, *Quorate.CLI, "etcd", verb, *flags)


def objects_of(api):
    objects = {}
    for collection in COLLECTIONS:
        for item in wait_until(f"{collection} is served", lambda path=collection: api.get(path))["items"]:
            del item["metadata"]["resourceVersion"]
            objects[f"{collection}/{name_of(item)}"] = item
    return objects


def keys_of(store):
    """Returns the value and the lease of each key."""
    rows = store.call("kv/range", key="AA==", range_end="AA==")["kvs"]
    return {base64.b64decode(row["key"]): (row.get("value"), row.get("lease")) for row in rows}


def require_equal(what, before, after):
    different = sorted(name for name in before.keys() | after.keys() if before.get(name) != after.get(name))
    assert not different, f"{len(different)} {what} differ: {different[:5]}"


def compare_stores(source, target):
    keys = keys_of(source)
    require_equal("keys", keys, keys_of(target))
    leases = {lease for _, lease in keys.values() if lease}
    assert leases, "no key has a lease"
    for lease in leases:
        old, new = (store.call("lease/timetolive", ID=lease) for store in (source, target))
        granted = int(old["grantedTTL"])
        assert int(new.get("grantedTTL", 0)) == granted and int(new["TTL"]) > granted / 2, f"the lease {old} has become {new}"
    return f"{len(keys)} keys and {len(leases)} leases"


class MovingCluster:
    def __init__(self):
        self.plane, self.replicas = ControlPlane(Etcd()), 10
        self.plane.start_controllers()
        api = self.plane.api
        api.deploy("shop", self.replicas)
        api.define_widgets()
        api.create(f"{NAMESPACE}/secrets", named("largest", data=payload(2**20)))
        self.add_objects("first", 100)
        api.wait_for_pods("shop", self.replicas)

    def add_objects(self, prefix, count):
        api = self.plane.api

        def add(name):
            api.create(f"{NAMESPACE}/configmaps", named(name, data=payload(2000)))
            api.create(f"{NAMESPACE}/events", event(name, "shop"))
            api.create(WIDGETS, widget(name))

        in_parallel(add, (f"{prefix}-{number}" for number in range(count)))

    def move(self, target, copy):
        source, api = self.plane.store, self.plane.api
        copy.start()
        wait_until("the copy follows the changes", lambda: any(line.startswith("following") for line in copy.output().splitlines()))
        self.plane.kill_controllers()
        api.delete(f"{WIDGETS}/{name_of(api.get(WIDGETS)['items'][0])}")
        api.patch(f"{NAMESPACE}/secrets/largest", data=payload(2**20))
        self.add_objects(copy.name, 10)
        objects = objects_of(api)

        self.plane.kill()
        Path(f"{copy.name}.switch").touch()
        assert copy.child.wait(PATIENCE) == 0, copy.output()
        compared, revision = compare_stores(source, target), source.revision()
        source.kill()

        self.plane = ControlPlane(target)
        require_equal("objects", objects, objects_of(self.plane.api))
        self.resume(revision)
        return f"{len(objects)} objects, {compared} are unchanged"

    def resume(self, old_revision):
        """Clients that outlive the move must drop their caches, and the controllers must work."""
        api, pods = self.plane.api, f"{NAMESPACE}/pods"
        assert revision_of(api.get(pods)) > old_revision, "the revision has gone back"
        _, first = next(api.watch(pods, f"resourceVersion={old_revision}"), (None, {}))
        assert first.get("code") == GONE, f"a watch from before the move got {first}"
        self.plane.start_controllers()
        self.replicas += 5
        api.patch(f"{DEPLOYMENTS}/web", spec={"replicas": self.replicas})
        api.wait_for_pods("shop", self.replicas)
