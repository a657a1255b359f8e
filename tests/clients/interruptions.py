"""Programs whose joined calls are cancelled, interrupted or forked: `interruptions.py SCENARIO URL BANK WALLET`."""

import asyncio
import contextvars
import itertools
import os
import sys
import threading
import time

import quorate
from quorate import _call, _io, _joiner

scenario, url, bank, wallet = sys.argv[1:]
numbers = itertools.count()
# A call that waits for a group then does so until the test lets it go, however slow the machine is.
_joiner.WAIT_MAX, _call.first_share = 20, lambda _: 30


def new_id():
    return f"{wallet}.{next(numbers)}"


async def cancel():
    """The call that has opened a group is cancelled before the group is sent, and in the next round afterwards."""
    send, tracing = _call.Caller._send_joined, contextvars.ContextVar("trace", default=None)

    async def observed(self, calls):
        assert tracing.get() is None
        sizes.append(len(calls))
        tasks[1].cancel()
        await send(self, calls)

    def begin_group(self, group, begin=_joiner.Joiner._begin):
        # This is the last moment before the group is sent, in the same round of the event loop.
        if is_early and group.earlier_ended:
            tasks[1].cancel()
        begin(self, group)

    _call.Caller._send_joined, _joiner.Joiner._begin = observed, begin_group
    tracing.set("the caller's")
    async with quorate.connect_async(url, timeout=60) as client:
        await client.account(wallet)
        for is_early in True, False:
            ids, sizes = [new_id() for _ in range(6)], []
            tasks = [asyncio.ensure_future(client.transfer(id, bank, wallet, "1.00")) for id in ids]
            await asyncio.wait(tasks)
            assert tasks[1].cancelled() and all(task.result().created for task in tasks[2:])
            assert sizes == [5 - is_early], sizes
            assert (await client.get_transfer(ids[1]) is None) == is_early


async def connect():
    """A task is cancelled in each round of the event loop in which its connection is made."""
    for rounds in range(1, 25):
        async with quorate.connect_async(url.replace("127.0.0.1", "localhost" if rounds % 2 else "127.0.0.1"), timeout=60) as client:
            changes = client.watch(wallet)
            task = asyncio.ensure_future(changes.__anext__())
            for _ in range(rounds):
                await asyncio.sleep(0)
            task.cancel()
            await asyncio.wait([task], timeout=30)
            assert task.cancelled(), rounds


class Crowd:
    """One thread's request is held before it is sent, and five further threads wait for it in a group."""

    def __init__(self):
        self.client, self.results, self.may_go = quorate.connect(url, timeout=60), {}, threading.Event()
        self.client.account(wallet)
        self.process, self.interrupts, send = os.getpid(), False, _io.BlockingStream.send

        async def held(stream, data, until):
            if os.getpid() == self.process:
                self.may_go.wait()
            await send(stream, data, until)
            if self.interrupts and b"/v1/requests" in data:
                raise KeyboardInterrupt

        _io.BlockingStream.send = held
        self.threads = [threading.Thread(target=self.pay, args=(new_id(),)) for _ in range(6)]
        for thread in self.threads:
            thread.start()
        joiner = self.client._inner._caller.pool.joiner
        while not joiner._open or len(joiner._open.calls) < 5:
            time.sleep(0.001)  # polls

    def pay(self, id):
        try:
            self.results[id] = self.client.transfer(id, bank, wallet, "1.00").created
        except KeyboardInterrupt:
            self.results[id] = "interrupted"

    def finish(self):
        self.may_go.set()
        for thread in self.threads:
            thread.join()
        return list(self.results.values())


def fork():
    crowd = Crowd()
    if not os.fork():
        os._exit(not crowd.client.transfer(f"{wallet}.child", bank, wallet, "1.00").created)
    assert os.wait()[1] == 0
    # If the child had sent them, the parent would find them posted.
    assert crowd.finish() == [True] * 6


def interrupt():
    crowd = Crowd()
    crowd.interrupts = True
    results = crowd.finish()
    assert results.count("interrupted") == 1 and len(results) == 6, results


{"cancel": lambda: asyncio.run(cancel()), "connect": lambda: asyncio.run(connect()), "fork": fork, "interrupt": interrupt}[scenario]()
