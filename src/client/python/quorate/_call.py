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
from typing import Any, AsyncGenerator, Callable, Dict, Literal, Mapping, NamedTuple, Sequence, Union
from urllib.parse import quote, urlencode

import httpx

from ._events import EventParser
from ._io import Io

File = Union[str, "os.PathLike[str]"]
Json = Dict[str, Any]
Level = Literal["leader", "lease", "follower"]

# A node sends an event at least every five seconds.
SILENCE_MAX = 12
PAGE_ROWS_MAX = 1000
# A read has some fields only if the header `Prefer` asks for them.
OPTIONAL_FIELDS = "refunds, authors, dates, disputes"
# httpx passes on some errors of TLS unchanged.
BROKEN = (httpx.RequestError, ssl.SSLError)
# The requests that have keys, or whose responses have.
WITH_KEYS = re.compile(r"\w+ /v1/kv(/|$|-txn|-watch|-history)|GET /v1/leases/")
SESSION = re.compile(r"v1\.(?P<cluster>[0-9a-f]{8})\.(?P<epoch>[0-9]+)\.(?P<index>[0-9]+)")


class Error(Exception):
    """A call has failed. The subclass tells whether it may have changed something."""


class Refused(Error):
    """The call changed nothing, and a repetition would be refused too."""

    def __init__(self, problem: Json) -> None:
        super().__init__(problem)
        #: The problem document of the node.
        self.problem = problem
        #: The stable error code, such as `exceeds_credits`.
        self.code: str = problem["code"]

    def __str__(self) -> str:
        return describe(self.problem)


class Unavailable(Error):
    """No node executed the call in time. It changed nothing, and a repetition may succeed."""


class Unknown(Error):
    """The change may have been made, or may still be made. Repeat the call with the same id or idempotency key."""

    def __init__(self, why: str, idempotency_key: str | None = None) -> None:
        super().__init__(why)
        #: The key that a repetition needs, if its method takes one.
        self.idempotency_key = idempotency_key


class Answer(NamedTuple):
    """The success of a request. `data` is empty for a stream. `sent` is the time at which the successful attempt began."""

    data: Json
    response: httpx.Response
    node: int
    sent: float
    body: bytes = b""


class Source(NamedTuple):
    """The request for a list. `older_query` replaces `query` for a node that does not know all its parameters."""

    path: str
    query: Mapping[str, object] = {}
    older_query: Mapping[str, object] | None = None


def describe(problem: Json) -> str:
    details = [error["detail"] for error in problem.get("errors", [])] or [problem.get("detail", "")]
    return f"{'; '.join(details)} ({problem['code']})"


def segment(name: str) -> str:
    """Encodes an id or a key for a path. Dots are encoded too, because HTTP libraries remove `..` from paths."""
    if not isinstance(name, str) or not name:
        raise ValueError(f"an id or a key must be a string that is not empty, not {name!r}")
    return quote(name, safe="").replace(".", "%2E")


def keyed(key: str | None = None) -> dict[str, str]:
    """Returns the header that makes a write safe to repeat."""
    return {"idempotency-key": os.urandom(16).hex() if key is None else key}


def present(fields: Mapping[str, object]) -> Json:
    """Leaves out the fields that are None. A node refuses a field that it does not know, even if it is null."""
    return {name: value for name, value in fields.items() if value is not None}


def is_final(refusal: Json, headers: Mapping[str, str]) -> bool:
    """Tells whether a refusal also holds for an earlier attempt, which may still be on its way to another node."""
    # Only the replicated state can promise that. A freeze can end, and its refusal is stored only under an idempotency key.
    return refusal.get("index") is not None and (refusal["code"] != "account_frozen" or "idempotency-key" in headers)


def is_endpoint(url: str) -> bool:
    try:
        return bool(re.fullmatch(r"https?://[^/?#@\s]+/?", url) and httpx.URL(url).host) and 0 <= (httpx.URL(url).port or 0) < 2**16
    except httpx.InvalidURL:
        return False


