"""The values that the client takes and returns. Times are strings in the format of RFC 3339."""

from __future__ import annotations

import base64
import json
from dataclasses import dataclass, field
from datetime import timedelta
from decimal import Decimal
from typing import Any, Generic, Literal, Mapping, Sequence, TypeVar

from ._amounts import Amount, Available, BankFee, Fee, MinorUnits, Owed, Spendable, Split, to_decimal, to_optional_decimal
from ._call import Json
from ._history import Fact
from ._times import Duration, to_timedelta

T = TypeVar("T")
#: The side whose transfers raise a balance.
Side = Literal["debit", "credit"]


@dataclass(frozen=True)
class Posting:
    """A part of a transaction. It has two accounts and an amount, or a `kind` and the transfer `of` to which it refers."""

    debit_account: str | None = None
    credit_account: str | None = None
    amount: Amount | MinorUnits | Available | Spendable | Owed | None = None
    kind: Literal["hold", "adjust", "capture", "void", "refund"] | None = None
    of: str | None = None
    keep: bool | None = None
    expires_in: Duration | None = None
    #: Without a code, a capture, void or refund has that of its earlier transfer, part by part.
    code: int | None = None
    fee: Fee | None = None
    splits: Sequence[Split] = ()
    #: Captures and refunds keep the name, and `of` can refer to it, as in "cart/books".
    name: str | None = None
    #: Ignores limits, freezes and closed accounts. The token needs the scope `ledger:force`.
    force: bool = False
    #: A refund leaves the fee where it is.
    keep_fee: bool = False
    #: Required if `of` is a refund. True takes it back, so that its payment is refundable again. With False, the payer pays anew.
    reversal: bool | None = None
    #: A transaction skips this posting if its amount is `Available`, `Spendable` or `Owed`, and there is nothing to take.
    optional: bool = False
    #: True makes a refund a chargeback. False says that a forced refund is none, or that a reversal withdraws a wrong one.
    chargeback: bool | None = None
    bank_fee: BankFee | None = None
    #: Makes the refund of a chargeback the win of its dispute.
    dispute: Literal["won"] | None = None
    #: The signed difference by which an adjustment changes its hold. Its `amount` would be the new remainder instead.
    change: Amount | MinorUnits | None = None
    #: A capture can take more than its hold has, also after its end.
    excess: bool = False


@dataclass(frozen=True)
class NewTransfer:
    """A row of a batch. With `linked`, it is posted together with the next row or not at all."""

    id: str
    posting: Posting
    metadata: Mapping[str, str] = field(default_factory=dict)
    linked: bool = False


@dataclass(frozen=True)
class NewTransaction:
    """A transaction in a batch."""

    id: str
    postings: Sequence[Posting]
    metadata: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class SkippedPosting:
    """A posting that a step for its whole transaction has left out."""

    id: str
    name: str | None


@dataclass(frozen=True)
class BatchResult:
    """The result of one row. A refusal has a `code`, and in a transaction also the place of its `posting`, from 0."""

    id: str
    result: Literal["created", "exists", "refused"]
    code: str | None
    detail: str | None
    posting: int | None
    #: The amount that moved if the row asked for all that is available, spendable or owed.
    minor_units: int | None
    skipped: Sequence[SkippedPosting] = field(default=(), compare=False)


@dataclass(frozen=True)
class Ledger:
    """A set of accounts in one asset, whose amounts have `scale` decimal places."""

    id: str
    asset: str
    scale: int
    debits_posted: Decimal
    credits_posted: Decimal
    #: None until the ledger has its time zone. Its days are in UTC meanwhile.
    time_zone: str | None = field(default=None, compare=False)


@dataclass(frozen=True)
class TrialBalance:
    """The sums over all accounts of a ledger. For the past, `final` is false if a later transfer could still count."""

    asset: str
    accounts: int
    debits_posted: Decimal
    credits_posted: Decimal
    balanced: bool
    index: str
    final: bool | None


@dataclass(frozen=True)
class Group:
    """The accounts with a prefix. `groups` has the longer prefixes up to the next colon."""

    prefix: str
    accounts: int
    debits_posted: Decimal
    credits_posted: Decimal
    balance: Decimal
    groups: list[Group]
    #: The side on which `balance` counts: debit only if all accounts have that normal side.
    normal_side: Side


