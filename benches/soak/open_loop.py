"""Sends HTTP requests at planned times, whether or not earlier ones have a response.

A client that waits for each response sends nothing during a pause of the server, so its figures miss most of that pause (coordinated
omission). This one speaks just enough HTTP/1.1 to cost far less than the requests that it measures.
"""

import asyncio
import gc
import re
import ssl
import time
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

# A pause of half a second needs no new connection, whose handshake would count as latency.
CONNECTIONS = 160
# Seconds after which a request counts as failed.
TIMEOUT = 30
CONTENT_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)")

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@dataclass(frozen=True)
class Series:
    """Requests of one kind at equal intervals. `request` returns the method, the target and the body of the one with a number."""

    per_second: int
    request: Callable[[int], tuple[str, str, bytes]]


@dataclass(frozen=True)
class Sample:
    """One request. All times are in seconds, and the latency and the delay count from the planned time."""

    planned: float
    # The time until this program began to send, which is its own share of the latency.
    delay: float
    latency: float
    failure: str | None


class OpenLoop:
    def __init__(self, url: str, ca: Path, token: str) -> None:
        self.address, self.tls = urlsplit(url), ssl.create_default_context(cafile=ca)
        self.headers = f"host: {self.address.netloc}\r\nauthorization: Bearer {token}\r\ncontent-type: application/json\r\n"
        self.idle: deque[Connection] = deque()
        # The wall clock at the planned time 0.
        self.began = 0.0

    def run(self, all_series: Mapping[str, Series], seconds: int) -> dict[str, list[Sample]]:
        """Returns the samples of each series."""
        # A collection would stop this program for milliseconds.
        gc.disable()
        try:
            return asyncio.run(self._run(all_series, seconds))
        finally:
            gc.enable()

    async def _run(self, all_series: Mapping[str, Series], seconds: int) -> dict[str, list[Sample]]:
        for _ in range(CONNECTIONS):
            self.idle.append(await self._connect())
        self.began, origin = time.time(), time.monotonic()
        samples = await asyncio.gather(*(self._send_all(series, origin, seconds) for series in all_series.values()))
        while self.idle:
            self.idle.pop()[1].transport.abort()
        return dict(zip(all_series, samples, strict=True))

    async def _send_all(self, series: Series, origin: float, seconds: int) -> list[Sample]:
        requests = []
        for number in range(series.per_second * seconds):
            planned = number / series.per_second
            await asyncio.sleep(origin + planned - time.monotonic())
            requests.append(asyncio.create_task(self._measure(series.request(number), origin, planned)))
        # `gather` would pass over all finished requests at once, and delay the last ones.
        return [await request for request in requests]

    async def _measure(self, request: tuple[str, str, bytes], origin: float, planned: float) -> Sample:
        delay = time.monotonic() - origin - planned
        try:
            async with asyncio.timeout(TIMEOUT):
                failure = await self._exchange(*request)
        except (OSError, EOFError) as error:
            failure = repr(error)
        return Sample(planned, delay, time.monotonic() - origin - planned, failure)

    async def _connect(self) -> Connection:
        return await asyncio.open_connection(self.address.hostname, self.address.port, ssl=self.tls)

    async def _exchange(self, method: str, target: str, body: bytes) -> str | None:
        """Returns a description of the response if it is no success."""
        # All connections are used in turn, so that the proxy closes none for being idle.
        reader, writer = self.idle.popleft() if self.idle else await self._connect()
        writer.write(f"{method} {target} HTTP/1.1\r\n{self.headers}content-length: {len(body)}\r\n\r\n".encode() + body)
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        length = CONTENT_LENGTH.search(head)
        content = await reader.readexactly(int(length[1])) if length else b""
        if length and b"\r\nconnection: close" not in head:
            self.idle.append((reader, writer))
        else:
            writer.close()
        return None if length and head.startswith(b"http/1.1 2") else repr(head + content)
