// A payment with its state and the timeline of its steps.

import { html } from '../vendor/preact.js';
import { mayAll } from '../identity.js';
import { Pending, Refresh, useData, useList } from '../loader.js';
import { Empty } from '../parts.js';
import {
  Badges, Export, Forced, Gap, Metadata, Route, State, Trail, accountLink, amountOf, dated, link, moment, outcomeOf, postingLabel, titleOf,
  total, transferLink, withSign,
} from './elements.js';
import { EditMetadata } from './forms.js';
import { PaymentHistory } from './history.js';
import {
  datesOf, distinct, hasMoved, isPaid, isRefund, mergedMetadata, netOf, postingId, principal, transactionId, withoutParts,
} from './postings.js';
import { getSteps, getTransaction, refresh, transferPath } from './requests.js';
import { Find } from './search.js';
import { Adjust, EndDispute, LateCapture, Refund, ReverseRefund, Settle } from './steps.js';
import { amountsOf, chargesOf, describedBy, paymentsIn } from './summary.js';

/** The title of other steps says all about their state. A posting that a bank has taken back must not read as refunded. */
function hasState(row, steps) {
  if (row.status === 'adjusted') return false;
  if (['refund', 'void'].includes(row.kind)) return Boolean(row.dispute);
  return !steps.some((step) => step.dispute && step.dispute !== 'won' && step.of_id === row.id);
}

/** `id` is that of the transaction in the address. `buttons` returns the buttons below a transaction. */
function Timeline({ id, steps, buttons }) {
  const actions = (row) => row === steps.findLast((other) => transactionId(other.id) === transactionId(row.id))
    && html`<div class="actions">${buttons(transactionId(row.id))}</div>`;
  const entry = (row) => html`<li key=${row.id} class=${row.status === 'refused' ? 'refused' : row.kind}
      aria-current=${transactionId(row.id) === id ? 'step' : null}>
    <div class="step"><span><b>${titleOf(row)}</b> ${row.name !== row.role && row.name}
      ${hasState(row, steps) ? html`<${Badges} ...${{ row, steps }} />` : html`<${Forced} rows=${[row]} />`}</span>
      <b>${amountOf(row)}</b></div>
    <${Route} row=${row} /> <span class="bad">${row.refusal}</span>${row.held_after && html`<div>${outcomeOf(row)}</div>`}
    <div><small>${moment(row.created_at)} UTC · ${dated([row]) && `${dated([row])} · `}
      ${transferLink(row.ledger, row.id)}${row.author && ` · by ${row.author}`}</small></div>
    <${Metadata} pairs=${row.metadata} />${actions(row)}</li>`;
  const expiry = (row) => html`<li key=${`expiry ${row.id}`} class="void">
    <div class="step"><span><b>Hold expired</b></span></div><small>${moment(row.expires_at)} UTC · ${row.id}</small></li>`;
  // An expiry is no transfer, so the node does not list it.
  const events = [
    ...steps.map((row) => ({ time: row.created_at, item: entry(row) })),
    ...steps.filter((row) => row.status === 'expired' && row.expires_at)
      .map((row) => ({ time: row.expires_at, item: expiry(row) })),
  ].sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  return html`<ol id="timeline">${events.map(({ item }) => item)}</ol>`;
}

