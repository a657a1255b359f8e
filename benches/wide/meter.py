"""Measures the CPU time of one way to do a job."""

import ctypes
import os
import resource
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

# A cheaper read is repeated until it has used this many seconds.
ENOUGH = 0.3
LIBC = ctypes.CDLL(None)


@dataclass(frozen=True)
class Way:
    """One way to do a job. Only `work` is measured."""

    interface: str
    #: Returns the process ids of the servers, which it starts if necessary.
    servers: Callable[[], Sequence[int]]
    work: Callable[[], Any]
    #: Turns the result of `work` into rows that must be the same for all ways. None stands for no statement.
    answer: Callable[[Any], Sequence[object] | None]
    #: Returns the process ids of the clients that were running before. This process and the commands that it starts count anyway.
    clients: Callable[[], Sequence[int]] = tuple
    prepare: Callable[[], object] = tuple
    is_repeatable: bool = True
    counts_client: bool = True


class Cost(NamedTuple):
    total: float
    server: float


def children_of(pid: int) -> list[int]:
    with suppress(OSError):
        return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    return []


def seconds_of(pid: int) -> float:
    """Returns the CPU time of a process with its children, also those that have ended."""
    clock = ctypes.c_int()
    while True:
        children = children_of(pid)
        # The times in /proc have steps of 10 ms, so they serve only for the children that have no clock any more.
        ticks = sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]))
        with suppress(OSError):
            living = sum(map(seconds_of, children))
            if LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)) == 0 and children == children_of(pid):
                return time.clock_gettime(clock.value) + living + ticks / os.sysconf("SC_CLK_TCK")


def own_seconds() -> float:
    ended = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + ended.ru_utime + ended.ru_stime


def quiet_seconds(servers: Sequence[int], pause: float) -> float:
    """Returns the CPU time of the servers once they have ended their work in the background."""
    before, now = -1.0, sum(map(seconds_of, servers))
    while now - before > pause / 20:
        time.sleep(pause)
        before, now = now, sum(map(seconds_of, servers))
    return now


def cost_of(way: Way, times: int) -> tuple[Cost, Any]:
    servers, clients = way.servers(), way.clients()
    server, client = -quiet_seconds(servers, 0.1), -sum(map(seconds_of, clients))
    client -= own_seconds()
    for _ in range(times):
        result = way.work()
    client += own_seconds()
    client += sum(map(seconds_of, clients))
    # The work can have started a further server.
    server += quiet_seconds(way.servers(), 0.02 if way.is_repeatable else 0.2)
    return Cost((server + (client if way.counts_client else 0)) / times, server / times), result


def measure(way: Way) -> tuple[Cost, Sequence[object] | None]:
    way.prepare()
    cost, result = cost_of(way, 1)
    answer = way.answer(result)
    if way.is_repeatable and cost.total < ENOUGH:
        cost, _ = cost_of(way, min(200, int(ENOUGH / max(cost.total, 1e-4)) + 1))
    return cost, answer
