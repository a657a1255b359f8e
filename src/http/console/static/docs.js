// The description of the API, from /openapi.json.

import { html, render, useState } from './vendor/preact.js';
import { curl, json } from './api.js';
import { Command, Empty, Header, Problem } from './parts.js';

const METHODS = ['get', 'put', 'post', 'patch', 'delete'];

/** The headings of the tags, in the order of the page. Other tags follow. */
const TOPICS = {
  transfers: 'Transfers', accounts: 'Accounts', ledgers: 'Ledgers', kv: 'Keys', idempotency: 'Idempotency keys',
  tokens: 'Tokens', cluster: 'Cluster', node: 'Node', faults: 'Faults',
};

/** Pages for browsers, which no program requests. */
const PAGES = ['/', '/console', '/console/{file}', '/docs'];

const MENU = [
  { label: 'Console', href: 'console' },
  { label: 'API', href: 'docs', isCurrent: true },
  { label: 'Errors', href: 'errors' },
  { label: 'openapi.json', href: 'openapi.json' },
];

const FIRST_REQUEST = {
  headers: { 'Content-Type': 'application/json' },
  body: '{"id": "order-1", "debit_account": "alice", "credit_account": "shop", "amount": "12.50"}',
};

let api;

/** Returns the object that a reference names, or the object itself. */
const found = (object) => (object?.$ref ? found(object.$ref.slice(2).split('/').reduce((part, name) => part[name], api)) : object);

/** Returns a short name for a schema. */
function typeOf(schema) {
  if (schema?.$ref) return typeOf(found(schema));
  const { type, items, oneOf, allOf, format } = schema ?? {};
  const values = schema?.enum ?? schema?.['x-extensible-enum'];
  if (values) return values.map((value) => JSON.stringify(value)).join(' | ');
  if (items) return `list of ${typeOf(items)}`;
  if (oneOf) return oneOf.map(typeOf).join(' or ');
  if (allOf) return 'object';
  return [[type ?? 'any'].flat().join(' or '), format && `(${format})`].filter(Boolean).join(' ');
}

/** Returns the properties of a schema as rows: name, schema, whether it is required. */
function properties(schema) {
  const { properties: own = {}, required = [], allOf = [] } = found(schema) ?? {};
  const rows = Object.entries(own).map(([name, schema]) => [name, schema, required.includes(name)]);
  return [...allOf.flatMap(properties), ...rows];
}

/** Shows a description. The text between backticks is code. */
const prose = (text) => text?.split('`').map((part, place) => (place % 2 ? html`<code>${part}</code>` : part));

function Schema({ schema, depth = 0 }) {
  const inner = found(schema)?.items ?? schema;
  const rows = properties(inner);
  if (!rows.length) return html`<p><code>${typeOf(schema)}</code> ${prose(found(schema)?.description)}</p>`;
  return html`<table><tbody>${rows.map(([name, schema, isRequired]) => {
    const whole = found(schema);
    const hasMore = depth < 3 && properties(whole?.items ?? whole).length > 0;
    return html`<tr><th scope="row"><code>${name}</code>${isRequired && html` <small>required</small>`}</th><td>
      <code>${typeOf(schema)}</code> ${prose(schema.description ?? whole?.description)}${hasMore && html`<${Schema} schema=${schema} depth=${depth + 1} />`}
    </td></tr>`;
  })}</tbody></table>`;
}

function Parameters({ rows }) {
  return rows.length > 0 && html`<h4>Parameters</h4><table><tbody>${rows.map(found).map((row) => html`<tr>
    <th scope="row"><code>${row.name}</code> <small>${row.in}${row.required ? ', required' : ''}</small></th>
    <td><code>${typeOf(row.schema)}</code> ${prose(row.description)}</td></tr>`)}</tbody></table>`;
}

function Content({ content = {} }) {
  return Object.entries(content).map(([media, { schema }]) => html`<p><small>${media}</small></p><${Schema} schema=${schema} />`);
}

