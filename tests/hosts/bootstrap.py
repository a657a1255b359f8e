"""Tests of scripts/bootstrap.sh."""

from machines import MachinesTest


class Lifetime(MachinesTest):
    def test_a_cluster_returns_after_a_reboot(self) -> None:
        machines = self.cluster(3)
        self.ask("kv", "put", "sign", "kept")
        for machine in machines:
            machine.reboot()
        self.wait_until_healthy()
        self.assertEqual(self.ask("kv", "get", "sign"), "kept")
