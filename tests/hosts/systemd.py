"""Runs the tests on hosts with systemd. tests/hosts/systemd.sh starts it."""

import machines
import testbed
from bootstrap import Lifetime

__all__ = ["Lifetime"]

machines.prepare()
testbed.main()
