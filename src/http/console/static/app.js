// The frame of the console: it shows one page, and the node that supplies the data.

import { html, render, useEffect, useState } from './vendor/preact.js';
import { token } from './api.js';
import { KEY, areRunning, found, stop, useClients } from './clients.js';
import { discardDrafts, useUnsaved } from './editor.js';
import { Dialogs } from './form.js';
import { identity, may, maySome, prefixesOf } from './identity.js';
import { Pending, Progress, Unconfirmed } from './loader.js';
import { Action, Field, Header, Loading, Tabs, duration } from './parts.js';
import { OLD_MS, reachable, restart, seen, select, sourceOf, start, useSeen } from './watch.js';
import { Outcomes, forgetLastTransfer, settle } from './writes.js';
import { Conflicts } from './conflicts.js';
import * as faults from './faults.js';
import { Keys } from './keys.js';
import { Banner, Laboratory } from './laboratory.js';
import { Ledger } from './ledger/page.js';
import { Overview } from './overview.js';
import { Playground } from './playground.js';

const PAGES = [
  { href: '#ledger', label: 'Ledger', Page: Ledger, isPermitted: () => maySome('ledger:read') },
  { href: '#keys', label: 'Keys', Page: Keys, isPermitted: () => maySome('keys:read') },
  { href: '#overview', label: 'Cluster', Page: Overview, isPermitted: () => true },
];

/** The pages that share the entry "Laboratory". Faults exist only in `quorate dev`. */
const EXPERIMENTS = [
  { href: '#laboratory', label: 'Experiments', Page: Laboratory, needsFaults: true, isPermitted: () => may('admin') },
  { href: '#playground', label: 'Playground', Page: Playground, isPermitted: () => may('keys:write', KEY) },
  { href: '#conflicts', label: 'Conflicts', Page: Conflicts, needsFaults: true, isPermitted: () => may('admin') },
];

const chosen = () => location.hash.split('?')[0];

/** Renders the calling component several times a second, because ages grow without new data. */
function useClock() {
  const [, render] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => render((count) => count + 1), 500);
    return () => clearInterval(timer);
  }, []);
}

const OtherNodes = () => reachable().filter(({ id }) => id !== seen.node).map(({ id }) => html`
  <button type="button" onClick=${() => select(id)}>Ask node ${id}</button>`);

function Source() {
  useSeen();
  useClock();
  const age = Date.now() - seen.at;
  const isOfOther = seen.answered !== seen.node;
  const isOld = age > OLD_MS || (isOfOther && seen.failure !== null);
  document.querySelector('main')?.classList.toggle('old', isOld);
  const answering = seen.hasMajority ? 'live' : `Node ${seen.cluster.node} reaches no majority.`;
  const isTroubled = isOld || !seen.hasMajority;
  const state = !isOld && !isOfOther ? answering : !seen.failure ? `Waiting for node ${seen.node}.`
    : seen.failure.status ? `Node ${seen.node} refuses requests: ${seen.failure.message}.` : `Node ${seen.node} does not answer.`;
  return html`<div class=${`source ${isTroubled ? 'bad' : ''}`} id="source">
    <label><span class="extra">Data from </span><select id="node" aria-label="Data from" value=${seen.node} onChange=${(event) => select(+event.target.value)}>
      ${reachable().map(({ id }) => html`
        <option value=${id}>${sourceOf(id)}${!seen.isBalanced && id === seen.cluster.leader?.id ? ' (leader)' : ''}</option>`)}
    </select></label>
    <span role="status">${state}</span>
    ${isOld && html` <span>The data of node ${seen.cluster.node} is ${duration(age)} old.</span>`}
    ${isTroubled && html`<${OtherNodes} />`}
  </div>`;
}

/** Shows on every page that the clients of the playground run. */
function Running() {
  useClients();
  const last = found.acknowledged.at(-1)?.value;
  return areRunning() && html`<aside class="banner" id="running"><div>The clients of the <a href="#playground">playground</a> run.
    ${last ? html` Last acknowledged write: <b>${last}</b>. Longest time between two: <b>${duration(found.gap)}</b>.` : ' No write was acknowledged yet.'}</div>
    <button type="button" onClick=${stop}>Stop</button></aside>`;
}

