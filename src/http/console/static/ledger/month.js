// The turnover of a month, and the close of the ledger.

import { html, useState } from '../vendor/preact.js';
import { json } from '../api.js';
import { Dialog } from '../form.js';
import { may } from '../identity.js';
import { Pending, get, reload, useData } from '../loader.js';
import { Act, Action, Empty, Field, address, money } from '../parts.js';
import { here } from '../watch.js';
import { Export, Finality, MONTH, Side, Tile, byDate, dayAfter, dayBefore, endOf, link } from './elements.js';
import { Zone, Zones, ownZone } from './forms.js';
import { LIMIT, getTree } from './requests.js';

const PAUSE_MS = 1000;

const thisMonth = () => new Date().toISOString().slice(0, 7);

function Sums({ id, title, rows, name, ledger }) {
  const [limit, setLimit] = useState(LIMIT);
  return rows.length > 0 && html`<section class="card scroll"><table id=${id}>
    <thead><tr><th>${title}</th>${['Debits', 'Credits', 'Net'].map((text) => html`<th class="number">${text}</th>`)}</tr></thead>
    <tbody>${rows.slice(0, limit).map((row) => html`<tr><td>${name(row)}</td>
      ${[row.debits_posted, row.credits_posted].map((units) => html`<td class="number">${money(units, ledger.scale)}</td>`)}
      <td class="number"><${Side} of=${row} />${money(row.balance, ledger.scale)}</td></tr>`)}</tbody></table>
    ${rows.length > limit && html`<button type="button" onClick=${() => setLimit(limit + LIMIT)}>More</button>`}</section>`;
}

/** Returns the groups that have moved money, and a row without a prefix for the remaining accounts. */
function groupsOf(sums) {
  const [debits, credits] = ['debits_posted', 'credits_posted'].map((field) =>
    sums.groups.reduce((left, group) => left - BigInt(group[field]), BigInt(sums[field])));
  const balance = sums.normal_side === 'debit' ? debits - credits : credits - debits;
  const rest = { debits_posted: `${debits}`, credits_posted: `${credits}`, balance, normal_side: sums.normal_side };
  const rows = sums.groups.length ? [...sums.groups, rest] : [];
  return rows.filter((row) => row.debits_posted !== '0' || row.credits_posted !== '0');
}

function Turnover({ ledger, month, filter, shown }) {
  const path = `/v1/ledgers/${ledger.id}/turnover`;
  const state = useData(() => getTree(path, filter));
  const sums = state.data;
  if (!sums) return html`<${Pending} of=${state} />`;
  const tile = (label, units) => html`<${Tile} label=${label} units=${units} ledger=${ledger} />`;
  return html`<${Pending} of=${state} /><div class="title"><h2>Turnover of ${month}<${Finality} of=${sums} /></h2>
      <div class="actions"><${Export} name=${`${ledger.id}-turnover-${month}`} path=${path}
        values=${{ ...filter, depth: sums.groups.length ? 1 : 0 }} /></div></div>
    <div class="tiles" id="totals">${tile('Debits', sums.debits_posted)}${tile('Credits', sums.credits_posted)}
      ${tile(sums.normal_side === 'debit' ? 'Debits minus credits' : 'Credits minus debits', sums.balance)}</div>
    <${Sums} id="groups" title="Group" rows=${groupsOf(sums)} ledger=${ledger}
      name=${({ prefix }) => (prefix ? link({ ...shown, prefix }, prefix) : 'others')} />
    <${Sums} id="codes" title="Code" rows=${sums.codes.map((row) => ({ normal_side: sums.normal_side, ...row }))} ledger=${ledger}
      name=${({ code }) => link({ ...shown, code: `${code}` }, code)} />
    ${!sums.codes.length && html`<${Empty} title="No money has moved">Choose another month, or fewer filters.<//>`}`;
}

function SetZone({ ledger }) {
  const plan = (value) => ({
    text: `the time zone ${value.time_zone} for ${ledger.id}`,
    request: { method: 'PUT', path: `/v1/ledgers/${ledger.id}/time-zone`, value },
  });
  return html`<${Dialog} title="Set the time zone" label="Set for ever" plan=${plan}>
    <p class="notice"><b>This cannot be undone.</b> Transfers without an own date will count on their day of posting in this zone,
      ${' '}also the earlier ones.</p>
    <div class="wide"><${Zone} defaultValue=${ownZone()} /></div><//>`;
}

