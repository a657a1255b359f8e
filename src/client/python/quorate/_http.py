"""HTTP/1.1 with persistent connections. httptools parses the answers. Nothing here repeats a request or follows a redirection."""

from __future__ import annotations

import re
import ssl
import time
from collections import deque
from collections.abc import Mapping
from contextlib import suppress

import httptools

from ._endpoints import Address, Endpoint
from ._headers import Headers
from ._io import Io, NotSent, Stream, time_left
from ._joiner import Joiner
from ._turns import CALLS_MAX, Turns

# Servers close idle connections. If that happens while a request is being sent, the outcome of the request is unknown.
IDLE_SECONDS_MAX = 20
# A connection that has just worked is not tested. No test covers the time that the request itself is on its way either.
JUST_USED_SECONDS = 0.0005
HEAD_BYTES_MAX = 256 * 1024
NO_HEADERS = Headers(b"")
IP_ADDRESS = re.compile(r"[0-9.]+|.*:.*")


def encode(method: str, target: str, endpoint: Endpoint, headers: Mapping[str, str], body: bytes | None) -> bytes:
    """The caller has checked the target and the headers."""
    host = "" if "host" in headers else f"host: {endpoint.authority}\r\n"
    length = "" if body is None and method in ("GET", "DELETE") else f"content-length: {len(body or b'')}\r\n"
    # Firewalls refuse requests without an agent. Without a list of encodings, a proxy may compress the answer.
    agent = "" if "user-agent" in headers else "user-agent: quorate-python\r\n"
    fields = "\r\n".join(map(": ".join, headers.items()))
    return f"{method} {target} HTTP/1.1\r\n{host}{length}{agent}accept-encoding: identity\r\n{fields}\r\n\r\n".encode() + (body or b"")


class Parser:
    """Collects one answer after the other. httptools calls the methods whose names begin with `on`."""

    def __init__(self) -> None:
        self._parser = httptools.HttpResponseParser(self)
        self.expect_answer()

    def expect_answer(self) -> None:
        #: Zero until the head of the answer is complete.
        self.status = 0
        self.headers = NO_HEADERS
        self._head = b""
        self.pieces: list[bytes] = []
        self.is_complete = self.keeps_alive = False

    def feed(self, data: bytes) -> None:
        """`data` is empty at the end of the connection."""
        if not data:
            has_framing = "content-length" in self.headers or "transfer-encoding" in self.headers
            if not self.status or has_framing:
                raise ConnectionError("the connection ended before the answer was complete")
            self.is_complete = True
            return
        if not self.status:
            if len(self._head) > HEAD_BYTES_MAX:
                raise ConnectionError("the headers of the answer are too long")
            self._head += data
        try:
            self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            if not self.is_complete:
                raise ConnectionError(f"the answer is not HTTP: {error}") from None
            self.keeps_alive = False

    def on_message_begin(self) -> None:
        if self.is_complete:
            raise ConnectionError("a second answer follows")

    def on_headers_complete(self) -> None:
        head, _, rest = self._head.lstrip().partition(b"\r\n\r\n")
        if (status := self._parser.get_status_code()) >= 200:
            self.status, self.headers, self._head = status, Headers(head), b""
        else:
            # An interim answer precedes the real one.
            self._head = rest

    def on_body(self, piece: bytes) -> None:
        self.pieces.append(piece)

    def on_message_complete(self) -> None:
        if self.status:
            self.is_complete, self.keeps_alive = True, self._parser.should_keep_alive()


class Connection:
    """Carries one request at a time. Each method raises `OSError` if the connection fails or the time has passed."""

    def __init__(self, stream: Stream, address: Address) -> None:
        self.stream, self.address, self.answer = stream, address, Parser()
        self.idle_since = 0.0

    async def send(self, request: bytes, until: float) -> None:
        self.answer.expect_answer()
        await self.stream.send(request, until)

    async def ask(self, request: bytes, until: float) -> None:
        """Sends a request, and reads the head of its answer."""
        answer = self.answer
        await self.send(request, until)
        while not answer.status:
            answer.feed(await self.stream.receive(until))

    async def body(self, silence_max: float, until: float) -> bytes:
        answer = self.answer
        while not answer.is_complete:
            answer.feed(await self.stream.receive(min(until, time.monotonic() + silence_max)))
        pieces, answer.pieces = answer.pieces, []
        return b"".join(pieces)

    async def piece(self, silence_max: float) -> bytes:
        """Returns the next part of the body, or no bytes at its end."""
        answer = self.answer
        while not answer.pieces and not answer.is_complete:
            answer.feed(await self.stream.receive(time.monotonic() + silence_max))
        pieces, answer.pieces = answer.pieces, []
        return b"".join(pieces)


class Pool:
    """The connections of one process and event loop. Threads need no lock for them, because each operation of a deque is atomic."""

    def __init__(self, io: Io, tls: ssl.SSLContext | None) -> None:
        self.io, self.turns, self.joiner = io, Turns(io.signal), Joiner(io)
        self._tls = tls
        self._idle: dict[Address, deque[Connection]] = {}
        self._open: set[Connection] = set()

    def reuse(self, address: Address) -> Connection | None:
        """Takes the newest idle connection, so that the oldest ones expire."""
        idle = self._idle.get(address)
        while idle:
            try:
                connection = idle.pop()
            except IndexError:
                break
            seconds = time.monotonic() - connection.idle_since
            if seconds < JUST_USED_SECONDS or (seconds < IDLE_SECONDS_MAX and connection.stream.is_quiet()):
                return connection
            self.discard(connection)
        return None

    async def connect(self, address: Address, until: float) -> Connection:
        try:
            stream = await self._open_stream(address, until)
        except OSError as error:
            raise NotSent(str(error) or type(error).__name__) from error
        connection = Connection(stream, address)
        self._open.add(connection)
        return connection

    async def _open_stream(self, address: Address, until: float) -> Stream:
        """A dead machine would use all the time, so each IP address but the last gets half of the rest. Equal parts could all be too short."""
        ips = [address.host] if IP_ADDRESS.fullmatch(address.host) else await self.io.resolve(address, until)
        tls, failure = self._tls if address.is_encrypted else None, OSError(f"{address.host} has no address")
        for place, ip in enumerate(ips):
            try:
                return await self.io.connect(ip, address, tls, time.monotonic() + time_left(until) / min(2, len(ips) - place))
            except OSError as error:
                # A wrong certificate says more than a closed port.
                failure = failure if isinstance(failure, ssl.SSLError) else error
        raise failure

    def forget(self, address: Address) -> None:
        """Closes the idle connections to `address`."""
        idle = self._idle.get(address)
        with suppress(IndexError):
            while idle:
                self.discard(idle.pop())

    def give_back(self, connection: Connection) -> None:
        """Keeps a connection whose answer was read completely."""
        if not connection.answer.keeps_alive or not connection.stream.has_sent_all() or connection not in self._open:
            self.discard(connection)
            return
        idle = self._idle.get(connection.address)
        if idle is None:
            idle = self._idle.setdefault(connection.address, deque())
        connection.idle_since = time.monotonic()
        idle.append(connection)
        if len(idle) > CALLS_MAX:
            with suppress(IndexError):
                self.discard(idle.popleft())

    def discard(self, connection: Connection) -> None:
        self._open.discard(connection)
        connection.stream.close()

    async def close(self) -> None:
        """Closes all connections, also those in use."""
        self._idle = {}
        for connection in self._open.copy():
            self.discard(connection)
        # An event loop closes the sockets in its next round.
        await self.io.sleep(0)
