// Elements that several pages use.

import { html, useEffect, useLayoutEffect, useRef, useState } from './vendor/preact.js';
import { curl } from './api.js';
import { signal } from './signal.js';
import { useSeen } from './watch.js';

/** A pause in typing of this length, in milliseconds, ends an input. */
const SETTLE_MS = 250;

const [moved, useMoves] = signal();
addEventListener('hashchange', moved);

/** Returns the address of a page, such as `#ledger?account=alice`. Everyone who opens it sees the same. */
export const address = (page, values) => `#${page}?${query(values)}`;

/** Returns the values in the address of this page. */
export function useAddress() {
  useMoves();
  return Object.fromEntries(new URLSearchParams(location.hash.split('?')[1]));
}

/** Changes the address while the user types. The button "Back" skips these changes. */
export function rewrite(address) {
  history.replaceState(null, '', address);
  moved();
}

/** Returns the values that are not empty as the query of a URL. */
export const query = (values) => new URLSearchParams(Object.entries(values).filter(([, value]) => value));

/** Formats a time of day as the charts do. */
export const clock = (time) => time.toLocaleTimeString([], { hourCycle: 'h23' });

/** Formats a time of day as the lists do. */
export const utcClock = (time) => `${time.toISOString().slice(11, 19)} UTC`;

/** Formats a duration in milliseconds. */
export function duration(ms) {
  if (ms == null) return '–';
  if (ms === 0) return '0 ms';
  if (ms < 10) return `${ms.toFixed(1)} ms`;
  if (ms < 1000) return `${Math.round(ms)} ms`;
  return ms < 120000 ? `${(ms / 1000).toFixed(1)} s` : `${Math.round(ms / 60000)} min`;
}

/** Separates the thousands of a decimal number. */
export const grouped = (number) => number.replace(/\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ','));

/** Formats an amount in minor units, such as 125000 with scale 2 as 1,250.00. */
export function money(amount, scale) {
  const digits = `${amount}`.replace('-', '').padStart(scale + 1, '0');
  const whole = grouped(digits.slice(0, digits.length - scale));
  const sign = `${amount}`.startsWith('-') ? '-' : '';
  return sign + whole + (scale ? `.${digits.slice(-scale)}` : '');
}

/**
 * Returns a typed amount in its shortest form with a point, which the API demands. A form needs none, because it names the asset.
 * `scale` serves only to refuse 12.500 and 12,500 for dollars, whose meaning depends on the country.
 */
export function decimal(text, scale) {
  const [, whole, decimals = ''] = text.trim().match(/^(\d+|[1-9]\d{0,2}(?:,\d{3})+)(?:\.(\d*))?$/) ?? [];
  if (!whole || decimals.length > scale || (whole.includes(',') && decimals.length < scale)) {
    throw new Error(`the amount must be a number such as ${money('125000', scale)}, with at most ${scale} decimals`);
  }
  return `${BigInt(whole.replaceAll(',', ''))}.${decimals.replace(/0+$/, '') || '0'}`;
}

export const Problem = ({ failure }) => failure && html`<p class="problem" role="alert">
  ${failure.message} <small>${failure.code}${failure.outcome === 'unknown' ? ', outcome unknown' : ''}</small>
</p>`;

/** Shows a command with a button that copies it. */
export function Command({ text }) {
  const [label, setLabel] = useState('Copy');
  const copy = async () => {
    await navigator.clipboard.writeText(text).then(() => setLabel('Copied'), () => setLabel('Select the text to copy it'));
    setTimeout(() => setLabel('Copy'), 1500);
  };
  return html`<div class="command"><code>${text}</code><button type="button" onClick=${copy}>${label}</button></div>`;
}

export const Request = ({ url, method = 'GET', path, ...options }) => html`<${Command} text=${curl(url, method, path, options)} />`;

/** An input with its label. */
export const Field = ({ label, ...rest }) => html`<label>${label}<input autocomplete="off" spellcheck=${false} ...${rest} /></label>`;

/** A choice with its label. `options` has a text for each value. Without a `value`, it begins with `initial`. */
export const Select = ({ label, options, initial, ...rest }) => html`<label>${label}<select ...${rest}>
  ${Object.entries(options).map(([value, text]) => html`<option value=${value} defaultSelected=${value === initial}>${text}</option>`)}
</select></label>`;

/** A checkbox with its label. `set` is told whether it is checked. */
export const Check = ({ label, name, set }) => html`<label class="wide">
  <input type="checkbox" name=${name} onChange=${(event) => set?.(event.target.checked)} />${label}</label>`;

/** Takes the place of an empty list. `children` say what the user can do. */
export const Empty = ({ title, children }) => html`<div class="empty"><b>${title}</b>${children}</div>`;

export const Loading = () => html`<div class="loading" role="status">Loading…</div>`;

/**
 * Shows that a result of `useData` or `useList` has not arrived yet, or why it has failed. The outer element always stays: if it
 * vanished, Preact would insert the new content above the earlier siblings.
 */
export const Pending = ({ of: { source, failure } }) => html`
  <div>${source || failure ? html`<${Problem} failure=${failure} />` : html`<${Loading} />`}</div>`;

export const Refresh = ({ source, refresh }) => html`
  <button type="button" aria-label="Refresh" title="Refresh" onClick=${refresh}>↻</button>
  <small class="extra">${source}</small>`;

