"""The kit for the tests of applications. tests/install/kit.sh installs the clients, and runs this file in its working directory."""

import json
import os
import re
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path

from testbed import BINARY, PATIENCE, ROOT, run

WORK = Path(os.environ["WORK"])
GUIDE = (ROOT / "docs/application-tests.md").read_text()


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


if __name__ == "__main__":
    unittest.main()
