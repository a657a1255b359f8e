"""Tests of scripts/bootstrap.sh, and of the same steps by hand."""

import itertools
import json
import re
import shlex
import signal
import ssl
import subprocess
import threading
import tomllib

import hosts
import proxies
from machines import PACKAGE, SSH, Machine, MachinesTest
from testbed import BINARY, PATIENCE, run, send, wait_for

# The group of the backups has this id on all hosts.
BACKUPS_GROUP = 2000
BACKUPS = 'backup_target = "/mnt/backups/quorate"'


def block(language: str, part: str) -> str:
    """Returns the example of docs/deployment.md that has this part, with the names of the hosts of the tests."""
    (found,) = (text for text in proxies.blocks("deployment.md", language) if part in text)
    return re.sub(r"(node\d)\.example", r"\1.test", found)


def files_of(machine: Machine) -> str:
    """Returns the checksums of all that the script may change on a host, and the process of its node."""
    places = "/etc/quorate /etc/systemd/system /run/systemd/system /usr/bin/quorate /var/lib/dpkg/status /var/cache/quorate-bootstrap"
    return machine.run(f"find {places} -type f -exec cksum {{}} + 2>/dev/null | sort") + machine.unit("MainPID")


class Shop(threading.Thread):
    """Posts one transfer after the other with a limited token, until one fails or `finish` is called."""

    def __init__(self, test: MachinesTest) -> None:
        super().__init__(daemon=True)
        self.test, self.token, self.paid, self.is_finished = test, test.folder / "shop.token", 0, threading.Event()
        self.failure: AssertionError | None = None
        test.ask("ledger", "create", "usd", "--asset", "USD", "--scale", "2")
        for account in ("bank", "shop:1", "shop:2"):
            test.ask("account", "create", account, "--ledger", "usd")
        self.token.write_text(test.ask("token", "create", "shop", "--scope", "ledger:write:shop:"))
        test.addCleanup(self.is_finished.set)

    def pay(self, name: str, credit: str = "shop:2", status: int = 0) -> str:
        transfer = ["transfer", "send", "--id", name, "--debit", "shop:1", "--credit", credit, "--amount", "0.01"]
        return str(run(*self.test.client_options(), "--token-file", self.token, "--timeout", f"{PATIENCE}s", *transfer, status=status).stderr)

    def run(self) -> None:
        try:
            while not self.is_finished.wait(0.3):
                self.pay(f"pay-{self.paid}")
                self.paid += 1
        except AssertionError as failure:
            self.failure = failure

    def expect_payments(self) -> None:
        before = self.paid
        wait_for("further payments", lambda: self.paid > before + 1 or self.failure)
        assert not self.failure, self.failure

    def finish(self) -> None:
        self.expect_payments()
        self.is_finished.set()
        self.join()
        assert not self.failure, self.failure

    def expect_balance(self) -> None:
        balance = json.loads(self.test.ask("account", "show", "shop:2", "--output", "json"))["balance"]
        self.test.assertEqual(int(balance["credits_posted"]), self.paid)


