"""Clusters, proxies that misbehave on purpose, and the clients under test. tests/clients/client-check.sh sets the environment."""

import itertools
import json
import os
import socket
import subprocess
import threading
import time
import unittest
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import testbed
from testbed import PATIENCE, Cluster, send, spare_port

HERE = Path(__file__).parent
# The folder in which both packages are installed.
WORK = Path(os.environ["WORK"])
PYTHON = WORK / "venv/bin/python"
NODE = {"quorate-served-by": "1"}
NUMBERS = itertools.count(1)
# The time to live of a lease that must end, or be renewed, during a test.
SHORT_TTL = 4
# No lease of this time is renewed or ends before a wait counts as hanging.
LONG_TTL = 10 * PATIENCE


def run(*command, **options):
    """Returns the output of a command that must succeed."""
    return testbed.run(*command, cwd=WORK, **options).stdout


def fields(rows, *names):
    return [tuple(row[name] for name in names) for row in rows]


CLUSTER = Cluster(3)


class Proxy(ThreadingHTTPServer):
    """Forwards to a node. The requests that `picks` chooses get the steps of a script instead, whose last step is repeated.

    A step is an answer as from `send`, None to close the connection, or a function of the request that returns one of both.
    """

    request_queue_size = 256

    def __init__(self, script, picks):
        super().__init__(("127.0.0.1", spare_port()), Request)
        self.url, self.script, self.picks, self.picked = f"http://127.0.0.1:{self.server_port}", list(script), picks, []
        self.ended = threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def stop(self):
        self.ended.set()
        self.shutdown()
        self.server_close()


class Request(BaseHTTPRequestHandler):
    def serve(self):
        self.body, self.time = self.rfile.read(int(self.headers.get("content-length", 0))), time.monotonic()
        step, script = forward, self.server.script
        if self.server.picks(self):
            self.server.picked.append(self)
            step = script.pop(0) if len(script) > 1 else script[0]
        if answer := step(self) if callable(step) else step:
            self.write(*answer)

    def write(self, status, headers, body):
        with suppress(ConnectionError):
            self.send_response_only(status)
            for name, value in {**headers, "connection": "close"}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, *_):
        pass

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = serve


def forward(request):
    return send(CLUSTER.urls[0], request.command, request.path, request.body, dict(request.headers))


def lose_answer(request):
    forward(request)


def hang(request):
    request.server.ended.wait()


def trickle(start, rest, pause, status=200):
    """Returns a step that sends `start` at once, and `rest` byte by byte."""

    def step(request):
        with suppress(ConnectionError):
            request.wfile.write(b"HTTP/1.1 %d X\r\nquorate-served-by: 1\r\nconnection: close\r\n" % status + start)
            for byte in rest:
                if request.server.ended.wait(pause):
                    return
                request.wfile.write(bytes([byte]))

    return step


def any_request(_):
    return True


def problem(status, code, outcome="not_applied", retryable=False, headers={}, **members):
    body = {"status": status, "code": code, "detail": code, "outcome": outcome, "retryable": retryable, **members}
    return status, {**NODE, **headers}, json.dumps(body).encode()


BUSY = problem(503, "no_leader", retryable=True)
# The pause is longer than any timeout, so this answer ends a call at once.
FULL = problem(429, "overloaded", retryable=True, headers={"retry-after": "3600"})


class Failure(Exception):
    """An error of a client, with the members `error`, `message`, `code` and `idempotency_key`."""

    def __init__(self, result):
        super().__init__(result)
        vars(self).update(result)


class Driver:
    """The process of one client; see driver.py."""

    def __init__(self, command):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=WORK)
        self.waiting, self.guard = {}, threading.Lock()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        with self.process.stdout:
            for number, result in map(json.loads, self.process.stdout):
                future, value = self.waiting.pop(number), result.get("value")
                if "error" in result:
                    future.set_exception(Failure(result))
                else:
                    future.set_result(Remote(self, value["object"]) if isinstance(value, dict) and "object" in value else value)

    def stop(self):
        self.process.stdin.close()
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(2)
        self.process.kill()
        self.process.wait()


class Remote:
    """An object in a driver. Its attributes are called like methods."""

    def __init__(self, driver, handle=0):
        self.driver, self.handle = driver, handle

    def begin(self, method, *args, **options):
        with self.driver.guard:
            number = next(NUMBERS)
            future = self.driver.waiting[number] = Future()
            print(json.dumps([number, self.handle, method, args, options]), file=self.driver.process.stdin, flush=True)
        return future

    def __getattr__(self, method):
        return lambda *args, **options: self.begin(method, *args, **options).result(PATIENCE)

    def __iter__(self):
        return iter(self.next, None)


class Case(unittest.TestCase):
    """A test with a client `q`, a name of its own, and the accounts `bank` and `wallet`. The wallet has 100.00 and no overdraft."""

    command = None

    @classmethod
    def setUpClass(cls):
        cls.driver = Driver(cls.command)
        cls.addClassCleanup(cls.driver.stop)

    def setUp(self):
        self.open_books(CLUSTER)

    def open_books(self, cluster):
        self.name = f"n{next(NUMBERS)}"
        self.bank, self.wallet, self.tid = f"{self.name}:bank", f"{self.name}:wallet", f"{self.name}.t"
        self.q = self.connect(",".join(cluster.urls))
        cluster.ask("POST", "/v1/ledgers", {"id": self.name, "asset": "USD", "scale": 2})
        for id, limits in ((self.bank, {}), (self.wallet, {"debits_must_not_exceed_credits": True})):
            cluster.ask("POST", "/v1/accounts", {"id": id, "ledger": self.name, "limits": limits})
        self.q.transfer(self.name, self.bank, self.wallet, "100.00")

    def connect(self, *endpoints, **options):
        urls = [getattr(endpoint, "url", endpoint) for endpoint in endpoints]
        return Remote(self.driver).connect(urls[0] if len(urls) == 1 else urls, **{"timeout": PATIENCE // 2, **options})

    def proxy(self, *script, picks=lambda request: request.command != "GET"):
        proxy = Proxy(script, picks)
        self.addCleanup(proxy.stop)
        return proxy

    def dead(self):
        """Returns a URL that refuses connections."""
        reserved = self.enterContext(socket.socket())
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", spare_port()))
        return f"http://127.0.0.1:{reserved.getsockname()[1]}"

    def pay(self, client, amount="1.00"):
        return client.transfer(self.tid, self.wallet, self.bank, amount)

    def pay_each(self, client, count):
        """Sends transfers one after the other, from one process."""
        for _ in range(count):
            client.transfer(f"{self.tid}{next(NUMBERS)}", self.wallet, self.bank, "1.00")

    def balance(self):
        return CLUSTER.ask("GET", f"/v1/accounts/{self.wallet}")["balance"]["display"]

    @contextmanager
    def fails(self, error, text=""):
        with self.assertRaises(Failure) as caught:
            yield caught
        self.assertEqual(caught.exception.error, error, caught.exception.message)
        self.assertIn(text, caught.exception.message)
