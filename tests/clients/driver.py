"""Calls the Python client for the tests: `driver.py blocking` or `driver.py async`.

Each line of the input is a call of a method of an object, and each line of the output is its result. Calls run at the same time.
The other drivers do the same for TypeScript, Rust and the command line, so each test is written once for all clients.
"""

import asyncio
import dataclasses
import inspect
import json
import logging.handlers
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import date, datetime, timedelta
from decimal import Decimal

import quorate

IS_ASYNC = sys.argv[1] == "async"
THREADS = ThreadPoolExecutor(512)
WARNINGS = logging.handlers.BufferingHandler(sys.maxsize)
logging.getLogger("quorate").addHandler(WARNINGS)
objects = {}


def decode(value):
    if "hex" in value:
        return bytes.fromhex(value["hex"])
    if "decimal" in value:
        return Decimal(value["decimal"])
    if "time" in value:
        return (datetime if "T" in value["time"] else date).fromisoformat(value["time"])
    if "seconds" in value:
        return timedelta(**value)
    return getattr(quorate, value.pop("new"))(**value) if "new" in value else value


def encode(value):
    if isinstance(value, Decimal):
        return format(value, "f")
    if isinstance(value, bytes):
        return value.hex()
    if isinstance(value, timedelta):
        return value.total_seconds()
    if dataclasses.is_dataclass(value):
        return vars(value)
    objects[id(value)] = value
    return {"object": id(value)}


async def run(function, *args, **options):
    if not IS_ASYNC:
        return await asyncio.get_running_loop().run_in_executor(THREADS, lambda: function(*args, **options))
    result = function(*args, **options)
    return await result if inspect.isawaitable(result) else result


async def execute(target, method, args, options):
    if method == "connect":
        return (quorate.connect_async if IS_ASYNC else quorate.connect)(*args, **options)
    if method in ("escape_key", "unescape_key"):
        return getattr(quorate, method)(*args)
    if method == "warnings":
        records, WARNINGS.buffer = WARNINGS.buffer, []
        return [record.getMessage() for record in records]
    if method == "account_index":
        return (await run(target.account, *args)).index
    if method == "skipped_by_capture":
        return (await run(target.capture, *args)).skipped
    if method == "lock":
        block = target.lock(*args, **options)
        lock = await run(block.__aenter__ if IS_ASYNC else block.__enter__)
        lock.leave = lambda: (block.__aexit__ if IS_ASYNC else block.__exit__)(None, None, None)
        return lock
    if method == "fail_with_lock" and IS_ASYNC:
        async with target.lock(*args):
            raise ValueError("the work has failed")
    if method == "fail_with_lock":
        with target.lock(*args):
            raise ValueError("the work has failed")
    if method == "next":
        try:
            return await (target.__anext__() if IS_ASYNC else run(next, target, None))
        except StopAsyncIteration:
            return None
    if method == "stop":
        return await run(target.aclose if IS_ASYNC else target.close)
    member = getattr(target, method)
    return await run(member, *args, **options) if callable(member) else member


async def answer(line):
    number = json.loads(line)[0]
    try:
        _, target, method, args, options = json.loads(line, object_hook=decode)
        result = {"value": await execute(objects.get(target), method, args, options)}
    except Exception as error:
        kind = "Invalid" if isinstance(error, (ValueError, TypeError)) else type(error).__name__
        result = {"error": kind, "message": str(error), **{name: getattr(error, name, None) for name in ("code", "idempotency_key")}}
    print(json.dumps([number, result], default=encode), flush=True)


async def main():
    tasks = set()
    while line := await asyncio.to_thread(sys.stdin.readline):
        task = asyncio.ensure_future(answer(line))
        tasks.add(task)
        task.add_done_callback(tasks.discard)


asyncio.run(main())
