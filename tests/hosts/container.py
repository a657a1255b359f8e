"""The containers of the manual in a real engine. tests/hosts/container.sh builds the image, and starts this file."""

import json
import os
import shlex
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path

import hosts
import testbed
from proxies import blocks, replaced
from testbed import PATIENCE, run, send, wait_for

IMAGE = os.environ["IMAGE"]
LOCAL = testbed.local_url(7001)


def docker(*arguments: object, status: int = 0) -> str:
    return str(run("docker", *arguments, status=status).stdout).strip()


def succeeds(*arguments: str) -> bool:
    return subprocess.run(["docker", *arguments], capture_output=True, check=False).returncode == 0


def example(page: str, language: str, part: str) -> str:
    (found,) = (block for block in blocks(page, language) if part in block)
    return str(found)


class Containers(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=os.environ["WORK"])))
        self.addCleanup(docker, "rm", "--all", "--force", "--volumes", "--time", 0)

    def shell(self, script: str) -> str:
        return str(run("bash", "-ec", script, cwd=self.folder).stdout).strip()

    def wait_until_healthy(self, name: str) -> None:
        wait_for("the health check", lambda: succeeds("healthcheck", "run", name))

    def expect_clean_stop(self, name: str) -> None:
        docker("stop", name)
        self.assertEqual(docker("inspect", "--format", "{{.State.ExitCode}}", name), "0")

    def test_the_node_for_tests_serves_only_this_machine_and_knows_its_memory(self) -> None:
        self.shell(replaced(example("application-tests.md", "sh", "docker run"), {"--rm": "--detach --name dev"}))
        wait_for("a write", lambda: testbed.request(LOCAL, "PUT", "/v1/kv/a", "1"))
        self.wait_until_healthy("dev")
        logs = run("docker", "logs", "dev")
        self.assertIn("can read and change all data", logs.stdout + logs.stderr)
        with self.assertRaises(ConnectionRefusedError):
            send(f"http://{hosts.ROUTER}:7001", "GET", "/livez")
        self.assertRegex(testbed.request(LOCAL, "GET", "/metrics").decode(), rf"(?m)^quorate_memory_limit_bytes\S* {2**30}$")
        self.expect_clean_stop("dev")

    def test_the_service_of_compose_is_usable_once_it_is_healthy(self) -> None:
        (self.folder / "compose.yaml").write_text(example("application-tests.md", "yaml", "compose.yaml"))
        described = run(os.environ["COMPOSE"], "--project-name", "kit", "config", "--format", "json", cwd=self.folder).stdout
        service = json.loads(described)["services"]["quorate"]
        ports = "{host_ip}:{published}:{target}".format_map(service["ports"][0])
        docker("run", "--detach", "--name", "compose", "--publish", ports, "--memory", service["mem_limit"], service["image"], *service["command"])
        wait_for("the health check", lambda: succeeds("exec", "compose", *service["healthcheck"]["test"][1:]))
        testbed.request(LOCAL, "PUT", "/v1/kv/a", "1")

    def test_a_served_node_is_never_open_and_has_no_clock_to_move(self) -> None:
        docker("run", "--detach", "--name", "closed", "--publish", "127.0.0.1:7001:7001", IMAGE)
        self.wait_until_healthy("closed")
        docker("exec", "closed", "quorate", "init", "--member", f"1=127.0.0.1:7101,{LOCAL}")
        with self.assertRaises(ConnectionError):
            send(LOCAL, "GET", "/livez")
        inside = ["nsenter", "--net", "--target", docker("inspect", "--format", "{{.State.Pid}}", "closed")]
        advance = ["curl", "--silent", "--noproxy", "*", "--json", '{"by": "1d"}', f"{LOCAL}/v1/clock/advance"]
        self.assertEqual(json.loads(run(*inside, *advance).stdout)["status"], 404)
        self.assertIn("needs encryption", run("docker", "run", "--rm", "--env", "QUORATE_LISTEN=0.0.0.0:7001", IMAGE, status=2).stderr)

    def test_the_served_node_needs_a_token_keeps_its_data_and_loads_a_new_certificate(self) -> None:
        places = {"node1.example": hosts.ROUTER, "/etc/quorate/tls": self.folder / "tls", "sudo ": ""}
        script = replaced(example("reference/deployment.md", "sh", "docker run"), places).replace("\\\n", "")
        *renewal, start, _ = script.splitlines()
        token = self.shell(script).splitlines()[-1]
        client = ["quorate", "--endpoint", f"https://{hosts.ROUTER}:7001", "--ca", self.folder / "certs/ca.pem", "--timeout", f"{PATIENCE}s"]
        run(*client, "kv", "put", "a", "kept", status=8)
        run(*client, "kv", "put", "a", "kept", env=os.environ | {"QUORATE_TOKEN": token})
        self.wait_until_healthy("quorate")
        self.assertEqual(docker("exec", "quorate", "ls", "/certs").split(), ["ca.pem", "node-1.key", "node-1.pem"])

        before = ssl.get_server_certificate((hosts.ROUTER, 7001))
        self.shell("\n".join(renewal))
        wait_for("the new certificate", lambda: ssl.get_server_certificate((hosts.ROUTER, 7001)) != before)

        # Without a time to stop, the node is killed.
        docker("rm", "--force", "--time", 0, "quorate")
        run(*shlex.split(start))
        self.assertEqual(run(*client, "kv", "get", "a", env=os.environ | {"QUORATE_TOKEN": token}).stdout.strip(), "kept")
        self.expect_clean_stop("quorate")

    def test_the_rig_notices_a_missing_node_and_a_key_of_another_user(self) -> None:
        docker("run", "--detach", "--name", "idle", "--entrypoint", "sleep", IMAGE, "infinity")
        self.assertEqual(docker("healthcheck", "run", "idle", status=1), "unhealthy")
        run("quorate", "certs", "--dir", self.folder / "certs", "1=localhost")
        files = [f"--env=QUORATE_TLS_{kind}=/certs/{name}" for kind, name in [("CERT", "node-1.pem"), ("KEY", "node-1.key"), ("CA", "ca.pem")]]
        refused = run("docker", "run", "--rm", f"--volume={self.folder}/certs:/certs:ro", *files, IMAGE, status=1)
        self.assertIn("node-1.key: Permission denied", refused.stderr)


hosts.become_router()
testbed.main()
