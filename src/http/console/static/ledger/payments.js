// Lists of payments: the newest of a ledger, the steps of an order, and open holds.

import { html } from '../vendor/preact.js';
import { Empty, Pending, Problem, useList, useSettled } from '../parts.js';
import {
  Badge, DayBasis, Export, Gap, Metadata, Period, Route, dayAfter, link, moment, pairsOf, transferLink, withAsset,
} from './elements.js';
import { Settle } from './forms.js';
import { getTransfers } from './requests.js';

const RECENT = 8;

const useTransfers = (filter, turn) =>
  useList((cursor) => getTransfers('/v1/transfers', { ...filter, cursor }), [turn]);

const NoPayments = () => html`<${Empty} title="No payments yet">Move money with "New transfer".<//>`;

export function Recent({ ledger, turn }) {
  const list = useTransfers({ ledger: ledger.id, sort: '-created_at', limit: RECENT }, turn);
  return html`<section class="card"><div class="title"><h2>Recent payments</h2>
      <div class="actions">${link({ ledger: ledger.id, tab: 'payments' }, 'View all')}</div></div>
    <${Pending} of=${list} />${list.rows?.length === 0 && !list.more && html`<${NoPayments} />`}
    <ul id="recent">${list.rows?.map((row) => html`<li key=${row.id}>
      ${link({ ledger: ledger.id, transfer: row.id }, html`
        <span><b>${withAsset(row.amount, ledger)}</b> <${Badge} row=${row} /></span><small>${row.id}</small>
        <small>${row.debit_account} → ${row.credit_account}</small>
        <small>${moment(row.created_at).slice(0, -3)}</small>`)}</li>`)}</ul></section>`;
}

/** The transfers that `filter` selects. `children` take the place of an empty list. */
export function PaymentList({ filter, turn, done, children }) {
  const list = useTransfers(filter, turn);
  return html`<${Pending} of=${list} /><table id="payment-list" class="flow">
      <thead><tr><th class="number">Amount</th><th>Status</th><th>Payment</th><th>From and to</th>
        <th class="number">Time (UTC)</th></tr></thead>
      <tbody>${list.rows?.map((row) => html`<tr key=${row.id}>
        <td class="number"><b>${withAsset(row.amount, row.ledger)}</b></td><td><${Badge} row=${row} /></td>
        <td>${transferLink(row.ledger, row.id)} ${row.kind === 'capture' && html`<small>capture</small>`}
          ${' '}<${Metadata} pairs=${row.metadata} />
          ${row.status === 'held' && html`<div class="actions"><${Settle} row=${row} done=${done} />
            <small>${withAsset(row.remaining, row.ledger)} left</small></div>`}</td>
        <td><${Route} row=${row} /></td><td class="number time quiet">${moment(row.created_at)}</td></tr>`)}
      </tbody></table>
    ${list.rows?.length === 0 && !list.more && children}${list.more}<${Gap} page=${list.first} />`;
}

export function Payments({ ledger, shown, turn, done }) {
  const from = useSettled(shown.from);
  const until = useSettled(shown.until);
  const hasPeriod = from || until;
  const filter = { ledger: ledger.id, from, to: dayAfter(until), by: hasPeriod && shown.by, steps: Boolean(shown.find) };
  try {
    for (const [name, value] of pairsOf(shown.find)) filter[`metadata.${name}`] = value;
  } catch (failure) {
    return html`<${Problem} failure=${failure} />`;
  }
  return html`<section class="card">
    <div class="title"><h2>${shown.find ? `All steps for ${shown.find}` : 'Posted payments'}</h2>
      <div class="actions"><${Export} name=${`${ledger.id}-payments`} path="/v1/transfers" values=${filter} /></div></div>
    <div class="bar"><${Period} shown=${shown} />${hasPeriod && html`<${DayBasis} shown=${shown} />`}</div>
    <${PaymentList} key=${JSON.stringify(filter)} filter=${{ ...filter, sort: '-created_at' }} turn=${turn} done=${done}>
      ${shown.find || hasPeriod
        ? html`<${Empty} title="No payment matches">Try other days or another ledger. Metadata must match exactly.<//>`
        : html`<${NoPayments} />`}<//></section>`;
}
