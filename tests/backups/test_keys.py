"""Encryption, and what a cluster remembers about its backups."""

import fcntl
import json
import shutil

from harness import Case, Directory, Load, get
from testbed import BINARY, Node, request, wait_for

PLANTED = ["planted-id", "planted-key", "planted-metadata", "planted-value"]


def revealed(*paths):
    """Returns the planted texts in the names and the contents of these files."""
    contents = [bytes(path) + path.read_bytes() for path in paths if path.is_file()]
    return [text for text in PLANTED if any(text.encode() in content for content in contents)]


class Encrypted(Case):
    def plant(self, number):
        transfer = {"id": f"planted-id{number}", "debit_account": "bank", "credit_account": "shop", "amount": "0.01"}
        wait_for("a transfer", lambda: request(self.url, "POST", "/v1/transfers", transfer | {"metadata": {"note": "planted-metadata"}}))
        return self.quorate("kv", "put", "planted-key", f"planted-value{number}")["index"]

    def test_a_rotation_under_load_outlasts_its_leader(self):
        old = self.new_key()
        shutil.copy(self.keys, self.dir / "old.key")
        self.start(Directory(self), "--backup-log-every 200ms --cut-every 1s", needs_elections=True)
        load = Load(self)
        moments = [self.plant(0)]
        self.quorate("history", "set", "--age", "1s")
        wait_for("a period file", lambda: get(self.cluster.url(self.leader()), "/v1/periods")["periods"])
        self.quorate("history", "set", "--age", "1h")
        self.assertGreater(int(self.quorate("backup", "now")["full_index"]), int(moments[0]))

        # Without the target, the leader records the new key, but cannot finish the rotation.
        self.target.disappear()
        new = self.new_key()
        wait_for("the new key", lambda: self.status()["backup"]["key_id"] == new)
        moments.append(self.plant(1))
        self.cluster.do("kill", leader := self.leader())
        self.target.appear()
        self.cluster.do("restart", leader)
        wait_for("the full backup of the rotation", lambda: int(self.status()["backup"]["full_index"] or 0) > int(moments[1]))
        moments.append(self.plant(2))
        load.stop()
        self.wait_backed_up()
        self.wait_for_output(f"encrypted with the key {new}", "status")
        self.cluster.do("down")

        self.assertEqual(revealed(*self.cluster.folder.glob("node1/**/*")), PLANTED)
        self.assertEqual(revealed(*self.target.folder.rglob("*")), [])
        for number, index in enumerate(moments):
            url = self.restored.start(data=self.restore("--at-index", index)[0]).wait_for("/readyz").url
            self.assertEqual(request(url, "GET", "/v1/kv/planted-key").decode(), f"planted-value{number}")
            self.restored.kill()
        self.assertGreaterEqual(int(self.quorate("backup", "verify", self.target.location)["summary"]["transfers"]), len(load.times) * load.BATCH)
        (self.dir / "new.key").write_text(self.keys.read_text().splitlines()[-1])
        self.assertEqual(json.loads(self.restore("--backup-key-file", "new.key")[1].stdout)["backup"]["missing_periods"], [])
        self.assertIn(new, self.restore("--backup-key-file", "old.key", status=1)[1].stderr)
        unused = self.new_key()
        rows = self.quorate("backup", "keys", self.target.location)["data"]
        self.assertEqual([(row["key_id"], row["needed"]) for row in rows], [(old, True), (new, True), (unused, False)])
        self.assertIn(old, self.run_command(BINARY, "backup", "keys", self.target.location, "--backup-key-file", "new.key", status=1).stderr)

    def test_a_saved_backup_needs_its_key(self):
        self.env["QUORATE_ENDPOINTS"] = self.enterContext(Node()).start().form().url
        self.quorate("kv", "put", "key", "planted-value")
        self.quorate("backup", "save", "plain")
        key = self.new_key()
        self.quorate("backup", "save", "encrypted")
        self.assertEqual([revealed(self.dir / name) for name in ("plain", "encrypted")], [["planted-value"], []])
        (self.dir / "longer").write_bytes((self.dir / "encrypted").read_bytes() + b"\0")
        restore = ["restore", "--data-dir", "restored", "--member", self.restored.member]
        for command in (["backup", "verify"], restore):
            self.assertIn("not encrypted", self.run_command(BINARY, *command, "plain", status=1).stderr)
            self.assertIn("authentication", self.run_command(BINARY, *command, "longer", status=1).stderr)
            self.quorate(*command, "encrypted")
        self.assertEqual(request(self.serve(self.dir / "restored"), "GET", "/v1/kv/key"), b"planted-value")
        self.quorate("backup", "inspect", "plain", "--allow-plain")
        del self.env["QUORATE_BACKUP_KEY_FILE"]
        self.assertIn(key, self.run_command(BINARY, "backup", "inspect", "encrypted", status=1).stderr)


