// The requests of the client.

import { type Caller, type Json, type Level, Refused, Unknown, keyed, only, segment } from "./call.js";
import { type Lock, locked } from "./lock.js";
import type { Account, Amount, Change, Entry, Event, Listing, Metadata, Posting, StatementLine, Transfer } from "./records.js";
import { toDecimal, toDuration, toEntry, toMinor } from "./records.js";

const SCALES_MAX = 10_000;

type Described = { metadata?: Metadata };
/** From the time or date `since` to right before `until`. */
type Period = { since?: string; until?: string };
/** `signal` ends the iteration with its reason. */
type Following = { since?: string; signal?: AbortSignal };
type Conditional = { ifTag?: string; idempotencyKey?: string };

const condition = (tag?: string): Record<string, string> => (tag === undefined ? {} : { "if-match": `"${tag}"` });
const scaleOf = (account: Json): number => account.balance.display.split(".")[1]?.length ?? 0;

/** A client; see `connect`. A call throws `Refused`, `Unavailable` or `Unknown` if it fails. */
export class Client {
  readonly #caller: Caller;
  /** The decimal places of accounts and ledgers. They can differ only in another history of the cluster. */
  readonly #scales = new Map<string, number>();

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** The newest state that this client has seen. Another client continues from it with the option `session`. */
  get session(): string | undefined {
    return this.#caller.session;
  }

  /** Creates a ledger whose amounts have `scale` decimal places, unless it exists with the same fields. */
  async createLedger(id: string, asset: string, scale: number): Promise<void> {
    await this.#caller.call("POST", "/v1/ledgers", { body: { id, asset, scale }, headers: keyed() });
  }

  /** Creates an account, or finds the existing one with the same fields. */
  async createAccount(
    id: string,
    ledger: string,
    options: Described & { debitsMustNotExceedCredits?: boolean; creditsMustNotExceedDebits?: boolean; code?: number } = {},
  ): Promise<Account> {
    const { debitsMustNotExceedCredits, creditsMustNotExceedDebits, code, metadata, ...rest } = options;
    only(rest);
    const limits = { debits_must_not_exceed_credits: debitsMustNotExceedCredits, credits_must_not_exceed_debits: creditsMustNotExceedDebits };
    return this.#account(await this.#caller.call("POST", "/v1/accounts", { body: { id, ledger, limits, code, metadata }, headers: keyed() }));
  }

  /** Reads an account as it is now, or as it was right before the time or date `at`. */
  async account(id: string, { at, ...rest }: { at?: string } = {}): Promise<Account> {
    only(rest);
    return this.#account(await this.#caller.call("GET", `/v1/accounts/${segment(id)}`, { query: { at } }));
  }

