"""Breaks the connections between a proxy and the nodes at a chosen byte, as a node that dies there would."""

import asyncio
import ssl
import threading
from contextlib import suppress

import testbed

# A response that is cut ends after this number of bytes.
CUT_LEN = 60_000


class Relays:
    """One listener for each node of a deployment, with the certificate of that node. They pass on all bytes unchanged."""

    def __init__(self, deployment):
        self.deployment, self.loop = deployment, asyncio.new_event_loop()
        # The numbers of writes whose response is still to be lost, and of long responses that are still to be cut.
        self.losses = self.cuts = 0
        self.writes = []
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        self.addresses = [asyncio.run_coroutine_threadsafe(self.listen(node), self.loop).result() for node in deployment.addresses]

    async def listen(self, node):
        tls, port = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), testbed.spare_port()
        tls.load_cert_chain(self.deployment.host(node) / "node.pem", self.deployment.host(node) / "node.key")
        trust = ssl.create_default_context(cafile=self.deployment.nodes_ca)

        async def serve(requests, to_proxy):
            with suppress(OSError):
                responses, to_node = await asyncio.open_connection(*self.deployment.addresses[node].split(":"), ssl=trust)
                await Link(self, to_proxy, to_node).run(requests, responses)
            to_proxy.close()

        await asyncio.start_server(serve, "127.0.0.1", port, ssl=tls)
        return f"127.0.0.1:{port}"


class Link:
    """One connection. HTTP/1.1 has one request at a time, so bytes of the proxy end the previous response."""

    def __init__(self, relays, to_proxy, to_node):
        self.relays, self.to_proxy, self.to_node = relays, to_proxy, to_node
        self.is_write, self.is_of_api, self.response_len = False, False, 0

    async def run(self, requests, responses):
        directions = [asyncio.create_task(self.pass_requests(requests)), asyncio.create_task(self.pass_responses(responses))]
        await asyncio.wait(directions, return_when=asyncio.FIRST_COMPLETED)
        for direction in directions:
            direction.cancel()
        await asyncio.gather(*directions, return_exceptions=True)
        self.to_node.close()

    async def pass_requests(self, requests):
        while piece := await requests.read(1 << 16):
            method, _, rest = piece.partition(b" ")
            if method in (b"GET", b"PUT", b"POST", b"DELETE"):
                self.is_write, self.is_of_api, self.response_len = method != b"GET", rest.startswith(b"/v1/"), 0
                self.relays.writes += [method.decode()] if self.is_write else []
            self.to_node.write(piece)

    async def pass_responses(self, responses):
        while piece := await responses.read(1 << 16):
            if self.is_write and self.relays.losses:
                self.relays.losses -= 1
                return
            room, self.response_len = CUT_LEN - self.response_len, self.response_len + len(piece)
            if self.is_of_api and self.relays.cuts and 0 <= room < len(piece):
                self.relays.cuts -= 1
                self.to_proxy.write(piece[:room])
                return
            self.to_proxy.write(piece)
            await self.to_proxy.drain()
