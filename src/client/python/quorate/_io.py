"""The only operations that differ between the blocking and the asynchronous client.

All other code is written once, as coroutines. With `BlockingIo` they never suspend, so `finish` runs them without an event loop.
"""

from __future__ import annotations

import ssl
import threading
import time
from typing import TYPE_CHECKING, Any, AsyncIterator, Callable, Coroutine, Iterator, TypeVar, Union

import httpx

from ._pool import Pool

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

T = TypeVar("T")

PIECE_BYTES = 16 * 1024


def finish(work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise RuntimeError("a blocking call has suspended")


class Pieces(httpx.SyncByteStream):
    """A body in small pieces. One large blocking write could outlast its deadline if the peer reads slowly."""

    def __init__(self, body: bytes) -> None:
        self._body = body

    def __iter__(self) -> Iterator[bytes]:
        return (self._body[start : start + PIECE_BYTES] for start in range(0, len(self._body), PIECE_BYTES))


class BlockingIo:
    """Waits in the calling thread."""

    def __init__(self, tls: ssl.SSLContext) -> None:
        self.pool = Pool(lambda: httpx.HTTPTransport(verify=tls))

    async def send(self, request: httpx.Request, deadline: float) -> httpx.Response:
        channel = self.pool.lend(request, deadline)
        request.extensions = {**request.extensions, "trace": channel.trace}
        request.stream = Pieces(request.content)
        try:
            response = channel.transport.handle_request(request)
        except BaseException:
            self._end(request)
            raise
        response.request = request
        return response

    async def chunks(self, response: httpx.Response) -> AsyncIterator[bytes]:
        for chunk in response.iter_bytes():
            yield chunk

    async def drop(self, response: httpx.Response) -> None:
        try:
            response.close()
        finally:
            self._end(response.request)

    def _end(self, request: httpx.Request) -> None:
        if surplus := self.pool.take_back(request):
            surplus.close()

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def spawn(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        threading.Thread(target=finish, args=(work,), daemon=True).start()
        # A thread cannot be cancelled, so the work must also end by itself.
        return lambda: None

    async def close(self) -> None:
        for transport in self.pool.transports():
            transport.close()


class AsyncIo:
    """Waits in the event loop. It imports asyncio late, because that takes a third of the time of all imports."""

    def __init__(self, tls: ssl.SSLContext) -> None:
        self.pool = Pool(lambda: httpx.AsyncHTTPTransport(verify=tls))
        self._loop: AbstractEventLoop | None = None

    def _enter_loop(self) -> None:
        """A connection of another event loop would send a request, and fail only afterwards."""
        import asyncio

        loop = asyncio.get_running_loop()
        if loop is not self._loop:
            if self._loop and self._loop.is_running():
                raise RuntimeError("nothing was sent, because another event loop uses this client")
            self.pool.forget_idle()
            self._loop = loop

    async def send(self, request: httpx.Request, deadline: float) -> httpx.Response:
        self._enter_loop()
        channel = self.pool.lend(request, deadline)
        request.extensions = {**request.extensions, "trace": channel.trace_async}
        try:
            response = await channel.transport.handle_async_request(request)
        except BaseException:
            await self._end(request)
            raise
        response.request = request
        return response

    def chunks(self, response: httpx.Response) -> AsyncIterator[bytes]:
        return response.aiter_bytes()

    async def drop(self, response: httpx.Response) -> None:
        try:
            await response.aclose()
        finally:
            await self._end(response.request)

    async def _end(self, request: httpx.Request) -> None:
        if surplus := self.pool.take_back(request):
            await surplus.aclose()

    async def sleep(self, seconds: float) -> None:
        import asyncio

        await asyncio.sleep(seconds)

    def spawn(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        import asyncio

        return asyncio.ensure_future(work).cancel

    async def close(self) -> None:
        self._enter_loop()
        for transport in self.pool.transports():
            await transport.aclose()


Io = Union[BlockingIo, AsyncIo]
