// Sends a request, and repeats it until its outcome is certain or its time has passed.

import { Endpoints } from "./endpoints.js";
import { EventParser } from "./events.js";
import { type Attempt, type Failure, Fate, HAS_MADE_KEY, type Received, type Request } from "./fate.js";
import { JOINED_BYTES_MAX, joinedRequest, joinedText, postRequest, refusesJoining, split } from "./joined.js";
import { Joiner, WAIT_MAX } from "./joiner.js";
import type { Json } from "./json.js";
import { dropNames, restoreNames } from "./minor-units.js";
import { Probes } from "./probes.js";
import { type Token, plainTokenRefusal } from "./token.js";
import { END_MARK, Limit, type Reply, TIMER_MAX, type Transport, withoutEndMark } from "./transport.js";
import { Turns } from "./turns.js";

/** The level of reads. */
export type Level = "leader" | "lease" | "follower";

/** Options of a client. */
export interface Options {
  /** The token of this client. */
  token?: string;
  /** The file with the token, which is read again when it changes. Only in Node.js. */
  tokenFile?: string;
  /** The file with the certificate authority of the nodes. Only in Node.js. */
  ca?: string;
  /** Sends the token to other machines without encryption, because a VPN protects the network. It has no effect with `ca`. */
  insecurePlainToken?: boolean;
  /** Seconds for all attempts of one request. The default is 10. */
  timeout?: number;
  /** The level of reads. The default is `leader`. */
  consistency?: Level;
  /** The session of another client, which this one continues. */
  session?: string;
  /** All keys and prefixes are in the form of `escapeKey`, and lists have the keys that are not UTF-8 too. */
  escapedKeys?: boolean;
}

export type Query = Record<string, string | number | boolean | undefined>;

/** The request for a list. */
export interface Source {
  path: string;
  query?: Query;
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

/** The success of a request. `began` is the time at which the successful attempt began. */
interface Success extends Received {
  data: Json;
  endpoint: number;
  began: number;
}

/** A node sends an event at least every five seconds. */
const SILENCE_MAX = 12_000;
const PAGE_ROWS_MAX = 1000;
/** A node of 0.1.7 shows these fields only if the header `Prefer` asks for them. */
const OPTIONAL_FIELDS = "refunds, authors, dates, disputes";
/** The requests that have keys, or whose responses have. */
const WITH_KEYS = /^(\w+ \/v1\/kv(\/|$|-txn|-watch|-history)|GET \/v1\/leases\/)/;
/** A watch would keep its turn for long, and a lease must not expire behind a burst. */
const WITHOUT_TURN = /^\/v1\/(feed|kv-watch|leases\/[^/]+\/renew)$/;
/** The targets of reads whose work can grow with the books: lists and reports of the ledger, the past, and downloads. */
const REPORT = /^\/v1\/((accounts|ledgers|transfers|transactions)($|\?|\/[^/?]+\/)|backup|log\/|periods\/)|[?&]at(_index)?=/;
/** No node grants a request more milliseconds, whatever its settings are. */
const NODE_TIMEOUT_MAX = 3_600_000;
/** The part of its timeout for which a call waits for its turn. A write that is sent at the last moment would end as unknown. */
const WAITING_SHARE = 0.9;
/** The client itself decides how a body is framed and encoded. */
const OWN_HEADERS = ["content-length", "transfer-encoding", "accept-encoding"];
const DECODER = new TextDecoder();
const SESSION = /^v1\.([0-9a-f]{8})\.(\d+)\.(\d+)$/;

/** Returns the parts of a session token, if it is one. */
function parseSession(token: string | undefined): { cluster: string; epoch: bigint } | undefined {
  const parts = SESSION.exec(token ?? "");
  return parts ? { cluster: parts[1]!, epoch: BigInt(parts[2]!) } : undefined;
}

/** Encodes an id or a key for a path. */
export function segment(name: string | undefined): string {
  if (typeof name !== "string" || !name) throw new TypeError(`an id or a key must be a string that is not empty, not ${JSON.stringify(name)}`);
  if (name === "." || name === "..") throw new TypeError(`"${name}" cannot be an id or a key here, because a URL cannot contain it`);
  return encodeURIComponent(name);
}

/** Returns the header that makes a write safe to repeat. */
export function keyed(key?: string): Record<string, string> {
  if (key != null) return { "idempotency-key": key };
  const digits = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0"));
  return { "idempotency-key": digits.join(""), [HAS_MADE_KEY]: "true" };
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
    const timer = setTimeout(wake, signal?.aborted ? 0 : Math.min(milliseconds, TIMER_MAX));
    signal?.addEventListener("abort", wake);
  });
}

