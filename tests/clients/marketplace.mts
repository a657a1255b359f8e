// A marketplace, from the deposit to the payout. Each write has its own id, so the program can run again after any failure.

import * as quorate from "quorate";

const q = quorate.connect(process.env.QUORATE_ENDPOINTS!, { timeout: 30 });
await q.createLedger("usd", "USD", 2);
await q.createAccount("bank", "usd");
for (const name of ["buyers:ann", "sellers:bob", "sellers:eve", "fees"]) {
  await q.createAccount(name, "usd", { debitsMustNotExceedCredits: true });
}

await q.transfer("deposit-1", "bank", "buyers:ann", "500.00");

// An order reserves its price. The money moves when the seller ships.
const fee = { account: "fees", share: "2.9%", amount: "0.30" };
for (let order = 1; order <= 24; order++) {
  const seller = order % 2 ? "sellers:bob" : "sellers:eve";
  await q.hold(`order-${order}`, "buyers:ann", seller, "19.99", { expiresIn: "7d", metadata: { order: String(order) } });
  await q.capture(`paid-${order}`, `order-${order}`, { fee });
}

// Ann returns a part of order 7. Posting 1 is the payment, and posting 2 its fee.
await q.refund("return-7", "paid-7/1", { amount: "5.00" });

const payout = await q.transfer("payout-1", "sellers:bob", "bank", quorate.available());
console.log("Payout to Bob:", payout.amount);

console.log("The last twenty payments of Ann:");
for await (const payment of q.transfers("buyers:ann", { side: "debit", newestFirst: true, limit: 20 })) {
  console.log(payment.id, payment.amount, "refunded", payment.refunded);
}

console.log("Order 7:");
for await (const step of q.transfers({ metadata: { order: "7" } })) {
  console.log(step.kind, step.amount, "to", step.creditAccount, step.status);
}

const sellers = await q.sums("usd", "sellers:");
console.log("All sellers:", sellers.balance, sellers.asset);
