// Lists of payments. A row is a transaction with all its postings.

import { html } from '../vendor/preact.js';
import { Empty, Pending, useData, useList, useSettled } from '../parts.js';
import {
  Badges, DayBasis, Export, Filter, Gap, Metadata, Period, Route,
  accountLink, dated, dayAfter, link, moment, nameOf, total, withAsset, withoutDate,
} from './elements.js';
import { distinct, hasMoved, mergedMetadata, originsOf, principal } from './postings.js';
import { get, getPayments, optional, transferPath } from './requests.js';
import { EndDispute, Settle } from './steps.js';

const RECENT = 8;
/** The number of postings that a row shows. */
const LINES = 6;
/** The way from a reversal to its hold has this many steps. */
const ANCESTORS = 3;

const KINDS = { '': 'all', transfer: 'transfers', hold: 'holds', capture: 'captures', void: 'voids', refund: 'refunds' };
const STATUSES = {
  '': 'all', posted: 'posted', held: 'held', captured: 'captured', voided: 'voided', expired: 'expired', refused: 'refused',
  forced: 'forced',
};

const DISPUTES = { '': 'no filter', any: 'all', open: 'open', won: 'won', lost: 'lost' };

const NoPayments = () => html`<${Empty} title="No payments yet">Move money with "New transfer".<//>`;

/** A token with a prefix may be unable to read the posting that has the id of the transaction. */
const paymentLink = ([row], text) => link({ ledger: row.ledger.id, transfer: row.id }, text);

function routeOf(postings) {
  const routes = distinct(principal(postings).map((row) => `${row.debit_account} → ${row.credit_account}`));
  return routes.length > 2 ? `${postings.length} postings` : routes.join(', ');
}

export function Recent({ ledger, root, turn }) {
  const filter = { ledger: ledger.id, prefix: root, sort: '-created_at', limit: RECENT };
  const list = useList(() => getPayments(filter), [root, turn]);
  return html`<section class="card"><div class="title"><h2>Recent payments</h2>
      <div class="actions">${link({ ledger: ledger.id, tab: 'payments' }, 'View all')}</div></div>
    <${Pending} of=${list} />${list.rows?.length === 0 && !list.more && html`<${NoPayments} />`}
    <ul id="recent">${list.rows?.map(({ id, postings }) => html`<li key=${id}>${paymentLink(postings, html`
      <span><b>${total(postings)}</b> <${Badges} rows=${postings} /></span><small>${id}</small>
      <small>${routeOf(postings)}</small><small>${dated(postings) || moment(postings[0].created_at).slice(0, -3)}</small>`)}</li>`)}
    </ul></section>`;
}

/** Returns the metadata of the earlier steps, such as the order number of a hold. `known` saves requests. */
async function inheritedBy(rows, known, depth = ANCESTORS) {
  if (!depth || originsOf(rows).length !== 1) return {};
  const { of, of_id: id } = rows.find((row) => row.of);
  const earlier = known.get(id) ?? await optional(get(transferPath(of)));
  return earlier && { ...await inheritedBy([earlier], known, depth - 1), ...earlier.metadata };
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
  const amount = withAsset(row.amount, row.ledger);
  // A void moves nothing, so it gets no arrow.
  if (row.kind === 'void') {
    return html`<div class="route quiet"><small>Hold of ${amount} on ${accountLink(row.ledger, row.debit_account)}
      ${row.status === 'refused' ? ' not voided' : ' voided'}</small></div>`;
  }
  const isHoldAmongOthers = row.kind === 'hold' && postings.some(hasMoved);
  return html`<div class=${row.part_of ? 'part quiet' : ''}><${Route} row=${row} />${' '}
    ${(postings.length > 1 || nameOf(row)) && html`<small>· ${isHoldAmongOthers && 'hold '}${nameOf(row)} ${amount}</small>`}</div>`;
}

