"""The options that select rows or a moment, and their query parameters."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal, TypedDict

from ._call import Json, segment
from ._times import Time, to_time


class Moment(TypedDict, total=False):
    """Right before `at`, or after the log entry `at_index`. With `by="date"`, a payment counts on the day of its metadata `date`."""

    at: Time | None
    at_index: str | None
    by: Literal["date"] | None


class Period(TypedDict, total=False):
    """From `from_` to right before `to`. `since` and `until` are other names for them."""

    from_: Time | None
    to: Time | None
    since: Time | None
    until: Time | None


class AccountFilter(Moment, total=False):
    """The conditions that each listed account meets."""

    ledger: str | None
    prefix: str | None
    ids: Sequence[str] | None
    code: int | None
    metadata: Mapping[str, str] | None


class TransferFilter(Period, total=False):
    """The conditions that each listed transfer meets. `status="held"` lists the open holds of an account.

    A search by `metadata` also finds holds and all steps of each match, unless `steps` is false or there is a filter that steps
    would not meet: status, side, code or period.
    """

    ledger: str | None
    metadata: Mapping[str, str] | None
    steps: bool
    status: Literal["posted", "held"] | None
    side: Literal["debit", "credit"] | None
    code: int | None
    by: Literal["date"] | None
    newest_first: bool


TIME_PARAMETERS = {"at": "at", "from_": "from", "since": "from", "to": "to", "until": "to"}


def to_query(options: Mapping[str, object], form: type) -> Json:
    """Refuses options that `form` lacks, because a typo must not widen a list."""
    if unknown := options.keys() - form.__annotations__.keys():
        raise TypeError(f"there is no option {min(unknown)}")
    given: Json = {name: value for name, value in options.items() if value is not None}
    query: Json = {}
    for name, value in given.items():
        if parameter := TIME_PARAMETERS.get(name):
            if parameter in query:
                raise ValueError("give either from_ and to, or since and until")
            query[parameter] = to_time(value)
        elif name == "metadata":
            if None in value.values():
                raise ValueError("a search needs a value for each name of metadata")
            query.update({f"metadata.{key}": text for key, text in value.items()})
        elif name == "ids":
            query[name] = value if isinstance(value, str) else ",".join(value)
        else:
            query[name] = value
    return query


def transfer_list(account: str | None, options: TransferFilter) -> tuple[str, Json]:
    """Returns the path and the query of a list of transfers."""
    query = to_query(options, TransferFilter)
    if query.pop("newest_first", False):
        query["sort"] = "-created_at"
    is_narrowed = bool(query.keys() & {"status", "side", "code", "from", "to"})
    if query.pop("steps", bool(options.get("metadata")) and not is_narrowed):
        query["steps"] = "true"
    if account is None or "ledger" in query or "steps" in query:
        return "/v1/transfers", {**query, "account": account}
    return f"/v1/accounts/{segment(account)}/transfers", query
