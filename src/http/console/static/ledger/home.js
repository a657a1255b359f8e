// The first page: the choice of the ledger, with its balances, its payments or a month.

import { html } from '../vendor/preact.js';
import { token } from '../api.js';
import { Action, Empty, Field, Pending, Problem, Refresh, Tabs, address, useList } from '../parts.js';
import { Balances } from './balances.js';
import { change } from './elements.js';
import { NewAccount, NewLedger, NewTransfer } from './forms.js';
import { Month } from './month.js';
import { Payments, Recent } from './payments.js';
import { get, ledgerOfAccount } from './requests.js';
import { Find, Results } from './search.js';

/** The choice of the ledger should contain all of them. This is the maximum for one request. */
const LEDGERS = 1000;

/** Returns a page of ledgers. A token with a prefix finds them through its first accounts. */
async function getLedgers(cursor) {
  const prefix = token.prefix();
  if (!prefix) return get('/v1/ledgers', { limit: LEDGERS, cursor });
  const { data } = await get('/v1/accounts', { prefix, limit: LEDGERS });
  return { data: [...new Map(data.map((row) => [row.ledger, ledgerOfAccount(row)])).values()] };
}

function Prefix({ done }) {
  const send = ({ prefix }) => {
    token.setPrefix(prefix.trim());
    done();
  };
  return html`<${Action} class="bar" label="Show accounts" send=${send}>
    <${Field} label="Prefix of the token" name="prefix" placeholder="such as shop:" defaultValue=${token.prefix()} /><//>`;
}

const Overview = (common) => html`<${Balances} ...${common}><div><${Recent} ...${common} />
  ${common.root && html`<section class="card"><${Prefix} done=${common.done} /></section>`}</div><//>`;

const PARTS = [
  { label: 'Balances', Part: Overview },
  { label: 'Payments', tab: 'payments', Part: Payments },
  { label: 'Month', tab: 'month', Part: Month },
];

function NoLedger({ list, done }) {
  if (list.failure?.code === 'forbidden' || (list.rows && token.prefix())) {
    return html`<${Empty} title="This token shows no ledger">
      <p>If it permits the accounts with a prefix, enter that. Otherwise, open <a href="#keys">the keys</a>
        ${' '}or <a href="#overview">the cluster</a>.</p>
      <${Prefix} done=${done} /><${Problem} failure=${list.failure} /><//>`;
  }
  if (!list.rows) return html`<${Pending} of=${list} />`;
  return html`<${Empty} title="Create your first ledger">
    <p>A ledger has the accounts of one currency. Then add two accounts, and send a transfer.</p>
    <${NewLedger} main done=${done} /><//>`;
}

export function Home({ shown, turn, done, refresh, last }) {
  const list = useList(getLedgers, [turn]);
  const ledger = list.rows?.find((row) => row.id === shown.ledger) ?? list.rows?.[0];
  const renew = html`<${Refresh} source=${list.source} refresh=${refresh} />`;
  if (!ledger) {
    return html`<div class="title"><h1>Ledger</h1>${renew}</div>
      <section class="card"><${NoLedger} list=${list} done=${done} /></section>`;
  }
  const root = token.prefix();
  const current = PARTS.find(({ tab }) => tab === (shown.find ? 'payments' : shown.tab)) ?? PARTS[0];
  const tabs = PARTS.map(({ label, tab }) =>
    ({ label, href: address('ledger', { ledger: ledger.id, tab }), isCurrent: tab === current.tab }));
  const common = { ledger, root, shown: { ...shown, ledger: ledger.id }, turn, done, last };
  return html`<div class="title"><h1>Ledger</h1>
      <select id="ledger" aria-label="Ledger" value=${ledger.id} onChange=${change({ tab: shown.tab, find: shown.find }, 'ledger')}>
        ${list.rows.map((row) => html`<option value=${row.id}>${row.id} (${row.asset})</option>`)}
      </select>${list.more}${renew}
      <div class="actions" key=${ledger.id}><${NewTransfer} ledger=${ledger} done=${done} />
        <${NewAccount} ledger=${ledger} done=${done} />${!root && html`<${NewLedger} done=${done} />`}</div></div>
    <${Pending} of=${list} />
    <${Tabs} label="Parts of the ledger" tabs=${tabs}><${Find} key=${shown.find} ledger=${ledger.id} text=${shown.find} /><//>
    <div key=${ledger.id}><${shown.find ? Results : current.Part} key=${shown.find} ...${common} /></div>`;
}
