// A marketplace, from the deposit to the close of a month. Each write has its own id, so the program can run again after a failure.

import * as quorate from "quorate";

const q = quorate.connect(process.env.QUORATE_ENDPOINTS!, { timeout: 30 });
await q.createLedger("usd", "USD", 2, { timeZone: "Europe/Berlin" });
await q.createAccount("bank", "usd");
for (const name of ["buyers:ann", "sellers:bob", "sellers:eve", "fees"]) {
  await q.createAccount(name, "usd", { debitsMustNotExceedCredits: true });
}

// The metadata `date` puts a payment into a month. Without it, the day of posting counts.
const january = { date: "2026-01-20" };
await q.transfer("deposit-1", "bank", "buyers:ann", "600.00", { metadata: january });

// A cart reserves its prices. The money moves when the goods are shipped, and each seller pays a fee.
const fee = { account: "fees", share: "2.9%", amount: "0.30" };
await q.transaction("cart", [
  { name: "books", kind: "hold", debitAccount: "buyers:ann", creditAccount: "sellers:bob", amount: "30.00" },
  { name: "bikes", kind: "hold", debitAccount: "buyers:ann", creditAccount: "sellers:eve", amount: "70.00" },
]);
const captures = ["books", "bikes"].map((name) => ({ kind: "capture" as const, of: `cart/${name}`, fee }));
await q.transaction("cart-paid", captures, { metadata: january });

// Ann returns half of the bikes, so Eve gets half of her fee back.
for (const part of await q.refund("cart-return", "cart-paid/bikes", { amount: "35.00", metadata: january })) {
  console.log("Refund of", part.name, part.amount, "to", part.creditAccount);
}

for (let order = 1; order <= 24; order++) {
  const seller = order % 2 ? "sellers:bob" : "sellers:eve";
  await q.hold(`order-${order}`, "buyers:ann", seller, "19.99", { expiresIn: "7d", metadata: { order: String(order) } });
  await q.capture(`paid-${order}`, `order-${order}`, { fee, metadata: january });
}
await q.refund("return-7", "paid-7", { amount: "5.00" });

const payout = await q.transfer("payout-1", "sellers:bob", "bank", quorate.available());
console.log("Payout to Bob:", payout.amount);

// Ann disputes the books. Bob has been paid out, so the chargeback leaves him in debt.
await q.chargeback("chargeback-1", "cart-paid/books", { keepFee: true });
for await (const debtor of q.accounts({ prefix: "sellers:", status: "negative" })) {
  console.log("In debt:", debtor.id, debtor.balance);
}

// Eve wins the dispute about order 2. The payment can then be refunded as before, with its fee.
await q.chargeback("chargeback-2", "paid-2", { keepFee: true });
await q.winDispute("won-2", "chargeback-2");
for (const part of await q.refund("return-2", "paid-2")) {
  console.log("Refund after the dispute:", part.amount, "to", part.creditAccount);
}
for await (const chargeback of q.transfers({ ledger: "usd", dispute: "any" })) {
  console.log("Dispute:", chargeback.id, chargeback.dispute);
}

console.log("The last twenty payments of Ann:");
for await (const payment of q.transfers("buyers:ann", { kind: "capture", newestFirst: true, limit: 20 })) {
  console.log(payment.id, payment.amount, "refunded", payment.refunded);
}

console.log("Order 7:");
for await (const step of q.transfers({ metadata: { order: "7" } })) {
  console.log(step.kind, step.role ?? "payment", step.amount, "to", step.creditAccount, step.status);
}

const sellers = await q.sums("usd", "sellers:");
console.log("All sellers:", sellers.balance, sellers.asset);

// After the close, the figures of January never change.
await q.closeLedger("usd", "2026-02-01");
const revenue = await q.turnover("usd", "fees", { from: "2026-01-01", to: "2026-02-01" });
console.log("Revenue of January:", revenue.balance, revenue.asset);
