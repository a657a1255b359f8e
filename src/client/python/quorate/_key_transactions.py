"""The conditions, operations and results of a transaction on keys."""

from __future__ import annotations

import base64
from dataclasses import dataclass
from typing import Literal

from ._call import Json, present
from ._records import Entry, to_bytes, to_entry
from ._times import Duration, to_duration


@dataclass(frozen=True)
class Comparison:
    """A condition on a key. It has one of `exists`, `value` and `tag`."""

    key: str
    exists: bool | None = None
    value: str | bytes | None = None
    tag: str | None = None


@dataclass(frozen=True)
class Operation:
    """`put` has a key and a value. `get` and `delete` have a key or a prefix. To delete the empty prefix, and so every key, set `force`."""

    op: Literal["put", "get", "delete"]
    key: str | None = None
    value: str | bytes | None = None
    prefix: str | None = None
    ttl: Duration | None = None
    lease: str | None = None
    force: bool = False


@dataclass(frozen=True)
class OperationResult:
    """The new `tag` after `put`, the `entries` of `get`, or the number of `deleted` keys."""

    tag: str | None
    entries: list[Entry]
    deleted: int


@dataclass(frozen=True)
class KeyTransaction:
    """Whether all conditions held, and a result for each operation of the executed branch."""

    succeeded: bool
    results: list[OperationResult]
    index: str


def value_fields(value: str | bytes | None) -> Json:
    if value is None or isinstance(value, str):
        return {"value": value}
    return {"value": base64.b64encode(to_bytes(value)).decode(), "encoding": "base64"}


def comparison_row(comparison: Comparison) -> Json:
    return present({"key": comparison.key, "exists": comparison.exists, "mod_index": comparison.tag, **value_fields(comparison.value)})


def operation_row(operation: Operation) -> Json:
    return present({**vars(operation), "ttl": to_duration(operation.ttl), "force": operation.force or None, **value_fields(operation.value)})


def to_key_transaction(data: Json) -> KeyTransaction:
    results = [OperationResult(row.get("mod_index"), list(map(to_entry, row.get("keys", []))), row.get("deleted", 0)) for row in data["results"]]
    return KeyTransaction(data["succeeded"], results, data["index"])
