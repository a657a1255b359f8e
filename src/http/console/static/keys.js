// The page "Keys": browse and edit the key-value store.

import { html, useEffect, useState } from './vendor/preact.js';
import { ask, json, keyPath, readWhole } from './api.js';
import { may, maySome, prefixesOf } from './identity.js';
import { Act, Action, Check, Dialog, Empty, Field, Pending, Problem, Refresh, Request, query, useData, useList } from './parts.js';
import { here } from './watch.js';

const LIMIT = 50;
/** The number of characters of a value that the list shows. */
const PREVIEW = 80;

/** The pause between two requests for changes, in milliseconds. */
const POLL_MS = 1000;
/** The number of live changes that the page shows. */
const CHANGES = 10;

const preview = (record) => record.encoding === 'utf8' ? record.value.slice(0, PREVIEW) : html`<i>not text</i>`;

/** Returns a path with those of the parameters that have a value. */
const withQuery = (path, values) => `${path}?${query(values)}`.replace(/\?$/, '');

/** Lets a long key break after its separators, and not inside a word. */
const breakable = (key) => key.split(/(?<=[/:._])/).map((part) => html`${part}<wbr />`);

const Changes = ({ id, events }) => html`<div class="scroll"><table id=${id}>
  <thead><tr><th class="number">Log index</th><th>Key</th><th>Value</th></tr></thead>
  <tbody>${events.map(({ id, event, data, time, author }) => html`<tr key=${id}>
    <td class="number">${id.split('.')[0]}</td><th scope="row">${breakable(data.key)}${time && html`<br />
      <small class="quiet"><time>${time.slice(0, 19).replace('T', ' ')} UTC</time>${author && ` by ${author}`}</small>`}</th>
    <td class="value-cell">${event === 'put' ? preview(data) : html`<i>removed</i>`}</td>
  </tr>`)}</tbody>
</table></div>`;

/**
 * Returns the newest changes of the keys with this prefix since `list` was read. Calls `changed` after each of them, unless a new list would
 * take away further pages that the user has loaded.
 */
