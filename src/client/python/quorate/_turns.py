"""Limits the calls in flight. Further calls wait in the order of their arrival, which the semaphores of Python do not promise."""

from __future__ import annotations

import threading
import time
from collections import OrderedDict
from typing import Callable

from ._io import Signal

CALLS_MAX = 64


class Turns:
    def __init__(self, new_signal: Callable[[], Signal]) -> None:
        self._new_signal = new_signal
        # The garbage collector can end a call in a thread that has this lock.
        self._guard = threading.RLock()
        self._free = CALLS_MAX
        self._waiting: OrderedDict[Signal, None] = OrderedDict()

    def try_take(self) -> bool:
        """Takes a turn if one is free, which saves the coroutines of `take`."""
        with self._guard:
            is_free = self._free > 0
            self._free -= is_free
            return is_free

    async def take(self, until: float) -> bool:
        """Returns False if the call has not got its turn at the time `until`. After True, it must call `pass_on`."""
        with self._guard:
            if self.try_take():
                return True
            signal = self._new_signal()
            self._waiting[signal] = None
        is_in_time = False
        try:
            await signal.wait(until - time.monotonic())
            is_in_time = time.monotonic() < until
        finally:
            with self._guard:
                has_turn = signal not in self._waiting
                self._waiting.pop(signal, None)
            # The turn can arrive together with a cancellation or the end of the time.
            if has_turn and not is_in_time:
                self.pass_on()
        return has_turn and is_in_time

    def pass_on(self) -> None:
        with self._guard:
            if self._waiting:
                self._waiting.popitem(last=False)[0].set()
            else:
                self._free += 1