@dataclass(frozen=True)
class Sums(Group):
    """A tree of groups at one log index. For the past, `final` is false if a later transfer could still count."""

    asset: str
    index: str
    final: bool | None


@dataclass(frozen=True)
class CodeSums:
    """What the transfers with one code add to a turnover. `balance` counts on the `normal_side` of the turnover."""

    code: int
    debits_posted: Decimal
    credits_posted: Decimal
    balance: Decimal


@dataclass(frozen=True)
class Turnover(Sums):
    """The debits and credits of a period. `codes` has the same total by the codes of the transfers."""

    codes: list[CodeSums]


@dataclass(frozen=True)
class LedgerClose:
    """The last close of a ledger. `before` is the first open day. It is `complete` once the sums of the closed days are stored."""

    ledger: str
    #: None if the ledger was never closed.
    before: str | None
    time_zone: str
    complete: bool
    #: The SHA-256 of the file of this close, for an auditor. None until it is stored.
    digest: str | None = None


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
    # Fields with a default are not compared, so a record that a program builds without them is equal.
    #: The sums of the open holds from and to this account.
    debits_pending: Decimal | None = field(default=None, compare=False)
    credits_pending: Decimal | None = field(default=None, compare=False)
    #: How far the balance may go below zero, and that plus `available`. Both are None without a credit limit.
    credit_limit: Decimal | None = field(default=None, compare=False)
    spendable: Decimal | None = field(default=None, compare=False)
    #: Only for a past balance: false if a later transfer could still count.
    final: bool | None = field(default=None, compare=False)
    #: The frozen sides. None if there are none, and for a past balance.
    frozen: Literal["debits", "credits", "both"] | None = field(default=None, compare=False)
    normal_side: Side = field(default="credit", compare=False)
    #: The log index of this state. None in a list or an event.
    index: str | None = field(default=None, compare=False, repr=False)


@dataclass(frozen=True)
class Transfer:
    """A transfer, hold, adjustment, capture, void or refund. `created` is true if this answer made it, and false if it existed."""

    id: str
    kind: Literal["transfer", "hold", "adjust", "capture", "void", "refund"]
    status: Literal["posted", "refused", "held", "captured", "voided", "expired", "adjusted"]
    debit_account: str
    credit_account: str
    #: A hold keeps its first amount. An adjustment has the size of its `change`, or the remainder that it has requested.
    amount: Decimal
    #: What a hold still reserves. After a raise, it can exceed `amount`.
    remaining: Decimal | None
    of: str | None
    code: int
    metadata: dict[str, str]
    created_at: str
    created: bool
    #: The sum of the refunds, and the amount that remains. Only a read of a posted transfer has them.
    refunded: Decimal | None = field(default=None, compare=False)
    refundable: Decimal | None = field(default=None, compare=False)
    expires_at: str | None = field(default=None, compare=False)
    #: The name of the token that has posted it. The answer to a write lacks it.
    author: str | None = field(default=None, compare=False)
    #: None if the transfer was refused because an account did not exist.
    ledger: str | None = field(default=None, compare=False)
    #: None if neither account exists. `amount` is then in minor units.
    asset: str | None = field(default=None, compare=False)
    #: The code of the refusal, such as `exceeds_credits`, if the status is `refused`.
    refusal: str | None = field(default=None, compare=False)
    #: The name of the posting, which its captures and refunds have too.
    name: str | None = field(default=None, compare=False)
    #: Set for a fee or a split and for their refunds, with the `id` of the posting that they belong to.
    role: Literal["fee", "split"] | None = field(default=None, compare=False)
    part_of: str | None = field(default=None, compare=False)
    #: The `id` of the transfer that `of` refers to.
    of_id: str | None = field(default=None, compare=False)
    forced: bool = field(default=False, compare=False)
    #: The day on which reports count it, such as "2026-01-31". The answer to a write lacks it.
    date: str | None = field(default=None, compare=False)
    #: True for a refund that has taken back another one, and has made its payment refundable again.
    reversal: bool = field(default=False, compare=False)
    #: Set in a read of a chargeback.
    dispute: Literal["open", "won", "lost"] | None = field(default=None, compare=False)
    #: The signed difference that an adjustment has requested, unless it has named an amount.
    change: Decimal | None = field(default=None, compare=False)
    #: What the hold reserved before and after an adjustment. None after a refusal, and if the period file is missing.
    held_before: Decimal | None = field(default=None, compare=False)
    held_after: Decimal | None = field(default=None, compare=False)
    #: True for a capture that was allowed to exceed its hold.
    excess: bool = field(default=False, compare=False)


