"""Joins the calls that arrive while a request is on its way, so that they share the next one.

Only the first attempt of a call is shared. If that does not settle the call, it goes on alone, so the rules for repetitions and outcomes
need not know of joining.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Awaitable
from typing import Any, Callable

from ._io import Io, Signal

# Longest time for which a request holds up later calls. A distant or frozen node therefore has several requests at once.
WAIT_MAX = 0.01
# Seconds for which nothing is joined after a node or a proxy has refused that.
PAUSE = 60


class Call:
    """A call that may be joined."""

    __slots__ = ("deadline", "group", "may_be_sent", "response", "signal", "text")

    def __init__(self, text: str, deadline: float) -> None:
        self.text, self.deadline = text, deadline
        self.group: Group | None = None
        self.signal: Signal | None = None
        #: If this is set without a `response`, the sender was interrupted.
        self.may_be_sent = False
        self.response: Any = None


class Group:
    """The calls of one request."""

    __slots__ = ("calls", "due", "earlier_ended")

    def __init__(self, due: float) -> None:
        #: The calls that have not ended. A dictionary keeps their order.
        self.calls: dict[Call, None] = {}
        self.due = due
        self.earlier_ended: Signal | None = None


class Joiner:
    """The calls of one process and event loop. A forked process has its own, so it never sends the calls of its parent."""

    def __init__(self, io: Io) -> None:
        self._io = io
        # The garbage collector can end a call in a thread that has this lock.
        self._guard = threading.RLock()
        #: Later calls wait for the newest request until `_busy_until`, in the open group.
        self._newest: Group | None = None
        self._open: Group | None = None
        self._busy_until = self._paused_until = 0.0

    def pause(self) -> None:
        """Lets all calls go alone for a while."""
        self._paused_until = time.monotonic() + PAUSE

    async def join(self, call: Call, send: Callable[[list[Call]], Awaitable[None]]) -> None:
        """Returns when `send` has had the call, or at once if it must go alone. In any case, `leave` must follow at its end."""
        now = time.monotonic()
        if now < self._paused_until:
            return
        with self._guard:
            if now >= self._busy_until:
                call.group = group = Group(now)
                group.calls[call] = None
                self._begin(group)
                return
            call.signal = signal = self._io.signal()
            opens = self._open is None
            call.group = self._open = group = self._open or Group(self._busy_until)
            group.calls[call] = None
            if opens:
                group.earlier_ended = earlier_ended = self._io.signal()
        if opens:
            await self._io.share(self._send(group, earlier_ended, send), lambda: self._wake(group))
        await signal.follow(call.deadline - now)

    def leave(self, call: Call) -> None:
        """The next group waits for the last call of a request, so that the calls which follow the others can join it."""
        if (group := call.group) is None:
            return
        with self._guard:
            group.calls.pop(call, None)
            if group.calls or group is not self._newest:
                return
            self._newest = None
            # An open group stays so until its sender runs.
            if self._open and self._open.earlier_ended:
                self._open.earlier_ended.set()
            else:
                self._busy_until = 0.0

    def _begin(self, group: Group) -> None:
        self._newest, self._open, self._busy_until = group, None, time.monotonic() + WAIT_MAX

    async def _send(self, group: Group, earlier_ended: Signal, send: Callable[[list[Call]], Awaitable[None]]) -> None:
        await earlier_ended.wait(group.due - time.monotonic())
        with self._guard:
            self._begin(group)
            calls = [call for call in group.calls if call.signal and not call.signal.is_cancelled()]
        if len(calls) > 1:
            for call in calls:
                call.may_be_sent = True
            await send(calls)

    def _wake(self, group: Group) -> None:
        with self._guard:
            # The sender can be interrupted while it waits.
            if self._open is group:
                self._open = None
            # However long the request has taken, the calls that follow its own must find each other.
            if self._newest is group:
                self._busy_until = time.monotonic() + WAIT_MAX
            calls = list(group.calls)
        for call in calls:
            if call.signal:
                call.signal.set()
