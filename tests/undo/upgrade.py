"""Tests `quorate undo` in each stage of an upgrade from cluster version 5. tests/undo/undo.sh runs it."""

import os

import testbed
from check import Books, start, step


class Upgrade(Books):
    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(testbed.Node())
        cls.urls, cls.admin = start(cls.node, os.environ["OLD_BINARY"])

    def refundable_after_undo(self):
        paid = self.good(self.with_fee())
        before = self.balances()
        self.wrong(step("refund", paid, 50))
        self.good(step("refund", self.wrong(self.with_fee())))
        self.assert_undoes(before)
        return self.each("refundable", paid)

    def test_a_wrong_refund_is_undone_in_the_form_that_the_cluster_knows(self):
        self.assertEqual(self.refundable_after_undo(), ["50", "5"])
        self.node.kill()
        self.node.start("--require-tokens").wait_for("/readyz")
        self.assertEqual(self.refundable_after_undo(), ["50", "5"])
        testbed.run(testbed.BINARY, "upgrade", "finish", "--timeout", f"{testbed.PATIENCE}s", env=self.environment())
        self.assertEqual(self.refundable_after_undo(), ["100", "10"])


if __name__ == "__main__":
    testbed.main()
