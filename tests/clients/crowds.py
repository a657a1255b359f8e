"""Programs whose client has all its calls in flight: `crowds.py SCENARIO URL`. The server never answers for the key `stuck`."""

import asyncio
import os
import sys
import threading
import urllib.request

import quorate

scenario, url = sys.argv[1:]


def await_stuck(count):
    """The server answers this request when that many others are stuck."""
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{url}/stuck/{count}").close()


async def cancel():
    async with quorate.connect_async(url, timeout=60) as client:
        for count in (64, 128):
            calls = [asyncio.ensure_future(client.request("PUT", "/v1/kv/stuck")) for _ in range(100)]
            await asyncio.to_thread(await_stuck, count)
            # The first calls pass their turns to others that are cancelled at the same time.
            for call in calls:
                call.cancel()
            await asyncio.wait(calls)
            assert all(call.cancelled() for call in calls)
        assert await client.get("missing") is None


def fork():
    client = quorate.connect(url, timeout=60)
    for _ in range(70):
        threading.Thread(target=client.request, args=("PUT", "/v1/kv/stuck"), daemon=True).start()
    await_stuck(64)
    if not os.fork():
        os._exit(client.get("missing") is not None)
    assert os.wait()[1] == 0


{"cancel": lambda: asyncio.run(cancel()), "fork": fork}[scenario]()
