"""All three hosts are lost, and the commands of the manual bring the cluster back.

The nodes are local processes, so the tests do the work of systemctl and kubectl. tests/hosts/bootstrap.py has hosts with systemd.
"""

import json
import re
import shlex
import shutil
import subprocess

from harness import NODES, Case, Directory
from testbed import BINARY, ELECTIONS, ROOT, spare_port, wait_for


def commands_of_manual(word):
    """Returns the commands of the example that has `word`."""
    section = (ROOT / "docs/backups.md").read_text().split("## All disks are lost")[1].split("\n## ")[0]
    (example,) = (block for block in re.findall(r"```sh\n(.*?)```", section, re.DOTALL) if word in block)
    commands = [shlex.split(line, comments=True) for line in example.splitlines()]
    assert 0 < len(commands) <= 3
    return commands


class WholeCluster(Case):
    def setUp(self):
        super().setUp()
        self.target, self.processes, ports = Directory(self), {}, {node: spare_port() for node in NODES}
        self.key = self.quorate("backup", "new-key", "backup.key")["key_id"]
        self.run_command(BINARY, "certs", *(f"{node}=127.0.0.1" for node in NODES))
        self.run_command(BINARY, "certs", "--user", "admin")
        common = {"backup_target": self.target.location, "backup_key_file": "backup.key", "backup_log_every": "200ms", "tls_ca": "certs/ca.pem"}
        common["join"] = ",".join(f"{node}=127.0.0.1:{port}" for node, port in ports.items())
        self.settings = {}
        for node, port in ports.items():
            own = {"data_dir": f"node{node}", "listen": f"127.0.0.1:{port}", "peer_listen": f"127.0.0.1:{spare_port()}"}
            self.settings[node] = common | own | {"tls_cert": f"certs/node-{node}.pem", "tls_key": f"certs/node-{node}.key"}
            (self.dir / f"{node}.toml").write_text("".join(f"{name} = {json.dumps(value)}\n" for name, value in self.settings[node].items()))
        endpoints = ",".join(f"https://127.0.0.1:{port}" for port in ports.values())
        self.env |= ELECTIONS | {"QUORATE_REQUIRE_TOKENS": "true", "QUORATE_CA": "certs/ca.pem", "QUORATE_ENDPOINTS": endpoints}
        self.boot(*NODES)
        self.wait_whole()
        self.token = self.quorate("token", "create", "operator", "--scope", "admin", "--cert", "certs/user-admin.pem")["secret"]
        self.run_command(BINARY, "kv", "put", "kept", "value", "--timeout", "2m", QUORATE_TOKEN=self.token)
        self.wait_backed_up()

    def boot(self, *nodes):
        for node in nodes:
            self.processes[node] = self.spawn(BINARY, "serve", "--config", f"{node}.toml")

    def lose(self, *nodes):
        for node in nodes:
            self.processes[node].kill()
            self.processes[node].wait()
            shutil.rmtree(self.dir / f"node{node}")

    def page(self, node, path):
        command = ["curl", "--silent", "--cacert", "certs/ca.pem", "--cert", "certs/user-admin.pem", f"https://{self.settings[node]['listen']}{path}"]
        return subprocess.run(command, cwd=self.dir, env=self.env, capture_output=True, text=True, check=False).stdout

    def status(self):
        def of_leader():
            views = (json.loads(self.page(node, "/v1/cluster") or "{}") for node in NODES)
            return next((view for view in views if view.get("role") == "leader"), None)

        return wait_for("a leader", of_leader)

    def wait_whole(self):
        wait_for("three voters", lambda: [member["id"] for member in self.status()["members"] if member["role"] == "voter"] == list(NODES))
        self.wait_backed_up()

    def assert_restored(self):
        self.wait_whole()
        self.assertEqual([self.status()["epoch"], self.status()["backup"]["key_id"]], [2, self.key])
        self.assertEqual(self.run_command(BINARY, "kv", "get", "kept", "--timeout", "2m", QUORATE_TOKEN=self.token).stdout.strip(), "value")
        self.run_command(BINARY, "kv", "get", "kept", status=8)

    def test_hosts_start_in_the_worst_order(self):
        self.lose(1, 2)
        self.assertIn("still belongs to a cluster", self.run_command(BINARY, "restore", "--config", "1.toml", status=1).stderr)
        self.lose(3)
        self.assertIn("run this command on", self.run_command(BINARY, "restore", "--config", "2.toml", status=1).stderr)
        for command in commands_of_manual("systemctl"):
            match command:
                case ["quorate", *arguments]:
                    self.run_command(BINARY, *(word.replace("/etc/quorate/quorate.toml", "1.toml") for word in arguments))
                case ["systemctl", "restart", "quorate"]:
                    self.boot(3, 1)
                    wait_for("the wait of node 3", lambda: "to join first" in self.page(3, "/v1/cluster"))
                    self.boot(2)
                case _:
                    self.fail(command)
        self.assert_restored()

    def test_empty_pods_wait_for_their_target_and_their_restore(self):
        self.lose(*NODES)
        self.target.disappear()
        for command in commands_of_manual("kubectl"):
            match command:
                case ["kubectl", "apply", "--filename", "scripts/package/kubernetes.yaml"]:
                    self.boot(*NODES)
                    wait_for("the wait for the target", lambda: "waits for its backup target" in self.page(2, "/v1/cluster"))
                    self.target.appear()
                    wait_for("the wait for a restore", lambda: "quorate restore" in self.page(1, "/readyz"))
                case ["kubectl", "exec", "quorate-0", "--", "quorate", *arguments]:
                    self.run_command(BINARY, *arguments, **{f"QUORATE_{name.upper()}": value for name, value in self.settings[1].items()})
                case _:
                    self.fail(command)
        self.assert_restored()
