// The page "Ledger": ledgers with their accounts, an account with its transfers and holds, a transaction with its postings, and the transfers
// with certain metadata. The address says which of them it shows.

import { html, useEffect, useState } from './vendor/preact.js';
import { ask, json } from './api.js';
import { Act, Action, Field, Problem, address, minor, money, query, rewrite, useAddress, useData, useList } from './parts.js';
import { here } from './watch.js';

const LIMIT = 50;
/** The choice of the ledger should contain all of them. This is the maximum for one request. */
const LEDGERS = 1000;
const SUGGESTIONS = 10;
const DAY_MS = 86400000;
/** The longest time that the download of a statement may take. */
const DOWNLOAD_MS = 600000;

const get = (path, values = {}) => json(here(), 'GET', `${path}?${query(values)}`);
const post = (path, value) => json(here(), 'POST', path, value);
const patch = (path, value) => json(here(), 'PATCH', path, value);
const link = (values, text) => html`<a href=${address('ledger', values)}>${text}</a>`;
const accountLink = (ledger, id) => link({ ledger, account: id }, id);
const transferLink = (ledger, id) => link({ ledger, transfer: id }, id);

/** Days and times are those of the cluster (UTC), so that everyone who opens an address sees the same statement. */
const moment = (time) => time.slice(0, 19).replace('T', ' ');

/** Returns the day after `day`. Users name the last day of a period, and the API wants the moment when it is over. */
function after(day) {
  const next = new Date(Date.parse(day) + DAY_MS);
  return Number.isNaN(+next) ? day : next.toISOString().slice(0, 10);
}

/** Changes what the page shows, by the input with this name. */
const change = (shown, name) => (event) => rewrite(address('ledger', { ...shown, [name]: event.target.value }));

const Day = ({ label, name, shown }) => html`<${Field} label=${label} type="date" value=${shown[name] ?? ''} onInput=${change(shown, name)} />`;

function Balance({ ledger, turn }) {
  const { data, failure } = useData(() => get(`/v1/ledgers/${ledger.id}/trial-balance`), [turn]);
  if (!data) return html`<${Problem} failure=${failure} />`;
  const { totals, scale, asset, accounts, balanced } = data;
  return html`<${Problem} failure=${failure} /><p id="trial-balance">${accounts} accounts. Debits <b>${money(totals.debits_posted, scale)}</b>, credits${' '}
    <b>${money(totals.credits_posted, scale)} ${asset}</b>. <span class=${`badge ${balanced ? 'good' : 'bad'}`}>
    ${balanced ? 'The ledger balances' : 'The ledger does not balance'}</span></p>`;
}

/** A search for a transfer by its id, or for transfers by metadata. */
function Find({ ledger, text }) {
  const find = async ({ text }) => { location.hash = address('ledger', { ledger, [text.includes('=') ? 'find' : 'transfer']: text.trim() }); };
  return html`<${Action} id="find" label="Show" send=${find}>
    <${Field} label="Find transfers" placeholder="id or order=77" name="text" defaultValue=${text} required /><//>`;
}

function Accounts({ ledger, shown, turn, last }) {
  const { prefix, until } = shown;
  const load = (cursor) => get('/v1/accounts', { ledger: ledger.id, prefix, at: after(until), limit: LIMIT, cursor });
  const { rows, source, failure, more } = useList(load, [prefix, until, turn]);
  const moved = [last?.debit_account, last?.credit_account];
  const amount = (units) => (units == null ? '–' : money(units, ledger.scale));
  return html`<div class="bar">
      <${Field} label="Find an account" type="search" placeholder="first letters" value=${prefix ?? ''} onInput=${change(shown, 'prefix')} />
      <${Day} label="Balances on (UTC)" name="until" shown=${shown} />
      <${Find} ledger=${ledger.id} /></div>
    <${Problem} failure=${failure} />
    <table id="accounts" class="flow">
      <thead><tr><th>Account</th><th class="number">Balance in ${ledger.asset}</th><th class="number">Available</th>
        <th class="number extra">Debits</th><th class="number extra">Credits</th></tr></thead>
      <tbody>${rows?.map(({ id, balance, available, closed }) => html`<tr key=${id} class=${moved.includes(id) ? 'chosen' : ''}>
        <th scope="row">${link({ ledger: ledger.id, account: id, until }, id)}<${Closed} when=${closed} /></th>
        <td class="number"><b>${amount(balance.balance)}</b></td>
        <td class=${`number ${[balance.balance, null].includes(available) ? 'same' : ''}`} data-label="available ">${amount(available)}</td>
        <td class="number extra">${amount(balance.debits_posted)}</td><td class="number extra">${amount(balance.credits_posted)}</td>
      </tr>`)}</tbody>
    </table>
    ${rows?.length === 0 && html`<p class="quiet">${prefix ? `No account begins with "${prefix}".` : 'No accounts yet.'}</p>`}${more}
    <p class="quiet">${source}</p>`;
}

