"""Amounts, fees and splits. Conversions use digits only, because arithmetic rounds to the precision of the decimal context."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from decimal import Decimal
from typing import Literal, Union

DECIMAL = re.compile(r"([0-9]+)(?:\.([0-9]+))?")
# In many countries, 1.500 is fifteen hundred. Without the last zero, it has too many places for a ledger that could mistake it.
THOUSANDS = re.compile(r"[1-9][0-9]*\.[0-9]{2}0")


@dataclass(frozen=True)
class MinorUnits:
    """An amount in the smallest unit of the asset: `MinorUnits(1250)` is 12.50 USD. Only the `change` of a hold can be negative."""

    count: int

    def __post_init__(self) -> None:
        if type(self.count) is not int:
            raise ValueError(f"minor units must be a whole number, not {self.count!r}")


#: An amount in the asset, such as "12.50". It needs its point unless the ledger has no decimal places, because 12 could mean minor units.
#: A float is refused, because it is not exact.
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
class Spendable:
    """What is `Available`, plus the credit limit of the debit account."""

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


def amount_field(name: str, amount: Amount | MinorUnits | None) -> dict[str, str]:
    """Writes an amount for the API. Text always gets a point, because a node of 0.1.7 reads digits alone as minor units."""
    if amount is None:
        return {}
    if isinstance(amount, MinorUnits):
        if amount.count < 0:
            raise ValueError(f"minor units must be a whole number without a sign, not {amount.count}")
        return {f"{name}_minor": str(amount.count)}
    whole, fraction = digits_of(amount)
    # The zeros at the end of a number mean nothing, but in text they can stand for thousands.
    if not isinstance(amount, str) or "E" in amount:
        fraction = fraction.rstrip("0")
    return {name: f"{whole}.{fraction or 0}"}


def split_sign(amount: Amount) -> tuple[str, Amount]:
    """Returns "-" or nothing, and the amount without its sign."""
    if isinstance(amount, Decimal):
        return "-" if amount.is_signed() else "", amount.copy_abs()
    if isinstance(amount, str) and amount.startswith(("+", "-")):
        return amount[0].strip("+"), amount[1:]
    return "", amount


def change_field(change: Amount | MinorUnits) -> dict[str, str]:
    """Writes the only amount that can have a sign."""
    if isinstance(change, MinorUnits):
        return {"change_minor": str(change.count)}
    sign, size = split_sign(change)
    try:
        return {"change": sign + amount_field("change", size)["change"]}
    except ValueError:
        raise ValueError(f'a change must be a Decimal, a string such as "-12.50" or MinorUnits(-1250), not {change!r}') from None


def is_whole(amount: Amount) -> bool:
    whole, fraction = digits_of(amount)
    return not fraction and bool(whole.strip("0"))


def may_have_thousands(amount: Amount) -> bool:
    return isinstance(amount, str) and bool(THOUSANDS.fullmatch(amount))


def is_doubtful(amount: Amount | MinorUnits | None) -> bool:
    """Tells whether the writer may have meant another amount, so that it must be checked before it is sent."""
    if amount is None or isinstance(amount, MinorUnits):
        return False
    _, size = split_sign(amount)
    return is_whole(size) or may_have_thousands(size)


def check_amounts(amounts: Iterable[Amount | MinorUnits | None], scale: int | None) -> None:
    """Refuses the amounts that do not fit a ledger with this scale, which is None if it is not known."""
    for amount in amounts:
        if amount is None or isinstance(amount, MinorUnits):
            continue
        sign, size = split_sign(amount)
        digits, fraction = digits_of(size)
        # The advice keeps the sign, or it would turn a lowering into a raise.
        whole = sign + digits
        if is_whole(size) and scale != 0:
            raise ValueError(
                f'the amount {whole} needs a name or a decimal point: write quorate.MinorUnits({whole}) for minor units, '
                f'or "{whole}.{"0" * (scale or 1)}" for the unit of the asset'
            )
        if scale is not None and (fraction[scale:].strip("0") or (scale < 3 and may_have_thousands(size))):
            raise ValueError(f"the amount {whole}.{fraction} has more than the {scale} decimal places of its ledger")


def to_decimal(minor: str, scale: int) -> Decimal:
    return Decimal(f"{minor}E-{scale}")


def to_optional_decimal(minor: str | None, scale: int) -> Decimal | None:
    return None if minor is None else to_decimal(minor, scale)
