"""A program that takes one client through several event loops: `loops.py URL KEY`."""

import asyncio
import sys
import unittest

import quorate

url, key = sys.argv[1:]
client = quorate.connect_async(url)


async def write_in_another_loop():
    await client.get(key)
    with unittest.TestCase().assertRaisesRegex(RuntimeError, "nothing was sent"):
        await asyncio.to_thread(asyncio.run, client.put(key, "refused"))


for value in ("first", "second", "third"):
    asyncio.run(client.put(key, value))
asyncio.run(write_in_another_loop())
assert asyncio.run(client.get(key)).version == 3
asyncio.run(client.close())
