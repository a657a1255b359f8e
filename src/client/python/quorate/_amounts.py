"""Amounts, fees and splits. Conversions use digits only, because arithmetic rounds to the precision of the decimal context."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable
from dataclasses import dataclass
from decimal import Decimal
from typing import Literal, Union

DECIMAL = re.compile(r"([0-9]+)(?:\.([0-9]+))?")


@dataclass(frozen=True)
class MinorUnits:
    """An amount in the smallest unit of the asset: `MinorUnits(1250)` is 12.50 USD."""

    count: int

    def __post_init__(self) -> None:
        if type(self.count) is not int or self.count < 0:
            raise ValueError(f"minor units must be a whole number without a sign, not {self.count!r}")


#: An amount in the asset, such as "12.50". Numbers are refused: a float is not exact, and an int could mean minor units.
Amount = Union[Decimal, str]


@dataclass(frozen=True)
class Owed:
    """All that the credit account owes: its debits, less its credits and the money that is held for it."""

    max_amount: Amount | MinorUnits | None = None


@dataclass(frozen=True)
class Available:
    """All that the debit account has, without held money and without its credit limit.

    It is no string, so that the text of a form cannot empty an account. `Available(Owed())` takes at most what the credit account owes.
    """

    max_amount: Amount | MinorUnits | Owed | None = None


@dataclass(frozen=True)
class Fee:
    """What the payee passes on to `account`: an amount, a share such as "2.9%", or their sum.

    `remainder` names the side that gets the minor unit which the share splits.
    """

    account: str
    amount: Amount | MinorUnits | None = None
    share: str | None = None
    remainder: Literal["payee", "fee"] = "payee"
    code: int | None = None


@dataclass(frozen=True)
class Split:
    """What a further payee gets of a payment: an amount, a share such as "50%", or their sum. The payee keeps the rest."""

    account: str
    amount: Amount | MinorUnits | None = None
    share: str | None = None
    name: str | None = None
    code: int | None = None


@dataclass(frozen=True)
class BankFee:
    """What a bank charges the payee for a chargeback."""

    account: str
    amount: Amount | MinorUnits
    code: int | None = None


def digits_of(amount: Amount) -> tuple[str, str]:
    """Checks the form of an amount, and returns its digits before and after the point."""
    # `str` writes a small result in this form, such as 5.0E-7. Results cannot be of a subclass that prints better, because
    # libraries such as sqlite3 find their adapters by the exact type.
    if isinstance(amount, str) and "E" in amount and re.fullmatch(r"[0-9](\.[0-9]+)?E-[0-9]{1,2}", amount):
        amount = Decimal(amount)
    text = format(amount, "f") if isinstance(amount, Decimal) and abs(amount.adjusted()) < 100 else amount
    parts = DECIMAL.fullmatch(text) if isinstance(text, str) else None
    if not parts:
        raise ValueError(f'an amount must be a Decimal, a string such as "12.50" or MinorUnits(1250), without a sign, not {amount!r}')
    return parts[1], parts[2] or ""


def amount_text(amount: Amount | MinorUnits | None) -> str | None:
    """Writes an amount for the API, which reads a number without a point as minor units."""
    if amount is None:
        return None
    if isinstance(amount, MinorUnits):
        return str(amount.count)
    whole, fraction = digits_of(amount)
    return f"{whole}.{fraction.rstrip('0') or 0}"


def check_places(amounts: Iterable[Amount | MinorUnits], scale: int) -> None:
    for whole, fraction in (digits_of(amount) for amount in amounts if not isinstance(amount, MinorUnits)):
        if fraction[scale:].strip("0"):
            raise ValueError(f"the amount {whole}.{fraction} has more than the {scale} decimal places of its ledger")


class WholeNumbers:
    """Warns of an amount such as "12", which could mean minor units. It warns only once, so that a busy program does not flood its log."""

    def __init__(self) -> None:
        self._has_warned = False

    def check(self, amounts: Iterable[Amount | MinorUnits | None], scale: int | None = None) -> None:
        for amount in amounts:
            if isinstance(amount, Decimal) or (isinstance(amount, str) and "." not in amount):
                whole, fraction = digits_of(amount)
                if not fraction and whole.strip("0") and scale != 0 and not self._has_warned:
                    self._warn(whole, scale)

    def _warn(self, whole: str, scale: int | None) -> None:
        self._has_warned = True
        read = f"{whole}.{'0' * (scale or 1)}"
        logging.getLogger("quorate").warning(
            'the amount %s was read as %s in the asset, not as minor units: write "%s" or quorate.MinorUnits(%s)', whole, read, read, whole
        )


def to_decimal(minor: str, scale: int) -> Decimal:
    return Decimal(f"{minor}E-{scale}")


def to_optional_decimal(minor: str | None, scale: int) -> Decimal | None:
    return None if minor is None else to_decimal(minor, scale)
