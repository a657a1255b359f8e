"""Hosts in network namespaces. The namespace of the script is their router and their name server.

`with_hosts` of tests/lib/hosts.sh gives the script that namespace, and removes everything at its end.
"""

import itertools
import os
import socket
import socketserver
import struct
import subprocess
import tempfile
import threading
import time
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

ROUTER = "10.77.0.1"
_addresses = (f"10.77.{number // 250 + 1}.{number % 250 + 1}" for number in itertools.count())
_addresses_lock = threading.Lock()
_hosts: dict[str, "Host"] = {}


def command(*words: object) -> None:
    subprocess.run(list(map(str, words)), check=True)


class Host:
    """A network namespace with one address, and the name `LABEL.test`. A label has at most 15 characters."""

    def __init__(self, label: str) -> None:
        self.label, self.name, self.address = label, f"{label}.test", ""
        # Seconds that the name server needs for this name.
        self.look_up_delay = 0.0
        self.process: subprocess.Popen[bytes] | None = None
        command("ip", "netns", "add", label)
        command("ip", "link", "add", "name", label, "up", "type", "veth", "peer", "name", "eth0", "netns", label)
        for device in ("lo", "eth0"):
            self.run("ip", "link", "set", device, "up")
        self.move()
        _hosts[self.name] = self

    def run(self, *words: object) -> None:
        command("ip", "netns", "exec", self.label, *words)

    def move(self) -> None:
        """Gives the host a new address. Packets to the old one are lost without a notice."""
        if self.address:
            command("ip", "route", "replace", "blackhole", self.address)
            self.run("ip", "address", "flush", "dev", "eth0")
        with _addresses_lock:
            address = next(_addresses)
        self.run("ip", "address", "add", f"{address}/32", "dev", "eth0")
        self.run("ip", "route", "replace", "default", "via", ROUTER, "dev", "eth0", "onlink")
        command("ip", "route", "add", address, "dev", self.label)
        self.address = address

    def lose_packets_from(self, sender: "Host", port: int | None = None) -> None:
        """Makes the router drop what `sender` sends to the present address of this host, or to one of its ports."""
        ports = [] if port is None else ["ipproto", "tcp", "dport", port]
        command("ip", "rule", "add", "from", sender.address, "to", self.address, *ports, "blackhole")

    def start(self, *words: object, log: Path) -> None:
        with log.open("ab") as output:
            self.process = subprocess.Popen(["ip", "netns", "exec", self.label, *map(str, words)], stdout=output, stderr=output)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def request(self, port: int, method: str, target: str, body: str | None = None, *, timeout: float) -> bytes:
        """Returns the body of a successful response. The router is the client."""
        with closing(HTTPConnection(self.address, port, timeout=timeout)) as connection:
            connection.request(method, target, body)
            response = connection.getresponse()
            content = response.read()
        if response.status >= 300:
            raise OSError(f"{method} {target} on {self.name}: {response.status} {content!r}")
        return content


class _NameServer(socketserver.BaseRequestHandler):
    """Answers one query of DNS (RFC 1035, section 4.1) with the address of a host."""

    HEADER_BYTES, TYPE_A, CLASS_IN, RESPONSE, NAME_ERROR = 12, 1, 1, 0x8580, 3

    def handle(self) -> None:
        query, server = self.request
        labels, end = [], self.HEADER_BYTES
        while length := query[end]:
            labels.append(query[end + 1 : end + 1 + length].decode())
            end += 1 + length
        question = query[self.HEADER_BYTES : end + 5]
        (wanted,) = struct.unpack_from("!H", query, end + 1)
        host, records = _hosts.get(".".join(labels)), []
        if host:
            time.sleep(host.look_up_delay)
        if host and wanted == self.TYPE_A:
            name_of_question, seconds_to_live = 0xC000 | self.HEADER_BYTES, 0
            address = socket.inet_aton(host.address)
            records.append(struct.pack("!HHHIH", name_of_question, self.TYPE_A, self.CLASS_IN, seconds_to_live, len(address)) + address)
        header = query[:2] + struct.pack("!5H", self.RESPONSE | (0 if host else self.NAME_ERROR), 1, len(records), 0, 0)
        # The host may have moved since its query.
        with suppress(OSError):
            server.sendto(b"".join([header, question, *records]), self.client_address)


def become_router() -> None:
    """Must be called once, before the first host is made."""
    if os.getpid() != 1:
        raise SystemExit("this script changes the network, so only `with_hosts` may start it")
    command("ip", "link", "set", "lo", "up")
    command("ip", "address", "add", f"{ROUTER}/32", "dev", "lo")
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
    command("mount", "--mkdir", "--types", "tmpfs", "tmpfs", "/run/netns")
    # No look-up may leave the namespaces through a service of the machine.
    for path, text in [("/etc/resolv.conf", f"nameserver {ROUTER}\n"), ("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n")]:
        with tempfile.NamedTemporaryFile("w") as file:
            print(text, file=file, flush=True)
            command("mount", "--bind", file.name, path)
    server = socketserver.ThreadingUDPServer((ROUTER, 53), _NameServer)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
