"""A marketplace, from the deposit to the payout. Each write has its own id, so the program can run again after any failure."""

import os
from datetime import timedelta
from decimal import Decimal

import quorate

q = quorate.connect(os.environ["QUORATE_ENDPOINTS"], timeout=30)
q.create_ledger("usd", "USD", scale=2)
q.create_account("bank", "usd")
for name in ["buyers:ann", "sellers:bob", "sellers:eve", "fees"]:
    q.create_account(name, "usd", debits_must_not_exceed_credits=True)

q.transfer("deposit-1", "bank", "buyers:ann", "500.00")

# An order reserves its price. The money moves when the seller ships.
fee = quorate.Fee("fees", share="2.9%", amount="0.30")
for order in range(1, 25):
    seller = "sellers:bob" if order % 2 else "sellers:eve"
    q.hold(f"order-{order}", "buyers:ann", seller, Decimal("19.99"), expires_in=timedelta(days=7), metadata={"order": str(order)})
    q.capture(f"paid-{order}", f"order-{order}", fee=fee)

# Ann returns a part of order 7. Posting 1 is the payment, and posting 2 its fee.
q.refund("return-7", "paid-7/1", amount="5.00")

payout = q.transfer("payout-1", "sellers:bob", "bank", quorate.Available())
print("Payout to Bob:", payout.amount)

print("The last twenty payments of Ann:")
for payment in q.transfers("buyers:ann", side="debit", newest_first=True, limit=20):
    print(payment.id, payment.amount, "refunded", payment.refunded)

print("Order 7:")
for step in q.transfers(metadata={"order": "7"}):
    print(step.kind, step.amount, "to", step.credit_account, step.status)

sellers = q.sums("usd", "sellers:")
print("All sellers:", sellers.balance, sellers.asset)
