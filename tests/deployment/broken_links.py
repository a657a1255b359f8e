"""Loses responses and cuts downloads behind real proxies: those of the recipes, and others that hide the damage."""

import itertools
import json
import math
import re
from urllib.parse import quote

import testbed
from deployment import Deployment
from playwright.sync_api import expect
from proxies import KINDS, PATH, Proxy
from relay import CUT_LEN, Relays
from support import Failure
from users import Case, curl, export, open_books, quorate

NUMBERS = itertools.count(1)
# The most requests that one request can join.
JOINED_MAX = 256
# Changes of the recipes after which the proxy compresses, drops Content-Length, and ends a cut response like a whole one.
CARELESS = {
    "nginx": {
        " http2;": ";",
        "proxy_read_timeout 75s;": "chunked_transfer_encoding off; sub_filter absent absent; sub_filter_types *; gzip on; gzip_types *;",
    },
    "haproxy": {"alpn http/1.1": "alpn h2,http/1.1\n  compression algo gzip"},
}
DOWNLOADS = [
    ("/v1/transfers", {"ledger": "usd"}, "text/csv"),
    ("/v1/transfers", {"ledger": "usd"}, "application/x-ndjson"),
    ("/v1/accounts", {"ledger": "usd", "layout": "spreadsheet"}, "text/csv"),
    ("/v1/kv/long", {}, "*/*"),
]


def target(path, query):
    return path + "?" + "&".join(f"{name}={value}" for name, value in query.items())


