// The editor of a key. The tab keeps an edited text until it is saved or discarded, also while it shows another key or page.

import { html, useEffect, useRef, useState } from './vendor/preact.js';
import { json, keyPath, readWhole } from './api.js';
import { Dialog, Form } from './form.js';
import { may } from './identity.js';
import { Pending, useData } from './loader.js';
import { Act, Request, query } from './parts.js';
import { signal } from './signal.js';
import { here, seen } from './watch.js';
import { owner } from './writes.js';

const DRAFTS = 'quorate-drafts';
/** The number of characters of a value that a list shows. */
const PREVIEW = 80;
const DELETED = '(deleted)';

const [draftsChanged, useDraftChanges] = signal();
/** Each draft has its `owner`, the `name` of its key and whether that is `escaped`, the `text`, and the record with which it `began`. */
let drafts = JSON.parse(sessionStorage.getItem(DRAFTS)) ?? [];

function setDrafts(all) {
  drafts = all;
  draftsChanged();
  try {
    sessionStorage.setItem(DRAFTS, JSON.stringify(all));
  } catch {
    // The texts are too long for the browser's storage, so they last only until a reload, which asks first.
    sessionStorage.removeItem(DRAFTS);
  }
}

const unsaved = () => drafts.filter((draft) => draft.owner === owner() && !draft.isSaved);

export function useUnsaved() {
  useDraftChanges();
  return unsaved();
}

/** The user can have typed on while the outcome was unknown, so only the text that was sent counts as saved. */
const markSaved = (name, text) =>
  setDrafts(drafts.map((draft) => (draft.name === name && draft.text === text ? { ...draft, isSaved: true } : draft)));

export const discardDrafts = () => setDrafts([]);

// A page cannot tell a reload from the end of its tab.
addEventListener('beforeunload', (event) => seen.cluster && unsaved().length > 0 && event.preventDefault());

/** Returns the draft of a key, and a function that replaces it or, with null, removes it. */
function useDraft(name, escaped) {
  useDraftChanges();
  const isOwn = (draft) => draft.owner === owner() && draft.name === name && draft.escaped === escaped;
  const set = (draft) => setDrafts([...drafts.filter((other) => !isOwn(other)), ...(draft ? [{ ...draft, owner: owner(), name, escaped }] : [])]);
  return [drafts.find(isOwn), set];
}

export const preview = (record) => (record.encoding === 'utf8' ? record.value.slice(0, PREVIEW) : html`<i>not text</i>`);

/** Returns the path of a key with those of the parameters that have a value. */
export const pathOf = (name, values) => `${keyPath(name)}?${query(values)}`.replace(/\?$/, '');

/** Lets a long key break after its separators, and not inside a word. */
export const breakable = (key) => key.split(/(?<=[/:._])/).map((part) => html`${part}<wbr />`);

/** Returns the text with this line end in all lines. */
export const withLineEnd = (text, end) => text.replace(/\r\n|\r|\n/g, end);

export const Changes = ({ id, events }) => html`<div class="scroll"><table id=${id}>
  <thead><tr><th class="number">Log index</th><th>Key</th><th>Value</th></tr></thead>
  <tbody>${events.map(({ id, event, data, time, author }) => html`<tr key=${id}>
    <td class="number">${id.split('.')[0]}</td><th scope="row">${breakable(data.key)}${time && html`<br />
      <small class="quiet"><time>${time.slice(0, 19).replace('T', ' ')} UTC</time>${author && ` by ${author}`}</small>`}</th>
    <td class="value-cell">${event === 'put' ? preview(data) : html`<i>removed</i>`}</td>
  </tr>`)}</tbody>
</table></div>`;

/** Shows the last changes of a key on request, because the node must read its whole journal. */
function History({ path }) {
  const [log, setLog] = useState(null);
  const load = async () => setLog(await json(here(), 'GET', path.replace('/kv/', '/kv-history/')));
  return html`<${Act} act=${load}>Show history<//>
    ${log && html`<${Changes} id="history" events=${log.events} /><p class="quiet">All changes after position ${log.since}</p>`}`;
}

/** Returns one character for each byte of a key, because the escaped form has several spellings of the same key. */
function bytesOf(key, escaped) {
  const bytes = String.fromCharCode(...new TextEncoder().encode(key));
  return escaped ? bytes.replace(/\\(?:x(..)|\\)/g, (_, hex) => (hex ? String.fromCharCode(parseInt(hex, 16)) : '\\')) : bytes;
}

