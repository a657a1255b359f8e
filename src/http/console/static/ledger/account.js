// An account with its statement and its open holds.

import { html } from '../vendor/preact.js';
import { may } from '../identity.js';
import { Pending, Refresh, get, reload, useData } from '../loader.js';
import { Empty, Loading, Tabs, address } from '../parts.js';
import { Export, Marks, Metadata, Tile, Trail, byDate, dayAfter, obstacleOf } from './elements.js';
import { AddLimit, CloseAccount, CreditLimit, EditMetadata, Freeze, NewTransfer } from './forms.js';
import { History } from './history.js';
import { PaymentList } from './payments.js';
import { accountPath, getPayments, ledgerOfAccount, optional, refresh } from './requests.js';
import { Statement, periodOf } from './statement.js';

/** How often the page reads an account whose state the node forgets before it has listed the holds. */
const ATTEMPTS = 3;

const isForgotten = (failure) => failure.code === 'state_forgotten';

/** Returns an account and the first page of its holds in the same state, so that they add up to its pending sums. */
async function getWithHolds(path, attempts = ATTEMPTS) {
  const account = await get(path);
  const filter = { account: account.id, status: 'held', at_index: account.index };
  try {
    return { account, holds: { filter, first: await getPayments(filter) } };
  } catch (failure) {
    if (isForgotten(failure) && attempts > 1) return getWithHolds(path, attempts - 1);
    throw failure;
  }
}

/** Returns an account at the end of the day `until`. If it has no balance then, returns it as it is now, so that the day can be corrected. */
async function getUntil(path, until) {
  const past = until && await optional(get(path, byDate({ at: dayAfter(until) })));
  return past ? { account: past, until } : { account: await get(path), refusedDay: until };
}

function Holds({ filter, first }) {
  const next = (values) => getPayments(values).catch((failure) => {
    if (!isForgotten(failure)) throw failure;
    // The account and the list begin again together.
    reload();
    return { data: [], next_cursor: values.cursor };
  });
  const load = async (values) => (values.cursor ? next(values) : first);
  return html`<${PaymentList} filter=${filter} load=${load} inputs=${[first]}>
      <${Empty} title="No money is held">
        ${may('ledger:write', filter.account) && 'To reserve money, choose "Only hold the money" in a new transfer.'}<//><//>`;
}

function Funds({ account, ledger, until, hasPeriod }) {
  const present = hasPeriod ? 'Balance now' : 'Balance';
  const tile = (label, units) => units != null && html`<${Tile} label=${label} units=${units} ledger=${ledger} />`;
  const obstacle = obstacleOf(account);
  const spendable = obstacle && account.spendable != null
    ? html`<div class="tile"><span>Can spend</span><b>Nothing</b>while it is ${obstacle}</div>`
    : tile('Can spend', account.spendable);
  return html`<div class="tiles" id="funds">
    ${tile(until ? `Balance at the end of ${until}` : present, account.balance.balance)}
    ${tile('Available', account.available)}
    ${account.debits_pending !== '0' && tile('Held', account.debits_pending)}
    ${account.credits_pending !== '0' && tile('Held for this account', account.credits_pending)}
    ${!until && tile('Credit limit', account.credit_limit)}${spendable}</div>`;
}

export function Account({ shown }) {
  const id = shown.account;
  const path = accountPath(id);
  const showsHolds = shown.tab === 'holds';
  const showsHistory = shown.tab === 'history';
  const showsStatement = !showsHolds && !showsHistory;
  // Only a statement has a period.
  const until = showsStatement ? shown.until : undefined;
  const state = useData(() => (showsHolds ? getWithHolds(path) : getUntil(path, until)), [showsHolds, until]);
  const holds = state.data?.holds;
  const account = state.data?.account;
  const ledger = account && ledgerOfAccount(account);
  const tab = (name, label) => ({ label, href: address('ledger', { ...shown, tab: name }), isCurrent: shown.tab === name });
  const mayWrite = may('ledger:write', id);
  return html`<${Trail} ledger=${ledger?.id ?? shown.ledger} text="Account" />
    <div class="title"><h1>${id}${account && html`<${Marks} account=${account} />`}</h1>
      <${Refresh} source=${state.source} refresh=${refresh} />
      ${account && html`<div class="actions">
        ${mayWrite && !account.closed && html`<${NewTransfer} ledger=${ledger} from=${id} />`}
        ${!state.data.until && html`<${AddLimit} ...${{ account, ledger }} /><${CreditLimit} ...${{ account, ledger }} />
          <${Freeze} account=${account} />`}
        <${CloseAccount} account=${account} /></div>`}</div>
    <${Pending} of=${state} />
    ${state.data?.refusedDay && html`<p class="notice">This account has no balance at the end of ${state.data.refusedDay}.
      ${' '}It was created on ${account.created_at.slice(0, 10)}.</p>`}
    ${account?.closed && html`<p class="notice">This account is closed.${mayWrite && ' Reopen it to move money.'}</p>`}
    ${account && html`<div class="pairs"><${Metadata} pairs=${account.metadata} />
        ${mayWrite && html`<${EditMetadata} targets=${[{ id, path, pairs: account.metadata ?? {} }]} />`}</div>
      <${Funds} ...${state.data} ledger=${ledger} hasPeriod=${Boolean(shown.until)} />
      <${Tabs} label="Parts of the account" tabs=${[tab(undefined, 'Statement'), tab('holds', 'Open holds'), tab('history', 'History')]}>
        ${showsStatement && html`<${Export} name=${id} path=${`${path}/statement`} values=${periodOf(shown)} />`}<//>
      <section class="card">
        ${showsHolds && (holds ? html`<${Holds} ...${holds} />` : !state.failure && html`<${Loading} />`)}
        ${showsHistory && html`<${History} path=${path} />`}
        ${showsStatement && html`<${Statement} ...${{ account, ledger, shown }} />`}
      </section>`}`;
}
