"""Sends a request, and repeats it until its outcome is certain or its time has passed."""

from __future__ import annotations

import json
import logging
import math
import os
import random
import re
import ssl
import threading
import time
from datetime import timedelta
from typing import Any, AsyncGenerator, Callable, Dict, Literal, Mapping, NamedTuple, Sequence
from urllib.parse import quote, urlencode

from ._end_mark import END_MARK, without_mark
from ._endpoints import Endpoints
from ._errors import Unavailable
from ._events import EventParser
from ._fate import Attempt, Fate, MadeKey, Request
from ._headers import Headers
from ._http import Connection, Pool, encode
from ._io import Io, NotSent, TimedOut
from ._joined import JOINED_BYTES_MAX, hand_out, joined_request, joined_text, own_attempt, post_request, refuses_joining
from ._joiner import WAIT_MAX, Call
from ._minor_units import drop_names, restore_names
from ._patience import ask_while_ready
from ._token import File, Token, plain_token_refusal
from ._turns import CALLS_MAX

Json = Dict[str, Any]
Level = Literal["leader", "lease", "follower"]

# A node sends an event at least every five seconds.
SILENCE_MAX = 12
PAGE_ROWS_MAX = 1000
# A node of 0.1.7 shows these fields only if the header `Prefer` asks for them.
OPTIONAL_FIELDS = "refunds, authors, dates, disputes"
# The requests that have keys, or whose responses have.
WITH_KEYS = re.compile(r"\w+ /v1/kv(/|$|-txn|-watch|-history)|GET /v1/leases/")
SESSION = re.compile(r"v1\.(?P<cluster>[0-9a-f]{8})\.(?P<epoch>[0-9]+)\.(?P<index>[0-9]+)")
# A watch would keep its turn for long, and a lease must not expire behind a burst.
WITHOUT_TURN = re.compile(r"/v1/(feed|kv-watch|leases/[^/]+/renew)$")
# The targets of reads whose work can grow with the books: lists and reports of the ledger, the past, and downloads.
REPORT = re.compile(r"^/v1/((accounts|ledgers|transfers|transactions)($|\?|/[^/?]+/)|backup|log/|periods/)|[?&]at(_index)?=")
# No node grants a request more seconds, whatever its settings are.
NODE_TIMEOUT_MAX = 3600
# The part of its timeout for which a call waits for its turn. A write that is sent at the last moment would end as unknown.
WAITING_SHARE = 0.9
# The client itself decides how a body is framed and encoded.
OWN_HEADERS = ("content-length", "transfer-encoding", "accept-encoding")
ENCODER, DECODER = json.JSONEncoder(separators=(",", ":")), json.JSONDecoder()


class Source(NamedTuple):
    """The request for a list."""

    path: str
    query: Mapping[str, object] = {}


def segment(name: str) -> str:
    """Encodes an id or a key for a path. Dots are encoded too, because proxies remove `..` from paths."""
    if not isinstance(name, str) or not name:
        raise ValueError(f"an id or a key must be a string that is not empty, not {name!r}")
    return quote(name, safe="").replace(".", "%2E")


def keyed(key: str | None = None) -> dict[str, str]:
    """Returns the header that makes a write safe to repeat."""
    return {"idempotency-key": MadeKey(os.urandom(16).hex()) if key is None else key}


def present(fields: Mapping[str, object]) -> Json:
    """Leaves out the fields that are None. A node refuses a field that it does not know, even if it is null."""
    return {name: value for name, value in fields.items() if value is not None}


def document(body: bytes) -> Json:
    try:
        data, _ = DECODER.raw_decode(body.decode())
    except ValueError:
        return {}
    return data if isinstance(data, dict) else {}


def is_success_of_node(status: int, headers: Headers) -> bool:
    return (200 <= status < 300 or status == 304) and "quorate-served-by" in headers


def first_share(timeout: float) -> float:
    """Returns the seconds of the first attempt."""
    return min(2, timeout / 4)


async def await_turn(pool: Pool, timeout: float) -> None:
    if not await pool.turns.take(time.monotonic() + timeout * WAITING_SHARE):
        raise Unavailable(f"the request was not sent, because {CALLS_MAX} earlier calls of this client were still in flight")


