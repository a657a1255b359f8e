// Lists of payments. A payment has one row, at the place of its first step in the list.

import { html } from '../vendor/preact.js';
import { maySome } from '../identity.js';
import { Pending, useList } from '../loader.js';
import { Empty, useSettled } from '../parts.js';
import {
  Export, Filter, Gap, Metadata, Period, Route, State,
  accountLink, amountOf, byDate, dated, dayAfter, link, moment, nameOf, total, withoutDate,
} from './elements.js';
import { distinct, hasMoved, isAdjustment, isPaid, mergedMetadata, principal, withoutParts } from './postings.js';
import { LIMIT, getPayments } from './requests.js';
import { EndDispute, Settle } from './steps.js';
import { amountsOf, chargesOf, describedBy } from './summary.js';

const RECENT = 8;
/** The number of postings that a row shows. */
const LINES = 6;
/** A page counts transactions, and a payment often has this many: its hold and its capture. */
const TRANSACTIONS = 2;

const KINDS = { '': 'all', transfer: 'transfers', hold: 'holds', adjust: 'adjustments', capture: 'captures', void: 'voids', refund: 'refunds' };
const STATUSES = {
  '': 'all', posted: 'posted', held: 'held', captured: 'captured', voided: 'voided', expired: 'expired', refused: 'refused',
  forced: 'forced',
};

const DISPUTES = { '': 'no filter', any: 'all', open: 'open', won: 'won', lost: 'lost' };

const NoPayments = () => html`<${Empty} title="No payments yet">${maySome('ledger:write') && 'Move money with "New transfer".'}<//>`;

/** A token with a prefix may be unable to read the posting that has the id of the transaction. */
const paymentLink = ({ steps: [row] }, text) => link({ ledger: row.ledger.id, transfer: row.id }, text);

function routeOf(postings) {
  const routes = distinct(principal(postings).map((row) => `${row.debit_account} → ${row.credit_account}`));
  return routes.length > 2 ? `${postings.length} postings` : routes.join(', ');
}

/** Returns each payment of these transactions once, with the `listed` postings that have brought it into the list. */
function rowsOf(transactions = []) {
  const rows = new Map();
  for (const { postings, payments } of transactions) {
    for (const payment of payments.filter(({ id }) => !rows.has(id))) rows.set(payment.id, { payment, listed: postings });
  }
  return [...rows.values()];
}

export function Recent({ ledger, root }) {
  const filter = { ledger: ledger.id, prefix: root, sort: '-created_at', limit: 2 * TRANSACTIONS * RECENT };
  const list = useList(() => getPayments(filter), [root]);
  return html`<section class="card"><div class="title"><h2>Recent payments</h2>
      <div class="actions">${link({ ledger: ledger.id, tab: 'payments' }, 'View all')}</div></div>
    <${Pending} of=${list} />${list.rows?.length === 0 && !list.more && html`<${NoPayments} />`}
    <ul id="recent">${rowsOf(list.rows).slice(0, RECENT).map(({ payment, listed }) => html`<li key=${payment.id}>${paymentLink(payment, html`
      <span><b>${total(amountsOf(payment))}</b> <${State} payment=${payment} /></span><small>${payment.id}</small>
      <small>${routeOf(chargesOf(payment))}</small><small>${dated(listed) || moment(listed[0].created_at).slice(0, -3)}</small>`)}</li>`)}
    </ul></section>`;
}

/** Says what the open holds reserve. A cart can also have holds that are not in the pending sums of `account`. */
function heldBy(postings, account) {
  const holds = postings.filter((row) => row.status === 'held');
  const shares = Object.entries({ debit_account: 'on', credit_account: 'for' }).flatMap(([side, word]) => {
    const own = holds.filter((row) => row[side] === account);
    return own.length > 0 && own.length < holds.length ? [`${total(own, 'remaining')} ${word} this account`] : [];
  });
  return [`${total(holds, 'remaining')} left`, ...shares].join(', ');
}

function Line({ row, postings }) {
  const amount = amountOf(row);
  // An adjustment and a void move nothing, so they get no arrow.
  if (isAdjustment(row)) {
    return html`<div class="route quiet"><small>Hold on ${accountLink(row.ledger, row.debit_account)}
      ${row.status === 'refused' ? ' not adjusted' : ` adjusted: ${amount}`}</small></div>`;
  }
  if (row.kind === 'void') {
    return html`<div class="route quiet"><small>Hold of ${amount} on ${accountLink(row.ledger, row.debit_account)}
      ${row.status === 'refused' ? ' not voided' : ' voided'}</small></div>`;
  }
  const isHoldAmongOthers = row.kind === 'hold' && postings.some(hasMoved);
  // The row already shows the amount of its only payment.
  const hasAmount = row.part_of || nameOf(row) || withoutParts(postings).length > 1;
  return html`<div class=${row.part_of ? 'part quiet' : ''}><${Route} row=${row} />${' '}
    ${hasAmount && html`<small>· ${isHoldAmongOthers && 'hold '}${nameOf(row)} ${amount}</small>`}</div>`;
}

