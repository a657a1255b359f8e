"""Follows a collection as a controller does, and records what is wrong with its events."""

import threading
import time
from contextlib import suppress

from api import name_of, revision_of
from processes import FAILURES, wait_until

GONE = 410


class Informer:
    """Lists once, then watches, and resumes each ended watch at the last revision that it has seen."""

    def __init__(self, api, path):
        self.api, self.path = api, path
        # A write is known by its revision. The response to a deletion has only the object's uid.
        self.written, self.deleted = set(), set()
        self.seen, self.seen_deleted = set(), set()
        self.problems = []
        self.is_finished = False
        wait_until(f"{path} is listed", self.load)
        threading.Thread(target=self.follow, daemon=True).start()

    def listing(self):
        response = self.api.get(self.path)
        return revision_of(response), {name_of(item): revision_of(item) for item in response["items"]}

    def load(self):
        self.revision, self.cache = self.listing()
        return self.revision

    def follow(self):
        while not self.is_finished:
            with suppress(*FAILURES):
                for kind, item in self.api.watch(self.path, f"allowWatchBookmarks=true&resourceVersion={self.revision}"):
                    if kind == "ERROR":
                        self.recover(item)
                        break
                    if kind != "BOOKMARK":
                        self.apply(kind, item)
                    self.revision = revision_of(item)
            time.sleep(0.5)

    def apply(self, kind, item):
        name, revision = name_of(item), revision_of(item)
        if revision <= self.revision:
            self.problems.append(f"{kind} {name} at {revision} came after {self.revision}")
        if (kind == "ADDED") == (name in self.cache):
            self.problems.append(f"{kind} {name} at {revision} does not fit the earlier events")
        self.seen.add(revision)
        if kind == "DELETED":
            self.seen_deleted.add(item["metadata"]["uid"])
            self.cache.pop(name, None)
        else:
            self.cache[name] = revision

    def recover(self, error):
        message = error.get("message", "")
        print(f"  the watch of {self.path} at {self.revision} has ended: {message[:200]}")
        # No watch gets past an event that lacks the previous value.
        if error.get("code") == GONE or "PrevKv=nil" in message:
            self.problems.append(f"the watch could not resume at {self.revision}")
            self.load()

    def expect(self, item):
        """Takes the response to a write."""
        self.written.add(revision_of(item))

    def expect_deletion(self, status):
        self.deleted.add(status["details"]["uid"])

    def finish(self):
        """Call this after the last write. Fails unless each acknowledged change came once and in order."""
        last = max(self.written, default=0)
        wait_until(f"the events of {self.path} add up to its list", lambda: self.revision >= last and self.listing()[1] == self.cache)
        self.is_finished = True
        self.problems += [f"no event for the write at {revision}" for revision in sorted(self.written - self.seen)]
        self.problems += [f"no event for the deletion of {uid}" for uid in self.deleted - self.seen_deleted]
        assert not self.problems, f"{len(self.problems)} problems: {self.problems[:5]}"
        assert self.seen, "there was no event"
        return f"{len(self.seen)} events, none missed"
