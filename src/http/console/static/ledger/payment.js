// A payment with its state and the timeline of its steps.

import { html } from '../vendor/preact.js';
import { Empty, Pending, Refresh, useData, useList } from '../parts.js';
import {
  Badge, Export, Find, Gap, Metadata, Route, Trail, accountLink, moment, transferLink, withAsset,
} from './elements.js';
import { EditMetadata, Refund, Settle, postingId } from './forms.js';
import { get, getTransfers, withLedgers } from './requests.js';

const STEPS = { hold: 'Hold', capture: 'Capture', void: 'Void', refund: 'Refund' };

const transferPath = (id) => `/v1/transfers/${encodeURIComponent(id)}`;

/** `o77/2` is the second posting of `o77`. */
const transactionId = (id) => id.split('/')[0];

async function postingsOf(id) {
  const { postings } = await get(`/v1/transactions/${encodeURIComponent(transactionId(id))}`);
  return withLedgers(postings);
}

/** Returns the id of the transaction of `row`, if `steps` has other postings of it. */
function transactionOf(row, steps) {
  const id = transactionId(row.id);
  return [row, ...steps].some((step) => step.id.startsWith(`${id}/`)) ? id : undefined;
}

function Timeline({ payment, steps, done }) {
  const entry = (row) => html`<li key=${row.id} class=${row.status === 'refused' ? 'refused' : row.kind}
      aria-current=${row.id === payment.id ? 'step' : null}>
    <div class="step"><span><b>${STEPS[row.kind] ?? 'Transfer'}</b>${' '}
      ${!['refund', 'void'].includes(row.kind) && html`<${Badge} row=${row} />`}</span>
      <b>${withAsset(row.amount, row.ledger)}</b></div>
    <${Route} row=${row} /> <span class="bad">${row.refusal}</span>
    <div><small>${moment(row.created_at)} UTC · ${transferLink(row.ledger, row.id)}</small></div>
    <${Metadata} pairs=${row.metadata} />
    ${payment.kind === 'hold' && row.kind === 'capture' && html`<div class="actions">
      <${Refund} row=${row} transaction=${transactionOf(row, steps)} done=${done} /></div>`}</li>`;
  const expiry = (row) => html`<li key=${`expiry ${row.id}`} class="void">
    <div class="step"><b>Hold expired</b></div><small>${moment(row.expires_at)} UTC · ${row.id}</small></li>`;
  // An expiry is no transfer, so the node does not list it.
  const events = [
    ...steps.map((row) => ({ time: row.created_at, item: entry(row) })),
    ...steps.filter((row) => row.status === 'expired' && row.expires_at)
      .map((row) => ({ time: row.expires_at, item: expiry(row) })),
  ].sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  return html`<ol id="timeline">${events.map(({ item }) => item)}</ol>`;
}

function Facts({ row }) {
  const amount = (units) => units != null && withAsset(units, row.ledger);
  const time = (text) => text && `${moment(text)} UTC`;
  const facts = [
    ['Amount', amount(row.amount)],
    ['Refunded', amount(row.refunded)],
    ['Remaining', amount(row.refundable)],
    ['Still held', amount(row.remaining)],
    ['Refusal', row.refusal],
    ['From', accountLink(row.ledger, row.debit_account)],
    ['To', accountLink(row.ledger, row.credit_account)],
    [`${STEPS[row.kind]} of`, row.of && transferLink(row.ledger, row.of)],
    ['Created', time(row.created_at)],
    ['Author', row.author],
    ['Expires', row.status === 'held' && time(row.expires_at)],
    ['Code', row.code],
  ];
  return html`<section class="card" id="facts"><h2>Details</h2>
    <dl>${facts.map(([name, value]) => Boolean(value) && html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>
    <${Metadata} pairs=${row.metadata} /></section>`;
}

/** What each account has gained or lost, after fees and refunds. */
function Net({ steps }) {
  const moves = steps.filter((row) => row.status === 'posted' && row.kind !== 'void');
  const accounts = new Map();
  const add = (id, ledger, units) => accounts.set(id, { ledger, sum: (accounts.get(id)?.sum ?? 0n) + units });
  for (const row of moves) {
    add(row.debit_account, row.ledger, -BigInt(row.amount));
    add(row.credit_account, row.ledger, BigInt(row.amount));
  }
  return moves.length > 1 && html`<section class="card" id="net"><h2>Net of these steps</h2>
    <dl>${[...accounts].map(([id, { ledger, sum }]) => html`
      <dt>${accountLink(ledger, id)}</dt><dd>${sum > 0 ? '+' : ''}${withAsset(sum, ledger)}</dd>`)}</dl></section>`;
}

export function Payment({ shown, turn, done, refresh }) {
  const path = transferPath(shown.transfer);
  const state = useData(async () => withLedgers([await get(path)]), [turn]);
  const list = useList((cursor) => getTransfers(`${path}/steps`, { cursor }), [turn]);
  // A refused transaction has no steps, and the request for them can fail on its own.
  const lacksSteps = Boolean(list.failure) || list.rows?.length === 0;
  const postings = useData(async () => lacksSteps && postingsOf(shown.transfer), [lacksSteps, turn]);
  const [row] = state.data ?? [];
  const renew = html`<${Refresh} source=${state.source} refresh=${refresh} />`;
  const trail = html`<${Trail} ledger=${row?.ledger.id ?? shown.ledger} text=${`Payment ${shown.transfer}`} />`;
  if (!row) {
    return html`${trail}<div class="title"><h1>Payment</h1>${renew}</div><section class="card">
      ${state.failure?.status === 404
        ? html`<${Empty} title="No payment has this id"><p>Check the id, or search by metadata.</p>
            <${Find} ledger=${shown.ledger} /><//>`
        : html`<${Pending} of=${state} />`}</section>`;
  }
  const steps = (lacksSteps ? postings.data : list.rows) || [row];
  const transaction = transactionOf(row, steps);
  return html`${trail}<div class="title"><h1>${withAsset(row.amount, row.ledger)} <${Badge} row=${row} /></h1>${renew}
      <div class="actions">${row.status === 'held' && html`<${Settle} main row=${row} done=${done} />`}
        <${Refund} main=${row.kind !== 'refund'} row=${row} transaction=${transaction} done=${done} />
        ${row.status !== 'refused' && html`<${EditMetadata} path=${transferPath(postingId(row))}
          transaction=${transaction} pairs=${row.metadata} done=${done} />`}</div></div>
    <${Pending} of=${state} />
    <div class="panels"><section class="card">
        <div class="title"><h2>Timeline</h2>${list.rows?.length > 0 && html`
          <div class="actions"><${Export} name=${row.id} path=${`${path}/steps`} /></div>`}</div>
        <${Timeline} payment=${row} steps=${steps} done=${done} />
        <${Pending} of=${list} />${list.more}<${Gap} page=${list.first} /></section>
      <div><${Facts} row=${row} />${!lacksSteps && !list.more && html`<${Net} steps=${steps} />`}</div></div>`;
}