const Closed = ({ when }) => when && html` <span class="badge bad">closed</span>`;

// Nodes of earlier versions know no metadata of accounts.
const Metadata = ({ pairs }) => Object.entries(pairs ?? {}).map(([name, value]) => html`<span class="pair">${name}: ${value}</span>`);

/** A form that changes the metadata of the account or transfer at `path`. */
function EditMetadata({ path, pairs = {}, label = 'Edit metadata', done }) {
  const send = async ({ name, value, ...values }, form) => {
    // Pairs that were not edited are left out, because another client may have changed them. Inputs drop line breaks.
    const edited = Object.entries(pairs).map(([name, old], place) => [name, values[place], old.replace(/[\r\n]/g, '')])
      .filter(([, value, old]) => value !== old);
    if (name || value) edited.push([name, value]);
    await patch(path, { metadata: Object.fromEntries(edited.map(([name, value]) => [name, value || null])) });
    form.reset();
    done();
  };
  return html`<details><summary>${label}</summary><${Action} label="Save" send=${send}>
    ${Object.entries(pairs).map(([name, value], place) => html`
      <${Field} key=${name} label=${name} name=${place} defaultValue=${value} placeholder="will be removed" />`)}
    <${Field} label="New name" name="name" /><${Field} label="Its value" name="value" />
  <//></details>`;
}

/** The transfers of an account, the newest first, with the balance after each. */
function Transfers({ account, balance, ledger, shown, turn }) {
  const { from, until } = shown;
  const period = { from, to: after(until) };
  const load = (cursor) => get(`/v1/accounts/${account.id}/transfers`, { ...period, sort: '-created_at', limit: LIMIT, cursor });
  const { rows, failure, more } = useList(load, [from, until, turn]);
  const sign = (isDebit) => (isDebit === (account.normal_side === 'debit') ? 1n : -1n);
  const lines = rows?.map((row) => {
    const isDebit = row.debit_account === account.id;
    const { debits_posted: debits, credits_posted: credits } = row.balances_after[isDebit ? 'debit' : 'credit'];
    return {
      row, other: isDebit ? row.credit_account : row.debit_account,
      change: sign(isDebit) * BigInt(row.amount), balance: sign(true) * (BigInt(debits) - BigInt(credits)),
    };
  });
  const amount = (units) => money(units, ledger.scale);
  const line = (text, balance) => balance !== undefined && html`<tr class="quiet">
    <td></td><td>${text}</td><td></td><td></td><td class="number">${amount(balance)}</td></tr>`;
  const oldest = lines?.at(-1);
  const save = async () => {
    const path = `/v1/accounts/${account.id}/statement?${query(period)}`;
    const { bytes } = await ask(here(), 'GET', path, { headers: { Accept: 'text/csv' }, patience: DOWNLOAD_MS });
    const url = URL.createObjectURL(new Blob([bytes], { type: 'text/csv' }));
    Object.assign(document.createElement('a'), { href: url, download: `${account.id}.csv` }).click();
    URL.revokeObjectURL(url);
  };
  return html`<div class="bar"><${Day} label="From (UTC)" name="from" shown=${shown} /><${Day} label="Until the end of" name="until" shown=${shown} />
      <${Act} act=${save}>Save as CSV<//></div>
    <${Problem} failure=${failure} />
    ${lines && html`<table id="transfers" class="flow">
      <thead><tr><th>Time (UTC)</th><th>Transfer</th><th>Other account</th><th class="number">Amount</th><th class="number">Balance</th></tr></thead>
      <tbody>${line('Closing balance', lines[0]?.balance ?? balance)}
        ${lines.map(({ row, other, change, balance }) => html`<tr key=${row.id}>
          <td class="time quiet">${moment(row.created_at)}</td>
          <td>${transferLink(ledger.id, row.id)}<${Metadata} pairs=${row.metadata} /></td>
          <td>${accountLink(ledger.id, other)}</td>
          <td class="number">${change > 0 ? '+' : ''}${amount(change)}</td><td class="number"><b>${amount(balance)}</b></td></tr>`)}
        ${!more && line('Opening balance', oldest ? oldest.balance - oldest.change : balance)}</tbody>
    </table>`}${more}`;
}