function Row({ id, postings, account, known, turn, done }) {
  const { data: inherited } = useData(() => inheritedBy(postings, known), [turn]);
  const [{ created_at: time, author }] = postings;
  return html`<tr>
    <td class="number"><b>${total(postings)}</b></td><td><${Badges} rows=${postings} /></td>
    <td>${paymentLink(postings, id)} ${postings.some((row) => row.kind === 'capture') && html`<small>capture</small>`}
      <small class="bad"> ${postings.at(-1).refusal} </small>
      <${Metadata} pairs=${withoutDate({ ...inherited, ...mergedMetadata(postings) })} />
      ${postings.some((row) => row.status === 'held') && html`<div class="actions">
        <${Settle} postings=${postings} done=${done} /><small>${heldBy(postings, account)}</small></div>`}
      <div class="actions"><${EndDispute} postings=${postings} done=${done} /></div></td>
    <td>${postings.slice(0, LINES).map((row) => html`<${Line} row=${row} postings=${postings} />`)}
      ${postings.length > LINES && html`<small>and ${postings.length - LINES} more</small>`}</td>
    <td class="number time quiet">${moment(time)}<div class="date">${dated(postings)}</div>
      ${author && html`<div class="author">by ${author}</div>`}</td></tr>`;
}

/** The payments that `load` returns for `filter`. `children` take the place of an empty list. */
export function PaymentList({ filter, load = getPayments, turn, done, children }) {
  const list = useList((cursor) => load({ ...filter, cursor }), [turn]);
  const known = new Map(list.rows?.flatMap(({ postings }) => postings.map((row) => [row.id, row])));
  return html`<${Pending} of=${list} /><table id="payment-list" class="flow">
      <thead><tr><th class="number">Amount</th><th>Status</th><th>Payment</th><th>From and to</th>
        <th class="number">Time (UTC)</th></tr></thead>
      <tbody>${list.rows?.map((row) => html`
        <${Row} key=${row.id} ...${row} account=${filter.account} known=${known} turn=${list.first} done=${done} />`)}
      </tbody></table>
    ${list.rows?.length === 0 && !list.more && children}${list.more}<${Gap} page=${list.first} />`;
}

/** `metadata` has the parameters of a search. */
export function Payments({ ledger, root, metadata, shown, turn, done }) {
  const from = useSettled(shown.from);
  const until = useSettled(shown.until);
  const prefix = useSettled(shown.prefix);
  const author = useSettled(shown.author);
  const hasPeriod = from || until;
  const status = shown.status === 'forced' ? { forced: true } : { status: shown.status };
  const { kind, dispute } = shown;
  const chosen = { kind, dispute, ...status, prefix, author, from, to: dayAfter(until), by: hasPeriod && shown.by, ...metadata };
  const filter = { ...chosen, ledger: ledger.id, prefix: prefix || root };
  return html`<section class="card">
    <div class="title"><h2>${metadata ? `Payments with ${shown.find}` : 'Payments'}</h2><div class="actions">
      <${Export} name=${`${ledger.id}-payments`} path="/v1/transfers" values=${{ ...filter, inherit: Boolean(metadata) }} /></div></div>
    <div class="bar"><${Filter} label="Kind" name="kind" options=${KINDS} shown=${shown} />
      <${Filter} label="Status" name="status" options=${STATUSES} shown=${shown} />
      <${Filter} label="Chargebacks" name="dispute" options=${DISPUTES} shown=${shown} />
      <${Filter} label="Account begins with" name="prefix" size="12" placeholder=${root} shown=${shown} />
      <${Filter} label="Author" name="author" size="12" placeholder="name of a token" shown=${shown} />
      <${Period} shown=${shown} />${hasPeriod && html`<${DayBasis} shown=${shown} />`}</div>
    <${PaymentList} key=${JSON.stringify(filter)} filter=${{ ...filter, sort: '-created_at' }} turn=${turn} done=${done}>
      ${Object.values(chosen).some(Boolean)
        ? html`<${Empty} title="No payment matches">Try fewer filters or another ledger. Metadata must match exactly.<//>`
        : html`<${NoPayments} />`}<//></section>`;
}
