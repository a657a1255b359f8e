"""The request that carries joined calls, and the attempt that its answer is for each of them."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ._fate import Attempt, Request
from ._joiner import Call

# A longer body is sent alone, because it would delay the calls beside it.
JOINED_BYTES_MAX = 4096
# The statuses of 4xx that a single request would get too. Any other one may refuse only the joined form, as a node without its path does,
# or a proxy that does not know it.
ALSO_ALONE = (401, 408, 410, 421, 425, 429, 499)
HEADERS = {"accept": "application/json", "content-type": "application/json"}


def joined_text(path: str, body: str, headers: Mapping[str, str]) -> str:
    return f'{{"path":"{path}","headers":{json.dumps(headers)},"body":{body}}}' if headers else f'{{"path":"{path}","body":{body}}}'


def post_request(path: str, body: str, headers: Mapping[str, str] = {}) -> Request:
    return Request("POST", path, {**HEADERS, **headers}, body.encode(), False, True, False, True, False)


def joined_request(calls: list[Call]) -> Request:
    return post_request("/v1/requests", f'{{"requests":[{",".join([call.text for call in calls])}]}}')


def refuses_joining(whole: Attempt) -> bool:
    return 400 <= whole.status < 500 and whole.status not in ALSO_ALONE


def hand_out(whole: Attempt, calls: list[Call]) -> None:
    """Gives each call the attempt `whole`, and its own response in it. Without one, the failure of the whole is its own."""
    responses = whole.data.get("responses") if whole.is_success else None
    if not isinstance(responses, list) or len(responses) != len(calls) or not all(map(is_response, responses)):
        responses, whole = [None] * len(calls), whole._replace(is_success=False)
    for call, response in zip(calls, responses):
        call.response = whole, response


def is_response(own: Any) -> bool:
    return type(own) is dict and type(own.get("status")) is int and type(own.get("headers")) is dict and type(own.get("body")) is dict


def own_attempt(whole: Attempt, own: dict[str, Any] | None) -> Attempt:
    """Returns the attempt that a call has had in `whole`."""
    if own is None:
        return whole
    is_success = 200 <= own["status"] < 300 and bool(own["body"])
    return whole._replace(is_success=is_success, status=own["status"], headers=whole.headers.with_first(own["headers"]), data=own["body"])
