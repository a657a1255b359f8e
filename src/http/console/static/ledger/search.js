// The search for accounts and payments, in all ledgers and with all prefixes of the token.

import { html } from '../vendor/preact.js';
import { may, prefixesOf } from '../identity.js';
import { Pending, get, useData } from '../loader.js';
import { Action, Empty, Problem, address, minorUnits } from '../parts.js';
import { Marks, accountLink, pairsOf, withAsset } from './elements.js';
import { PaymentList, Payments } from './payments.js';
import { distinct, principal, totalsOf } from './postings.js';
import { LIMIT, accountPath, getPayments, getSteps, getTransaction, ledgerOfAccount, optional, transferPath } from './requests.js';
import { paymentsIn } from './summary.js';

/** Nodes have no index of amounts or of parts of words, so the page looks through this many rows. */
const SCANNED = 1000;
/** Nodes find a value of metadata only with its name. A search without one tries these, and those of the newest payments. */
const USUAL_NAMES = ['order', 'order_id', 'invoice'];
const NAMES_MAX = 12;
/** The number of the newest transfers, and of the newest holds, that supply these names. */
const SAMPLED = 200;

const isNumber = (text) => /^[\d.,]+$/.test(text);

/** Opens the payment or the account with this id, or else the results. */
export function Find({ ledger, text }) {
  const find = async (values) => {
    const text = values.text.trim();
    // A number can also be that of an order, or an amount.
    const isId = /^\w[^=\s]*$/.test(text) && !isNumber(text);
    // The results say why a request fails, and try again.
    const lookUp = (path) => get(path).catch(() => null);
    const [transfer, account] = await Promise.all(isId ? [lookUp(transferPath(text)), may('ledger:read', text) && lookUp(accountPath(text))] : []);
    const isUnique = Boolean(transfer) !== Boolean(account);
    const view = isUnique ? { transfer: transfer?.id, account: account?.id } : { tab: 'payments', find: text };
    location.hash = address('ledger', { ledger, ...view });
  };
  return html`<${Action} class="search" label="Search" send=${find}>
    <input type="search" aria-label="Find payments and accounts" placeholder="Order, id, name or amount" name="text"
      defaultValue=${text} autocomplete="off" /><//>`;
}

async function findAccounts(text, metadata) {
  const list = async (values) => (await optional(get('/v1/accounts', { limit: LIMIT + 1, ...values })))?.data ?? [];
  const listAll = async (values) => (await Promise.all(prefixesOf('ledger:read').map((prefix) => list({ prefix, ...values })))).flat();
  const isSimilar = (row) => `${row.id} ${row.metadata?.name ?? ''}`.toLowerCase().includes(text.toLowerCase());
  const found = await Promise.all(metadata ? [listAll(metadata)] : [
    may('ledger:read', text) ? list({ prefix: text }) : [],
    listAll({ 'metadata.name': text }),
    listAll({ limit: SCANNED }).then((rows) => rows.filter(isSimilar)),
  ]);
  return [...new Map(found.flat().map((row) => [row.id, row])).values()];
}

function Accounts({ text, metadata }) {
  const state = useData(() => findAccounts(text, metadata));
  const rows = state.data;
  // Most searches by metadata are meant for payments.
  if (metadata && !rows?.length) return html`<${Problem} failure=${state.failure} />`;
  return html`<section class="card"><h2>Accounts</h2><${Pending} of=${state} />
    <table id="accounts"><tbody>${rows?.slice(0, LIMIT).map((row) => html`<tr key=${row.id}>
      <th scope="row">${accountLink(ledgerOfAccount(row), row.id)} <small>${row.metadata?.name}</small><${Marks} account=${row} /></th>
      <td class="number">${withAsset(row.balance.balance, ledgerOfAccount(row))}</td></tr>`)}</tbody></table>
    ${rows?.length > LIMIT && html`<p class="quiet">More accounts match.</p>`}
    ${!metadata && rows && html`<small>${!rows.length && 'No account matches. '}The beginning of an id and a whole name are
      ${' '}always found, other parts only among the first ${SCANNED} accounts.</small>`}</section>`;
}

