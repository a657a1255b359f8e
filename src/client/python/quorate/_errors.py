"""The three ways in which a call can fail."""

from __future__ import annotations

from typing import Any


class Error(Exception):
    """A call has failed. The subclass tells whether it may have changed something."""


class Refused(Error):
    """The call changed nothing, and a repetition at once would be refused too."""

    def __init__(self, problem: dict[str, Any]) -> None:
        super().__init__(problem)
        #: The problem document of the node.
        self.problem = problem
        #: The stable error code, such as `exceeds_credits`.
        self.code: str = problem["code"]
        #: No copy of the request can ever succeed. Only this settles an earlier call that has raised `Unknown`.
        self.is_final: bool = problem.get("final", False)

    def __str__(self) -> str:
        return describe(self.problem)


class Unauthorized(Refused):
    """The token is missing, is not valid, or does not permit the call. The id of a transfer stays free."""


class Unavailable(Error):
    """No node executed the call in time. It changed nothing, and a repetition may succeed."""


class Unknown(Error):
    """The change may have been made, or may still be made. Repeat the call with the same id or idempotency key."""

    def __init__(self, why: str, idempotency_key: str | None = None) -> None:
        super().__init__(why)
        #: The key that a repetition needs, if its method takes one.
        self.idempotency_key = idempotency_key


def describe(problem: dict[str, Any]) -> str:
    details = [error["detail"] for error in problem.get("errors", [])] or [problem.get("detail", "")]
    return f"{'; '.join(details)} ({problem['code']})"


def to_refusal(problem: dict[str, Any]) -> Refused:
    return Unauthorized(problem) if problem.get("status") in (401, 403, 407) else Refused(problem)
