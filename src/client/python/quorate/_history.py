"""What an event has changed, in the feed and in the history of an account or a payment."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

from ._amounts import to_decimal
from ._call import Json, Source, segment

AMOUNTS = ("amount", "change", "remaining", "credit_limit")


@dataclass(frozen=True)
class ObjectChange:
    """The effect of an event on one object. The values have the names of the API, and amounts are `Decimal`."""

    object: Literal["ledger", "account", "transfer"]
    #: None for an earlier transfer whose period file is missing.
    id: str | None
    #: The id of the event that has created the object.
    origin: str
    ledger: str
    #: The values that were replaced, without the fields that had none. None for a new object.
    before: dict[str, Any] | None
    after: dict[str, Any]


@dataclass(frozen=True)
class Fact:
    """An event in a history. `author` is the name of the token, if there was one."""

    id: str
    kind: str
    time: str
    author: str | None
    changes: list[ObjectChange]
    #: What the cluster has not recorded or cannot read, such as "author" or "before.credit_limit".
    unknown: list[str]


def history_list(resource: str, id: str, newest_first: bool) -> Source:
    return Source(f"/v1/{resource}/{segment(id)}/history", {"sort": "-time" if newest_first else None})


def to_object_change(row: Json) -> ObjectChange:
    def with_decimals(values: Json) -> dict[str, Any]:
        return {name: to_decimal(value, row["scale"]) if name in AMOUNTS else value for name, value in values.items()}

    before = with_decimals(row["before"]) if "before" in row else None
    return ObjectChange(row["object"], row.get("id"), row["origin"], row["ledger"], before, with_decimals(row["after"]))


def to_fact(row: Json) -> Fact:
    changes = [to_object_change(change) for change in row["changes"]]
    return Fact(row["id"], row["kind"], row["time"], row.get("author"), changes, row.get("unknown", []))
