"""The options that select rows or a moment, and their query parameters."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal, TypedDict

from ._call import Json, Source, segment
from ._times import Time, Zone, is_day, to_time


class Moment(TypedDict, total=False):
    """Right before `at`, or after the log entry `at_index`. If `at` is a day, a transfer counts on its `date`."""

    at: Time | None
    at_index: str | None
    time_zone: Zone | None
    by: Literal["date"] | None


class Period(TypedDict, total=False):
    """From `from_` to right before `to`. `since` and `until` are other names for them."""

    from_: Time | None
    to: Time | None
    since: Time | None
    until: Time | None
    time_zone: Zone | None


class StatementFilter(Period, total=False):
    """In a period of days, a transfer counts on its `date`. A list takes days only with `by="date"`."""

    by: Literal["date"] | None


class TurnoverFilter(StatementFilter, total=False):
    """The transfers that count."""

    code: int | None


class AccountFilter(Moment, total=False):
    """The conditions that each listed account meets."""

    ledger: str | None
    prefix: str | None
    ids: Sequence[str] | None
    status: Literal["negative", "frozen", "closed"] | None
    code: int | None
    metadata: Mapping[str, str] | None


class TransactionFilter(TurnoverFilter, total=False):
    """The conditions that a posting meets. A later step, such as a capture, counts as if it had the `metadata` of its earlier transfer."""

    ledger: str | None
    #: The beginning of the id of one of the two accounts.
    prefix: str | None
    metadata: Mapping[str, str] | None
    kind: Literal["transfer", "hold", "adjust", "capture", "void", "refund"] | None
    status: Literal["posted", "refused", "held", "captured", "voided", "expired", "adjusted"] | None
    side: Literal["debit", "credit"] | None
    #: The name of the token that has posted it.
    author: str | None
    forced: Literal[True] | None
    #: Selects chargebacks.
    dispute: Literal["open", "won", "lost", "any"] | None
    newest_first: bool
    #: Shows the list after this recent log entry, such as the `index` of an account.
    at_index: str | None


class TransferFilter(TransactionFilter, total=False):
    """The conditions that each listed transfer meets.

    With `steps`, only the own metadata of a transfer counts. True adds all steps of each match, whatever the other conditions are.
    """

    steps: bool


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
        elif name == "newest_first":
            query["sort"] = "-created_at" if value else None
        elif name == "forced":
            query[name] = str(value).lower()
        else:
            query[name] = value
    return query


def report_query(options: Mapping[str, object], form: type) -> Json:
    query = to_query(options, form)
    # A node of 0.1.7 would count by the time of posting.
    return {"by": "date", **query} if first_day(query) else query


def list_query(options: Mapping[str, object], form: type) -> Json:
    query = to_query(options, form)
    if "by" not in query and (day := first_day(query)):
        raise ValueError(f'{day} could be the date of a transfer or its day of posting: add by="date", or write a time such as {day}T00:00:00Z')
    return query


def first_day(query: Json) -> str | None:
    return next((query[name] for name in TIME_PARAMETERS.values() if is_day(query.get(name))), None)


def transaction_list(account: str | None, options: TransactionFilter) -> Source:
    return Source("/v1/transactions", {**list_query(options, TransactionFilter), "account": account})


def transfer_list(account: str | None, options: TransferFilter) -> Source:
    query = list_query(options, TransferFilter)
    steps = query.pop("steps", None)
    if steps is None and options.get("metadata"):
        return Source("/v1/transfers", {**query, "account": account, "inherit": "true"})
    if account is None or "ledger" in query or steps:
        return Source("/v1/transfers", {**query, "account": account, "steps": "true" if steps else None})
    return Source(f"/v1/accounts/{segment(account)}/transfers", query)