function Facts({ payment }) {
  const postings = chargesOf(payment);
  const own = principal(postings);
  const [{ created_at: created, author }] = payment.steps;
  const time = (text) => text && `${moment(text)} UTC`;
  const lines = (items) => items.length > 0 && items.map((item) => html`<div>${item}</div>`);
  const each = (rows, field, show = (value) => value) =>
    lines([...new Map(rows.filter((row) => row[field]).map((row) => [row[field], show(row[field], row)])).values()]);
  const accounts = (side) => each(own, side, (id, row) => accountLink(row.ledger, id));
  const parts = (role) => total(postings.filter((row) => row.role === role));
  // The earlier transfer is outside the payment if a step was refused, or if the node cannot list the steps.
  const steps = withoutParts(postings).filter((row) => row.of && !payment.steps.some(({ id }) => id === row.of_id));
  const isDisputed = payment.steps.some((row) => row.dispute && row.dispute !== 'won');
  const origins = (title) => each(
    steps.filter((row) => titleOf(row) === title).map((row) => ({ ...row, origin: transactionId(row.of) })),
    'origin',
    (id, row) => link({ ledger: row.ledger.id, transfer: row.of }, id),
  );
  const facts = [
    ['Amount', total(amountsOf(payment))],
    ['Fees in it', parts('fee')],
    ['Splits in it', parts('split')],
    [isDisputed ? 'Refunded or charged back' : 'Refunded', total(postings.filter(isPaid), 'refunded')],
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
    <${Metadata} pairs=${mergedMetadata(describedBy(payment))} /></section>`;
}

/** What each account has gained or lost, after fees and refunds. */
function Net({ steps }) {
  const moves = steps.filter(hasMoved);
  return moves.length > 1 && html`<section class="card" id="net"><h2>Net of these steps</h2>
    <dl>${netOf(moves).map(({ id, ledger, units }) => html`
      <dt>${accountLink(ledger, id)}</dt><dd>${withSign(units, ledger)}</dd>`)}</dl></section>`;
}

function metadataTargets({ transactions }) {
  return transactions.flatMap((postings) => {
    const id = transactionId(postings[0].id);
    const label = (text) => (transactions.length > 1 ? `${titleOf(postings[0])} ${id}: ${text}` : text);
    const single = postings.map((row) => ({ id: row.id, label: label(postingLabel(row)), path: transferPath(postingId(row)), rows: [row] }));
    const whole = { id, label: label('All postings'), path: `/v1/transactions/${id}`, rows: postings };
    return postings.length > 1 ? [whole, ...single] : single;
  }).filter(({ rows }) => mayAll('ledger:write', rows)).map((target) => ({ ...target, pairs: mergedMetadata(target.rows) }));
}

const isOf = (postings, id) => transactionId(postings[0].id) === id;

/** The forms begin with the transaction `id`, which the user has opened. Without `knowsParts`, a refund could leave a fee behind. */
function Actions({ payment: whole, id, knowsParts }) {
  const payment = { ...whole, transactions: [...whole.transactions].sort((a, b) => isOf(b, id) - isOf(a, id)) };
  const isWaiting = payment.steps.some((row) => row.status === 'held' || row.dispute === 'open');
  return html`<div class="actions" id="actions"><${Settle} main payment=${payment} /><${Adjust} payment=${payment} />
    ${knowsParts && html`<${EndDispute} main payment=${payment} /><${Refund} main=${!isWaiting} payment=${payment} />`}
    <${EditMetadata} targets=${metadataTargets(payment)} /></div>`;
}

/** The id of any step leads to its whole payment. */
export function Payment({ shown }) {
  const id = transactionId(shown.transfer);
  const state = useData(() => getTransaction(shown.transfer));
  const list = useList((cursor) => getSteps(shown.transfer, cursor));
  const opened = state.data;
  const renew = html`<${Refresh} source=${state.source} refresh=${refresh} />`;
  if (!opened || !(list.rows || list.failure)) {
    return html`<${Trail} ledger=${shown.ledger} text=${`Payment ${id}`} /><div class="title"><h1>Payment</h1>${renew}</div>
      <section class="card">${state.failure?.status === 404
        ? html`<${Empty} title="No payment has this id"><p>Check the id, or search by metadata.</p>
            <${Find} ledger=${shown.ledger} /><//>`
        : html`<${Pending} of=${opened ? list : state} />`}</section>`;
  }
  // A refused transaction has no steps, and the request for them can fail on its own. The page then knows only one transaction.
  const hasSteps = !list.failure && list.rows.length > 0;
  const hasAllSteps = hasSteps && !list.more;
  const payments = paymentsIn(hasAllSteps ? list.rows : opened.postings);
  const payment = payments.find(({ steps }) => steps.some((row) => row.id === opened.named)) ?? payments[0];
  const others = payments.filter((other) => other !== payment);
  const isRefused = opened.postings.some((row) => row.status === 'refused');
  const knowsParts = !opened.isPartial || hasAllSteps;
  const buttons = (id) => knowsParts && payment.transactions.filter((postings) => isOf(postings, id))
    .map((postings) => html`<${LateCapture} ...${{ payment, postings }} /><${ReverseRefund} ...${{ payment, postings }} />`);
  return html`<${Trail} ledger=${opened.postings[0].ledger.id ?? shown.ledger} text=${`Payment ${payment.id}`} />
    <div class="title"><h1>${total(amountsOf(payment))}<${State} payment=${payment} /></h1>${renew}
      ${!isRefused && html`<${Actions} ...${{ payment, id, knowsParts }} />`}</div>
    <${Pending} of=${state} />
    ${opened.isPartial && html`<p class="notice">This is only a part of the payment. The token may not read all its postings.</p>`}
    ${isRefused && opened.postings[0].linked && html`<p class="notice">Nothing was posted. The payment can have had more postings than
      ${' '}these, so the amount is that of the refused one.</p>`}
    <div class="panels"><section class="card">
        <div class="title"><h2>Timeline</h2>${hasSteps && html`
          <div class="actions"><${Export} name=${payment.id} path=${`${transferPath(shown.transfer)}/steps`} /></div>`}</div>
        <${Timeline} id=${id} steps=${hasSteps && !hasAllSteps ? list.rows : payment.steps} buttons=${buttons} />
        <${Pending} of=${list} />${list.more}<${Gap} page=${list.first} />
        ${others.length > 0 && html`<p class="quiet" id="related">Transactions of this payment also belong to
          ${others.map(({ id, steps: [row] }) => html` ${link({ ledger: row.ledger.id, transfer: row.id }, id)}`)}</p>`}</section>
      <div><${Facts} payment=${payment} />${hasAllSteps && html`<${Net} steps=${payment.steps} />`}</div></div>
    ${hasSteps && html`<${PaymentHistory} path=${transferPath(shown.transfer)} />`}`;
}
