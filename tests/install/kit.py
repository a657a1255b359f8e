"""The kit for the tests of applications. tests/install/kit.sh installs the clients, and runs this file in its working directory."""

import json
import os
import re
import shlex
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path

import hosts
from testbed import BINARY, PATIENCE, ROOT, run, wait_for

WORK = Path(os.environ["WORK"])
GUIDE = (ROOT / "docs/application-tests.md").read_text()
IMAGE = (ROOT / "scripts/package/Containerfile").read_text()


def write_file_of_guide(name):
    """Writes the block whose first line is a comment with this name."""
    (text,) = re.findall(rf"^```\w+\n((?:#|//) {re.escape(name)}\n.*?)^```", GUIDE, re.MULTILINE | re.DOTALL)
    (WORK / name).write_text(text)


def ask(url, path, body=None):
    with closing(HTTPConnection(url.removeprefix("http://"), timeout=PATIENCE)) as connection:
        connection.request("GET" if body is None else "POST", path, body and json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.load(response)


def must(*request):
    status, body = ask(*request)
    assert status < 300, body
    return body


@contextmanager
def dev(*options):
    with subprocess.Popen([BINARY, "dev", "--output", "json", *map(str, options)], stdout=subprocess.PIPE, text=True) as process:
        try:
            yield json.loads(process.stdout.readline())["endpoints"]
        finally:
            process.terminate()


class Fixtures(unittest.TestCase):
    def test_pytest_and_node_pass_side_by_side_and_leave_no_data(self):
        for name in ["conftest.py", "test_orders.py", "orders.test.mjs"]:
            write_file_of_guide(name)
        temporary = WORK / "temporary"
        temporary.mkdir()
        commands = [["venv/bin/pytest", "test_orders.py"], ["node", "--test", "--test-reporter=tap", "orders.test.mjs"]]
        with ThreadPoolExecutor() as pool:
            python, node = pool.map(lambda command: run(*command, env={**os.environ, "TMPDIR": str(temporary)}).stdout, commands)
        self.assertIn("2 passed", python)
        self.assertIn("# pass 1\n", node)
        self.assertEqual(list(temporary.glob("quorate-dev-*")), [])


class Clock(unittest.TestCase):
    def test_more_holds_than_one_entry_can_end_have_expired_when_a_follower_answers(self):
        with dev("--port", 0, "--nodes", 3) as urls:
            must(urls[0], "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
            for name in ["alice", "shop"]:
                must(urls[0], "/v1/accounts", {"id": name, "ledger": "usd"})
            hold = {"kind": "hold", "debit_account": "alice", "credit_account": "shop", "amount": "0.01"}
            holds = [{**hold, "id": f"h{number}", "expires_in": "7d" if number else "8d"} for number in range(3000)]
            must(urls[0], "/v1/transfers/batch", {"transfers": holds})
            follower = urls[int(must(urls[0], "/v1/cluster")["leader"]["id"]) % 3]
            must(follower, "/v1/clock/advance", {"by": "7d"})
            held = must(follower, "/v1/transfers?account=alice&status=held")["data"]
            self.assertEqual([row["id"] for row in held], ["h0"])
            must(follower, "/v1/clock/advance", {"to": "2100-03-01"})
            self.assertEqual([must(url, "/v1/clock")["now"][:10] for url in urls], ["2100-03-01"] * 3)

    def test_a_kept_cluster_keeps_its_port_and_its_time_and_a_wrong_step_changes_nothing(self):
        options = ["--listen", "127.0.0.1:0", "--data-dir", WORK / "kept"]
        with dev(*options) as (first,):
            must(first, "/v1/clock/advance", {"to": "2100-03-01T00:00:00-05:00"})
        with dev(*options) as (url,):
            self.assertEqual(url, first)
            wrong = [{"by": None}, {"by": "-1d"}, {"by": "0s"}, {"by": 5}, {"by": "99999999d"}, {"by": "1d", "to": "2101-01-01"}]
            for step in [*wrong, {"to": "2100-02-28"}, {"to": "2200-01-01"}, {"to": "soon"}, {"by": "1d", "days": 1}]:
                self.assertEqual(ask(url, "/v1/clock/advance", step)[0], 400, step)
            self.assertRegex(must(url, "/v1/clock")["now"], "^2100-03-01T05")


class Containers(unittest.TestCase):
    """Each host stands for a container, and this process for the machine around it."""

    @classmethod
    def setUpClass(cls):
        hosts.become_router()

    def command(self, arguments, variables=()):
        """Returns what the image runs for these arguments."""
        entry = json.loads(re.search(r"^ENTRYPOINT (.*)", IMAGE, re.MULTILINE)[1])
        return ["env", *re.findall(r"^ENV (\S+)$", IMAGE, re.MULTILINE), *variables, *entry, *arguments]

    def start(self, label, arguments, variables=()):
        host = hosts.Host(label)
        host.start(*self.command(arguments, [f"TMPDIR={WORK}", *variables]), log=WORK / f"{label}.log")
        self.addCleanup(host.kill)
        return host

    def succeeds(self, host, *command):
        return subprocess.run(["ip", "netns", "exec", host.label, *command], capture_output=True, check=False).returncode == 0

    def serve(self):
        """Returns the default command of the image. Its settings are those of the package, with another data directory."""
        settings = WORK / "quorate.toml"
        settings.write_text('node_id = 1\nlisten = "127.0.0.1:7001"\npeer_listen = "127.0.0.1:7101"\n')
        default = json.loads(re.search(r"^CMD (.*)", IMAGE, re.MULTILINE)[1])
        return [*(word.replace("/etc/quorate", str(WORK)) for word in default), "--data-dir", WORK / self.id()]

    def test_docker_run_gives_a_node_that_other_hosts_can_use(self):
        (line,) = re.findall(r"^docker run .*:(\d+) quorate:\S+ (.*)$", GUIDE, re.MULTILINE)
        host = self.start("run", shlex.split(line[1]))
        wait_for("a write from outside", lambda: host.request(int(line[0]), "PUT", "/v1/kv/a", "1", timeout=PATIENCE))
        self.assertIn("can read and change all data", (WORK / "run.log").read_text())

    def test_the_service_of_compose_is_usable_once_it_is_healthy(self):
        write_file_of_guide("compose.yaml")
        service = json.loads(run(os.environ["COMPOSE"], "--project-name", "kit", "config", "--format", "json").stdout)["services"]["quorate"]
        self.assertEqual(service["image"], "quorate:" + re.search(r"^ARG VERSION=(.*)", IMAGE, re.MULTILINE)[1])
        host = self.start("compose", service["command"])
        wait_for("the health check", lambda: self.succeeds(host, *service["healthcheck"]["test"][1:]))
        host.request(service["ports"][0]["target"], "PUT", "/v1/kv/a", "1", timeout=PATIENCE)

    def test_a_served_node_is_never_open_and_has_no_clock_to_move(self):
        host = self.start("closed", self.serve())
        wait_for("a cluster", lambda: self.succeeds(host, "quorate", "init", "--member", "1=127.0.0.1:7101,http://127.0.0.1:7001"))
        with self.assertRaises(ConnectionRefusedError):
            host.request(7001, "GET", "/livez", timeout=PATIENCE)
        advance = ["curl", "--silent", "--noproxy", "*", "--json", '{"by": "1d"}', "http://127.0.0.1:7001/v1/clock/advance"]
        self.assertEqual(json.loads(run("ip", "netns", "exec", host.label, *advance).stdout)["status"], 404)
        refusal = run(*self.command(self.serve(), ["QUORATE_LISTEN=0.0.0.0:7001"]), status=2)
        self.assertIn("needs encryption", refusal.stderr)

    def test_the_served_container_of_the_reference_answers_only_with_a_token(self):
        page = (ROOT / "docs/reference/deployment.md").read_text().replace("node1.example", "node1.test")
        block = re.search(r"^quorate certs 1=node1\.test .*?^```", page, re.MULTILINE | re.DOTALL)[0].replace("\\\n", "")
        certs, *_, init = (shlex.split(line) for line in block.splitlines() if line.startswith("quorate "))
        run(*certs)
        variables = [variable.replace("=/certs", f"={WORK}/certs") for variable in re.findall(r"--env (\S+)", block)]
        self.start("node1", self.serve(), variables)
        token = run(*init, "--timeout", f"{PATIENCE}s").stdout.strip()
        put = ["quorate", "kv", "put", "a", "1", "--endpoint", "https://node1.test:7001", "--ca", "certs/ca.pem"]
        run(*put, env={**os.environ, "QUORATE_TOKEN": token})
        run(*put, status=8)


if __name__ == "__main__":
    unittest.main()