/** Names the step whose time a row shows, and its author. An ordinary payment needs no name. */
function captionOf([{ kind, dispute, reversal, author }]) {
  const step = (dispute && 'chargeback') || (reversal && 'reversal') || (kind === 'adjust' && 'adjustment') || kind;
  return [step, author && `by ${author}`].filter(Boolean).join(' ');
}

function Row({ payment, listed, account, namesLedger }) {
  const amounts = amountsOf(payment);
  const paid = principal(amounts).filter(isPaid);
  const own = mergedMetadata(describedBy(payment));
  const ledgers = distinct(amounts.map((row) => row.ledger.id)).join(', ');
  const isPartlyBack = paid.some((row) => Number(row.refunded) > 0) && paid.some((row) => row.refundable !== '0');
  return html`<tr>
    <td class="number"><b>${total(amounts)}</b></td>
    <td><${State} payment=${payment} />${isPartlyBack && html`<div class="time quiet">${total(paid, 'refunded')} back</div>`}</td>
    <td>${paymentLink(payment, payment.id)} ${namesLedger && ledgers && html`<small>in ${ledgers}</small>`}
      <small class="bad"> ${listed.at(-1).refusal} </small>
      <${Metadata} pairs=${withoutDate({ ...own, ...mergedMetadata(listed), ...own })} />
      ${amounts.some((row) => row.status === 'held') && html`<div class="actions">
        <${Settle} payment=${payment} /><small>${heldBy(amounts, account)}</small></div>`}
      <div class="actions"><${EndDispute} payment=${payment} /></div></td>
    <td>${amounts.slice(0, LINES).map((row) => html`<${Line} row=${row} postings=${amounts} />`)}
      ${amounts.length > LINES && html`<small>and ${amounts.length - LINES} more</small>`}</td>
    <td class="number time quiet">${moment(listed[0].created_at)}<div class="date">${dated(listed)}</div>
      <div class="author">${captionOf(listed)}</div></td></tr>`;
}

/**
 * The payments that `load` returns for `filter`, which is called again if `inputs` change. `children` take the place of an empty list.
 * `note` returns a remark about the first page.
 */
export function PaymentList({ filter, load = getPayments, inputs, note, namesLedgers, children }) {
  const list = useList((cursor) => load({ ...filter, cursor }), inputs);
  return html`<${Pending} of=${list} /><table id="payment-list" class="flow">
      <thead><tr><th class="number">Amount</th><th>Status</th><th>Payment</th><th>From and to</th>
        <th class="number">Time (UTC)</th></tr></thead>
      <tbody>${rowsOf(list.rows).map((row) => html`<${Row} key=${row.payment.id} ...${row} account=${filter.account}
        namesLedger=${namesLedgers} />`)}
      </tbody></table>
    ${list.rows?.length === 0 && !list.more && children}${list.more}<${Gap} page=${list.first} />${list.first && note?.(list.first)}`;
}

/** `metadata` has the parameters of a search, which covers all that the token may read. */
export function Payments({ ledger, root, metadata, shown }) {
  const from = useSettled(shown.from);
  const until = useSettled(shown.until);
  const prefix = useSettled(shown.prefix);
  const author = useSettled(shown.author);
  const status = shown.status === 'forced' ? { forced: true } : { status: shown.status };
  const { kind, dispute } = shown;
  const chosen = { kind, dispute, ...status, prefix, author, ...byDate({ from, to: dayAfter(until) }), ...metadata };
  const filter = metadata ? chosen : { ...chosen, ledger: ledger.id, prefix: prefix || root };
  return html`<section class="card">
    <div class="title"><h2>${metadata ? `Payments with ${shown.find} in all ledgers` : 'Payments'}</h2><div class="actions">
      <${Export} name=${metadata ? 'payments' : `${ledger.id}-payments`}
        path="/v1/transfers" values=${{ ...filter, inherit: Boolean(metadata) }} /></div></div>
    <div class="bar"><${Filter} label="Kind" name="kind" options=${KINDS} shown=${shown} />
      <${Filter} label="Status" name="status" options=${STATUSES} shown=${shown} />
      <${Filter} label="Chargebacks" name="dispute" options=${DISPUTES} shown=${shown} />
      <${Filter} label="Account begins with" name="prefix" size="12" placeholder=${metadata ? '' : root} shown=${shown} />
      <${Filter} label="Author" name="author" size="12" placeholder="name of a token" shown=${shown} />
      <${Period} shown=${shown} /></div>
    <${PaymentList} key=${JSON.stringify(filter)} filter=${{ ...filter, sort: '-created_at', limit: TRANSACTIONS * LIMIT }}
      namesLedgers=${Boolean(metadata)}>
      ${Object.values(chosen).some(Boolean)
        ? html`<${Empty} title="No payment matches">${metadata ? 'Metadata must match exactly.' : 'Try fewer filters or another ledger.'}<//>`
        : html`<${NoPayments} />`}<//></section>`;
}
