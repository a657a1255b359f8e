"""Debian hosts with a real systemd and sshd, and the machine of their operator. tests/hosts/systemd.sh sets the environment.

    class Example(MachinesTest):
        def test_a_node_returns_after_a_reboot(self):
            (machine,) = self.cluster(1)
            machine.reboot()
            self.wait_until_healthy()
"""

import csv
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import hosts
from testbed import BINARY, ELECTIONS, PATIENCE, ROOT, run, wait_for

WORK = Path(os.environ["WORK"])
PACKAGE = Path(os.environ["PACKAGE"])
SSH = ["ssh", "-F", str(WORK / "ssh_config")]
# The ssh of a host that is off must fail soon. A host gets a new disk for each test, so its key proves nothing.
SSH_CONFIG = f"""User root
IdentityFile {WORK}/key
IdentitiesOnly yes
BatchMode yes
ConnectTimeout 20
StrictHostKeyChecking no
UserKnownHostsFile /dev/null
KexAlgorithms curve25519-sha256
LogLevel ERROR
"""
# The load of other tests must not cause elections, nor make a node count as unhealthy.
BUSY_MACHINE = "[Service]\nEnvironment=QUORATE_LAG_MAX=1m " + " ".join(f"{name}={value}" for name, value in ELECTIONS.items())
# The signal that makes systemd shut its host down.
POWER_OFF = signal.SIGRTMIN + 4
_networks: dict[int, hosts.Host] = {}


def prepare() -> None:
    """Must be called once, before the first test."""
    hosts.become_router()
    # systemd-nspawn keeps its locks here, by the names of the hosts.
    run("mount", "--mkdir", "--types", "tmpfs", "tmpfs", "/run/systemd/nspawn")
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", WORK / "key")
    (WORK / "ssh_config").write_text(SSH_CONFIG)


def cgroup_trees() -> list[Path]:
    """Returns the hierarchies in which systemd tracks processes."""
    top = Path("/sys/fs/cgroup")
    return [top] if (top / "cgroup.procs").exists() else [tree for tree in (top / "unified", top / "systemd") if tree.exists()]


