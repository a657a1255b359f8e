"""Sends transfers for clients.py: `client_load.py blocking|asyncio ENDPOINTS ACCOUNTS`. client_load.mjs does the same for TypeScript.
With a URL of PostgreSQL as the endpoints, each caller has a connection of psycopg.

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
from functools import cache
from typing import Any

import psycopg  # type: ignore[import-not-found]
import quorate

KIND, ENDPOINTS, ACCOUNTS = sys.argv[1], sys.argv[2], int(sys.argv[3])
IS_POSTGRES = ENDPOINTS.startswith("postgresql:")
PREFIX, NUMBERS = uuid.uuid4().hex[:8], itertools.count()
failures: list[Exception] = []
# The time and the CPU time at which the turn began.
beginning: list[float] = []


def transfers(client: Any, calls: int, batch: int) -> Iterator[Any]:
    """Makes the calls. For asyncio, it yields their coroutines."""
    for _ in range(calls):
        number = next(NUMBERS)
        debit, credit = number * 7 % ACCOUNTS, (number * 7 + 1 + number % 500) % ACCOUNTS
        if IS_POSTGRES:
            yield client.execute("select transfer(%s::bigint, %s::bigint, 100)", (debit, credit), prepare=True)
        elif batch:
            posting = quorate.Posting(str(debit), str(credit), "1.00")
            yield client.transfer_batch(quorate.NewTransfer(f"{PREFIX}-{next(NUMBERS)}", posting) for _ in range(batch))
        else:
            yield client.transfer(f"{PREFIX}-{number}", str(debit), str(credit), "1.00")


def in_threads(clients: list[Any], calls: int, batch: int) -> None:
    def work(client: Any) -> None:
        start.wait()
        try:
            for _ in transfers(client, calls, batch):
                pass
        except quorate.Error as error:
            failures.append(error)

    start, threads = threading.Event(), [threading.Thread(target=work, args=(client,)) for client in clients]
    for thread in threads:
        thread.start()
    begin()
    start.set()
    for thread in threads:
        thread.join()


async def in_tasks(clients: list[Any], calls: int, batch: int) -> None:
    async def work(client: Any) -> None:
        try:
            for call in transfers(client, calls, batch):
                await call
        except quorate.Error as error:
            failures.append(error)

    begin()
    await asyncio.gather(*map(work, clients))


def begin() -> None:
    beginning[:] = time.monotonic(), time.process_time()


@cache
def connect(timeout: float, connection: int) -> Any:
    if not IS_POSTGRES:
        return (quorate.connect if KIND == "blocking" else quorate.connect_async)(ENDPOINTS, timeout=timeout)
    if KIND == "blocking":
        return psycopg.connect(ENDPOINTS, autocommit=True)
    return loop.run_until_complete(psycopg.AsyncConnection.connect(ENDPOINTS, autocommit=True))


loop = asyncio.new_event_loop()
for line in sys.stdin:
    turn = json.loads(line)
    clients = [connect(turn["timeout"], caller if IS_POSTGRES else 0) for caller in range(turn["callers"])]
    if KIND == "blocking":
        in_threads(clients, turn["calls"], turn["batch"])
    else:
        loop.run_until_complete(in_tasks(clients, turn["calls"], turn["batch"]))
    print(json.dumps([time.monotonic() - beginning[0], time.process_time() - beginning[1], len(failures)]), flush=True)
    failures.clear()
