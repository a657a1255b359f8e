"""Nodes, targets and load for the tests of continuous backups."""

import json
import os
import subprocess
import tempfile
import threading
import time
import unittest
from contextlib import contextmanager, suppress
from pathlib import Path

from gateway import Gateway, Rules
from testbed import BINARY, ELECTIONS, NETWORK_ERRORS, PATIENCE, Cluster, Node, ask, request, run, spare_port, wait_for

NODES = (1, 2, 3)
# The reason why there is no S3 server, or nothing.
NO_S3 = os.environ["NO_S3"]
KEY_ID, SECRET = "hidden-key-id", "hidden-secret"


def get(url, path):
    return ask(url, "GET", path)


class Case(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="quorate-backups.")))
        # Neither the credentials nor the proxy of the developer may reach a test.
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("AWS_") and "proxy" not in name.lower()}
        # The node that gets a restored data directory.
        self.restored = self.enterContext(Node())

    def run_command(self, *command, status=0, **env):
        return run(*command, status=status, env=self.env | env, cwd=self.dir)

    def quorate(self, *arguments):
        return json.loads(self.run_command(BINARY, *arguments, "-o", "json", "--timeout", f"{4 * PATIENCE}s").stdout)

    def wait_for_output(self, text, *arguments):
        """Repeats a command until it prints `text`, whatever its exit code. Returns that code."""

        def attempt():
            done = subprocess.run([BINARY, *arguments], env=self.env, cwd=self.dir, capture_output=True, text=True, check=False)
            return text in done.stdout + done.stderr and done

        return wait_for(text, attempt).returncode

    def spawn(self, *command, **env):
        with (self.dir / f"{Path(command[0]).name}.log").open("a") as log:
            process = subprocess.Popen(list(map(str, command)), env=self.env | env, cwd=self.dir, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def start(self, target, flags="", needs_elections=False):
        """Starts three nodes, and waits for their first backup."""
        self.target = target
        self.env |= {"QUORATE_BACKUP_TARGET": target.location} | (ELECTIONS if needs_elections else {})
        self.cluster = self.enterContext(Cluster(len(NODES), flags, self.env))
        self.url = self.cluster.url(1)
        self.env["QUORATE_ENDPOINTS"] = ",".join(self.cluster.urls)
        self.wait_backed_up()

    def new_key(self):
        """Adds a key to the file of the nodes and the commands, and returns its id."""
        self.keys = self.dir / "backup.key"
        self.env["QUORATE_BACKUP_KEY_FILE"] = str(self.keys)
        return self.quorate("backup", "new-key", self.keys)["key_id"]

    def leader(self):
        def leads(node):
            with suppress(*NETWORK_ERRORS):
                return get(self.cluster.url(node), "/v1/cluster")["role"] == "leader"
            return False

        return wait_for("a leader", lambda: next(filter(leads, NODES), None))

    def status(self):
        return get(self.cluster.url(self.leader()), "/v1/cluster")

    def wait_backed_up(self):
        index = int(wait_for("an applied entry", lambda: self.status()["applied_index"]))
        wait_for(f"a backup of index {index}", lambda: int(self.status()["backup"]["restorable_index"] or -1) >= index)
        return index

    def restore(self, *flags, status=0, **env):
        """Returns the data directory and the result of the command."""
        folder = Path(tempfile.mkdtemp(dir=self.dir))
        command = [BINARY, "restore", self.target.location, "--data-dir", folder, "--member", self.restored.member, "-o", "json"]
        return folder, self.run_command(*command, *flags, status=status, **env)

    def serve(self, folder):
        """Starts a restored node, and returns its URL."""
        return self.restored.start(data=folder, env=self.env).wait_for("/readyz").url


class Directory:
    def __init__(self, case):
        self.folder, self.link = case.dir / "disk", case.dir / "target"
        self.location = str(self.link)
        self.folder.mkdir()
        self.appear()

    def appear(self):
        self.link.symlink_to(self.folder)

    def disappear(self):
        self.link.unlink()


class Bucket:
    """A bucket behind a gateway. `requests` has those that the gateway has let through."""

    location = "s3://backups/of/quorate"

    def __init__(self, case):
        identity = {"name": "test", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}
        (case.dir / "s3.json").write_text(json.dumps({"identities": [identity]}))
        ports = {f"-{part}.port{kind}": spare_port() for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        self.port, self.is_present, self.rules, self.requests = ports["-s3.port"], True, Rules(), []
        flags = [f"{name}={port}" for name, port in ports.items()]
        flags += ["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.volumeSizeLimitMB=256", "-volume.max=64"]
        flags += ["-master.telemetry=false", "-s3.port.iceberg=0"]
        case.spawn(os.environ["WEED"], "server", f"-dir={case.dir}", "-s3", "-s3.config=s3.json", *flags)
        case.env |= {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_ENDPOINT_URL": Gateway(case, self).url}
        self.env = case.env
        wait_for("the bucket", lambda: self.put("backups"))
        wait_for("a volume", lambda: self.put("backups/probe", "x"))

    def put(self, pattern, content=""):
        """Creates a bucket or objects. curl expands ranges such as [1-9]."""
        signing = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY_ID}:{SECRET}", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        command = ["curl", "--silent", "--fail", "--request", "PUT", "--data", content, *signing, f"http://127.0.0.1:{self.port}/{pattern}"]
        return subprocess.run(command, env=self.env, capture_output=True, check=False).returncode == 0

    def appear(self):
        self.is_present = True

    def disappear(self):
        self.is_present = False


class Load:
    """Posts numbered batches of transfers and writes keys, one after the other, and notes when each batch was acknowledged."""

    BATCH = 10

    def __init__(self, case):
        self.urls = case.cluster.urls
        request(case.url, "POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        for name in ("bank", "shop"):
            request(case.url, "POST", "/v1/accounts", {"id": name, "ledger": "usd"})
        self.times, self.stopping = [], threading.Event()
        self.is_paused = False
        self.thread = threading.Thread(target=self.run)
        self.thread.start()
        case.addCleanup(self.stop)

    def run(self):
        attempt = 0
        while not self.stopping.wait(0.005):
            if self.is_paused:
                continue
            attempt += 1
            number, url = len(self.times), self.urls[attempt % 3]
            rows = [{"id": f"t{number}-{n}", "debit_account": "bank", "credit_account": "shop", "amount": "0.01"} for n in range(self.BATCH)]
            with suppress(*NETWORK_ERRORS):
                request(url, "POST", "/v1/transfers/batch?timeout=5s", {"transfers": rows})
                self.times.append(time.time())
                request(url, "PUT", f"/v1/kv/key{number % 50}?timeout=5s", "x" * 500)

    def go_on(self, seconds):
        """Waits for a write that is acknowledged after this time."""
        until = time.time() + seconds
        wait_for("writes", lambda: self.times and self.times[-1] > until)

    @contextmanager
    def paused(self):
        """Begins no further batch inside the block."""
        self.is_paused = True
        try:
            yield
        finally:
            self.is_paused = False

    def stop(self):
        self.stopping.set()
        self.thread.join()
