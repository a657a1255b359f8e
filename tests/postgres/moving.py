"""The guide "Move from PostgreSQL": `moving.py POSTGRES-FOLDER`. tests/postgres/moving.sh runs it."""

import json
import os
import re
import sys
import tempfile
import unittest
from pathlib import Path

import server
import testbed

WORK = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="quorate-moving.")))
ENV = os.environ | server.environment(sys.argv[1], WORK)


class Guide(unittest.TestCase):
    def test_the_books_move_in_and_back(self):
        server.start(WORK, ENV)
        printed = testbed.run(testbed.ROOT / "tests/install/manual.sh", "docs/from-postgresql.md", env=ENV)
        for line in (printed.stdout + printed.stderr).splitlines():
            if line.startswith("skipped: "):
                self.skipTest(line.removeprefix("skipped: "))
        # The refund that only Quorate had has come back, with its share of the fee.
        rows = testbed.run("psql", "-XAt", "-c", "select payment, cents, fee_cents from refunds order by id", env=ENV)
        self.assertEqual(rows.stdout.split(), ["p1|1500|50", "p1|3000|100"])

        (WORK / "back").mkdir()
        notes = {"metadata": {"note": "gift\0", "path": "c:\\u0000", "both": "\\\0"}}
        hold = {"id": "p9", "kind": "hold", "debit_account": "ann", "credit_account": "shop", "amount": "5.00"}
        (WORK / "back/transfers.jsonl").write_text(json.dumps(hold | notes) + "\n")
        (WORK / "back/accounts.jsonl").write_text(json.dumps({"id": "new", "debits_must_not_exceed_credits": True, "balance": "0"} | notes) + "\n")
        way_back = (testbed.ROOT / "docs/from-postgresql.md").read_text().partition("## The way back")[2]
        testbed.run("bash", "-c", re.search(r"(?ms)^psql .*?^SQL$", way_back)[0], env=ENV, cwd=WORK)
        self.assertEqual(testbed.run("psql", "-XAtc", "select cents from payments where id = 'p9'", env=ENV).stdout, "500\n")


if __name__ == "__main__":
    testbed.main([])
