// Sends a request, and repeats it until its outcome is certain or its time has passed.

import { EventParser } from "./events.js";

/** An object of the HTTP API. */
export type Json = Record<string, any>;

/** The level of reads. */
export type Level = "leader" | "lease" | "follower";

/** Options of a client. */
export interface Options {
  /** The token of this client. */
  token?: string;
  /** The file with the token. Only in Node.js. */
  tokenFile?: string;
  /** The file with the certificate authority of the nodes. Only in Node.js. */
  ca?: string;
  /** Seconds for all attempts of one request. The default is 10. */
  timeout?: number;
  /** The level of reads. The default is `leader`. */
  consistency?: Level;
  /** The session of another client, which this one continues. */
  session?: string;
  /** All keys and prefixes are in the form of `escapeKey`, and lists have the keys that are not UTF-8 too. */
  escapedKeys?: boolean;
}

/** A call has failed. The subclass tells whether it may have changed something. */
export class QuorateError extends Error {}

/** The call changed nothing, and a repetition would be refused too. */
export class Refused extends QuorateError {
  override name = "Refused";
  /** The stable error code, such as `exceeds_credits`. */
  readonly code: string;

  /** `problem` is the problem document of the node. */
  constructor(readonly problem: Json) {
    super(describe(problem));
    this.code = problem.code;
  }
}

/** No node executed the call in time. It changed nothing, and a repetition may succeed. */
export class Unavailable extends QuorateError {
  override name = "Unavailable";
}

/** The change may have been made, or may still be made. Repeat the call with the same id or idempotency key. */
export class Unknown extends QuorateError {
  override name = "Unknown";

  /** A repetition needs `idempotencyKey`, if its method takes one. */
  constructor(why: string, readonly idempotencyKey?: string) {
    super(why);
  }
}

/** A transport throws this if it is certain that no byte of the request was sent. */
export class NotSent extends Error {}

export interface Reply {
  status: number;
  header(name: string): string | undefined;
  body: AsyncIterable<Uint8Array>;
}

export type Transport = (
  url: string,
  request: { method: string; headers: Record<string, string>; body?: Uint8Array; signal: AbortSignal },
) => Promise<Reply>;

export type Query = Record<string, string | number | boolean | undefined>;

/** The request for a list. `olderQuery` replaces `query` for a node that does not know all its parameters. */
export interface Source {
  path: string;
  query?: Query;
  olderQuery?: Query;
}

interface Ask {
  query?: Query;
  body?: Json | Uint8Array;
  headers?: Record<string, string>;
  /** In milliseconds. */
  timeout?: number;
  signal?: AbortSignal;
  /** The answer to a raw request need not be JSON. */
  isRaw?: boolean;
  isRepeatable?: boolean;
}

/** A node sends an event at least every five seconds. */
const SILENCE_MAX = 12_000;
const PAGE_ROWS_MAX = 1000;
/** A read has some fields only if the header `Prefer` asks for them. */
const OPTIONAL_FIELDS = "refunds, authors, dates, disputes";
/** The requests that have keys, or whose responses have. */
const WITH_KEYS = /^(\w+ \/v1\/kv(\/|$|-txn|-watch|-history)|GET \/v1\/leases\/)/;
const SESSION = /^v1\.([0-9a-f]{8})\.(\d+)\.(\d+)$/;

/** Returns the parts of a session token, if it is one. */
function parseSession(token: string | undefined): { cluster: string; epoch: bigint; index: bigint } | undefined {
  const parts = SESSION.exec(token ?? "");
  return parts ? { cluster: parts[1]!, epoch: BigInt(parts[2]!), index: BigInt(parts[3]!) } : undefined;
}

function describe(problem: Json): string {
  const details = problem.errors?.map((error: Json) => error.detail).join("; ");
  return `${details || problem.detail} (${problem.code})`;
}

