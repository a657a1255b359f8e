// Elements that several ledger pages use.

import { html } from '../vendor/preact.js';
import { Act, Action, Field, address, money, rewrite } from '../parts.js';
import { download } from './requests.js';

const DAY_MS = 86400000;

export const link = (values, text) => html`<a href=${address('ledger', values)}>${text}</a>`;
export const accountLink = (ledger, id) => link({ ledger: ledger.id, account: id }, id);
export const transferLink = (ledger, id) => link({ ledger: ledger.id, transfer: id }, id);

export const withAsset = (units, ledger) => `${money(units, ledger.scale)} ${ledger.asset}`;

/** Days and times are in UTC, so that everyone who opens an address sees the same statement. */
export const moment = (time) => time.slice(0, 19).replace('T', ' ');

/** Users name the last day of a period, and the API wants the moment when it is over. */
export function dayAfter(day) {
  const next = new Date(Date.parse(day) + DAY_MS);
  return Number.isNaN(+next) ? day : next.toISOString().slice(0, 10);
}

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

export const Day = ({ label, name, shown }) => html`
  <${Field} label=${label} type="date" value=${shown[name] ?? ''} onInput=${change(shown, name)} />`;

export const Period = ({ shown }) => html`
  <${Day} label="First day (UTC)" name="from" shown=${shown} />
  <${Day} label="Last day (included)" name="until" shown=${shown} />`;

export const DayBasis = ({ shown }) => html`<label>Count by
  <select value=${shown.by ?? ''} onChange=${change(shown, 'by')}>
    <option value="">time of posting</option><option value="date">date of payment</option>
  </select></label>`;

export const Export = ({ name, path, values, label = 'Export CSV' }) => html`
  <${Act} act=${() => download(name, path, values)}>${label}<//>`;

/** A search for a payment by its id, or for all steps of an order by metadata. */
export function Find({ ledger, text }) {
  const find = ({ text }) => {
    const kind = text.includes('=') ? 'find' : 'transfer';
    location.hash = address('ledger', { ledger, tab: 'payments', [kind]: text.trim() });
  };
  return html`<${Action} class="search" label="Search" send=${find}>
    <input type="search" aria-label="Find payments" placeholder="Payment id, or order=77" name="text"
      defaultValue=${text} autocomplete="off" /><//>`;
}

/** The first line of a page below the ledger. */
export const Trail = ({ ledger, text }) => html`
  <p class="back">${link({ ledger }, 'All accounts')} / ${text}</p>`;

export const Tile = ({ label, units, ledger, children }) => html`<div class="tile">
  <span>${label}</span><b>${money(units, ledger.scale)} <small>${ledger.asset}</small></b>${children}
</div>`;

export const Closed = ({ when }) => when && html` <span class="badge bad">closed</span>`;

export const Metadata = ({ pairs }) => Object.entries(pairs ?? {})
  .map(([name, value]) => html`<span class="pair">${name}: ${value}</span>`);

export const Route = ({ row }) => html`<span class="route">
  ${accountLink(row.ledger, row.debit_account)} → ${accountLink(row.ledger, row.credit_account)}</span>`;

/** Returns the state of a transfer in words, and its color. */
function stateOf({ status, kind, amount, refunded, refundable, remaining }) {
  if (status === 'refused') return ['Refused', 'bad'];
  if (status === 'held') return [remaining === amount ? 'Held' : 'Partly captured', 'warn'];
  if (status === 'captured') return ['Captured', ''];
  if (status === 'expired') return ['Expired', ''];
  if (status === 'voided' || kind === 'void') return ['Voided', ''];
  if (refundable === '0') return ['Refunded', ''];
  if (Number(refunded) > 0) return ['Partly refunded', 'info'];
  return kind === 'refund' ? ['Refund', ''] : ['Posted', 'good'];
}

export function Badge({ row }) {
  const [text, color] = stateOf(row);
  return html`<span class=${`badge ${color}`}>${text}</span>`;
}

/** Warns if a search does not cover the time before an upgrade. */
export const Gap = ({ page }) => page?.complete_from && html`
  <p class="quiet">Transfers from before ${moment(page.complete_from)} UTC can be missing.</p>`;
