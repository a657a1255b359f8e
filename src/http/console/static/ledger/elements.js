// Elements that several ledger pages use.

import { html } from '../vendor/preact.js';
import { Act, Field, Select, address, money, rewrite } from '../parts.js';
import { datesOf, hasMoved, isAdjustment, isFee, isFeeReturn, isPaid, isPartlyCaptured, isRefund, principal, totalsOf } from './postings.js';
import { download } from './requests.js';
import { chargesOf } from './summary.js';

const DAY_MS = 86400000;

export const link = (values, text) => html`<a href=${address('ledger', values)}>${text}</a>`;
export const accountLink = (ledger, id) => link({ ledger: ledger.id, account: id }, id);
export const transferLink = (ledger, id) => link({ ledger: ledger.id, transfer: id }, id);

export const withAsset = (units, ledger) => `${money(units, ledger.scale)} ${ledger.asset}`;

export const withSign = (units, ledger) => `${units > 0 ? '+' : ''}${withAsset(units, ledger)}`;

/** Returns the amount of a posting. That of an adjustment is its signed effect, or its request if it has had none that the node knows. */
export function amountOf(row) {
  const { amount, change, held_before: before, held_after: after, ledger } = row;
  if (!isAdjustment(row)) return withAsset(amount, ledger);
  if (after) return withSign(BigInt(after) - BigInt(before), ledger);
  return change ? withSign(change, ledger) : `to ${withAsset(amount, ledger)}`;
}

/** Says what an adjustment has left of its hold, if the node knows this. */
export function outcomeOf({ held_before: before, held_after: after, expires_at: end, ledger }) {
  if (!after) return undefined;
  if (after === '0') return before === '0' ? 'The hold had already ended' : 'The hold has ended';
  return `${withAsset(after, ledger)} held${end ? ` until ${moment(end)} UTC` : ''}`;
}

/** Returns the amount of a payment, or the total of another field, in each of its currencies. */
export function total(rows, field) {
  const own = principal(rows);
  const texts = !field && own.every(isAdjustment) ? own.map(amountOf) : totalsOf(own, field).map(({ units, ledger }) => withAsset(units, ledger));
  return texts.join('\nand ');
}

/** The name of a fee only repeats that of its payment. */
export const nameOf = ({ role, name }) => (role === 'fee' ? role : [role, name].filter(Boolean).join(' '));

const TITLES = { hold: 'Hold', adjust: 'Adjustment', capture: 'Capture', void: 'Void', refund: 'Refund', fee: 'Fee', split: 'Split' };

function stepOf(row) {
  if (row.reversal) return 'Reversal';
  if (row.dispute) return 'Chargeback';
  return isFeeReturn(row) ? 'Return' : TITLES[row.kind];
}

/** Names the kind of a posting. Only a history gives an ordinary transfer a `kind`. */
export function titleOf(row) {
  if (!row.kind || row.kind === 'transfer') return TITLES[row.role] ?? 'Transfer';
  return row.role ? `${stepOf(row)} of ${row.role}` : stepOf(row);
}

/** Tells a posting from the others of its payment. */
export const postingLabel = (row) =>
  `${row.name ?? row.role ?? ''} ${amountOf(row)}, ${row.debit_account} → ${row.credit_account}`.trim();

/** Times are in UTC, so that everyone who opens an address sees the same statement. */
export const moment = (time) => time.slice(0, 19).replace('T', ' ');

function addDays(day, days) {
  const other = new Date(Date.parse(day) + days * DAY_MS);
  return Number.isNaN(+other) || other.getUTCFullYear() > 9999 ? day : other.toISOString().slice(0, 10);
}

/** Users name the last day of a period, and the API wants the day after it. */
export const dayAfter = (day) => addDays(day, 1);
export const dayBefore = (day) => addDays(day, -1);

/** Some browsers show a plain input for a month. */
export const MONTH = /^\d{4}-(0[1-9]|1[0-2])$/;

