"""Minor units for nodes of 0.1.7, which know no names such as `amount_minor`, and read digits under the plain name as minor units."""

from __future__ import annotations

import json
from typing import Any

from ._fate import Request

SUFFIX = "_minor"
# During an upgrade, each attempt can reach a node of the other version.
RESPELLINGS_MAX = 6


def respell(request: Request, problem: dict[str, Any]) -> bool:
    """Gives the request the other spelling of its minor units, if a node has refused this one. Returns whether it did.

    No node reads either spelling as another amount, and an idempotency key takes both for the same request.
    """
    errors, body = problem.get("errors", []), request.body
    if request.is_raw or body is None or request.respellings == RESPELLINGS_MAX:
        return False
    if request.named_body and any(SUFFIX in error["detail"] for error in errors):
        request.body, request.named_body = request.named_body, None
    elif any(error["code"] == "unknown_field" and error.get("pointer", "").endswith(SUFFIX) for error in errors):
        request.body, request.named_body = json.dumps(with_plain_names(json.loads(body)), separators=(",", ":")).encode(), body
    else:
        return False
    request.respellings += 1
    return True


def with_plain_names(value: object) -> object:
    if isinstance(value, dict):
        return {name.removesuffix(SUFFIX): member if name == "metadata" else with_plain_names(member) for name, member in value.items()}
    return list(map(with_plain_names, value)) if isinstance(value, list) else value