def watch_since(page: Json) -> str:
    """The position from which a watch continues a page of keys. A node of the previous release sends only the index."""
    return str(page.get("since", page["index"]))


class Caller:
    """The nodes of one cluster, and the session with them."""

    def __init__(
        self, new_io: Callable[[], Io], endpoints: str | Sequence[str], token: str | None, token_file: File | None,
        ca: File | None, timeout: float | timedelta, level: Level, session: str | None, escapes_keys: bool, is_network_trusted: bool,
    ) -> None:
        self._endpoints = Endpoints(endpoints)
        if isinstance(timeout, timedelta):
            timeout = timeout.total_seconds()
        if not 0 < timeout < math.inf:
            raise ValueError(f"timeout must be a positive number of seconds, not {timeout!r}")
        if level not in ("leader", "lease", "follower"):
            raise ValueError(f"consistency must be leader, lease or follower, not {level!r}")
        if session is not None and not SESSION.fullmatch(session):
            raise ValueError(f"session must be the session of another client, not {session!r}")
        self._token = Token(token, token_file)
        self._timeout, self._joining_seconds = timeout, WAIT_MAX + first_share(timeout)
        self._guard = threading.Lock()
        self.level = level
        self.escapes_keys = escapes_keys
        self.session = session
        # Loading the authorities of the machine takes longer than many requests.
        needs_tls = ca is not None or any(endpoint.address.is_encrypted for endpoint in self._endpoints.all)
        self._token_refusal = plain_token_refusal(self._endpoints.all, needs_tls, is_network_trusted)
        if self._token_refusal and self._token.header():
            raise ValueError(self._token_refusal)
        tls = ssl.create_default_context(cafile=ca) if needs_tls else None
        self._new_pool: Callable[[], Pool] = lambda: Pool(new_io(), tls)
        self._pool, self._process = self._new_pool(), os.getpid()

    @property
    def pool(self) -> Pool:
        """The connections of this process and event loop. On inherited ones, a forked process would get the answers for another."""
        if self._process != os.getpid():
            # A thread of the parent may have held the lock during the fork.
            self._pool, self._guard, self._process = self._new_pool(), threading.Lock(), os.getpid()
        while not self._pool.io.is_usable():
            self._pool = self._new_pool()
        return self._pool

    @property
    def io(self) -> Io:
        return self.pool.io

    @property
    def history(self) -> str:
        """The cluster and its epoch. It changes when the cluster is restored."""
        return (self.session or "").rpartition(".")[0]

    def _saw(self, token: str, has_changed: bool) -> None:
        """Keeps the newest session token. Answers can arrive in any order, and from a node that is still in an earlier epoch."""
        history, _, index = token.rpartition(".")
        with self._guard:
            known_history, _, known_index = (self.session or "").rpartition(".")
            if history and history == known_history and index.isascii() and index.isdigit():
                if int(index) > int(known_index):
                    self.session = token
                return
            seen = SESSION.fullmatch(token)
            known = SESSION.fullmatch(self.session or "")
            if not seen or not known:
                is_newer = has_changed or bool(seen)
            elif seen["cluster"] == known["cluster"]:
                is_newer = int(seen["epoch"]) > int(known["epoch"])
            else:
                is_newer = has_changed or int(seen["epoch"]) >= int(known["epoch"])
            if is_newer:
                self.session = token if seen else None

    async def call(
        self, method: str, path: str, query: Mapping[str, object] = {}, body: Json | bytes | None = None,
        headers: Mapping[str, str] = {}, timeout: float | None = None, *, is_raw: bool = False, is_repeatable: bool = True,
    ) -> Attempt:
        """Sends a request. A repeatable write needs an id or an idempotency key. The answer to a raw request need not be JSON."""
        request = self._request(method, path, query, body, headers, is_raw, is_repeatable)
        timeout = self._timeout if timeout is None else timeout
        pool, deadline = self.pool, time.monotonic() + timeout
        if WITHOUT_TURN.match(path):
            return await self._attempts(pool, request, timeout, deadline)
        if not pool.turns.try_take():
            await await_turn(pool, timeout)
        try:
            return await self._attempts(pool, request, timeout, deadline)
        finally:
            pool.turns.pass_on()

    async def post(self, path: str, body: Json, headers: Mapping[str, str] = {}) -> Json:
        """Sends a write with an id to a path whose requests can be joined."""
        text, timeout = ENCODER.encode(body), self._timeout
        pool, deadline = self.pool, time.monotonic() + timeout
        call, first = Call(joined_text(path, text, headers), deadline), None
        if not pool.turns.try_take():
            await await_turn(pool, timeout)
        try:
            # A call that has little time left would shorten the attempt of the others.
            if len(text) <= JOINED_BYTES_MAX and time.monotonic() < deadline - self._joining_seconds:
                await pool.joiner.join(call, self._send_joined)
            if call.response:
                whole, own = call.response
                # Nearly all calls end here, and need no more than this.
                if own and own["status"] in (200, 201) and own["body"] and "quorate-warning" not in own["headers"]:
                    data: Json = own["body"]
                    return data
                first = own_attempt(whole, own)
            elif call.may_be_sent:
                first = Attempt(self._endpoints.first(needs_leader=True), time.monotonic(), None, ConnectionError("the request was interrupted"))
            return (await self._attempts(pool, post_request(path, text, headers), timeout, deadline, first)).data
        finally:
            pool.turns.pass_on()
            pool.joiner.leave(call)

    async def _send_joined(self, calls: list[Call]) -> None:
        pool, endpoint, deadline = self.pool, self._endpoints.first(needs_leader=True), min(call.deadline for call in calls)
        whole = await self._attempt(pool, joined_request(calls), endpoint, first_share(self._timeout), deadline)
        if refuses_joining(whole):
            pool.joiner.pause()
            for call in calls:
                call.may_be_sent = False
        else:
            hand_out(whole, calls)

    async def read_unless(self, is_known: Callable[[], object], path: str, query: Mapping[str, object]) -> Json | None:
        """Reads, unless another call has made that needless while this one waited for its turn."""
        request = self._request("GET", path, query, None, {}, is_raw=False, is_repeatable=True)
        pool, deadline = self.pool, time.monotonic() + self._timeout
        await await_turn(pool, self._timeout)
        try:
            return None if is_known() else (await self._attempts(pool, request, self._timeout, deadline)).data
        finally:
            pool.turns.pass_on()

    def _request(
        self, method: str, path: str, query: Mapping[str, object], body: Json | bytes | None, headers: Mapping[str, str], is_raw: bool,
        is_repeatable: bool,
    ) -> Request:
        for name, value in headers.items():
            if not re.fullmatch(r"[!-~]+( +[!-~]+)*" if is_raw else r"[!-~]+", value):
                raise ValueError(f"{name} must consist of visible ASCII characters, not {value!r}")
        if self._token_refusal and "authorization" in headers:
            raise ValueError(self._token_refusal)
        is_read, is_stream = method == "GET", headers.get("accept") == "text/event-stream"
        sent = {"accept": "application/json", **headers}
        if is_read and not is_raw:
            query = {"consistency": self.level, **query}
            sent["prefer"] = f"{OPTIONAL_FIELDS}, {headers['prefer']}" if "prefer" in headers else OPTIONAL_FIELDS
        if self.escapes_keys and not is_raw and WITH_KEYS.match(f"{method} {path}"):
            query = {**query, "escaped": "true"}
        if query and (parameters := urlencode(present(query))):
            path = f"{path}?{parameters}"
        if isinstance(body, dict):
            body, sent["content-type"] = ENCODER.encode(body).encode(), "application/json"
        needs_leader = not is_read or not (is_stream or query.get("consistency", self.level) == "follower")
        return Request(method, path, sent, body, is_stream, needs_leader, is_raw, is_repeatable, is_read and bool(REPORT.search(path)))

    async def _attempts(self, pool: Pool, request: Request, timeout: float, deadline: float, joined: Attempt | None = None) -> Attempt:
        """Returns the attempt that has succeeded. `joined` is the first one, if the call has had it with others."""
        endpoints, fate = self._endpoints, Fate(request, len(self._endpoints.all))
        endpoint, share, pause_max = endpoints.first(request.needs_leader), first_share(timeout), 0.02
        while joined or time.monotonic() < deadline:
            attempt, joined = joined or await self._attempt(pool, request, endpoint, share, deadline), None
            endpoint, began, token, error, is_success, status, headers, _, data, _ = attempt
            if is_success:
                if "quorate-warning" in headers:
                    logging.getLogger("quorate").warning("%s", headers.to_dict()["quorate-warning"])
                return attempt
            if status == 401 and self._token.header(was_refused=True) != token:
                continue
            if status >= 400 and "code" in data and "outcome" in data:
                if drop_names(request, data):
                    continue
                fate.node_answered(status, restore_names(request, data))
            else:
                if error:
                    fate.broke(endpoints.all[endpoint].url, error)
                else:
                    fate.stranger_answered(endpoint, endpoints.all[endpoint].url, status)
                endpoints.avoid(endpoint, time.monotonic() - began)
            # The leader is overloaded. Another node would only forward the request to it.
            asked_pause = int(rest) if status == 429 and re.fullmatch(r"[0-9]{1,9}", rest := headers.get("retry-after")) else 0
            if time.monotonic() - began >= share * 0.9:
                share *= 2
            pause = random.uniform(0, pause_max) + asked_pause * random.uniform(1, 1.2)
            endpoint, pause_max = endpoints.leave(endpoint), min(1, pause_max * 2)
            # An attempt without time for its answer could only turn a certain outcome into an unknown one.
            if not fate.may_repeat or time.monotonic() + pause + 0.05 > deadline:
                break
            await pool.io.sleep(pause)
        raise fate.end()

    async def _attempt(self, pool: Pool, request: Request, endpoint: int, share: float, deadline: float) -> Attempt:
        """Sends a request once, and notes what its answer says about the session and the leader."""
        began, token = time.monotonic(), self._token.header()
        try:
            status, headers, body, stream = await self._exchange(pool, request, endpoint, token, share, deadline)
        except OSError as error:
            if not isinstance(error, NotSent):
                # Whatever has killed this connection has probably killed the idle ones too, and each would cost another attempt.
                pool.forget(self._endpoints.all[endpoint].address)
            return Attempt(endpoint, began, token, error)
        # The body of a raw success can be the value of a key, which may look like a problem.
        is_opaque = stream is not None or (request.is_raw and is_success_of_node(status, headers))
        data = {} if is_opaque else document(body)
        self._saw(headers.get("quorate-session"), data.get("code") == "history_changed")
        self._endpoints.answered(endpoint, headers)
        is_success = is_opaque or (bool(data) and is_success_of_node(status, headers))
        return Attempt(endpoint, began, token, None, is_success, status, headers, body, data, stream)

    async def _exchange(
        self, pool: Pool, request: Request, endpoint: int, token: str | None, share: float, deadline: float,
    ) -> tuple[int, Headers, bytes, Connection | None]:
        """Returns the status, the headers, and the body or the connection of a stream."""
        chosen, until = self._endpoints.all[endpoint], min(time.monotonic() + share, deadline)
        connection = pool.reuse(chosen.address) or await pool.connect(chosen.address, until)
        try:
            # No further attempt can follow a request that is not repeatable, and none should follow a report.
            until = until if request.is_repeatable and not request.is_report else deadline
            limit = until - time.monotonic()
            if limit <= 0:
                raise NotSent("timed out") from TimedOut()
            # The node gets less time, so that its answer arrives before the client gives up.
            sent = {**request.headers, "quorate-timeout": f"{max(1, int(min(limit, NODE_TIMEOUT_MAX) * 900))}ms"}
            if token:
                sent.setdefault("authorization", token)
            if session := self.session:
                sent.setdefault("quorate-session", session)
            encoded = encode(request.method, request.target, chosen, sent, request.body)
            if request.is_report and len(self._endpoints.all) > 1:
                await ask_while_ready(pool, connection, encoded, chosen, request.needs_leader, share, deadline)
            else:
                await connection.ask(encoded, until)
            status, headers = connection.answer.status, connection.answer.headers
            if request.is_stream and is_success_of_node(status, headers):
                return status, headers, b"", connection
            # Only another node is a reason to give up an answer that is still arriving.
            body = await connection.body(limit, until if len(self._endpoints.all) > 1 else deadline)
        except BaseException:
            pool.discard(connection)
            raise
        pool.give_back(connection)
        return status, headers, without_mark(headers, body) if request.is_raw else body, None

    async def raw(
        self, method: str, path: str, query: Mapping[str, object], body: Json | bytes | None, headers: Mapping[str, str], is_repeatable: bool,
    ) -> Attempt:
        """Checks and sends a request that the program has composed."""
        if method not in ("GET", "POST", "PUT", "PATCH", "DELETE"):
            raise ValueError(f"the method must be GET, POST, PUT, PATCH or DELETE, not {method!r}")
        # Without the slash, the path would continue the address of the node.
        if not re.fullmatch(r"/[!-~]*", path) or re.search(r"[?#]", path):
            raise ValueError(f"a path must begin with a slash, be percent-encoded and have no query, not {path!r}")
        for name in headers:
            if not re.fullmatch(r"[\w!#$%&'*+.^`|~-]+", name, re.ASCII):
                raise ValueError(f"{name!r} is not the name of a header")
        path = re.sub(r'["<>`{}]', lambda found: quote(found[0]), path)
        headers = {name.lower(): value for name, value in headers.items() if name.lower() not in OWN_HEADERS}
        headers.setdefault("accept", "*/*")
        if "text/event-stream" in headers["accept"]:
            raise ValueError("a raw request cannot follow a stream: use watch or feed")
        query = {name: str(value).lower() if isinstance(value, bool) else value for name, value in present(query).items()}
        # A path without read levels refuses the parameter, but ignores the header.
        if method == "GET":
            headers.setdefault("quorate-consistency", self.level)
            # Unlike JSON, the body may not show its own end.
            headers[END_MARK] = "1"
        return await self.call(method, path, query, body, headers, is_raw=True, is_repeatable=is_repeatable or method == "GET")

    async def page(self, source: Source, limit: float | None, cursor: str | None) -> Json:
        """Reads one page of a list."""
        return (await self.call("GET", source.path, {**source.query, "limit": limit, "cursor": cursor})).data

    async def pages(self, source: Source, limit: int | None = None) -> AsyncGenerator[Json, None]:
        """Reads the pages of a list, until they have `limit` rows."""
        if limit is not None and (type(limit) is not int or limit < 0):
            raise ValueError(f"limit must be a whole number without a sign, not {limit!r}")
        cursor, left = None, math.inf if limit is None else limit
        while left > 0:
            page = await self.page(source, min(left, PAGE_ROWS_MAX), cursor)
            if cursor is None and "complete_from" in page:
                logging.getLogger("quorate").warning("the list %s may lack transfers from before %s", source.path, page["complete_from"])
            left -= len(page["data"])
            yield page
            if not (cursor := page["next_cursor"]):
                return

    async def events(
        self, path: str, query: Mapping[str, object], since: str | None, headers: Mapping[str, str] = {},
    ) -> AsyncGenerator[tuple[str, str, Json], None]:
        """Yields the id, the name and the data of each event. If a node fails, the next one continues after the last event."""
        headers = {**headers, "accept": "text/event-stream"}
        while True:
            answer = await self.call("GET", path, {**query, "since": since}, headers=headers)
            assert answer.connection
            # `since` belongs to this history, even if another call takes the client into that of a restored cluster.
            if session := answer.headers.get("quorate-session"):
                headers["quorate-session"] = session
            pool, process, parser = self.pool, os.getpid(), EventParser()
            try:
                # After a fork, the stream stays with the parent.
                while pool is self.pool and (chunk := await answer.connection.piece(SILENCE_MAX)):
                    for since, kind, data in parser.read(chunk):
                        yield since, kind, json.loads(data)
            except OSError:
                pass
            finally:
                if process == os.getpid():
                    pool.discard(answer.connection)
            self._endpoints.leave(answer.endpoint)
            await self.io.sleep(random.uniform(0.02, 0.1))
