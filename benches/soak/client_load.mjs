// Sends transfers for clients.py: `client_load.mjs ENDPOINTS`. See client_load.py.

import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";

import * as quorate from "quorate";

const prefix = randomUUID().slice(0, 8);
const posting = { debitAccount: "a", creditAccount: "b", amount: "1.00" };
const clients = new Map();
let number = 0;

async function work(client, calls, batch) {
  for (let call = 0; call < calls; call++) {
    if (batch) await client.transferBatch(Array.from({ length: batch }, () => ({ id: `${prefix}-${number++}`, posting })));
    else await client.transfer(`${prefix}-${number++}`, "a", "b", "1.00");
  }
}

for await (const line of createInterface(process.stdin)) {
  const { timeout, callers, calls, batch } = JSON.parse(line);
  if (!clients.has(timeout)) clients.set(timeout, quorate.connect(process.argv[2], { timeout }));
  const [began, usedBefore] = [performance.now(), process.cpuUsage()];
  const results = await Promise.allSettled(Array.from({ length: callers }, () => work(clients.get(timeout), calls, batch)));
  const { user, system } = process.cpuUsage(usedBefore);
  const failures = results.filter(({ status }) => status === "rejected").length;
  console.log(JSON.stringify([(performance.now() - began) / 1000, (user + system) / 1e6, failures]));
}
