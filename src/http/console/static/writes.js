// Sends all changes. A write keeps its id until its outcome is known, and no other write is sent meanwhile.
//
// The browser stores a write before it is sent, so that a reload or another tab continues it. Only a repetition can settle the outcome: a
// read cannot prove that the first copy will not arrive later. The id is also the idempotency key, so the cluster executes the write once.

import { html } from './vendor/preact.js';
import { PATIENCE_MS, ask, parse } from './api.js';
import { identity } from './identity.js';
import { reload } from './loader.js';
import { Act, utcClock } from './parts.js';
import { signal } from './signal.js';
import { here, seen } from './watch.js';

/** The beginning of the names under which the browser stores the writes. */
const STORED = 'quorate-write ';
const SPARE = 'quorate-spare-id';
const PAUSE_MS = 1000;
/** After this time, the user may have settled the matter in another way, so a write that has not arrived is repeated only on request. */
const REPEATING_MS = 10 * 60000;

const [changed, useChanges] = signal();

/** Tells the things of this user in this cluster from others that the browser has stored. */
export const owner = () => JSON.stringify([seen.cluster.cluster_id, identity.name]);

const stored = (id) => JSON.parse(localStorage.getItem(STORED + id));

function store(write) {
  localStorage.setItem(STORED + write.id, JSON.stringify(write));
  announce();
}

function remove(id) {
  localStorage.removeItem(STORED + id);
  announce();
}

/** The id of the write whose first attempt this tab is sending. */
let sending = null;

/** Returns the writes that the page reports: those with an unknown outcome, and those with an `outcome` that the user has yet to see. */
const reported = () => Object.keys(localStorage).filter((name) => name.startsWith(STORED))
  .map((name) => stored(name.slice(STORED.length))).filter((write) => write?.owner === owner() && write.id !== sending);

const unknown = () => reported().filter((write) => !write.outcome);

export function useHasUnknown() {
  useChanges();
  return unknown().length > 0;
}

/** For each write whose form waits for the outcome, the function that tells it whether the write was carried out. */
const waiting = new Map();

function announce() {
  for (const [id, tell] of waiting) {
    const write = stored(id);
    if (write && !write.outcome) continue;
    waiting.delete(id);
    // Another tab has removed the write before this one saw its outcome.
    if (!write) keepSpare(id);
    tell(Boolean(write?.outcome.isDone));
  }
  changed();
}

addEventListener('storage', ({ key, newValue }) => {
  if (!key?.startsWith(STORED)) return;
  announce();
  if (JSON.parse(newValue)?.outcome) reload();
});

/** Lets the next write use the id of one that has not been refused for ever. At most one of the two can then be carried out. */
const keepSpare = (id) => sessionStorage.setItem(SPARE, id);

function takeId() {
  const spare = sessionStorage.getItem(SPARE);
  sessionStorage.removeItem(SPARE);
  // Browsers have `randomUUID` only on encrypted and local pages.
  return spare ?? crypto.randomUUID?.() ?? `${Date.now()}-${Math.random()}`;
}

let lastTransfer = null;

/** Returns the answer to the last transfer or transaction of this tab, or null. */
export function useLastTransfer() {
  useChanges();
  return lastTransfer;
}

export function forgetLastTransfer() {
  lastTransfer = null;
  changed();
}

/** Sends one copy of a write. Returns the warning that a leader of 0.1.7 can add, or null. */
async function send({ id, isUnknown, request: { method, path, headers, value, body, isTransfer } }) {
  const response = await ask(here(), method, path, {
    headers: { ...headers, ...(value && { 'Content-Type': 'application/json' }), 'Idempotency-Key': id },
    body: value ? JSON.stringify(isTransfer ? { id, ...value } : value) : body,
  });
  const answer = value && parse(method, response.text);
  const isRepeated = response.headers.has('Idempotency-Replayed') || answer?.result === 'exists';
  lastTransfer = isTransfer ? { ...answer, wasSentEarlier: isRepeated && !isUnknown } : null;
  return response.headers.get('Quorate-Warning');
}

/** Replaces a write by its outcome, which stays until the user has seen it. */
function conclude({ id, owner, text, at }, outcome) {
  store({ id, owner, text, at, outcome });
  reload();
}