function Close({ ledger, close, month, zone }) {
  const path = `/v1/ledgers/${ledger.id}/close`;
  const plan = ({ until, time_zone: zone, confirmation }) => {
    if (close.before && until < close.before) throw new Error(`${until} is closed already.`);
    if (confirmation !== ledger.id) throw new Error(`Type ${ledger.id} to confirm.`);
    return {
      text: `the close of ${ledger.id} up to ${until}`,
      request: { method: 'PUT', path, value: { before: dayAfter(until), time_zone: zone } },
    };
  };
  // The days are closed already, so these requests change no figure, and their outcome needs no record.
  const complete = async () => {
    while (!(await json(here(), 'PUT', path, { before: close.before })).complete) {
      await new Promise((resume) => setTimeout(resume, PAUSE_MS));
    }
    reload();
  };
  const lastDay = dayBefore(month < thisMonth() ? endOf(month) : `${thisMonth()}-01`);
  const hasZone = close.has_time_zone;
  const lacksSums = close.before && !close.complete;
  const lacksDigest = close.complete && !close.digest;
  return html`<section class="card" id="close"><h2>Close</h2>
    <p>${close.before
      ? html`All days up to and including <b>${dayBefore(close.before)}</b> are closed, in the time zone ${close.time_zone}.`
      : 'No day is closed. A transfer with an earlier date can still change a past month.'}</p>
    ${!hasZone && html`<p class="notice">The ledger has no time zone. Its days are in UTC until it gets one, which can move dates.</p>`}
    ${lacksSums && html`<p class="notice">The sums of the closed days are not stored yet.</p>`}
    ${close.digest && html`<p>Its digest, for an auditor: <code id="digest">${close.digest}</code></p>`}
    ${lacksDigest && html`<p class="notice">This close has no digest yet. It needs cluster version 8 and the period files of its transfers.</p>`}
    ${may('ledger:freeze') && html`<div class="actions">${lacksSums && html`<${Act} act=${complete}>Store the sums<//>`}
      ${lacksDigest && html`<${Act} act=${complete}>Store the digest<//>`}
      ${!hasZone && html`<${SetZone} ledger=${ledger} />`}
      <${Dialog} title="Close the books" label="Close for ever" plan=${plan}>
        <p class="notice"><b>A close cannot be undone.</b> All accounts of ${ledger.id} will refuse every transfer, capture and
          ${' '}refund that is dated on this day or earlier, and the transfers of these days keep their metadata.
          ${!hasZone && ' This close also fixes the time zone.'}</p>
        <${Field} label="Last day to close" name="until" type="date" defaultValue=${lastDay} required />
        <${Zone} defaultValue=${hasZone ? close.time_zone : zone} readOnly=${hasZone} />
        <div class="wide"><${Field} label=${`Type ${ledger.id} to confirm`} name="confirmation" autocapitalize="off" required /></div>
      <//></div>`}</section>`;
}

export function Month({ ledger, root, shown }) {
  const state = useData(() => get(`/v1/ledgers/${ledger.id}/close`));
  const close = state.data;
  if (!close) return html`<${Pending} of=${state} />`;
  const month = MONTH.test(shown.month) ? shown.month : thisMonth();
  // A ledger without a zone reports UTC, which the form of the close must not offer as if someone had chosen it.
  const { zone = close.has_time_zone ? close.time_zone : '', prefix = root, code } = shown;
  const filter = { ...byDate({ from: `${month}-01`, to: endOf(month) }), time_zone: zone, prefix, code };
  // A turnover can read many transfers, so typing alone asks for none.
  const show = (values) => {
    location.hash = address('ledger', { ...shown, ...values });
  };
  const key = JSON.stringify(filter);
  return html`<${Pending} of=${state} /><${Action} key=${key} class="bar" label="Show" send=${show}>
      <${Field} label="Month" name="month" type="month" pattern=${MONTH.source} placeholder="2026-01" defaultValue=${month} required />
      <${Zone} name="zone" defaultValue=${zone} required=${false} placeholder=${close.time_zone} />
      <${Field} label="Account begins with" name="prefix" size="12" defaultValue=${prefix} />
      <${Field} label="Code" name="code" size="6" inputmode="numeric" placeholder="all" defaultValue=${code} /><//>
    <${Zones} />
    <div class="panels"><div><${Turnover} key=${key} ...${{ ledger, month, filter, shown }} /></div>
      <${Close} ...${{ ledger, close, month, zone }} /></div>`;
}