const Heading = ({ ledger, text, source, done, children }) => html`<p class="back">${link({ ledger }, '← All accounts')}</p>
  <div class="bar"><h1>${text}${children}</h1><button type="button" onClick=${() => done()}>Refresh</button><span class="quiet">${source}</span></div>`;

/** A transfer with the steps that can follow it. */
function Posting({ row, ledger, done }) {
  const send = useTransfer(done);
  // The id of a transaction stands for all postings. Its first posting has a name of its own.
  const of = row.id.includes("/") ? row.id : `${row.id}/1`;
  const step = (kind) => async ({ amount, keep } = {}, form) => {
    await send({ kind, of, amount: amount ? minor(amount, ledger.scale) : undefined, keep: keep && true });
    form?.reset();
  };
  const amount = (units) => `${money(units, ledger.scale)} ${ledger.asset}`;
  const part = html`<${Field} label=${`Amount in ${ledger.asset}`} name="amount" inputmode="decimal" placeholder="all that is left" />`;
  const isHeld = row.status === 'held';
  const about = [
    `${moment(row.created_at)} UTC`, row.of && html`${row.kind} of ${transferLink(ledger.id, row.of)}`,
    row.status !== 'posted' && row.status, row.refusal,
    isHeld && `${amount(row.remaining)} left`, isHeld && row.expires_at && `ends ${moment(row.expires_at)} UTC`,
  ];
  return html`<li><div class="route"><span>${accountLink(ledger.id, row.debit_account)} → ${accountLink(ledger.id, row.credit_account)}</span>
      <b>${amount(row.amount)}</b></div>
    <p class="quiet">${transferLink(ledger.id, row.id)}${about.filter(Boolean).map((part) => html`, ${part}`)}</p>
    <${Metadata} pairs=${row.metadata} />
    ${isHeld && html`<div class="bar"><${Action} label="Capture" send=${step('capture')}>${part}
        <label><input type="checkbox" name="keep" /> Keep the rest held</label><//><${Act} act=${step('void')}>Void<//></div>`}
    <div class="forms">
      ${row.status === 'posted' && html`<details><summary>Refund</summary><${Action} label="Refund" send=${step('refund')}>${part}<//></details>`}
      ${row.status !== 'refused' && html`
        <${EditMetadata} path=${`/v1/transfers/${encodeURIComponent(of)}`} pairs=${row.metadata} done=${done} />`}</div></li>`;
}

/** The transfers that `filter` selects, with the steps that can follow them. `none` is the text of an empty list. */
function Postings({ filter, none, ledger, turn, done }) {
  const { first, rows, failure, more } = useList(async (cursor) => get('/v1/transfers', { ...filter(), limit: LIMIT, cursor }), [turn]);
  return html`<${Problem} failure=${failure} />
    <ul class="postings" id="postings">${rows?.map((row) => html`<${Posting} key=${row.id} row=${row} ledger=${ledger} done=${done} />`)}</ul>
    ${rows?.length === 0 && !more && html`<p class="quiet">${none}</p>`}${more}
    ${first?.complete_from && html`<p class="quiet">Transfers from before ${moment(first.complete_from)} UTC can be missing.</p>`}`;
}

const Holds = ({ account, ...rest }) => html`
  <${Postings} filter=${() => ({ account: account.id, status: 'held' })} none="No money is held." ...${rest} />`;

/**
 * Returns the parameters for a search such as `order=77 customer=9`. A space or a comma ends a value only if another name follows, so that
 * values can have several words.
 */
function wanted(text) {
  const pairs = text.split(/[\s,]+(?=[^\s,=]+\s*=)/).map((pair) => pair.match(/^([^=]+?)\s*=\s*(.+)$/));
  const values = Object.fromEntries(pairs.map((pair) => [`metadata.${pair?.[1]}`, pair?.[2]]));
  if (pairs.includes(null) || Object.keys(values).length < pairs.length) {
    throw new Error('the search must be an id, or pairs such as order=77 customer=9 with different names');
  }
  return values;
}

/** The transfers with certain metadata, the newest first. */
function Found({ shown, turn, done }) {
  const { ledger: id, find, from, until } = shown;
  const { data: ledger, source, failure } = useData(() => get(`/v1/ledgers/${id}`), [id, turn]);
  const none = `No posted transfer has ${find}. Open holds are listed on the pages of their accounts.`;
  const filter = () => ({ ...wanted(find), ledger: id, from, to: after(until), sort: '-created_at' });
  return html`<${Heading} ledger=${id} text="Transfers" source=${source} done=${done} />
    <div class="bar"><${Find} key=${find} ledger=${id} text=${find} /><${Day} label="From (UTC)" name="from" shown=${shown} />
      <${Day} label="Until the end of" name="until" shown=${shown} /></div><${Problem} failure=${failure} />
    ${ledger && html`<${Postings} key=${`${query(shown)}`} filter=${filter} none=${none} ledger=${ledger} turn=${turn} done=${done} />`}`;
}

function Account({ shown, turn, done }) {
  const path = `/v1/accounts/${shown.account}`;
  const { data, source, failure } = useData(async () => {
    const account = await get(path, { at: after(shown.until) });
    return { account, ledger: await get(`/v1/ledgers/${account.ledger}`), until: shown.until };
  }, [shown.until, turn]);
  const { account, ledger } = data ?? {};
  // The balance of another day remains until the one of this day arrives, which can fail.
  const balance = data?.until === shown.until ? account?.balance.balance : undefined;
  const tile = (text, units) => units != null && html`<div class="tile"><b>${money(units, ledger.scale)}</b>${text}</div>`;
  const tab = (name, text) => html`<a href=${address('ledger', { ...shown, tab: name })}
    aria-current=${shown.tab === name ? 'page' : null}>${text}</a>`;
  const close = async () => {
    await patch(path, { closed: !account.closed });
    done();
  };
  return html`<${Heading} ledger=${shown.ledger} text=${shown.account} source=${source} done=${done}><${Closed} when=${account?.closed} /><//>
    <${Problem} failure=${failure} />
    ${data && html`<p><${Metadata} pairs=${account.metadata} /></p><div class="tiles" id="funds">
        ${tile(`balance in ${ledger.asset}${data.until ? ` at the end of ${data.until}` : ''}`, account.balance.balance)}
        ${tile('available', account.available)}${tile('held', account.debits_pending)}
        ${account.credits_pending !== '0' && tile('held for this account', account.credits_pending)}</div>
      <div class="forms"><${NewTransfer} ledger=${ledger} from=${account.id} closed=${account.closed} done=${done} />
        <${EditMetadata} path=${path} pairs=${account.metadata} done=${done} />
        <${Act} act=${close}>${account.closed ? 'Reopen account' : 'Close account'}<//></div>
      <nav class="tabs" aria-label="Parts of the account">${tab(undefined, 'Transfers')}${tab('holds', 'Open holds')}</nav>
      <${shown.tab === 'holds' ? Holds : Transfers} account=${account} balance=${balance} ledger=${ledger} shown=${shown} turn=${turn} done=${done} />`}`;
}

/** The postings of a transaction as one card. A transfer is a transaction with one posting. */
function Transaction({ shown, turn, done }) {
  // `o77/2` is the second posting of `o77`.
  const [id] = shown.transfer.split('/');
  const { data, source, failure } = useData(async () => {
    // The transfers of a chain are no transaction.
    const whole = await get(`/v1/transactions/${id}`).catch((failure) => {
      if (failure.status !== 404) throw failure;
      return get(`/v1/transfers/${id}`);
    });
    const postings = whole.postings ?? [whole];
    // A transfer that was refused for lack of an account belongs to no ledger.
    const ledgers = postings.map(({ ledger }) => (ledger ? get(`/v1/ledgers/${ledger}`) : { asset: 'minor units', scale: 0 }));
    return { ...whole, postings, ledgers: await Promise.all(ledgers) };
  }, [turn]);
  return html`<${Heading} ledger=${shown.ledger} text=${id} source=${source} done=${done} /><${Problem} failure=${failure} />
    ${data && html`<ul class="postings" id="postings">${data.postings.map((row, place) => html`
      <${Posting} key=${row.id} row=${row} ledger=${data.ledgers[place]} done=${done} />`)}</ul>`}
    ${data?.postings.length > 1 && data.status === 'posted' && html`<div class="forms" id="all-postings">
      <${EditMetadata} label="Edit the metadata of all postings" path=${`/v1/transactions/${id}`} pairs=${data.metadata ?? {}} done=${done} /></div>`}`;
}

/** Returns a new transfer id. Browsers have `randomUUID` only on encrypted and local pages. */
const newId = () => crypto.randomUUID?.() ?? `${Date.now()}-${Math.random()}`;

/**
 * Returns a function that posts a transfer. The next attempt has the same id until the cluster has posted or refused the transfer, so that
 * nothing moves twice. An error of a single node proves nothing about earlier attempts.
 */
function useTransfer(done) {
  const [id, setId] = useState(newId);
  return async (fields) => {
    let transfer;
    try {
      transfer = await post('/v1/transfers', { id, ...fields });
    } catch (failure) {
      if (failure.code === 'exists_with_different_fields') {
        failure.message = `An earlier attempt was processed as transfer ${id}. Look at it before you send again. ${failure.message}`;
      }
      if (failure.isFinal) setId(newId());
      throw failure;
    }
    setId(newId());
    done(transfer);
  };
}

/** An input for an account that suggests existing ones, with the money that they can spend. */
function AccountField({ ledger, ...rest }) {
  const [prefix, setPrefix] = useState(null);
  const { data } = useData(async () => prefix !== null && get('/v1/accounts', { ledger: ledger.id, prefix, limit: SUGGESTIONS }), [prefix]);
  const suggest = (event) => setPrefix(event.target.value);
  return html`<${Field} ...${rest} list=${rest.name} onFocus=${suggest} onInput=${suggest} required />
    <datalist id=${rest.name}>${data?.data?.map(({ id, available, closed }) => html`
      <option value=${id}>${closed ? 'closed' : money(available, ledger.scale)}</option>`)}</datalist>`;
}

function NewTransfer({ ledger, from, closed, done }) {
  const send = useTransfer(done);
  const submit = async ({ amount, note, held, ...accounts }, form) => {
    await send({ ...accounts, amount: minor(amount, ledger.scale), metadata: note ? { note } : {}, kind: held && 'hold' });
    form.reset();
  };
  if (closed) return html`<details><summary>New transfer</summary><p>This account is closed. Reopen it to move money.</p></details>`;
  return html`<details><summary>New transfer</summary><${Action} id="new-transfer" label="Send" send=${submit}>
    <${AccountField} ledger=${ledger} label="From (debit)" name="debit_account" defaultValue=${from} />
    <${AccountField} ledger=${ledger} label="To (credit)" name="credit_account" />
    <${Field} label=${`Amount in ${ledger.asset}`} name="amount" inputmode="decimal" required /><${Field} label="Note" name="note" />
    <label><input type="checkbox" name="held" value="yes" /> Only hold the money</label>
  <//></details>`;
}