function unitsIn(text, ledger) {
  try {
    return minorUnits(text, ledger.scale);
  } catch {
    return null;
  }
}

/** Returns rows as `getPayments` does. */
async function findById(name) {
  const found = /^\w/.test(name) && await optional(Promise.all([getTransaction(name), getSteps(name)]));
  if (!found) return [];
  const [transaction, steps] = found;
  const payments = paymentsIn(steps.data.length && !steps.has_more ? steps.data : transaction.postings);
  return [{ ...transaction, payments: payments.filter((payment) => payment.steps.some((row) => row.id === transaction.named)) }];
}

/** Returns the `names` of metadata that were tried, the `rows` of the payments with this value, and whether it `hasMore`. */
async function findByValue(text) {
  // The usual names must work without a sample, which a missing period file can prevent.
  const sample = (kind) => get('/v1/transfers', { kind, sort: '-created_at', limit: SAMPLED })
    .catch((failure) => (failure.isTransient ? Promise.reject(failure) : { data: [] }));
  const samples = await Promise.all(['hold', 'transfer'].map(sample));
  const pairs = samples.flatMap(({ data }) => data).flatMap((row) => Object.entries(row.metadata ?? {}))
    // A node refuses to search for these.
    .filter(([name]) => !name.startsWith('personal.'));
  const matching = pairs.filter(([, value]) => value === text);
  const names = distinct([...matching.map(([name]) => name), ...USUAL_NAMES, ...pairs.map(([name]) => name)]).slice(0, NAMES_MAX);
  const pages = await Promise.all(names.map((name) => optional(getPayments({ [`metadata.${name}`]: text, sort: '-created_at' }))));
  return { names, rows: pages.flatMap((page) => page?.data ?? []), hasMore: pages.some((page) => page?.has_more) };
}

/** An amount has its meaning only with a currency, so it is looked for in the chosen ledger. */
function ByText({ ledger, text }) {
  const wanted = unitsIn(text, ledger);
  // A customer knows an adjusted hold by its new amount.
  const hasAmount = ({ postings }) => [principal(postings), ...postings.map((row) => [row])]
    .flatMap((rows) => [...totalsOf(rows), ...totalsOf(rows, 'held_after')]).some((sum) => sum.ledger.id === ledger.id && sum.units === wanted);
  const load = async (filter) => {
    const [page, byId = [], byValue] = await Promise.all([
      wanted === null ? { data: [] } : getPayments(filter),
      ...(filter.cursor ? [] : [findById(text), findByValue(text)]),
    ]);
    return { ...page, byValue, data: [...byId, ...byValue?.rows ?? [], ...page.data.filter(hasAmount)] };
  };
  const note = ({ byValue: { names, hasMore } }) => html`<small>${hasMore && html`<b>More payments match. </b>`}The text was compared with
    ${' '}the ids and the metadata ${names.join(', ')} in all ledgers. A search such as <code>${names[0]}=${text}</code> takes any name,
    ${' '}and lists all matches.
    ${wanted !== null && ` Amounts are compared in the ledger ${ledger.id}, for ${SCANNED} postings at a time, the newest first.`}</small>`;
  return html`<section class="card"><h2>Payments</h2>
    <${PaymentList} filter=${{ ledger: ledger.id, sort: '-created_at', limit: SCANNED }} load=${load} note=${note} namesLedgers>
      <${Empty} title="No payment matches" /><//></section>`;
}

export function Results(common) {
  const text = common.shown.find;
  let metadata;
  try {
    if (text.includes('=')) metadata = Object.fromEntries(pairsOf(text).map(([name, value]) => [`metadata.${name}`, value]));
  } catch (failure) {
    return html`<${Problem} failure=${failure} />`;
  }
  const search = { ...common, text, metadata };
  const [accounts, payments] = [Accounts, metadata ? Payments : ByText].map((Part) => html`<${Part} ...${search} />`);
  // A number is a part of many ids of accounts, which would hide its order.
  return isNumber(text) ? [payments, accounts] : [accounts, payments];
}
