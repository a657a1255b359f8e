"""Runs Debian's nginx or HAProxy with a recipe of docs/deployment.md. Only the addresses and the files of the recipe are replaced."""

import os
import re
import shutil
import signal
import subprocess
import textwrap
from collections.abc import Mapping, Sequence
from pathlib import Path

import testbed

KINDS = ("nginx", "haproxy")
# The recipes also serve the nodes below this path.
PATH = "/quorate"
# The name that a proxy expects in the certificate of each node.
CLUSTER_NAME = "quorate.example"


def blocks(page: str, language: str) -> list[str]:
    """Returns the code blocks of one language in a page of the manual."""
    text = (testbed.ROOT / "docs" / page).read_text()
    return [textwrap.dedent(block) for block in re.findall(rf"```{language}\n(.*?) *```", text, re.DOTALL)]


def replaced(text: str, changes: Mapping[str, object]) -> str:
    """Fails if the text lacks a part to replace, so that a change of the manual cannot go unnoticed."""
    for old, new in changes.items():
        assert old in text, f"the manual no longer has {old!r} in:\n{text}"
        text = text.replace(old, str(new))
    return text


def host_changes(addresses: Sequence[str]) -> dict[str, str]:
    """Maps the three nodes of the manual to these addresses."""
    return {f"node{node}.example:7001": address for node, address in enumerate(addresses, 1)}


class Proxy:
    """A proxy in front of three addresses, whose certificates come from `nodes_ca`. A `with` block runs it.

    Clients reach it at `url`, and trust `ca`. `changes` are replacements in the recipe, for a test of another configuration.
    """

    def __init__(self, kind: str, folder: Path, addresses: Sequence[str], nodes_ca: Path, changes: Mapping[str, object] | None = None) -> None:
        self.kind, self.folder, self.port = kind, folder, testbed.spare_port()
        self.url, self.ca = f"https://127.0.0.1:{self.port}", folder / "ca.pem"
        self.settings, self.log = folder / f"{kind}.conf", folder / "log"
        folder.mkdir()
        self.renew_certificate()
        write = {"nginx": self._nginx_settings, "haproxy": self._haproxy_settings}[kind]
        self.settings.write_text(write(dict(changes or {}) | host_changes(addresses) | {f"/etc/{kind}/quorate-ca.pem": nodes_ca}))

    def _nginx_settings(self, changes: Mapping[str, object]) -> str:
        recipe, below_path = blocks("deployment.md", "nginx")
        recipe = replaced(recipe, {"  location / {": f"{below_path}  location / {{"})
        recipe = replaced(recipe, {**changes, "listen 443": f"listen 127.0.0.1:{self.port}", "/etc/nginx/quorate.": f"{self.folder}/node-1."})
        folders = "".join(f"{kind}_temp_path {self.folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        # The workers of root would otherwise run as nobody, who cannot write to the folder.
        user = "user root;" if os.geteuid() == 0 else ""
        process = f"{user} daemon off; pid {self.folder}/pid; worker_processes auto; events {{ worker_connections 768; }}"
        return f"{process}\nhttp {{ access_log off; {folders}\n{recipe}}}\n"

    def _haproxy_settings(self, changes: Mapping[str, object]) -> str:
        recipe = "".join(blocks("deployment.md", "haproxy"))
        places = {"bind :443": f"bind 127.0.0.1:{self.port}", "/etc/haproxy/quorate.pem": self.folder / "with-key.pem"}
        return "global\n  maxconn 2000\n" + replaced(recipe, {**changes, **places})

    def __enter__(self) -> "Proxy":
        program = shutil.which(self.kind, path=f"{os.environ['PATH']}:/usr/sbin")
        assert program, f"{self.kind} is not installed"
        flags = {"nginx": ["-e", "stderr", "-c"], "haproxy": ["-W", "-db", "-f"]}[self.kind]
        with self.log.open("a") as log:
            self.process = subprocess.Popen([program, *flags, self.settings], stdout=log, stderr=log, start_new_session=True)
        return self

    def __exit__(self, *_: object) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def wait_until_ready(self) -> None:
        def is_ready() -> bool:
            assert self.process.poll() is None, f"{self.kind} has ended:\n{self.log.read_text()}"
            return testbed.send(self.url, "GET", "/readyz", ca=self.ca)[0] == 200

        testbed.wait_for(f"a response through {self.kind}", is_ready)

    def renew_certificate(self) -> None:
        """Issues the certificate that clients see. As in a real installation, its authority is not that of the nodes."""
        testbed.run(testbed.BINARY, "certs", "--dir", self.folder, "1=127.0.0.1")
        (self.folder / "with-key.pem").write_text("".join((self.folder / f"node-1.{kind}").read_text() for kind in ("pem", "key")))

    def reload(self) -> None:
        """Does the same as `systemctl reload`."""
        self.process.send_signal({"nginx": signal.SIGHUP, "haproxy": signal.SIGUSR2}[self.kind])
