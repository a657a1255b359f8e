"""Writes postings as the API takes them."""

from __future__ import annotations

import re

from ._amounts import Amount, Available, BankFee, Fee, MinorUnits, Owed, Spendable, Split, amount_field, change_field
from ._call import Json, present
from ._errors import Refused
from ._records import Posting
from ._times import to_duration

# Their defaults are not sent, because a single transfer lacks some of these fields.
ONLY_IF_SET = {"splits", "force", "keep_fee", "optional", "excess"}
# The amounts that the node determines.
COMPUTED = (Available, Spendable, Owed)


def posting_row(posting: Posting) -> Json:
    # A node of 0.1.7 would guess whether such a refund opens a dispute.
    if posting.kind == "refund" and posting.force and not posting.reversal and posting.chargeback is None and posting.dispute is None:
        raise ValueError("a forced refund must say whether it is a chargeback: add chargeback=False, or call the method chargeback")
    row = {name: value for name, value in vars(posting).items() if value is not None and (value or name not in ONLY_IF_SET)}
    if isinstance(amount := row.pop("amount", None), COMPUTED):
        row.update({"amount": word_of(amount), **maximum_field(amount)})
    else:
        row.update(amount_field("amount", amount))
    if posting.change is not None:
        row.update(change_field(row.pop("change")))
    if posting.expires_in is not None:
        row["expires_in"] = to_duration(posting.expires_in)
    if posting.splits:
        row["splits"] = list(map(part_row, posting.splits))
    if posting.fee is not None:
        row["fee"] = part_row(posting.fee)
    if posting.bank_fee is not None:
        row["bank_fee"] = part_row(posting.bank_fee)
    return row


def word_of(amount: Available | Spendable | Owed) -> str:
    if isinstance(amount, Owed):
        return "owed"
    return "spendable" if isinstance(amount, Spendable) else "available"


def maximum_field(amount: Available | Spendable | Owed) -> dict[str, str]:
    if not isinstance(amount.max_amount, Owed):
        return amount_field("max_amount", amount.max_amount)
    if amount.max_amount.max_amount is not None:
        raise ValueError("an amount can have only one maximum: a number, or Owed()")
    return {"max_amount": "owed"}


def part_row(part: Fee | Split | BankFee) -> Json:
    return present({**vars(part), "amount": None, **amount_field("amount", part.amount)})


def amounts_of(posting: Posting) -> list[Amount | MinorUnits]:
    """Returns the amounts that a posting and its parts name."""
    own = posting.amount.max_amount if isinstance(posting.amount, COMPUTED) else posting.amount
    parts = [part.amount for part in (posting.fee, posting.bank_fee, *posting.splits) if part is not None]
    return [amount for amount in (own, posting.change, *parts) if amount is not None and not isinstance(amount, Owed)]


def is_about_amount(refusal: Refused) -> bool:
    """Tells whether a node has found an amount in the request invalid. Such a request leaves its id free."""
    return any(re.search(r"/(amount|max_amount|change|fee|splits)$", error.get("pointer", "")) for error in refusal.problem.get("errors", []))
