"""The checkout of a web shop, with the accounts of docs/clients.md. An order can be sent again after any failure."""

import os
from decimal import Decimal

import quorate

q = quorate.connect(os.environ["QUORATE_ENDPOINTS"])


def checkout(order: str, customer: str, price: Decimal, in_stock: bool) -> str:
    try:
        q.hold(order, customer, "shop", price, expires_in="15m")
        if not in_stock:
            q.void(f"{order}-cancelled", order)
            return "out of stock"
        q.capture(f"{order}-paid", order, fee=quorate.Fee("fees", "0.30"))
        return "paid"
    except quorate.Refused as refusal:
        if refusal.code != "exceeds_credits":
            raise
        return "not enough money"
    except (quorate.Unavailable, quorate.Unknown):
        return "please send the order again"


for order, price, in_stock in [("a", "20.00", True), ("a", "20.00", True), ("b", "10.00", False), ("c", "99.00", True)]:
    print(checkout(order, "alice", Decimal(price), in_stock))
