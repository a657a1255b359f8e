"""Chooses the endpoint for a request. The client finds the leader among its endpoints, and follows no other URL."""

from __future__ import annotations

import re
import time
from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import urlsplit

from ._headers import Headers

# The search for the leader avoids a failed endpoint for this multiple of the time that the failure has cost, and at least for a second.
AVOIDANCE_FACTOR = 30


class Address(NamedTuple):
    is_encrypted: bool
    host: str
    port: int


class Endpoint(NamedTuple):
    url: str
    address: Address
    #: The value of the header `Host`.
    authority: str


def to_endpoint(url: str) -> Endpoint | None:
    """Returns None for a text that is not the URL of a node."""
    if not re.fullmatch(r"https?://[^/?#@\s\x00-\x1f]+/?", url):
        return None
    try:
        parts = urlsplit(url)
        host, port = (parts.hostname or "").encode("idna").decode(), parts.port
    except ValueError:
        return None
    is_encrypted = parts.scheme == "https"
    default_port = 443 if is_encrypted else 80
    address = Address(is_encrypted, host, default_port if port is None else port)
    authority = (f"[{host}]" if ":" in host else host) + ("" if address.port == default_port else f":{port}")
    return Endpoint(url.rstrip("/"), address, authority) if host else None


class Endpoints:
    """Threads share this state without a lock, because a lost update costs only a forwarded request."""

    def __init__(self, urls: str | Sequence[str]) -> None:
        urls = re.findall(r"[^,\s]+", urls) if isinstance(urls, str) else list(urls)
        self.all = [endpoint for endpoint in map(to_endpoint, urls) if endpoint]
        # The message does not show the endpoints, because they may contain a password.
        if not urls or len(self.all) < len(urls):
            raise ValueError("endpoints must be URLs such as http://127.0.0.1:7001, without a user or a path")
        self._for_leader = self._for_any_node = 0
        self._leader_id = ""
        #: The endpoints that have forwarded a request to this leader. Each is tried once, so the search ends if the leader is not listed.
        self._forwarders: set[int] = set()
        self._avoided_until = [0.0] * len(urls)

    def first(self, needs_leader: bool) -> int:
        """Returns the endpoint at which a call begins."""
        return self._for_leader if needs_leader else self._for_any_node

    def leave(self, endpoint: int) -> int:
        """Returns the next endpoint. Later calls also begin there."""
        following = (endpoint + 1) % len(self.all)
        if self._for_leader == endpoint:
            self._for_leader = following
        if self._for_any_node == endpoint:
            self._for_any_node = following
        return following

    def avoid(self, endpoint: int, lost_seconds: float) -> None:
        """Notes that no node has answered at `endpoint`. The followers may still reach a leader that this client cannot."""
        self._avoided_until[endpoint] = time.monotonic() + max(1, AVOIDANCE_FACTOR * lost_seconds)

    def answered(self, endpoint: int, headers: Headers) -> None:
        """Moves towards the leader if `endpoint` has forwarded a request."""
        if len(self.all) == 1 or endpoint != self._for_leader:
            return
        served_by = headers.get("quorate-served-by")
        if not served_by or headers.get("quorate-node") in (served_by, ""):
            return
        if served_by != self._leader_id:
            self._leader_id, self._forwarders = served_by, set()
        self._forwarders.add(endpoint)
        now = time.monotonic()
        candidates = [other for other, until in enumerate(self._avoided_until) if other not in self._forwarders and until <= now]
        if candidates:
            advertised = to_endpoint(headers.get("quorate-leader-url"))
            named = [other for other in candidates if advertised and self.all[other].address == advertised.address]
            self._for_leader = (named or candidates)[0]
