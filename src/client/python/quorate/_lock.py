"""Locks. Each contender writes a key with a lease, and the oldest key holds the lock."""

from __future__ import annotations

import time
from contextlib import asynccontextmanager
from typing import AsyncIterator

from ._call import Caller, Error, Refused, keyed, segment
from ._records import to_duration

LEADER = {"consistency": "leader"}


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
        self._is_lost = self._is_released = False

    @property
    def lost(self) -> bool:
        """True if no renewal was confirmed within the TTL, or if the lease has ended. It then stays true."""
        if not self._is_released and time.monotonic() >= self._until:
            self._is_lost = True
        return self._is_lost

    def check(self) -> None:
        """Raises `LockLost` if the lock is lost."""
        if self.lost:
            raise LockLost(f"the lock {self._name} is lost: its lease has ended or was not renewed in time")

    async def _renew(self) -> None:
        while True:
            await self._caller.io.sleep(max(0.05, self._until - self._ttl * 2 / 3 - time.monotonic()))
            if self._is_released or self.lost:
                return
            sent = time.monotonic()
            try:
                await self._caller.call("POST", f"/v1/leases/{self._lease}/renew", timeout=self._until - sent)
            except Refused:
                if not self._is_released:
                    self._is_lost = True
            except Error:
                continue
            if not self.lost:
                self._until = sent + self._ttl

    async def _acquire(self) -> None:
        key, query = f"{self._name}/{int(self._lease):x}", {"prefix": f"{self._name}/", **LEADER}
        await self._caller.call("PUT", f"/v1/kv/{segment(key)}", {"lease": self._lease}, b"", {**keyed(), "if-none-match": "*"})
        while True:
            pages = [page async for page in self._caller.pages("/v1/kv", query)]
            revisions = {row["key"]: int(row["create_revision"]) for page in pages for row in page["data"]}
            if key not in revisions:
                raise LockLost(f"the lock {self._name} is lost: its key {key} was deleted")
            self.check()
            if min(revisions, key=revisions.__getitem__) == key:
                self.revision = revisions[key]
                return
            events = self._caller.events("/v1/kv-watch", query, pages[0]["index"])
            try:
                async for _, kind, _ in events:
                    if kind == "delete" or self.lost:
                        break
            except Refused as refusal:
                if refusal.code != "history_compacted":
                    raise
            finally:
                await events.aclose()

    async def _release(self) -> None:
        # The time of the release itself does not count, because the work is done.
        self._is_lost, self._is_released = self.lost, True
        try:
            await self._caller.call("DELETE", f"/v1/leases/{self._lease}", headers=keyed())
        except Error as error:
            # After other errors the lease ends by itself. They would seem to be errors of the work in the block.
            if isinstance(error, Refused) and error.code == "lease_not_found":
                self._is_lost = True


@asynccontextmanager
async def locked(caller: Caller, name: str, ttl: int) -> AsyncIterator[Lock]:
    segment(name)
    sent = time.monotonic()
    granted = await caller.call("POST", "/v1/leases", body={"ttl": to_duration(ttl)}, headers=keyed())
    lock = Lock(caller, name, granted.data["id"], ttl, sent)
    cancel = caller.io.spawn(lock._renew())
    try:
        await lock._acquire()
        yield lock
    finally:
        cancel()
        await lock._release()
    lock.check()