class BrokenLinks(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        deployment = cls.deployment = cls.enterClassContext(Deployment())
        cls.token = deployment.create_token("all", "admin")
        cls.relays = Relays(deployment)
        open_books(deployment)
        # A node sends a list in parts of 1,000 rows.
        rows = range(1100)
        # A client would repeat each slow call alone, and a busy machine cannot serve so many in time.
        creations = [{"path": "/v1/accounts", "body": {"id": f"user:{row}", "ledger": "usd"}} for row in rows]
        for first in rows[::JOINED_MAX]:
            joined = deployment.ask("POST", "/v1/requests", {"requests": creations[first : first + JOINED_MAX]})
            assert all(response["status"] == 201 for response in joined["responses"]), joined
        transfers = [{"id": f"t{row}", "debit_account": "bank", "credit_account": "shop", "amount": "1.00"} for row in rows]
        deployment.ask("POST", "/v1/transfers/batch", {"transfers": transfers})
        deployment.ask("PUT", "/v1/kv/long", "a line\n" * CUT_LEN)

    def setUp(self):
        self.relays.losses = self.relays.cuts = 0

    def proxy(self, kind, changes=None, addresses=None):
        folder = self.deployment.folder / f"proxy{next(NUMBERS)}"
        proxy = self.enterContext(Proxy(kind, folder, addresses or self.relays.addresses, self.deployment.nodes_ca, changes))
        proxy.wait_until_ready()
        return proxy

    def send(self, proxy, method, path, body=None, headers=()):
        return testbed.send(proxy.url, method, path, body, {"Authorization": f"Bearer {self.token}", **dict(headers)}, ca=proxy.ca)

    def lose_response(self, proxy, method, key):
        """Returns the status that curl gets after an earlier request, and the number of copies that have reached the nodes."""
        self.relays.losses, self.relays.writes = 1, []
        create = ["--header", "If-None-Match: *", "--data", "mine"] if method == "PUT" else []
        write = ["--request", method, *create, "--output", "/dev/null", "--write-out", "%{http_code}", key]
        done = curl(proxy, self.token, ["--output", "/dev/null", "/livez"], write)
        return int(done.stdout), len(self.relays.writes)

    def test_a_lost_response_leaves_the_outcome_open(self):
        for kind in KINDS:
            proxy = self.proxy(kind)
            for path in ("", PATH):
                with self.subTest(kind=kind, path=path):
                    self.assertEqual(self.lose_response(proxy, "PUT", f"{path}/v1/kv/lost"), (502, 1))
                    self.assertEqual(self.deployment.send("GET", "/v1/kv/lost")[2], b"mine")
                    self.assertEqual(self.lose_response(proxy, "DELETE", f"{path}/v1/kv/lost"), (502, 1))
                    self.assertEqual(self.deployment.send("GET", "/v1/kv/lost")[0], 404)

    def test_the_defaults_of_both_proxies_refuse_an_applied_write(self):
        for kind, rule in (("nginx", "proxy_next_upstream off;"), ("haproxy", "http-after-response set-header Connection close")):
            with self.subTest(kind=kind):
                proxy = self.proxy(kind, {rule: "#"})
                self.assertEqual(self.lose_response(proxy, "PUT", f"/v1/kv/twice-{kind}"), (412, 2))

    def test_a_node_that_refuses_connections_fails_no_request(self):
        for kind in KINDS:
            with self.subTest(kind=kind):
                # Without checks, HAProxy meets the node as it does before the next check.
                changes = {" check inter 1s fall 2 rise 1": ""} if kind == "haproxy" else {" fail_timeout=1s": " max_fails=0"}
                proxy = self.proxy(kind, changes, [f"127.0.0.1:{testbed.spare_port()}", *self.relays.addresses[1:]])
                for number, path in enumerate(["", PATH] * 6):
                    key, value = f"/v1/kv//{kind}/{number}", b"x" * 20_000
                    self.assertEqual(self.send(proxy, "PUT", path + key, value)[0], 201)
                    self.assertEqual(self.deployment.send("GET", key)[2], value)

    def test_a_path_arrives_unchanged(self):
        keys = ["/vault/a", "a//b/", "a b+c", "100%", "%2F", "a?b#c", "dots/../b", "\u00e9/\u20ac"]
        for kind in KINDS:
            proxy = self.proxy(kind)
            for path, key, kept in itertools.product(("", PATH), keys, ("/", "")):
                with self.subTest(kind=kind, path=path, key=key, kept=kept):
                    url = f"{path}/v1/kv/{quote(key, safe=kept)}?timeout=1m"
                    self.assertLess(self.send(proxy, "PUT", url, "v")[0], 300)
                    self.assertEqual(json.loads(self.send(proxy, "GET", url, headers={"Accept": "application/json"})[2])["key"], key)

    def test_the_console_refuses_the_record_of_another_key(self):
        for key in ("/twin", "twin"):
            self.deployment.ask("PUT", f"/v1/kv/{key}", key)
        proxy = self.proxy("nginx", {"location / {": "location /usual/ { proxy_pass https://quorate/; } location / {"})
        with self.sign_in(f"{proxy.url}/usual/console#keys", self.token) as page:
            page.get_by_role("button", name="/twin", exact=True).click()
            expect(page.get_by_role("alert")).to_contain_text('the key "twin" instead of "/twin"')
            expect(page.locator("#editor")).to_have_count(0)

    def test_the_command_line_knows_which_errors_of_a_proxy_are_certain(self):
        passwords = self.deployment.folder / "passwords"
        passwords.write_text("erika:{PLAIN}secret\n")
        rules = {400: "return 400;", 401: f"auth_basic x; auth_basic_user_file {passwords};", 403: "deny all;", 413: "client_max_body_size 1;"}
        locations = "".join(f"location = /v1/kv/{status} {{ {rule} proxy_pass https://quorate; }}" for status, rule in rules.items())
        proxy = self.proxy("nginx", {"location / {": locations + " location / {"})
        for status, code, advice in ((400, 2, "HTTP 400"), (401, 8, "login"), (403, 8, "login"), (413, 2, "--batch")):
            done = quorate(proxy, self.token, "kv", "put", str(status), "value")
            self.assertEqual(done.returncode, code, done)
            for words in ("not a node of Quorate", f"HTTP {status}", advice):
                self.assertIn(words, done.stderr.decode())
        # The other endpoint has no such limit.
        other = self.proxy("haproxy", addresses=list(self.deployment.addresses.values()))
        other.ca.write_text(other.ca.read_text() + proxy.ca.read_text())
        other.url = f"{proxy.url},{other.url}"
        self.assertEqual(quorate(other, self.token, "kv", "put", "413", "value").returncode, 0)
        self.relays.losses = math.inf
        self.assertEqual(quorate(proxy, self.token, "kv", "put", "lost-for-good", "value", "--timeout", "3s").returncode, 7)

    def cut_with_curl(self, proxy):
        """Returns the exit code for each download."""
        self.relays.cuts = math.inf
        requests = [["--fail", "--header", f"Accept: {media}", target(path, query)] for path, query, media in DOWNLOADS]
        return [curl(proxy, self.token, request).returncode for request in [*requests, ["--fail", "/v1/backup"]]]

    def test_curl_notices_a_cut_behind_the_recipes(self):
        with_length = {"alpn http/1.1": "alpn h2,http/1.1\n  http-request set-header Quorate-Length 1"}
        for kind, changes in (("nginx", None), ("haproxy", None), ("haproxy", with_length)):
            with self.subTest(kind=kind, changes=changes):
                # These are the codes for a partial file and for a broken stream of HTTP/2.
                self.assertLessEqual(set(self.cut_with_curl(self.proxy(kind, changes))), {18, 92})

    def test_the_careless_proxies_hide_a_cut(self):
        self.assertEqual(set(self.cut_with_curl(self.proxy("nginx", CARELESS["nginx"]))), {0})
        self.assertEqual(self.cut_with_curl(self.proxy("haproxy", CARELESS["haproxy"]))[:3], [0, 0, 0])

    def test_the_libraries_repeat_a_cut_download_or_fail(self):
        proxy = self.proxy("nginx", CARELESS["nginx"])
        hasty = self.connect(proxy, self.token, timeout=1)
        for name, client in self.connect(proxy, self.token).items():
            for path, query, media in DOWNLOADS:
                with self.subTest(client=name, path=path, media=media):
                    whole = self.deployment.send("GET", target(path, query), headers={"Accept": media})[2]
                    self.relays.cuts = 1
                    response = client.request("GET", path, query=query, headers={"Accept": media})
                    self.assertEqual((len(response["body"]) // 2, self.relays.cuts), (len(whole), 0))
                    self.assertTrue(bytes.fromhex(response["body"]) == whole)
            with self.subTest(client=name):
                self.relays.cuts = 1
                self.assertEqual((len(client.get("long")["value"]) // 2, self.relays.cuts), (7 * CUT_LEN, 0))
                self.relays.cuts = math.inf
                with self.assertRaises(Failure) as raised:
                    hasty[name].request("GET", "/v1/kv/long")
                self.assertEqual(raised.exception.error, "Unavailable")

    def test_the_command_line_repeats_a_cut_download_or_fails(self):
        proxy, backup = self.proxy("nginx", CARELESS["nginx"]), self.deployment.folder / "saved.tar"
        lists = (["transfer", "list", "--ledger", "usd", "-o", "spreadsheet"], ["account", "list", "--ledger", "usd", "-o", "spreadsheet"])
        for command in (*lists, ["backup", "save", backup, "--backup-key-file", self.deployment.backup_key]):
            with self.subTest(command=command):
                self.relays.cuts = 1
                done = quorate(proxy, self.token, *command)
                self.assertNotEqual(done.returncode, 0)
                self.assertRegex(done.stderr.decode(), "the download from .* is incomplete")
                self.assertFalse(backup.exists())
                self.assertEqual(quorate(proxy, self.token, *command).returncode, 0)
        for command in (["kv", "get", "long"], ["kv", "get", "long", "-o", "json"]):
            with self.subTest(command=command):
                whole, self.relays.cuts = quorate(proxy, self.token, *command).stdout, 1
                self.assertEqual((len(quorate(proxy, self.token, *command).stdout), self.relays.cuts), (len(whole), 0))

    def test_the_console_saves_no_cut_export(self):
        whole = self.deployment.send("GET", "/v1/accounts?ledger=usd&layout=spreadsheet", headers={"Accept": "text/csv"})[2]
        for kind in KINDS:
            proxy = self.proxy(kind, CARELESS[kind])
            with self.subTest(kind=kind), self.sign_in(f"{proxy.url}{PATH}/console#ledger", self.token) as page:
                self.assertTrue(export(page) == whole)
                self.relays.cuts, saved = math.inf, []
                page.on("download", lambda download, saved=saved: saved.append(download))
                page.get_by_role("button", name="Export CSV").click()
                failure = page.get_by_text(re.compile("the answer is incomplete"))
                testbed.wait_for("the end of the export", lambda failure=failure, saved=saved: failure.count() or saved)
                self.assertEqual(saved, [])
                self.relays.cuts = 0
