"""The servers that the jobs ask, and the clients that stay open between jobs."""

import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from books import Json
from single_node import BINARY, SingleNode

PORT = int(os.environ["QUORATE_PORT"])
GRPC_PORT, ETCD_PORT = PORT + 10, PORT + 20
PG_BIN = Path(os.environ["PG_BIN"])
# Seconds. A slow job is to be measured, and not refused.
PATIENCE = 900


def run(*command: object, **options: Any) -> bytes:
    done = subprocess.run(list(map(str, command)), capture_output=True, check=False, **options)
    if done.returncode:
        raise OSError(f"{command[:4]} ended with {done.returncode}: {done.stderr.decode()[-500:]}")
    return bytes(done.stdout)


def wait_until(condition: Callable[[], object], pause: float = 0.05) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited for {PATIENCE} s")
        time.sleep(pause)


class Node(SingleNode):
    def __init__(self, data: Path, port: int = PORT, node_id: int = 1) -> None:
        super().__init__("", port, node_id)
        self.folder, self.url = str(data), f"http://{self.address}"
        self.connection.timeout = PATIENCE
        self.headers["Quorate-Timeout"] = f"{PATIENCE}s"

    @contextmanager
    def running(self, *flags: str) -> Iterator[None]:
        with super().running("--timeout-max", "1h", *flags):
            yield

    def words(self, *words: object) -> list[str]:
        return [BINARY, *map(str, words), "--endpoint", self.url, "--timeout", f"{PATIENCE}s"]

    def command(self, *words: object) -> bytes:
        return run(*self.words(*words), env=self.env)

    def download(self, target: str, accept: str) -> bytes:
        self.headers["Accept"] = accept
        try:
            return self.ask(target)
        finally:
            del self.headers["Accept"]

    def post(self, target: str, body: Json) -> None:
        def is_accepted() -> bool:
            try:
                self.ask(target, body)
            except OSError as error:
                if "overloaded" not in str(error):
                    raise
                return False
            return True

        wait_until(is_accepted)


class Dialogue:
    """A client that reads commands from its input, and prints a line when it has done one. Its start is thus no part of a job."""

    def __init__(self, *command: object) -> None:
        self.process = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def say(self, text: str) -> str:
        assert self.process.stdin and self.process.stdout
        print(text, file=self.process.stdin, flush=True)
        if not (line := self.process.stdout.readline()):
            raise OSError(f"the client has ended after: {text[:200]}")
        return str(line)

    def close(self) -> None:
        self.process.communicate()


class Postgres:
    """A server that listens only on a socket in its own folder."""

    # The server refuses to run as root.
    USER = "nobody" if os.getuid() == 0 else None
    # All rows fit into its memory. Parallel workers and the compiler for queries would only add CPU time.
    SETTINGS = "shared_buffers=2GB work_mem=256MB maintenance_work_mem=256MB max_wal_size=4GB max_parallel_workers_per_gather=0 jit=off"

    def __init__(self, data: Path) -> None:
        self.data, self.output = data, data.with_suffix(".output")
        self.options = ["--host", str(data), "--username", "postgres"]
        self.psql = [str(PG_BIN / "psql"), *self.options, "--no-psqlrc", "--quiet", "--set", "ON_ERROR_STOP=1"]

    def as_owner(self, program: str, *arguments: object) -> None:
        run(PG_BIN / program, *arguments, user=self.USER, cwd="/")

    def create(self) -> None:
        self.data.mkdir()
        if self.USER:
            shutil.chown(self.data, self.USER)
        self.as_owner("initdb", "--no-sync", "--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C", self.data)

    @contextmanager
    def running(self) -> Iterator[None]:
        settings = " ".join(f"-c {setting}" for setting in self.SETTINGS.split())
        self.as_owner("pg_ctl", "start", "-t", PATIENCE, "-D", self.data, "-l", self.data / "log", "-o", f"-h '' -k '{self.data}' {settings}")
        try:
            self.pid = int((self.data / "postmaster.pid").read_text().split()[0])
            self.session = Dialogue(*self.psql, "--no-align", "--tuples-only")
            yield
        finally:
            self.as_owner("pg_ctl", "stop", "-t", PATIENCE, "-D", self.data, "--mode=fast")
            self.session.close()

    def execute(self, script: str) -> Path:
        """Runs statements and commands of psql, and returns the file with their output."""
        if self.session.process.poll() is not None:
            self.session = Dialogue(*self.psql, "--no-align", "--tuples-only")
        self.session.say(f"\\o '{self.output}'\n{script}\n\\o\n\\echo done")
        return self.output

    def rows(self, query: str) -> list[list[str]]:
        return [line.split("|") for line in self.execute(f"{query};").read_text().splitlines()]


@contextmanager
def running_etcd(data: Path) -> Iterator[int]:
    """Runs one member with default settings, and gives its process id."""
    client, peer = f"http://127.0.0.1:{ETCD_PORT}", f"http://127.0.0.1:{ETCD_PORT + 100}"
    addresses = ["--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer]
    cluster = ["--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"]
    with subprocess.Popen([os.environ["ETCD"], "--data-dir", str(data), *addresses, *cluster], stderr=subprocess.DEVNULL) as process:
        try:
            yield process.pid
        finally:
            process.kill()
