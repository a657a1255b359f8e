// The page "Keys": browse and edit the key-value store.

import { html, useEffect, useRef, useState } from './vendor/preact.js';
import { json } from './api.js';
import { Changes, Editor, breakable, pathOf, preview, useUnsaved, withLineEnd } from './editor.js';
import { Dialog } from './form.js';
import { maySome, prefixesOf } from './identity.js';
import { Pending, Refresh, get, reload, useList } from './loader.js';
import { Check, Empty, Field, address, query, rewrite, useAddress } from './parts.js';
import { here } from './watch.js';

const LIMIT = 50;

/** The pause between two requests for changes, in milliseconds. */
const POLL_MS = 1000;
/** The number of live changes that the page shows. */
const CHANGES = 10;

/**
 * Returns the newest changes of the keys with this prefix since the first `list` of them was read, and why the last request for them has
 * failed. Calls `changed` after each of them.
 */
function useChanges({ prefix, escaped }, list, changed) {
  const [state, setState] = useState({ events: [], failure: null });
  const latest = useRef(null);
  latest.current = { list, changed };
  // A later list does not move the position, because the changes before it would be left out.
  useEffect(() => {
    let [since, timer, isCurrent] = [list?.since ?? list?.index, 0, true];
    const poll = async () => {
      const { page, failure } = await json(here(), 'GET', `/v1/kv-watch?${query({ prefix, since, escaped })}`)
        .then((page) => ({ page }), (failure) => ({ failure }));
      if (!isCurrent) return;
      const hasGap = ['history_compacted', 'history_changed'].includes(failure?.code);
      const newest = page?.events.slice(-CHANGES).reverse() ?? [];
      // After a restore, the cluster may have lost the changes that are shown.
      const older = (events) => events.filter(({ id }) => failure?.code !== 'history_changed' && !newest.some((one) => one.id === id));
      setState(({ events }) => ({ events: [...newest, ...older(events)].slice(0, CHANGES), failure: hasGap ? null : failure }));
      if (hasGap) reload();
      else if (newest.length) latest.current.changed();
      // A busy cluster changes more than a page can show. A short response can have more behind it too, which must not be lost.
      const skipsAhead = page?.has_more && newest.length === CHANGES;
      if (hasGap) since = latest.current.list?.since ?? latest.current.list?.index;
      else if (page) since = skipsAhead ? '' : page.since;
      timer = setTimeout(poll, page?.has_more && !skipsAhead ? 0 : POLL_MS);
    };
    setState({ events: [], failure: null });
    if (list) timer = setTimeout(poll, POLL_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [prefix, escaped, Boolean(list)]);
  return state;
}

const open = (key, escaped) => rewrite(address('keys', { key, escaped }));

function NewKey({ escaped }) {
  const plan = ({ key, value, ttl }) => ({
    text: `the new key ${key}`,
    request: { method: 'PUT', path: pathOf(key, { ttl, escaped }), headers: { 'If-None-Match': '*' }, body: withLineEnd(value, '\n') },
    refusals: { precondition_failed: `The key ${key} exists already. Choose another name, or open that key in the list to change it.` },
    after: ({ isShown }) => isShown && open(key, escaped),
  });
  return maySome('keys:write') && html`<${Dialog} main title="New key" label="Create" plan=${plan}>
    <${Field} label="Key" name="key" required />
    <${Field} label="Time to live" name="ttl" placeholder="such as 30s; empty for none" />
    <label class="wide">Value<textarea name="value" rows="3" spellcheck=${false}></textarea></label><//>`;
}

/** Leads back to the edited texts that the editor does not show. */
function Unsaved({ name, escaped }) {
  const others = useUnsaved().filter((draft) => draft.name !== name || draft.escaped !== escaped);
  return html`<div>${others.length > 0 && html`<p class="notice" id="unsaved">Your text is kept, but not saved yet:${others.map((draft) => html`
    ${' '}<button type="button" class="link" onClick=${() => open(draft.name, draft.escaped)}>${draft.name}</button>`)}</p>`}</div>`;
}

export function Keys() {
  const shown = useAddress();
  const [name, escaped] = [shown.key, Boolean(shown.escaped)];
  const [prefix, setPrefix] = useState(prefixesOf('keys:read')[0]);
  const [hasOmitted, setHasOmitted] = useState(false);
  const load = async (cursor) => {
    const page = await get('/v1/kv', { prefix, limit: LIMIT, cursor, escaped });
    setHasOmitted((had) => Boolean(page.omitted || (cursor && had)));
    return page;
  };
  const [changes, setChanges] = useState(0);
  const list = useList(load, [prefix, escaped, changes]);
  const { rows, first, failure, more } = list;
  // A new list would take away the further pages that the user has loaded.
  const live = useChanges({ prefix, escaped }, first, () => rows === first?.data && setChanges((count) => count + 1));
  // The same text can stand for another key in the other form.
  const changeForm = (event) => open('', event.target.checked);
  return html`<div class="title"><h1>Keys</h1><${Refresh} source=${list.source} />
      <div class="actions"><${NewKey} escaped=${escaped} /></div></div>
    <div class="panels halves"><section class="card"><div class="bar">
        <${Field} label="Keys that begin with" value=${prefix} onInput=${(event) => setPrefix(event.target.value)} />
        <${Check} label=${'Escaped keys: \\xff is a byte, \\\\ a backslash'} checked=${escaped} onChange=${changeForm} /></div>
      ${hasOmitted && !escaped && html`<p id="omitted">Keys that are not text are left out. "Escaped keys" shows them.</p>`}
      <${Pending} of=${list} />
      ${failure?.code === 'forbidden' && html`<p>The token permits keys that begin with ${prefixesOf('keys:read').join(' or ')}</p>`}
      <div class="scroll"><table id="keys" class="flow">
        <thead><tr><th>Key</th><th>Value</th><th class="number">Version</th><th>Expires</th></tr></thead>
        <tbody>${rows?.map((row) => html`<tr key=${row.key} class=${row.key === name ? 'chosen' : ''}>
          <th scope="row"><button type="button" class="link" aria-expanded=${row.key === name}
            onClick=${() => open(row.key, escaped)}>${breakable(row.key)}</button></th>
          <td class="value-cell">${preview(row)}</td>
          <td class="number" data-label="version ">${row.version}</td><td data-label="expires ">${row.lease && 'with its lease'}</td>
        </tr>`)}</tbody>
      </table></div>
      ${rows?.length === 0 && !hasOmitted && html`<${Empty} title=${prefix ? 'No key matches' : 'No keys yet'}>
        ${maySome('keys:write') && 'Create one with "New key".'}<//>`}${more}</section>
    <div class="beside"><${Unsaved} name=${name} escaped=${escaped} />
      <div>${name && html`<${Editor} key=${`${escaped} ${name}`} name=${name} escaped=${escaped} close=${() => open('', escaped)} />`}</div>
      <section class="card"><h2>Live changes</h2><${Changes} id="changes" events=${live.events} />
        ${live.failure ? html`<p class="quiet" id="interrupted">Changes can be missing, here and in the list: ${live.failure.message}</p>`
          : !live.events.length && html`<p class="quiet">None since this list was opened.</p>`}</section></div></div>`;
}
