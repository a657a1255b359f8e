// Requests to the nodes of the cluster.

const TOKEN = 'quorate-token';
const PREFIX = 'quorate-prefix';

/** The address of the node that served this page, without a slash at the end. A proxy can serve the node under a path. */
const HOME = new URL('.', location.href).href.replace(/\/$/, '');

/** The time limit for a request, in milliseconds. Nodes answer within 5 s, and only their answer tells the outcome of a late write. */
export const PATIENCE_MS = 7000;

/** An error answer of a node, or a missing answer. */
export class Failure extends Error {
  constructor(method, status, problem) {
    super(problem.detail);
    this.status = status;
    this.code = problem.code;
    // The error page of a proxy does not tell the outcome.
    this.outcome = problem.outcome || (method === 'GET' ? 'not_applied' : 'unknown');
    /** Whether no copy of the request can ever succeed. This also settles earlier attempts. */
    this.isFinal = problem.final === true;
    /** Whether the same request may succeed later, without any help of the user. */
    this.isTransient = problem.retryable ?? (status === 0 || status === 429 || status >= 500);
  }
}

/** Returns whether a node refused a request for lack of a valid token. A proxy that requires a password has no such code. */
export const needsToken = (failure) => failure?.status === 401 && failure.code === 'unauthenticated';

/**
 * The token is stored until the browser tab is closed. Line breaks and invisible characters, which can be copied with it, are removed, because
 * a header cannot contain them.
 */
export const token = {
  get: () => sessionStorage.getItem(TOKEN) || '',
  set: (text) => {
    sessionStorage.setItem(TOKEN, text.replace(/[^\x21-\x7e]/g, ''));
    sessionStorage.removeItem(PREFIX);
  },
  /** The prefix that the user has chosen among those of the token. */
  prefix: () => sessionStorage.getItem(PREFIX) || '',
  setPrefix: (text) => sessionStorage.setItem(PREFIX, text),
};

/**
 * Sends a request to the node at `url`. An empty URL is the node that served this page.
 * Returns the headers, the body as text, and the duration in milliseconds. With `mayMiss`, a missing object is an answer and no failure.
 */
export async function ask(url, method, path, { headers = {}, body, patience = PATIENCE_MS, mayMiss = false } = {}) {
  const sent = { ...headers };
  if (method === 'GET' && /\/(transfers|transactions|kv-history)\b/.test(path)) sent.Prefer = 'refunds, authors, dates, disputes, steps';
  // A member can have a URL without encryption. Browsers block it on an encrypted page, except on the user's own machine.
  const isDowngrade = location.protocol === 'https:' && /^http:/i.test(url || '');
  if (token.get() && !isDowngrade) sent.Authorization = `Bearer ${token.get()}`;
  const began = performance.now();
  let response, bytes;
  try {
    // The password for a proxy in front of this page is sent to that proxy only.
    response = await fetch((url || HOME) + path, {
      method, headers: sent, body, credentials: 'same-origin', signal: AbortSignal.timeout(patience),
    });
    bytes = new Uint8Array(await response.arrayBuffer());
  } catch (error) {
    const broken = response ? 'the answer is incomplete' : 'there is no connection to the node';
    const detail = error.name === 'TimeoutError' ? `the node did not answer within ${patience / 1000} s` : broken;
    throw new Failure(method, 0, { detail });
  }
  const took = performance.now() - began;
  const text = new TextDecoder().decode(bytes);
  const isMissing = mayMiss && response.status === 404;
  if (!response.ok && !isMissing) throw new Failure(method, response.status, problemOf(response.status, text));
  return { headers: response.headers, text, bytes, took, isMissing };
}

/** Sends a request and returns the JSON of the answer. `value` is sent as JSON. */
export async function json(url, method, path, value, options = {}) {
  const body = value === undefined ? undefined : JSON.stringify(value);
  const headers = body ? { 'Content-Type': 'application/json', ...options.headers } : options.headers;
  const { text } = await ask(url, method, path, { ...options, headers, body });
  return parse(method, text);
}

/** Returns the JSON in the answer to a request with this method. */
export function parse(method, text) {
  try {
    return JSON.parse(text);
  } catch {
    throw new Failure(method, 0, { detail: 'the answer is incomplete' });
  }
}

/**
 * Reads a body that does not show its own end, as JSON does. A proxy can end a broken body like a whole one, so the node sends a mark after it.
 * Returns the headers, the body as bytes and as text, and `isMissing` as `ask` does.
 */
export async function readWhole(url, path, options = {}) {
  const sent = { ...options.headers, 'Quorate-End-Mark': '1' };
  const { headers, bytes: marked, isMissing } = await ask(url, 'GET', path, { ...options, headers: sent });
  // A proxy can drop the request for a mark.
  const mark = headers.get('Quorate-End-Mark') ?? '';
  const bytes = marked.subarray(0, marked.length - mark.length);
  if (new TextDecoder().decode(marked.subarray(bytes.length)) !== mark) throw new Failure('GET', 0, { detail: 'the answer is incomplete' });
  return { headers, bytes, text: new TextDecoder().decode(bytes), isMissing };
}

/** Returns the description of an error. Every error answer of a node has one. */
function problemOf(status, text) {
  try {
    const problem = JSON.parse(text);
    if (problem.detail) return problem;
  } catch { /* not from a node */ }
  return { detail: `a proxy between this browser and the node answered HTTP ${status}` };
}

/**
 * Returns the path of a key. Browsers shorten paths with the parts "." and "..", so that `a/../b` would change the key `b`. Slashes beside
 * such parts are therefore encoded.
 */
export function keyPath(key) {
  const parts = key.split('/');
  const isShortened = parts.some((part) => part === '.' || part === '..');
  if (isShortened && parts.length === 1) throw new Error(`a browser cannot request the key "${key}"`);
  return '/v1/kv/' + parts.map(encodeURIComponent).join(isShortened ? '%2F' : '/');
}

/** Returns a command for the terminal that sends the same request. */
export function curl(url, method, path, { headers = {}, body } = {}) {
  const quoted = (text) => `'${text.replaceAll("'", `'\\''`)}'`;
  const parts = ['curl'];
  if (method !== 'GET') parts.push('--request', method);
  for (const [name, value] of Object.entries(headers)) parts.push('--header', quoted(`${name}: ${value}`));
  if (token.get()) parts.push('--header', '"Authorization: Bearer $QUORATE_TOKEN"');
  if (body !== undefined) parts.push('--data', quoted(body));
  return [...parts, quoted((url || HOME) + path)].join(' ');
}
