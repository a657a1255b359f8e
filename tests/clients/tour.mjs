// Common requests from Node's own `fetch`.
//
// Usage: tour.mjs PREFIX URL...
//
// Every request goes to the next URL. PREFIX keeps the ids of this run apart from those of others.

import assert from "node:assert/strict";

const [prefix, ...urls] = process.argv.slice(2);
let asked = 0;

// Sends one request, checks its status, and returns headers and body. An object becomes JSON.
async function call(wanted, method, path, body, headers = {}) {
  if (body !== undefined && typeof body !== "string") {
    body = JSON.stringify(body);
    headers = { ...headers, "Content-Type": "application/json" };
  }
  const url = urls[asked++ % urls.length] + path;
  const answer = await fetch(url, { method, body, headers, signal: AbortSignal.timeout(30_000) });
  const text = await answer.text();
  assert.equal(answer.status, wanted, `${method} ${url}: ${text}`);
  const isJson = /json/.test(answer.headers.get("content-type") ?? "");
  return { headers: answer.headers, body: isJson ? JSON.parse(text) : text };
}

const [ledger, bank, alice] = ["usd", "bank", "alice"].map((name) => `${prefix}-${name}`);
await call(201, "POST", "/v1/ledgers", { id: ledger, asset: "USD", scale: 2 });
await call(201, "POST", "/v1/accounts", { id: bank, ledger });
await call(201, "POST", "/v1/accounts", { id: alice, ledger, limits: { debits_must_not_exceed_credits: true } });

const transfer = { id: `${prefix}-1`, debit_account: bank, credit_account: alice, amount: "12.50" };
const first = await call(201, "POST", "/v1/transfers", transfer);
const again = await call(200, "POST", "/v1/transfers", transfer);
assert.deepEqual([first.body.result, again.body.result], ["created", "exists"]);
const overdraft = { id: `${prefix}-2`, debit_account: alice, credit_account: bank, amount: "99.99" };
const refusal = await call(422, "POST", "/v1/transfers", overdraft);
assert.equal(refusal.body.code, "exceeds_credits");

for (const level of ["leader", "lease"]) {
  const account = await call(200, "GET", `/v1/accounts/${alice}?consistency=${level}`);
  assert.equal(account.body.balance.credits_posted, "1250");
  assert.ok(Number(account.headers.get("quorate-index")) >= Number(first.body.index));
}
const totals = await call(200, "GET", `/v1/ledgers/${ledger}/trial-balance`);
assert.equal(totals.body.balanced, true);

const key = `/v1/kv/${prefix}-greeting`;
const once = { "Idempotency-Key": `${prefix}-k1` };
const written = await call(201, "PUT", key, "hello", once);
const replayed = await call(201, "PUT", key, "hello", once);
assert.equal(replayed.headers.get("idempotency-replayed"), "true");
assert.equal((await call(200, "GET", key)).body, "hello");
// Not from the ETag header: a proxy that compresses answers makes that weak.
const tag = `"${written.body.mod_index}"`;
await call(200, "PUT", key, "changed", { "If-Match": tag });
await call(412, "PUT", key, "lost", { "If-Match": tag });
