"""The status keeps its promises while every kind of request to the bucket goes wrong, and the clocks do too.

The seed fixes the faults, but not which request meets which one. QUORATE_SEED chooses another seed.
"""

import json
import os
import random
import re
import shutil
import time
import unittest
from collections import Counter
from datetime import datetime
from types import SimpleNamespace

from gateway import Refusal, Rules
from harness import NO_S3, NODES, Bucket, Case, Load, get
from testbed import BINARY, ELECTIONS, IS_RELEASE, local_url, spare_port, wait_for

SEED = int(os.environ.get("QUORATE_SEED", "1"))
FAKETIME = os.environ["FAKETIME_LIBRARY"]


class Trouble(Rules):
    def __init__(self):
        self.dice, self.seen = random.Random(SEED), Counter()

    def strikes(self, fault, chance=0.05):
        if is_hit := self.dice.random() < chance:
            self.seen[fault] += 1
        return is_hit

    def before(self, request):
        if self.strikes("error"):
            raise Refusal(self.dice.choice([500, 503]), "InternalError")
        if self.strikes("refusal", 0.004):
            raise Refusal(403, "AccessDenied")
        if self.strikes("delay"):
            time.sleep(self.dice.uniform(0, 0.5))

    def after(self, request, status):
        if self.strikes("lost response"):
            raise ConnectionError

    def content(self, request, content):
        objects = re.findall(rb"<Contents>.*?</Contents>", content) if "list-type=" in request.path else []
        if objects and self.strikes("short list"):
            return content.replace(hidden := self.dice.choice(objects), b" " * len(hidden))
        return content


@unittest.skipIf(NO_S3, NO_S3)
@unittest.skipUnless(FAKETIME, "libfaketime cannot be installed")
class Disturbed(Case):
    def set_clocks(self, offsets):
        for node in NODES:
            (new := self.dir / "clock").write_text(f"{offsets.get(node, 0):+}\n")
            new.replace(self.dir / f"clock{node}")

    def boot(self, node):
        clock = {"LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": f"clock{node}", "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        client, peer = self.ports[node]
        flags = f"--data-dir node{node} --listen 127.0.0.1:{client} --peer-listen 127.0.0.1:{peer} --backup-log-every 200ms --backup-full-every 10s"
        return self.spawn(BINARY, "serve", *flags.split(), "--backup-target", self.target.location, **clock)

    def check_promise(self, load, backup):
        """The restore itself reaches the store directly."""
        folder, done = self.restore("--at", backup["restorable_at"], AWS_ENDPOINT_URL=local_url(self.target.port))
        promised = sum(at < datetime.fromisoformat(backup["restorable_at"]).timestamp() for at in load.times)
        self.assertGreaterEqual(int(json.loads(done.stdout)["backup"]["summary"]["transfers"]), promised * load.BATCH, backup)
        shutil.rmtree(folder)

    def check_until_current(self, load, down=None):
        """Restores each time that a node calls restorable, until the backups have caught up with the present."""
        load.go_on(0.5)
        index, promises = int(self.status()["applied_index"]), {}

        def is_current():
            backups = [get(url, "/v1/cluster")["backup"] for node, url in zip(NODES, self.cluster.urls, strict=True) if node != down]
            promises.update((backup["restorable_at"], backup) for backup in backups if backup["restorable_at"])
            return any(backup["restorable_at"] and int(backup["restorable_index"]) >= index for backup in backups)

        wait_for("current backups", is_current, timers=120)
        # Writes during a restore would make the next restores longer, which on a slow machine would let in ever more writes.
        with load.paused():
            for backup in promises.values():
                self.check_promise(load, backup)

    def test_each_time_that_the_status_calls_restorable_is_restored(self):
        self.target, self.ports = Bucket(self), {node: (spare_port(), spare_port()) for node in NODES}
        urls = {node: local_url(client) for node, (client, _) in self.ports.items()}
        self.cluster, self.url = SimpleNamespace(url=urls.get, urls=list(urls.values())), urls[1]
        self.env |= ELECTIONS | {"QUORATE_JOIN": ",".join(f"{node}={url.removeprefix('http://')}" for node, url in urls.items())}
        self.new_key()
        self.set_clocks({})
        processes = {node: self.boot(node) for node in NODES}
        self.wait_backed_up()
        load, dice = Load(self), random.Random(SEED)
        trouble = self.target.rules = Trouble()
        for step in range(40 if IS_RELEASE else 8):
            # The store refuses requests from a clock that is wrong by 15 minutes.
            self.set_clocks({dice.choice([self.leader(), dice.choice(NODES)]): dice.choice([-600, -30, 30, 600])})
            if step % 4 == 3:
                processes[leader := self.leader()].kill()
                processes[leader].wait()
                self.set_clocks({node: 100 * node for node in NODES})
                # Neither of the two other clocks has a majority.
                self.check_until_current(load, down=leader)
                self.set_clocks({})
                processes[leader] = self.boot(leader)
            self.check_until_current(load)
            self.set_clocks({})
            self.check_until_current(load)
        wait_for("each kind of fault", lambda: {"error", "delay", "lost response", "short list"} <= set(trouble.seen))
        # A failure of the store would take the place of the warning below.
        self.target.rules = Rules()

        # If all clocks are ahead, nothing reveals it until they are corrected. No time is restorable then.
        self.set_clocks(dict.fromkeys(NODES, 600))
        wait_for("a write of the future", lambda: self.last_write_time(load) > time.time() + 300)
        self.set_clocks({})
        wait_for("the warning", lambda: "needs a log index" in (self.status()["backup"]["warning"] or ""), timers=120)
        backup = wait_for("an index", lambda: (found := self.status()["backup"])["restorable_index"] and not found["restorable_at"] and found)
        self.restore("--at-index", backup["restorable_index"], AWS_ENDPOINT_URL=local_url(self.target.port))

    def last_write_time(self, load):
        return datetime.fromisoformat(get(self.url, f"/v1/transfers/t{len(load.times) - 1}-0")["created_at"]).timestamp()
