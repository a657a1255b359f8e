"""The only operations that differ between the blocking and the asynchronous client.

All other code is written once, as coroutines. With `BlockingIo` they never suspend, so `finish` runs them without an event loop.
"""

from __future__ import annotations

import ssl
import threading
import time
from typing import Any, AsyncIterator, Callable, Coroutine, TypeVar, Union

import httpx

T = TypeVar("T")

# Each watch keeps a connection, so a limit would let watches block other requests.
LIMITS = httpx.Limits(max_connections=None, max_keepalive_connections=32)


def finish(work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise RuntimeError("a blocking call has suspended")


class BlockingIo:
    """Waits in the calling thread."""

    def __init__(self, tls: ssl.SSLContext) -> None:
        self._http = httpx.HTTPTransport(verify=tls, limits=LIMITS)

    async def send(self, request: httpx.Request) -> httpx.Response:
        return self._http.handle_request(request)

    async def chunks(self, response: httpx.Response) -> AsyncIterator[bytes]:
        for chunk in response.iter_bytes():
            yield chunk

    async def drop(self, response: httpx.Response) -> None:
        response.close()

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def spawn(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        threading.Thread(target=finish, args=(work,), daemon=True).start()
        # A thread cannot be cancelled, so the work must also end by itself.
        return lambda: None

    async def close(self) -> None:
        self._http.close()


class AsyncIo:
    """Waits in the event loop. It imports asyncio late, because that takes a third of the time of all imports."""

    def __init__(self, tls: ssl.SSLContext) -> None:
        self._http = httpx.AsyncHTTPTransport(verify=tls, limits=LIMITS)

    async def send(self, request: httpx.Request) -> httpx.Response:
        return await self._http.handle_async_request(request)

    def chunks(self, response: httpx.Response) -> AsyncIterator[bytes]:
        return response.aiter_bytes()

    async def drop(self, response: httpx.Response) -> None:
        await response.aclose()

    async def sleep(self, seconds: float) -> None:
        import asyncio

        await asyncio.sleep(seconds)

    def spawn(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        import asyncio

        return asyncio.ensure_future(work).cancel

    async def close(self) -> None:
        await self._http.aclose()


Io = Union[BlockingIo, AsyncIo]
