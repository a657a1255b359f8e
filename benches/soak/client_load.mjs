// Sends transfers for clients.py: `client_load.mjs ENDPOINTS ACCOUNTS`. See client_load.py.

import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";

import pg from "pg";
import * as quorate from "quorate";

const prefix = randomUUID().slice(0, 8);
const [endpoints, accounts] = process.argv.slice(2);
const pool = endpoints.startsWith("postgresql:") && new pg.Pool({ connectionString: endpoints, max: 64, idleTimeoutMillis: 0 });
const clients = new Map();
let number = 0;

async function work(client, calls, batch) {
  for (let call = 0; call < calls; call++) {
    const own = number++;
    const [debitAccount, creditAccount] = [own * 7, own * 7 + 1 + (own % 500)].map((account) => String(account % accounts));
    if (pool) {
      await pool.query({ name: "transfer", text: "select transfer($1, $2, 100)", values: [debitAccount, creditAccount] });
    } else if (batch) {
      const posting = { debitAccount, creditAccount, amount: "1.00" };
      await client.transferBatch(Array.from({ length: batch }, () => ({ id: `${prefix}-${number++}`, posting })));
    } else {
      await client.transfer(`${prefix}-${own}`, debitAccount, creditAccount, "1.00");
    }
  }
}

for await (const line of createInterface(process.stdin)) {
  const { timeout, callers, calls, batch } = JSON.parse(line);
  if (!pool && !clients.has(timeout)) clients.set(timeout, quorate.connect(endpoints, { timeout }));
  const [began, usedBefore] = [performance.now(), process.cpuUsage()];
  const results = await Promise.allSettled(Array.from({ length: callers }, () => work(clients.get(timeout), calls, batch)));
  const { user, system } = process.cpuUsage(usedBefore);
  const failures = results.filter(({ status }) => status === "rejected").length;
  console.log(JSON.stringify([(performance.now() - began) / 1000, (user + system) / 1e6, failures]));
}
if (pool) await pool.end();