/** Returns the first day after a month such as `2026-01`. */
export function endOf(month) {
  const day = new Date(`${month}-01`);
  day.setUTCMonth(day.getUTCMonth() + 1);
  return day.toISOString().slice(0, 10);
}

/** Names the dates of `rows`, unless the time of posting beside them shows the same day. */
export function dated(rows) {
  const dates = datesOf(rows);
  return dates.some((date) => !rows[0].created_at.startsWith(date)) && `dated ${dates.join(', ')}`;
}

/** Lists show the date that the node has given. The metadata `date` can differ from it, if it is inherited. */
export const withoutDate = (pairs) => Object.fromEntries(Object.entries(pairs ?? {}).filter(([name]) => name !== 'date'));

/**
 * Parses metadata such as `order=77 customer=9`. A space or a comma ends a value only if another
 * name follows, so that values can have several words.
 */
export function pairsOf(text = '') {
  if (!text.trim()) return [];
  const pairs = text.trim().split(/[\s,]+(?=[^\s,=]+\s*=)/)
    .map((pair) => pair.match(/^([^=]+?)\s*=\s*(.+)$/)?.slice(1));
  if (pairs.includes(undefined) || new Map(pairs).size < pairs.length) {
    throw new Error('Metadata must be pairs such as order=77 customer=9, with different names.');
  }
  return pairs;
}

/** Returns a handler that writes the value of an input into the address. */
export const change = (shown, name) => (event) =>
  rewrite(address('ledger', { ...shown, [name]: event.target.value }));

/** An input for a value in the address. With `options`, it is a choice. */
export const Filter = ({ name, shown, ...rest }) => html`
  <${rest.options ? Select : Field} value=${shown[name] ?? ''} onInput=${change(shown, name)} ...${rest} />`;

/** A day is a date of the ledger. Lists demand `by`, and so does a leader of 0.1.7 for all other reads. */
export const byDate = (days) => (Object.values(days).some(Boolean) ? { ...days, by: 'date' } : {});

export const Day = (rest) => html`<${Filter} type="date" ...${rest} />`;

export const Period = ({ shown }) => html`
  <${Day} label="First day" name="from" shown=${shown} /><${Day} label="Last day (included)" name="until" shown=${shown} />`;

/** Marks a balance that counts debits minus credits. */
export const Side = ({ of }) => of.normal_side === 'debit' && html`<small>debit </small>`;

export const Export = ({ name, path, values, label = 'Export CSV' }) => html`
  <${Act} act=${() => download(name, path, values)}>${label}<//>`;

/** The first line of a page below the ledger. */
export const Trail = ({ ledger, text }) => html`
  <p class="back">${link({ ledger }, 'All accounts')} / ${text}</p>`;

export const Tile = ({ label, units, ledger, children }) => html`<div class="tile">
  <span>${label}</span><b>${money(units, ledger.scale)} <small>${ledger.asset}</small></b>${children}
</div>`;

const badge = (text, color = '') => html` <span class=${`badge ${color}`}>${text}</span>`;

export const Finality = ({ of }) => (of.final ? badge('Final', 'good') : badge('Can still change', 'warn'));

export const Marks = ({ account: { closed, frozen } }) =>
  [closed && badge('closed', 'bad'), frozen && badge(frozen === 'both' ? 'frozen' : `${frozen} frozen`, 'warn')];

/** Returns the word for the state that keeps an account from spending, if there is one. */
export function obstacleOf({ closed, frozen, normal_side: side }) {
  if (closed) return 'closed';
  return ['both', side === 'debit' ? 'credits' : 'debits'].includes(frozen) ? 'frozen' : undefined;
}

export const Metadata = ({ pairs }) => Object.entries(pairs ?? {})
  .map(([name, value]) => html`<span class="pair">${name}: ${value}</span>`);

