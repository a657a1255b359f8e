"""The values that the client takes and returns. Times are strings in the format of RFC 3339."""

from __future__ import annotations

import base64
import re
from dataclasses import dataclass
from decimal import Decimal
from typing import Literal, Union

from ._call import Json

#: An amount in the asset, such as "12.50". Numbers are refused: a float is not exact, and an int could mean minor units.
Amount = Union[Decimal, str]


@dataclass(frozen=True)
class Posting:
    """A part of a transaction. It has two accounts and an amount, or a `kind` and the transfer `of` to which it refers."""

    debit_account: str | None = None
    credit_account: str | None = None
    amount: Amount | None = None
    kind: Literal["hold", "capture", "void", "refund"] | None = None
    of: str | None = None
    keep: bool | None = None
    expires_in: int | None = None
    code: int | None = None


@dataclass(frozen=True)
class Account:
    """An account. `available` is the balance without the held money, and None for a past balance."""

    id: str
    ledger: str
    asset: str
    balance: Decimal
    available: Decimal | None
    closed: bool
    code: int
    metadata: dict[str, str]


@dataclass(frozen=True)
class Transfer:
    """A transfer, hold, capture, void or refund. `created` is true if this answer made it, and false if it existed."""

    id: str
    kind: Literal["transfer", "hold", "capture", "void", "refund"]
    status: Literal["posted", "refused", "held", "captured", "voided", "expired"]
    debit_account: str
    credit_account: str
    amount: Decimal
    remaining: Decimal | None
    of: str | None
    code: int
    metadata: dict[str, str]
    created_at: str
    created: bool


@dataclass(frozen=True)
class StatementLine:
    """The opening balance, a transfer with the balance after it, or the closing balance."""

    type: Literal["opening", "transfer", "closing"]
    id: str | None
    time: str | None
    other_account: str | None
    debit: Decimal | None
    credit: Decimal | None
    balance: Decimal


@dataclass(frozen=True)
class Event:
    """A change of the ledger. `data` is the object as the API has it, with amounts in minor units."""

    id: str
    kind: str
    transfer: Transfer | None
    data: Json


@dataclass(frozen=True)
class Entry:
    """A key with its value. Every write gives it a new `tag`."""

    key: str
    value: bytes
    tag: str

    @property
    def text(self) -> str:
        """The value, read as UTF-8."""
        return self.value.decode()


@dataclass(frozen=True)
class Listing:
    """Keys in byte order. A watch since `index` misses no later change."""

    entries: list[Entry]
    index: str


@dataclass(frozen=True)
class Change:
    """A change of a key. `entry` is None if the key was deleted."""

    id: str
    key: str
    entry: Entry | None


def to_minor(amount: Amount, scale: int) -> str:
    """Converts with digits only, because arithmetic would round to the precision of the decimal context."""
    text = format(amount, "f") if isinstance(amount, Decimal) and abs(amount.adjusted()) < 100 else amount
    parts = re.fullmatch(r"([0-9]+)(?:\.([0-9]+))?", text) if isinstance(text, str) else None
    if not parts:
        raise ValueError(f'an amount must be a Decimal or a string such as "12.50", without a sign, not {amount!r}')
    fraction = (parts[2] or "").rstrip("0")
    if len(fraction) > scale:
        raise ValueError(f"the amount {text} has more than the {scale} decimal places of its ledger")
    return (parts[1] + fraction.ljust(scale, "0")).lstrip("0") or "0"


def to_decimal(minor: str, scale: int) -> Decimal:
    return Decimal(f"{minor}E-{scale}")


def to_duration(seconds: int | None) -> str | None:
    if seconds is not None and (type(seconds) is not int or seconds < 1):
        raise ValueError(f"a duration must be a positive whole number of seconds, not {seconds!r}")
    return None if seconds is None else f"{seconds}s"


def to_entry(row: Json) -> Entry:
    value = base64.b64decode(row["value"]) if row["encoding"] == "base64" else row["value"].encode()
    return Entry(row["key"], value, row["mod_index"])
