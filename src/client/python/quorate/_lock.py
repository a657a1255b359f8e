"""Locks. Each contender writes a key with a lease, and the oldest key holds the lock."""

from __future__ import annotations

import logging
import os
import time
from contextlib import asynccontextmanager
from typing import AsyncIterator

from ._call import Caller, Source, keyed, segment, watch_since
from ._errors import Error, Refused
from ._escaped import escape_key, unescape_key
from ._times import Duration, to_duration, to_seconds

LEADER = {"consistency": "leader"}
# Seconds for which a read of the key can delay a release.
KEY_CHECK_MAX = 2


class LockLost(Error):
    """The lock has ended too early, so another client may have held it meanwhile."""


class Lock:
    """A held lock."""

    def __init__(self, caller: Caller, name: str, lease: str, ttl: int, sent: float) -> None:
        #: The fencing number. It is greater for each later holder.
        self.revision = 0
        self._caller, self._name, self._lease, self._ttl = caller, name, lease, ttl
        # The time counts from the sending, because the answer may have been delayed.
        self._until = sent + ttl
        self._key = f"{name}/{int(lease):x}"
        # The tag of the write that created the key.
        self._created: str | None = None
        self._is_held = self._is_lost = self._is_released = False

    @property
    def lost(self) -> bool:
        """True if no renewal was confirmed within the TTL, or if the lease or the key is gone. It then stays true."""
        if self._is_held and time.monotonic() >= self._until:
            self._is_lost = True
        return self._is_lost

    def check(self) -> None:
        """Raises `LockLost` if the lock is lost."""
        if self.lost:
            raise LockLost(f"the lock {self._name} is lost: its key was deleted, or its lease has ended or was not renewed in time")

    def _time_to_renewal(self) -> float:
        return self._until - self._ttl * 2 / 3 - time.monotonic()

    async def _keep(self) -> None:
        while True:
            await self._caller.io.sleep(max(0.05, self._time_to_renewal()))
            if self._is_released or self.lost:
                return
            try:
                await self._renew(self._until - time.monotonic() if self._is_held else self._ttl * 2 / 3)
            except Error:
                continue
            if self._created and await self._lacks_key() and not self._is_released:
                self._is_lost = True

    async def _renew(self, timeout: float | None = None) -> None:
        try:
            answer = await self._caller.call("POST", f"/v1/leases/{self._lease}/renew", timeout=timeout)
        except Refused:
            if not self._is_released:
                self._is_lost = True
        else:
            if not self.lost:
                self._until = max(self._until, answer.sent + self._ttl)

    async def _lacks_key(self) -> bool:
        """True if the key is known to have been deleted, which gives the lock to the next contender."""
        try:
            answer = await self._caller.call("GET", f"/v1/kv/{segment(self._key)}", LEADER, timeout=min(self._ttl / 3, KEY_CHECK_MAX))
        except Error as error:
            return isinstance(error, Refused) and error.code == "key_not_found"
        return answer.data.get("create_index") != self._created

    async def _acquire(self) -> None:
        key, query = self._key, {"prefix": f"{self._name}/", **LEADER}
        put = await self._caller.call("PUT", f"/v1/kv/{segment(key)}", {"lease": self._lease}, b"", {**keyed(), "if-none-match": "*"})
        self._created = put.data["mod_index"]
        while True:
            pages = [page async for page in self._caller.pages(Source("/v1/kv", query))]
            queue = sorted((row for page in pages for row in page["data"]), key=lambda row: int(row.get("create_revision", 1)))
            place = next((place for place, row in enumerate(queue) if row["key"] == key), None)
            if place is None:
                raise LockLost(f"the lock {self._name} is lost: its key {key} was deleted")
            self.check()
            if place == 0:
                break
            if permanent := next((row["key"] for row in queue[:place] if "lease" not in row), None):
                logging.getLogger("quorate").warning("the key %r has no lease, and blocks the lock until it is deleted", permanent)
            # Each contender waits only for the one before it. Only the next holder also watches its own key; for the others, the
            # renewal checks it. So a release reaches only one of them.
            ahead = queue[place - 1]["key"]
            await self._await_removal({ahead, key}, query if place == 1 else {**query, "prefix": ahead}, watch_since(pages[0]))
        # A silent node may have used up the TTL. That is no loss, because the work has not begun.
        if self._time_to_renewal() < 0:
            await self._renew()
        self.revision, self._is_held = int(queue[0]["create_revision"]), True
        self.check()

    async def _await_removal(self, keys: set[str], query: dict[str, str], since: str) -> None:
        events = self._caller.events("/v1/kv-watch", query, since)
        try:
            async for _, kind, data in events:
                if (kind == "delete" and data["key"] in keys) or self.lost:
                    break
        except Refused as refusal:
            if refusal.code != "history_compacted":
                raise
        finally:
            await events.aclose()

    async def _release(self) -> None:
        # The time of the release itself does not count, because the work is done.
        seems_held = self._is_held and not self.lost
        self._is_held, self._is_released = False, True
        if seems_held and await self._lacks_key():
            self._is_lost = True
        try:
            await self._caller.call("DELETE", f"/v1/leases/{self._lease}", headers=keyed())
        except Error as error:
            # After other errors the lease ends by itself. They would seem to be errors of the work in the block.
            if isinstance(error, Refused) and error.code == "lease_not_found":
                self._is_lost = True


@asynccontextmanager
async def locked(caller: Caller, name: str, ttl: Duration) -> AsyncIterator[Lock]:
    segment(name)
    if caller.escapes_keys:
        # The contender finds its key in the queue by the spelling of the node.
        name = escape_key(unescape_key(name))
    sent = time.monotonic()
    granted = await caller.call("POST", "/v1/leases", body={"ttl": to_duration(ttl)}, headers=keyed())
    lock = Lock(caller, name, granted.data["id"], to_seconds(ttl), sent)
    cancel, process = caller.io.spawn(lock._keep()), os.getpid()
    try:
        await lock._acquire()
        yield lock
    finally:
        # A forked process that leaves the block must not release the lock of its parent.
        if os.getpid() == process:
            cancel()
            await lock._release()
    lock.check()
