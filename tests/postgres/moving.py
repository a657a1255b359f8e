"""The guide "Move from PostgreSQL": `moving.py POSTGRES-FOLDER`. tests/postgres/moving.sh runs it."""

import os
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


if __name__ == "__main__":
    testbed.main([])
