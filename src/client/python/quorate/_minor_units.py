"""Minor units for nodes of 0.1.7, which know no names such as `amount_minor`, and read digits under the plain name as minor units.

No node reads either spelling as another amount, and an idempotency key takes both for the same request.
"""

from __future__ import annotations

import json
from typing import Any

from ._fate import Request

SUFFIX = "_minor"
MIXED = "a node and its leader have different versions, and share no spelling of minor units: write a decimal amount, or list all nodes"


def drop_names(request: Request, problem: dict[str, Any]) -> bool:
    """Gives the request the plain names if a node does not know those of its minor units. Returns whether it did."""
    is_unknown = any(error["code"] == "unknown_field" and error.get("pointer", "").endswith(SUFFIX) for error in problem.get("errors", []))
    if not is_unknown or request.is_raw or request.body is None or request.named_body:
        return False
    request.body, request.named_body = json.dumps(with_plain_names(json.loads(request.body)), separators=(",", ":")).encode(), request.body
    return True


def restore_names(request: Request, problem: dict[str, Any]) -> dict[str, Any]:
    """Undoes `drop_names` if a node demands the names. Returns the problem, which is then a passing one: the leader takes one spelling."""
    if not request.named_body or not any(SUFFIX in error["detail"] for error in problem.get("errors", [])):
        return problem
    request.body, request.named_body = request.named_body, None
    return {**problem, "retryable": True, "detail": MIXED, "errors": []}


def with_plain_names(value: object) -> object:
    if isinstance(value, dict):
        return {name.removesuffix(SUFFIX): member if name == "metadata" else with_plain_names(member) for name, member in value.items()}
    return list(map(with_plain_names, value)) if isinstance(value, list) else value