/** Returns the milliseconds of the first attempt. */
function firstShare(timeout: number): number {
  return Math.min(2000, timeout / 4);
}

function isSuccessOfNode(reply: Reply): boolean {
  return ((reply.status >= 200 && reply.status < 300) || reply.status === 304) && reply.header("quorate-served-by") !== undefined;
}

function document(content: Uint8Array): Json | undefined {
  try {
    return JSON.parse(DECODER.decode(content)) ?? undefined;
  } catch {
    return undefined;
  }
}

/** The nodes of one cluster, and the session with them. */
export class Caller {
  readonly level: Level;
  readonly escapesKeys: boolean;
  session: string | undefined;
  readonly #transport: Transport;
  readonly #endpoints: Endpoints;
  readonly #token: Token;
  readonly #tokenRefusal: string | undefined;
  readonly #timeout: number;
  readonly #turns = new Turns();
  readonly #joiner = new Joiner((texts, deadline) => this.#sendJoined(texts, deadline));

  constructor(transport: Transport, endpoints: string | readonly string[], token: Token, options: Omit<Options, "token" | "tokenFile">) {
    const { timeout = 10, consistency = "leader", session, escapedKeys = false, ca, insecurePlainToken, ...rest } = options;
    only(rest);
    this.#endpoints = new Endpoints(endpoints);
    this.#tokenRefusal = plainTokenRefusal(this.#endpoints.all, ca !== undefined, insecurePlainToken === true);
    if (this.#tokenRefusal && token(false)) throw new TypeError(this.#tokenRefusal);
    if (!Number.isFinite(timeout) || timeout <= 0) throw new TypeError(`timeout must be a positive number of seconds, not ${timeout}`);
    if (!["leader", "lease", "follower"].includes(consistency)) {
      throw new TypeError(`consistency must be leader, lease or follower, not ${consistency}`);
    }
    if (session !== undefined && !SESSION.test(session)) throw new TypeError(`session must be the session of another client, not ${session}`);
    this.#transport = transport;
    this.#token = token;
    this.#timeout = timeout * 1000;
    this.level = consistency;
    this.escapesKeys = escapedKeys;
    this.session = session;
  }

  /** The cluster and its epoch. It changes when the cluster is restored. */
  get history(): string | undefined {
    return this.session?.slice(0, this.session.lastIndexOf("."));
  }

  /** Keeps the newest session token. Answers can arrive in any order, and from a node that is still in an earlier epoch. */
  #saw(token: string | undefined, hasChanged: boolean): void {
    const [history, known] = [token?.slice(0, token.lastIndexOf(".")), this.session];
    if (token && known && history === this.history) {
      // Indexes have no leading zeros, so the longer one is the greater one. Nearly all answers end here.
      if (SESSION.test(token) && (token.length === known.length ? token > known : token.length > known.length)) this.session = token;
    } else {
      this.#sawOtherHistory(token, hasChanged);
    }
  }

