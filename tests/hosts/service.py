"""Tests of the units and of the package's scripts."""

import os
import re
from pathlib import Path

from machines import PACKAGE, SSH, Machine, MachinesTest
from testbed import ROOT, run, wait_for

APT = "DEBIAN_FRONTEND=noninteractive apt-get --yes"


def drop_in_of_manual() -> str:
    found = re.search(r"^### A directory.*?^```ini\n(.*?)^```", (ROOT / "docs/reference/backups.md").read_text(), re.MULTILINE | re.DOTALL)
    assert found
    return found[1]


def upload(machine: Machine, package: Path) -> str:
    """Returns the path of the copy."""
    with package.open("rb") as file:
        run(*SSH, machine.name, "cat >/var/tmp/quorate.deb", stdin=file)
    return "/var/tmp/quorate.deb"


def wait_until_leading(machine: Machine) -> None:
    wait_for("a leader", lambda: re.fullmatch(r"node 1, leader in term \d+", machine.unit("StatusText")))


class Service(MachinesTest):
    def installed(self) -> Machine:
        """Returns a host with a cluster of one node, as the message of the package describes it."""
        (machine,) = self.boot(1)
        message = machine.run(f"{APT} install {upload(machine, PACKAGE)}")
        machine.run("\n".join(re.findall(r"^  ((?:systemctl|quorate) .*)$", message, re.MULTILINE)))
        wait_until_leading(machine)
        return machine

    def with_backups(self) -> Machine:
        machine = self.installed()
        machine.run("groupadd backups; install --directory --group=backups --mode=2770 /mnt/backups/quorate")
        for unit in ("quorate", "quorate-rehearsal"):
            folder = f"/etc/systemd/system/{unit}.service.d"
            machine.run(f"mkdir {folder}; cat >{folder}/override.conf", text=drop_in_of_manual())
        machine.run("cat >>/etc/quorate/quorate.toml", text='backup_target = "/mnt/backups/quorate"\n')
        machine.run("systemctl daemon-reload; systemctl restart quorate; quorate backup now")
        return machine

    def test_root_sees_the_status_and_reloads_the_certificates(self) -> None:
        machines = self.cluster(3)
        first, other = machines[0], machines[1]
        self.ask("leader", "transfer", "--to", "1")
        wait_for("the status line", lambda: "node 2, follower of node 1 in term" in other.run("systemctl status quorate"))
        wait_for("the status", lambda: other.succeeds("quorate status"))
        self.assertIn("as root", other.run("runuser -u nobody quorate status 2>&1", status=2))
        self.assertFalse(other.succeeds("quorate kv put a 1"))

        process = other.unit("MainPID")
        other.run("systemctl reload quorate")
        wait_for("the line", lambda: "SIGHUP: read the certificates again" in other.journal())
        self.assertEqual(other.unit("MainPID"), process)

        # The other nodes still answer the command on this host.
        other.run("systemctl stop quorate")
        self.assertIn("n2 is unreachable", other.run("quorate status 2>&1", status=9))
        wait_for("a warning", lambda: "node 2 does not answer" in first.journal("--priority warning"))
        self.assertNotIn("INFO", first.journal("--priority warning"))

    def test_the_watchdog_restarts_a_frozen_node(self) -> None:
        machine = self.installed()
        self.assertEqual([machine.unit("WatchdogUSec"), machine.unit("OOMScoreAdjust")], ["1min", "-900"])
        sooner = "[Service]\nWatchdogSec=5s\nRestartSec=0\n"
        machine.run("mkdir /etc/systemd/system/quorate.service.d; cat >/etc/systemd/system/quorate.service.d/sooner.conf", text=sooner)
        machine.run("systemctl daemon-reload; systemctl restart quorate")
        frozen = machine.unit("MainPID")
        machine.run(f"kill -STOP {frozen}")
        wait_for("a new process", lambda: machine.unit("MainPID") not in (frozen, "0"))
        wait_until_leading(machine)
        self.assertIn("Watchdog timeout", machine.journal())

    def test_a_node_starts_while_its_backup_directory_hangs(self) -> None:
        machine = self.with_backups()
        self.assertNotIn("remote-fs.target", machine.unit("After"))
        # Nobody answers the requests of this file system.
        with Path("/dev/fuse").open("r+b", buffering=0) as fuse:
            options = f"fd={fuse.fileno()},rootmode=40000,user_id=0,group_id=0,allow_other"
            mount = ["mount", "--internal-only", "--types", "fuse", "--options", options, "silent", "/mnt/backups"]
            run("nsenter", "--target", machine.init_pid(), "--mount", "--pid", *mount, pass_fds=[fuse.fileno()])
            machine.run("timeout 80 systemctl restart quorate; quorate kv put a 1")

    def test_the_timer_rehearses_a_restore_and_its_service_fails_on_damage(self) -> None:
        machine = self.with_backups()
        self.assertEqual(machine.unit("UnitFileState", "quorate-rehearsal.timer"), "disabled")
        machine.run("systemctl enable --now quorate-rehearsal.timer")
        self.assertIn("quorate-rehearsal.service", machine.run("systemctl list-timers"))
        machine.run("systemctl start quorate-rehearsal")
        machine.run("systemctl stop quorate")
        for file in self.shared.glob("quorate/*/state/**/*"):
            if file.is_file():
                os.truncate(file, 1)
        machine.run("systemctl start quorate-rehearsal", status=1)
        wait_for("the reason", lambda: "damaged" in machine.run("journalctl --unit quorate-rehearsal --priority err"))

    def other_release(self, name: str, change: str) -> Path:
        """Returns the package with another version. `change` is a shell command that runs in the folder with its files."""
        folder = self.folder / name
        run("dpkg-deb", "--raw-extract", PACKAGE, folder)
        run("sh", "-ec", f"sed --in-place 's/^Version: .*/&+{name}/' DEBIAN/control; {change}", cwd=folder)
        run("dpkg-deb", "-Znone", "--build", folder)
        return folder.with_suffix(".deb")

    def test_settings_that_were_a_conffile_survive_the_upgrade(self) -> None:
        (machine,) = self.boot(1)
        file = "etc/quorate/quorate.toml"
        earlier = self.other_release("a", f"mkdir etc/quorate; echo '# long' >{file}; echo /{file} >>DEBIAN/conffiles")
        machine.run(f"{APT} install {upload(machine, earlier)}; echo '# mine' >/etc/quorate/quorate.toml")
        machine.run(f"{APT} install {upload(machine, self.other_release('b', 'true'))}")
        self.assertEqual(machine.run("cat /etc/quorate/quorate.toml"), "# mine")

    def test_an_upgrade_asks_nothing_and_a_new_installation_starts_the_node_again(self) -> None:
        machine = self.installed()
        machine.run("echo '# mine' >>/etc/quorate/quorate.toml")
        settings, process = machine.run("cat /etc/quorate/quorate.toml"), machine.unit("MainPID")
        package = upload(machine, self.other_release("later", "find -name quorate.toml -exec sed --in-place '1i # Another comment.' {} +"))
        self.assertIn("continues to run the old version", machine.run(f"{APT} install {package}"))
        self.assertEqual([machine.run("cat /etc/quorate/quorate.toml"), machine.unit("MainPID")], [settings, process])

        machine.run(f"{APT} remove quorate; {APT} install {package}")
        wait_until_leading(machine)
        self.assertEqual(machine.run("cat /etc/quorate/quorate.toml"), settings)
        self.assertIn("is not running", machine.run(f"systemctl stop quorate; dpkg --install {package}"))

    def test_a_purge_deletes_the_secrets_that_can_be_issued_again_and_names_the_rest(self) -> None:
        (machine,) = self.cluster(1)
        machine.run("cd /etc/quorate; quorate backup new-key backup.key; touch backup.env notes")
        message = machine.run(f"{APT} purge quorate")
        self.assertEqual(machine.run("ls --almost-all /etc/quorate").split(), ["backup.key", "notes"])
        for kept in ("/etc/quorate/backup.key", "/etc/quorate/notes", "/var/lib/quorate"):
            self.assertIn(kept, message)

    def test_the_package_refuses_an_old_processor(self) -> None:
        (machine,) = self.boot(1)
        machine.run("cat >/run/cpuinfo; mount --bind /run/cpuinfo /proc/cpuinfo", text="flags\t\t: fpu sse sse2 pni cx16\n")
        self.assertIn("needs a processor with SSE 4.2", machine.run(f"dpkg --install {upload(machine, PACKAGE)} 2>&1", status=1))
        self.assertFalse(machine.succeeds("test -e /usr/bin/quorate"))
