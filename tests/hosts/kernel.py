"""Power cuts of a virtual machine. tests/hosts/kernel.sh starts it."""

import itertools
import os
import random
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import testbed
from books import SMALL_LIMITS, Books, Loss
from cached_disk import CachedDisk
from testbed import PATIENCE, run, wait_for

WORK, GUEST_ROOT = Path(os.environ["WORK"]), Path(os.environ["GUEST_ROOT"])
URL, PEER = testbed.local_url(7001), "127.0.0.1:7101"
ENDED = "the node has ended"
# systemd would need minutes on an emulated processor. As in a real boot, e2fsck runs before the mount.
INIT = f"""#!/bin/sh
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mountpoint -q /dev || mount -t devtmpfs dev /dev
modprobe --all virtio_pci virtio_blk virtio_net
ip link set lo up; ip link set eth0 up; ip address add 10.0.2.15/24 dev eth0
ulimit -n 20000
e2fsck -p /dev/vda
mount /dev/vda /mnt && quorate serve --node-id=1 --data-dir=/mnt/data --listen=0.0.0.0:7001 --advertise-client-url={URL} --peer-listen={PEER} \\
  --insecure-no-auth --memory-max=900MiB --flush-abort=2m --timeout-default=1m --lag-max=1m {" ".join(SMALL_LIMITS)}
echo {ENDED}
sleep infinity
"""


def setUpModule() -> None:
    """Makes the system disk of the guest."""
    for name in ("root", "changes", "work"):
        (WORK / name).mkdir()
    run("mount", "--types", "overlay", "--options", f"lowerdir={GUEST_ROOT},upperdir={WORK}/changes,workdir={WORK}/work", "overlay", WORK / "root")
    run("dpkg-deb", "--extract", os.environ["PACKAGE"], WORK / "root")
    (WORK / "root/init").write_text(INIT)
    (WORK / "root/init").chmod(0o755)
    run("mke2fs", "-q", "-t", "ext4", "-d", WORK / "root", WORK / "system.image", "2G")
    run("ip", "link", "set", "lo", "up")


class PowerCuts(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=WORK)))
        self.image, self.console = self.folder / "data.image", self.folder / "console"
        run("mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0,lazy_journal_init=0", self.image, "2G")
        self.books = Books([URL])
        self.boot("/livez")
        self.books.ask("init", f"--member=1={PEER},{URL}")
        self.books.open()

    def boot(self, probe: str) -> None:
        self.disk = CachedDisk(self.image, self.folder / "nbd")
        self.console.write_text("")
        (kernel,) = GUEST_ROOT.glob("boot/vmlinuz-*")
        # The kernel reads NVMe without further modules. The guest reaches nothing outside, and its system disk forgets all changes.
        options = {
            "-accel": ["tcg"],
            "-cpu": ["max"],
            "-m": ["1200"],
            "-display": ["none"],
            "-serial": [f"file:{self.console}"],
            "-kernel": [kernel],
            "-append": ["root=/dev/nvme0n1 rootwait rw init=/init console=ttyS0 quiet mitigations=off no_timer_check cryptomgr.notests"],
            "-drive": [f"file={WORK}/system.image,format=raw,if=none,id=root,snapshot=on"],
            "-netdev": ["user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:7001-:7001"],
            "-device": ["nvme,drive=root,serial=root", "virtio-net-pci,netdev=net,romfile="],
        }
        options["-drive"].append(f"file=nbd+unix:///?socket={self.disk.address},format=raw,if=virtio")
        words = [word for name, values in options.items() for value in values for word in (name, value)]
        self.qemu = subprocess.Popen(["qemu-system-x86_64", "-nodefaults", *words], stdin=subprocess.DEVNULL)
        self.addCleanup(self.qemu.wait)
        self.addCleanup(self.qemu.kill)

        def answers() -> bool:
            assert self.qemu.poll() is None, "qemu has ended"
            # A single node has no peer from which it could repair damage, so it ends.
            if ENDED in (text := self.console.read_text(errors="replace")):
                raise Loss(text[-2000:])
            # qemu accepts a connection before its guest has a network, and then tries it only at long intervals.
            return "serving clients" in text and testbed.send(URL, "GET", probe)[0] == 200

        wait_for(f"{probe} of the guest", answers, timers=PATIENCE)

    def play_round(self, lost_share: float, *, ignores_flushes: bool = False) -> int:
        """Returns the number of blocks that the disk has lost."""
        with self.books.writing():
            self.disk.ignores_flushes = ignores_flushes
            self.books.wait_for_transfers(random.randrange(50, 500))
            # Most flushes have one small group of the log. The larger ones belong to large values, new segments and snapshots.
            self.disk.cut_at_flush(random.choice([1, 4, 20]))
            wait_for("the cut", self.disk.is_off.is_set)
            # A node that does not wait for its flush gets the time to acknowledge too early.
            time.sleep(0.5)
            self.qemu.kill()
            self.qemu.wait()
        lost = self.disk.lose_cache(lost_share)
        self.boot("/readyz")
        self.books.compare_round()
        return lost

    def test_no_acknowledged_transfer_is_lost(self) -> None:
        for number, share in zip(range(1, int(os.environ["ROUNDS"]) + 1), itertools.cycle([1, 0.5, 0.1]), strict=False):
            lost = self.play_round(share)
            print(f"cut {number}: the disk has lost {lost} blocks, and all {self.books.count()} acknowledged transfers are there", flush=True)
        self.books.compare_all()

    def test_with_a_disk_that_ignores_flushes_the_test_fails(self) -> None:
        with self.assertRaisesRegex(Loss, "acknowledged transfers are lost") as caught:
            self.play_round(1, ignores_flushes=True)
        print(f"as expected: {caught.exception}", flush=True)


testbed.main()
