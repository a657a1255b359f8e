"""The operations of `_io` for asyncio. Only `connect_async` imports this module, because asyncio takes long to import."""

from __future__ import annotations

import asyncio
import socket
import ssl
import time
from collections.abc import Coroutine
from contextlib import suppress
from contextvars import Context
from typing import Any, Callable, TypeVar, cast

from ._endpoints import Address
from ._io import PIECE_BYTES, Signal, Stream, TimedOut, readiness_test, time_left

T = TypeVar("T")


class AsyncSignal:
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._future: asyncio.Future[None] = loop.create_future()

    def set(self) -> None:
        # The garbage collector can end a call after its event loop was closed.
        if not self._future.done() and not self._loop.is_closed():
            self._future.set_result(None)

    def is_cancelled(self) -> bool:
        return self._future.cancelled()

    async def wait(self, seconds: float) -> None:
        timer = self._loop.call_later(seconds, self.set)
        try:
            await self._future
        finally:
            timer.cancel()

    async def follow(self, seconds: float) -> None:
        await self._future


async def within(work: Coroutine[Any, Any, T], until: float, undo: Callable[[T], object]) -> T:
    """Awaits `work` until a time. `undo` gets a result that comes too late. Before Python 3.12, `wait_for` can lose a cancellation."""

    def end(task: asyncio.Task[T]) -> None:
        if not task.cancelled() and not task.exception():
            undo(task.result())

    task, is_done = asyncio.ensure_future(work), False
    try:
        done, _ = await asyncio.wait([task], timeout=until - time.monotonic())
        is_done = bool(done)
    finally:
        if not is_done:
            task.cancel()
            task.add_done_callback(end)
    if not is_done:
        raise TimedOut("timed out")
    return task.result()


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
        # An event loop keeps only weak references to its tasks.
        self._shared: set[asyncio.Task[None]] = set()

    def is_usable(self) -> bool:
        # A connection of another event loop would send a request, and fail only afterwards.
        loop = asyncio.get_running_loop()
        self._loop = self._loop or loop
        if loop is not self._loop and self._loop.is_running():
            raise RuntimeError("nothing was sent, because another event loop uses this client")
        return loop is self._loop

    async def resolve(self, address: Address, until: float) -> list[str]:
        look_up = asyncio.get_running_loop().getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
        return [str(found[4][0]) for found in await within(look_up, until, lambda _: None)]

    async def connect(self, ip: str, address: Address, tls: ssl.SSLContext | None, until: float) -> Stream:
        loop = asyncio.get_running_loop()
        opening = loop.create_connection(lambda: AsyncStream(loop), ip, address.port, ssl=tls, server_hostname=address.host if tls else None)
        _, stream = await within(opening, until, lambda opened: opened[0].abort())
        return stream

    def signal(self) -> Signal:
        return AsyncSignal(asyncio.get_running_loop())

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def spawn(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        return asyncio.ensure_future(work).cancel

    async def share(self, work: Coroutine[Any, Any, None], end: Callable[[], None]) -> None:
        # The task must neither end with the call that begins it, nor count for its trace.
        task = Context().run(asyncio.get_running_loop().create_task, work)
        self._shared.add(task)
        task.add_done_callback(self._shared.discard)
        task.add_done_callback(lambda _: end())