/**
 * Sends a `request`, which `text` describes to the user. It has a `method`, a `path`, `headers`, and a `value` for JSON or a `body`. If it
 * `isTransfer`, the value gets the id. Throws a refusal of the first attempt. After an unknown outcome, the promise waits for the
 * repetitions, and says whether the write was carried out. `Outcomes` then has the details.
 */
export async function write(text, request) {
  if (unknown().length) throw new Error('The outcome of an earlier change is still unknown, so this one was not sent.');
  reported().forEach(({ id }) => remove(id));
  const own = { id: takeId(), owner: owner(), text, at: Date.now(), request };
  try {
    sending = own.id;
    store(own);
    const warning = await send(own);
    if (warning) conclude(own, { isDone: true, warning });
    else remove(own.id);
    reload();
    return true;
  } catch (failure) {
    if (failure.outcome === 'unknown') {
      store({ ...own, isUnknown: true, reason: failure.message });
      return new Promise((tell) => waiting.set(own.id, tell));
    }
    remove(own.id);
    // A browser or a proxy can have sent a second copy, which this refusal says nothing about.
    if (failure.isTransient && !failure.isFinal) keepSpare(own.id);
    else reload();
    throw explainTaken(failure);
  } finally {
    sending = null;
    changed();
  }
}

/** Only a write with a spare id can find its key taken. */
const explainTaken = (failure) => (failure.code === 'idempotency_key_reused'
  ? new Error('An earlier change, which seemed to have failed, has reached the cluster after all. Look at its result before you send this one.')
  : failure);

async function repeat(write) {
  try {
    const warning = await send({ ...write, isUnknown: true });
    if (stored(write.id)) conclude(write, { isDone: true, warning });
  } catch (failure) {
    // Another tab can have been faster.
    if (!stored(write.id)?.request) return;
    if (failure.isFinal) conclude(write, { isDone: false, reason: explainTaken(failure).message });
    else store({ ...write, isUnknown: true, reason: failure.message, isStuck: !failure.isTransient });
  }
}

const isOld = ({ at }) => Date.now() - at > REPEATING_MS;

/** Returns whether the page may repeat a write without asking. */
async function isDue(write) {
  // The tab that is still sending the first attempt would take its refusal for the outcome.
  const isFirstOver = write.isUnknown || Date.now() - write.at > PATIENCE_MS + PAUSE_MS;
  if (isFirstOver && !isOld(write)) return true;
  // The repetition of a transfer that has arrived only fetches its outcome.
  return write.request.isTransfer && ask(here(), 'GET', `/v1/transfers/${write.id}`).then(() => true, () => false);
}

/** Starts to find out the unknown outcomes. */
export async function settle() {
  for (;;) {
    for (const write of seen.cluster && !seen.asksForToken ? unknown() : []) {
      if (await isDue(write)) await repeat(write);
    }
    await new Promise((resume) => setTimeout(resume, PAUSE_MS));
  }
}

function Unknown({ write }) {
  const giveUp = () => {
    keepSpare(write.id);
    remove(write.id);
  };
  const sentAt = new Date(write.at);
  return html`<div class="notice outcome" role="status"><b>The outcome is not known yet:</b> ${write.text}.
    ${isOld(write)
      ? ` It was sent on ${sentAt.toISOString().slice(0, 10)} at ${utcClock(sentAt)}. If you send it again, it still happens at most once.`
      : ' The page repeats it until the cluster answers, also after a reload, and it happens at most once. Do not enter it again.'}
    ${write.reason && html` <small>Last attempt: ${write.reason}</small>`}
    <div class="actions">${isOld(write) && html`<${Act} act=${() => repeat(write)}>Send it again<//>`}
      ${(isOld(write) || write.isStuck) && html`<button type="button" onClick=${giveUp}>Give up</button>`}</div></div>`;
}

const Known = ({ write: { id, text, outcome: { isDone, reason, warning } } }) => html`
  <div class=${`notice outcome ${isDone ? 'done' : 'refused'}`} role="status"><b>${isDone ? 'Carried out' : 'Refused'}:</b> ${text}.
    ${' '}${reason}${warning && `The node warns: ${warning}`}${' '}
    <button type="button" class="link" onClick=${() => remove(id)}>Dismiss</button></div>`;

/** Shows the writes whose outcome is unknown, and the outcomes that have become known later. */
export function Outcomes() {
  useChanges();
  return html`<div class="outcomes">${reported().map((write) => html`<${write.outcome ? Known : Unknown} key=${write.id} write=${write} />`)}</div>`;
}