class Machine:
    """The host `nodeN.test`. Its disk is a layer over the cached Debian, and `shared` is its /mnt/backups."""

    def __init__(self, number: int, folder: Path, shared: Path) -> None:
        if number not in _networks:
            _networks[number] = hosts.Host(f"node{number}")
        self.network, self.name, self.shared = _networks[number], _networks[number].name, shared
        self.folder = folder / self.network.label
        # The files of the host, as the test sees them. Mounts of the host are not visible there.
        self.root = self.folder / "root"
        self.process: subprocess.Popen[bytes] | None = None
        self._install_system()

    def _install_system(self) -> None:
        for name in ("changes", "work", "root"):
            (self.folder / name).mkdir(parents=True)
        layers = f"lowerdir={os.environ['SERVER_ROOT']},upperdir={self.folder}/changes,workdir={self.folder}/work"
        # With `volatile`, the syncs of dpkg do not wait for the disk of this machine.
        run("mount", "--types", "overlay", "--options", f"{layers},volatile", "overlay", self.root)
        files = {
            "etc/hostname": self.network.label,
            "etc/machine-id": os.urandom(16).hex(),
            "etc/resolv.conf": f"nameserver {hosts.ROUTER}",
            "etc/ssh/operator.pub": (WORK / "key.pub").read_text(),
            "etc/ssh/sshd_config.d/operator.conf": "AuthorizedKeysFile /etc/ssh/operator.pub",
            "usr/lib/systemd/system/quorate.service.d/busy.conf": BUSY_MACHINE,
        }
        for name, text in files.items():
            (self.root / name).parent.mkdir(exist_ok=True)
            (self.root / name).unlink(missing_ok=True)
            (self.root / name).write_text(f"{text}\n")
        # These would use the processors of the tests for nothing.
        run("systemctl", "--root", self.root, "mask", "apt-daily.timer", "apt-daily-upgrade.timer", "systemd-logind", "console-getty")

    def power_on(self) -> None:
        """Begins to boot. Each boot gets new control groups, because those of a killed host still have their children."""
        groups = [tree / os.environ["CGROUP"] / os.urandom(4).hex() for tree in cgroup_trees()]
        for group in groups:
            group.mkdir(parents=True)
        enter = "".join(f"echo $$ >{group}/cgroup.procs; " for group in groups)
        nspawn = ["systemd-nspawn", "--quiet", "--boot", f"--directory={self.root}", f"--machine={self.network.label}", "--register=no"]
        nspawn += ["--keep-unit", f"--network-namespace-path=/run/netns/{self.network.label}", f"--bind={self.shared}:/mnt/backups"]
        nspawn += ["--resolv-conf=off", "--timezone=off", "--link-journal=no", "--console=read-only"]
        command = ["sh", "-ec", f'{enter}exec "$@"', "-", *nspawn]
        with (self.folder / "console").open("ab") as console:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=console, stderr=console)

    def wait_for_ssh(self) -> None:
        def answers() -> bool:
            assert self.is_on(), f"{self.name} does not boot:\n{(self.folder / 'console').read_text()[-2000:]}"
            return self.succeeds("true")

        wait_for(f"the sshd of {self.name}", answers)

    def is_on(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def init_pid(self) -> int:
        """Returns the id of the host's systemd, for `nsenter --target`."""
        assert self.process
        return int(Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text())

    def power_off(self, number: int = POWER_OFF) -> None:
        """Shuts the host down. With SIGKILL, all its processes end at once, but the page cache survives."""
        if self.process and self.is_on():
            os.kill(self.init_pid(), number)
            self.process.wait(2 * PATIENCE)

    def reboot(self) -> None:
        self.power_off()
        self.power_on()
        self.wait_for_ssh()

    def destroy(self) -> None:
        self.power_off(signal.SIGKILL)
        run("umount", "--lazy", self.root)
        shutil.rmtree(self.folder)

    def reinstall(self) -> None:
        """Gives the host a new disk with a bare Debian."""
        self.destroy()
        self._install_system()
        self.power_on()
        self.wait_for_ssh()

    def run(self, script: str, status: int = 0, text: str = "") -> str:
        """Runs shell commands as root over ssh, with `text` as their input, and returns their output."""
        return str(run(*SSH, self.name, f"set -e\n{script}", status=status, input=text).stdout).strip()

    def succeeds(self, script: str) -> bool:
        return subprocess.run([*SSH, self.name, script], input=b"", capture_output=True, timeout=5 * PATIENCE, check=False).returncode == 0

    def unit(self, name: str, unit: str = "quorate") -> str:
        """Returns a property of a unit, such as ActiveState, MainPID or StatusText."""
        return self.run(f"systemctl show --value --property={name} {unit}")

    def journal(self, *flags: str) -> str:
        return self.run(f"journalctl --unit quorate --output cat {' '.join(flags)}")


class MachinesTest(unittest.TestCase):
    """Each test has its own hosts, their shared directory `shared`, and the folder `dir` of scripts/bootstrap.sh."""

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=WORK)))
        self.dir, self.shared = self.folder / "quorate-cluster", self.folder / "shared"
        self.shared.mkdir()
        self.machines: list[Machine] = []

    def tearDown(self) -> None:
        # The outcome has no public name while the test still runs.
        if any(test is self for test, _ in self._outcome.result.failures + self._outcome.result.errors):
            for machine in self.machines:
                if machine.is_on():
                    print(f"\n---- the journal of {machine.name}\n{machine.journal('--lines 30')}", file=sys.stderr)

    def boot(self, count: int) -> list[Machine]:
        """Boots further hosts with a bare Debian. The first one of a test is node1.test."""
        new = [Machine(len(self.machines) + number, self.folder, self.shared) for number in range(1, count + 1)]
        self.machines += new
        for machine in new:
            self.addCleanup(machine.destroy)
            machine.power_on()
        for machine in new:
            machine.wait_for_ssh()
        return new

    def cluster(self, count: int) -> list[Machine]:
        """Boots hosts, and makes a cluster of them."""
        new = self.boot(count)
        self.bootstrap(*(machine.name for machine in new))
        return new

    def bootstrap_command(self, *arguments: object) -> list[str]:
        options = ["--yes", "--dir", self.dir, "--package", PACKAGE, "--ssh", " ".join(SSH)]
        return list(map(str, [ROOT / "scripts/bootstrap.sh", *options, *arguments]))

    def bootstrap(self, *arguments: object, status: int = 0) -> str:
        """Runs scripts/bootstrap.sh, and returns all that it has printed."""
        done = run(*self.bootstrap_command(*arguments), status=status)
        return str(done.stdout + done.stderr)

    def add_settings(self, text: str) -> None:
        """Adds lines to the settings in the folder of the cluster. `bootstrap("--upgrade")` puts them into effect."""
        with (self.dir / "quorate.toml").open("a") as file:
            print(text, file=file)

    def client_options(self) -> list[str]:
        endpoints = ",".join(f"https://{line.split()[1]}:7001" for line in (self.dir / "hosts").read_text().splitlines())
        return [BINARY, "--endpoint", endpoints, "--ca", str(self.dir / "certs/ca.pem")]

    def ask(self, *arguments: object, status: int = 0) -> str:
        """Runs a command as the administrator on the operator's machine, and returns its output."""
        administrator = ["--cert", self.dir / "certs/user-admin.pem", "--timeout", f"{PATIENCE}s"]
        return str(run(*self.client_options(), *administrator, *arguments, status=status).stdout).strip()

    def voters(self) -> list[int]:
        rows = csv.DictReader(self.ask("node", "list", "--output", "csv").splitlines())
        return sorted(int(row["id"]) for row in rows if row["role"] == "voter")

    def leader(self) -> Machine:
        node = wait_for("a leader", lambda: json.loads(self._status("--output", "json").stdout or "{}").get("leader"))["id"]
        names = dict(line.split() for line in (self.dir / "hosts").read_text().splitlines())
        return next(machine for machine in self.machines if machine.name == names[str(node)])

    def _status(self, *flags: str) -> "subprocess.CompletedProcess[str]":
        command = [*self.client_options(), "--cert", str(self.dir / "certs/user-admin.pem"), "status", *flags]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def wait_until_healthy(self) -> None:
        def is_healthy() -> bool:
            status = self._status()
            if status.returncode:
                raise OSError(status.stdout + status.stderr)
            return True

        wait_for("a healthy cluster", is_healthy)
