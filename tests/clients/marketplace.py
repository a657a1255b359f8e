"""A marketplace, from the deposit to the close of a month. Each write has its own id, so the program can run again after a failure."""

import os
from datetime import timedelta
from decimal import Decimal

import quorate

q = quorate.connect(os.environ["QUORATE_ENDPOINTS"], timeout=30)
q.create_ledger("usd", "USD", scale=2, time_zone="Europe/Berlin")
q.create_account("bank", "usd")
for name in ["buyers:ann", "sellers:bob", "sellers:eve", "fees"]:
    q.create_account(name, "usd", debits_must_not_exceed_credits=True)

# The metadata `date` puts a payment into a month. Without it, the day of posting counts.
january = {"date": "2026-01-20"}
q.transfer("deposit-1", "bank", "buyers:ann", "600.00", metadata=january)

# A cart reserves its prices. The money moves when the goods are shipped, and each seller pays a fee.
fee = quorate.Fee("fees", share="2.9%", amount="0.30")
q.transaction("cart", [
    quorate.Posting("buyers:ann", "sellers:bob", "30.00", kind="hold", name="books"),
    quorate.Posting("buyers:ann", "sellers:eve", "70.00", kind="hold", name="bikes"),
])
captures = [quorate.Posting(kind="capture", of=f"cart/{name}", fee=fee) for name in ["books", "bikes"]]
q.transaction("cart-paid", captures, metadata=january)

# Ann returns half of the bikes, so Eve gets half of her fee back.
for part in q.refund("cart-return", "cart-paid/bikes", amount="35.00", metadata=january):
    print("Refund of", part.name, part.amount, "to", part.credit_account)

for order in range(1, 25):
    seller = "sellers:bob" if order % 2 else "sellers:eve"
    q.hold(f"order-{order}", "buyers:ann", seller, Decimal("19.99"), expires_in=timedelta(days=7), metadata={"order": str(order)})
    q.capture(f"paid-{order}", f"order-{order}", fee=fee, metadata=january)
q.refund("return-7", "paid-7", amount="5.00")

payout = q.transfer("payout-1", "sellers:bob", "bank", quorate.Available())
print("Payout to Bob:", payout.amount)

# Ann disputes the books. Bob has been paid out, so the chargeback leaves him in debt.
q.chargeback("chargeback-1", "cart-paid/books", keep_fee=True)
for debtor in q.accounts(prefix="sellers:", status="negative"):
    print("In debt:", debtor.id, debtor.balance)

# Eve wins the dispute about order 2. The payment can then be refunded as before, with its fee.
q.chargeback("chargeback-2", "paid-2", keep_fee=True)
q.win_dispute("won-2", "chargeback-2")
for part in q.refund("return-2", "paid-2"):
    print("Refund after the dispute:", part.amount, "to", part.credit_account)
for chargeback in q.transfers(ledger="usd", dispute="any"):
    print("Dispute:", chargeback.id, chargeback.dispute)

print("The last twenty payments of Ann:")
for payment in q.transfers("buyers:ann", kind="capture", newest_first=True, limit=20):
    print(payment.id, payment.amount, "refunded", payment.refunded)

print("Order 7:")
for step in q.transfers(metadata={"order": "7"}):
    print(step.kind, step.role or "payment", step.amount, "to", step.credit_account, step.status)

sellers = q.sums("usd", "sellers:")
print("All sellers:", sellers.balance, sellers.asset)

# After the close, the figures of January never change.
q.close_ledger("usd", "2026-02-01")
revenue = q.turnover("usd", "fees", from_="2026-01-01", to="2026-02-01")
print("Revenue of January:", revenue.balance, revenue.asset)
