"""Takes the reference deployment through failures and maintenance while clients write, and compares their outcomes with the data."""

import collections
import itertools
import json
import signal
import ssl
import threading
from contextlib import ExitStack, contextmanager
from enum import Enum

import testbed
from deployment import NODES, Deployment
from playwright.sync_api import expect
from proxies import PATH
from support import Failure
from testbed import NETWORK_ERRORS, wait_for
from users import Case, open_books, quorate


class Outcome(Enum):
    ACKNOWLEDGED = "acknowledged"
    REFUSED = "refused"
    UNAVAILABLE = "not applied for now"
    UNKNOWN = "unknown"


# The writes of each client, in turn. The cluster refuses a payment of the account `empty`.
WRITES = ("bank", "key", "empty")
EXPECTED = {"bank": Outcome.ACKNOWLEDGED, "key": Outcome.ACKNOWLEDGED, "empty": Outcome.REFUSED}
# A program without retries. It is the only client for which a call may fail during maintenance.
PLAIN = "plain"


def with_library(client):
    def write(kind, id):
        try:
            if kind == "key":
                client.put(id, "mine", if_absent=True)
            else:
                client.transfer(id, kind, "shop", "1.00")
        except Failure as failure:
            return {"Refused": Outcome.REFUSED, "Unavailable": Outcome.UNAVAILABLE, "Unknown": Outcome.UNKNOWN}[failure.error]
        return Outcome.ACKNOWLEDGED

    return write


def with_command_line(deployment):
    def write(kind, id):
        pay = ["transfer", "send", "--id", id, "--debit", kind, "--credit", "shop", "--amount", "1.00"]
        done = quorate(deployment.proxy, deployment.token, *(["kv", "put", id, "mine", "--if-none-match=*"] if kind == "key" else pay))
        outcomes = {0: Outcome.ACKNOWLEDGED, 4: Outcome.REFUSED, 5: Outcome.REFUSED, 6: Outcome.UNAVAILABLE, 7: Outcome.UNKNOWN}
        assert done.returncode in outcomes, done
        return outcomes[done.returncode]

    return write


def with_plain_http(deployment):
    def write(kind, id):
        put = ("PUT", f"{PATH}/v1/kv/{id}?timeout=1s", "mine", {"If-None-Match": "*"})
        pay = ("POST", f"{PATH}/v1/transfers?timeout=1s", {"id": id, "debit_account": kind, "credit_account": "shop", "amount": "1.00"})
        try:
            status, headers, body = deployment.send(*(put if kind == "key" else pay))
        except NETWORK_ERRORS:
            return Outcome.UNKNOWN
        if status < 300:
            return Outcome.ACKNOWLEDGED
        if "quorate-served-by" not in headers or json.loads(body)["outcome"] != "not_applied":
            return Outcome.UNKNOWN
        return Outcome.UNAVAILABLE if json.loads(body)["retryable"] else Outcome.REFUSED

    return write


class Writer(threading.Thread):
    """Sends one write after the other, and records the kind, the id and the outcome of each."""

    def __init__(self, name, write):
        super().__init__(name=name, daemon=True)
        self.write, self.calls, self.is_stopped = write, [], threading.Event()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.is_stopped.set()

    def run(self):
        for number, kind in enumerate(itertools.cycle(WRITES)):
            id = f"{self.name}-{number}"
            self.calls.append((kind, id, self.write(kind, id)))
            if self.is_stopped.wait(0.2 if self.name == "cli" else 0.05):
                return

    def failed_calls(self, first):
        return [(id, outcome) for kind, id, outcome in self.calls[first:] if outcome != EXPECTED[kind]]


