"""Waits for a report. Its silence cannot show whether the node works or has failed, so a probe on another connection does."""

from __future__ import annotations

import time

from ._endpoints import Endpoint
from ._http import Connection, Pool, encode
from ._io import TimedOut

# Seconds in which the bytes that have arrived during a failed probe are read.
LAST_LOOK = 0.01


async def is_ready(pool: Pool, endpoint: Endpoint, needs_leader: bool, until: float) -> bool:
    """A proxy that refuses the probe says nothing against its node."""
    target = "/readyz?exclude=shared" if needs_leader else "/readyz?exclude=leader"
    try:
        connection = pool.reuse(endpoint.address) or await pool.connect(endpoint.address, until)
        try:
            await connection.ask(encode("GET", target, endpoint, {"accept": "*/*"}, None), until)
            await connection.body(until - time.monotonic(), until)
        except BaseException:
            pool.discard(connection)
            raise
    except OSError:
        return False
    status = connection.answer.status
    pool.give_back(connection)
    return status < 500


async def ask_while_ready(
    pool: Pool, connection: Connection, request: bytes, endpoint: Endpoint, needs_leader: bool, share: float, deadline: float,
) -> None:
    """Sends a request and reads its whole answer. Raises `TimedOut` if the node has given no sign of life for `share` seconds."""

    def after_half() -> float:
        return min(deadline, time.monotonic() + share / 2)

    await connection.send(request, after_half())
    while not connection.answer.is_complete:
        try:
            connection.answer.feed(await connection.stream.receive(after_half()))
        except TimedOut:
            if time.monotonic() >= deadline:
                raise
            until = after_half()
            if not await is_ready(pool, endpoint, needs_leader, until):
                connection.answer.feed(await connection.stream.receive(max(until, time.monotonic() + LAST_LOOK)))