def document(body: bytes) -> Json:
    try:
        data = json.loads(body)
    except ValueError:
        return {}
    return data if isinstance(data, dict) else {}


class Caller:
    """The nodes of one cluster, and the session with them."""

    def __init__(
        self, io: Callable[[ssl.SSLContext], Io], endpoints: str | Sequence[str], token: str | None, token_file: File | None,
        ca: File | None, timeout: float | timedelta, level: Level, session: str | None, escapes_keys: bool,
    ) -> None:
        urls = re.findall(r"[^,\s]+", endpoints) if isinstance(endpoints, str) else list(endpoints)
        # The message does not show the endpoints, because they may contain a password.
        if not urls or not all(map(is_endpoint, urls)):
            raise ValueError("endpoints must be URLs such as http://127.0.0.1:7001, without a user or a path")
        if isinstance(timeout, timedelta):
            timeout = timeout.total_seconds()
        if not 0 < timeout < math.inf:
            raise ValueError(f"timeout must be a positive number of seconds, not {timeout!r}")
        if level not in ("leader", "lease", "follower"):
            raise ValueError(f"consistency must be leader, lease or follower, not {level!r}")
        if session is not None and not SESSION.fullmatch(session):
            raise ValueError(f"session must be the session of another client, not {session!r}")
        if token_file is not None:
            if token is not None:
                raise ValueError("give either a token or a token file, not both")
            with open(token_file, encoding="utf-8-sig") as file:
                token = file.read()
        if token is not None and not re.fullmatch(r"[!-~]+", token.strip()):
            raise ValueError("the token is empty, or has characters that no token has")
        self._headers = {} if token is None else {"authorization": f"Bearer {token.strip()}"}
        self._urls = [url.rstrip("/") for url in urls]
        self._node = 0
        self._timeout = timeout
        self._guard = threading.Lock()
        self.level = level
        self.escapes_keys = escapes_keys
        self.session = session
        # Loading the authorities of the machine takes longer than many requests. A context without them trusts nobody.
        needs_authorities = ca is not None or any(url.startswith("https:") for url in urls)
        tls = ssl.create_default_context(cafile=ca) if needs_authorities else ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._new_io: Callable[[], Io] = lambda: io(tls)
        self._io, self._process = self._new_io(), os.getpid()

    @property
    def io(self) -> Io:
        """The connections of this process. On inherited ones, a forked process would get the answers for another."""
        if self._process != os.getpid():
            # A thread of the parent may have held the lock during the fork.
            self._io, self._guard, self._process = self._new_io(), threading.Lock(), os.getpid()
        return self._io

    @property
    def history(self) -> str:
        """The cluster and its epoch. It changes when the cluster is restored."""
        return (self.session or "").rpartition(".")[0]

    def _saw(self, token: str, has_changed: bool) -> None:
        """Keeps the newest session token. Answers can arrive in any order, and from a node that is still in an earlier epoch."""
        seen = SESSION.fullmatch(token)
        with self._guard:
            known = SESSION.fullmatch(self.session or "")
            if not seen or not known:
                is_newer = has_changed or bool(seen)
            elif seen["cluster"] == known["cluster"]:
                is_newer = (int(seen["epoch"]), int(seen["index"])) > (int(known["epoch"]), int(known["index"]))
            else:
                is_newer = has_changed or int(seen["epoch"]) >= int(known["epoch"])
            if is_newer:
                self.session = token if seen else None

    def _failed(self, node: int) -> int:
        """Returns the next node. Later calls also begin there."""
        following = (node + 1) % len(self._urls)
        if self._node == node:
            self._node = following
        return following

    async def call(
        self, method: str, path: str, query: Mapping[str, object] = {}, body: Json | bytes | None = None,
        headers: Mapping[str, str] = {}, timeout: float | None = None, *, is_raw: bool = False, is_repeatable: bool = True,
    ) -> Answer:
        """Sends a request. A repeatable write needs an id or an idempotency key. The answer to a raw request need not be JSON."""
        for name, value in headers.items():
            if not re.fullmatch(r"[!-~]+( +[!-~]+)*" if is_raw else r"[!-~]+", value):
                raise ValueError(f"{name} must consist of visible ASCII characters, not {value!r}")
        is_read, is_stream = method == "GET", headers.get("accept") == "text/event-stream"
        query = {"consistency": self.level, **query} if is_read and not is_raw else query
        if self.escapes_keys and not is_raw and WITH_KEYS.match(f"{method} {path}"):
            query = {**query, "escaped": "true"}
        parameters = urlencode(present(query))
        target = f"{path}?{parameters}" if parameters else path
        sent = {"accept": "application/json", **self._headers, **headers}
        if is_read and not is_raw:
            sent["prefer"] = f"{OPTIONAL_FIELDS}, {headers['prefer']}" if "prefer" in headers else OPTIONAL_FIELDS
        if isinstance(body, dict):
            body, sent["content-type"] = json.dumps(body).encode(), "application/json"

        timeout = self._timeout if timeout is None else timeout
        deadline, share, pause_max = time.monotonic() + timeout, min(2, timeout / 4) if is_repeatable else timeout, 0.02
        node, doubt, why, was_answered = self._node, "", "", False
        refusing: set[int] = set()
        while (limit := min(share, deadline - time.monotonic())) > 0:
            url, pause = self._urls[node], random.uniform(0, pause_max)
            # The node gets less time, so that its answer arrives before the client gives up.
            sent["quorate-timeout"] = f"{max(1, int(min(limit, 60) * 900))}ms"
            sent.pop("quorate-session", None)
            if session := headers.get("quorate-session", self.session):
                sent["quorate-session"] = session
            limits = httpx.Timeout(limit).as_dict()
            request = httpx.Request(method, url + target, content=body, headers=sent, extensions={"timeout": limits})
            io, began = self.io, time.monotonic()
            try:
                # Only another node is a reason to give up an answer that is still arriving.
                response = await io.send(request, began + limit if len(self._urls) > 1 else deadline)
                is_success = (response.is_success or response.status_code == 304) and "quorate-served-by" in response.headers
                if is_success and is_stream:
                    limits["read"] = SILENCE_MAX
                    io.pool.lift_deadline(request)
                    self._saw(response.headers.get("quorate-session", ""), False)
                    return Answer({}, response, node, began)
                try:
                    content = b"".join([chunk async for chunk in io.chunks(response)])
                finally:
                    await io.drop(response)
            except BROKEN as error:
                failure = f"{url}: {str(error) or type(error).__name__}"
                may_be_applied = not isinstance(error, (httpx.ConnectError, httpx.ConnectTimeout))
                # An answer says more than an error, and an error more than a timeout: the last attempt can have only milliseconds.
                if not why or not (was_answered or isinstance(error, httpx.TimeoutException)):
                    why = failure
            else:
                # The body of a raw success can be the value of a key, which may look like a problem.
                status, data = response.status_code, {} if is_success and is_raw else document(content)
                self._saw(response.headers.get("quorate-session", ""), data.get("code") == "history_changed")
                if is_success and (data or is_raw):
                    if warning := response.headers.get("quorate-warning"):
                        logging.getLogger("quorate").warning("%s", warning)
                    return Answer(data, response, node, began, content)
                if status >= 400 and "code" in data and "outcome" in data:
                    failure, may_be_applied = describe(data), data["outcome"] != "not_applied"
                    is_passing = data.get("retryable") or status >= 500 or (status == 421 and data["code"] != "wrong_host")
                    if not may_be_applied and not is_passing:
                        if doubt and not is_final(data, headers):
                            raise Unknown(f"{doubt}; then {failure}", headers.get("idempotency-key"))
                        raise Refused(data)
                    refusing.clear()
                else:
                    failure = f"{url} answers HTTP {status}, but not as a node of Quorate does"
                    # A proxy may have forwarded the request before it failed or stopped waiting.
                    may_be_applied = not 400 <= status < 500 or status in (408, 499)
                    if not may_be_applied and status not in (404, 421, 425, 429):
                        refusing.add(node)
                    if len(refusing) == len(self._urls) and not doubt:
                        raise Refused({"code": f"http_{status}", "status": status, "detail": failure, "outcome": "not_applied"})
                why, was_answered = failure, True
                # The leader is overloaded. Another node would only forward the request to it.
                if status == 429 and re.fullmatch(r"[0-9]{1,9}", rest := response.headers.get("retry-after", "")):
                    pause += int(rest) * random.uniform(1, 1.2)
            if may_be_applied and not is_read:
                doubt = doubt or failure
            if time.monotonic() - began >= limit * 0.9:
                share *= 2
            node, pause_max = self._failed(node), min(1, pause_max * 2)
            if doubt and not is_repeatable:
                break
            # An attempt without time for its answer could only turn a certain outcome into an unknown one.
            if time.monotonic() + pause + 0.05 > deadline:
                break
            await self.io.sleep(pause)
        raise Unknown(doubt, headers.get("idempotency-key")) if doubt else Unavailable(why or "the timeout is too short for a request")

    async def raw(
        self, method: str, path: str, query: Mapping[str, object], body: Json | bytes | None, headers: Mapping[str, str], is_repeatable: bool,
    ) -> Answer:
        """Checks and sends a request that the program has composed."""
        if method not in ("GET", "POST", "PUT", "PATCH", "DELETE"):
            raise ValueError(f"the method must be GET, POST, PUT, PATCH or DELETE, not {method!r}")
        # Without the slash, the path would continue the address of the node.
        if not re.fullmatch(r"/[!-~]*", path) or re.search(r"[?#]", path):
            raise ValueError(f"a path must begin with a slash, be percent-encoded and have no query, not {path!r}")
        headers = {name.lower(): value for name, value in headers.items()}
        headers.setdefault("accept", "*/*")
        if "text/event-stream" in headers["accept"]:
            raise ValueError("a raw request cannot follow a stream: use watch or feed")
        query = {name: str(value).lower() if isinstance(value, bool) else value for name, value in present(query).items()}
        # A path without read levels refuses the parameter, but ignores the header.
        if method == "GET":
            headers.setdefault("quorate-consistency", self.level)
        return await self.call(method, path, query, body, headers, is_raw=True, is_repeatable=is_repeatable or method == "GET")

    async def page(self, source: Source, limit: float | None, cursor: str | None) -> Json:
        """Reads one page of a list."""
        place = {"limit": limit, "cursor": cursor}
        try:
            return (await self.call("GET", source.path, {**source.query, **place})).data
        except Refused as refusal:
            # A list that an older node has begun has a cursor for the older query.
            if source.older_query is None or refusal.code not in ("unknown_parameter", "invalid_cursor"):
                raise
        return (await self.call("GET", source.path, {**source.older_query, **place})).data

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
            _, response, node, _, _ = await self.call("GET", path, {**query, "since": since}, headers=headers)
            # `since` belongs to this history, even if another call takes the client into that of a restored cluster.
            if session := response.headers.get("quorate-session"):
                headers["quorate-session"] = session
            io, parser = self.io, EventParser()
            try:
                async for chunk in io.chunks(response):
                    for since, kind, data in parser.read(chunk):
                        yield since, kind, json.loads(data)
                    # After a fork, the stream stays with the parent.
                    if io is not self.io:
                        break
            except BROKEN:
                pass
            finally:
                if io is self.io:
                    await io.drop(response)
            self._failed(node)
            await self.io.sleep(random.uniform(0.02, 0.1))
