// The search for accounts and payments.

import { html } from '../vendor/preact.js';
import { Action, Empty, Pending, Problem, address, decimal, money, useData } from '../parts.js';
import { Marks, accountLink, pairsOf, withAsset } from './elements.js';
import { PaymentList, Payments } from './payments.js';
import { principal, totalsOf } from './postings.js';
import { LIMIT, get, getPayments, getSteps, getTransaction, ledgerOfAccount, optional, transferPath } from './requests.js';
import { paymentsIn } from './summary.js';

/** Nodes have no index of amounts or of parts of words, so the page looks through this many rows. */
const SCANNED = 1000;

/** Opens the payment or the account with this id, or else the results. */
export function Find({ ledger, text }) {
  const find = async (values) => {
    const text = values.text.trim();
    const paths = /^\w[^=\s]*$/.test(text) ? [transferPath(text), `/v1/accounts/${encodeURIComponent(text)}`] : [];
    const [transfer, account] = await Promise.all(paths.map((path) => optional(get(path))));
    const isUnique = Boolean(transfer) !== Boolean(account);
    const view = isUnique ? { transfer: transfer?.id, account: account?.id } : { tab: 'payments', find: text };
    location.hash = address('ledger', { ledger, ...view });
  };
  return html`<${Action} class="search" label="Search" send=${find}>
    <input type="search" aria-label="Find payments and accounts" placeholder="Id, name, amount, or order=77" name="text"
      defaultValue=${text} autocomplete="off" /><//>`;
}

/** Returns accounts of all ledgers, because a customer can have several currencies. */
async function findAccounts(root, text, metadata) {
  const list = async (values) =>
    (await optional(get('/v1/accounts', { prefix: root, limit: LIMIT + 1, ...values })))?.data ?? [];
  if (metadata) return list(metadata);
  const [byId, byName, first] = await Promise.all([{ prefix: text }, { 'metadata.name': text }, { limit: SCANNED }].map(list));
  const similar = first.filter((row) => `${row.id} ${row.metadata?.name ?? ''}`.toLowerCase().includes(text.toLowerCase()));
  return [...new Map([...byId, ...byName, ...similar].map((row) => [row.id, row])).values()];
}

function Accounts({ root, text, metadata, turn }) {
  const state = useData(() => findAccounts(root, text, metadata), [root, turn]);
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

function amountIn(text, ledger) {
  try {
    return decimal(text, ledger.scale);
  } catch {
    return null;
  }
}

/** Returns a row as `getPayments` does. */
async function findById(name) {
  const [transaction, steps] = await Promise.all([getTransaction(name), getSteps(name)]);
  const payments = paymentsIn(steps.data.length && !steps.has_more ? steps.data : transaction.postings);
  return { ...transaction, payments: payments.filter((payment) => payment.steps.some((row) => row.id === transaction.named)) };
}

function ByIdOrAmount({ ledger, root, text, turn, done }) {
  const wanted = amountIn(text, ledger);
  const isWanted = (sum) => sum.ledger.id === ledger.id && amountIn(money(sum.units, ledger.scale), ledger) === wanted;
  const hasAmount = ({ postings }) => [principal(postings), ...postings.map((row) => [row])]
    .flatMap((rows) => totalsOf(rows)).some(isWanted);
  const load = async (filter) => {
    const named = !filter.cursor && /^\w/.test(text) && await optional(findById(text));
    const page = wanted === null ? { data: [] } : await getPayments(filter);
    return { ...page, data: [...(named ? [named] : []), ...page.data.filter((row) => row.id !== text && hasAmount(row))] };
  };
  const filter = { ledger: ledger.id, prefix: root, sort: '-created_at', limit: SCANNED };
  return html`<section class="card"><h2>Payments</h2>
    <${PaymentList} ...${{ filter, load, turn, done }}><${Empty} title="No payment has this id or amount" /><//>
    ${wanted !== null && html`<small>Amounts are compared for ${SCANNED} postings at a time, the newest first.</small>`}</section>`;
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
  return html`<${Accounts} ...${search} /><${metadata ? Payments : ByIdOrAmount} ...${search} />`;
}