/** Returns an example request, with the examples of the description where they exist. */
function example(method, path, operation) {
  const value = (row) => row.example ?? row.schema?.example ?? found(row.schema)?.examples?.[0];
  const rows = (operation.parameters ?? []).map(found);
  const filled = path.replace(/{(\w+)}/g, (all, name) => value(rows.find((row) => row.name === name) ?? {}) ?? all);
  const [media, body] = Object.entries(found(operation.requestBody)?.content ?? {})[0] ?? [];
  const shown = body && (body.example ?? Object.values(body.examples ?? {})[0]?.value ?? found(body.schema)?.example);
  return curl('', method.toUpperCase(), filled, {
    headers: media ? { 'Content-Type': media } : {},
    body: shown === undefined ? undefined : typeof shown === 'string' ? shown : JSON.stringify(shown),
  });
}

function Operation({ method, path, operation }) {
  const [isOpen, setOpen] = useState(location.hash.slice(1) === operation.operationId);
  return html`<details id=${operation.operationId} open=${isOpen} onToggle=${(event) => setOpen(event.target.open)}>
    <summary><b class=${`method ${method}`}>${method.toUpperCase()}</b> <code>${path}</code> <span class="quiet">${operation.summary}</span></summary>
    ${isOpen && html`<div class="operation"><p>${prose(operation.description)}</p>
      <${Command} text=${example(method, path, operation)} />
      <${Parameters} rows=${operation.parameters ?? []} />
      ${operation.requestBody && html`<h4>Body</h4><${Content} content=${found(operation.requestBody).content} />`}
      <h4>Answers</h4>${Object.entries(operation.responses).map(([status, answer]) => html`<details>
        <summary><code>${status}</code> ${prose(found(answer).description)}</summary><${Content} content=${found(answer).content} />
      </details>`)}</div>`}
  </details>`;
}

function Docs() {
  const [text, setText] = useState('');
  const all = Object.entries(api.paths).filter(([path]) => !PAGES.includes(path)).flatMap(([path, item]) => METHODS.filter((method) => item[method])
    .map((method) => ({ method, path, operation: item[method] })));
  const words = text.toLowerCase().split(' ');
  const shown = all.filter(({ method, path, operation }) => {
    const content = [method, path, operation.summary, operation.description].join(' ').toLowerCase();
    return words.every((word) => content.includes(word));
  });
  const tagOf = ({ operation }) => operation.tags?.[0] ?? 'other';
  const topic = (tag) => {
    const rows = shown.filter((row) => tagOf(row) === tag);
    return rows.length > 0 && html`<section class="card" key=${tag}><h2>${TOPICS[tag] ?? tag}</h2>
      ${rows.map((row) => html`<${Operation} key=${row.operation.operationId} ...${row} />`)}</section>`;
  };
  return html`<${Header} home="console" menu=${MENU} />
    <main class="docs"><h1>${api.info.title} API</h1>
      <p>Send JSON to any node. This request moves 12.50 between two accounts, and is safe to repeat:</p>
      <${Command} text=${curl('', 'POST', '/v1/transfers', FIRST_REQUEST)} />
      <details><summary>Rules for all requests</summary>
        <ul>${api.info.description.split(/(?<=\.) (?=[A-Z])/).map((rule) => html`<li>${prose(rule)}</li>`)}</ul></details>
      <div class="bar"><label>Search <input type="search" onInput=${(event) => setText(event.target.value)} /></label>
        <span role="status">${shown.length} of ${all.length} requests</span></div>
      ${[...new Set([...Object.keys(TOPICS), ...all.map(tagOf)])].map(topic)}
      ${!shown.length && html`<${Empty} title="No request matches">Try fewer words, such as "refund".<//>`}
    </main>`;
}

let page;
try {
  api = await json('', 'GET', '/openapi.json');
  page = html`<${Docs} />`;
} catch (failure) {
  page = html`<main><${Problem} failure=${failure} /></main>`;
}
document.body.replaceChildren();
render(page, document.body);
document.getElementById(location.hash.slice(1))?.scrollIntoView();
