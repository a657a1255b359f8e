"""What the tests in Python share: nodes on reserved ports, requests, waiting, and the report of skipped tests.

`prepare_nodes` of tests/lib/testbed.sh sets the environment.
"""

import atexit
import fnmatch
import http.client
import json
import os
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
from contextlib import closing
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BINARY = os.environ["QUORATE_BIN"]
# Whether the long forms of the tests are wanted.
IS_RELEASE = bool(os.environ.get("TESTBED_RELEASE"))
# Seconds after which a wait counts as hanging. No test may come near it, however busy the machine is.
PATIENCE = 120
NETWORK_ERRORS = (OSError, http.client.HTTPException)
# With these settings, a failed leader is replaced within seconds.
ELECTIONS = {"QUORATE_HEARTBEAT": "500ms", "QUORATE_ELECTION_MIN": "1500ms", "QUORATE_ELECTION_MAX": "2s"}

_FIRST_PORT = int(os.environ["QUORATE_PORT"])
# A cluster or a node takes ten of the first hundred ports, and those 100 higher for its peers.
_free_slots = list(range(_FIRST_PORT, _FIRST_PORT + 100, 10))
_spare_ports = iter(range(_FIRST_PORT + 200, _FIRST_PORT + int(os.environ.get("TESTBED_PORTS", 200))))
_ETCD_OFFSET = 5


def spare_port():
    """Returns a port for another server. No port is given out twice, so a client of an earlier test cannot reach a later server."""
    port = next(_spare_ports, None)
    assert port, "the script has reserved too few ports"
    return port


def wait_for(what, condition, timers=0):
    """Polls until the condition has a true value, which it returns. A failed request counts as false.

    `timers` are the seconds that may pass even on the fastest machine.
    """
    deadline, failure = time.monotonic() + timers + PATIENCE, None
    while time.monotonic() < deadline:
        try:
            if found := condition():
                return found
            failure = None
        except NETWORK_ERRORS as error:
            failure = error
        time.sleep(0.05)
    raise AssertionError(f"waited in vain for {what}" + (f": {failure}" if failure else ""))


def run(*command, status=0, **options):
    """Runs a command that must end with this exit code, and returns its result."""
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=5 * PATIENCE, check=False, **options)
    assert done.returncode == status, f"{command} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done


def connect(url, ca=None):
    if url.startswith("https://"):
        return http.client.HTTPSConnection(url.removeprefix("https://"), timeout=PATIENCE, context=ssl.create_default_context(cafile=ca))
    return http.client.HTTPConnection(url.removeprefix("http://"), timeout=PATIENCE)


def send(url, method, target, body=None, headers=(), meanwhile=lambda: None, ca=None):
    """Returns the status, the headers and the body of a response. A dictionary is sent as JSON. A URL with https needs the file `ca`."""
    headers = dict(headers)
    if isinstance(body, dict):
        body, headers["content-type"] = json.dumps(body), "application/json"
    with closing(connect(url, ca)) as connection:
        connection.request(method, target, body, headers)
        meanwhile()
        response = connection.getresponse()
        return response.status, dict(response.getheaders()), response.read()


def request(url, method, target, body=None, headers=()):
    """Returns the body of a successful response."""
    status, _, content = send(url, method, target, body, headers)
    if status >= 300:
        raise OSError(f"{method} {target}: {status} {content}")
    return content


def ask(url, method, target, body=None, headers=()):
    """Returns the JSON of a successful response."""
    return json.loads(request(url, method, target, body, headers))


def local_url(port):
    return f"http://127.0.0.1:{port}"


class Node:
    """One process of `quorate serve`. A `with` block owns its ports and its folder."""

    def __init__(self):
        self.slot, self.process = _free_slots.pop(0), None
        self.port, self.etcd_port = self.slot + 1, self.slot + _ETCD_OFFSET + 1
        self.url, self.peer = local_url(self.port), f"127.0.0.1:{self.port + 100}"
        self.member = f"1={self.peer},{self.url}"
        self.folder = Path(tempfile.mkdtemp(prefix="quorate-node."))
        self.log = self.folder / "log"

    def __enter__(self):
        # After Ctrl-C, unittest runs no clean-ups of tests and classes.
        atexit.register(self.__exit__)
        return self

    def __exit__(self, *_):
        atexit.unregister(self.__exit__)
        self.kill()
        shutil.rmtree(self.folder)
        _free_slots.append(self.slot)

    def start(self, *flags, data=None, env=None, program=BINARY):
        addresses = ["--listen", f"127.0.0.1:{self.port}", "--peer-listen", self.peer]
        command = [program, "serve", "--node-id", "1", "--data-dir", data or self.folder / "data", *addresses, *flags]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=env)
        return self

    def form(self):
        """Makes a new node a cluster of its own."""
        self.wait_for("/livez")
        run(BINARY, "init", "--endpoint", self.url, "--member", self.member)
        return self.wait_for("/readyz")

    def wait_for(self, probe):
        def succeeds():
            assert self.is_alive(), f"the node has ended:\n{self.log.read_text()[-2000:]}"
            return request(self.url, "GET", probe) is not None

        wait_for(f"{probe} of the node", succeeds)
        return self

    def is_alive(self):
        return self.process.poll() is None

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()


