"""A node under a cap on its memory, and requests to it over HTTP and gRPC."""

import http.client
import json
import resource
from dataclasses import dataclass, field
from pathlib import Path

import grpc
import testbed
from testbed import PATIENCE

KIB, MIB = 1 << 10, 1 << 20
# The part of the default budget that requests can reach. The filter of ids and the index of recent transfers stay small here.
MEMORY_BUDGET = 1856 * MIB


@dataclass
class Reply:
    status: int | str  # of HTTP, or the name of a code of gRPC
    text: str  # the beginning of the body


def compact(value):
    return json.dumps(value, separators=(",", ":")).encode()


@dataclass
class Http:
    method: str
    path: str
    body: bytes | dict | None = None
    headers: dict = field(default_factory=dict)
    lines: int = 0  # of a stream without an end, after which the client leaves

    def __post_init__(self):
        if isinstance(self.body, dict):
            self.body = compact(self.body)

    def send(self, node, kept=4 * KIB):
        port = node.etcd_port if self.path.startswith("/v3/") else node.port
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
        headers = {"Content-Type": "application/json", **self.headers}
        if node.token:
            headers["Authorization"] = f"Bearer {node.token}"
        try:
            connection.request(self.method, self.path, self.body, headers)
            answer = connection.getresponse()
            if self.lines:
                text = b"".join(answer.readline()[:kept] for _ in range(self.lines))
            else:
                text = answer.read(kept)
                while answer.read(MIB):
                    pass
            return Reply(answer.status, text.decode(errors="replace"))
        except (OSError, http.client.HTTPException) as error:
            return Reply("no answer", repr(error))
        finally:
            connection.close()


@dataclass
class Grpc:
    method: str
    message: bytes
    answers: int = 1  # after which the client leaves

    def send(self, node):
        options = [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]
        with grpc.insecure_channel(f"127.0.0.1:{node.etcd_port}", options) as channel:
            call = channel.unary_stream(self.method)(self.message, metadata=[("token", node.token)], timeout=PATIENCE)
            try:
                for _ in range(self.answers):
                    if next(call, None) is None:
                        return Reply("no answer", "the call has ended")
                return Reply("OK", "")
            except grpc.RpcError as error:
                return Reply(error.code().name, error.details())


def proto(*fields):
    """Encodes pairs of a field number and an integer or bytes."""

    def varint(number):
        return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)

    return b"".join(
        varint(tag << 3) + varint(value) if isinstance(value, int) else varint(tag << 3 | 2) + varint(len(value)) + value for tag, value in fields
    )


class Node(testbed.Node):
    token = None

    def form(self):
        self.start("--require-tokens", "--etcd-listen", f"127.0.0.1:{self.etcd_port}")
        resource.prlimit(self.process.pid, resource.RLIMIT_DATA, (MEMORY_BUDGET, MEMORY_BUDGET))
        resource.prlimit(self.process.pid, resource.RLIMIT_CORE, (0, 0))
        member = {"id": 1, "peer_addr": self.peer, "client_url": self.url}
        self.must("POST", "/v1/cluster/init", {"members": [member]})
        self.token = self.must("POST", "/v1/tokens", {"name": "admin", "scopes": ["admin"]})["secret"]
        self.revision()

    def must(self, method, path, body=None):
        """Repeats a request during passing faults, and returns its JSON."""
        request = Http(method, path, body)

        def success():
            reply = request.send(self, kept=None)
            if reply.status in (200, 201, 202):
                return reply
            assert reply.status in ("no answer", 429, 503, 504) and self.is_alive(), f"{method} {path}: {reply.status} {reply.text[:500]}"
            return None

        return json.loads(testbed.wait_for(f"a success of {method} {path}", success).text)

    def revision(self):
        return int(self.must("POST", "/v3/kv/range", {"key": "eA=="})["header"]["revision"])

    def figure(self, name):
        """Returns a number from the status of the process, or 0 after its end."""
        try:
            lines = Path(f"/proc/{self.process.pid}/status").read_text().splitlines()
        except OSError:
            return 0
        return next((int(line.split()[1]) for line in lines if line.startswith(f"{name}:")), 0)

    def peak_memory(self):
        return self.figure("VmHWM") * KIB