function Token() {
  const save = ({ text }) => {
    token.set(text);
    return restart();
  };
  return html`<main class="card login"><h1>Sign in</h1><p>Enter your token. An administrator creates it with
    ${' '}<code>quorate token create</code>. The browser keeps it until you sign out or close this tab.</p>
    <${Action} class="bar" label="Continue" send=${save}><${Field} label="Token" name="text" type="password" required /><//>
    ${token.get() && seen.failure && html`<${Pending} of=${{ failure: seen.failure }} />
      <div class="actions"><button type="button" onClick=${forget}>Forget this token</button>
        ${seen.failure.isTransient && html`<${OtherNodes} />`}</div>`}</main>`;
}

/** Removes the token, so that the page asks for another one. This needs no node. */
function forget() {
  stop();
  forgetLastTransfer();
  token.set('');
  restart();
}

function SignOut() {
  const names = useUnsaved().map(({ name }) => name);
  const signOut = () => {
    discardDrafts();
    forget();
  };
  return html`${names.length > 0 && html`<p class="notice">Signing out discards your unsaved text of ${names.join(', ')}.</p>`}
    <button type="button" onClick=${signOut}>Sign out</button>`;
}

/** Shows who is signed in, and on request what they may do. A proxy can have added the token, which the page then cannot remove. */
function User() {
  const { name, expires_at: expiry, permissions = [] } = identity;
  const scopes = may('admin') ? ['admin'] : [...new Set(permissions.map(({ scope }) => scope))];
  return Boolean(name || token.get()) && html`<details class="user" id="user">
    <summary><span class="extra">Signed in${name && ' as '}</span><b>${name}</b></summary><div class="card">
      ${name && html`<p>Changes are recorded with the author <b>${name}</b>.</p>
        <ul>${scopes.map((scope) => html`<li><code>${scope}</code>${!may(scope) && html`
          ${' '}for <code>${prefixesOf(scope).join(' ')}</code>`}</li>`)}</ul>
        <p class="quiet">${expiry ? `The token expires on ${expiry.slice(0, 16).replace('T', ' at ')} UTC.` : 'The token does not expire.'}</p>`}
      ${token.get() && html`<${SignOut} />`}</div></details>`;
}

function App() {
  useSeen();
  const [page, setPage] = useState(chosen());
  useEffect(() => {
    const show = () => {
      setPage(chosen());
      scrollTo(0, 0);
    };
    addEventListener('hashchange', show);
    return () => removeEventListener('hashchange', show);
  }, []);
  if (seen.asksForToken) return html`<${Token} />`;
  if (!seen.cluster) return html`<main><${Pending} of=${{ failure: seen.failure }} /></main>`;
  const hasFaults = 'laboratory' in document.documentElement.dataset;
  const pages = PAGES.filter(({ isPermitted }) => isPermitted());
  const experiments = EXPERIMENTS.filter(({ needsFaults, isPermitted }) => (hasFaults || !needsFaults) && isPermitted());
  const current = [...pages, ...experiments].find(({ href }) => href === page) ?? pages[0];
  const marked = (entries) => entries.map((entry) => ({ ...entry, isCurrent: entry === current }));
  const isExperiment = experiments.includes(current);
  const menu = [
    ...marked(pages),
    ...experiments.slice(0, 1).map(({ href }) => ({ href, label: 'Laboratory', isCurrent: isExperiment })),
    { href: 'docs', label: 'API' },
  ];
  const Page = current.needsFaults && !faults.laboratory.faults ? Loading : current.Page;
  document.title = `${current.label} – Quorate`;
  return html`<${Header} home=${pages[0].href} menu=${menu}><${Source} /><${User} /><${Progress} /><//>
    <${Banner} />${Page !== Playground && html`<${Running} />`}
    <main><${Outcomes} /><${Unconfirmed} />
      ${isExperiment && html`<h1>Laboratory</h1><${Tabs} label="Parts of the laboratory" tabs=${marked(experiments)} />`}
      <${Page} key=${current.href} /><${Dialogs} /></main>
    <footer><a href="console/vendor/licenses.txt">Licenses</a></footer>`;
}

document.body.replaceChildren();
render(html`<${App} />`, document.body);
start(faults.look);
settle();
