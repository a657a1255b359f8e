// A payment with its state and the timeline of its steps.

import { html } from '../vendor/preact.js';
import { Empty, Pending, Refresh, useData, useList } from '../parts.js';
import {
  Badges, Export, Forced, Gap, Metadata, Route, Trail, accountLink, dated, link, moment, postingLabel, total, transferLink, withAsset,
} from './elements.js';
import { EditMetadata } from './forms.js';
import { PaymentHistory } from './history.js';
import {
  datesOf, distinct, hasMoved, isFeeReturn, isPaid, isRefund, mergedMetadata, netOf, postingId, principal, transactionId, withoutParts,
} from './postings.js';
import { getPayment, getTransfers, transferPath } from './requests.js';
import { Find } from './search.js';
import { EndDispute, Refund, ReverseRefund, Settle } from './steps.js';

const TITLES = { hold: 'Hold', capture: 'Capture', void: 'Void', refund: 'Refund', fee: 'Fee', split: 'Split' };

function stepOf(row) {
  if (row.reversal) return 'Reversal';
  if (row.dispute) return 'Chargeback';
  return isFeeReturn(row) ? 'Return' : TITLES[row.kind];
}

function titleOf(row) {
  if (!row.kind) return TITLES[row.role] ?? 'Transfer';
  return row.role ? `${stepOf(row)} of ${row.role}` : stepOf(row);
}

/** The title of other steps says all about their state. */
const hasState = (row) => row.dispute || !['refund', 'void'].includes(row.kind);

const postingsIn = (steps, id) => steps.filter((row) => transactionId(row.id) === id);

