"""Combines the failed attempts of a call into its outcome."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, NamedTuple

from ._errors import Error, Unavailable, Unknown, describe, to_refusal
from ._headers import Headers
from ._http import NO_HEADERS, Connection
from ._io import NotSent, TimedOut


class MadeKey(str):
    """An idempotency key that the client has made, so that no earlier call can have used it."""


@dataclass
class Request:
    """The parts of a request that all attempts share."""

    method: str
    target: str
    headers: dict[str, str]
    body: bytes | None
    is_stream: bool
    needs_leader: bool
    #: The answer need not be JSON.
    is_raw: bool
    is_repeatable: bool
    #: A read whose work can grow with the books.
    is_report: bool
    #: The body as the call has written it, while `body` has the spelling of `drop_names`.
    named_body: bytes | None = None


class Attempt(NamedTuple):
    """One exchange with an endpoint, which began at the time `sent`. It has an `error`, or an answer of any program."""

    endpoint: int
    sent: float
    token: str | None
    error: OSError | None = None
    is_success: bool = False
    status: int = 0
    headers: Headers = NO_HEADERS
    body: bytes = b""
    data: dict[str, Any] = {}  # noqa: RUF012
    #: A stream has this and no data.
    connection: Connection | None = None


class Fate:
    """After an attempt that may have been applied, the outcome stays unknown until a later answer proves it."""

    def __init__(self, request: Request, endpoints: int) -> None:
        self._request, self._endpoints = request, endpoints
        #: The failure of the first attempt that may have been applied.
        self._doubt = ""
        self._why = ""
        self._was_answered = False
        #: The endpoints at which another program than a node has refused the request.
        self._refusing: set[int] = set()

    @property
    def may_repeat(self) -> bool:
        return self._request.is_repeatable or not self._doubt

    def broke(self, url: str, error: OSError) -> None:
        """Adds an attempt without an answer."""
        failure = f"{url}: {str(error) or type(error).__name__}"
        # An answer says more than an error, and an error more than a timeout: the last attempt can have only milliseconds.
        if not self._why or not (self._was_answered or isinstance(error.__cause__ or error, TimedOut)):
            self._why = failure
        if not isinstance(error, NotSent):
            self._may_be_applied(failure)

    def node_answered(self, status: int, problem: dict[str, Any]) -> None:
        """Adds the error of a node. Raises the outcome if a repetition would get the same answer."""
        self._why, self._was_answered = describe(problem), True
        self._refusing.clear()
        is_passing = problem.get("retryable") or status >= 500 or (status == 421 and problem["code"] != "wrong_host")
        headers = self._request.headers
        if problem["outcome"] != "not_applied":
            self._may_be_applied(self._why)
        elif not is_passing and self._doubt and not problem.get("final"):
            # The earlier attempt may still be on its way, and succeed in a later state.
            raise Unknown(f"{self._doubt}; then {self._why}", headers.get("idempotency-key"))
        elif not is_passing:
            raise to_refusal(problem)
        elif problem["code"] == "read_timeout" and self._request.is_report:
            # A repetition would begin the same work again, with no more time.
            raise self.end()
        elif problem["code"] == "idempotency_keys_full" and not self._doubt and isinstance(headers.get("idempotency-key"), MadeKey):
            # No attempt can have been applied, so a single one without the key cannot execute the write twice.
            del headers["idempotency-key"]
            self._request.is_repeatable = False

    def stranger_answered(self, endpoint: int, url: str, status: int) -> None:
        """Adds the answer of another program, such as a proxy. Raises the refusal if all endpoints refuse."""
        self._why, self._was_answered = f"{url} answers HTTP {status}, but not as a node of Quorate does", True
        # A proxy may have forwarded the request before it failed or stopped waiting.
        may_be_forwarded = not 400 <= status < 500 or status in (408, 499)
        # It may also have sent the request twice. Without an id or a key, the first copy can cause the refusal of the second.
        may_be_second_copy = not self._request.is_repeatable and status in (404, 409, 410, 412, 422)
        if may_be_forwarded or may_be_second_copy:
            self._may_be_applied(self._why)
        elif status not in (404, 421, 425, 429):
            self._refusing.add(endpoint)
        if len(self._refusing) == self._endpoints and not self._doubt:
            raise to_refusal({"code": f"http_{status}", "status": status, "detail": self._why, "outcome": "not_applied"})

    def end(self) -> Error:
        """Returns the outcome if no further attempt follows."""
        if self._doubt:
            return Unknown(self._doubt, self._request.headers.get("idempotency-key"))
        return Unavailable(self._why or "the timeout is too short for a request")

    def _may_be_applied(self, failure: str) -> None:
        if self._request.method != "GET":
            self._doubt = self._doubt or failure