class Transaction(list[Transfer]):
    """A list of postings, with `id` and `created` as a single transfer has them."""

    #: In the answer to a write: the postings that a step stood for, but has left out.
    skipped: Sequence[SkippedPosting] = ()

    @property
    def id(self) -> str:
        """The id of the transaction."""
        # The first posting can be hidden from the token.
        return self[0].id.partition("/")[0]

    @property
    def created(self) -> bool:
        """True if this answer made the transaction, and false if it existed."""
        return self[0].created


@dataclass(frozen=True)
class Page(Generic[T]):
    """A part of a list. It can be short or empty although `next_cursor` leads to more. Rows before `complete_from` may be missing."""

    items: list[T]
    next_cursor: str | None
    index: str
    complete_from: str | None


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
    #: The date of the transfer. In a statement by date, the opening and the closing have the two ends of the period.
    date: str | None = field(default=None, compare=False)
    metadata: dict[str, str] = field(default_factory=dict, compare=False)


@dataclass(frozen=True)
class Event:
    """A change of the ledger. `transfer` and `data` show the object as it is when the node reads the event.

    `data` is the object of the API. Its `decimal_amount` is in the unit of the asset, but its `amount` is in minor units.
    """

    id: str
    kind: str
    transfer: Transfer | None
    data: Json
    #: What was set, by whom and when. This never changes.
    fact: Fact = field(compare=False)


@dataclass(frozen=True)
class Entry:
    """A key with its value. Every write gives it a new `tag`."""

    key: str
    value: bytes
    tag: str
    #: The number of writes since the key was created.
    version: int = field(default=1, compare=False)
    lease: str | None = field(default=None, compare=False)

    @property
    def text(self) -> str:
        """The value, read as UTF-8."""
        return self.value.decode()


@dataclass(frozen=True)
class Listing:
    """Keys in byte order. They are as of the log `index`, and a watch from `since` misses no later change."""

    entries: list[Entry]
    index: str
    since: str


@dataclass(frozen=True)
class Change:
    """A change of a key. `entry` is None if the key was deleted."""

    id: str
    key: str
    entry: Entry | None
    #: The log time, and the name of the token. Only the history of a key has them.
    time: str | None = field(default=None, compare=False)
    author: str | None = field(default=None, compare=False)


@dataclass(frozen=True)
class KeyHistory:
    """All changes of a key after the position `since`, the newest first."""

    changes: list[Change]
    since: str


@dataclass(frozen=True)
class Lease:
    """A time to live that keys share. Only a read shows `left` and `keys`."""

    id: str
    ttl: timedelta
    left: timedelta | None
    keys: list[str] | None


@dataclass(frozen=True)
class Response:
    """The success of a raw request. The names of the headers are in lower case."""

    status: int
    headers: dict[str, str]
    body: bytes

    def json(self) -> Any:
        """Reads the body as JSON."""
        return json.loads(self.body)


def posted_sums(row: Json, scale: int) -> tuple[Decimal, Decimal]:
    return to_decimal(row["debits_posted"], scale), to_decimal(row["credits_posted"], scale)


def to_ledger(row: Json) -> Ledger:
    return Ledger(row["id"], row["asset"], row["scale"], *posted_sums(row["totals"], row["scale"]), row.get("time_zone"))


def to_trial_balance(row: Json) -> TrialBalance:
    debits, credits = posted_sums(row["summed"], row["scale"])
    return TrialBalance(row["asset"], int(row["accounts"]), debits, credits, row["balanced"], row["index"], row.get("final"))


def to_group(row: Json, scale: int) -> Group:
    groups = [to_group(group, scale) for group in row["groups"]]
    return Group(row["prefix"], int(row["accounts"]), *posted_sums(row, scale), Decimal(row["display"]), groups, row.get("normal_side", "credit"))


def to_sums(row: Json) -> Sums:
    return Sums(**vars(to_group(row, row["scale"])), asset=row["asset"], index=row["index"], final=row.get("final"))


