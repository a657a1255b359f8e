"""Runs nginx with the recipe of the manual, and loses responses behind it: `nginx.py URL-OF-A-NODE`. tests/clients/clients.sh starts it."""

import http.client
import re
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import testbed

NODE = sys.argv[1]
RECIPE = re.search(r"```nginx\n(.*?)```", (testbed.ROOT / "docs/deployment.md").read_text(), re.DOTALL)[1]


class Upstream(BaseHTTPRequestHandler):
    """Stands for a node with TLS. It lets the real node execute each request, and loses the response to the first copy of a write."""

    protocol_version = "HTTP/1.1"

    def relay(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        conditions = {name: value for name, value in self.headers.items() if name.lower().startswith("if-")}
        status, _, content = testbed.send(NODE, self.command, self.path, body or None, conditions)
        if self.command != "GET":
            write = (self.command, self.path)
            self.server.writes.append(write)
            if self.server.writes.count(write) == 1:
                self.close_connection = True
                return
        self.send_response(status)
        self.send_header("content-length", len(content))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_DELETE = relay

    def log_message(self, *_):
        pass


class Recipe(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="quorate-nginx.")))
        testbed.run(testbed.BINARY, "certs", "--dir", self.folder, "1=127.0.0.1,quorate.example")
        self.writes, self.port = [], testbed.spare_port()
        self.key = f"/v1/kv/{self.id()}"

    def start_upstream(self):
        """Returns its address."""
        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", testbed.spare_port()), Upstream))
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.folder / "node-1.pem", self.folder / "node-1.key")
        server.socket, server.writes = tls.wrap_socket(server.socket, server_side=True), self.writes
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def start_nginx(self, recipe):
        """Replaces only the addresses and the files in the recipe."""
        places = {f"node{node}.example:7001": self.start_upstream() for node in (1, 2, 3)}
        places["listen 443"] = f"listen 127.0.0.1:{self.port}"
        places["/etc/nginx/quorate-ca.pem"] = f"{self.folder}/ca.pem"
        places["/etc/nginx/quorate."] = f"{self.folder}/node-1."
        for old, new in places.items():
            self.assertIn(old, recipe)
            recipe = recipe.replace(old, new)
        folders = "".join(f"{kind}_temp_path {self.folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        settings = self.folder / "nginx.conf"
        settings.write_text(f"daemon off; master_process off; pid {self.folder}/pid; events {{}} http {{ access_log off; {folders} {recipe} }}")
        nginx = self.enterContext(subprocess.Popen(["nginx", "-e", "stderr", "-c", settings]))
        self.addCleanup(nginx.kill)

        def is_ready():
            self.assertIsNone(nginx.poll(), "nginx has ended")
            return self.status("GET", "/readyz") == 200

        testbed.wait_for("a response through nginx", is_ready)

    def status(self, method, target, body=None, headers=()):
        tls = ssl.create_default_context(cafile=self.folder / "ca.pem")
        with closing(http.client.HTTPSConnection("127.0.0.1", self.port, timeout=testbed.PATIENCE, context=tls)) as connection:
            connection.request(method, target, body, dict(headers))
            return connection.getresponse().status

    def create_key(self):
        return self.status("PUT", self.key, "mine", {"If-None-Match": "*"})

    def test_a_lost_response_leaves_the_outcome_open(self):
        self.start_nginx(RECIPE)
        self.assertEqual(self.create_key(), 502)
        self.assertEqual(testbed.request(NODE, "GET", self.key), b"mine")
        self.assertEqual(self.status("DELETE", self.key), 502)
        self.assertEqual(testbed.send(NODE, "GET", self.key)[0], 404)
        self.assertEqual(self.writes, [("PUT", self.key), ("DELETE", self.key)])

    def test_the_default_of_nginx_refuses_an_applied_write(self):
        self.start_nginx(RECIPE.replace("proxy_next_upstream off;", ""))
        self.assertEqual(self.create_key(), 412)
        self.assertEqual(self.writes, [("PUT", self.key)] * 2)


testbed.main(sys.argv[2:])