/** Encodes an id or a key for a path. */
export function segment(name: string | undefined): string {
  if (typeof name !== "string" || !name) throw new TypeError(`an id or a key must be a string that is not empty, not ${JSON.stringify(name)}`);
  if (name === "." || name === "..") throw new TypeError(`"${name}" cannot be an id or a key here, because a URL cannot contain it`);
  return encodeURIComponent(name);
}

/** Returns the header that makes a write safe to repeat. */
export function keyed(key?: string): Record<string, string> {
  const random = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0"));
  return { "idempotency-key": key ?? random().join("") };
}

/** Refuses unknown options, because a typo must not weaken a request. */
export function only(rest: object): void {
  const [name] = Object.keys(rest);
  if (name !== undefined) throw new TypeError(`there is no option ${name}`);
}

/** Waits, but not beyond the abort of the signal. */
export function sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    // A timer with a longer time would fire at once.
    const timer = setTimeout(wake, signal?.aborted ? 0 : Math.min(milliseconds, 2 ** 31 - 1));
    signal?.addEventListener("abort", wake);
  });
}

/** Tells whether a refusal also holds for an earlier attempt, which may still be on its way to another node. */
function isFinal(refusal: Json, headers: Record<string, string>): boolean {
  // Only the replicated state can promise that. A freeze can end, and its refusal is stored only under an idempotency key.
  return refusal.index != null && (refusal.code !== "account_frozen" || "idempotency-key" in headers);
}