function NewAccount({ ledger, done }) {
  const send = async ({ id, limited }, form) => {
    await post('/v1/accounts', { id, ledger: ledger.id, limits: { debits_must_not_exceed_credits: Boolean(limited) } });
    form.reset();
    done();
  };
  return html`<details><summary>New account</summary><${Action} id="new-account" label="Create" send=${send}>
    <${Field} label="Account" name="id" required />
    <label><input type="checkbox" name="limited" /> It cannot spend more than it has</label>
  <//></details>`;
}

function NewLedger({ done, open }) {
  const send = async ({ id, asset, scale }, form) => {
    await post('/v1/ledgers', { id, asset, scale: Number(scale) });
    form.reset();
    location.hash = address('ledger', { ledger: id });
    done();
  };
  return html`<details open=${open}><summary>New ledger</summary><${Action} id="new-ledger" label="Create" send=${send}>
    <${Field} label="Ledger" name="id" required /><${Field} label="Asset, such as USD" name="asset" required />
    <${Field} label="Decimals" name="scale" type="number" min="0" max="38" value="2" required />
  <//></details>`;
}

function Ledgers({ shown, turn, done, last }) {
  const ledgers = useList((cursor) => get('/v1/ledgers', { limit: LEDGERS, cursor }), [turn]);
  const ledger = ledgers.rows?.find((row) => row.id === shown.ledger) ?? ledgers.rows?.[0];
  return html`<div class="bar"><h1>Ledger</h1>
      ${ledger && html`<select id="ledger" aria-label="Ledger" value=${ledger.id} onChange=${change({}, 'ledger')}>
        ${ledgers.rows.map((row) => html`<option value=${row.id}>${row.id} (${row.asset})</option>`)}
      </select>${ledgers.more}<button type="button" onClick=${() => done()}>Refresh</button>`}</div>
    <${Problem} failure=${ledgers.failure} />
    ${ledger && html`
      <${Balance} ledger=${ledger} turn=${turn} key=${`balance ${ledger.id}`} />
      <div class="forms"><${NewTransfer} ledger=${ledger} done=${done} key=${ledger.id} /><${NewAccount} ledger=${ledger} done=${done} />
        <${NewLedger} done=${done} /></div>
      <${Accounts} key=${`accounts ${ledger.id}`} ledger=${ledger} shown=${shown} turn=${turn} last=${last} />`}
    ${ledgers.rows && !ledger && html`<p>There is no ledger yet.</p><${NewLedger} open done=${done} />`}`;
}

