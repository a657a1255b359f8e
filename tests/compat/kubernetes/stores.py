"""Three nodes of Quorate or of etcd, which serve etcd's API with the certificates of kubeadm."""

import json
import os
import shutil
import subprocess
import sys
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path

from certificates import CLIENT_CERT, CLIENT_KEY, CLIENT_NAME, ETCD_CA, ETCD_CERT, ETCD_KEY, client_context
from processes import Process, run, wait_until

NODES = (1, 2, 3)
QUORATE = os.environ["QUORATE_BIN"]


def fetch(port, context, method, path, body=None):
    with closing(HTTPSConnection("127.0.0.1", port, context=context, timeout=30)) as connection:
        connection.request(method, path, body)
        response = connection.getresponse()
        text = response.read().decode()
    assert response.status == 200, f"{path}: {response.status} {text}"
    return text


class Store:
    """Node N serves etcd's API on `port + N`, and its peers on `port + 10 + N`."""

    def __init__(self, name, port):
        self.name, self.port = name, port
        self.context = client_context(ETCD_CA, CLIENT_CERT, CLIENT_KEY)
        self.endpoints = ",".join(map(self.url, NODES))
        self.nodes = {node: Process(f"{name}-{node}", *self.command(node)) for node in NODES}
        self.start()

    def start(self):
        for process in self.nodes.values():
            process.start()

    def url(self, node):
        return f"https://127.0.0.1:{self.port + node}"

    def peer(self, node):
        return f"127.0.0.1:{self.port + 10 + node}"

    def directory(self, node):
        return f"data/{self.name}-{node}"

    def call(self, method, node=1, **request):
        return json.loads(fetch(self.port + node, self.context, "POST", f"/v3/{method}", json.dumps(request)))

    def wait_until_ready(self):
        wait_until(f"all nodes of {self.name} serve reads", lambda: all(map(self.revision, NODES)))

    def revision(self, node=1):
        return int(self.call("kv/range", node, key="AA==")["header"]["revision"])

    def is_leader(self, node):
        status = self.call("maintenance/status", node)
        return status.get("leader") == status["header"]["member_id"]

    def kill_leader(self):
        """Returns the killed process."""
        leader = self.nodes[wait_until("there is a leader", lambda: next(filter(self.is_leader, NODES), None))]
        leader.kill()
        return leader

    def kill(self):
        for process in self.nodes.values():
            process.kill()

    def disk(self, node):
        # du fails if a file vanishes meanwhile, but still prints the sum.
        done = subprocess.run(["du", "--summarize", "--block-size=1", self.directory(node)], capture_output=True)
        return int(done.stdout.split()[0])


class Etcd(Store):
    def __init__(self, name="etcd", port=2300):
        super().__init__(name, port)
        self.wait_until_ready()
        self.version = self.call("maintenance/status")["version"]
        # Kubernetes sends requests for progress only to these versions.
        version = tuple(map(int, self.version.split(".")))
        self.reports_progress = (3, 4, 31) <= version < (3, 5) or version >= (3, 5, 13)

    def restore_at(self, revision):
        """Raises the revision of an empty etcd, also of one whose tools lack `--bump-revision`."""
        etcdctl = ["etcdctl", f"--endpoints={self.url(1)}", f"--cacert={ETCD_CA}", f"--cert={CLIENT_CERT}", f"--key={CLIENT_KEY}"]
        run(*etcdctl, "compact", "1", "--physical")
        run(*etcdctl, "snapshot", "save", "empty.db")
        run(sys.executable, Path(__file__).parents[1] / "bump_revision.py", "empty.db", str(revision))
        self.kill()
        for node in NODES:
            shutil.rmtree(self.directory(node))
            run(shutil.which("etcdutl") or "etcdctl", "snapshot", "restore", "empty.db", *self.identity(node))
        self.start()
        self.wait_until_ready()

    def identity(self, node):
        return [
            f"--name={node}",
            f"--data-dir={self.directory(node)}",
            f"--initial-advertise-peer-urls=https://{self.peer(node)}",
            "--initial-cluster=" + ",".join(f"{member}=https://{self.peer(member)}" for member in NODES),
        ]

    def command(self, node):
        return [
            os.environ["ETCD"],
            *self.identity(node),
            f"--listen-client-urls={self.url(node)}",
            f"--advertise-client-urls={self.url(node)}",
            f"--listen-peer-urls=https://{self.peer(node)}",
            f"--cert-file={ETCD_CERT}",
            f"--key-file={ETCD_KEY}",
            f"--trusted-ca-file={ETCD_CA}",
            "--client-cert-auth",
            "--peer-cert-file=pki/etcd/peer.crt",
            "--peer-key-file=pki/etcd/peer.key",
            f"--peer-trusted-ca-file={ETCD_CA}",
            "--peer-client-cert-auth",
            "--experimental-watch-progress-notify-interval=5s",
        ]


class Quorate(Store):
    """The set-up of docs/kubernetes.md. Node N serves the native API on `NATIVE_PORT + N`."""

    NATIVE_PORT = 7000
    CA, ADMIN = "certs/ca.pem", "certs/user-admin.pem"
    CLI = (QUORATE, f"--ca={CA}", f"--cert={ADMIN}", f"--endpoint=https://127.0.0.1:{NATIVE_PORT + 1}")
    reports_progress = True

    def __init__(self, *flags):
        self.flags = flags
        run(QUORATE, "certs", *(f"{node}=127.0.0.1" for node in NODES))
        run(QUORATE, "certs", "--user=admin")
        self.admin_context = client_context(self.CA, self.ADMIN)
        super().__init__("quorate", 2400)
        wait_until("the nodes listen", lambda: [self.page(node, "/livez") for node in NODES])
        run(*self.CLI, "init", *(f"--member={node}={self.peer(node)},https://127.0.0.1:{self.NATIVE_PORT + node}" for node in NODES))
        run(*self.CLI, "token", "create", CLIENT_NAME, "--scope=keys:write")
        self.wait_until_ready()

    def command(self, node):
        return [
            QUORATE,
            "serve",
            f"--node-id={node}",
            f"--data-dir={self.directory(node)}",
            f"--listen=127.0.0.1:{self.NATIVE_PORT + node}",
            f"--peer-listen={self.peer(node)}",
            f"--tls-cert=certs/node-{node}.pem",
            f"--tls-key=certs/node-{node}.key",
            f"--tls-ca={self.CA}",
            f"--etcd-listen=127.0.0.1:{self.port + node}",
            f"--etcd-tls-cert={ETCD_CERT}",
            f"--etcd-tls-key={ETCD_KEY}",
            f"--etcd-tls-ca={ETCD_CA}",
            *self.flags,
        ]

    def page(self, node, path):
        return fetch(self.NATIVE_PORT + node, self.admin_context, "GET", path)

    def metric(self, node, name):
        values = [line.split()[1] for line in self.page(node, "/metrics").splitlines() if line.startswith(f"{name} ")]
        assert values, f"node {node} has no metric {name}"
        return float(values[0])
