"""A gateway before the S3 server, which gives it the troubles and the habits of other stores."""

import socket
import threading
from contextlib import closing
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from testbed import PATIENCE, spare_port


class Refusal(Exception):
    """A rule raises this to respond in the place of the store."""

    def __init__(self, status, code, message=""):
        self.status, self.body = status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()


class Rules:
    """A rule that raises ConnectionError closes the connection without a response."""

    def before(self, request):
        """Sees a request that has not reached the store."""

    def after(self, request, status):
        """Sees a request that the store has served."""

    def content(self, request, content):
        """Returns the body of a response, or another one of the same length."""
        return content

    def piece(self, request):
        """Is called for each 64 KiB of an upload."""


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def log_message(self, *_):
        pass

    def forward(self):
        bucket, body = self.server.bucket, bytearray()
        while left := int(self.headers.get("content-length", 0)) - len(body):
            bucket.rules.piece(self)
            if not (piece := self.rfile.read(min(left, 1 << 16))):
                raise ConnectionError
            body += piece
        if not bucket.is_present:
            raise ConnectionError
        bucket.rules.before(self)
        bucket.requests.append(self.requestline)
        with closing(HTTPConnection("127.0.0.1", bucket.port, timeout=PATIENCE)) as store:
            store.request(self.command, self.path, body, dict(self.headers))
            response = store.getresponse()
            content = bucket.rules.content(self, response.read())
        bucket.rules.after(self, response.status)
        return response.status, {name.lower(): value for name, value in response.getheaders()}, content

    def serve(self):
        try:
            status, headers, content = self.forward()
        except Refusal as refusal:
            status, headers, content = refusal.status, {}, refusal.body
        headers.pop("transfer-encoding", None)
        self.send_response_only(status)
        for name, value in ({"content-length": len(content)} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve


class Gateway(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, case, bucket, tls=None):
        super().__init__(("127.0.0.1", spare_port()), Handler)
        self.bucket, self.url = bucket, f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        # With the buffers of the loopback interface, megabytes would seem to be sent at once.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        case.addCleanup(self.server_close)
        case.addCleanup(self.shutdown)

    def handle_error(self, *_):
        """Closed connections are intended."""
