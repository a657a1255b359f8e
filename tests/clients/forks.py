"""Programs that fork with an open client: `forks.py SCENARIO URL NAME`."""

import multiprocessing
import os
import sys

import quorate

scenario, url, name = sys.argv[1:]
client = quorate.connect(url)


def read(key):
    return client.get(key).text


def reads():
    keys = [f"{name}-{number}" for number in range(7)]
    for key in keys:
        client.put(key, key)
    with multiprocessing.get_context("fork").Pool(4) as pool:
        assert pool.map(read, keys * 20, 1) == keys * 20


def watch():
    changes = client.watch(name, since=client.keys(name).since)
    client.put(name, "first")
    next(changes)
    client.put(name, "second")
    if os.fork():
        assert os.wait()[1] == 0
        client.put(name, "third")
    assert next(changes).entry.text == "second"


def lock():
    with client.lock(name):
        if not os.fork():
            sys.exit()
        assert os.wait()[1] == 0
        assert client.keys(f"{name}/").entries


{"reads": reads, "watch": watch, "lock": lock}[scenario]()
