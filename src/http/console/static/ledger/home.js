// The first page: the choice of the ledger, with its balances, its payments or a month.

import { html } from '../vendor/preact.js';
import { token } from '../api.js';
import { LEDGER as EXPERIMENT } from '../conflicts.js';
import { may, prefixesOf } from '../identity.js';
import { Pending, Refresh, get, reload, useData } from '../loader.js';
import { Empty, Tabs, address } from '../parts.js';
import { Balances } from './balances.js';
import { change } from './elements.js';
import { NewAccount, NewLedger, NewTransfer } from './forms.js';
import { Month } from './month.js';
import { Payments, Recent } from './payments.js';
import { ledgerOfAccount, optional, refresh } from './requests.js';
import { Find, Results } from './search.js';

/** The longest page that a node sends. */
const PAGE = 1000;

async function getAll(path, values) {
  const rows = [];
  let cursor;
  do {
    const page = await get(path, { ...values, limit: PAGE, cursor });
    rows.push(...page.data);
    cursor = page.next_cursor;
  } while (cursor);
  return rows;
}

/** A token with a prefix cannot read ledgers, so it finds them through its accounts. A leader of 0.1.7 lacks `first_of`. */
async function ledgersOf(prefix) {
  if (!prefix) return getAll('/v1/ledgers');
  const accounts = await optional(getAll('/v1/accounts', { prefix, first_of: 'ledger' }));
  return (accounts ?? (await get('/v1/accounts', { prefix, limit: PAGE })).data).map(ledgerOfAccount);
}

/** Returns the ledgers that the token may read, each with the `prefixes` of the token that have accounts in it. */
async function getLedgers() {
  const ledgers = new Map();
  for (const prefix of prefixesOf('ledger:read')) {
    for (const ledger of await ledgersOf(prefix)) {
      if (!ledgers.has(ledger.id)) ledgers.set(ledger.id, { ...ledger, prefixes: new Set() });
      ledgers.get(ledger.id).prefixes.add(prefix);
    }
  }
  return [...ledgers.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Returns the prefix of the accounts that the pages show. A list can have only one, so the user chooses among those of the token. */
const rootOf = ({ prefixes }) => (prefixes.has(token.prefix()) ? token.prefix() : [...prefixes][0]);

function Prefix({ ledger }) {
  const choose = (event) => {
    token.setPrefix(event.target.value);
    reload();
  };
  return ledger.prefixes.size > 1 && html`<select aria-label="Accounts of the token" value=${rootOf(ledger)} onChange=${choose}>
    ${[...ledger.prefixes].map((prefix) => html`<option value=${prefix}>${prefix}</option>`)}</select>`;
}

const Overview = (common) => html`<${Balances} ...${common}><div><${Recent} ...${common} /></div><//>`;

const PARTS = [
  { label: 'Balances', Part: Overview },
  { label: 'Payments', tab: 'payments', Part: Payments },
  { label: 'Month', tab: 'month', Part: Month },
];

function NoLedger({ wanted, ledgers }) {
  if (ledgers.length) {
    return html`<${Empty} title=${`There is no ledger "${wanted}"`}>
      ${!may('ledger:read') && 'It can also be one in which the token may read no account. '}Choose another one above.<//>`;
  }
  if (!may('ledger:read')) return html`<${Empty} title=${`No account begins with ${prefixesOf('ledger:read').join(' or ')}`} />`;
  if (!may('ledger:write')) return html`<${Empty} title="No ledgers yet" />`;
  return html`<${Empty} title="Create your first ledger">
    <p>A ledger has the accounts of one currency. Then add two accounts, and send a transfer.</p>
    <${NewLedger} main /><//>`;
}

export function Home({ shown }) {
  const wanted = shown.ledger;
  // A link can name a ledger that is newer than the list.
  const state = useData(async () => ({ wanted, ledgers: await getLedgers() }), [wanted]);
  const ledgers = state.data?.ledgers ?? [];
  const ledger = wanted ? ledgers.find(({ id }) => id === wanted) : ledgers.find(({ id }) => id !== EXPERIMENT) ?? ledgers[0];
  const choice = html`<h1>Ledger</h1>${ledgers.length > 0 && html`
    <select id="ledger" aria-label="Ledger" value=${ledger?.id ?? ''} onChange=${change({ tab: shown.tab, find: shown.find }, 'ledger')}>
      ${!ledger && html`<option value="" disabled>choose</option>`}
      ${ledgers.map((row) => html`<option key=${row.id} value=${row.id}>${row.id} (${row.asset})</option>`)}</select>`}`;
  const renew = html`<${Refresh} source=${state.source} refresh=${refresh} />`;
  if (!ledger) {
    const isMissing = state.data && state.data.wanted === wanted && !state.failure;
    return html`<div class="title">${choice}${renew}</div>
      <section class="card">${isMissing ? html`<${NoLedger} ...${state.data} />` : html`<${Pending} of=${{ failure: state.failure }} />`}</section>`;
  }
  const root = rootOf(ledger);
  const current = PARTS.find(({ tab }) => tab === (shown.find ? 'payments' : shown.tab)) ?? PARTS[0];
  const tabs = PARTS.map(({ label, tab }) =>
    ({ label, href: address('ledger', { ledger: ledger.id, tab }), isCurrent: tab === current.tab }));
  const common = { ledger, root, shown: { ...shown, ledger: ledger.id } };
  return html`<div class="title">${choice}<${Prefix} ledger=${ledger} />${renew}
      <div class="actions"><${NewTransfer} ledger=${ledger} /><${NewAccount} ledger=${ledger} /><${NewLedger} /></div></div>
    <${Pending} of=${state} />
    <${Tabs} label="Parts of the ledger" tabs=${tabs}><${Find} key=${shown.find} ledger=${ledger.id} text=${shown.find} /><//>
    <div key=${`${ledger.id} ${root}`}><${shown.find ? Results : current.Part} key=${shown.find} ...${common} /></div>`;
}
