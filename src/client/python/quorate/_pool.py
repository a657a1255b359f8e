"""Lends a transport of httpx to one request at a time, and limits the total time of this request.

A shared transport closes idle connections that it has just given to another thread, and checks all its connections for each request.
"""

from __future__ import annotations

import math
import threading
import time
from typing import Any, Callable, Generic, TypeVar

import httpx

T = TypeVar("T")

IDLE_MAX = 32


class Channel(Generic[T]):
    """A transport, with the deadline of the request that uses it."""

    def __init__(self, transport: T) -> None:
        self.transport = transport
        self.deadline = math.inf

    def trace(self, event: str, details: dict[str, Any]) -> None:
        """Binds each new network stream to the deadline. A timeout of httpx begins again whenever a byte arrives."""
        if event in ("connection.connect_tcp.complete", "connection.start_tls.complete"):
            stream = details["return_value"]
            stream.start_tls = self._limited(stream.start_tls, httpx.ConnectTimeout)
            stream.write = self._limited(stream.write, httpx.WriteTimeout)
            stream.read = self._limited(stream.read, httpx.ReadTimeout)

    async def trace_async(self, event: str, details: dict[str, Any]) -> None:
        """The form of `trace` that an asynchronous transport needs."""
        self.trace(event, details)

    def _limited(self, operation: Callable[..., object], error: type[httpx.TimeoutException]) -> Callable[..., object]:
        def run(*args: object, timeout: float, **options: object) -> object:
            left = self.deadline - time.monotonic()
            if left <= 0:
                raise error("timed out")
            return operation(*args, timeout=min(timeout, left), **options)

        return run


class Pool(Generic[T]):
    """The channels of a client. Each watch keeps one, so a limit would let watches block other requests."""

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        # The garbage collector can end a watch in a thread that has this lock.
        self._guard = threading.RLock()
        self._idle: list[Channel[T]] = []
        self._lent: dict[httpx.Request, Channel[T]] = {}

    def lend(self, request: httpx.Request, deadline: float) -> Channel[T]:
        """Reserves a channel for `request`."""
        with self._guard:
            channel = self._lent[request] = self._idle.pop() if self._idle else Channel(self._create())
        channel.deadline = deadline
        return channel

    def lift_deadline(self, request: httpx.Request) -> None:
        """Lets the answer to `request` go on without an end."""
        self._lent[request].deadline = math.inf

    def take_back(self, request: httpx.Request) -> T | None:
        """Frees the channel of `request`. Returns a transport that the caller must close, if too many are idle."""
        with self._guard:
            self._idle.append(self._lent.pop(request))
            return self._idle.pop(0).transport if len(self._idle) > IDLE_MAX else None

    def forget_idle(self) -> None:
        """Leaves the idle transports to the garbage collector."""
        with self._guard:
            self._idle.clear()

    def transports(self) -> list[T]:
        """Returns all transports, also those in use."""
        with self._guard:
            return [channel.transport for channel in (*self._idle, *self._lent.values())]
