"""Runs the tests of the reference deployment. tests/deployment/deployment.sh starts it."""

import testbed
from broken_links import BrokenLinks
from failures import Failures

__all__ = ["BrokenLinks", "Failures"]

testbed.main()