class Lifetime(MachinesTest):
    def test_a_cluster_of_the_manual_is_changed_while_it_serves_and_is_restored_after_its_loss(self) -> None:
        first, second, third, fourth = self.boot(4)
        for machine in self.machines:
            self.give_own_user_id(machine)
        self.bootstrap(*shlex.split(block("sh", "scripts/bootstrap.sh"))[1:])
        self.assertEqual(self.voters(), [1, 2, 3])
        for node, machine in enumerate((first, second, third), 1):
            self.assertEqual(machine.run("cd /etc/quorate/tls; echo *"), "ca.pem node.key node.pem")
            self.assertEqual(machine.run("cat /etc/quorate/tls/node.key"), (self.dir / f"certs/node-{node}.key").read_text().strip())
        shop = Shop(self)
        self.assertIn('ledger:write for "bank"', shop.pay("foreign", credit="bank", status=8))
        shop.start()

        self.renew_certificate(first)
        self.add_backups()
        shop.expect_payments()

        self.bootstrap("--replace", second.name, fourth.name)
        self.assertEqual(self.voters(), [1, 3, 4])
        self.expect_retired(second)
        self.ask("leader", "transfer", "--to", "4")
        self.ask("backup", "now")
        self.expect_proxies_to_reach(first, third, fourth)

        # The third host loses its disk.
        self.give_new_disk(third)
        self.bootstrap("--replace", third.name, third.name)
        self.assertEqual(self.voters(), [1, 4, 5])
        self.assertIn('join = "1=node1.test,4=node4.test,5=node3.test"', first.run("cat /etc/quorate/quorate.toml"))
        shop.finish()

        self.ask("backup", "now")
        for machine in (first, third, fourth):
            machine.power_off(signal.SIGKILL)
        for machine in (first, third):
            self.give_new_disk(machine)
        fourth.reboot()
        self.assertIn("still has data", self.bootstrap("--restore", status=1))
        self.assertFalse(first.succeeds("test -e /usr/bin/quorate"))
        self.give_new_disk(fourth)
        self.bootstrap("--restore")
        self.assertEqual(self.voters(), [1, 4, 5])
        shop.pay("pay-0")
        shop.expect_balance()
        self.ask("backup", "now")

    def give_own_user_id(self, machine: Machine) -> None:
        """Only the common group of the manual then lets a host use the backups of another one, or those of its own last disk."""
        self.user_id = getattr(self, "user_id", 500) + 1
        machine.run(f"groupadd --gid {BACKUPS_GROUP} backups; useradd --system --user-group --uid {self.user_id} quorate")

    def give_new_disk(self, machine: Machine) -> None:
        machine.reinstall()
        self.give_own_user_id(machine)

    def renew_certificate(self, machine: Machine) -> None:
        """The running node first gets a certificate that its operator has issued without the common name. That one then nears its end."""

        def served() -> str:
            return ssl.get_server_certificate((machine.name, 7001))

        for days, kept in [(40, "other.test"), (20, "last.test")]:
            before = served()
            run(BINARY, "certs", "--dir", self.dir / "certs", "--days", days, f"1={machine.name},{kept}" + ",quorate.example" * (days == 20))
            self.bootstrap(machine.name)
            wait_for("the new certificate", lambda before=before: served() != before)
            shown = run("openssl", "x509", "-noout", "-ext", "subjectAltName", "-checkend", 300 * 24 * 3600, input=served()).stdout
            self.assertIn(kept, shown)
            self.assertIn(proxies.CLUSTER_NAME, shown)

    def add_backups(self) -> None:
        run("install", "--directory", f"--group={BACKUPS_GROUP}", "--mode=2770", self.shared / "quorate")
        run(BINARY, "backup", "new-key", self.dir / "backup.key")
        (self.dir / "backup.env").write_text("AWS_ACCESS_KEY_ID=example\nAWS_SECRET_ACCESS_KEY=example\n")
        (self.dir / "service.conf").write_text("[Service]\nSupplementaryGroups=backups\nRestrictSUIDSGID=no\n")
        self.add_settings(block("toml", "backup_target"))
        leader = self.leader()
        order = re.findall(r"^node \d+ on (\S+)$", self.bootstrap("--upgrade"), re.MULTILINE)
        self.assertEqual(len(order), 3)
        self.assertEqual(order[-1], leader.name)
        self.ask("backup", "now")

    def expect_retired(self, machine: Machine) -> None:
        machine.reboot()
        self.assertEqual([machine.unit("UnitFileState"), machine.unit("ActiveState")], ["disabled", "inactive"])
        secret_lines = {"certs/node-2.key": 1, "backup.key": -1, "backup.env": 1}
        secrets = [(self.dir / name).read_text().splitlines()[line] for name, line in secret_lines.items()]
        # Only the changes of the host are searched, not its whole Debian.
        run("grep", "--recursive", "--fixed-strings", *(f"--regexp={secret}" for secret in secrets), machine.folder / "changes", status=1)

    def expect_proxies_to_reach(self, *machines: Machine) -> None:
        for kind in proxies.KINDS:
            # A proxy would hide a node whose certificate it refuses, if it had others.
            for machine in (machines[0], machines[-1]):
                with proxies.Proxy(kind, self.folder / f"{kind}-{machine.name}", [f"{machine.name}:7001"] * 3, self.dir / "certs/ca.pem") as proxy:
                    proxy.wait_until_ready()
                    self.assertEqual(send(proxy.url, "GET", "/v1/ledgers", ca=proxy.ca)[0], 401)


