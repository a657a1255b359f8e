// Who has changed what in an account or a payment.

import { html, useState } from '../vendor/preact.js';
import { Pending, get, useList } from '../loader.js';
import { money } from '../parts.js';
import { moment, titleOf } from './elements.js';
import { LIMIT } from './requests.js';

/** All other events are new postings. */
const EVENTS = { account: 'Created', account_changed: 'Changed', transfer_changed: 'Changed', expired: 'Expired' };
const LABELS = {
  amount: 'Amount', limits: 'Limit', credit_limit: 'Credit limit', closed: 'Closed', frozen: 'Frozen', status: 'Status', remaining: 'Held',
  dispute: 'Dispute', change: 'Change', excess: 'With excess', expires_at: 'Expires',
};
const AMOUNTS = ['amount', 'credit_limit', 'remaining'];
/** The fields that the creation of an object shows. */
const OF_NEW = ['amount', 'change', 'excess', 'credit_limit', 'dispute'];

const quiet = (text) => html`<span class="quiet">${text}</span>`;

function textOf(name, value, scale) {
  if (value === undefined) return undefined;
  if (AMOUNTS.includes(name)) return money(value, scale);
  if (name === 'change') return `${value > 0 ? '+' : ''}${money(value, scale)}`;
  if (name === 'expires_at') return moment(value);
  if (name === 'closed' || name === 'excess') return value ? 'yes' : 'no';
  if (name === 'limits') return Object.keys(value).filter((limit) => value[limit]).join(', ').replaceAll('_', ' ') || undefined;
  return value;
}

/** A history has only the hashes of personal values. Their first digits show whether two of them differ. */
function valueOf(name, pairs) {
  const [, state, digits] = (name.startsWith('personal.') && /^(sha256|erased):([0-9a-f]{8})[0-9a-f]{56}$/.exec(pairs.get(name))) || [];
  return state ? quiet(`${state}:${digits}…`) : pairs.get(name);
}

/** Returns the label and both texts of each value that `change` has set. */
function differences({ before, after, scale }, unknown) {
  // Beside a change, the amount only repeats its size.
  const names = (before ? Object.keys(LABELS) : OF_NEW).filter((name) => name in after && !(name === 'amount' && 'change' in after));
  const fields = names.map((name) => ({
    label: LABELS[name],
    old: unknown.includes(`before.${name}`) ? quiet('unknown') : textOf(name, before?.[name], scale),
    now: textOf(name, after[name], scale),
  }));
  const [old, now] = [before, after].map((values) => new Map(Object.entries(values?.metadata ?? {})));
  const pairs = [...new Set([...old.keys(), ...now.keys()])].filter((name) => old.get(name) !== now.get(name))
    .map((name) => ({ label: html`<span class="pair">${name}</span>`, old: valueOf(name, old), now: valueOf(name, now) }));
  return [...fields, ...pairs];
}

function Event({ fact: { time, kind, author, changes, unknown = [], archived }, namesObjects }) {
  const lines = (change) => differences(change, unknown).map(({ label, old, now }) => html`<div>
    ${namesObjects && html`<small>${change.id}</small> `}${label}${' '}
    ${change.before && html`${old ?? quiet('none')} → `}<b>${now ?? quiet('none')}</b></div>`);
  return html`<tr><td class="time quiet">${moment(time)}</td>
    <td>${author ?? (unknown.includes('author') && quiet('unknown'))}</td>
    <td>${EVENTS[kind] ?? titleOf({ ...changes[0]?.after, kind }) ?? kind}</td>
    <td class="values">${changes.map(lines)}${archived && quiet(`The values are in the missing file ${archived.file}.`)}</td></tr>`;
}

/** `path` is that of the account or the transfer. The newest event comes first. */
export function History({ path, namesObjects }) {
  const list = useList((cursor) => get(`${path}/history`, { sort: '-time', limit: LIMIT, cursor }), [path]);
  if (!list.rows) return html`<${Pending} of=${list} />`;
  const since = list.first.complete_from;
  return html`<${Pending} of=${list} /><table id="changed" class="flow">
      <thead><tr><th>Time (UTC)</th><th>Author</th><th>Event</th><th>Values</th></tr></thead>
      <tbody>${list.rows.map((fact) => html`<${Event} key=${fact.id} ...${{ fact, namesObjects }} />`)}</tbody></table>${list.more}
    ${since && html`<p class="quiet">Changes from before ${moment(since)} UTC can be missing.</p>`}`;
}

/** Few visitors of a payment need its history, so it is read only on request. */
export function PaymentHistory({ path }) {
  const [isOpen, setOpen] = useState(false);
  return html`<details class="card" onToggle=${(event) => setOpen(event.target.open)}><summary>Who changed what</summary>
    ${isOpen && html`<${History} namesObjects path=${path} />`}</details>`;
}
