"""A relay for TCP on the loopback interface, which makes connections as slow as those of a long link."""

import asyncio
import random
import threading
import time
from contextlib import closing, suppress
from dataclasses import dataclass

ADDRESS = "127.0.0.1"
PIECE_BYTES, PIECES_MAX = 64 << 10, 256


@dataclass(frozen=True)
class Link:
    """All times are in seconds."""

    shortest_trip: float = 0
    longest_trip: float = 0
    # A new connection takes this time, or the round trip of TCP's handshake if that is longer.
    connect_time: float = 0

    def one_way(self) -> float:
        return random.uniform(self.shortest_trip, self.longest_trip) / 2


class Relay:
    """Carries connections over its `link`, which can be replaced at any time. A `with` block runs its thread."""

    def __init__(self) -> None:
        self.link = Link()
        self._loop, self._stop = asyncio.new_event_loop(), asyncio.Event()
        self._servers: list[asyncio.Server] = []
        # The loop has only weak references to its tasks.
        self._connections: set[asyncio.Task[None]] = set()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> "Relay":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._loop.call_soon_threadsafe(self._stop.set)
        self._thread.join()

    def forward(self, port: int, target: int) -> None:
        """From now on, a connection to `port` leads to the port `target`."""

        def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            connection = asyncio.create_task(self._connect(reader, writer, target))
            self._connections.add(connection)
            connection.add_done_callback(self._connections.discard)

        listening = asyncio.start_server(accept, ADDRESS, port)
        self._servers.append(asyncio.run_coroutine_threadsafe(listening, self._loop).result())

    def _run(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(self._stop.wait())
            for server in self._servers:
                server.close()

    async def _connect(self, near_reader: asyncio.StreamReader, near_writer: asyncio.StreamWriter, target: int) -> None:
        with closing(near_writer), suppress(OSError):
            await asyncio.sleep(max(self.link.connect_time, self.link.one_way() + self.link.one_way()))
            far_reader, far_writer = await asyncio.open_connection(ADDRESS, target)
            with closing(far_writer):
                await asyncio.gather(self._carry(near_reader, far_writer), self._carry(far_reader, near_writer))

    async def _carry(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        """Delays each piece by itself, so that many can be under way. Their order stays, and the end of the connection comes last."""
        under_way: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(PIECES_MAX)

        async def receive() -> None:
            with suppress(OSError):
                while piece := await source.read(PIECE_BYTES):
                    await under_way.put((time.monotonic() + self.link.one_way(), piece))
            await under_way.put((time.monotonic() + self.link.one_way(), b""))

        receiving = asyncio.create_task(receive())
        try:
            while True:
                arrival, piece = await under_way.get()
                await asyncio.sleep(arrival - time.monotonic())
                if not piece:
                    return
                sink.write(piece)
                await sink.drain()
        finally:
            receiving.cancel()
            sink.close()
