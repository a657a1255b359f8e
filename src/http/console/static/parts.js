// Elements that several pages use.

import { html, useEffect, useRef, useState } from './vendor/preact.js';
import { curl } from './api.js';
import { signal } from './signal.js';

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

/** Formats an amount in minor units as the API takes it, such as 1250.00. */
export const decimal = (amount, scale) => money(amount, scale).replaceAll(',', '');

/** Returns a typed amount in minor units. Refuses 12.500 and 12,500 for dollars, whose meaning depends on the country. */
export function minorUnits(typed, scale) {
  const text = typed.trim();
  if (!text) throw new Error('Enter an amount.');
  const [, whole, decimals = ''] = text.match(/^(\d+|[1-9]\d{0,2}(?:,\d{3})+)(?:\.(\d*))?$/) ?? [];
  const example = decimal(1250n * 10n ** BigInt(scale), scale);
  if (text.includes(',') && (!whole || decimals.length < scale)) {
    throw new Error(`The comma in ${text} can be misread. Write the amount without a comma, such as ${example}.`);
  }
  if (!whole || decimals.length > scale) {
    throw new Error(`The amount must be a number such as ${example}, with ${scale ? `at most ${scale}` : 'no'} decimals.`);
  }
  return BigInt(whole.replaceAll(',', '') + decimals.padEnd(scale, '0'));
}

/** Shows why something has failed. The code of a node helps whoever the user asks about it. */
export const Problem = ({ failure, advice }) => failure && html`<p class="problem" role="alert">
  ${failure.message} <small>${failure.status > 0 && failure.code}</small>${advice && html`<span class="advice">${advice}</span>`}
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

/** A checkbox with its label. */
export const Check = ({ label, ...rest }) => html`<label class="wide"><input type="checkbox" ...${rest} />${label}</label>`;

/** Takes the place of an empty list. `children` say what the user can do. */
export const Empty = ({ title, children }) => html`<div class="empty"><b>${title}</b>${children}</div>`;

export const Loading = () => html`<div class="loading" role="status">Loading…</div>`;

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
    ${children}</header>`;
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

/** Returns `attempt`, which does some work unless the last one `isBusy` still, and the `failure` of that work. */
export function useAttempt() {
  const [state, setState] = useState({ isBusy: false, failure: null });
  // A second event can come before the next rendering.
  const isRunning = useRef(false);
  const attempt = async (work) => {
    if (isRunning.current) return;
    isRunning.current = true;
    setState({ isBusy: true, failure: null });
    const failure = await Promise.resolve().then(work).then(() => null, (why) => why);
    isRunning.current = false;
    setState({ isBusy: false, failure });
  };
  return { ...state, attempt };
}

/** A form that changes no data, such as a search. `Form` is for the others. */
export function Action({ label, send, children, ...rest }) {
  const { isBusy, failure, attempt } = useAttempt();
  const submit = (event) => {
    event.preventDefault();
    const values = Object.fromEntries(new FormData(event.target));
    attempt(() => send(values));
  };
  return html`<form onSubmit=${submit} ...${rest}>
    ${children}<button type="submit" disabled=${isBusy} aria-busy=${isBusy}>${label}</button><${Problem} failure=${failure} />
  </form>`;
}

/** A button that starts something and shows why it failed. */
export function Act({ act, children, main, ...rest }) {
  const { isBusy, failure, attempt } = useAttempt();
  return html`<span class="act"><button type="button" class=${main ? 'main' : ''} disabled=${isBusy}
    aria-busy=${isBusy} onClick=${() => attempt(act)} ...${rest}>${children}</button>
    <${Problem} failure=${failure} /></span>`;
}