def to_turnover(row: Json) -> Turnover:
    codes = [CodeSums(sums["code"], *posted_sums(sums, row["scale"]), Decimal(sums["display"])) for sums in row["codes"]]
    return Turnover(**vars(to_sums(row)), codes=codes)


def to_close(row: Json) -> LedgerClose:
    return LedgerClose(row["ledger"], row["before"], row["time_zone"], row["complete"], row.get("digest"))


def scale_of(account: Json) -> int:
    return len(account["balance"]["display"].partition(".")[2])


def to_account(row: Json) -> Account:
    names = ("available", "debits_pending", "credits_pending", "credit_limit", "spendable")
    amounts = {name: to_optional_decimal(row.get(name), scale_of(row)) for name in names}
    return Account(
        row["id"], row["ledger"], row["balance"]["asset"], Decimal(row["balance"]["display"]), index=row.get("index"),
        closed=row["closed"], code=row["code"], metadata=row["metadata"], final=row.get("final"), frozen=row.get("frozen"),
        normal_side=row["normal_side"], **amounts,
    )


def to_skipped(row: Json) -> tuple[SkippedPosting, ...]:
    return tuple(SkippedPosting(posting["id"], posting.get("name")) for posting in row["skipped"]) if "skipped" in row else ()


def to_batch_result(row: Json) -> BatchResult:
    moved = int(row["amount"]) if "amount" in row else None
    return BatchResult(row["id"], row["result"], row.get("code"), row.get("detail"), row.get("posting"), moved, to_skipped(row))


@dataclass(frozen=True)
class Unit:
    """The asset of a ledger, and its decimal places."""

    asset: str | None
    scale: int


def unit_of(account: Json) -> Unit:
    return Unit(account["balance"]["asset"], scale_of(account))


def to_transfer(row: Json, unit: Unit, created: bool) -> Transfer:
    scale = unit.scale
    # The constructor of a frozen class sets each field by a call, which would cost a tenth of a transfer.
    transfer, find = object.__new__(Transfer), row.get
    object.__setattr__(transfer, "__dict__", {
        "id": row["id"], "kind": find("kind", "transfer"), "status": row["status"], "debit_account": row["debit_account"],
        "credit_account": row["credit_account"], "amount": to_decimal(row["amount"], scale),
        "remaining": to_optional_decimal(find("remaining"), scale), "of": find("of"), "code": row["code"], "metadata": row["metadata"] or {},
        "created_at": row["created_at"], "created": created, "refunded": to_optional_decimal(find("refunded"), scale),
        "refundable": to_optional_decimal(find("refundable"), scale), "expires_at": find("expires_at"), "author": find("author"),
        "ledger": find("ledger"), "asset": unit.asset, "refusal": find("refusal"), "name": find("name"), "role": find("role"),
        "part_of": find("part_of"), "of_id": find("of_id"),
        "forced": find("forced", False), "date": find("date"), "reversal": find("reversal", False), "dispute": find("dispute"),
        "change": to_optional_decimal(find("change"), scale), "held_before": to_optional_decimal(find("held_before"), scale),
        "held_after": to_optional_decimal(find("held_after"), scale), "excess": find("excess", False),
    })
    return transfer


def to_page(page: Json, items: list[T]) -> Page[T]:
    return Page(items, page["next_cursor"], page["index"], page.get("complete_from"))


def to_bytes(value: str | bytes) -> bytes:
    if not isinstance(value, (str, bytes)):
        raise ValueError(f"a value must be a string or bytes, not {type(value).__name__}")
    return value.encode() if isinstance(value, str) else value


def to_entry(row: Json) -> Entry:
    value = base64.b64decode(row["value"]) if row["encoding"] == "base64" else row["value"].encode()
    return Entry(row["key"], value, row["mod_index"], int(row["version"]), row.get("lease"))


def to_change(id: str, kind: str, data: Json, time: str | None = None, author: str | None = None) -> Change:
    return Change(id, data["key"], to_entry(data) if kind == "put" else None, time, author)


def to_lease(row: Json) -> Lease:
    return Lease(row["id"], to_timedelta(row["ttl"]), to_timedelta(row["left"]) if row.get("left") else None, row.get("keys"))
