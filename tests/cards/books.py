"""The books of one card, by the rules of an issuer. They know nothing of Quorate. Amounts are in cents, and times in days."""

from dataclasses import dataclass, field

DAYS_HELD = 7


@dataclass(frozen=True)
class Message:
    kind: str
    id: str
    amount: int
    original: str | None = None
    partial: bool = False
    final: bool = True


@dataclass
class Books:
    credit_limit: int
    balance: int = 0
    is_frozen: bool = False
    # The amount and the last day of each open authorization.
    open: dict = field(default_factory=dict)

    def copy(self):
        return Books(self.credit_limit, self.balance, self.is_frozen, dict(self.open))

    def held(self):
        return sum(amount for amount, _ in self.open.values())

    def spendable(self):
        return 0 if self.is_frozen else self.balance + self.credit_limit - self.held()

    def begin_day(self, day):
        self.open = {id: (amount, last) for id, (amount, last) in self.open.items() if day <= last}

    def reserve(self, id, amount, last):
        self.open[id] = amount, last
        if amount <= 0:
            del self.open[id]

    def book(self, message, day):
        """Returns the approved amount, or None."""
        kind, amount = message.kind, message.amount
        held, last = self.open.get(message.original, (0, None))
        if kind in ("authorization", "increment"):
            amount = min(amount, self.spendable()) if message.partial else amount
            if not 0 < amount <= self.spendable() or (kind == "increment" and not held):
                return None
            self.reserve(message.original or message.id, held + amount, day + DAYS_HELD - 1)
            return amount
        if held:
            rest = {"reversal": held - amount, "advice": amount, "clearing": 0 if message.final else held - amount}[kind]
            self.reserve(message.original, rest, last)
        self.balance += {"clearing": -amount, "merchant_wins": -amount, "refund": amount, "dispute": amount}.get(kind, 0)
        return None
