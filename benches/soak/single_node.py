"""A node whose CPU time a benchmark measures. The first argument of the benchmark is the program."""

import ctypes
import json
import re
import select
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPConnection

BINARY = sys.argv[1]


class SingleNode:
    def __init__(self, folder: str, port: int, node_id: int = 1) -> None:
        self.node_id = node_id
        self.folder, self.address, self.peer = f"{folder}/{port}", f"127.0.0.1:{port}", f"127.0.0.1:{port + 100}"
        self.env = {"QUORATE_ENDPOINTS": f"http://{self.address}"}
        self.connection = HTTPConnection(self.address, timeout=60)
        self.headers = {"Content-Type": "application/json"}

    @contextmanager
    def running(self, *flags: str) -> Iterator[None]:
        places = ["--node-id", str(self.node_id), "--data-dir", self.folder, "--listen", self.address, "--peer-listen", self.peer]
        with subprocess.Popen([BINARY, "serve", "--log", "error", *places, *flags], env={}) as self.process:
            try:
                self.wait_for("/livez")
                yield
            finally:
                self.connection.close()
                self.process.terminate()

    def ask(self, target: str, body: object = None, method: str = "POST") -> bytes:
        # The node closes a connection that stays idle, as while another node is filled. Its end is then readable.
        if self.connection.sock and select.select([self.connection.sock], [], [], 0)[0]:
            self.connection.close()
        self.connection.request(method if body else "GET", target, json.dumps(body) if body else None, self.headers)
        answer = self.connection.getresponse()
        text = answer.read()
        if answer.status not in (200, 201, 202):
            raise OSError(f"{target}: {text!r}")
        return text

    def wait_for(self, target: str, pattern: bytes = b"") -> None:
        deadline = time.monotonic() + 60
        while self.process.poll() is None and time.monotonic() < deadline:
            with suppress(OSError):
                if re.search(pattern, self.ask(target)):
                    return
            self.connection.close()
            time.sleep(0.01)
        sys.exit(f"FAILED: no answer to {target}")

    def form(self) -> None:
        command = [BINARY, "init", "--member", f"1={self.peer},http://{self.address}"]
        printed = subprocess.run(command, env=self.env, check=True, capture_output=True, text=True).stdout
        if token := re.search(r"quorate_[0-9a-f]{64}", printed):
            self.use_token(token[0])
        self.wait_for("/readyz")

    def use_token(self, token: str) -> None:
        self.headers["Authorization"] = f"Bearer {token}"

    def cpu_seconds(self) -> float:
        # The times in /proc have steps of 10 ms, which is too coarse for short turns.
        clock = ctypes.c_int()
        assert ctypes.CDLL(None).clock_getcpuclockid(self.process.pid, ctypes.byref(clock)) == 0
        return time.clock_gettime(clock.value)
