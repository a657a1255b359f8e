"""The only operations that differ between the blocking and the asynchronous client.

All other code is written once, as coroutines. With `BlockingIo` they never suspend, so `finish` runs them without an event loop.
Each `until` is a time of `time.monotonic`.
"""

from __future__ import annotations

import select
import socket
import ssl
import threading
import time
from collections.abc import Coroutine
from typing import Any, Callable, Protocol, TypeVar

from ._endpoints import Address

T = TypeVar("T")

PIECE_BYTES = 64 * 1024
POLL_SECONDS_MAX = 3600
WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
# Only Python 3.10 and later raise `TimeoutError` for sockets.
TimedOut = socket.timeout


class NotSent(OSError):
    """No byte of the request was sent. After any other `OSError`, the request may have arrived."""


class Stream(Protocol):
    """A connection."""

    async def send(self, data: bytes, until: float) -> None: ...

    async def receive(self, until: float) -> bytes:
        """Returns no bytes at the end of the connection."""

    def has_sent_all(self) -> bool:
        """False if the server has answered before it had the whole request."""

    def is_quiet(self) -> bool:
        """False if the server has closed the connection or sent something."""

    def close(self) -> None: ...


class Signal(Protocol):
    """Wakes one waiting call."""

    def set(self) -> None: ...

    def is_cancelled(self) -> bool:
        """True as soon as the waiting call is cancelled, although it ends only in a later round of the event loop."""

    async def wait(self, seconds: float) -> None: ...

    async def follow(self, seconds: float) -> None:
        """Waits for the end of `Io.share`. Only a thread needs the limit, because an interruption can hit it between any two steps."""


class Io(Protocol):
    def is_usable(self) -> bool:
        """False if the connections belong to an earlier event loop."""

    async def resolve(self, address: Address, until: float) -> list[str]:
        """Returns the IP addresses of a host."""

    async def connect(self, ip: str, address: Address, tls: ssl.SSLContext | None, until: float) -> Stream: ...

    def signal(self) -> Signal: ...

    async def sleep(self, seconds: float) -> None: ...

    def spawn(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        """Runs `work` in the background, and returns the function that cancels it."""

    async def share(self, work: Coroutine[Any, Any, None], end: Callable[[], None]) -> None:
        """Begins `work` that serves several calls. `end` follows, even if the work fails or is cancelled."""


def finish(work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise RuntimeError("a blocking call has suspended")


def time_left(until: float) -> float:
    left = until - time.monotonic()
    if left <= 0:
        raise TimedOut("timed out")
    return left


def readiness_test(descriptor: int) -> Callable[[float], object]:
    """Returns a function that waits for at most some milliseconds. Its result is true if the socket is readable."""
    # Windows lacks `poll`. Elsewhere, `select` fails for high descriptors.
    if not hasattr(select, "poll"):
        return lambda milliseconds: select.select([descriptor], [], [], milliseconds / 1000)[0]
    poller = select.poll()
    poller.register(descriptor, select.POLLIN)
    return poller.poll


class BlockingStream:
    """The socket itself does not block. Its timeouts would double the system calls, and each of those lets another thread take over."""

    def __init__(self, connection: socket.socket) -> None:
        connection.setblocking(False)
        self._socket, self._is_encrypted = connection, isinstance(connection, ssl.SSLSocket)
        self._is_readable = readiness_test(connection.fileno())
        self._has_sent_all = True

    async def send(self, data: bytes, until: float) -> None:
        sent = 0
        try:
            while sent < len(data):
                piece = data[sent : sent + PIECE_BYTES]
                try:
                    sent += self._socket.send(piece)
                except WOULD_BLOCK:
                    self._socket.settimeout(time_left(until))
                    try:
                        sent += self._socket.send(piece)
                    finally:
                        self._socket.setblocking(False)
        except (ConnectionError, ssl.SSLEOFError):
            # A server can refuse a long request and close the connection before it has read everything. Its answer may be readable.
            self._has_sent_all = False

    async def receive(self, until: float) -> bytes:
        # TLS can have data in its own buffer.
        may_have_data = self._is_encrypted
        while True:
            left = time_left(until)
            if may_have_data or self._is_readable(min(left, POLL_SECONDS_MAX) * 1000):
                try:
                    return self._socket.recv(PIECE_BYTES)
                except WOULD_BLOCK:
                    may_have_data = False

    def has_sent_all(self) -> bool:
        return self._has_sent_all

    def is_quiet(self) -> bool:
        return not self._is_readable(0)

    def close(self) -> None:
        self._socket.close()


class BlockingSignal:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()

    def set(self) -> None:
        self._lock.release()

    def is_cancelled(self) -> bool:
        return False

    async def wait(self, seconds: float) -> None:
        self._lock.acquire(timeout=min(max(0, seconds), threading.TIMEOUT_MAX))

    follow = wait


class BlockingIo:
    """Waits in the calling thread."""

    def is_usable(self) -> bool:
        return True

    async def resolve(self, address: Address, until: float) -> list[str]:
        return [str(found[4][0]) for found in socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)]

    async def connect(self, ip: str, address: Address, tls: ssl.SSLContext | None, until: float) -> Stream:
        connection = socket.create_connection((ip, address.port), time_left(until))
        try:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls:
                connection.settimeout(time_left(until))
                connection = tls.wrap_socket(connection, server_hostname=address.host)
        except BaseException:
            connection.close()
            raise
        return BlockingStream(connection)

    def signal(self) -> Signal:
        return BlockingSignal()

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def spawn(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        threading.Thread(target=finish, args=(work,), daemon=True).start()
        # A thread cannot be cancelled, so the work must also end by itself.
        return lambda: None

    async def share(self, work: Coroutine[Any, Any, None], end: Callable[[], None]) -> None:
        # The calling thread would only wait.
        try:
            await work
        finally:
            end()
