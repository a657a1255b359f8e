"""What a restore from a target does with the tokens that were revoked, rotated or created after its moment."""

import json
import subprocess
from pathlib import Path

from harness import Case, Directory
from testbed import BINARY, Node, wait_for


class Tokens(Case):
    def setUp(self) -> None:
        super().setUp()
        self.target = Directory(self)
        self.flags = ("--backup-target", self.target.location, "--backup-log-every", "200ms")
        self.node = self.enterContext(Node()).start(*self.flags, env=self.env).form()
        self.env["QUORATE_ENDPOINTS"] = self.node.url
        self.quorate("backup", "now")
        self.before_tokens = self.moment()
        self.operator = self.env["QUORATE_TOKEN"] = self.create("operator", "admin")

    def create(self, name: str, scope: str = "keys:write") -> str:
        return self.quorate("token", "create", name, "--scope", scope)["secret"]

    def moment(self) -> str:
        """Writes a key, and returns its log index once the target has it."""
        index = self.quorate("kv", "put", "key", "value")["index"]
        wait_for("the backup", lambda: int(self.quorate("backup", "list", self.target.location)["data"][-1]["to_index"]) >= int(index))
        return index

    def switch_to(self, *flags: str, node_flags: tuple[str, ...] = ()) -> dict:
        """Restores the target, and lets the commands ask the result. Returns the report of the restore."""
        self.node.kill()
        folder, done = self.restore(*flags)
        self.node = self.restored.start(*node_flags, data=folder, env=self.env).wait_for("/readyz")
        self.env["QUORATE_ENDPOINTS"] = self.node.url
        return json.loads(done.stdout)

    def valid(self, **secrets: str) -> list[str]:
        """Returns the names of the secrets with which a key can be written."""

        def works(secret: str) -> bool:
            env = self.env | {"QUORATE_TOKEN": secret}
            done = subprocess.run([BINARY, "kv", "put", "key", "new"], env=env, capture_output=True, text=True, check=False)
            self.assertTrue(done.returncode == 0 or "unauthenticated" in done.stderr, done.stderr)
            return done.returncode == 0

        return [name for name, secret in secrets.items() if works(secret)]

    def test_later_revocations_and_rotations_stay_in_effect(self) -> None:
        secrets = {name: self.create(name) for name in ("kept", "revoked", "rotated", "reused")}
        moment = self.moment()
        for name in ("revoked", "reused"):
            self.quorate("token", "revoke", name)
        secrets |= {"new_secret": self.quorate("token", "rotate", "rotated")["secret"], "later": self.create("later")}
        secrets["same_name"] = self.create("reused", "admin")
        self.moment()
        report = self.switch_to("--at-index", moment)
        self.assertEqual(self.valid(operator=self.operator, **secrets), ["operator", "kept", "new_secret"])
        self.assertEqual([report["revoked_tokens"], report.get("admin_token_file")], [["reused", "revoked"], None])
        self.switch_to("--at-index", moment, "--tokens", "keep")
        self.assertEqual(self.valid(**secrets), ["kept", "revoked", "rotated", "reused"])

    def test_a_cluster_that_would_lose_its_last_admin_gets_a_new_one(self) -> None:
        moment = self.moment()
        successor = self.env["QUORATE_TOKEN"] = self.create("successor", "admin")
        self.quorate("token", "revoke", "operator")
        self.moment()
        for index in (moment, self.before_tokens):
            new = Path(self.switch_to("--at-index", index)["admin_token_file"]).read_text().strip()
            self.assertEqual(self.valid(operator=self.operator, successor=successor, new=new, none=""), ["new"])

    def test_a_hole_in_the_later_log_demands_a_choice(self) -> None:
        leaked = self.create("leaked")
        moment = self.moment()
        earlier = set(self.target.folder.glob("*/log/*"))
        self.quorate("token", "revoke", "leaked")
        self.moment()
        with_revocation = set(self.target.folder.glob("*/log/*")) - earlier
        self.moment()
        self.node.kill()
        for segment in with_revocation:
            segment.write_bytes(b"damaged")
        folder, refusal = self.restore("--at-index", moment, status=2)
        self.assertRegex(refusal.stderr, "interrupted after log index .*--tokens revoke")
        self.assertEqual(list(folder.iterdir()), [])
        self.assertEqual(self.switch_to("--at-index", moment, "--tokens", "revoke")["revoked_tokens"], ["leaked", "operator"])
        self.assertEqual(self.valid(leaked=leaked), [])

    def test_a_cluster_that_a_later_one_has_continued_demands_a_choice(self) -> None:
        self.moment()
        report = self.switch_to(node_flags=self.flags)
        self.quorate("backup", "now")
        self.assertIn("later cluster", self.restore("--cluster", report["backup"]["cluster_id"], status=2)[1].stderr)
        self.restore("--cluster", report["cluster_id"])
