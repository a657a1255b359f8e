"""Power cuts of three nodes and their backups. tests/hosts/power.sh starts it.

Each node and the backups have an ext4 on a loop device. A cut shuts the file system down without a flush of its journal, as the tests of the
kernel do. That loses the page cache, but not the cache of a disk: tests/hosts/kernel.py does that.
"""

import fcntl
import json
import os
import random
import signal
import struct
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import testbed
from books import SMALL_LIMITS, Books, Loss
from testbed import BINARY, run, wait_for

NODES = (1, 2, 3)
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, struct.pack("I", 2)


def url(node: int) -> str:
    return testbed.local_url(7000 + node)


def member(node: int) -> str:
    return f"--member={node}=127.0.0.1:{7100 + node},{url(node)}"


class Disk:
    def __init__(self, path: Path) -> None:
        self.path = path
        path.mkdir()
        run("mke2fs", "-q", "-t", "ext4", f"{path}.image", "4G")
        self.mount()

    def mount(self) -> None:
        # By default, ext4 would sync every five seconds, and hide a missing sync.
        run("mount", "--options", "loop,discard,commit=300", f"{self.path}.image", self.path)

    def cut(self) -> None:
        handle = os.open(self.path, os.O_RDONLY)
        fcntl.ioctl(handle, EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH)
        os.close(handle)

    def unmount(self) -> None:
        run("umount", self.path)


class PowerCuts(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=os.environ["WORK"])))
        self.disks = {node: Disk(self.folder / f"node{node}") for node in NODES}
        self.backups = Disk(self.folder / "backups")
        for disk in (*self.disks.values(), self.backups):
            self.addCleanup(disk.unmount)
        self.target = self.backups.path / "quorate"
        self.target.mkdir()
        run("sync", "--file-system", self.target)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.addCleanup(lambda: self.kill(*self.processes))
        self.environment = dict(os.environ)
        self.books = Books([url(node) for node in NODES])
        self.start(*NODES)
        self.books.ask("init", *map(member, NODES))
        self.books.open()

    def log(self, node: int) -> Path:
        return self.folder / f"node{node}.log"

    def start(self, *nodes: int, data: str = "data") -> None:
        for node in nodes:
            places = [f"--data-dir={self.disks[node].path / data}", f"--listen=127.0.0.1:{7000 + node}", f"--peer-listen=127.0.0.1:{7100 + node}"]
            backups = [f"--backup-target={self.target}", "--backup-log-every=500ms"]
            with self.log(node).open("a") as log:
                command = [BINARY, "serve", f"--node-id={node}", *places, *backups, *SMALL_LIMITS]
                self.processes[node] = subprocess.Popen(command, stderr=log, env=self.environment)

    def kill(self, *nodes: int) -> None:
        for process in [self.processes.pop(node) for node in nodes]:
            process.kill()
            process.wait()

    def cut(self, *nodes: int) -> None:
        """The cut of all nodes also hits the backups."""
        self.expect_running()
        disks = [self.disks[node] for node in nodes] + [self.backups] * (nodes == NODES)
        for node in nodes:
            self.processes[node].send_signal(signal.SIGSTOP)
        for disk in disks:
            disk.cut()
        self.kill(*nodes)
        for disk in disks:
            disk.unmount()
            disk.mount()

    def expect_running(self) -> None:
        for node, process in self.processes.items():
            if process.poll() is not None:
                raise Loss(f"node {node} has ended: {self.log(node).read_text().splitlines()[-1]}")

    def wait_until_ready(self) -> None:
        def is_ready() -> bool:
            self.expect_running()
            return all(testbed.send(url(node), "GET", "/readyz")[0] == 200 for node in self.processes)

        wait_for("all nodes", is_ready)
        # A node would repair its damage from the others, and so hide it.
        if damaged := [path for disk in self.disks.values() for path in disk.path.glob("*/*damaged*")]:
            raise Loss(f"a cut has damaged {damaged}")

    def backed_up(self, node: int) -> int:
        """Returns the log index up to which this node says that the backups reach."""
        backup = wait_for("the status", lambda: testbed.ask(url(node), "GET", "/v1/cluster"))["backup"] or {}
        return int(backup.get("restorable_index") or 0)

    def play_round(self) -> None:
        alone, witness = random.sample(NODES, 2)
        with self.books.writing():
            self.books.wait_for_transfers(random.randrange(1, 200))
            self.cut(alone)
            # The others often purge their logs meanwhile, so that the next cut can hit a node that installs a snapshot.
            self.books.wait_for_transfers(random.randrange(1, 600))
            self.start(alone)
            # The moment of the cut must not depend on an acknowledgement.
            time.sleep(random.uniform(0.1, 2))
            promised = self.backed_up(witness)
            self.cut(*NODES)
        periods = json.loads(self.books.ask("backup", "list", str(self.target), "--output", "json"))["data"]
        if (reached := max(int(period["to_index"]) for period in periods)) < promised:
            raise Loss(f"the backups had reached the log index {promised}, and now end at {reached}")
        self.compare_after_start()

    def compare_after_start(self) -> None:
        self.start(*NODES)
        self.wait_until_ready()
        self.books.compare_round()

    def test_no_acknowledged_transfer_is_lost_and_the_backups_have_all(self) -> None:
        self.books.ask("backup", "now")
        for number in range(1, int(os.environ["ROUNDS"]) + 1):
            self.play_round()
            print(f"round {number}: all {self.books.count()} acknowledged transfers are there", flush=True)
        self.books.compare_all()
        self.books.ask("backup", "now")
        self.cut(*NODES)
        for disk in self.disks.values():
            run(BINARY, "verify", disk.path / "data")
        self.books.ask("backup", "verify", str(self.target))
        self.books.ask("restore", str(self.target), f"--data-dir={self.disks[1].path}/restored", member(1))
        self.start(1, data="restored")
        self.wait_until_ready()
        self.books.compare_all()

    def test_without_syncs_the_test_fails(self) -> None:
        self.cut(*NODES)
        self.environment["LD_PRELOAD"] = "libeatmydata.so"
        self.start(*NODES)
        self.wait_until_ready()
        with self.books.writing():
            # The comparison is only reached if the account of the round survives.
            for disk in self.disks.values():
                run("sync", "--file-system", disk.path)
            self.books.wait_for_transfers(200)
            self.cut(*NODES)
        with self.assertRaises(Loss) as caught:
            self.compare_after_start()
        print(f"as expected: {caught.exception}", flush=True)


run("ip", "link", "set", "lo", "up")
testbed.main()
