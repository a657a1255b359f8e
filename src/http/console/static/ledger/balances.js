// The accounts of a ledger in groups, with their sums.

import { html, useState } from '../vendor/preact.js';
import { maySome } from '../identity.js';
import { Pending, get, useData, useList } from '../loader.js';
import { Empty, money, useSettled, utcClock } from '../parts.js';
import { useLastTransfer } from '../writes.js';
import { Day, Export, Filter, Marks, Side, Tile, byDate, dayAfter, link } from './elements.js';
import { LIMIT, sumsOf } from './requests.js';

/** The number of groups that get a tile. */
const TILES = 3;

const STATUSES = { '': 'all', negative: 'below zero', frozen: 'frozen', closed: 'closed' };

const count = (accounts) => `${money(accounts, 0)} ${accounts === '1' ? 'account' : 'accounts'}`;

/** The whole, and the groups with the highest balances. */
function Totals({ sums, ledger, shown }) {
  const isBalanced = sums.balance === '0';
  const highest = [...sums.groups].sort((a, b) => b.balance - a.balance).slice(0, TILES);
  const tile = ({ prefix, balance, accounts }) => html`<${Tile} units=${balance} ledger=${ledger}
    label=${link({ ...shown, prefix }, prefix)}>${count(accounts)}<//>`;
  return html`<div class="tiles" id="totals">
    ${sums.prefix ? tile(sums) : html`<${Tile} label="Total moved" units=${sums.debits_posted} ledger=${ledger}>
      <span class=${isBalanced ? 'good' : 'bad'}>The ledger ${isBalanced ? 'balances' : 'does not balance'}</span><//>`}
    ${highest.map(tile)}</div>`;
}

function Table({ ledger, filter, groups, shown }) {
  const last = useLastTransfer();
  const list = useList((cursor) => get('/v1/accounts', { ...filter, limit: LIMIT, cursor }));
  const [groupLimit, setGroupLimit] = useState(LIMIT);
  const { rows, first, more } = list;
  if (!rows) return html`<${Pending} of=${list} />`;
  if (!rows.length && !more) {
    if (filter.status) return html`<${Empty} title=${`No ${filter.prefix ? 'such ' : ''}account is ${STATUSES[filter.status]}`} />`;
    return filter.prefix
      ? html`<${Empty} title="No account matches">Enter fewer letters of the id.<//>`
      : html`<${Empty} title="No accounts yet">
        ${maySome('ledger:write') && 'Create two with "New account", such as bank and buyers:alice.'}<//>`;
  }
  const moved = (last?.postings ?? [last]).flatMap((row) => [row?.debit_account, row?.credit_account]);
  const amount = (units) => units != null && money(units, ledger.scale);
  const groupOf = ({ id }) => groups.find(({ prefix }) => id.startsWith(prefix));
  const groupRow = ({ prefix, accounts, balance, ...group }) => html`<tr key=${`group ${prefix}`} class="group">
    <th scope="row">${link({ ...shown, prefix }, prefix)} <small>${count(accounts)}</small></th>
    <td class="extra"></td><td class="number"><${Side} of=${group} />${amount(balance)}</td></tr>`;
  const accountRow = (row, kind = '') => html`<tr key=${row.id} class=${`${kind} ${moved.includes(row.id) ? 'chosen' : ''}`}>
    <th scope="row">${link({ ledger: ledger.id, account: row.id, until: filter.at && shown.until }, row.id)}
      ${' '}<small>${row.metadata?.name}</small><${Marks} account=${row} /></th>
    <td class="number extra quiet">${amount(row.available)}</td>
    <td class="number"><${Side} of=${row} />${amount(row.balance.balance)}</td></tr>`;
  const nested = () => [
    ...groups.flatMap((group) => [
      groupRow(group),
      ...rows.filter((row) => groupOf(row) === group).map((row) => accountRow(row, 'member')),
    ]),
    ...rows.filter((row) => !groupOf(row)).map((row) => accountRow(row)),
  ];
  // One group can fill many pages, so a long list names the groups before all accounts.
  const groupsFirst = () => html`${groups.slice(0, groupLimit).map(groupRow)}
    ${groups.length > groupLimit && html`<tr><td>
      <button type="button" onClick=${() => setGroupLimit(groupLimit + LIMIT)}>More groups</button></td></tr>`}
    ${groups.length > 0 && html`<tr><td class="quiet">Accounts by id</td><td class="extra"></td><td></td></tr>`}
    ${rows.map((row) => accountRow(row))}`;
  return html`<${Pending} of=${list} /><table id="accounts">
    <thead><tr><th>Account</th><th class="number extra">${!filter.at && 'Available'}</th>
      <th class="number">Balance in ${ledger.asset}</th></tr></thead>
    <tbody>${first.has_more ? groupsFirst() : nested()}</tbody></table>${more}`;
}

/** `root` is the prefix that the token permits. `children` stand beside the accounts. */
export function Balances({ ledger, root, shown, children }) {
  const prefix = useSettled(shown.prefix) || root;
  const until = useSettled(shown.until);
  const { status } = shown;
  // A status describes the present.
  const past = status ? {} : byDate({ at: dayAfter(until) });
  // Further letters only narrow the groups, so typing asks for no new sums.
  const group = prefix.slice(0, Math.max(prefix.lastIndexOf(':') + 1, root.length));
  const summed = { prefix: group, ...past };
  const subject = JSON.stringify(summed);
  const load = async () => ({ ...await sumsOf(ledger.id, summed), subject });
  const { data, failure } = useData(load, [subject]);
  const sums = !failure && data?.subject === subject ? data : null;
  const groups = sums?.groups.filter((group) => group.prefix.startsWith(prefix)) ?? [];
  const filter = { ledger: ledger.id, prefix, status, ...past };
  return html`${sums && html`<${Totals} sums=${sums} ledger=${ledger} shown=${shown} />`}
    ${!sums && !failure && html`<div class="tile waiting" role="status">Adding up the accounts…</div>`}
    ${failure && html`<${Pending} of=${{ failure: { ...failure, message: `No sums: ${failure.message}` } }} />`}
    ${sums?.keptAt && html`<p class="quiet">These sums are from ${utcClock(sums.keptAt)}. "Refresh" adds up
      ${' '}the ${count(sums.accounts)} again.</p>`}
    ${sums?.final === false && html`<p class="quiet">Later transfers can still change the balances of ${until}.</p>`}
    <div class="panels"><section class="card">
      <div class="title"><h2>Accounts</h2>${shown.prefix && link({ ...shown, prefix: '' }, 'Show all')}
        <div class="actions"><${Export} name=${`${ledger.id}-accounts`} path="/v1/accounts" values=${filter} />
          <${Export} label="Export sums" name=${`${ledger.id}-sums`} path=${`/v1/ledgers/${ledger.id}/sums`}
            values=${{ prefix, ...past, depth: groups.length ? 1 : 0 }} /></div></div>
      <div class="bar">
        <${Filter} label="Id begins with" name="prefix" type="search" placeholder=${root} shown=${shown} />
        <${Filter} label="Status" name="status" options=${STATUSES} shown=${shown} />
        ${!status && html`<${Day} label="At the end of" name="until" shown=${shown} />`}</div>
      <${Table} key=${JSON.stringify(filter)} groups=${status ? [] : groups} ...${{ ledger, filter, shown }} />
    </section>${children}</div>`;
}