  /** Posts a transfer, or finds the existing one with the same fields. */
  async transfer(id: string, debitAccount: string, creditAccount: string, amount: Amount, options: Described & { code?: number } = {}): Promise<Transfer> {
    return (await this.#step(id, options, { debitAccount, creditAccount, amount }))[0]!;
  }

  /** Reserves an amount. With `expiresIn`, the hold ends by itself after so many seconds. */
  async hold(
    id: string,
    debitAccount: string,
    creditAccount: string,
    amount: Amount,
    options: Described & { expiresIn?: number; code?: number } = {},
  ): Promise<Transfer> {
    return (await this.#step(id, options, { kind: "hold", debitAccount, creditAccount, amount }))[0]!;
  }

  /** Moves held money, by default all of it. The rest is released, unless `keep` is set. Returns a transfer per posting of `of`. */
  capture(id: string, of: string, options: Described & { amount?: Amount; keep?: boolean } = {}): Promise<Transfer[]> {
    return this.#step(id, options, { kind: "capture", of });
  }

  /** Releases held money. Returns a transfer per posting of `of`. */
  void(id: string, of: string, options: Described = {}): Promise<Transfer[]> {
    return this.#step(id, options, { kind: "void", of });
  }

  /** Moves money back, by default all that is left. Returns a transfer per posting of `of`. */
  refund(id: string, of: string, options: Described & { amount?: Amount } = {}): Promise<Transfer[]> {
    return this.#step(id, options, { kind: "refund", of });
  }

  /** Posts all postings or none. */
  async transaction(id: string, postings: readonly Posting[], { metadata, ...rest }: Described = {}): Promise<Transfer[]> {
    only(rest);
    const rows = [];
    for (const posting of postings) rows.push(await this.#posting(posting));
    return this.#post("/v1/transactions", { id, postings: rows, metadata });
  }

  /** Reads a posted or refused transfer, or a hold as it is now. Returns null if there is none. */
  async getTransfer(id: string): Promise<Transfer | null> {
    const row = await this.#find(`/v1/transfers/${segment(id)}`, "transfer_not_found");
    return row && this.#transfer(row);
  }

  /** Lists the transfers that moved money of an account. */
  async *transfers(account: string, { since, until, ...rest }: Period = {}): AsyncGenerator<Transfer, void> {
    only(rest);
    for await (const page of this.#caller.pages(`/v1/accounts/${segment(account)}/transfers`, { from: since, to: until })) {
      for (const row of page.data) yield this.#transfer(row);
    }
  }

  /** Lists the opening balance, each transfer and the closing balance. */
  async *statement(account: string, { since, until, ...rest }: Period = {}): AsyncGenerator<StatementLine, void> {
    only(rest);
    for await (const page of this.#caller.pages(`/v1/accounts/${segment(account)}/statement`, { from: since, to: until })) {
      for (const { type, id, time, other_account, debit, credit, balance } of page.data) {
        yield { type, id, time, otherAccount: other_account, debit, credit, balance };
      }
    }
  }

  /** Follows the changes of one ledger or of all. `since` is the id of an event, a time, or "0" for all changes. */
  async *feed({ ledger, since, signal, ...rest }: Following & { ledger?: string } = {}): AsyncGenerator<Event, void> {
    only(rest);
    for await (const { id, kind, data } of this.#caller.events("/v1/feed", { ledger }, since, signal)) {
      if (kind !== "progress") yield { id, kind, transfer: data.id && data.amount ? await this.#transfer(data) : null, data };
    }
  }

  /** Reads a key. Returns null if it does not exist. */
  async get(key: string): Promise<Entry | null> {
    const row = await this.#find(`/v1/kv/${segment(key)}`, "key_not_found");
    return row && toEntry(row);
  }

  /** Writes a key and returns its new tag. With `ttl`, the key is deleted after so many seconds. */
  async put(key: string, value: string | Uint8Array, options: Conditional & { ifAbsent?: boolean; ttl?: number } = {}): Promise<string> {
    const { ifTag, ifAbsent, ttl, idempotencyKey, ...rest } = options;
    only(rest);
    if (typeof value !== "string" && !(value instanceof Uint8Array)) throw new TypeError(`a value must be a string or bytes, not ${typeof value}`);
    const headers = { ...keyed(idempotencyKey), ...condition(ifTag), ...(ifAbsent ? { "if-none-match": "*" } : {}) };
    // All attempts must send the same bytes, even if the caller changes its array meanwhile.
    const body = typeof value === "string" ? new TextEncoder().encode(value) : new Uint8Array(value);
    return (await this.#caller.call("PUT", `/v1/kv/${segment(key)}`, { query: { ttl: toDuration(ttl) }, body, headers })).mod_index;
  }

  /** Deletes a key. A missing key is refused with `key_not_found`. */
  async delete(key: string, { ifTag, idempotencyKey, ...rest }: Conditional = {}): Promise<void> {
    only(rest);
    await this.#caller.call("DELETE", `/v1/kv/${segment(key)}`, { headers: { ...keyed(idempotencyKey), ...condition(ifTag) } });
  }

  /** Reads all keys that begin with `prefix`. */
  async keys(prefix: string): Promise<Listing> {
    const { rows, index } = await this.#caller.list({ prefix });
    return { entries: rows.map(toEntry), index };
  }

  /** Follows the keys that begin with `prefix`. `since` is the id of a change or the index of a listing. */
  async *watch(prefix: string, { since, signal, ...rest }: Following = {}): AsyncGenerator<Change, void> {
    only(rest);
    for await (const { id, kind, data } of this.#caller.events("/v1/kv-watch", { prefix }, since, signal)) {
      if (kind === "put" || kind === "delete") yield { id, key: data.key, entry: kind === "put" ? toEntry(data) : null };
    }
  }

  /** Waits for a lock and holds it during `work`. Throws `LockLost` afterwards if the lock was lost. `signal` ends the waiting. */
  async lock<T>(name: string, { ttl = 10, signal, ...rest }: { ttl?: number; signal?: AbortSignal }, work: (lock: Lock) => T | Promise<T>): Promise<T> {
    only(rest);
    return locked(this.#caller, name, ttl, signal, work);
  }

  async #find(path: string, absent: string): Promise<Json | null> {
    try {
      return await this.#caller.call("GET", path);
    } catch (error) {
      if (error instanceof Refused && error.code === absent) return null;
      throw error;
    }
  }

  #account(row: Json): Account {
    const { id, ledger, balance, closed, code, metadata } = row;
    const [scale, history] = [scaleOf(row), this.#caller.history];
    if (this.#scales.size > SCALES_MAX) this.#scales.clear();
    this.#scales.set(`${history} account ${id}`, scale).set(`${history} ledger ${ledger}`, scale);
    const available = row.available === null ? null : toDecimal(row.available, scale);
    return { id, ledger, asset: balance.asset, balance: balance.display, available, closed, code, metadata };
  }

  /** Returns the decimal places of a transfer. It asks for accounts, because a token with a prefix cannot read ledgers. */
  async #scale(row: Json, consistency: Level): Promise<number> {
    const known = (kind: string, name = "") => this.#scales.get(`${this.#caller.history} ${kind} ${name}`);
    const scale = known("ledger", row.ledger ?? "") ?? known("account", row.debit_account) ?? known("account", row.credit_account);
    if (scale !== undefined) return scale;
    const read = (id: string) => this.#caller.call("GET", `/v1/accounts/${segment(id)}`, { query: { consistency } });
    const account = await read(row.credit_account).catch((error) => {
      // One account is enough. The other one may be missing, or hidden from the token.
      if (error instanceof Refused && [403, 404].includes(error.problem.status)) return read(row.debit_account);
      throw error;
    });
    this.#account(account);
    return scaleOf(account);
  }

  async #transfer(row: Json, created = false): Promise<Transfer> {
    const scale = await this.#scale(row, this.#caller.level);
    return {
      id: row.id,
      kind: row.kind ?? "transfer",
      status: row.status,
      debitAccount: row.debit_account,
      creditAccount: row.credit_account,
      amount: toDecimal(row.amount, scale),
      remaining: row.remaining === undefined ? null : toDecimal(row.remaining, scale),
      of: row.of ?? null,
      code: row.code,
      metadata: row.metadata ?? {},
      createdAt: row.created_at,
      created,
    };
  }

  async #posting({ debitAccount, creditAccount, amount, kind, of, keep, expiresIn, code, ...rest }: Posting): Promise<Json> {
    only(rest);
    const row: Json = { debit_account: debitAccount, credit_account: creditAccount, kind, of, keep, expires_in: toDuration(expiresIn), code };
    if (amount !== undefined) {
      // A follower may not know a new account or transfer yet.
      const source = of === undefined ? row : await this.#caller.call("GET", `/v1/transfers/${segment(of)}`, { query: { consistency: "leader" } });
      row.amount = toMinor(amount, await this.#scale(source, "leader"));
    }
    return row;
  }

  async #step(id: string, options: Described, posting: Posting): Promise<Transfer[]> {
    // An amount in the place of the options would otherwise be ignored, and all the money would move.
    if (typeof options !== "object") throw new TypeError(`the options must be an object, not the ${typeof options} ${options}`);
    const { metadata, ...rest } = options;
    return this.#post("/v1/transfers", { id, ...(await this.#posting({ ...rest, ...posting })), metadata });
  }

  async #post(path: string, body: Json): Promise<Transfer[]> {
    const data = await this.#caller.call("POST", path, { body });
    try {
      const transfers = [];
      for (const row of data.postings ?? [data]) transfers.push(await this.#transfer(row, data.result === "created"));
      return transfers;
    } catch (error) {
      // The error of a read would tell the caller that nothing was posted.
      throw new Unknown(`a node has accepted ${body.id}, but its answer cannot be read: ${(error as Error).message}`);
    }
  }
}