/** Says what a transfer has done. */
function News({ transfer }) {
  const { data: ledger } = useData(() => get(`/v1/ledgers/${transfer.ledger}`), [transfer.id]);
  if (!ledger) return null;
  const { id, kind, amount, debit_account: from, credit_account: to } = transfer;
  const what = kind === 'hold' ? `is held on ${from} for ${to}`
    : kind === 'void' ? `is free again on ${from}` : `moved from ${from} to ${to}`;
  const earlier = transfer.result === 'exists' && 'Nothing new was sent. Earlier, ';
  return html`<p>${earlier}${money(amount, ledger.scale)} ${ledger.asset} ${what}. ${link({ ledger: ledger.id, transfer: id }, 'Show')}</p>`;
}

export function Ledger() {
  const shown = useAddress();
  const [turn, setTurn] = useState(0);
  const [last, setLast] = useState(null);
  const done = (transfer = null) => {
    setLast(transfer);
    setTurn((turn) => turn + 1);
  };
  const { transfer, account, find } = shown;
  useEffect(() => setLast(null), [transfer, account]);
  const View = transfer ? Transaction : account ? Account : find ? Found : Ledgers;
  return html`<${View} key=${transfer ?? account} shown=${shown} turn=${turn} done=${done} last=${last} />
    <div role="status" class="news">${last && html`<${News} transfer=${last} />`}</div>`;
}
