// The requests of the ledger pages.

import { readWhole, token } from '../api.js';
import { may } from '../identity.js';
import { get, readOnce, reload } from '../loader.js';
import { query } from '../parts.js';
import { here } from '../watch.js';
import { distinct, transactionId } from './postings.js';
import { paymentsIn } from './summary.js';

/** The rows of one page. */
export const LIMIT = 50;
/** The longest page that a node sends. */
const STEPS = 1000;
/** The time limit for sums and files, which can cover a whole ledger. */
export const LONG_MS = 600000;
/** Sums over more accounts are renewed only on request, because the node reads every account. */
const MANY_ACCOUNTS = 20000;

export const accountPath = (id) => `/v1/accounts/${encodeURIComponent(id)}`;
export const transferPath = (id) => `/v1/transfers/${encodeURIComponent(id)}`;

/** Returns null if `request` asks for something that is no valid id, is forbidden or does not exist. */
export const optional = (request) => request.catch((failure) => {
  if (![400, 403, 404].includes(failure.status)) throw failure;
  return null;
});

/** Saves a list as a file. A file cannot warn of old data, so it is always read at level leader. */
export async function download(name, path, values) {
  const target = `${path}?${query({ ...values, layout: 'spreadsheet' })}`;
  const options = { headers: { Accept: 'text/csv' }, patience: LONG_MS };
  const { bytes } = await readWhole(here(), target, options);
  const url = URL.createObjectURL(new Blob([bytes], { type: 'text/csv' }));
  Object.assign(document.createElement('a'), { href: url, download: `${name}.csv` }).click();
  URL.revokeObjectURL(url);
}

/** Returns sums with one level of groups, or without groups if the node finds too many. */
export function getTree(path, values) {
  const read = (depth) => get(path, { ...values, depth }, { patience: LONG_MS });
  return read(1).catch((failure) => {
    if (failure.status !== 400) throw failure;
    return read(0);
  });
}

const keptSums = new Map();

/** Reads everything again, also the expensive sums. */
export function refresh() {
  keptSums.clear();
  reload();
}

/** Returns the sums of a prefix and its groups. Expensive ones are kept, and have `keptAt`. */
export async function sumsOf(ledger, values) {
  const key = JSON.stringify([token.get(), ledger, values]);
  if (keptSums.has(key)) return keptSums.get(key);
  const { data: sums, isCopy } = await readOnce(() => getTree(`/v1/ledgers/${ledger}/sums`, values));
  if (Number(sums.accounts) > MANY_ACCOUNTS && !isCopy) {
    sums.keptAt = new Date();
    keptSums.set(key, sums);
  }
  return sums;
}

/** Derives a ledger from one of its accounts, because a token with a prefix cannot read ledgers. */
export const ledgerOfAccount = ({ ledger, balance }) =>
  ({ id: ledger, asset: balance.asset, scale: balance.display.split('.')[1]?.length ?? 0 });

async function ledgerOfTransfer({ ledger, debit_account: debit, credit_account: credit }) {
  // A transfer that was refused for lack of an account belongs to no ledger.
  if (!ledger) return { asset: 'minor units', scale: 0 };
  // The token may permit only one of the two accounts.
  return ledgerOfAccount(await get(accountPath(may('ledger:read', debit) ? debit : credit)));
}

/** The asset and the scale of a ledger never change. */
const ledgers = new Map();

/** Returns the transfers with their ledgers in place of the ids of these. */
export async function withLedgers(rows) {
  for (const row of rows) {
    if (ledgers.has(row.ledger)) continue;
    const ledger = await ledgerOfTransfer(row);
    // Rows are compared by the identity of their ledger, which another list can have found in the meantime.
    if (!ledgers.has(row.ledger)) ledgers.set(row.ledger, ledger);
  }
  return rows.map((row) => ({ ...row, ledger: ledgers.get(row.ledger) }));
}

/** Returns a page of transfers with their ledgers. */
export async function getTransfers(path, values) {
  const page = await get(path, { limit: LIMIT, ...values });
  return { ...page, data: await withLedgers(page.data) };
}

/** Returns a page of transactions, each with its `id`, its `postings`, and the `payments` that it begins or continues. */
export async function getPayments(values) {
  const page = await get('/v1/transactions', { limit: LIMIT, ...values });
  const data = [];
  // Only the first transaction of a payment in the page has its steps.
  const known = new Map();
  for (const { id, postings, steps = postings } of page.data) {
    if (!known.has(postings[0].id)) {
      for (const payment of paymentsIn(await withLedgers(steps))) payment.steps.forEach((row) => known.set(row.id, payment));
    }
    data.push({ id, postings: await withLedgers(postings), payments: distinct(postings.map((row) => known.get(row.id))) });
  }
  return { ...page, data };
}

/** Returns a page of the steps that belong to the transfer `name`. It is as long as possible, because a state needs all steps. */
export const getSteps = (name, cursor) => getTransfers(`${transferPath(name)}/steps`, { limit: STEPS, cursor });

/** Returns the transaction that has the posting `name`. It `isPartial` if the token may not read all of it. */
export async function getTransaction(name) {
  const id = transactionId(name);
  const whole = get(`/v1/transactions/${encodeURIComponent(id)}`).catch((failure) => {
    // A linked transfer of a batch is no transaction.
    if (![403, 404].includes(failure.status)) throw failure;
    return { isPartial: failure.status === 403 };
  });
  const [named, { postings = [named], isPartial }] = await Promise.all([get(transferPath(name)), whole]);
  return { id, named: named.id, postings: await withLedgers(postings), isPartial };
}

/** Returns the request that sends postings, for `write`. */
export const posting = (postings, metadata) => (postings.length > 1 || postings[0].fee
  ? { method: 'POST', path: '/v1/transactions', isTransfer: true, value: { metadata, postings } }
  : { method: 'POST', path: '/v1/transfers', isTransfer: true, value: { metadata, ...postings[0] } });
