"""Sends transfers for clients.py: `client_load.py blocking|asyncio ENDPOINTS`. client_load.mjs does the same for TypeScript.

Each line of the input orders a turn, and each line of the output has its seconds, its CPU seconds and its failed calls.
"""

import asyncio
import itertools
import json
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from typing import Any

import quorate

KIND, ENDPOINTS = sys.argv[1:]
PREFIX, NUMBERS = uuid.uuid4().hex[:8], itertools.count()
failures: list[Exception] = []
# The time and the CPU time at which the turn began.
beginning: list[float] = []


def transfers(client: Any, calls: int, batch: int) -> Iterator[Any]:
    """Makes the calls. For asyncio, it yields their coroutines."""
    for _ in range(calls):
        if batch:
            posting = quorate.Posting("a", "b", "1.00")
            yield client.transfer_batch(quorate.NewTransfer(f"{PREFIX}-{next(NUMBERS)}", posting) for _ in range(batch))
        else:
            yield client.transfer(f"{PREFIX}-{next(NUMBERS)}", "a", "b", "1.00")


def in_threads(client: Any, callers: int, calls: int, batch: int) -> None:
    def work() -> None:
        start.wait()
        try:
            for _ in transfers(client, calls, batch):
                pass
        except quorate.Error as error:
            failures.append(error)

    start, threads = threading.Event(), [threading.Thread(target=work) for _ in range(callers)]
    for thread in threads:
        thread.start()
    begin()
    start.set()
    for thread in threads:
        thread.join()


async def in_tasks(client: Any, callers: int, calls: int, batch: int) -> None:
    async def work() -> None:
        try:
            for call in transfers(client, calls, batch):
                await call
        except quorate.Error as error:
            failures.append(error)

    begin()
    await asyncio.gather(*(work() for _ in range(callers)))


def begin() -> None:
    beginning[:] = time.monotonic(), time.process_time()


loop, clients = asyncio.new_event_loop(), {}
for line in sys.stdin:
    turn = json.loads(line)
    if (timeout := turn.pop("timeout")) not in clients:
        clients[timeout] = (quorate.connect if KIND == "blocking" else quorate.connect_async)(ENDPOINTS, timeout=timeout)
    if KIND == "blocking":
        in_threads(clients[timeout], **turn)
    else:
        loop.run_until_complete(in_tasks(clients[timeout], **turn))
    print(json.dumps([time.monotonic() - beginning[0], time.process_time() - beginning[1], len(failures)]), flush=True)
    failures.clear()
