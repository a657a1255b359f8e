"""Runs the tests on hosts with systemd. tests/hosts/systemd.sh starts it."""

import machines
import testbed
from bootstrap import Interruptions, Lifetime, Mistakes, Places
from service import Service

__all__ = ["Interruptions", "Lifetime", "Mistakes", "Places", "Service"]

machines.prepare()
testbed.main()
