// The requests of the ledger pages.

import { useState } from '../vendor/preact.js';
import { ask, json, token } from '../api.js';
import { query } from '../parts.js';
import { signal } from '../signal.js';
import { here, seen } from '../watch.js';

/** The rows of one page. */
export const LIMIT = 50;
/** The time limit for sums and files, which can cover a whole ledger. */
const LONG_MS = 600000;
/** Sums over more accounts are renewed only on request, because the node reads every account. */
const MANY_ACCOUNTS = 20000;

export const post = (path, value) => json(here(), 'POST', path, value);
export const patch = (path, value) => json(here(), 'PATCH', path, value);

export const isCutOff = () =>
  !seen.cluster.leader || Boolean(seen.reports[seen.node]?.kinds?.includes('no_leader'));

const [levelChanged, useLevel] = signal();
let isLocal = false;

/** Returns whether the page has data that no majority has confirmed. */
export function useIsLocal() {
  useLevel();
  return isLocal;
}

/** Lets the next reads ask the leader again. The caller must load all data anew. */
export function retryLeader() {
  isLocal = false;
}

/** Reads at level leader. If that is unavailable, reads the copy of the selected node. */
export async function get(path, values = {}, options = {}) {
  const read = (level) =>
    json(here(), 'GET', `${path}?${query({ ...values, ...level })}`, undefined, options);
  if (!isLocal && !isCutOff()) {
    try {
      return await read({});
    } catch (failure) {
      if (![503, 504].includes(failure.status)) throw failure;
    }
  }
  const answer = await read({ consistency: 'follower' });
  isLocal = true;
  levelChanged();
  return answer;
}

/** Saves a list as a file. A file cannot warn of old data, so it is always read at level leader. */
export async function download(name, path, values) {
  const target = `${path}?${query({ ...values, layout: 'spreadsheet' })}`;
  const options = { headers: { Accept: 'text/csv' }, patience: LONG_MS };
  const { bytes } = await ask(here(), 'GET', target, options);
  const url = URL.createObjectURL(new Blob([bytes], { type: 'text/csv' }));
  Object.assign(document.createElement('a'), { href: url, download: `${name}.csv` }).click();
  URL.revokeObjectURL(url);
}

const keptSums = new Map();

export const forgetSums = () => keptSums.clear();

/** Returns the sums of a prefix and its groups. Expensive ones are kept, and have `keptAt`. */
export async function sumsOf(ledger, values) {
  const key = JSON.stringify([token.get(), ledger, values]);
  if (keptSums.has(key)) return keptSums.get(key);
  const read = (depth) =>
    get(`/v1/ledgers/${ledger}/sums`, { ...values, depth }, { patience: LONG_MS });
  const sums = await read(1).catch((failure) => {
    // The node refuses an answer with too many groups.
    if (failure.status !== 400) throw failure;
    return read(0);
  });
  if (Number(sums.accounts) > MANY_ACCOUNTS && !isLocal) {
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
  const account = await get(`/v1/accounts/${debit}`).catch((failure) => {
    if (failure.code !== 'forbidden') throw failure;
    return get(`/v1/accounts/${credit}`);
  });
  return ledgerOfAccount(account);
}

/** The asset and the scale of a ledger never change. */
const ledgers = new Map();

/** Returns the transfers with their ledgers in place of the ids of these. */
export async function withLedgers(rows) {
  for (const row of rows) {
    if (!ledgers.has(row.ledger)) ledgers.set(row.ledger, await ledgerOfTransfer(row));
  }
  return rows.map((row) => ({ ...row, ledger: ledgers.get(row.ledger) }));
}

/** Returns a page of transfers with their ledgers. */
export async function getTransfers(path, values) {
  const page = await get(path, { limit: LIMIT, ...values });
  return { ...page, data: await withLedgers(page.data) };
}

/** Returns a new transfer id. Browsers have `randomUUID` only on encrypted and local pages. */
const newId = () => crypto.randomUUID?.() ?? `${Date.now()}-${Math.random()}`;

/**
 * Returns a function that posts a transfer. The next attempt has the same id until the cluster has
 * posted or refused the transfer, so that nothing moves twice. An error of a single node proves
 * nothing about earlier attempts.
 */
export function useTransfer(done) {
  const [id, setId] = useState(newId);
  return async ({ metadata, ...posting }) => {
    let answer;
    try {
      answer = await (posting.fee
        ? post('/v1/transactions', { id, metadata, postings: [posting] })
        : post('/v1/transfers', { id, metadata, ...posting }));
    } catch (failure) {
      if (failure.code === 'exists_with_different_fields') {
        failure.message = `An earlier attempt was processed as transfer ${id}. `
          + `Look at it before you send again. ${failure.message}`;
      }
      if (failure.isFinal) setId(newId());
      throw failure;
    }
    setId(newId());
    done(answer);
  };
}
