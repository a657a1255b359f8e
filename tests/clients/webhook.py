"""The relay of the guide "Webhooks": `webhook.py PYTHON`. tests/clients/webhook.sh runs it."""

import base64
import hashlib
import hmac
import json
import re
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import testbed
from testbed import PATIENCE, ROOT, wait_for

RELAY = re.search(r"```python\n(.*?)```", (ROOT / "docs/webhooks.md").read_text(), re.DOTALL)[1]
KEY = bytes(range(32))


def signature(key, id, timestamp, body):
    return "v1," + base64.b64encode(hmac.new(key, b".".join([id.encode(), timestamp.encode(), body]), hashlib.sha256).digest()).decode()


class Receiver(BaseHTTPRequestHandler):
    """Fails once for t2, redirects t3 once, and leaves the first request for t5 without a response."""

    requests = []
    is_waiting, may_go_on = threading.Event(), threading.Event()

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        id = json.loads(body)["data"]["id"]
        is_first = id not in [earlier for earlier, _, _ in self.requests]
        self.requests.append((id, self.headers, body))
        if is_first and id == "t5":
            self.is_waiting.set()
            self.may_go_on.wait(PATIENCE)
        else:
            self.respond({"t2": 503, "t3": 302}.get(id, 204) if is_first else 204)

    def do_GET(self):
        self.respond(200)

    def respond(self, status):
        self.send_response(status)
        self.send_header("location", "/login")
        self.end_headers()

    def log_message(self, *_):
        pass


class Relay(unittest.TestCase):
    def start_relay(self):
        env = {
            "PYTHONPATH": str(ROOT / "src/client/python"), "QUORATE_ENDPOINTS": self.node.url,
            "WEBHOOK_URL": testbed.local_url(self.port), "WEBHOOK_SECRET": "whsec_" + base64.b64encode(KEY).decode(),
        }
        relay = self.enterContext(subprocess.Popen([sys.argv[1], "-B", "-c", RELAY], cwd=self.folder, env=env))
        self.addCleanup(relay.kill)
        return relay

    def pay(self, numbers):
        for number in numbers:
            transfer = {"id": f"t{number}", "debit_account": "a", "credit_account": "b", "amount": "1.00", "metadata": {"note": "caf\xe9"}}
            testbed.ask(self.node.url, "POST", "/v1/transfers", transfer)

    def test_each_event_arrives_signed_and_in_order_through_failures_and_a_kill(self):
        self.node = self.enterContext(testbed.Node()).start().form()
        self.folder, self.port = self.enterContext(tempfile.TemporaryDirectory()), testbed.spare_port()
        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", self.port), Receiver))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        self.addCleanup(Receiver.may_go_on.set)
        testbed.ask(self.node.url, "POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        for id in "ab":
            testbed.ask(self.node.url, "POST", "/v1/accounts", {"id": id, "ledger": "usd"})
        begun = int(time.time())

        relay = self.start_relay()
        self.pay(range(1, 7))
        self.assertTrue(Receiver.is_waiting.wait(PATIENCE))
        relay.kill()
        relay.wait()
        self.pay([7])
        self.start_relay()
        self.pay([8])
        wait_for("the last event", lambda: Receiver.requests[-1][0] == "t8")

        self.assertEqual([id for id, _, _ in Receiver.requests], "usd a b t1 t2 t2 t3 t3 t4 t5 t5 t6 t7 t8".split())
        pairs = {(id, headers["webhook-id"]) for id, headers, _ in Receiver.requests}
        self.assertEqual([len(pairs), len({own for _, own in pairs})], [11, 11])
        for _, headers, body in Receiver.requests:
            self.assertEqual(headers["webhook-signature"], signature(KEY, headers["webhook-id"], headers["webhook-timestamp"], body))
            self.assertTrue(begun <= int(headers["webhook-timestamp"]) <= time.time())
        last = json.loads(Receiver.requests[-1][2])
        self.assertEqual((last["data"]["decimal_amount"], last["timestamp"]), ("1.00", last["data"]["created_at"]))


if __name__ == "__main__":
    testbed.main([])
