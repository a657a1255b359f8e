"""The operations of `_io` for asyncio. Only `connect_async` imports this module, because asyncio takes long to import."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any, Callable, cast

from ._endpoints import Address
from ._io import PIECE_BYTES, Signal, Stream, TimedOut, readiness_test, time_left


class AsyncSignal:
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._future: asyncio.Future[None] = loop.create_future()

    def set(self) -> None:
        # The garbage collector can end a call after its event loop was closed.
        if not self._future.done() and not self._loop.is_closed():
            self._future.set_result(None)

    async def wait(self, seconds: float) -> None:
        timer = self._loop.call_later(seconds, self.set)
        try:
            await self._future
        finally:
            timer.cancel()


class AsyncStream(asyncio.Protocol):
    """The streams of asyncio have no timeouts, and `wait_for` would cost a task for each read."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._unread = b""
        self._has_ended = False
        self._error: Exception | None = None
        self._arrival = AsyncSignal(loop)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._is_readable = readiness_test(transport.get_extra_info("socket").fileno())

    def data_received(self, data: bytes) -> None:
        self._unread += data
        # The events for a slow reader of a watch must not pile up in this process.
        if len(self._unread) > PIECE_BYTES:
            self._transport.pause_reading()
        self._arrival.set()

    def connection_lost(self, error: Exception | None) -> None:
        self._has_ended, self._error = True, error
        self._arrival.set()

    async def send(self, data: bytes, until: float) -> None:
        # The transport sends in the background, until `close` discards the rest.
        if not self._transport.is_closing():
            self._transport.write(data)

    async def receive(self, until: float) -> bytes:
        if not self._unread and not self._has_ended:
            self._arrival = AsyncSignal(self._loop)
            await self._arrival.wait(time_left(until))
        data, self._unread = self._unread, b""
        if len(data) > PIECE_BYTES and not self._transport.is_closing():
            self._transport.resume_reading()
        if not data and not self._has_ended:
            raise TimedOut("timed out")
        if not data and self._error:
            raise ConnectionError(str(self._error))
        return data

    def has_sent_all(self) -> bool:
        return not self._transport.is_closing() and not self._transport.get_write_buffer_size()

    def is_quiet(self) -> bool:
        if self._unread or self._has_ended or self._transport.is_closing():
            return False
        # A busy event loop may not have noticed yet that the server has closed the connection.
        return not self._is_readable(0)

    def close(self) -> None:
        # The garbage collector can end a watch after its event loop was closed.
        with suppress(RuntimeError):
            if not self._has_ended:
                self._transport.abort()


class AsyncIo:
    """Waits in the event loop that uses it first."""

    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None

    def is_usable(self) -> bool:
        # A connection of another event loop would send a request, and fail only afterwards.
        loop = asyncio.get_running_loop()
        self._loop = self._loop or loop
        if loop is not self._loop and self._loop.is_running():
            raise RuntimeError("nothing was sent, because another event loop uses this client")
        return loop is self._loop

    async def connect(self, address: Address, tls: ssl.SSLContext | None, until: float) -> Stream:
        loop, left = asyncio.get_running_loop(), time_left(until)
        try:
            _, stream = await asyncio.wait_for(loop.create_connection(lambda: AsyncStream(loop), address.host, address.port, ssl=tls), left)
        except asyncio.TimeoutError:
            raise TimedOut("timed out") from None
        return stream

    def signal(self) -> Signal:
        return AsyncSignal(asyncio.get_running_loop())

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def spawn(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        return asyncio.ensure_future(work).cancel
