// Elements that several ledger pages use.

import { html } from '../vendor/preact.js';
import { Act, Field, Select, address, money, rewrite } from '../parts.js';
import { hasMoved, principal, totalsOf } from './postings.js';
import { download } from './requests.js';

const DAY_MS = 86400000;

export const link = (values, text) => html`<a href=${address('ledger', values)}>${text}</a>`;
export const accountLink = (ledger, id) => link({ ledger: ledger.id, account: id }, id);
export const transferLink = (ledger, id) => link({ ledger: ledger.id, transfer: id }, id);

export const withAsset = (units, ledger) => `${money(units, ledger.scale)} ${ledger.asset}`;

/** Returns the amount of a payment, or the total of another field, in each of its currencies. */
export const total = (rows, field) => totalsOf(principal(rows), field)
  .map(({ units, ledger }) => withAsset(units, ledger)).join('\nand ');

/** The name of a fee only repeats that of its payment. */
export const nameOf = ({ role, name }) => (role === 'fee' ? role : [role, name].filter(Boolean).join(' '));

/** Tells a posting from the others of its payment. */
export const postingLabel = (row) =>
  `${row.name ?? row.role ?? ''} ${withAsset(row.amount, row.ledger)}, ${row.debit_account} → ${row.credit_account}`.trim();

/** Days and times are in UTC, so that everyone who opens an address sees the same statement. */
export const moment = (time) => time.slice(0, 19).replace('T', ' ');

function addDays(day, days) {
  const other = new Date(Date.parse(day) + days * DAY_MS);
  return Number.isNaN(+other) ? day : other.toISOString().slice(0, 10);
}

/** Users name the last day of a period, and the API wants the moment when it is over. */
export const dayAfter = (day) => addDays(day, 1);
export const dayBefore = (day) => addDays(day, -1);

/**
 * Parses metadata such as `order=77 customer=9`. A space or a comma ends a value only if another
 * name follows, so that values can have several words.
 */
export function pairsOf(text = '') {
  if (!text.trim()) return [];
  const pairs = text.trim().split(/[\s,]+(?=[^\s,=]+\s*=)/)
    .map((pair) => pair.match(/^([^=]+?)\s*=\s*(.+)$/)?.slice(1));
  if (pairs.includes(undefined) || new Map(pairs).size < pairs.length) {
    throw new Error('metadata must be pairs such as order=77 customer=9 with different names');
  }
  return pairs;
}

/** Returns a handler that writes the value of an input into the address. */
export const change = (shown, name) => (event) =>
  rewrite(address('ledger', { ...shown, [name]: event.target.value }));

/** An input for a value in the address. With `options`, it is a choice. */
export const Filter = ({ name, shown, ...rest }) => html`
  <${rest.options ? Select : Field} value=${shown[name] ?? ''} onInput=${change(shown, name)} ...${rest} />`;

/** Dates of payments are in the time zone of the close, and all other days in UTC. */
export const Day = ({ label, name, shown }) => html`
  <${Filter} label=${shown.by ? label : `${label} (UTC)`} type="date" name=${name} shown=${shown} />`;

export const Period = ({ shown }) => html`
  <${Day} label="First day" name="from" shown=${shown} />
  <${Filter} label="Last day (included)" type="date" name="until" shown=${shown} />`;

export const DayBasis = ({ shown }) => html`
  <${Filter} label="Count by" name="by" options=${{ '': 'time of posting', date: 'date of payment' }} shown=${shown} />`;

export const Export = ({ name, path, values, label = 'Export CSV' }) => html`
  <${Act} act=${() => download(name, path, values)}>${label}<//>`;

/** The first line of a page below the ledger. */
export const Trail = ({ ledger, text }) => html`
  <p class="back">${link({ ledger }, 'All accounts')} / ${text}</p>`;

export const Tile = ({ label, units, ledger, children }) => html`<div class="tile">
  <span>${label}</span><b>${money(units, ledger.scale)} <small>${ledger.asset}</small></b>${children}
</div>`;

const badge = (text, color = '') => html` <span class=${`badge ${color}`}>${text}</span>`;

export const Marks = ({ account: { closed, frozen } }) =>
  [closed && badge('closed', 'bad'), frozen && badge(frozen === 'both' ? 'frozen' : `${frozen} frozen`, 'warn')];

export const Metadata = ({ pairs }) => Object.entries(pairs ?? {})
  .map(([name, value]) => html`<span class="pair">${name}: ${value}</span>`);

export const Route = ({ row }) => html`<span class="route">
  ${accountLink(row.ledger, row.debit_account)} → ${accountLink(row.ledger, row.credit_account)}</span>`;

/** Returns the state of a posting in words, and its color. Refunds count for all that have `moved`. */
function stateOf({ status, kind, amount, remaining }, moved) {
  if (status === 'refused') return ['Refused', 'bad'];
  if (status === 'held') return [remaining === amount ? 'Held' : 'Partly captured', 'warn'];
  if (status === 'captured') return ['Captured', ''];
  if (status === 'expired') return ['Expired', ''];
  if (status === 'voided' || kind === 'void') return ['Voided', ''];
  if (moved.every((row) => row.refundable === '0')) return ['Refunded', ''];
  if (moved.some((row) => Number(row.refunded) > 0)) return ['Partly refunded', 'info'];
  return kind === 'refund' ? ['Refund', ''] : ['Posted', 'good'];
}

export const Forced = ({ rows }) => rows.some((row) => row.forced) && badge('Forced', 'bad');

/** The state of the postings in `rows` together. Holds that have ended differently give several. */
export function Badges({ rows }) {
  const own = principal(rows);
  const moved = own.filter(hasMoved);
  const states = new Map(own.map((row) => stateOf(row, moved)));
  return html`${[...states].map((state) => badge(...state))}<${Forced} rows=${rows} />`;
}

/** Warns if a search does not cover the time before an upgrade. */
export const Gap = ({ page }) => page?.complete_from && html`
  <p class="quiet">Transfers from before ${moment(page.complete_from)} UTC can be missing.</p>`;
