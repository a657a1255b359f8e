// The checkout of a web shop, with the accounts of docs/clients.md. An order can be sent again after any failure.

import * as quorate from "quorate";

const q = quorate.connect(process.env.QUORATE_ENDPOINTS!);

async function checkout(order: string, customer: string, price: string, inStock: boolean): Promise<string> {
  try {
    await q.hold(order, customer, "shop", price, { expiresIn: 900 });
    if (!inStock) {
      await q.void(`${order}-cancelled`, order);
      return "out of stock";
    }
    const fee = { debitAccount: "shop", creditAccount: "fees", amount: "0.30" };
    await q.transaction(`${order}-paid`, [{ kind: "capture", of: order }, fee]);
    return "paid";
  } catch (error) {
    if (error instanceof quorate.Refused && error.code === "exceeds_credits") return "not enough money";
    if (error instanceof quorate.Unavailable || error instanceof quorate.Unknown) return "please send the order again";
    throw error;
  }
}

for (const [order, price, inStock] of [["a", "20", true], ["a", "20", true], ["b", "10", false], ["c", "99", true]] as const) {
  console.log(await checkout(order, "alice", price, inStock));
}
