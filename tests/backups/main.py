"""Runs the tests of all files in this folder. tests/backups/backups.sh sets the environment."""

import testbed
from test_backups import S3, AfterRestore, BadDeployment, Faults, Monitoring
from test_disturbed import Disturbed
from test_keys import Encrypted, Policy
from test_tokens import Tokens
from test_whole_cluster import WholeCluster

__all__ = ["S3", "AfterRestore", "BadDeployment", "Disturbed", "Encrypted", "Faults", "Monitoring", "Policy", "Tokens", "WholeCluster"]

testbed.main()