  #sawOtherHistory(token: string | undefined, hasChanged: boolean): void {
    const [seen, known] = [parseSession(token), parseSession(this.session)];
    let isNewer;
    if (!seen || !known) isNewer = hasChanged || seen !== undefined;
    else if (seen.cluster === known.cluster) isNewer = seen.epoch > known.epoch;
    else isNewer = hasChanged || seen.epoch >= known.epoch;
    if (isNewer) this.session = seen && token;
  }

  /** Sends a request. A write must be safe to repeat, by its id or by its idempotency key. */
  async call(method: string, path: string, ask: Ask = {}): Promise<Json> {
    return (await this.#send(method, path, ask)).data;
  }

  /** Sends a write with an id to a path whose requests can be joined. */
  post(path: string, body: Json, headers?: Record<string, string>): Promise<Json> {
    const [text, timeout] = [JSON.stringify(body), this.#timeout];
    const deadline = performance.now() + timeout;
    return this.#turns.run(timeout * WAITING_SHARE, undefined, async () => {
      // A call that has little time left would shorten the attempt of the others.
      const canJoin = text.length <= JOINED_BYTES_MAX && performance.now() + WAIT_MAX + firstShare(timeout) < deadline;
      const joining = canJoin ? this.#joiner.join(() => joinedText(path, text, headers), deadline) : undefined;
      const first = joining && (await joining);
      // Nearly all joined calls end here, and need no more than this.
      if (first?.answer?.isSuccess && !first.answer.warning) return first.answer.data!;
      const attempts = this.#attempts(postRequest(path, text, headers), timeout, deadline, undefined, first);
      return (await (canJoin && !first ? this.#joiner.alone(attempts) : attempts)).data;
    });
  }

  async #sendJoined(texts: string[], deadline: number): Promise<Attempt[]> {
    // A busy event loop can have used up the time of a call, which must then stay unsent.
    if (performance.now() >= deadline) return [];
    const whole = await this.#attempt(joinedRequest(texts), this.#endpoints.first(true), firstShare(this.#timeout), deadline);
    if (!refusesJoining(whole)) return split(whole, texts.length);
    this.#joiner.pause();
    return [];
  }

  /** Sends a request as `call` does, and returns the time at which its successful attempt began. */
  async confirm(method: string, path: string, ask: Ask): Promise<number> {
    return (await this.#send(method, path, ask)).began;
  }

  /** Reads, unless another call has made that needless while this one waited for its turn. */
  readUnless(isKnown: () => unknown, path: string, query: Query): Promise<Json | undefined> {
    const [request, deadline] = [this.#request("GET", path, { query }), performance.now() + this.#timeout];
    const read = async () => (isKnown() ? undefined : (await this.#attempts(request, this.#timeout, deadline)).data);
    return this.#turns.run(this.#timeout * WAITING_SHARE, undefined, read);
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
    const headers: Record<string, string> = {};
    for (const [name, value] of Object.entries(ask.headers ?? {})) {
      if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name)) throw new TypeError(`${JSON.stringify(name)} is not the name of a header`);
      if (!OWN_HEADERS.includes(name.toLowerCase())) headers[name.toLowerCase()] = value;
    }
    path = path.replace(/["<>`{}]/g, encodeURIComponent);
    headers.accept ??= "*/*";
    if (headers.accept.includes("text/event-stream")) throw new TypeError("a raw request cannot follow a stream: use watch or feed");
    // A path without read levels refuses the parameter, but ignores the header.
    if (method === "GET") headers["quorate-consistency"] ??= this.level;
    // Unlike JSON, the body may not show its own end.
    if (method === "GET") headers[END_MARK] = "1";
    return this.#send(method, path, { ...ask, headers, isRaw: true, isRepeatable: ask.isRepeatable || method === "GET" });
  }

  #send(method: string, path: string, ask: Ask): Promise<Success> {
    const { timeout = this.#timeout, signal } = ask;
    const request = this.#request(method, path, ask);
    const deadline = performance.now() + timeout;
    const attempts = () => this.#attempts(request, timeout, deadline, signal);
    return WITHOUT_TURN.test(path) ? attempts() : this.#turns.run(timeout * WAITING_SHARE, signal, attempts);
  }

  #request(method: string, path: string, { query, body, headers = {}, isRaw = false, isRepeatable = true }: Ask): Request {
    const visible = isRaw ? /^[!-~]+( +[!-~]+)*$/ : /^[!-~]+$/;
    for (const [name, value] of Object.entries(headers)) {
      if (!visible.test(value)) throw new TypeError(`${name} must consist of visible ASCII characters, not ${JSON.stringify(value)}`);
    }
    if (this.#tokenRefusal && "authorization" in headers) throw new TypeError(this.#tokenRefusal);
    const isRead = method === "GET";
    const sent: Record<string, string> = { accept: "application/json", ...headers };
    if (this.escapesKeys && !isRaw && WITH_KEYS.test(`${method} ${path}`)) query = { escaped: true, ...query };
    if (isRead && !isRaw) {
      query = { consistency: this.level, ...query };
      sent.prefer = headers.prefer ? `${OPTIONAL_FIELDS}, ${headers.prefer}` : OPTIONAL_FIELDS;
    }
    const pairs = query ? Object.entries(query).filter(([, value]) => value !== undefined) : [];
    const target = pairs.length > 0 ? `${path}?${new URLSearchParams(pairs.map(([name, value]) => [name, String(value)]))}` : path;
    const isJson = body !== undefined && !(body instanceof Uint8Array);
    if (isJson) sent["content-type"] = "application/json";
    const isStream = sent.accept === "text/event-stream";
    const needsLeader = !isRead || !(isStream || (query?.consistency ?? this.level) === "follower");
    const isReport = isRead && REPORT.test(target);
    return { method, target, headers: sent, body: isJson ? JSON.stringify(body) : body, isStream, needsLeader, isRaw, isRepeatable, isReport };
  }

  /** `joined` is the first attempt, if the call has had it with others. */
  async #attempts(request: Request, timeout: number, deadline: number, signal?: AbortSignal, joined?: Attempt): Promise<Success> {
    const endpoints = this.#endpoints;
    const fate = new Fate(request, endpoints.all.length);
    let next = endpoints.first(request.needsLeader);
    let share = firstShare(timeout);
    let pauseMax = 20;
    while (joined || performance.now() < deadline) {
      signal?.throwIfAborted();
      const { endpoint, began, token, answer, failure } = joined ?? (await this.#attempt(request, next, share, deadline, signal));
      [next, joined] = [endpoint, undefined];
      const { status = 0, data } = answer ?? {};
      if (answer?.isSuccess && data) {
        if (answer.warning) console.warn(answer.warning);
        const { reply, content, limit } = answer.received;
        return { reply, content, limit, data, endpoint, began };
      }
      if (status === 401 && this.#token(true) !== token) continue;
      if (status >= 400 && data?.code && data.outcome) {
        if (dropNames(request, data)) continue;
        fate.nodeAnswered(status, restoreNames(request, data));
      } else {
        if (failure) fate.broke(failure);
        else fate.strangerAnswered(endpoint, endpoints.all[endpoint]!.origin, status);
        endpoints.avoid(endpoint, performance.now() - began);
      }
      let pause = Math.random() * pauseMax;
      // The leader is overloaded. Another node would only forward the request to it.
      if (status === 429) pause += (Number(answer?.retryAfter) || 0) * (1000 + Math.random() * 200);
      if (performance.now() - began >= share * 0.9) share *= 2;
      [next, pauseMax] = [endpoints.leave(endpoint), Math.min(1000, pauseMax * 2)];
      // An attempt without time for its answer could only turn a certain outcome into an unknown one.
      if (!fate.mayRepeat || performance.now() + pause + 50 > deadline) break;
      await sleep(pause, signal);
    }
    throw fate.end();
  }

  /** Sends a request once, and notes what its answer says about the session and the leader. */
  async #attempt(request: Request, endpoint: number, share: number, deadline: number, signal?: AbortSignal): Promise<Attempt> {
    const [began, token] = [performance.now(), this.#token(false)];
    const received = await this.#exchange(request, this.#endpoints.all[endpoint]!, token, share, deadline, signal);
    if ("why" in received) return { endpoint, began, token, failure: received };
    const { reply, content } = received;
    const isSuccess = isSuccessOfNode(reply);
    // The body of a raw success can be the value of a key, which may look like a problem.
    const data = isSuccess && (request.isRaw || request.isStream) ? {} : document(content);
    this.#saw(reply.header("quorate-session"), data?.code === "history_changed");
    this.#endpoints.answered(endpoint, reply);
    const [warning, retryAfter] = [reply.header("quorate-warning"), reply.header("retry-after")];
    return { endpoint, began, token, answer: { status: reply.status, isSuccess, data, warning, retryAfter, received } };
  }

  async #exchange(
    request: Request, url: URL, token: string | undefined, share: number, deadline: number, signal?: AbortSignal,
  ): Promise<Received | Failure> {
    const { method, target, body, isRepeatable, isReport } = request;
    const now = performance.now();
    const until = Math.min(now + share, deadline);
    // No further attempt can follow a request that is not repeatable, once it is sent, and none should follow a report.
    const isLast = !isRepeatable || isReport;
    const time = (isLast ? deadline : until) - now;
    // Unlike a spread, this loop leaves out the symbol that marks a key, which `fetch` refuses.
    const headers: Record<string, string> = {};
    for (const name in request.headers) headers[name] = request.headers[name]!;
    // The node gets less time, so that its answer arrives before the client gives up.
    headers["quorate-timeout"] = `${Math.max(1, Math.floor(Math.min(time, NODE_TIMEOUT_MAX) * 0.9))}ms`;
    if (token) headers.authorization ??= token;
    if (this.session) headers["quorate-session"] ??= this.session;
    const exchange = this.#transport(url, { method, target, headers, body });
    const limit = new Limit(exchange, signal);
    if (isLast) limit.set(until - now, () => (exchange.mayBeSent() ? limit.set(deadline - performance.now()) : limit.end()));
    else limit.set(time);
    const probes = isReport && this.#endpoints.all.length > 1 ? new Probes(this.#transport, url, request.needsLeader, share, limit.end) : undefined;
    try {
      const reply = await exchange.reply;
      if (request.isStream && isSuccessOfNode(reply)) return { reply, content: new Uint8Array(), limit };
      const content = await reply.content(() => {
        probes?.postpone();
        // Only another node is a reason to give up an answer that is still arriving.
        if (this.#endpoints.all.length === 1) limit.set(Math.min(time, deadline - performance.now()));
      });
      limit.clear();
      return request.isRaw ? { ...withoutEndMark(reply, content), limit } : { reply, content, limit };
    } catch (error) {
      limit.clear();
      signal?.throwIfAborted();
      const why = `${url.origin}: ${limit.hasEnded ? "no answer in time" : (error as Error).message}`;
      // Whatever has killed this connection has probably killed the idle ones too, and each would cost another attempt.
      if (exchange.mayBeSent()) exchange.closeIdle();
      return { why, isTimeout: limit.hasEnded, mayBeSent: exchange.mayBeSent() };
    } finally {
      probes?.stop();
    }
  }

  /** Reads one page of a list. */
  page({ path, query }: Source, limit?: number, cursor?: string | null): Promise<Json> {
    return this.call("GET", path, { query: { ...query, limit, cursor: cursor ?? undefined } });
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

  /** Reads all keys with a prefix, and the log index and the position of the first page. */
  async list(query: Query): Promise<{ rows: Json[]; index: string; since: string }> {
    const pages = [];
    for await (const page of this.pages({ path: "/v1/kv", query })) pages.push(page);
    // A node of the previous release sends only the index, and takes that as a position.
    const { index, since = index } = pages[0]!;
    return { rows: pages.flatMap((page) => page.data), index, since };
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
      const { reply, endpoint, limit } = await this.#send("GET", path, ask);
      // `since` belongs to this history, even if another call takes the client into that of a restored cluster.
      const session = reply.header("quorate-session");
      if (session) headers["quorate-session"] = session;
      const [chunks, parser] = [reply.pieces()[Symbol.asyncIterator](), new EventParser()];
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
        limit.end();
      }
      signal?.throwIfAborted();
      this.#endpoints.leave(endpoint);
      await sleep(20 + Math.random() * 80, signal);
    }
  }
}
