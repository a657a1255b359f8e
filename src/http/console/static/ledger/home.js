// The first page: the choice of the ledger, with its balances, its payments or a month.

import { html } from '../vendor/preact.js';
import { token } from '../api.js';
import { may, prefixesOf } from '../identity.js';
import { Empty, Pending, Refresh, Tabs, address, useList } from '../parts.js';
import { Balances } from './balances.js';
import { change } from './elements.js';
import { NewAccount, NewLedger, NewTransfer } from './forms.js';
import { Month } from './month.js';
import { Payments, Recent } from './payments.js';
import { get, ledgerOfAccount } from './requests.js';
import { Find, Results } from './search.js';

/** The choice of the ledger should contain all of them. This is the maximum for one request. */
const LEDGERS = 1000;

/** Returns the prefix of the accounts that the pages show. A list can have only one, so the user chooses among those of the token. */
function rootPrefix() {
  const prefixes = prefixesOf('ledger:read');
  return prefixes.includes(token.prefix()) ? token.prefix() : prefixes[0];
}

/** Returns a page of ledgers. A token with a prefix finds them through its first accounts. */
async function getLedgers(cursor) {
  const prefix = rootPrefix();
  if (!prefix) return get('/v1/ledgers', { limit: LEDGERS, cursor });
  const { data } = await get('/v1/accounts', { prefix, limit: LEDGERS });
  return { data: [...new Map(data.map((row) => [row.ledger, ledgerOfAccount(row)])).values()] };
}

function Prefix({ done }) {
  const prefixes = prefixesOf('ledger:read');
  const choose = (event) => {
    token.setPrefix(event.target.value);
    done();
  };
  return prefixes.length > 1 && html`<select aria-label="Accounts of the token" value=${rootPrefix()} onChange=${choose}>
    ${prefixes.map((prefix) => html`<option value=${prefix}>${prefix}</option>`)}</select>`;
}

const Overview = (common) => html`<${Balances} ...${common}><div><${Recent} ...${common} /></div><//>`;

const PARTS = [
  { label: 'Balances', Part: Overview },
  { label: 'Payments', tab: 'payments', Part: Payments },
  { label: 'Month', tab: 'month', Part: Month },
];

function NoLedger({ list, done }) {
  if (!list.rows) return html`<${Pending} of=${list} />`;
  if (rootPrefix()) return html`<${Empty} title=${`No account begins with ${rootPrefix()}`} />`;
  if (!may('ledger:write')) return html`<${Empty} title="No ledgers yet" />`;
  return html`<${Empty} title="Create your first ledger">
    <p>A ledger has the accounts of one currency. Then add two accounts, and send a transfer.</p>
    <${NewLedger} main done=${done} /><//>`;
}

export function Home({ shown, turn, done, refresh, last }) {
  const list = useList(getLedgers, [turn]);
  const ledger = list.rows?.find((row) => row.id === shown.ledger) ?? list.rows?.[0];
  const renew = html`<${Refresh} source=${list.source} refresh=${refresh} />`;
  if (!ledger) {
    return html`<div class="title"><h1>Ledger</h1><${Prefix} done=${done} />${renew}</div>
      <section class="card"><${NoLedger} list=${list} done=${done} /></section>`;
  }
  const root = rootPrefix();
  const current = PARTS.find(({ tab }) => tab === (shown.find ? 'payments' : shown.tab)) ?? PARTS[0];
  const tabs = PARTS.map(({ label, tab }) =>
    ({ label, href: address('ledger', { ledger: ledger.id, tab }), isCurrent: tab === current.tab }));
  const common = { ledger, root, shown: { ...shown, ledger: ledger.id }, turn, done, last };
  return html`<div class="title"><h1>Ledger</h1>
      <select id="ledger" aria-label="Ledger" value=${ledger.id} onChange=${change({ tab: shown.tab, find: shown.find }, 'ledger')}>
        ${list.rows.map((row) => html`<option value=${row.id}>${row.id} (${row.asset})</option>`)}
      </select>${list.more}<${Prefix} done=${done} />${renew}
      <div class="actions" key=${ledger.id}><${NewTransfer} ledger=${ledger} done=${done} />
        <${NewAccount} ledger=${ledger} done=${done} /><${NewLedger} done=${done} /></div></div>
    <${Pending} of=${list} />
    <${Tabs} label="Parts of the ledger" tabs=${tabs}><${Find} key=${shown.find} ledger=${ledger.id} text=${shown.find} /><//>
    <div key=${`${ledger.id} ${root}`}><${shown.find ? Results : current.Part} key=${shown.find} ...${common} /></div>`;
}