class Mistakes(MachinesTest):
    def expect_refusal(self, reason: str, *arguments: str) -> None:
        """The command must change no host, and not the list of hosts."""

        def state() -> list[str]:
            listed = self.dir / "hosts"
            return [listed.read_text() if listed.exists() else "", *(files_of(machine) for machine in self.machines if machine.is_on())]

        before = state()
        self.assertIn(reason, self.bootstrap(*arguments, status=1))
        self.assertEqual(state(), before)

    def test_no_file_with_which_a_node_could_not_start_reaches_a_host(self) -> None:
        (machine,) = self.cluster(1)
        good = (self.dir / "quorate.toml").read_text()
        run(BINARY, "backup", "new-key", self.folder / "other.key")
        machine.run("quorate backup new-key /etc/quorate/backup.key")
        mistakes = [
            ("quorate.toml", good + 'backup_keep = "two weeks"', "backup_keep"),
            ("quorate.toml", good + "node_id = 1", "node_id"),
            ("quorate.toml", good + 'backup_target = "/mnt/x"\nbackup_key_file = "/etc/quorate/backups.key"', "cannot read /etc/quorate/backups.key"),
            ("quorate.toml", good + 'etcd_listen = "10.77.9.9:2379"', "use 0.0.0.0"),
            ("quorate.toml", good + 'etcd_listen = "0.0.0.0:22"', "another program listens"),
            ("quorate.toml", good.replace("node.key", "node.pem"), "tls_key must be"),
            ("quorate.toml", good.replace("/var/lib/quorate", "/var/lib/quorat"), "the data of the node is in /var/lib/quorate"),
            ("quorate.toml", good.replace(":7001", ":7002"), "must have the port 7001"),
            ("quorate.toml", good.replace(":7101", ":7102"), "quorate node move"),
            ("backup.env", "QUORATE_BACKUP_KEEP=long", "QUORATE_BACKUP_KEEP"),
            ("backup.key", (self.folder / "other.key").read_text(), "lacks the key"),
            ("backup.key", machine.run("cat /etc/quorate/backup.key") + "0", "is not a key"),
            ("service.conf", "SupplementaryGroups=absent", "GROUP"),
            ("service.conf", "SupplementaryGroup=root", "SupplementaryGroup"),
        ]
        for (name, text, reason), arguments in zip(mistakes, itertools.cycle([machine.name, "--upgrade"]), strict=False):
            with self.subTest(reason):
                (self.dir / name).write_text(f"{text}\n")
                self.expect_refusal(reason, arguments)
            (self.dir / name).unlink()
            (self.dir / "quorate.toml").write_text(good)
        self.expect_refusal("has failed the check", "--package", self.dir / "hosts", "--upgrade")
        self.bootstrap("--upgrade")

    def test_a_wrong_host_is_found_before_the_first_one_is_changed(self) -> None:
        first, second = self.boot(2)
        second.run("mkdir /var/lib/quorate; touch /var/lib/quorate/identity")
        self.expect_refusal("has the data of another node", first.name, second.name)
        second.run("rm --recursive /var/lib/quorate; mkdir --parents /etc/quorate/tls")
        self.expect_refusal("has the keys of another node", first.name, second.name)
        second.run("rm --recursive /etc/quorate")
        first.run("groupadd backups")
        (self.dir / "service.conf").write_text("SupplementaryGroups=backups\n")
        self.expect_refusal(f"{second.name} has failed the check", first.name, second.name)
        self.bootstrap(first.name)
        self.expect_refusal(f"{second.name} has failed the check", "--add", second.name)
        second.power_off()
        self.expect_refusal(f"{second.name} has failed the check", "--replace", first.name, second.name)

    def test_an_upgrade_repairs_nodes_that_a_wrong_setting_keeps_down(self) -> None:
        # This also shows that the rig can fail: its hosts boot with the files on their disks, and their systemd obeys the unit.
        machines = self.cluster(3)
        self.ask("kv", "put", "sign", "kept")
        for machine in machines[1:]:
            machine.run("echo 'backup_keep = 2' >>/etc/quorate/quorate.toml")
        for machine in machines:
            machine.reboot()
        for machine in machines[1:]:
            wait_for("the failure of the node", lambda machine=machine: machine.unit("ActiveState") == "failed")
        self.assertEqual(machines[0].unit("ActiveState"), "active")
        self.bootstrap("--upgrade")
        self.assertEqual(self.ask("kv", "get", "sign"), "kept")


