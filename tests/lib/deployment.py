"""The reference deployment of docs/deployment.md on the loopback interface, for tests and benchmarks.

Three nodes with TLS, tokens, continuous backups and a memory limit run behind nginx or HAProxy, and Prometheus reads them. All files come
from the manual. The calling script needs `need_deployment` of tests/lib/testbed.sh, and `prepare_nodes` with 200 ports and 8 more for each
deployment.

    with Deployment("haproxy", program=old_binary, settings={"snapshot_log_bytes": "64MiB"}) as deployment:
        deployment.ask("POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        testbed.run(testbed.BINARY, "bench", ..., env=deployment.client_env())
"""

import atexit
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import tomllib
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import testbed
from proxies import CLUSTER_NAME, Proxy, blocks, host_changes, replaced

NODES = (1, 2, 3)


class Deployment:
    """A `with` block starts all processes, waits until they serve, and owns their folder, which is below TMPDIR.

    `program` can be any release since 0.1.6. `settings` are added to those of the manual, and None removes one. The nodes also get
    the variables QUORATE_* of this process.
    """

    def __init__(self, proxy: str = "nginx", program: str | Path = testbed.BINARY, settings: Mapping[str, object] | None = None) -> None:
        self.proxy_kind, self.program, self.settings = proxy, program, dict(settings or {})
        self.addresses = {node: f"127.0.0.1:{testbed.spare_port()}" for node in NODES}
        self.node_urls = {node: f"https://{address}" for node, address in self.addresses.items()}
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self._cleanups = ExitStack()

    def __enter__(self) -> "Deployment":
        # After Ctrl-C, unittest runs no clean-ups of tests and classes. This also covers a failed start.
        atexit.register(self.__exit__)
        self.folder = Path(self._cleanups.enter_context(tempfile.TemporaryDirectory(prefix="quorate-deployment.")))
        self.certs, self.backups, self.backup_key = self.folder / "certs", self.folder / "backups", self.folder / "backup.key"
        self.nodes_ca = self.certs / "ca.pem"
        self._start_cluster()
        # A program with this token can move money and change keys.
        self.token = self.create_token("shop", "ledger:write", "keys:write")
        self.proxy = self._cleanups.enter_context(Proxy(self.proxy_kind, self.folder / "proxy", list(self.addresses.values()), self.nodes_ca))
        self.url, self.ca = self.proxy.url, self.proxy.ca
        self._start_prometheus()
        self.proxy.wait_until_ready()
        return self

    def __exit__(self, *_: object) -> None:
        atexit.unregister(self.__exit__)
        self._cleanups.close()

    def _start_cluster(self) -> None:
        self.backups.mkdir()
        testbed.run(self.program, "backup", "new-key", self.backup_key)
        testbed.run(self.program, "certs", "--dir", self.certs, "--user", "admin")
        for node in NODES:
            self.host(node).mkdir()
            self.renew_certificate(node)
            lines = [f"{name} = {json.dumps(value)}\n" for name, value in self._node_settings(node).items() if value is not None]
            (self.host(node) / "quorate.toml").write_text("".join(lines))
            self.start(node)
        self.wait_until_healthy()

    def _node_settings(self, node: int) -> dict[str, object]:
        places = {
            "node1.example,node2.example,node3.example": ",".join(f"{other}={address}" for other, address in self.addresses.items()),
            "0.0.0.0:7001": self.addresses[node],
            "0.0.0.0:7101": f"127.0.0.1:{testbed.spare_port()}",
            "/var/lib/quorate": self.data_dir(node),
            "/etc/quorate/tls": self.host(node),
            "/etc/quorate/backup.key": self.backup_key,
            "/mnt/backups/quorate": self.backups,
        }
        manual = tomllib.loads(replaced("".join(blocks("deployment.md", "toml")), places))
        # An older release would refuse a setting that it does not know.
        known = re.findall(r"^#(\w+) =", testbed.run(self.program, "config", "example").stdout, re.MULTILINE)
        # Only a node that other machines can reach requires tokens by itself.
        return {name: value for name, value in manual.items() if name in known} | {"require_tokens": True} | self.settings

    def _start_prometheus(self) -> None:
        folder, port = self.folder / "prometheus", testbed.spare_port()
        folder.mkdir()
        shutil.copy(self.nodes_ca, folder)
        (folder / "metrics.token").write_text(self.create_token("prometheus", "metrics"))
        (folder / "quorate-rules.yml").write_text(testbed.run(self.program, "alerts").stdout)
        [recipe] = blocks("operations.md", "yaml")
        # With the default of a minute, a short run would end before the first scrape.
        intervals = "global: {scrape_interval: 5s, evaluation_interval: 5s}\n"
        (folder / "prometheus.yml").write_text(intervals + replaced(recipe, host_changes(list(self.addresses.values()))))
        self.prometheus_url = testbed.local_url(port)
        self._spawn(folder, "prometheus", f"--web.listen-address=127.0.0.1:{port}", "--config.file=prometheus.yml", "--storage.tsdb.path=data")

    def _spawn(self, folder: Path, *command: str | Path) -> "subprocess.Popen[bytes]":
        with (folder / "log").open("a") as log:
            process = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log)
        self._cleanups.callback(process.wait)
        self._cleanups.callback(process.kill)
        return process

    def host(self, node: int) -> Path:
        """Returns the folder with the settings, the certificate and the file `log` of a node."""
        return self.folder / f"node{node}"

    def data_dir(self, node: int) -> Path:
        return self.host(node) / "data"

    def start(self, node: int) -> None:
        self.processes[node] = self._spawn(self.host(node), self.program, "serve", "--config", "quorate.toml")

    def stop(self, node: int, number: signal.Signals = signal.SIGTERM) -> None:
        self.processes[node].send_signal(number)
        self.processes.pop(node).wait(testbed.PATIENCE)

    def kill(self, node: int) -> None:
        self.stop(node, signal.SIGKILL)

    def renew_certificate(self, node: int) -> None:
        """Issues a certificate and installs it. A running node loads it by itself."""
        testbed.run(self.program, "certs", "--dir", self.certs, f"{node}=127.0.0.1,{CLUSTER_NAME}")
        for source, name in ((f"node-{node}.pem", "node.pem"), (f"node-{node}.key", "node.key"), ("ca.pem", "ca.pem")):
            shutil.copy(self.certs / source, self.host(node) / name)

    def _admin_command(self, *arguments: str) -> list[str | Path]:
        endpoints = ",".join(self.node_urls[node] for node in self.processes)
        return [self.program, "--endpoint", endpoints, "--ca", self.nodes_ca, "--cert", self.certs / "user-admin.pem", *arguments]

    def administer(self, *arguments: str) -> str:
        """Runs a command as the administrator, past the proxy, and returns its output."""
        return str(testbed.run(*self._admin_command("--timeout", f"{testbed.PATIENCE}s", *arguments)).stdout)

    def create_token(self, name: str, *scopes: str) -> str:
        return self.administer("token", "create", name, *(f"--scope={scope}" for scope in scopes)).strip()

    def leader(self) -> int:
        return int(testbed.wait_for("a leader", lambda: json.loads(self._status("--output", "json").stdout or "{}").get("leader"))["id"])

    def _status(self, *flags: str) -> "subprocess.CompletedProcess[str]":
        for node, process in self.processes.items():
            assert process.poll() is None, f"node {node} has ended:\n{(self.host(node) / 'log').read_text()[-2000:]}"
        return subprocess.run(self._admin_command("status", *flags), capture_output=True, text=True, check=False)

    def wait_until_ready(self, node: int) -> None:
        testbed.wait_for(f"node {node}", lambda: testbed.send(self.node_urls[node], "GET", "/readyz", ca=self.nodes_ca)[0] == 200)

    def wait_until_healthy(self) -> None:
        """Waits as the manual demands between two restarts."""

        def is_healthy() -> bool:
            status = self._status()
            if status.returncode:
                raise OSError(status.stdout + status.stderr)
            return True

        testbed.wait_for("a healthy cluster", is_healthy)
        for node in self.processes:
            self.wait_until_ready(node)

    def client_env(self) -> dict[str, str]:
        """Returns the environment in which the command line is a client of the proxy."""
        return os.environ | {"QUORATE_ENDPOINTS": self.url, "QUORATE_CA": str(self.ca), "QUORATE_TOKEN": self.token}

    def send(self, method: str, target: str, body: object = None, headers: Mapping[str, str] | None = None) -> tuple[int, dict[str, str], bytes]:
        """Sends one request through the proxy, and returns the status, the headers and the body of its response."""
        return testbed.send(self.url, method, target, body, {"Authorization": f"Bearer {self.token}", **(headers or {})}, ca=self.ca)

    def ask(self, method: str, target: str, body: object = None) -> Any:
        """Returns the JSON of a successful response."""
        status, _, content = self.send(method, target, body)
        if status >= 300:
            raise OSError(f"{method} {target}: {status} {content!r}")
        return json.loads(content)

    def query(self, expression: str) -> list[float]:
        """Returns the present values of an expression in PromQL."""
        found = testbed.ask(self.prometheus_url, "GET", "/api/v1/query?" + urlencode({"query": expression}))
        return [float(series["value"][1]) for series in found["data"]["result"]]
