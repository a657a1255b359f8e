// The statement of an account, as a whole by time of posting, and for a period by date.

import { html, useState } from '../vendor/preact.js';
import { may } from '../identity.js';
import { Pending, get, useList } from '../loader.js';
import { Empty, Field, Loading, address, grouped, money, rewrite, useSettled } from '../parts.js';
import {
  Badges, Finality, MONTH, Metadata, Period,
  accountLink, byDate, dated, dayAfter, dayBefore, endOf, moment, nameOf, transferLink, withoutDate,
} from './elements.js';
import { LIMIT, LONG_MS } from './requests.js';

/** Returns the parameters of the statement that the address names. */
export const periodOf = ({ from, until }) => byDate({ from, to: dayAfter(until) });

const Table = ({ when, list, isEmpty, advice, children }) => html`<${Pending} of=${list} /><table id="transfers" class="flow">
    <thead><tr><th>${when}</th><th>Payment</th><th>Other account</th><th class="number">Amount</th>
      <th class="number">Balance</th></tr></thead>
    <tbody>${children}</tbody></table>${list.more}
  ${isEmpty && !list.more && html`<${Empty} title="No transfers">${advice}<//>`}`;

const Total = ({ balance, children }) => html`<tr class="quiet">
  <td></td><td>${children}</td><td></td><td></td><td class="number">${balance}</td></tr>`;

const Line = ({ ledger, row, when, other, isGain, amount, balance, children }) => html`<tr>
  <td class="time quiet">${when}</td>
  <td>${transferLink(ledger, row.id)} ${children} <${Metadata} pairs=${withoutDate(row.metadata)} /></td>
  <td>${accountLink(ledger, other)}</td>
  <td class="number"><b class=${isGain ? 'good' : ''}>${isGain ? '+' : '-'}${amount}</b></td>
  <td class="number">${balance}</td></tr>`;

/** The newest transfer comes first. The statement of the node lacks this order and the states, so the page reads the transfers. */
function ByTime({ account, ledger }) {
  const path = `/v1/accounts/${account.id}/transfers`;
  const list = useList((cursor) => get(path, { sort: '-created_at', limit: LIMIT, cursor }));
  if (!list.rows) return html`<${Pending} of=${list} />`;
  const sign = (isDebit) => (isDebit === (account.normal_side === 'debit') ? 1n : -1n);
  const lines = list.rows.map((row) => {
    const isDebit = row.debit_account === account.id;
    const after = row.balances_after[isDebit ? 'debit' : 'credit'];
    return {
      row,
      other: isDebit ? row.credit_account : row.debit_account,
      change: sign(isDebit) * BigInt(row.amount),
      balance: sign(true) * (BigInt(after.debits_posted) - BigInt(after.credits_posted)),
    };
  });
  const amount = (units) => money(units, ledger.scale);
  const total = (text, units) => html`<${Total} balance=${amount(units)}>${text}<//>`;
  const oldest = lines.at(-1);
  const advice = may('ledger:write', account.id) && !account.closed && 'Send one with "New transfer".';
  return html`<${Table} when="Time (UTC)" list=${list} isEmpty=${!oldest} advice=${advice}>
    ${total('Closing balance', lines[0]?.balance ?? account.balance.balance)}
    ${lines.map(({ row, other, change, balance }) => html`<${Line} key=${row.id} ...${{ ledger, row, other }}
        when=${html`${moment(row.created_at)}<div class="date">${dated([row])}</div>`}
        isGain=${change > 0} amount=${amount(row.amount)} balance=${amount(balance)}>
      <small>${nameOf(row)}</small><${Badges} row=${row} /><//>`)}
    ${!list.more && total('Opening balance', oldest ? oldest.balance - oldest.change : account.balance.balance)}<//>`;
}

/** The lines, their order and their balances are those of the node. */
function ByDate({ account, ledger, period }) {
  const path = `/v1/accounts/${account.id}/statement`;
  const list = useList((cursor) => get(path, { ...period, limit: LIMIT, cursor }, { patience: LONG_MS }));
  if (!list.rows) return html`<${Pending} of=${list} />`;
  const line = (row) => {
    const balance = grouped(row.balance);
    if (row.type === 'opening') return html`<${Total} balance=${balance}>Opening balance<//>`;
    if (row.type === 'closing') return html`<${Total} balance=${balance}>Closing balance<${Finality} of=${row} /><//>`;
    return html`<${Line} key=${row.id} ...${{ ledger, row, balance }} when=${row.date} other=${row.other_account}
      isGain=${Boolean(row[account.normal_side])} amount=${grouped(row.debit ?? row.credit)} />`;
  };
  return html`<${Table} when="Date" list=${list} isEmpty=${!list.rows.some((row) => row.id)} advice="Choose other days.">
    ${list.rows.map(line)}<//>`;
}

const daysOf = (month) => ({ from: `${month}-01`, until: dayBefore(endOf(month)) });

/** Returns the month that a period covers exactly, or an empty text. */
function monthOf({ from = '', until }) {
  const month = from.slice(0, 7);
  return MONTH.test(month) && from === daysOf(month).from && until === daysOf(month).until ? month : '';
}

/** Selects the days of a month. */
function MonthChoice({ shown }) {
  // The address has no place for a month that is half typed.
  const [typed, setTyped] = useState(null);
  const choose = ({ target: { value } }) => {
    setTyped(value);
    if (MONTH.test(value)) rewrite(address('ledger', { ...shown, ...daysOf(value) }));
  };
  return html`<${Field} label="Month" type="month" placeholder="2026-01" value=${typed ?? monthOf(shown)}
    onInput=${choose} onBlur=${() => setTyped(null)} />`;
}

export function Statement({ shown, ...rest }) {
  const period = periodOf(shown);
  const key = JSON.stringify(period);
  // A statement by date can read many transfers, so not every keystroke asks for one.
  const isSettled = useSettled(key) === key;
  return html`<div class="bar"><${MonthChoice} shown=${shown} /><${Period} shown=${shown} /></div>
    ${isSettled ? html`<${period.by ? ByDate : ByTime} key=${key} period=${period} ...${rest} />` : html`<${Loading} />`}`;
}