class Interruptions(MachinesTest):
    def interrupt_everywhere(self, *arguments: str) -> None:
        """Kills the script after its first change of a host, the next try after its second one, and so on until it succeeds."""
        count, ssh = self.folder / "count", self.folder / "ssh"
        ssh.write_text(f"""#!/bin/sh
            {" ".join(SSH)} "$@" || exit
            case $2 in *host.sh*check* | *'grep --quiet'* | *'systemctl show'*) exit ;; esac
            echo >>{count}
            [ "$(wc --lines <{count})" -lt "$CHANGES" ] || kill -KILL 0""")
        ssh.chmod(0o755)
        for changes in itertools.count(1):
            count.write_text("")
            command = ["env", f"CHANGES={changes}", *self.bootstrap_command("--ssh", ssh, *arguments)]
            done = subprocess.run(command, capture_output=True, text=True, start_new_session=True, timeout=5 * PATIENCE, check=False)
            if done.returncode != -signal.SIGKILL:
                self.assertEqual(done.returncode, 0, f"after {changes - 1} interruptions:\n{done.stdout}{done.stderr}")
                self.assertGreater(changes, 2)
                return

    def test_each_command_continues_after_any_interruption(self) -> None:
        first, second, third, fourth = self.boot(4)
        run("install", "--directory", "--mode=777", self.shared / "quorate")
        self.interrupt_everywhere(first.name, second.name)
        self.ask("kv", "put", "sign", "kept")
        self.interrupt_everywhere("--add", third.name)
        self.assertEqual(self.voters(), [1, 2, 3])
        self.add_settings(BACKUPS)
        self.interrupt_everywhere("--upgrade")
        self.interrupt_everywhere("--replace", "2", fourth.name)
        self.assertFalse(second.succeeds("test -e /etc/quorate/tls"))
        self.interrupt_everywhere("--replace", third.name, third.name)
        self.assertEqual(self.voters(), [1, 4, 5])
        self.ask("backup", "now")
        for machine in (first, third, fourth):
            machine.reinstall()
        self.interrupt_everywhere("--restore")
        self.assertEqual(self.voters(), [1, 4, 5])
        self.assertEqual(self.ask("kv", "get", "sign"), "kept")

    def test_a_replaced_host_that_was_down_loses_its_secrets_when_it_returns(self) -> None:
        _, second, _ = self.cluster(3)
        (fourth,) = self.boot(1)
        second.power_off(signal.SIGKILL)
        self.assertIn(f"repeat: --replace {second.name} {fourth.name}", self.bootstrap("--replace", second.name, fourth.name))
        second.reboot()
        self.bootstrap("--replace", second.name, fourth.name)
        self.assertFalse(second.succeeds("test -e /etc/quorate/tls"))
        self.assertEqual(self.voters(), [1, 3, 4])

        # Another cluster has got the host meanwhile.
        second.reinstall()
        self.bootstrap("--dir", self.folder / "other", second.name)
        before = files_of(second)
        self.assertIn("belongs to another cluster", self.bootstrap("--replace", second.name, fourth.name))
        self.assertEqual(files_of(second), before)


