"""The test of tests/cluster/zones.sh."""

import itertools
import json
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from hosts import Host, become_router
from testbed import BINARY, NETWORK_ERRORS, PATIENCE, main, wait_for

ZONES = {1: "east", 2: "east", 3: "west", 4: "west", 5: "north"}
# A new cluster is led by node 1, so only the priority can explain this leader.
PREFERRED = 2
PORT = 7001
# With the election times of this test, a leader that has failed rests for 180 s. Its probation of 30 s doubles with each further loss.
RETURN_SECONDS = 180 + 4 * 30


class Zones(unittest.TestCase):
    def setUp(self):
        become_router()
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="quorate-zones.")))
        self.addCleanup(self.print_logs)
        self.hosts = {node: Host(f"db-{node}") for node in ZONES}
        self.acknowledged = {node: [] for node in ZONES}
        self.stop = threading.Event()
        self.writers = [threading.Thread(target=self.write, args=[node]) for node in ZONES]
        for node, host in self.hosts.items():
            self.addCleanup(host.kill)
            self.start(node)
        self.addCleanup(self.stop_writers)
        for writer in self.writers:
            writer.start()

    def print_logs(self):
        for log in sorted(self.folder.glob("*.log")):
            print(f"The log of node {log.stem}:", log.read_text(), sep="\n")

    def start(self, node):
        self.hosts[node].start(
            *[BINARY, "serve", "--node-id", node, "--data-dir", self.folder / str(node), "--insecure-no-auth"],
            *["--join", ",".join(host.name for host in self.hosts.values()), "--listen", f"0.0.0.0:{PORT}", "--peer-listen", "0.0.0.0:7101"],
            *["--zone", ZONES[node], "--leader-priority", 10 if node == PREFERRED else 0],
            log=self.folder / f"{node}.log",
        )

    def write(self, node):
        for number in itertools.count():
            if self.stop.wait(0.05):
                return
            key = f"{node}-{number}"
            try:
                self.hosts[node].request(PORT, "PUT", f"/v1/kv/{key}?timeout=3s", key, timeout=5)
            except NETWORK_ERRORS:
                continue
            self.acknowledged[node].append(key)

    def stop_writers(self):
        self.stop.set()
        for writer in self.writers:
            writer.join()

    def get(self, node, target):
        return self.hosts[node].request(PORT, "GET", target, timeout=PATIENCE)

    def status(self, node):
        command = [BINARY, "status", "--endpoint", f"http://{self.hosts[node].name}:{PORT}"]
        return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)

    def wait_for_writes(self, nodes):
        wanted = {node: len(self.acknowledged[node]) + 10 for node in nodes}
        wait_for(f"writes through the nodes {nodes}", lambda: all(len(self.acknowledged[node]) >= wanted[node] for node in nodes))

    def wait_for_the_preferred_leader(self):
        def leader_of(node):
            return (json.loads(self.get(node, "/v1/cluster"))["leader"] or {}).get("id")

        wait_for("the preferred leader", lambda: all(leader_of(node) == PREFERRED for node in ZONES), timers=RETURN_SECONDS)
        self.wait_for_writes(list(ZONES))
        wait_for("a status without warnings", lambda: (told := self.status(PREFERRED)).returncode == 0 and not told.stderr)

    def test_the_zone_of_the_leader_is_lost_and_returns_at_new_addresses(self):
        self.wait_for_the_preferred_leader()

        # The clients still reach the lost zone, so its leader has the chance to acknowledge a write wrongly.
        lost, others = [1, 2], [3, 4, 5]
        for inside, outside in itertools.product(lost, others):
            self.hosts[inside].lose_packets_from(self.hosts[outside])
            self.hosts[outside].lose_packets_from(self.hosts[inside])
        self.wait_for_writes(others)
        wait_for("a warning about the other zones", lambda: "the loss of zone north would stop writes" in self.status(3).stderr)
        for node in lost:
            wait_for(f"node {node} to be not ready", lambda node=node: not self.is_ready(node))

        # One node starts again. The other one keeps running, with connections from its old address.
        self.hosts[1].kill()
        for node in lost:
            self.hosts[node].move()
        self.start(1)
        self.wait_for_the_preferred_leader()

        self.stop_writers()
        for node, keys in self.acknowledged.items():
            for key in keys:
                self.assertEqual(self.get(node, f"/v1/kv/{key}"), key.encode())

    def is_ready(self, node):
        try:
            self.get(node, "/readyz")
        except OSError as error:
            self.assertIn(": 503 ", str(error))
            return False
        return True


if __name__ == "__main__":
    main()