export const Route = ({ row }) => html`<span class="route">
  ${accountLink(row.ledger, row.debit_account)} → ${accountLink(row.ledger, row.credit_account)}</span>`;

const DISPUTES = { open: ['Dispute open', 'warn'], won: ['Dispute won', 'good'], lost: ['Dispute lost', 'bad'] };

function stateOfRefund(row) {
  if (row.dispute) return DISPUTES[row.dispute];
  const name = isFeeReturn(row) ? 'Return of fee' : 'Refund';
  if (row.refundable === '0') return [`${name} taken back`, ''];
  return Number(row.refunded) > 0 ? [`${name} partly taken back`, 'info'] : [name, ''];
}

/** Returns the state of a posting in words, and its color. Refunds count for all that are `paid`. `steps` are those of its payment. */
function stateOf(row, paid, steps) {
  const { status, kind } = row;
  if (status === 'refused') return ['Refused', 'bad'];
  if (status === 'held') return [isPartlyCaptured(row, steps) ? 'Partly captured' : 'Held', 'warn'];
  if (status === 'adjusted') return ['Adjusted', ''];
  if (status === 'captured') return ['Captured', ''];
  if (status === 'expired') return ['Expired', ''];
  if (status === 'voided' || kind === 'void') return ['Voided', ''];
  if (row.reversal) return ['Reversal', ''];
  if (isRefund(row)) return stateOfRefund(row);
  const [whole, partly] = isFee(row) ? ['Returned', 'Partly returned'] : ['Refunded', 'Partly refunded'];
  if (paid.every((row) => row.refundable === '0')) return [whole, ''];
  if (paid.some((row) => Number(row.refunded) > 0)) return [partly, 'info'];
  return ['Posted', 'good'];
}

export const Forced = ({ rows }) => rows.some((row) => row.forced) && badge('Forced', 'bad');

/** The state of one posting. */
export const Badges = ({ row, steps = [row] }) => html`
  ${badge(...stateOf(row, [row], steps))}${row.excess && badge('With excess', 'info')}<${Forced} rows=${[row]} />`;

/** Returns the states of the `paid` postings of a payment together. A chargeback is no refund, although it lowers `refundable` too. */
function statesOfPaid(paid, steps) {
  const returns = steps.filter((row) => hasMoved(row) && isRefund(row) && !row.role);
  const states = returns.filter((row) => row.dispute).map(stateOfRefund);
  if (returns.some((row) => returns.some((earlier) => earlier.id === row.of_id))) states.push(['Paid again', 'info']);
  if (returns.some((row) => row.dispute && row.dispute !== 'won')) {
    return returns.some((row) => !row.dispute && row.refundable !== '0') ? [['Partly refunded', 'info'], ...states] : states;
  }
  if (paid.some((row) => Number(row.refunded) > 0)) return [stateOf(paid[0], paid, steps), ...states];
  // The state of the hold says that a part is paid.
  if (steps.some((row) => isPartlyCaptured(row, steps))) return states;
  return [[paid.every((row) => row.kind === 'capture') ? 'Captured' : 'Posted', 'good'], ...states];
}

/** The present state of a payment. A cart can have several, such as one for its open holds and one for its captures. */
export function State({ payment }) {
  const charges = principal(chargesOf(payment));
  const paid = charges.filter(isPaid);
  const states = new Map([
    ...charges.filter((row) => !isPaid(row)).map((row) => stateOf(row, paid, payment.steps)),
    ...(paid.length ? statesOfPaid(paid, payment.steps) : []),
  ]);
  // The steps of a dispute are always forced.
  const others = payment.steps.filter((row) => !row.role && !row.dispute && !row.reversal);
  return html`${[...states].map((state) => badge(...state))}<${Forced} rows=${others} />`;
}

/** Warns if a search does not cover the time before an upgrade. */
export const Gap = ({ page }) => page?.complete_from && html`
  <p class="quiet">Transfers from before ${moment(page.complete_from)} UTC can be missing.</p>`;
