// The checkout of a web shop, with the accounts of docs/clients.md. An order can be sent again after any failure.

import * as quorate from "quorate";

const q = quorate.connect(process.env.QUORATE_ENDPOINTS!);

async function checkout(order: string, customer: string, price: string, inStock: boolean): Promise<string> {
  try {
    await q.hold(order, customer, "shop", price, { expiresIn: "15m" });
    if (!inStock) {
      await q.void(`${order}-cancelled`, order);
      return "out of stock";
    }
    await q.capture(`${order}-paid`, order, { fee: { account: "fees", amount: "0.30" } });
    return "paid";
  } catch (error) {
    if (error instanceof quorate.Refused && error.code === "exceeds_credits") return "not enough money";
    if (error instanceof quorate.Unavailable || error instanceof quorate.Unknown) return "please send the order again";
    throw error;
  }
}

for (const [order, price, inStock] of [["a", "20.00", true], ["a", "20.00", true], ["b", "10.00", false], ["c", "99.00", true]] as const) {
  console.log(await checkout(order, "alice", price, inStock));
}
