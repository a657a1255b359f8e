"""Prints a line for each check."""

import time

from processes import FAILURES, Process


class Skipped(Exception):
    """A check does not apply to this run."""


class Report:
    def __init__(self):
        self.failed = []

    def check(self, name, function, *arguments):
        """Runs a function that fails or returns a remark. Later checks run in both cases."""
        began = time.monotonic()
        try:
            verdict, remark = "ok", function(*arguments) or ""
        except Skipped as reason:
            verdict, remark = "skipped", ""
            # scripts/test.sh recognizes this line.
            print(f"skipped: {name}: {reason}")
        except FAILURES as error:
            verdict, remark = "FAILED", error
            self.failed.append(name)
        print(f"  {name:24} {verdict:7} {time.monotonic() - began:6.1f} s  {remark}".rstrip())
        Process.require_no_crash()