class Places(MachinesTest):
    def test_a_host_behind_nat_with_sudo_and_other_directories(self) -> None:
        (machine,) = self.boot(1)
        gateway = hosts.Host("public")
        gateway.run("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
        gateway.run("iptables", "--table", "nat", "--append", "PREROUTING", "--jump", "DNAT", "--to", machine.network.address)
        gateway.run("iptables", "--table", "nat", "--append", "POSTROUTING", "--jump", "MASQUERADE")
        machine.run("useradd --create-home --password '*' admin; echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin")
        machine.run("mount --mkdir --bind /mnt/backups /backups; mkdir --mode=777 /backups/quorate")
        self.dir.mkdir()
        self.add_settings(re.sub(r"(?m)^join = .*", 'join = ""', block("toml", "join")).replace("/var/lib/quorate", "/srv/ledger"))
        self.add_settings('backup_target = "/backups/quorate"')
        self.bootstrap("--ssh", " ".join([*SSH, "-l", "admin"]), gateway.name)
        self.ask("backup", "now")
        self.assertTrue(machine.succeeds("test -f /srv/ledger/identity"))
        self.assertNotIn("/backups", machine.unit("ReadWritePaths"))

    def test_a_host_without_systemd(self) -> None:
        (machine,) = self.boot(1)
        run("install", "--directory", "--mode=777", self.shared / "quorate")
        # Programs take this directory for the sign that systemd runs.
        machine.run("rm --recursive /run/systemd/system")
        self.assertIn("use --start and --stop", self.bootstrap(machine.name, status=1))
        serve = "setsid setpriv --reuid quorate --regid quorate --init-groups quorate serve --config /etc/quorate/quorate.toml"
        stop = "pid=$(cat /run/node.pid); kill $pid; while kill -0 $pid 2>/dev/null; do sleep 0.1; done"
        commands = ["--start", f"{serve} </dev/null >>/var/log/node 2>&1 & echo $! >/run/node.pid", "--stop", stop]
        self.bootstrap(*commands, machine.name)
        self.add_settings(BACKUPS)
        self.bootstrap(*commands, "--upgrade")
        self.ask("kv", "put", "sign", "kept")
        self.ask("backup", "now")
        machine.run(f"{stop}; rm --recursive /var/lib/quorate")
        self.bootstrap(*commands, "--restore")
        self.assertEqual(self.ask("kv", "get", "sign"), "kept")

    def test_the_steps_by_hand(self) -> None:
        machines = self.boot(3)
        (self.folder / "bin").mkdir()
        (self.folder / "bin/quorate").symlink_to(BINARY)

        def on_own_machine(script: str) -> None:
            run("bash", "-ec", f"PATH={self.folder}/bin:$PATH\n{script}", cwd=self.folder)

        on_own_machine(block("sh", "quorate certs --user admin"))
        settings = block("toml", "join")
        self.assertEqual(tomllib.loads(settings)["join"], ",".join(machine.name for machine in machines))
        for node, machine in enumerate(machines, 1):
            files = [PACKAGE, *(self.folder / "certs" / name for name in (f"node-{node}.pem", f"node-{node}.key", "ca.pem"))]
            run("scp", *SSH[1:], *files, f"{machine.name}:")
            machine.run("apt install --yes ./quorate_*.deb")
            machine.run(block("sh", "install -D").replace("node-1.", f"node-{node}."))
            machine.run("cat >/etc/quorate/quorate.toml; systemctl enable --now quorate", text=settings)
        on_own_machine(block("sh", "QUORATE_CERT=").replace("quorate status", "until quorate status; do sleep 1; done"))