/** With `hasAllSteps`, buttons follow each open chargeback, and on the page of a hold each capture. */
function Timeline({ id, steps, hasAllSteps, done }) {
  const isOfHold = postingsIn(steps, id).every((row) => row.kind === 'hold');
  const actions = (row) => {
    const postings = postingsIn(steps, transactionId(row.id));
    return row === postings.at(-1) && transactionId(row.id) !== id && html`<div class="actions">
      ${isOfHold && postings.some(({ kind }) => kind === 'capture') && html`<${Refund} postings=${postings} done=${done} />`}
      <${EndDispute} postings=${postings} done=${done} /></div>`;
  };
  const entry = (row) => html`<li key=${row.id} class=${row.status === 'refused' ? 'refused' : row.kind}
      aria-current=${transactionId(row.id) === id ? 'step' : null}>
    <div class="step"><span><b>${titleOf(row)}</b> ${row.name !== row.role && row.name}
      <${hasState(row) ? Badges : Forced} rows=${[row]} /></span>
      <b>${withAsset(row.amount, row.ledger)}</b></div>
    <${Route} row=${row} /> <span class="bad">${row.refusal}</span>
    <div><small>${moment(row.created_at)} UTC · ${dated([row]) && `${dated([row])} · `}
      ${transferLink(row.ledger, row.id)}${row.author && ` · by ${row.author}`}</small></div>
    <${Metadata} pairs=${row.metadata} />${hasAllSteps && actions(row)}</li>`;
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

function Facts({ postings }) {
  const own = principal(postings);
  const [{ created_at: created, author }] = postings;
  const time = (text) => text && `${moment(text)} UTC`;
  const lines = (items) => items.length > 0 && items.map((item) => html`<div>${item}</div>`);
  const each = (rows, field, show = (value) => value) =>
    lines([...new Map(rows.filter((row) => row[field]).map((row) => [row[field], show(row[field], row)])).values()]);
  const accounts = (side) => each(own, side, (id, row) => accountLink(row.ledger, id));
  const parts = (role) => total(postings.filter((row) => row.role === role));
  const steps = withoutParts(postings).filter((row) => row.of);
  const origins = (title) => each(
    steps.filter((row) => titleOf(row) === title).map((row) => ({ ...row, origin: transactionId(row.of) })),
    'origin',
    (id, row) => link({ ledger: row.ledger.id, transfer: row.of }, id),
  );
  const facts = [
    ['Amount', total(postings)],
    ['Fees in it', parts('fee')],
    ['Splits in it', parts('split')],
    ['Refunded', total(postings.filter(isPaid), 'refunded')],
    ['Taken back', total(postings.filter(isRefund), 'refunded')],
    ['Remaining', total(postings.filter((row) => !row.reversal), 'refundable')],
    ['Still held', total(postings, 'remaining')],
    ['Refusal', postings.at(-1).refusal],
    ['From', accounts('debit_account')],
    ['To', accounts('credit_account')],
    ...distinct(steps.map(titleOf)).map((title) => [`${title} of`, origins(title)]),
    ['Date', lines(datesOf(postings))],
    ['Created', time(created)],
    ['Author', author],
    ['Expires', each(own.filter((row) => row.status === 'held'), 'expires_at', time)],
    ['Code', each(own, 'code')],
  ];
  return html`<section class="card" id="facts"><h2>Details</h2>
    <dl>${facts.map(([name, value]) => Boolean(value) && html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>
    <${Metadata} pairs=${mergedMetadata(postings)} /></section>`;
}

/** What each account has gained or lost, after fees and refunds. */
function Net({ steps }) {
  const moves = steps.filter(hasMoved);
  return moves.length > 1 && html`<section class="card" id="net"><h2>Net of these steps</h2>
    <dl>${netOf(moves).map(({ id, ledger, units }) => html`
      <dt>${accountLink(ledger, id)}</dt><dd>${units > 0 ? '+' : ''}${withAsset(units, ledger)}</dd>`)}</dl></section>`;
}

function metadataTargets(id, postings) {
  const single = postings.map((row) => ({ label: postingLabel(row), path: transferPath(postingId(row)), pairs: row.metadata }));
  const whole = { label: 'The whole payment', path: `/v1/transactions/${id}`, pairs: mergedMetadata(postings) };
  return postings.length > 1 ? [whole, ...single] : single;
}

/** The id of any posting leads to its whole payment. */
export function Payment({ shown, turn, done, refresh }) {
  const path = `${transferPath(shown.transfer)}/steps`;
  const id = transactionId(shown.transfer);
  const state = useData(() => getPayment(shown.transfer), [turn]);
  const list = useList((cursor) => getTransfers(path, { cursor }), [turn]);
  const payment = state.data;
  const renew = html`<${Refresh} source=${state.source} refresh=${refresh} />`;
  const trail = html`<${Trail} ledger=${payment?.postings[0].ledger.id ?? shown.ledger} text=${`Payment ${id}`} />`;
  if (!payment) {
    return html`${trail}<div class="title"><h1>Payment</h1>${renew}</div><section class="card">
      ${state.failure?.status === 404
        ? html`<${Empty} title="No payment has this id"><p>Check the id, or search by metadata.</p>
            <${Find} ledger=${shown.ledger} /><//>`
        : html`<${Pending} of=${state} />`}</section>`;
  }
  // A refused transaction has no steps, and the request for them can fail on its own.
  const hasSteps = !list.failure && list.rows?.length > 0;
  const hasAllSteps = hasSteps && !list.more;
  const steps = hasSteps ? list.rows : payment.postings;
  const readable = payment.isPartial && hasAllSteps ? postingsIn(steps, id) : [];
  const postings = readable.length ? readable : payment.postings;
  const isRefused = postings.some((row) => row.status === 'refused');
  // A refund would leave the fee and the splits behind if the page did not know them.
  const knowsParts = !payment.isPartial || hasAllSteps;
  const isRefundLikely = principal(postings).some((row) => row.kind !== 'refund' && row.refundable !== '0');
  return html`${trail}<div class="title"><h1>${total(postings)}<${Badges} rows=${postings} /></h1>${renew}
      ${!isRefused && html`<div class="actions"><${Settle} main postings=${postings} done=${done} />
        ${knowsParts && html`<${Refund} main=${isRefundLikely} postings=${postings} done=${done} />
          <${EndDispute} main postings=${postings} done=${done} /><${ReverseRefund} postings=${postings} done=${done} />`}
        <${EditMetadata} targets=${metadataTargets(id, postings)} done=${done} /></div>`}</div>
    <${Pending} of=${state} />
    ${payment.isPartial && html`<p class="notice">This is only a part of the payment. The token may not read all its postings.</p>`}
    ${isRefused && postings[0].linked && html`<p class="notice">Nothing was posted. The payment can have had more postings than
      ${' '}these, so the amount is that of the refused one.</p>`}
    <div class="panels"><section class="card">
        <div class="title"><h2>Timeline</h2>${hasSteps && html`
          <div class="actions"><${Export} name=${id} path=${path} /></div>`}</div>
        <${Timeline} id=${id} steps=${steps} hasAllSteps=${hasAllSteps} done=${done} />
        <${Pending} of=${list} />${list.more}<${Gap} page=${list.first} /></section>
      <div><${Facts} postings=${postings} />${hasAllSteps && html`<${Net} steps=${steps} />`}</div></div>
    ${hasSteps && html`<${PaymentHistory} path=${transferPath(shown.transfer)} turn=${turn} />`}`;
}