class Cluster:
    """Up to four nodes of scripts/cluster.sh. A `with` block starts them, and owns their ports and their folder."""

    def __init__(self, size, flags="", env=None):
        self.size, self.flags, self.slot = size, flags, _free_slots.pop(0)
        self.env = dict(os.environ) if env is None else env
        self.urls = [self.url(node) for node in range(1, size + 1)]
        self.folder = None

    def __enter__(self):
        self.folder = Path(tempfile.mkdtemp(prefix="quorate-cluster."))
        # After Ctrl-C, unittest runs no clean-ups of tests and classes. This also covers a failed start.
        atexit.register(self.__exit__)
        self.do("up", self.size)
        return self

    def __exit__(self, *_):
        atexit.unregister(self.__exit__)
        self.kill_all()
        shutil.rmtree(self.folder, ignore_errors=True)
        _free_slots.append(self.slot)

    def url(self, node):
        return local_url(self.slot + node)

    def etcd_port(self, node):
        return self.slot + _ETCD_OFFSET + node

    def do(self, *arguments):
        """Runs a command of scripts/cluster.sh, and returns its output."""
        place = {"QUORATE_DIR": self.folder, "QUORATE_PORT": self.slot, "QUORATE_ETCD_PORT": self.etcd_port(0), "QUORATE_FLAGS": self.flags}
        return run(ROOT / "scripts/cluster.sh", *arguments, env=self.env | {name: str(value) for name, value in place.items()}).stdout

    def kill_all(self):
        for file in self.folder.glob("node*.pid"):
            self.do("kill", file.stem.removeprefix("node"))

    def pid(self, node):
        return int((self.folder / f"node{node}.pid").read_text())

    def signal(self, node, number):
        os.kill(self.pid(node), number)

    def ask(self, method, target, body=None):
        return ask(self.urls[0], method, target, body)

    def rows(self, target):
        """Returns the rows of all pages of a list."""
        page = self.ask("GET", f"{target}&limit=1000")
        rows = page["data"]
        while page["next_cursor"]:
            page = self.ask("GET", f"{target}&limit=1000&cursor={page['next_cursor']}")
            rows += page["data"]
        return rows

    def leader(self):
        return wait_for("a leader", lambda: self.ask("GET", "/v1/cluster")["leader"])["id"]


def with_elections():
    """Returns the environment for a cluster that loses its leader."""
    return os.environ | ELECTIONS


class Loader(unittest.TestLoader):
    """Keeps the full names of the tests that it has selected."""

    def __init__(self):
        super().__init__()
        self.selected = []

    def getTestCaseNames(self, case):
        names = super().getTestCaseNames(case)
        self.selected += [f"{case.__module__}.{case.__qualname__}.{name}" for name in names]
        return names

    def unused_patterns(self):
        return [pattern for pattern in self.testNamePatterns or [] if not fnmatch.filter(self.selected, pattern)]


def main(arguments=None):
    """Runs the tests of the calling module. Each reason for a skip gets a line that scripts/test.sh recognizes."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    argv, loader = [sys.argv[0], *(sys.argv[1:] if arguments is None else arguments)], Loader()
    try:
        result = unittest.main(argv=argv, testLoader=loader, verbosity=2, exit=False).result
    finally:
        # After Ctrl-C, unittest would leave the servers of the module running.
        unittest.doModuleCleanups()
    for reason in dict.fromkeys(reason for _, reason in result.skipped):
        print(f"skipped: {reason}", flush=True)
    if unused := loader.unused_patterns():
        sys.exit(f"no test matches {', '.join(unused)}")
    if not result.testsRun and not result.skipped:
        sys.exit("no test has run")
    sys.exit(not result.wasSuccessful())