function isEndpoint(url: string): boolean {
  try {
    return /^https?:\/\/[^/?#@\s]+\/?$/.test(url) && new URL(url).pathname === "/";
  } catch {
    return false;
  }
}

async function collect(body: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const chunks = [];
  for await (const chunk of body) chunks.push(chunk);
  const content = new Uint8Array(chunks.reduce((length, chunk) => length + chunk.length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    content.set(chunk, offset);
    offset += chunk.length;
  }
  return content;
}

function document(content: Uint8Array): Json | undefined {
  try {
    return JSON.parse(new TextDecoder().decode(content)) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Ends one attempt when its time has passed, or when the caller aborts. */
class Limit extends AbortController {
  #timer?: ReturnType<typeof setTimeout>;

  constructor(private readonly outer?: AbortSignal) {
    super();
    outer?.addEventListener("abort", this.#end);
  }

  #end = () => this.abort();

  /** Sets the remaining time. Without an argument, there is no limit. */
  set(milliseconds?: number): void {
    clearTimeout(this.#timer);
    if (milliseconds !== undefined) this.#timer = setTimeout(this.#end, milliseconds);
  }

  clear(): void {
    this.set();
    this.outer?.removeEventListener("abort", this.#end);
  }
}

/** The nodes of one cluster, and the session with them. */
export class Caller {
  readonly level: Level;
  readonly escapesKeys: boolean;
  session: string | undefined;
  readonly #transport: Transport;
  readonly #urls: string[];
  readonly #headers: Record<string, string> = {};
  readonly #timeout: number;
  #node = 0;

  constructor(transport: Transport, endpoints: string | readonly string[], options: Omit<Options, "tokenFile" | "ca">) {
    const { token, timeout = 10, consistency = "leader", session, escapedKeys = false, ...rest } = options;
    only(rest);
    const urls = (typeof endpoints === "string" ? endpoints.match(/[^,\s]+/g) : endpoints) ?? [];
    // The message does not show the endpoints, because they may contain a password.
    if (urls.length === 0 || !urls.every(isEndpoint)) {
      throw new TypeError("endpoints must be URLs such as http://127.0.0.1:7001, without a user or a path");
    }
    if (!Number.isFinite(timeout) || timeout <= 0) throw new TypeError(`timeout must be a positive number of seconds, not ${timeout}`);
    if (!["leader", "lease", "follower"].includes(consistency)) {
      throw new TypeError(`consistency must be leader, lease or follower, not ${consistency}`);
    }
    if (session !== undefined && !SESSION.test(session)) throw new TypeError(`session must be the session of another client, not ${session}`);
    if (token !== undefined) {
      if (!/^[!-~]+$/.test(token.trim())) throw new TypeError("the token is empty, or has characters that no token has");
      this.#headers.authorization = `Bearer ${token.trim()}`;
    }
    this.#transport = transport;
    this.#urls = urls.map((url) => url.replace(/\/$/, ""));
    this.#timeout = timeout * 1000;
    this.level = consistency;
    this.escapesKeys = escapedKeys;
    this.session = session;
  }

  /** The cluster and its epoch. It changes when the cluster is restored. */
  get history(): string | undefined {
    const known = parseSession(this.session);
    return known && `${known.cluster}.${known.epoch}`;
  }

  /** Keeps the newest session token. Answers can arrive in any order, and from a node that is still in an earlier epoch. */
  #saw(token: string | undefined, hasChanged: boolean): void {
    const [seen, known] = [parseSession(token), parseSession(this.session)];
    let isNewer;
    if (!seen || !known) isNewer = hasChanged || seen !== undefined;
    else if (seen.cluster === known.cluster) isNewer = seen.epoch === known.epoch ? seen.index > known.index : seen.epoch > known.epoch;
    else isNewer = hasChanged || seen.epoch >= known.epoch;
    if (isNewer) this.session = seen && token;
  }

  /** Returns the next node. Later calls also begin there. */
  #failed(node: number): number {
    const following = (node + 1) % this.#urls.length;
    if (this.#node === node) this.#node = following;
    return following;
  }

  /** Sends a request. A write must be safe to repeat, by its id or by its idempotency key. */
  async call(method: string, path: string, ask: Ask = {}): Promise<Json> {
    return (await this.#attempts(method, path, ask)).data;
  }

  /** Sends a request as `call` does, and returns the time at which its successful attempt began. */
  async confirm(method: string, path: string, ask: Ask): Promise<number> {
    return (await this.#attempts(method, path, ask)).began;
  }

  /** Checks and sends a request that the program has composed. */
  async raw(method: string, path: string, ask: Ask): Promise<{ reply: Reply; content: Uint8Array }> {
    if (!["GET", "POST", "PUT", "PATCH", "DELETE"].includes(method)) {
      throw new TypeError(`the method must be GET, POST, PUT, PATCH or DELETE, not ${method}`);
    }
    // Without the slash, the path would continue the address of the node.
    if (!/^\/[!-~]*$/.test(path) || /[?#]/.test(path)) {
      throw new TypeError(`a path must begin with a slash, be percent-encoded and have no query, not ${JSON.stringify(path)}`);
    }
    const headers = Object.fromEntries(Object.entries(ask.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value]));
    headers.accept ??= "*/*";
    if (headers.accept.includes("text/event-stream")) throw new TypeError("a raw request cannot follow a stream: use watch or feed");
    // A path without read levels refuses the parameter, but ignores the header.
    if (method === "GET") headers["quorate-consistency"] ??= this.level;
    return this.#attempts(method, path, { ...ask, headers, isRaw: true, isRepeatable: ask.isRepeatable || method === "GET" });
  }

  async #attempts(method: string, path: string, ask: Ask) {
    const { query, body, headers = {}, timeout = this.#timeout, signal, isRaw = false, isRepeatable = true } = ask;
    const visible = isRaw ? /^[!-~]+( +[!-~]+)*$/ : /^[!-~]+$/;
    for (const [name, value] of Object.entries(headers)) {
      if (!visible.test(value)) throw new TypeError(`${name} must consist of visible ASCII characters, not ${JSON.stringify(value)}`);
    }
    const isRead = method === "GET";
    const escaped = (this.escapesKeys && !isRaw && WITH_KEYS.test(`${method} ${path}`)) || undefined;
    const pairs = Object.entries({ consistency: isRead && !isRaw ? this.level : undefined, escaped, ...query }).filter(([, value]) => value !== undefined);
    const parameters = new URLSearchParams(pairs.map(([name, value]) => [name, String(value)])).toString();
    const target = parameters ? `${path}?${parameters}` : path;
    const sent: Record<string, string> = { accept: "application/json", ...this.#headers, ...headers };
    if (isRead && !isRaw) sent.prefer = headers.prefer ? `${OPTIONAL_FIELDS}, ${headers.prefer}` : OPTIONAL_FIELDS;
    const isJson = body !== undefined && !(body instanceof Uint8Array);
    const bytes = isJson ? new TextEncoder().encode(JSON.stringify(body)) : body;
    if (isJson) sent["content-type"] = "application/json";

    const deadline = performance.now() + timeout;
    const refusing = new Set<number>();
    let [node, share, pauseMax] = [this.#node, isRepeatable ? Math.min(2000, timeout / 4) : timeout, 20];
    let [doubt, why, wasAnswered] = ["", "", false];
    for (let time; (time = Math.min(share, deadline - performance.now())) > 0; ) {
      signal?.throwIfAborted();
      const [url, limit, began] = [this.#urls[node]!, new Limit(signal), performance.now()];
      let pause = Math.random() * pauseMax;
      // The node gets less time, so that its answer arrives before the client gives up.
      sent["quorate-timeout"] = `${Math.max(1, Math.floor(Math.min(time, 60_000) * 0.9))}ms`;
      delete sent["quorate-session"];
      const session = headers["quorate-session"] ?? this.session;
      if (session) sent["quorate-session"] = session;
      let reply: Reply | undefined, data: Json | undefined;
      let [failure, mayBeApplied] = ["", true];
      limit.set(time);
      try {
        reply = await this.#transport(url + target, { method, headers: sent, body: bytes, signal: limit.signal });
        const isSuccess = ((reply.status >= 200 && reply.status < 300) || reply.status === 304) && reply.header("quorate-served-by") !== undefined;
        const isStream = isSuccess && sent.accept === "text/event-stream";
        const content = isStream ? new Uint8Array() : await collect(reply.body);
        // The body of a raw success can be the value of a key, which may look like a problem.
        data = isStream || (isSuccess && isRaw) ? {} : document(content);
        this.#saw(reply.header("quorate-session"), data?.code === "history_changed");
        if (!isStream) limit.clear();
        if (isSuccess && data) {
          const warning = reply.header("quorate-warning");
          if (warning) console.warn(warning);
          return { data, content, reply, node, limit, began };
        }
      } catch (error) {
        limit.clear();
        signal?.throwIfAborted();
        failure = `${url}: ${limit.signal.aborted ? "no answer in time" : (error as Error).message}`;
        [reply, mayBeApplied] = [undefined, !(error instanceof NotSent)];
        // An answer says more than an error, and an error more than a timeout: the last attempt can have only milliseconds.
        if (!why || !(wasAnswered || limit.signal.aborted)) why = failure;
      }
      if (reply) {
        const { status } = reply;
        if (status >= 400 && data?.code && data.outcome) {
          [failure, mayBeApplied] = [describe(data), data.outcome !== "not_applied"];
          const isPassing = data.retryable || status >= 500 || (status === 421 && data.code !== "wrong_host");
          if (!mayBeApplied && !isPassing) {
            if (doubt && !isFinal(data, headers)) throw new Unknown(`${doubt}; then ${failure}`, headers["idempotency-key"]);
            throw new Refused(data);
          }
          refusing.clear();
        } else {
          failure = `${url} answers HTTP ${status}, but not as a node of Quorate does`;
          // A proxy may have forwarded the request before it failed or stopped waiting.
          mayBeApplied = status < 400 || status >= 500 || [408, 499].includes(status);
          if (!mayBeApplied && ![404, 421, 425, 429].includes(status)) refusing.add(node);
          if (refusing.size === this.#urls.length && !doubt) {
            throw new Refused({ code: `http_${status}`, status, detail: failure, outcome: "not_applied" });
          }
        }
        [why, wasAnswered] = [failure, true];
        // The leader is overloaded. Another node would only forward the request to it.
        if (status === 429) pause += (Number(reply.header("retry-after")) || 0) * (1000 + Math.random() * 200);
      }
      if (mayBeApplied && !isRead) doubt ||= failure;
      if (performance.now() - began >= time * 0.9) share *= 2;
      [node, pauseMax] = [this.#failed(node), Math.min(1000, pauseMax * 2)];
      if (doubt && !isRepeatable) break;
      // An attempt without time for its answer could only turn a certain outcome into an unknown one.
      if (performance.now() + pause + 50 > deadline) break;
      await sleep(pause, signal);
    }
    throw doubt ? new Unknown(doubt, headers["idempotency-key"]) : new Unavailable(why || "the timeout is too short for a request");
  }

  /** Reads one page of a list. */
  async page({ path, query, olderQuery }: Source, limit?: number, cursor?: string | null): Promise<Json> {
    const place = { limit, cursor: cursor ?? undefined };
    try {
      return await this.call("GET", path, { query: { ...query, ...place } });
    } catch (error) {
      // A list that an older node has begun has a cursor for the older query.
      if (!(olderQuery && error instanceof Refused && ["unknown_parameter", "invalid_cursor"].includes(error.code))) throw error;
      return this.call("GET", path, { query: { ...olderQuery, ...place } });
    }
  }

  /** Reads the pages of a list, until they have `limit` rows. */
  async *pages(source: Source, limit?: number): AsyncGenerator<Json, void> {
    if (limit !== undefined && (!Number.isSafeInteger(limit) || limit < 0)) {
      throw new TypeError(`limit must be a whole number without a sign, not ${limit}`);
    }
    let cursor: string | undefined;
    let left = limit ?? Infinity;
    while (left > 0) {
      const page = await this.page(source, Math.min(left, PAGE_ROWS_MAX), cursor);
      if (!cursor && page.complete_from) console.warn(`the list ${source.path} may lack transfers from before ${page.complete_from}`);
      left -= page.data.length;
      yield page;
      cursor = page.next_cursor;
      if (!cursor) return;
    }
  }

  /** Yields the rows of `pages`. */
  async *rows(source: Source, limit?: number): AsyncGenerator<Json, void> {
    for await (const page of this.pages(source, limit)) yield* page.data;
  }

  /** Reads all keys with a prefix, and the log index of the first page. */
  async list(query: Query): Promise<{ rows: Json[]; index: string }> {
    const pages = [];
    for await (const page of this.pages({ path: "/v1/kv", query })) pages.push(page);
    return { rows: pages.flatMap((page) => page.data), index: pages[0]!.index };
  }

  /** Yields each event. If a node fails, the next one continues after the last event. */
  async *events(
    path: string,
    query: Query,
    since?: string,
    signal?: AbortSignal,
    ownHeaders: Record<string, string> = {},
  ): AsyncGenerator<{ id: string; kind: string; data: Json }, void> {
    const headers: Record<string, string> = { ...ownHeaders, accept: "text/event-stream" };
    for (;;) {
      const ask = { query: { ...query, since }, headers, signal };
      const { reply, node, limit } = await this.#attempts("GET", path, ask);
      // `since` belongs to this history, even if another call takes the client into that of a restored cluster.
      const session = reply.header("quorate-session");
      if (session) headers["quorate-session"] = session;
      const [chunks, parser] = [reply.body[Symbol.asyncIterator](), new EventParser()];
      try {
        for (;;) {
          limit.set(SILENCE_MAX);
          const chunk = await chunks.next().catch(() => undefined);
          // The time that the caller needs for an event is not silence of the node.
          limit.set();
          if (!chunk || chunk.done) break;
          for (const { id, kind, data } of parser.read(chunk.value)) {
            since = id;
            yield { id, kind, data: JSON.parse(data) };
            signal?.throwIfAborted();
          }
        }
      } finally {
        limit.clear();
        limit.abort();
      }
      signal?.throwIfAborted();
      this.#failed(node);
      await sleep(20 + Math.random() * 80, signal);
    }
  }
}