const links = (entries) => entries.map(({ label, href, isCurrent }) => html`
  <a href=${href} aria-current=${isCurrent ? 'page' : null}>${label}</a>`);

export const Tabs = ({ label, tabs, children }) => html`
  <div class="tabs"><nav aria-label=${label}>${links(tabs)}</nav>${children}</div>`;

/** The first line of every page. On a phone, a button opens the menu. */
export function Header({ home, menu, children }) {
  const [isOpen, setOpen] = useState(false);
  return html`<header onKeyDown=${(event) => event.key === 'Escape' && setOpen(false)}>
    <button type="button" class="menu" aria-label="Menu" aria-expanded=${isOpen} onClick=${() => setOpen(!isOpen)}>☰</button>
    <a class="name" href=${home}>Quorate</a>
    <nav aria-label="Pages" class=${isOpen ? 'open' : ''} onClick=${() => setOpen(false)}>${links(menu)}</nav>
    ${children}<${Progress} /></header>`;
}

/** Returns `value` once it has stopped changing, so that not every keystroke causes a request. */
export function useSettled(value) {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), SETTLE_MS);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}

/** The requests for which the page waits. */
const loads = new Set();
const [loadsChanged, useLoads] = signal();

function Progress() {
  useLoads();
  return loads.size > 0 && html`<div class="progress" role="progressbar" aria-label="Loading"></div>`;
}

/**
 * Loads data from the selected node, and again after another node was selected or one of the `inputs` has changed. Old data remains until
 * new data arrives. Returns the data, its source in words, and the failure of the last attempt.
 */
export function useData(load, inputs) {
  const { node } = useSeen();
  const [state, setState] = useState({ data: null, source: null, failure: null });
  useEffect(() => {
    const request = load();
    const end = () => {
      loads.delete(request);
      loadsChanged();
    };
    const set = (change) => loads.has(request) && setState((old) => ({ ...old, ...change }));
    const source = () => `From node ${node} at ${utcClock(new Date())}`;
    loads.add(request);
    loadsChanged();
    request.then((data) => set({ data, source: source(), failure: null }), (failure) => set({ failure })).then(end);
    return end;
  }, [node, ...inputs]);
  return state;
}

/** A form that sends one request at a time and shows why it failed. With `cancel`, it has a second button. */
export function Action({ label, send, cancel, children, ...rest }) {
  const [state, setState] = useState({ busy: false, failure: null });
  const submit = async (event) => {
    event.preventDefault();
    const form = event.target;
    setState({ busy: true, failure: null });
    try {
      await send(Object.fromEntries(new FormData(form)), form);
      setState({ busy: false, failure: null });
    } catch (failure) {
      setState({ busy: false, failure });
    }
  };
  return html`<form onSubmit=${submit} ...${rest}>
    ${children}${cancel && html`<button type="button" disabled=${state.busy} onClick=${cancel}>Cancel</button>`}
    <button type="submit" disabled=${state.busy} aria-busy=${state.busy}>${label}</button><${Problem} failure=${state.failure} />
  </form>`;
}

/** A button that opens a form above the page. The form closes when `send` has succeeded. */
export function Dialog({ title, label = title, main, send, children }) {
  const [isOpen, setOpen] = useState(false);
  const dialog = useRef(null);
  useLayoutEffect(() => dialog.current?.showModal(), [isOpen]);
  const close = () => dialog.current?.close();
  const submit = async (values) => {
    await send(values);
    close();
  };
  // The outcome of a request must not vanish with its form.
  const stayIfBusy = (event) => dialog.current.querySelector('[aria-busy=true]') && event.preventDefault();
  return html`<button type="button" class=${main ? 'main' : ''} aria-haspopup="dialog" onClick=${() => setOpen(true)}>${title}</button>
    ${isOpen && html`<dialog ref=${dialog} aria-label=${title} onCancel=${stayIfBusy} onClose=${() => setOpen(false)}>
      <h2>${title}</h2><${Action} label=${label} send=${submit} cancel=${close}>${children}<//></dialog>`}`;
}

/** A button that starts something and shows why it failed. */
export function Act({ act, children, main, ...rest }) {
  const [state, setState] = useState({ busy: false, failure: null });
  const start = async () => {
    setState({ busy: true, failure: null });
    const failure = await act().then(() => null, (why) => why);
    setState({ busy: false, failure });
  };
  return html`<span class="act"><button type="button" class=${main ? 'main' : ''} disabled=${state.busy}
    aria-busy=${state.busy} onClick=${start} ...${rest}>${children}</button>
    <${Problem} failure=${state.failure} /></span>`;
}

/** The pages of a list. `load` gets a cursor and returns an answer with `data` and `next_cursor`. `first` is the first answer. */
export function useList(load, inputs) {
  const { data: first, ...state } = useData(() => load(''), inputs);
  const [later, setLater] = useState({ first: null });
  // The later pages end with the first page that they continue.
  const { rows, cursor } = later.first === first && first ? later : { rows: first?.data, cursor: first?.next_cursor };
  const next = async () => {
    const page = await load(cursor);
    setLater({ first, rows: [...rows, ...page.data], cursor: page.next_cursor });
  };
  return { ...state, first, rows, more: cursor && html`<${Action} class="more" label="More" send=${next} />` };
}
