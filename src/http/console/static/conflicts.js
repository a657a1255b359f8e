// The page "Conflicts": clients on all nodes spend the same money at once.

import { html, useRef, useState } from './vendor/preact.js';
import { json } from './api.js';
import { Act, Empty, decimal, money } from './parts.js';
import { simulate } from './masters.js';
import { members, urlOf, useSeen } from './watch.js';

export const LEDGER = 'conflicts';
const SCALE = 2;
/** The money in the wallet, in minor units. */
const START = 10000;
const SHOPS = 2;
/** The payments that each client tries. There is a client on every node. */
const ATTEMPTS = 8;
const PRICES = [1000, 1500, 2500, 4000];

const pick = (list) => list[Math.floor(Math.random() * list.length)];
const inAsset = (units) => decimal(units, SCALE);

async function prepare(run) {
  const post = (path, value) => json('', 'POST', path, value);
  await post('/v1/ledgers', { id: LEDGER, asset: 'USD', scale: SCALE });
  const account = (name, limited) => post('/v1/accounts', {
    id: `${run}:${name}`, ledger: LEDGER, limits: { debits_must_not_exceed_credits: limited },
  });
  await Promise.all([account('bank', false), account('wallet', true), ...Array.from({ length: SHOPS }, (_, shop) => account(`shop-${shop + 1}`, false))]);
  await post('/v1/transfers', { id: `${run}:start`, debit_account: `${run}:bank`, credit_account: `${run}:wallet`, amount: inAsset(START) });
}

/** Sends a transfer to a node, and after an unknown outcome to the others. The id makes that safe. Returns the result in a word. */
async function pay(node, transfer) {
  let isUnknown = false;
  for (const id of new Set([node, ...members().map((member) => member.id)])) {
    try {
      await json(urlOf(id), 'POST', '/v1/transfers', transfer);
      return 'paid';
    } catch (failure) {
      if (failure.isFinal) return failure.code === 'exceeds_credits' ? 'refused' : 'failed';
      isUnknown ||= failure.outcome === 'unknown';
      if (!isUnknown) return 'failed';
    }
  }
  return 'unknown';
}

/** Pays several times from one node, and notes the results. */
async function spend(run, node, began, note) {
  for (let number = 1; number <= ATTEMPTS; number += 1) {
    const payment = { node, to: `shop-${1 + Math.floor(Math.random() * SHOPS)}`, amount: pick(PRICES), at: performance.now() - began };
    const transfer = {
      id: `${run}:${node}-${number}`, debit_account: `${run}:wallet`, credit_account: `${run}:${payment.to}`, amount: inAsset(payment.amount),
    };
    note({ ...payment, result: await pay(node, transfer) });
    await new Promise((resolve) => setTimeout(resolve, Math.random() * 40));
  }
}

async function balances(run) {
  const { data } = await json('', 'GET', `/v1/accounts?${new URLSearchParams({ ledger: LEDGER, prefix: `${run}:` })}`);
  return Object.fromEntries(data.map(({ id, balance }) => [id.split(':')[1], Number(balance.balance)]));
}

/** `spent` contains the amounts of the accepted payments. */
function Totals({ id, title, balances, spent }) {
  const paid = spent.reduce((sum, amount) => sum + amount, 0);
  const shops = Object.entries(balances).filter(([name]) => name.startsWith('shop')).reduce((sum, [, value]) => sum + value, 0);
  const difference = balances.wallet + shops - START;
  const text = (value) => money(`${value}`, SCALE);
  const verdict = difference === 0 ? 'Nothing was lost or created.' : difference > 0 ? `${text(difference)} USD were created.` : `${text(-difference)} USD were lost.`;
  return html`<section class=${`level ${difference ? 'stale' : ''}`} id=${id}><h2>${title}</h2>
    <output class="value">${text(balances.wallet + shops)}</output><p>USD in the end, ${text(START)} in the beginning</p>
    <dl><dt>Wallet</dt><dd>${text(balances.wallet)}</dd><dt>Shops</dt><dd>${text(shops)}</dd>
      <dt>Accepted payments</dt><dd>${spent.length}, together ${text(paid)}</dd>
      <dt>Spent more than once</dt><dd class="twice">${text(paid - (START - balances.wallet))}</dd>
      <dt>Paid, but lost in the shops</dt><dd class="lost">${text(paid - shops)}</dd></dl>
    <p><b class="verdict">${verdict}</b></p></section>`;
}

export function Conflicts() {
  useSeen();
  const [delay, setDelay] = useState(100);
  const [state, setState] = useState({ payments: [], balances: null });
  const turn = useRef(0);
  const start = async () => {
    const run = `run-${Date.now().toString(36)}`;
    const mine = ++turn.current;
    const payments = [];
    const note = (payment) => {
      payments.push(payment);
      payments.sort((one, other) => one.at - other.at);
      if (mine === turn.current) setState({ payments: [...payments], balances: null });
    };
    await prepare(run);
    const began = performance.now();
    await Promise.all(members().map(({ id }) => spend(run, id, began, note)));
    setState({ payments, balances: await balances(run) });
  };
  const nodes = members().map(({ id }) => id);
  const { payments } = state;
  const other = simulate({ nodes, start: START, payments, delay });
  const amounts = (isPaid) => payments.filter(isPaid).map(({ amount }) => amount);
  return html`
    <p>A wallet contains ${money(`${START}`, SCALE)} USD. A client on each node pays two shops from it at the same time. The same payments then run in a
      simulation of replication between several masters: there, every node accepts writes by itself, and the last writer wins.</p>
    <div class="bar"><${Act} act=${start} main id="spend">Start<//>
      <label>Delay between the masters <select value=${delay} onChange=${(event) => setDelay(+event.target.value)}>
        ${[1, 10, 100, 1000].map((delay) => html`<option value=${delay}>${delay} ms</option>`)}</select></label></div>
    ${state.balances && html`<div class="levels">
      <${Totals} id="quorate" title="Quorate" balances=${state.balances} spent=${amounts((payment) => payment.result === 'paid')} />
      <${Totals} id="masters" title="Several masters, last writer wins (simulated)" balances=${other.balances} spent=${amounts((_, number) => other.accepted[number])} />
    </div>`}
    ${payments.length === 0 && html`<div class="card"><${Empty} title="No payments yet">Press "Start" to compare the two systems.<//></div>`}
    ${payments.length > 0 && html`<div class="scroll card"><table id="payments">
      <thead><tr><th class="number">Time</th><th>Node</th><th class="number">Amount</th><th>Quorate</th><th>Several masters</th></tr></thead>
      <tbody>${payments.map((payment, number) => html`<tr><td class="number">${Math.round(payment.at)} ms</td><td>${payment.node}</td>
        <td class="number">${money(`${payment.amount}`, SCALE)}</td><td>${payment.result}</td><td>${other.accepted[number] ? 'paid' : 'refused'}</td></tr>`)}</tbody>
    </table></div>`}`;
}
