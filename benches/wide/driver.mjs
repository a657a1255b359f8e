// The client for TypeScript and that of PostgreSQL, for benches/wide/setting.py: `driver.mjs CLIENT PACKAGES URL SOCKET_FOLDER`.
// Each line of the input is an expression, which can use the `result` of the one before it. Only `print` gives an answer.

import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const [client, packages, url, host] = process.argv.slice(2);
const quorate = (await import(client)).connect(url, { timeout: 900 });
const { Pool } = createRequire(`${packages}/`)("pg");
const postgres = new Pool({ host, user: "postgres", idleTimeoutMillis: 0 });

async function all(rows) {
  const found = [];
  for await (const row of rows) found.push(row);
  return found;
}

let result;
for await (const line of createInterface({ input: process.stdin })) {
  let printed = null;
  const print = (value) => (printed = value);
  result = await new Function("quorate", "postgres", "all", "print", "result", `return ${line}`)(quorate, postgres, all, print, result);
  console.log(JSON.stringify(printed));
}
await postgres.end();
