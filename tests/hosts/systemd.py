"""Runs the tests on hosts with systemd. tests/hosts/systemd.sh starts it."""

import machines
import testbed
from bootstrap import Lifetime
from service import Service

__all__ = ["Lifetime", "Service"]

machines.prepare()
testbed.main()