class Failures(Case):
    def test_behind_nginx(self):
        self.rehearse("nginx")

    def test_behind_haproxy(self):
        self.rehearse("haproxy")

    def rehearse(self, proxy):
        deployment = self.deployment = self.enterContext(Deployment(proxy))
        open_books(deployment)
        for key in ("/vault/a", "vault/a"):
            deployment.ask("PUT", f"/v1/kv/{key}", "untouched")
        self.pages = [self.enterContext(self.sign_in(f"{deployment.url}{path}/console#keys", deployment.token)) for path in ("", PATH)]
        writes = {name: with_library(client) for name, client in self.connect(deployment.proxy, deployment.token).items()}
        writes |= {"cli": with_command_line(deployment), PLAIN: with_plain_http(deployment)}
        with ExitStack() as running:
            self.writers = [running.enter_context(Writer(name, write)) for name, write in writes.items()]
            self.wait_for_writes()
            for step in (self.kill_leader, self.freeze_leader, self.restart_all, self.rotate_certificates):
                step()
                deployment.wait_until_healthy()
                self.wait_for_writes()
                self.edit_in_console(f"after {step.__name__}")
        for writer in self.writers:
            writer.join()
        self.compare_outcomes()
        self.check_monitoring_and_backups()

    def wait_for_writes(self):
        """Waits until each client has got two writes acknowledged that it began after this call."""
        for writer, first in [(writer, len(writer.calls) + 1) for writer in self.writers]:

            def has_written(writer=writer, first=first):
                self.assertTrue(writer.is_alive(), f"the client {writer.name} has failed")
                return sum(outcome == Outcome.ACKNOWLEDGED for *_, outcome in writer.calls[first:]) >= 2

            wait_for(f"writes of the client {writer.name}", has_written)

    @contextmanager
    def without_failed_calls(self):
        firsts = {writer: len(writer.calls) for writer in self.writers if writer.name != PLAIN}
        yield
        self.wait_for_writes()
        self.assertEqual([call for writer, first in firsts.items() for call in writer.failed_calls(first)], [])

    def kill_leader(self):
        leader = self.deployment.leader()
        self.deployment.kill(leader)
        self.wait_for_writes()
        wait_for("Prometheus to miss the node", lambda: sorted(self.deployment.query("up")) == [0, 1, 1])
        self.deployment.start(leader)

    def freeze_leader(self):
        process = self.deployment.processes[self.deployment.leader()]
        process.send_signal(signal.SIGSTOP)
        # The program without retries can wait for the frozen node as long as the proxy does.
        writers, self.writers = self.writers, [writer for writer in self.writers if writer.name != PLAIN]
        self.wait_for_writes()
        self.writers = writers
        process.send_signal(signal.SIGCONT)

    def restart_all(self):
        with self.without_failed_calls():
            for node in NODES:
                self.deployment.stop(node)
                self.deployment.start(node)
                self.deployment.wait_until_healthy()

    def rotate_certificates(self):
        deployment = self.deployment
        ports = [deployment.proxy.port, *(int(address.partition(":")[2]) for address in deployment.addresses.values())]

        def shown():
            return {ssl.get_server_certificate(("127.0.0.1", port), timeout=testbed.PATIENCE) for port in ports}

        with self.without_failed_calls():
            old = shown()
            for node in NODES:
                deployment.renew_certificate(node)
            deployment.proxy.renew_certificate()
            # The reload also makes the proxy open new connections to the nodes.
            deployment.proxy.reload()
            wait_for("the new certificates", lambda: old.isdisjoint(shown()))

    def edit_in_console(self, text):
        """Changes a key whose path a proxy could shorten to that of another key."""
        for page in self.pages:
            value = f"{text} at {page.url}"
            page.reload()
            page.get_by_role("button", name="/vault/a", exact=True).click()
            version = int(self.deployment.send("GET", "/v1/kv//vault/a")[1]["kv-version"])
            page.locator("#editor textarea").fill(value)
            page.get_by_role("button", name="Save").click()
            expect(page.locator("#editor")).to_contain_text(f"Version {version + 1},")
            self.assertEqual([self.deployment.send("GET", f"/v1/kv/{key}")[2].decode() for key in ("/vault/a", "vault/a")], [value, "untouched"])

    def compare_outcomes(self):
        posted = [json.loads(line)["id"] for line in self.deployment.administer("transfer", "list", "--account", "shop", "-o", "jsonl").splitlines()]
        keys = [json.loads(line) for line in self.deployment.administer("kv", "list", "-o", "jsonl").splitlines()]
        applied = {*posted, *(row["key"] for row in keys)}
        calls = [call for writer in self.writers for call in writer.calls]
        print(dict(collections.Counter(outcome.value for *_, outcome in calls)), end=" ", flush=True)
        self.assertEqual([id for _, id, outcome in calls if outcome == Outcome.ACKNOWLEDGED and id not in applied], [])
        self.assertEqual([id for _, id, outcome in calls if outcome in (Outcome.REFUSED, Outcome.UNAVAILABLE) and id in applied], [])
        self.assertEqual(self.deployment.ask("GET", "/v1/accounts/shop")["balance"]["display"], f"{len(set(posted))}.00")

    def check_monitoring_and_backups(self):
        deployment = self.deployment
        wait_for("all nodes in Prometheus", lambda: deployment.query("up") == [1, 1, 1])
        self.assertEqual(deployment.query("quorate_memory_limit_bytes"), [6 << 30] * 3)
        self.assertEqual(len(deployment.query("process_resident_memory_bytes < quorate_memory_budget_bytes < quorate_memory_limit_bytes")), 3)
        groups = testbed.ask(deployment.prometheus_url, "GET", "/api/v1/rules")["data"]["groups"]
        self.assertEqual({rule["health"] for group in groups for rule in group["rules"]}, {"ok"})
        testbed.run(testbed.BINARY, "backup", "verify", deployment.backups, "--backup-key-file", deployment.backup_key)