/** Returns the record of a key. Its `text` has the line ends of a text field. A key that does not exist has no `tag`. */
async function readKey(name, escaped) {
  const path = pathOf(name, { escaped });
  const { headers, text, bytes, isMissing } = await readWhole(here(), path, { mayMiss: true });
  if (isMissing) return { end: '\n' };
  // A text field forgets the line ends, so a value can be edited only if all of them are the same.
  const end = text.includes('\r\n') ? '\r\n' : '\n';
  const isText = new TextEncoder().encode(text).length === bytes.length && !text.includes('\uFFFD') && withLineEnd(text, end) === text;
  const { key, lease: id } = await json(here(), 'GET', path, undefined, { headers: { Accept: 'application/json' } });
  if (bytesOf(key, escaped) !== bytesOf(name, escaped)) {
    throw new Error(`the node has answered with the key "${key}" instead of "${name}": a proxy changes the paths of requests`);
  }
  const lease = id && await json(here(), 'GET', `/v1/leases/${id}`).catch(() => ({ id }));
  const version = headers.get('kv-version');
  return { lease, tag: headers.get('etag'), version, text: withLineEnd(text, '\n'), end, isText, length: bytes.length };
}

function factsOf({ tag, isText, text, length, version }) {
  if (!tag) return { Value: DELETED };
  return { Value: isText ? text : `(version ${version}, ${length} bytes that are not text)` };
}

/** Returns the headers with which a write is refused unless the key still has this record. */
const conditionOf = ({ tag }) => (tag ? { 'If-Match': tag } : { 'If-None-Match': '*' });

const refusals = { precondition_failed: 'Someone else has just written this key, so your change was refused.' };

const stateOf = ({ tag, version, length, lease }) => (tag
  ? `Version ${version}, ${length} bytes${lease?.ttl ? `, ${lease.left} left of a time to live of ${lease.ttl}` : ''}`
  : 'This key does not exist.');

function Content({ name, escaped, record, close }) {
  const [draft, setDraft] = useDraft(name, escaped);
  // A saved text stays until the new record has arrived.
  useEffect(() => {
    if (draft && (draft.isSaved || draft.text === record.text)) setDraft(null);
  }, [record]);
  const edit = ({ target: { value: text } }) => setDraft(text === record.text ? null : { text, began: draft?.began ?? record });
  const save = ({ value }, present) => ({
    text: `the new value of the key ${name}`,
    request: {
      method: 'PUT',
      path: pathOf(name, { escaped, lease: present.lease?.id }),
      headers: conditionOf(present),
      body: withLineEnd(value, present.end),
    },
    sets: { Value: withLineEnd(value, '\n') },
    effects: [],
    refusals,
    after: () => markSaved(name, value),
  });
  const remove = (_, present) => ({
    text: `the deletion of the key ${name}`,
    request: { method: 'DELETE', path: pathOf(name, { escaped }), headers: conditionOf(present) },
    sets: { Value: DELETED },
    effects: [html`The key <b>${name}</b> is deleted with its value${draft && ', and with your unsaved text'}.`],
    refusals,
    after: ({ isShown }) => {
      if (!isShown) return;
      setDraft(null);
      close();
    },
  });
  if (!may('keys:write', name)) return html`<p class="value-cell">${record.text}</p>`;
  const common = { subject: record, reread: () => readKey(name, escaped), facts: factsOf };
  return html`${(draft || record.isText) && html`
      <${Form} label="Save" ...${common} began=${draft?.began} plan=${save} isLocked=${draft?.isSaved}>
        <label class="wide">Value<textarea name="value" rows="6" spellcheck=${false} value=${draft?.text ?? record.text}
          onInput=${edit}></textarea></label><//>`}
    ${record.tag && !record.isText && html`<p>The value is not text with uniform line ends, so it cannot be edited here.</p>`}
    <div class="actions">
      ${draft && !draft.isSaved && html`<button type="button" onClick=${() => setDraft(null)}>Discard my text</button>`}
      ${record.tag && html`<${Dialog} title="Delete" ...${common} plan=${remove} />`}</div>`;
}

/** Shows a value and replaces it. It does not follow the live changes, so that a value stays as it is while the user reads it. */
export function Editor({ name, escaped, close }) {
  const state = useData(() => readKey(name, escaped));
  const record = state.data;
  const heading = useRef(null);
  // On a narrow screen, the editor is far from its row.
  useEffect(() => heading.current?.focus(), [Boolean(record)]);
  if (!record) return html`<${Pending} of=${state} />`;
  const path = pathOf(name, { escaped });
  return html`<section id="editor" class="card"><h2 ref=${heading} tabindex="-1">${breakable(name)}</h2><${Pending} of=${state} />
    <p class="quiet">${stateOf(record)}</p>
    <${Content} ...${{ name, escaped, record, close }} />
    <${Request} url=${here()} path=${path} />
    <${History} path=${path} key=${record.tag} />
  </section>`;
}
