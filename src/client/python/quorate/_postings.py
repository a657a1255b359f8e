"""Writes postings as the API takes them."""

from __future__ import annotations

import re
from dataclasses import replace

from ._amounts import Amount, Available, Fee, MinorUnits, Split, amount_text, to_minor_units
from ._call import Json, Refused, present
from ._records import Posting
from ._times import to_duration


def posting_row(posting: Posting) -> Json:
    row = {**vars(posting), "expires_in": to_duration(posting.expires_in), "splits": list(map(part_row, posting.splits))}
    if isinstance(posting.amount, Available):
        row.update(amount="available", max_amount=amount_text(posting.amount.max_amount))
    else:
        row["amount"] = amount_text(posting.amount)
    if posting.fee is not None:
        row["fee"] = part_row(posting.fee)
    # Older nodes refuse these fields even if they ask for nothing.
    for name in ("splits", "force", "keep_fee", "reversal", "optional"):
        row[name] = row[name] or None
    return present(row)


def part_row(part: Fee | Split) -> Json:
    return present({**vars(part), "amount": amount_text(part.amount)})


def amounts_of(posting: Posting) -> list[Amount | MinorUnits]:
    """Returns the amounts that a posting and its parts name."""
    own = posting.amount.max_amount if isinstance(posting.amount, Available) else posting.amount
    parts = [part.amount for part in (posting.fee, *posting.splits) if part is not None]
    return [amount for amount in (own, *parts) if amount is not None]


def is_about_amount(refusal: Refused) -> bool:
    """Tells whether a node has found an amount in the request invalid. Such a request leaves its id free."""
    return any(re.search(r"/(amount|max_amount|fee|splits)$", error.get("pointer", "")) for error in refusal.problem.get("errors", []))


def in_minor_units(posting: Posting, scale: int) -> Posting:
    own, fee = posting.amount, posting.fee
    return replace(
        posting,
        amount=Available(to_minor_units(own.max_amount, scale)) if isinstance(own, Available) else to_minor_units(own, scale),
        fee=None if fee is None else replace(fee, amount=to_minor_units(fee.amount, scale)),
        splits=[replace(split, amount=to_minor_units(split.amount, scale)) for split in posting.splits],
    )