function useChanges({ prefix, escaped }, list, isPaged, changed) {
  const [events, setEvents] = useState([]);
  useEffect(() => setEvents([]), [prefix, escaped]);
  useEffect(() => {
    let [since, timer, isCurrent] = [list?.since ?? list?.index, 0, true];
    const poll = async () => {
      const page = await json(here(), 'GET', `/v1/kv-watch?${query({ prefix, since, escaped })}`).catch((failure) => failure);
      if (!isCurrent) return;
      // After a restore, the cluster may have lost the changes that are shown.
      if (page.code === 'history_changed') setEvents([]);
      if (['history_compacted', 'history_changed'].includes(page.code) || (page.events?.length && !isPaged)) changed();
      const newest = page.events?.slice(-CHANGES).reverse() ?? [];
      if (newest.length) setEvents((old) => [...newest, ...old.filter(({ id }) => !newest.some((one) => one.id === id))].slice(0, CHANGES));
      // A busy cluster changes more than a page can show. A short response can have more behind it too, which must not be lost.
      const skipsAhead = page.has_more && newest.length === CHANGES;
      since = skipsAhead ? '' : page.since ?? since;
      timer = setTimeout(poll, page.has_more && !skipsAhead ? 0 : POLL_MS);
    };
    if (list) timer = setTimeout(poll, POLL_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [prefix, escaped, list, isPaged]);
  return events;
}

/** Shows the last changes of a key on request, because the node must read its whole journal. */
function History({ path }) {
  const [log, setLog] = useState(null);
  const load = async () => setLog(await json(here(), 'GET', path.replace('/kv/', '/kv-history/')));
  return html`<${Act} act=${load}>Show history<//>
    ${log && html`<${Changes} id="history" events=${log.events} /><p class="quiet">All changes after position ${log.since}</p>`}`;
}

/** Returns the text with this line end in all lines. */
const withLineEnd = (text, end) => text.replace(/\r\n|\r|\n/g, end);

/** Returns one character for each byte of a key, because the escaped form has several spellings of the same key. */
function bytesOf(key, escaped) {
  const bytes = String.fromCharCode(...new TextEncoder().encode(key));
  return escaped ? bytes.replace(/\\(?:x(..)|\\)/g, (_, hex) => (hex ? String.fromCharCode(parseInt(hex, 16)) : '\\')) : bytes;
}

/** Shows a value and replaces it, unless another client has changed it in the meantime. */
function Editor({ name, escaped, turn, done }) {
  const target = (values) => withQuery(keyPath(name), { escaped, ...values });
  const { data, failure } = useData(async () => {
    const { headers, text, bytes } = await readWhole(here(), target());
    // A text field forgets the line ends, so a value can be edited only if all of them are the same.
    const end = text.includes('\r\n') ? '\r\n' : '\n';
    const isText = new TextEncoder().encode(text).length === bytes.length && !text.includes('\uFFFD') && withLineEnd(text, end) === text;
    const { key, lease: id } = await json(here(), 'GET', target(), undefined, { headers: { Accept: 'application/json' } });
    if (bytesOf(key, escaped) !== bytesOf(name, escaped)) {
      throw new Error(`the node has answered with the key "${key}" instead of "${name}": a proxy changes the paths of requests`);
    }
    const lease = id && await json(here(), 'GET', `/v1/leases/${id}`).catch(() => ({ id }));
    return { lease, tag: headers.get('etag'), version: headers.get('kv-version'), text, end, isText, length: bytes.length };
  }, [turn]);
  if (!data) return html`<${Pending} of=${{ failure }} />`;
  const condition = { 'If-Match': data.tag };
  const save = async ({ value }) => {
    await ask(here(), 'PUT', target({ lease: data.lease?.id }), { headers: condition, body: withLineEnd(value, data.end) });
    done(name);
  };
  const remove = async () => {
    await ask(here(), 'DELETE', target(), { headers: condition });
    done('');
  };
  const removal = html`<${Act} act=${remove}>Delete<//>`;
  const forWriters = data.isText ? html`<${Action} label="Save" send=${save} key=${data.tag}>
      <label class="wide">Value<textarea name="value" rows="6" spellcheck=${false} defaultValue=${data.text}></textarea></label>
      ${removal}<//>` : html`<p>The value is not text with uniform line ends, so it cannot be edited here.</p>${removal}`;
  return html`<section id="editor" class="card"><h2>${breakable(name)}</h2><${Problem} failure=${failure} />
    <p class="quiet">Version ${data.version}, ${data.length} bytes${data.lease?.ttl && `, ${data.lease.left} left of a time to live of ${data.lease.ttl}`}</p>
    ${may('keys:write', name) ? forWriters : html`<p class="value-cell">${data.text}</p>`}
    <${Request} url=${here()} path=${target()} />
    <${History} path=${target()} key=${data.tag} />
  </section>`;
}

export function Keys() {
  const [prefix, setPrefix] = useState(prefixesOf('keys:read')[0]);
  const [name, setName] = useState('');
  const [escaped, setEscaped] = useState(false);
  const [hasOmitted, setHasOmitted] = useState(false);
  const load = async (cursor) => {
    const page = await json(here(), 'GET', `/v1/kv?${query({ prefix, limit: LIMIT, cursor, escaped })}`);
    setHasOmitted((had) => Boolean(page.omitted || (cursor && had)));
    return page;
  };
  const changeForm = (isEscaped) => {
    // The same text can stand for another key in the other form.
    setName('');
    setEscaped(isEscaped);
  };
  const [turn, setTurn] = useState(0);
  // The editor does not follow the changes, because a new value would replace the input of the user.
  const [seen, setSeen] = useState(0);
  const { rows, first, source, failure, more } = useList(load, [prefix, escaped, turn, seen]);
  const events = useChanges({ prefix, escaped }, first, rows !== first?.data, () => setSeen((seen) => seen + 1));
  const refresh = () => setTurn((turn) => turn + 1);
  const done = (key) => {
    setName(key);
    refresh();
  };
  const create = async ({ key, value, ttl }) => {
    await ask(here(), 'PUT', withQuery(keyPath(key), { ttl, escaped }), { headers: { 'If-None-Match': '*' }, body: withLineEnd(value, '\n') });
    done(key);
  };
  return html`<div class="title"><h1>Keys</h1><${Refresh} source=${source} refresh=${refresh} />
    <div class="actions">${maySome('keys:write') && html`<${Dialog} main title="New key" label="Create" send=${create}>
      <${Field} label="Key" name="key" required />
      <${Field} label="Time to live" name="ttl" placeholder="such as 30s; empty for none" />
      <label class="wide">Value<textarea name="value" rows="3" spellcheck=${false}></textarea></label>
    <//>`}</div></div>
    <section class="card"><div class="bar">
      <${Field} label="Keys that begin with" value=${prefix} onInput=${(event) => setPrefix(event.target.value)} />
      <${Check} label=${'Escaped keys: \\xff is a byte, \\\\ a backslash'} set=${changeForm} /></div>
    ${hasOmitted && !escaped && html`<p id="omitted">Keys that are not text are left out. "Escaped keys" shows them.</p>`}
    <${Pending} of=${{ source, failure }} />
    ${failure?.code === 'forbidden' && html`<p>The token permits keys that begin with ${prefixesOf('keys:read').join(' or ')}</p>`}
    <div class="scroll"><table id="keys" class="flow">
      <thead><tr><th>Key</th><th>Value</th><th class="number">Version</th><th>Expires</th></tr></thead>
      <tbody>${rows?.map((row) => html`<tr key=${row.key} class=${row.key === name ? 'chosen' : ''}>
        <th scope="row"><button type="button" class="link" aria-expanded=${row.key === name} onClick=${() => setName(row.key)}>${breakable(row.key)}</button></th>
        <td class="value-cell">${preview(row)}</td>
        <td class="number" data-label="version ">${row.version}</td><td data-label="expires ">${row.lease && 'with its lease'}</td>
      </tr>`)}</tbody>
    </table></div>
    ${rows?.length === 0 && !hasOmitted && html`<${Empty} title=${prefix ? 'No key matches' : 'No keys yet'}>
      ${maySome('keys:write') && 'Create one with "New key".'}<//>`}${more}</section>
    ${name && html`<${Editor} name=${name} escaped=${escaped} turn=${turn} done=${done} key=${name} />`}
    ${events.length > 0 && html`<section class="card"><h2>Live changes</h2><${Changes} id="changes" events=${events} /></section>`}`;
}