class Policy(Case):
    def setUp(self):
        super().setUp()
        self.target, self.node = Directory(self), self.enterContext(Node()).start().form()
        self.env["QUORATE_ENDPOINTS"] = self.node.url
        self.quorate("upgrade", "finish")
        self.flags = ["--backup-target", self.target.location, "--backup-log-every", "100ms"]

    def status(self):
        return get(self.node.url, "/v1/cluster")

    def stop(self):
        self.node.process.terminate()
        self.node.process.wait()

    def restart(self, *flags):
        self.stop()
        self.node.start(*flags).wait_for("/readyz")

    def wait_for_warning(self, text):
        self.wait_for_output(text, "status")
        self.assertIn(b"\nquorate_backup_failing 1", request(self.node.url, "GET", "/metrics"))

    def test_a_lost_target_is_reported_until_the_cluster_forgets_it(self):
        self.assertIn("no_backups", self.run_command(BINARY, "backup", "now", status=4).stderr)
        self.restart(*self.flags)
        self.wait_backed_up()
        self.restart()
        self.wait_for_warning("has had backups")
        self.assertEqual(self.wait_for_output("not complete yet", "backup", "now", "--timeout", "2s"), 10)
        self.quorate("backup", "forget")
        wait_for("the end of the warning", lambda: not self.status().get("backup"))

    def test_a_bad_key_file_stops_only_the_backups(self):
        self.new_key()
        self.restart(*self.flags, "--backup-key-file", self.keys)
        self.wait_backed_up()
        good = self.keys.read_text()
        self.keys.write_text(good + "half a line\n")
        self.restart(*self.flags, "--backup-key-file", self.keys)
        self.env.pop("QUORATE_BACKUP_KEY_FILE")
        self.quorate("kv", "put", "planted-key", "planted-value")
        self.wait_for_warning("line 3 is not a key")
        self.keys.write_text(good)
        self.wait_backed_up()
        self.assertEqual(revealed(*self.target.folder.rglob("*")), [])
        self.assertIn("add --backup-key-file", self.run_command(BINARY, "backup", "save", "plain", status=2).stderr)
        self.assertFalse((self.dir / "plain").exists())
        # The cluster remembers its key, so a node without the file sends nothing.
        self.restart()
        refused = self.run_command(BINARY, "backup", "save", "saved", "--backup-key-file", self.keys, status=4)
        self.assertIn("backup_key_missing", refused.stderr)

    def test_no_key_is_called_unneeded_while_a_backup_is_missing(self):
        self.new_key()
        self.restart(*self.flags, "--backup-key-file", self.keys)
        self.wait_backed_up()
        self.stop()
        unused = self.new_key()
        for manifest in self.target.folder.glob("*/full/*"):
            manifest.unlink()
        refusal = self.run_command(BINARY, "backup", "keys", self.target.location, status=1)
        self.assertIn("keep all", refusal.stderr)
        self.assertNotIn(unused, refusal.stdout)

    def test_a_leader_without_the_key_uploads_nothing_and_a_plain_head_is_refused(self):
        self.restart(*self.flags)
        self.wait_backed_up()
        before = self.status()["backup"]["restorable_index"]
        plain = (head := next(self.target.folder.glob("*/head"))).read_bytes()
        key = self.new_key()
        self.restart(*self.flags, "--backup-key-file", self.keys)
        self.wait_backed_up()
        for _ in range(2):
            self.quorate("backup", "new-key", "foreign.key")
        for flags in ([], ["--backup-key-file", self.dir / "foreign.key"]):
            self.restart(*self.flags, *flags)
            self.quorate("kv", "put", "planted-key", "planted-value")
            self.wait_for_warning(f"with the key {key}")
        self.restart(*self.flags, "--backup-key-file", self.keys)
        self.wait_backed_up()
        self.stop()
        self.assertEqual(revealed(*self.target.folder.rglob("*")), [])
        self.assertEqual(self.quorate("backup", "verify", self.target.location, "--allow-plain")["summary"]["keys"], "1")
        self.assertIn("--allow-plain", self.restore("--at-index", before, status=1)[1].stderr)
        self.restore("--at-index", before, "--allow-plain")
        self.restore()
        head.write_bytes(plain)
        self.assertRegex(self.restore(status=1)[1].stderr, "head cannot be used: it is not encrypted")

    def test_a_start_waits_until_the_data_directory_is_released(self):
        self.stop()
        with (self.node.folder / "data/lock").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.node.start()
            wait_for("the wait", lambda: "data; waiting" in self.node.log.read_text() or not self.node.is_alive())
        self.node.wait_for("/readyz")

    def test_init_warns_of_the_backups_of_another_cluster(self):
        self.restart(*self.flags)
        self.wait_backed_up()
        other = self.restored.start(*self.flags)
        wait_for("its look at the target", lambda: get(other.url, "/v1/cluster")["backup"]["earlier_clusters"])
        self.assertIn(self.status()["cluster_id"], self.run_command(BINARY, "init", "--endpoint", other.url, "--member", other.member).stderr)
        wait_for("its own backups", lambda: not get(other.url, "/v1/cluster")["backup"]["warning"])
