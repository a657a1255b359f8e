// An account with its statement and its open holds.

import { html } from '../vendor/preact.js';
import { Act, Empty, Pending, Refresh, Tabs, address, money, useData, useList } from '../parts.js';
import {
  Badges, Export, Marks, Metadata, Period, Tile, Trail, accountLink, dayAfter, moment, nameOf, transferLink,
} from './elements.js';
import { CreditLimit, EditMetadata, Freeze, NewTransfer } from './forms.js';
import { PaymentList } from './payments.js';
import { LIMIT, get, ledgerOfAccount, patch } from './requests.js';

/** The transfers of a period, the newest first, with the balance after each. */
function Statement({ account, balance, ledger, period, turn }) {
  const path = `/v1/accounts/${account.id}/transfers`;
  const list = useList((cursor) => get(path, { ...period, sort: '-created_at', limit: LIMIT, cursor }), [turn]);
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
  const total = (text, balance) => balance !== undefined && html`<tr class="quiet">
    <td></td><td>${text}</td><td></td><td></td><td class="number">${amount(balance)}</td></tr>`;
  const oldest = lines.at(-1);
  return html`<${Pending} of=${list} /><table id="transfers" class="flow">
      <thead><tr><th>Time (UTC)</th><th>Payment</th><th>Other account</th><th class="number">Amount</th>
        <th class="number">Balance</th></tr></thead>
      <tbody>${total('Closing balance', lines[0]?.balance ?? balance)}
        ${lines.map(({ row, other, change, balance }) => html`<tr key=${row.id}>
          <td class="time quiet">${moment(row.created_at)}</td>
          <td>${transferLink(ledger, row.id)} <small>${nameOf(row)}</small><${Badges} rows=${[row]} />
            ${' '}<${Metadata} pairs=${row.metadata} /></td>
          <td>${accountLink(ledger, other)}</td>
          <td class="number"><b class=${change > 0 ? 'good' : ''}>${change > 0 ? '+' : ''}${amount(change)}</b></td>
          <td class="number">${amount(balance)}</td></tr>`)}
        ${!list.more && total('Opening balance', oldest ? oldest.balance - oldest.change : balance)}</tbody>
    </table>${list.more}
    ${!oldest && !list.more && html`<${Empty} title="No transfers">Send one with "New transfer", or choose other days.<//>`}`;
}

function Funds({ account, ledger, until }) {
  const tile = (label, units) => units != null && html`<${Tile} label=${label} units=${units} ledger=${ledger} />`;
  return html`<div class="tiles" id="funds">
    ${tile(until ? `Balance at the end of ${until}` : 'Balance', account.balance.balance)}
    ${tile('Available', account.available)}
    ${account.debits_pending !== '0' && tile('Held', account.debits_pending)}
    ${account.credits_pending !== '0' && tile('Held for this account', account.credits_pending)}
    ${!until && tile('Credit limit', account.credit_limit)}${tile('Can spend', account.spendable)}</div>`;
}

export function Account({ shown, turn, done, refresh }) {
  const { account: id, from, until } = shown;
  const path = `/v1/accounts/${encodeURIComponent(id)}`;
  const period = { from, to: dayAfter(until) };
  const state = useData(async () => ({ account: await get(path, { at: period.to }), until }), [until, turn]);
  const account = state.data?.account;
  const ledger = account && ledgerOfAccount(account);
  // The balance of another day remains until the one of this day arrives, which can fail.
  const balance = state.data?.until === until ? account?.balance.balance : undefined;
  const tab = (name, label) => ({ label, href: address('ledger', { ...shown, tab: name }), isCurrent: shown.tab === name });
  const close = async () => {
    await patch(path, { closed: !account.closed });
    done();
  };
  return html`<${Trail} ledger=${ledger?.id ?? shown.ledger} text="Account" />
    <div class="title"><h1>${id}${account && html`<${Marks} account=${account} />`}</h1>
      <${Refresh} source=${state.source} refresh=${refresh} />
      ${account && html`<div class="actions">
        ${!account.closed && html`<${NewTransfer} ledger=${ledger} from=${id} done=${done} />`}
        ${!state.data.until && html`<${CreditLimit} account=${account} ledger=${ledger} done=${done} />
          <${Freeze} account=${account} done=${done} />`}
        <${Act} act=${close}>${account.closed ? 'Reopen account' : 'Close account'}<//></div>`}</div>
    <${Pending} of=${state} />
    ${account?.closed && html`<p class="notice">This account is closed. Reopen it to move money.</p>`}
    ${account && html`<div class="pairs"><${Metadata} pairs=${account.metadata} />
        <${EditMetadata} targets=${[{ path, pairs: account.metadata }]} done=${done} /></div>
      <${Funds} ...${state.data} ledger=${ledger} />
      <${Tabs} label="Parts of the account" tabs=${[tab(undefined, 'Statement'), tab('holds', 'Open holds')]}>
        ${shown.tab !== 'holds' && html`<${Export} name=${id} path=${`${path}/statement`} values=${period} />`}<//>
      <section class="card">${shown.tab === 'holds'
        ? html`<${PaymentList} filter=${{ account: id, status: 'held' }} turn=${turn} done=${done}>
            <${Empty} title="No money is held">To reserve money, choose "Only hold the money" in a new transfer.<//><//>`
        : html`<div class="bar"><${Period} shown=${shown} /></div>
            <${Statement} key=${JSON.stringify(period)} ...${{ account, balance, ledger, period, turn }} />`}
      </section>`}`;
}
